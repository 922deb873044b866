package missing

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/persist"
)

// A supervised cache restarts with its current data or with none. No save point updates its RDB file, so loading
// that would bring back deleted keys and old values.

// IsCache reports whether a server has no persistence, and may evict any key.
func IsCache(c *config.Config) bool {
	return !c.Persists() && strings.HasPrefix(c.MaxMemoryPolicy.String(), "allkeys-")
}

// DropsSyncFile reports whether the snapshot of a full sync is deleted after use, instead of becoming the RDB file.
// A server that is saved by hand keeps it, because it replaces the operator's file.
func (s *Notes) DropsSyncFile(supervised bool) bool {
	c := s.cfg
	switch {
	case c.RDBDelSyncFiles && !c.Persists():
		return true
	case !supervised || len(c.SavePoints) > 0:
		return false
	}
	return IsCache(c) || !s.fileExists(rdbMarkerName)
}

// MarkCacheFile records that a supervised cache has run with its RDB file, which any write outdates.
func (s *Notes) MarkCacheFile() {
	if a := s.age; IsCache(s.cfg) && a.identity != "" && !a.recorded {
		s.writeStaleMarker()
	}
}

// RejectCacheFile is called before a supervised server loads its RDB file, and reports whether it is a cache. If so,
// it renames a file with which it has run before, unless that holds the dataset of the last graceful stop. A file that
// an operator has put in place since is loaded.
//
// stopped is that dataset, and unknown after a crash. sameFile is set if the file is unchanged since that stop.
func (s *Notes) RejectCacheFile(stopped lineage.Dataset, sameFile bool) (cache bool, err error) {
	if !IsCache(s.cfg) {
		return false, nil
	}
	identity := rdbIdentity(s.cfg)
	marked, _ := os.ReadFile(filepath.Join(s.cfg.Dir, staleMarkerName))
	used := identity != "" && (sameFile || string(marked) == identity)
	if !used || lineage.Compare(recordedLineage(s.cfg.RDBPath()), stopped) == lineage.Same {
		return true, nil
	}
	return true, s.renameRDB(s.cfg.DBFilename + " may lack later writes and deletions of this cache")
}

// renameRDB keeps the RDB file from being loaded.
func (s *Notes) renameRDB(reason string) error {
	kept := s.cfg.RDBPath() + ".replaced-" + time.Now().UTC().Format("20060102-150405")
	s.log.Warn().Msgf("%s: renaming it to %s, and starting empty", reason, kept)
	return os.Rename(s.cfg.RDBPath(), kept)
}

// recordedLineage returns the lineage in the header of an RDB file, or the zero value.
func recordedLineage(path string) (d lineage.Dataset) {
	l, err := persist.Open(path, rdb.ReaderOptions{})
	if err != nil {
		return d
	}
	defer l.Close()
	for {
		ev, _ := l.Next()
		aux, ok := ev.(*rdb.Aux)
		if !ok {
			return d
		}
		if string(aux.Key) == lineage.AuxField {
			return lineage.Parse(string(aux.Value))
		}
	}
}
