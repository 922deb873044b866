package damage

import (
	"errors"
	"io"
	"os"
	"regexp"
	"strings"
	"syscall"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// Proven reports whether a load failed because its files are not as they were written. An intact file that this
// version or configuration cannot load is no damage, and neither is a lack of permissions.
//
// snapshot is the path of the RDB file or of the AOF's first file, or "". Its checksum may have to be verified, during
// which progress is called.
func Proven(err error, snapshot string, progress func()) bool {
	var manifest *aof.ManifestError
	switch {
	case errors.As(err, &manifest):
		return !manifest.UnknownType()
	case errors.As(err, new(aof.DamageError)), errors.Is(err, syscall.EIO):
		return true
	}
	switch checkSnapshot(snapshot, progress) {
	case altered:
		return true
	case unchecked:
		var corrupt *persist.CorruptError
		return errors.As(err, &corrupt) && !isUnsupported(corrupt.Err)
	}
	return false
}

func isUnsupported(e *rdb.Error) bool {
	return e.Unknown != nil || strings.HasPrefix(e.Reason, "unknown opcode") || strings.Contains(e.Reason, "not supported")
}

// verdict is what a snapshot's header and trailer say about it.
type verdict int

const (
	unchecked verdict = iota // there is no checksum to verify
	intact
	altered
	newer // its version may have another layout
)

var header = regexp.MustCompile(`^(REDIS\d{4}|VALKEY\d{3})$`)

func checkSnapshot(path string, progress func()) verdict {
	f, err := os.Open(path)
	if err != nil {
		return unchecked
	}
	defer f.Close()
	start := make([]byte, rdb.HeaderLen)
	_, _ = f.ReadAt(start, 0) // a short file has no valid header
	version, err := rdb.ParseHeader(start)
	switch {
	case !header.Match(start):
		return unchecked
	case err != nil, version > rdb.VersionArrays && version != rdb.VersionValkey:
		return newer
	case version < firstChecksumVersion, strings.HasSuffix(path, ".aof"): // commands may follow the snapshot
		return unchecked
	}
	return checkTrailer(f, progress)
}

const firstChecksumVersion = 5

func checkTrailer(f *os.File, progress func()) verdict {
	const opcodeEOF = 0xff
	var trailer [9]byte
	stat, err := f.Stat()
	if err != nil {
		return unchecked
	}
	_, _ = f.ReadAt(trailer[:], stat.Size()-int64(len(trailer))) // an unreadable trailer lacks the opcode
	switch trailer {
	case [9]byte{opcodeEOF}: // rdbchecksum no
		return unchecked
	case [9]byte{}:
		return altered
	}
	var sum rdb.Checksum
	for buf := make([]byte, 1<<20); ; progress() {
		n, err := f.Read(buf)
		sum.Add(buf[:n])
		switch {
		case err == io.EOF && trailer[0] == opcodeEOF && sum.Check() == nil:
			return intact
		case err != nil:
			return altered
		}
	}
}
