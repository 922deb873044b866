package server

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/replication"
)

// Before a full sync discards writes that the new master lacks, the server saves its dataset to a
// rescue file, from which an operator can recover them. A restore does the same; see [restore].

// rescueInfix separates the RDB file name from the timestamp in a rescue file name.
const rescueInfix = ".alone-"

// rescue saves the dataset to a rescue file before a full sync discards it, and blocks until the file
// is on disk. It runs on the goroutine that connects to the master.
func (s *Server) rescue(ctx context.Context, bytes replication.Offset) error {
	done := make(chan error, 1)
	s.loop.Post(func() { s.beginRescue(int64(bytes), done) })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (s *Server) beginRescue(bytes int64, done chan<- error) {
	if s.cfg.RescueFiles == 0 {
		s.log.Warn().Int64("bytes", bytes).Msg("Discarding writes that the master lacks, without a rescue file (rescue-files 0)")
		done <- nil
		return
	}
	s.abortSnapshot() // a snapshot of the outgoing dataset is obsolete
	j, err := s.beginSnapshot(replication.Local)
	if err != nil {
		done <- err
		return
	}
	j.path, j.rescueDone = rescuePath(s.rdbPath(), time.Now()), done
	s.log.Warn().Int64("bytes", bytes).Str("file", j.path).Msg("The master lacks writes that this server has: saving a rescue file")
	j.seal()
}

// rescuePath returns an unused rescue file name.
func rescuePath(rdb string, now time.Time) string {
	base := rdb + rescueInfix + now.UTC().Format("20060102-150405")
	for i, path := 2, base; ; i++ {
		if _, err := os.Lstat(path); err != nil {
			return path
		}
		path = fmt.Sprintf("%s-%d", base, i)
	}
}

// rescueEnded is called after the old dataset was saved to a rescue file. It lets the waiting full sync
// continue, or fails it if the save failed.
func (s *Server) rescueEnded(j *snapshotJob, err error) {
	j.rescueDone <- err
	if err != nil {
		s.log.Error().Err(err).Str("file", j.path).Msg("Failed to write the rescue file, so this server keeps its data and " +
			"does not synchronize. Free disk space, or discard the data with CONFIG SET rescue-files 0")
		return
	}
	rdb, keep := s.rdbPath(), s.cfg.RescueFiles
	s.loop.Go(func() { pruneRescueFiles(rdb, j.path, keep) }) // deleting large files is slow
	s.log.Info().Str("file", j.path).Msg("Rescue file saved: inspect its keys with vedette rdb")
}

// pruneRescueFiles removes the oldest rescue files until keep remain. It spares the one just written,
// even if the clock was set back. It also removes what earlier rescues left unfinished when they crashed.
func pruneRescueFiles(rdb, written string, keep int) {
	entries, _ := os.ReadDir(filepath.Dir(rdb)) // sorted by name, and therefore by time
	newest, _ := os.Stat(written)
	var others []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), "temp-") && strings.Contains(e.Name(), "-"+filepath.Base(rdb)+rescueInfix) {
			if temp, err := e.Info(); err == nil && newest != nil && temp.ModTime().Before(newest.ModTime()) {
				_ = os.Remove(filepath.Join(filepath.Dir(rdb), e.Name()))
			}
		}
		if strings.HasPrefix(e.Name(), filepath.Base(rdb)+rescueInfix) && e.Name() != filepath.Base(written) {
			others = append(others, filepath.Join(filepath.Dir(rdb), e.Name()))
		}
	}
	for _, old := range others[:max(0, len(others)-max(0, keep-1))] {
		_ = os.Remove(old)
	}
}
