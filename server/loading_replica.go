package server

import (
	"context"
	"io"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loader"
)

// verifySnapshot validates a received RDB file before the current dataset is discarded. It runs on the
// goroutine of a replication attempt.
func (s *Server) verifySnapshot(ctx context.Context, path string) error {
	// The number of databases never changes, so it is safe to read outside the event loop.
	return loader.Verify(ctx, path, s.usableDatabases())
}

// precheckSnapshot is like verifySnapshot for a snapshot that is still arriving.
func (s *Server) precheckSnapshot(ctx context.Context, snapshot io.Reader) error {
	return loader.Precheck(ctx, snapshot, s.usableDatabases())
}

// loadReplica loads the master's verified snapshot and calls done. By default it flushes the dataset
// first, and an error leaves it empty. With repl-diskless-load swapdb the old dataset survives an
// error, and stays readable during the load if the replication ID is unchanged.
func (s *Server) loadReplica(path string, full *replication.FullSync, done func(error)) {
	sameHistory := full.ReplID == s.repl.Stream().ID()
	beside := s.cfg.ReplDisklessLoad == config.DisklessLoadSwapDB
	o := loadOptions{Source: loader.Source{Path: path, KeepExpired: true}, staged: beside, serve: beside && sameHistory}
	if !o.staged {
		s.dropData()
	}
	s.node.ResetMigrating()
	s.load(o, func(l loaded, err error) {
		switch {
		case err == nil:
			s.link.Synced(l.At.DB, l.StreamDB)
			if l.Trail.Dataset.Known() {
				full.Dataset = new(l.Trail.Dataset)
			}
		case !o.staged:
			s.indexes.Clear()
			s.proxies.Clear()
			s.space.FlushAll(true)
			s.localExpires = nil
		}
		done(err)
	})
}

// dropData empties all databases before another dataset is loaded.
func (s *Server) dropData() {
	s.proxies.Clear()
	s.dropKeysAndIndexes()
}

// dropKeysAndIndexes is like dropData, but keeps the table of proxy sessions.
func (s *Server) dropKeysAndIndexes() {
	s.indexes.Clear()
	for i := range s.space.Databases() {
		s.touchAll(i, nil)
	}
	s.space.FlushAll(true)
	s.localExpires = nil
	s.invalidateAll()
}
