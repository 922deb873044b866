package server

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// maxCollectedDels limits the bytes of DEL commands buffered for keys found expired during a load.
const maxCollectedDels = 64 << 20

var errFatalLoad = errors.New("Fatal error loading the DB, check server logs. Exiting.") //nolint:staticcheck // Redis's log line

// failAtStart logs a fatal startup error and stops the server.
func (s *Server) failAtStart(err error) {
	for _, line := range loader.LogLines(err) {
		s.log.Error().Msg(line)
	}
	s.stopErr = errFatalLoad
	s.loop.Stopped = true
}

// loadAtStart loads the AOF or RDB file, if any, and then calls ready. Commands allowed during loading
// are served in the meantime. If loading fails, the server exits and leaves the files untouched.
func (s *Server) loadAtStart(ready func()) {
	if !s.cfg.AppendOnly {
		s.loadSnapshotAtStart(ready)
		return
	}
	switch parts, reopen, err := s.aof.Find(); {
	case err != nil:
		s.failAtStart(err)
	case reopen != nil:
		s.loadAOF(parts, reopen, ready)
	default:
		s.missing.InsteadOfAppended()
		s.loadSnapshotAtStart(func() {
			if err := s.aof.Found(s.save.loadedFrom); err != nil {
				s.failAtStart(fmt.Errorf("create the AOF: %w", err))
				return
			}
			ready()
		})
	}
}

// loadAOF loads the AOF and then calls reopen to open it for appending.
func (s *Server) loadAOF(parts []loader.Part, reopen func(cut *aof.Error) error, ready func()) {
	if !s.cfg.ReplicaOf.IsZero() { // never report the master role, even while loading
		s.repl.FollowAfterLoad(s.cfg.ReplicaOf.Host, s.cfg.ReplicaOf.Port)
	}
	from := loader.Source{Path: filepath.Dir(parts[0].Path), AppendOnly: parts, KeepExpired: true}
	s.load(loadOptions{Source: from}, func(l loaded, err error) {
		if err != nil {
			s.failAtStart(err)
			return
		}
		s.logTruncation(l.Cut, parts)
		s.noLoss.loadedAOF = l.Trail.Dataset.Known()
		s.restoreHistory(&l)
		if l.Keys == 0 && l.commands == 0 {
			s.missing.EmptyAppended()
		}
		if err := reopen(l.Cut); err != nil {
			s.failAtStart(fmt.Errorf("reopen the AOF: %w", err))
			return
		}
		s.log.Info().Msgf("DB loaded from append only file: %.3f seconds", l.took.Seconds())
		ready()
	})
}

// logTruncation logs the same warnings as Redis for a truncated AOF.
func (s *Server) logTruncation(cut *aof.Error, parts []loader.Part) {
	if cut == nil {
		return
	}
	name := parts[len(parts)-1].Name
	s.log.Warn().Msgf("!!! Warning: short read while loading the AOF file %s!!!", name)
	s.log.Warn().Msgf("!!! Truncating the AOF %s at offset %d !!! (%s)", name, cut.Offset, cut.Reason)
	s.log.Warn().Msgf("AOF %s loaded anyway because aof-load-truncated is enabled", name)
}

// loadSnapshotAtStart loads the RDB file, if it exists, and then calls ready.
func (s *Server) loadSnapshotAtStart(ready func()) {
	// A restarted master that awaits confirmation of its role (the startup gate) may turn out to be a
	// replica, so it expires nothing until then.
	gated := s.marker.found || s.cluster != nil && s.cluster.StartsGated()
	o := loader.Source{Path: s.rdbPath(), KeepExpired: !s.cfg.ReplicaOf.IsZero() || gated}
	if !o.KeepExpired {
		o.CollectDels = int(min(s.cfg.ReplBacklogSize, maxCollectedDels))
	}
	if _, err := os.Stat(o.Path); errors.Is(err, fs.ErrNotExist) {
		s.missing.NoFile()
		ready()
		return
	}
	if !s.cfg.ReplicaOf.IsZero() { // never report the master role, even while loading
		s.repl.FollowAfterLoad(s.cfg.ReplicaOf.Host, s.cfg.ReplicaOf.Port)
	}
	s.load(loadOptions{Source: o}, func(l loaded, err error) {
		if err != nil {
			s.failAtStart(err)
			return
		}
		s.save.loadedFrom = o.Path
		s.log.Info().Msgf("DB loaded from disk: %.3f seconds", l.took.Seconds())
		s.restoreHistory(&l)
		ready()
	})
}

// restoreHistory restores the replication ID and offset from the loaded data, so that both masters and
// replicas can partially resync after a restart.
func (s *Server) restoreHistory(l *loaded) {
	s.noLoss.loaded = replPosition{replication.ReplID(l.At.ID), replication.Offset(l.At.Offset)}
	asMaster := s.cfg.ReplicaOf.IsZero()
	stream, recorded := s.repl.Stream(), l.Trail.Dataset
	switch {
	case l.At.ID == "" || l.At.Offset < 0 || asMaster && l.Expired > len(l.Dels):
		if recorded.Known() {
			stream.RestoreAtLeast(recorded, l.Trail.Extra)
		}
		return
	case recorded.Chain.ID() == l.At.ID && recorded.Offset == l.At.Offset:
		stream.RestoreDataset(recorded, asMaster)
	default:
		stream.Restore(replication.ReplID(l.At.ID), replication.Offset(l.At.Offset), asMaster)
	}
	// A restarted master whose role is unconfirmed also needs the stream's selected database: it may be
	// demoted and resync from this position.
	s.link.RestoreDB(l.At.DB, l.StreamDB)
	if !asMaster {
		stream.SetDB(l.At.DB)
		s.restoredHistory = true
		return
	}
	for _, e := range l.Dels { // replicas still have the keys that expired during the downtime
		s.Effect(e.DB, s.expireCommand(), e.Key)
		s.flushEffects()
	}
}
