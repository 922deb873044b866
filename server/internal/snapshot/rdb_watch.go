package snapshot

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/server/persist"
)

// rdbWatch checks the RDB file of a server that has save points and no AOF. A complete RDB file is never
// a fault, even if this server did not write it: operators restore backups by copying one into place.
type rdbWatch struct {
	relied  atomic.Pointer[string] // path of the file that a restart would load; nil if there is none
	existed atomic.Pointer[string] // path at which an RDB file was last saved or seen

	// resave is set while a save is due because the file is lost. It becomes job.beforeRename,
	// and belongs to the event loop.
	resave func() error

	// The fields below belong to the goroutine that checks the files.
	last       fs.FileInfo // nil if there was no file
	incomplete bool
}

// UpdateWatch tells the next check which RDB file matters.
func (m *Manager) UpdateWatch() {
	if len(m.cfg.SavePoints) == 0 || m.cfg.AppendOnly || m.host.Partial() {
		m.rdb.relied.Store(nil)
		m.rdb.existed.Store(nil)
		return
	}
	path := m.cfg.RDBPath()
	m.rdb.relied.Store(&path)
}

// rdbSaved records that the RDB file has been written.
func (m *Manager) rdbSaved() {
	path := m.cfg.RDBPath()
	m.rdb.existed.Store(&path)
	m.host.Saved()
}

func (w *rdbWatch) verify() error {
	path := w.relied.Load()
	if path == nil {
		return nil
	}
	now, err := durable.Stat(*path)
	if err != nil {
		w.last = nil
		if existed := w.existed.Load(); existed == nil || *existed != *path {
			return nil
		}
		return err
	}
	w.existed.Store(path)
	// A file that is being copied is incomplete too, so only one that has stopped changing is a fault.
	if w.last == nil || durable.Unchanged(*path, w.last) != nil {
		w.last, w.incomplete = now, lacksRDBTrailer(*path, now.Size())
	} else if w.incomplete {
		return durable.Lost(*path, durable.ErrTruncated)
	}
	return nil
}

// lacksRDBTrailer reports whether a file is known not to end with the EOF opcode and a checksum.
func lacksRDBTrailer(path string, size int64) bool {
	const trailerBytes, opcodeEOF = 9, 0xff
	if size < trailerBytes {
		return true
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	var trailer [trailerBytes]byte
	_, err = f.ReadAt(trailer[:], size-trailerBytes)
	return err == nil && trailer[0] != opcodeEOF && trailer[trailerBytes-1] != opcodeEOF // no checksum before version 5
}

// repairRDB schedules a save, which is dropped if an operator writes the file meanwhile. It runs off the
// event loop.
func (m *Manager) repairRDB() error {
	path := m.rdb.relied.Load()
	if path == nil {
		return nil
	}
	if err := durable.RestoreDir(filepath.Dir(*path)); err != nil {
		return err
	}
	lost := m.rdb.last
	stillLost := func() error {
		if err := durable.Unchanged(*path, lost); durable.IsLoss(err) && !errors.Is(err, durable.ErrMissing) {
			return persist.ErrAborted
		}
		return nil
	}
	m.loop.Post(func() {
		if !m.Active() && !m.host.Partial() {
			m.rdb.resave = stillLost
		}
	})
	return nil
}

// Watch returns the check and the repair of the RDB file.
func (m *Manager) Watch() durable.Watch {
	return durable.Watch{Name: "RDB file", Verify: m.rdb.verify, Repair: m.repairRDB}
}
