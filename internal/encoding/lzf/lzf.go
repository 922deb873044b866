// Package lzf implements LZF, the string compression used in RDB files: a fast Lempel-Ziv variant with
// an 8 KiB window.
//
// Compressed data is a sequence of literal runs and back-references. A control byte n below 32 is
// followed by n+1 literal bytes. Any other control byte starts a back-reference. Its top three bits
// hold the length minus two (if 7, the next byte is added). Its low five bits and one more byte hold
// the distance minus one.
//
// [Compressor] produces the same bytes as Redis's liblzf with an empty hash table, so that DUMP
// payloads can be compared. [AppendDecompress] accepts any valid LZF data.
//
// Source: http://oldhome.schmorp.de/marc/liblzf.html
package lzf

import "errors"

// ErrCorrupt reports that compressed data is truncated, refers to bytes before its start, or does not
// decompress to the declared length.
var ErrCorrupt = errors.New("lzf: corrupt compressed data")

const (
	maxLiteral  = 1 << 5      // longest literal run, in bytes
	maxDistance = 1 << 13     // window size, in bytes
	maxMatch    = 1<<8 + 1<<3 // longest match, in bytes
	hashBits    = 16          // log2 of the hash table size; not part of the format
	hashMask    = 1<<hashBits - 1
)

// MaxRatio is the maximum expansion ratio: a 3-byte back-reference yields at most 264 bytes.
const MaxRatio = 88
