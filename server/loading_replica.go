package server

import (
	"context"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loader"
)

// verifySnapshot reads a received snapshot before anything is dropped for it. It runs on an
// attempt's goroutine.
func (s *Server) verifySnapshot(ctx context.Context, path string) error {
	return loader.Verify(ctx, path, s.usableDatabases()) // fixed for the server's life
}

// loadReplica loads a master's snapshot, verified, in the place of the data set, or
// next to it with repl-diskless-load swapdb, and calls done. After an error the data set is
// empty, or the old one. Clients may read the old data meanwhile if its history is the same.
func (s *Server) loadReplica(path string, full *replication.FullSync, done func(error)) {
	sameHistory := full.ReplID == s.repl.Stream().ID()
	beside := s.cfg.ReplDisklessLoad == config.DisklessLoadSwapDB
	o := loadOptions{Source: loader.Source{Path: path, KeepExpired: true}, beside: beside, serve: beside && sameHistory}
	if !o.beside {
		s.dropData()
	}
	s.node.ResetMigrating()
	s.load(o, func(l loaded, err error) {
		switch {
		case err == nil:
			s.masterDB, s.noMasterDB = l.At.DB, l.StreamDB >= s.usableDatabases()
			if s.noMasterDB {
				s.masterDB = 0
			}
			s.skipped = skipped{}
			if l.Trail.Dataset.Known() {
				full.Dataset = l.Trail.Dataset
			}
		case !o.beside:
			s.indexes.Clear()
			s.space.FlushAll(true)
			s.own = nil
		}
		done(err)
	})
}

// dropData empties all databases to make room for another data set.
func (s *Server) dropData() {
	s.indexes.Clear()
	for i := range s.space.Databases() {
		s.touchAll(i, nil)
	}
	s.space.FlushAll(true)
	s.own = nil
	s.invalidateAll()
}
