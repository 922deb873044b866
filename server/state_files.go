package server

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/server/persist"
)

// stateFiles holds the files that the server relies on after a restart. pollDiskSpace checks them.
type stateFiles struct {
	*durable.Set
	rdb       rdbWatch
	announced string // the faults that the sentinels were last told to read
}

// initStateFiles registers all files of the server.
func (s *Server) initStateFiles() {
	s.files.Set = durable.NewSet(&s.log)
	s.node.Watch(s.files.Set)
	s.missing.Watch(s.files.Set)
	s.noLoss.marker = s.files.File(durable.FileOptions{Name: "no-loss marker file", Perm: 0o644, Follow: true})
	s.marker.file = s.files.File(durable.FileOptions{Name: "startup gate marker file", Perm: 0o644, Follow: true, Optional: true, NoSync: true, Shared: true})
	s.files.Watch(s.aof.Watch())
	s.files.Watch(durable.Watch{Name: "RDB file", Verify: s.files.rdb.verify, Repair: s.repairRDB})
}

// announceFileFaults prompts the sentinels to read INFO when a fault begins or ends.
func (s *Server) announceFileFaults() {
	if faults := s.files.Faults(); faults != s.files.announced {
		s.files.announced = faults
		if s.repl.Keeping() || s.repl.Monitored() {
			s.pubsub.Publish([]byte(frontend.HelloChannel), []byte(lineage.NoteFiles))
		}
	}
}

// rdbWatch checks the RDB file of a server that has save points and no AOF. A complete RDB file is never
// a fault, even if this server did not write it: operators restore backups by copying one into place.
type rdbWatch struct {
	relied  atomic.Pointer[string] // path of the file that a restart would load; nil if there is none
	existed atomic.Pointer[string] // path at which an RDB file was last saved or seen

	// resave is set while a save is due because the file is lost. It becomes snapshotJob.beforeRename,
	// and belongs to the event loop.
	resave func() error

	// The fields below belong to the goroutine that checks the files.
	last       fs.FileInfo // nil if there was no file
	incomplete bool
}

// updateRDBWatch tells the next check which RDB file matters.
func (s *Server) updateRDBWatch() {
	if len(s.cfg.SavePoints) == 0 || s.cfg.AppendOnly || s.hasPartialData() {
		s.files.rdb.relied.Store(nil)
		s.files.rdb.existed.Store(nil)
		return
	}
	path := s.rdbPath()
	s.files.rdb.relied.Store(&path)
}

// rdbSaved records that the RDB file has been written.
func (s *Server) rdbSaved() {
	path := s.rdbPath()
	s.files.rdb.existed.Store(&path)
	s.missing.Saved()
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
func (s *Server) repairRDB() error {
	path := s.files.rdb.relied.Load()
	if path == nil {
		return nil
	}
	if err := durable.RestoreDir(filepath.Dir(*path)); err != nil {
		return err
	}
	lost := s.files.rdb.last
	stillLost := func() error {
		if err := durable.Unchanged(*path, lost); durable.IsLoss(err) && !errors.Is(err, durable.ErrMissing) {
			return persist.ErrAborted
		}
		return nil
	}
	s.loop.Post(func() {
		if !s.snap.saving() && !s.hasPartialData() {
			s.files.rdb.resave = stillLost
		}
	})
	return nil
}
