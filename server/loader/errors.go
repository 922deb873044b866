package loader

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// LogLines formats a load error for the log. It starts with Redis's message, which operators and tools
// search for, and appends the details.
func LogLines(err error) []string {
	var manifest *aof.ManifestError
	var corrupt *persist.CorruptError
	switch {
	case errors.As(err, &manifest):
		lines := manifest.RedisLines()
		lines[len(lines)-1] += ": " + err.Error()
		return lines
	case errors.As(err, &corrupt):
		msg := redisRDBError(corrupt.Err)
		return []string{msg + " (" + strings.Replace(err.Error(), msg+": ", "", 1) + ")"}
	}
	if msg := redisFileError(err); msg != "" {
		return []string{msg + " (" + err.Error() + ")"}
	}
	return []string{err.Error()}
}

// redisFileError returns Redis's log message for a file or directory that cannot be opened, or "" for
// other errors.
func redisFileError(err error) string {
	var at *fs.PathError
	reason, ok := errno.Text(err)
	if !ok || !errors.As(err, &at) {
		return ""
	}
	name, dir := filepath.Base(at.Path), filepath.Base(filepath.Dir(at.Path))
	switch {
	case at.Op == "mkdir":
		return fmt.Sprintf("Can't open or create append-only dir %s: %s", name, reason)
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Sprintf("Can't open or create append-only dir %s: %s", dir, reason)
	case strings.HasSuffix(name, ".manifest"):
		return fmt.Sprintf("Fatal error: can't open the AOF manifest file %s/%s for reading: %s", dir, name, reason)
	case strings.Contains(name, ".aof"):
		return fmt.Sprintf("Can't open the append-only file %s: %s", name, reason)
	}
	return fmt.Sprintf("Fatal error loading the DB: %s. Exiting.", reason)
}

// redisRDBError returns Redis's log message for a corrupt RDB file.
func redisRDBError(e *rdb.Error) string {
	msg, _, _ := strings.Cut(e.Reason, ": ")
	switch {
	case errors.Is(e, io.ErrUnexpectedEOF):
		return "Short read or OOM loading DB. Unrecoverable error, aborting now."
	case strings.HasPrefix(msg, "Wrong signature"), strings.HasPrefix(msg, "Can't handle"):
		return msg
	case strings.HasPrefix(msg, "RDB CRC error"):
		return "Wrong RDB checksum"
	}
	return "Internal error in RDB reading"
}
