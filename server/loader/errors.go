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

// LogLines returns the lines for the log about data that cannot be loaded: Redis's text, since people
// and their tools look for it, and then the details.
func LogLines(err error) []string {
	var manifest *aof.ManifestError
	var corrupt *persist.CorruptError
	switch {
	case errors.As(err, &manifest):
		lines := manifest.RedisLines()
		lines[len(lines)-1] += ": " + err.Error()
		return lines
	case errors.As(err, &corrupt):
		says := redisOnRDB(corrupt.Err)
		return []string{says + " (" + strings.Replace(err.Error(), says+": ", "", 1) + ")"}
	}
	if says := redisOnFile(err); says != "" {
		return []string{says + " (" + err.Error() + ")"}
	}
	return []string{err.Error()}
}

// redisOnFile is Redis's line about a file that cannot be opened, or its folder; "" none.
func redisOnFile(err error) string {
	var at *fs.PathError
	why, ok := errno.Text(err)
	if !ok || !errors.As(err, &at) {
		return ""
	}
	name, folder := filepath.Base(at.Path), filepath.Base(filepath.Dir(at.Path))
	switch {
	case at.Op == "mkdir":
		return fmt.Sprintf("Can't open or create append-only dir %s: %s", name, why)
	case errors.Is(err, syscall.ENOTDIR):
		return fmt.Sprintf("Can't open or create append-only dir %s: %s", folder, why)
	case strings.HasSuffix(name, ".manifest"):
		return fmt.Sprintf("Fatal error: can't open the AOF manifest file %s/%s for reading: %s", folder, name, why)
	case strings.Contains(name, ".aof"):
		return fmt.Sprintf("Can't open the append-only file %s: %s", name, why)
	}
	return fmt.Sprintf("Fatal error loading the DB: %s. Exiting.", why)
}

// redisOnRDB is Redis's line about an RDB file.
func redisOnRDB(e *rdb.Error) string {
	says, _, _ := strings.Cut(e.Reason, ": ")
	switch {
	case errors.Is(e, io.ErrUnexpectedEOF):
		return "Short read or OOM loading DB. Unrecoverable error, aborting now."
	case strings.HasPrefix(says, "Wrong signature"), strings.HasPrefix(says, "Can't handle"):
		return says
	case strings.HasPrefix(says, "RDB CRC error"):
		return "Wrong RDB checksum"
	}
	return "Internal error in RDB reading"
}
