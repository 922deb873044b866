package rdb

import (
	"encoding/binary"
	"errors"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
)

// This file converts ziplists and zipmaps, the compact encodings before Redis 7.0, to listpacks.

var (
	errZiplist = errors.New("a ziplist is corrupt")
	errZipmap  = errors.New("a zipmap is corrupt")
)

// zlValue is an entry of a ziplist: an integer, or a string.
type zlValue struct {
	isInt bool
	n     int64
	s     []byte
}

// zlHeader is the length of a ziplist's header: its size, the offset of the last
// entry (4 bytes each) and the number of entries (2 bytes, 65535: not known).
const zlHeader = 10

// appendZiplist appends the entries of ziplist p to a listpack. Each entry starts with the previous
// entry's size: one byte, or 254 followed by four bytes.
func appendZiplist(lp, p []byte) ([]byte, error) {
	if len(p) < zlHeader+1 || uint64(binary.LittleEndian.Uint32(p)) != uint64(len(p)) {
		return nil, errZiplist
	}
	tail := uint64(binary.LittleEndian.Uint32(p[4:]))
	declared := int(binary.LittleEndian.Uint16(p[8:]))
	pos, last, prevSize, n := zlHeader, zlHeader, 0, 0
	for p[pos] != 0xff {
		e, size, ok := zlEntry(p[pos:], prevSize)
		if !ok || pos+size >= len(p) {
			return nil, errZiplist
		}
		if n++; e.isInt {
			lp = listpack.AppendInt(lp, e.n)
		} else {
			lp = listpack.Append(lp, e.s)
		}
		last, prevSize = pos, size
		pos += size
	}
	if pos != len(p)-1 || tail != uint64(last) || declared != 0xffff && declared != n {
		return nil, errZiplist
	}
	return lp, nil
}

// zlEntry parses the first entry in p and checks its previous-entry size against prevSize.
func zlEntry(p []byte, prevSize int) (e zlValue, size int, ok bool) {
	head := 1
	prev := uint64(p[0])
	if p[0] == 254 {
		if len(p) < 5 {
			return e, 0, false
		}
		head = 5
		prev = uint64(binary.LittleEndian.Uint32(p[1:]))
	}
	if len(p) <= head || prev != uint64(prevSize) {
		return e, 0, false
	}
	e, size, ok = zlContent(p[head:])
	return e, head + size, ok
}

// zlContent parses an entry from its encoding byte on.
func zlContent(p []byte) (e zlValue, size int, ok bool) {
	b := p[0]
	switch b >> 6 {
	case 0:
		return zlString(p, 1, uint64(b))
	case 1:
		if len(p) < 2 {
			return e, 0, false
		}
		return zlString(p, 2, uint64(b&0x3f)<<8|uint64(p[1]))
	case 2:
		if len(p) < 5 {
			return e, 0, false
		}
		return zlString(p, 5, uint64(binary.BigEndian.Uint32(p[1:])))
	}
	width := 0
	switch b {
	case 0xc0:
		width = 2
	case 0xd0:
		width = 4
	case 0xe0:
		width = 8
	case 0xf0:
		width = 3
	case 0xfe:
		width = 1
	default:
		if b < 0xf1 || b > 0xfd {
			return e, 0, false
		}
		return zlValue{isInt: true, n: int64(b&0x0f) - 1}, 1, true
	}
	if len(p) < 1+width {
		return e, 0, false
	}
	return zlValue{isInt: true, n: littleEndianInt(p[1 : 1+width])}, 1 + width, true
}

func zlString(p []byte, header int, n uint64) (e zlValue, size int, ok bool) {
	if n > uint64(len(p)-header) {
		return e, 0, false
	}
	size = header + int(n)
	return zlValue{s: p[header:size]}, size, true
}

// appendZipmap appends the fields and values of zipmap p to a listpack. A zipmap is a one-byte count
// (254 or more means unknown), length-prefixed fields and values, and 0xff. A value's length is
// followed by the number of padding bytes after the value.
func appendZipmap(lp, p []byte) ([]byte, error) {
	if len(p) < 2 {
		return nil, errZipmap
	}
	declared, n := int(p[0]), 0
	rest := p[1:]
	for rest[0] != 0xff {
		field, after, ok := zmString(rest, false)
		if !ok {
			return nil, errZipmap
		}
		value, after, ok := zmString(after, true)
		if !ok {
			return nil, errZipmap
		}
		lp = listpack.Append(listpack.Append(lp, field), value)
		n++
		rest = after
	}
	if len(rest) != 1 || declared < 254 && declared != n {
		return nil, errZipmap
	}
	return lp, nil
}

// zmString parses the first string in p. On success, the remaining input is never empty.
func zmString(p []byte, isValue bool) (s, after []byte, ok bool) {
	if len(p) == 0 || p[0] > 254 {
		return nil, nil, false
	}
	n, header := uint64(p[0]), 1
	if p[0] == 254 {
		if len(p) < 5 {
			return nil, nil, false
		}
		n, header = uint64(binary.LittleEndian.Uint32(p[1:])), 5
	}
	unused := uint64(0)
	if isValue {
		if len(p) <= header {
			return nil, nil, false
		}
		unused = uint64(p[header])
		header++
	}
	if n+unused >= uint64(len(p)-header) {
		return nil, nil, false
	}
	end := header + int(n)
	return p[header:end:end], p[end+int(unused):], true
}
