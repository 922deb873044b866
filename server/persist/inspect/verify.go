package inspect

import (
	"bytes"
	"encoding/binary"
	"errors"
	"hash/crc64"
	"io"
	"path/filepath"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// maxVerifiedEntry bounds the memory of [FindCorruption], whose parsers hold a whole key or command.
const maxVerifiedEntry = 32 << 20

var errEntryTooLarge = errors.New("the entry is too large to verify")

// ManifestFiles returns the paths of the files from which a server with the given dir, appenddirname and
// appendfilename would load its AOF, or none if there is no AOF.
func ManifestFiles(dir, dirname, filename string) (paths []string, err error) {
	d, err := aof.Open(aof.Disk{}, filepath.Join(dir, dirname), filename)
	if err != nil {
		return nil, err
	}
	single := filepath.Join(dir, filename) // from Redis 6
	switch fromManifest, fromSingle := d.Source(single); {
	case fromSingle:
		return []string{single}, nil
	case !fromManifest:
		return nil, nil
	}
	m := d.Manifest()
	for _, e := range m.Files() {
		paths = append(paths, d.Path(e.Name))
	}
	return paths, nil
}

// FindCorruption reads the first size bytes of an RDB or AOF file that a server may be appending to, and returns
// the offset of the first invalid entry. An incomplete last command is valid. A read error proves nothing, and
// neither does an entry above maxVerifiedEntry; both end the search.
func FindCorruption(f io.ReaderAt, size int64) (offset int64, found bool) {
	var magic [6]byte
	n, _ := f.ReadAt(magic[:], 0)
	if bytes.HasPrefix(magic[:n], []byte("REDIS")) || bytes.HasPrefix(magic[:n], []byte("VALKEY")) {
		if checksumMatches(f, size) {
			return 0, false
		}
		src := &entryReader{src: io.NewSectionReader(f, 0, size)}
		in := rdb.NewReader(src, rdb.ReaderOptions{Size: size})
		var err error
		for ; err == nil; src.read = 0 {
			_, err = in.Next()
		}
		if bad := (*rdb.Error)(nil); src.failed || err != io.EOF {
			return in.Offset(), !src.failed && errors.As(err, &bad)
		}
		offset = in.Offset()
	}
	src := &entryReader{src: io.NewSectionReader(f, offset, size-offset)}
	for in := aof.NewReader(src, "", offset); ; src.read = 0 {
		_, err := in.Next()
		if bad := (*aof.Error)(nil); errors.As(err, &bad) {
			return bad.Offset, !bad.CutOff
		} else if err != nil {
			return 0, false
		}
	}
}

// checksumMatches reports whether the file ends with the RDB checksum of the rest. That is much cheaper than
// parsing, and needs constant memory.
func checksumMatches(f io.ReaderAt, size int64) bool {
	const jones = 0x95ac9329ac4bc9b5
	var stored [8]byte
	if _, err := f.ReadAt(stored[:], size-8); err != nil || stored == [8]byte{} {
		return false
	}
	table, sum, buf := crc64.MakeTable(jones), ^uint64(0), make([]byte, min(size, 256<<10))
	for src := io.NewSectionReader(f, 0, size-8); ; {
		n, err := src.Read(buf)
		if sum = crc64.Update(sum, table, buf[:n]); err != nil {
			return ^sum == binary.LittleEndian.Uint64(stored[:]) // unlike package crc64, Redis inverts no bits
		}
	}
}

// entryReader fails when an entry exceeds maxVerifiedEntry.
type entryReader struct {
	src    io.Reader
	read   int // since the previous entry
	failed bool
}

func (r *entryReader) Read(p []byte) (n int, err error) {
	if err = errEntryTooLarge; r.read <= maxVerifiedEntry {
		n, err = r.src.Read(p)
	}
	r.read, r.failed = r.read+n, r.failed || err != nil && err != io.EOF
	return n, err
}
