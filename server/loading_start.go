package server

import (
	"errors"
	"io/fs"
	"os"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/loader"
)

// maxCollectedDels bounds what is kept of DELs while loading, in bytes.
const maxCollectedDels = 64 << 20

var errFatalLoad = errors.New("Fatal error loading the DB, check server logs. Exiting.") //nolint:staticcheck // Redis's log line

// failAtStart ends a server that cannot have its data.
func (s *Server) failAtStart(err error) {
	for _, line := range loader.LogLines(err) {
		s.log.Error().Msg(line)
	}
	s.stopErr = errFatalLoad
	s.loop.Stopped = true
}

// loadSnapshotAtStart is loadAtStart for the RDB file.
func (s *Server) loadSnapshotAtStart(ready func()) {
	o := loader.Source{Path: s.rdbPath(), KeepExpired: !s.cfg.ReplicaOf.IsZero()}
	if !o.KeepExpired {
		o.CollectDels = int(min(s.cfg.ReplBacklogSize, maxCollectedDels))
	}
	if _, err := os.Stat(o.Path); errors.Is(err, fs.ErrNotExist) {
		s.missesData()
		ready()
		return
	}
	if o.KeepExpired { // not a master even for the time of loading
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

// restoreHistory lets replication go on where the snapshot says it was: a replica
// asks its master for what follows, and a master takes back replicas that were there.
func (s *Server) restoreHistory(l *loaded) {
	s.noLoss.loaded = snapshotOf{replication.ReplID(l.At.ID), replication.Offset(l.At.Offset)}
	asMaster := s.cfg.ReplicaOf.IsZero()
	if l.At.ID == "" || l.At.Offset < 0 || asMaster && l.Expired > len(l.Dels) {
		return
	}
	stream := s.repl.Stream()
	stream.Restore(replication.ReplID(l.At.ID), replication.Offset(l.At.Offset), asMaster)
	if !asMaster {
		stream.SetDB(l.At.DB)
		s.masterDB = l.At.DB
		s.restoredHistory = true
		return
	}
	for _, e := range l.Dels { // replicas still have the keys that expired while we were away
		s.Effect(e.DB, s.expireWord(), e.Key)
		s.flushEffects()
	}
}
