// Package rescue names and rotates rescue files, the RDB files to which a server saves its dataset before a
// full sync or a restore discards it.
package rescue

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// Infix separates the RDB file name from the timestamp in a rescue file name.
const Infix = ".alone-"

// Kind follows the timestamp in a file's name. Files rotate only with those of the same kind, so the repeated copies
// of a migration displace nothing else.
type Kind string

// The kinds.
const (
	Plain    Kind = ""
	Replaced Kind = "-replaced" // the data that a migration replaced; never rotated
	Imported Kind = "-imported" // an earlier copy of a migration's source
)

func kindOf(name string) Kind {
	stamp := name[strings.LastIndex(name, Infix)+1:]
	for _, kind := range []Kind{Replaced, Imported} {
		if strings.Contains(stamp, string(kind)) {
			return kind
		}
	}
	return Plain
}

// Path returns an unused rescue file name.
func Path(rdb string, now time.Time, kind Kind) string {
	base := rdb + Infix + now.UTC().Format("20060102-150405") + string(kind)
	for i, path := 2, base; ; i++ {
		if _, err := os.Lstat(path); err != nil {
			return path
		}
		path = fmt.Sprintf("%s-%d", base, i)
	}
}

// Prune removes the oldest rescue files of written's kind until keep remain. It spares the one just written,
// even if the clock was set back. It also removes what earlier rescues left unfinished when they crashed.
func Prune(rdb, written string, keep int) {
	entries, _ := os.ReadDir(filepath.Dir(rdb)) // sorted by name, and therefore by time
	newest, _ := os.Stat(written)
	kind := kindOf(written)
	var others []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "temp-") && strings.Contains(e.Name(), "-"+filepath.Base(rdb)+Infix) {
			if temp, err := e.Info(); err == nil && newest != nil && temp.ModTime().Before(newest.ModTime()) {
				_ = os.Remove(filepath.Join(filepath.Dir(rdb), e.Name()))
			}
		}
		if strings.HasPrefix(e.Name(), filepath.Base(rdb)+Infix) && e.Name() != filepath.Base(written) && kindOf(e.Name()) == kind && kind != Replaced {
			others = append(others, filepath.Join(filepath.Dir(rdb), e.Name()))
		}
	}
	for _, old := range others[:max(0, len(others)-max(0, keep-1))] {
		_ = os.Remove(old)
	}
}
