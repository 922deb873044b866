package missing

import (
	"fmt"
	"os"
	"path/filepath"
	"syscall"

	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/server/config"
)

// staleMarkerName is the marker file that identifies an RDB file that lacks writes of the AOF, or with which a
// cache has run. A backup that is put in its place has another identity.
const staleMarkerName = "vedette-data.stale"

// rdbAge finds out when the RDB file has become older than the AOF.
type rdbAge struct {
	file     *durable.File
	changes  func() int // see Notes.CountChanges; may be nil
	identity string     // of the RDB file at the last save or load, or ""
	baseline int        // the lowest result of changes since then
	recorded bool       // the marker file has identity
}

// CountChanges enables the detection of a stale RDB file. changes returns the number of unsaved changes.
func (s *Notes) CountChanges(changes func() int) { s.age.changes = changes }

// rdbIdentity returns the RDB file's size, modification time, inode and name as a line, or "" if there is no file.
// The inode distinguishes a copy whose time was preserved.
func rdbIdentity(c *config.Config) string {
	info, err := os.Stat(c.RDBPath())
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%d %d %d %s\n", info.Size(), info.ModTime().UnixNano(), info.Sys().(*syscall.Stat_t).Ino, c.DBFilename)
}

// noticeRDB is called when the RDB file may be new.
func (s *Notes) noticeRDB() {
	if a := s.age; a.changes != nil {
		if identity := rdbIdentity(s.cfg); identity != a.identity {
			a.identity, a.baseline, a.recorded = identity, a.changes(), false
		}
	}
}

// recordStaleRDB writes the marker file once a change has followed the RDB file.
func (s *Notes) recordStaleRDB() {
	a := s.age
	if a.identity == "" || a.recorded {
		return
	}
	a.baseline = min(a.baseline, a.changes())
	if a.changes() > a.baseline {
		s.writeStaleMarker()
	}
}

func (s *Notes) writeStaleMarker() {
	a := s.age
	a.recorded = true
	a.file.Put(filepath.Join(s.cfg.Dir, staleMarkerName), []byte(a.identity))
	s.loop.Go(func() { _ = a.file.Flush() }) // a failure is reported and retried
}

// RejectStaleRDB is called when startup finds no AOF. It keeps the RDB file from being loaded if the marker files
// prove that the AOF was newer. If the server can resync, the file is renamed. Otherwise it may be the last copy of
// the data, and the result is an error that leaves the decision to the operator.
func (s *Notes) RejectStaleRDB(canResync bool) error {
	if !canResync {
		return CheckRDB(s.cfg)
	}
	reason := staleReason(s.cfg)
	if reason == "" {
		return nil
	}
	return s.renameRDB(reason)
}

// CheckRDB returns the error with which a server that finds no AOF and cannot resync would exit, or nil.
func CheckRDB(c *config.Config) error {
	if reason := staleReason(c); reason != "" {
		return fmt.Errorf("%s. Restore the AOF, or delete %s to load the older data", reason, filepath.Join(c.Dir, staleMarkerName))
	}
	return nil
}

// staleReason returns why the RDB file cannot replace the missing AOF, or "" if it can.
func staleReason(c *config.Config) string {
	stale, _ := os.ReadFile(filepath.Join(c.Dir, staleMarkerName))
	m, _ := readMarker(filepath.Join(c.Dir, aofMarkerName))
	if m.keys == 0 || len(stale) == 0 || string(stale) != rdbIdentity(c) {
		return ""
	}
	return fmt.Sprintf("%s is missing, and %s lacks writes that the AOF had", manifestName(c), c.DBFilename)
}
