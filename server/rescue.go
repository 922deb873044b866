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

// A server that is about to discard writes that its master lacks saves its dataset to a rescue file
// first. An operator can recover from it what matters.

// rescueInfix stands between the name of the RDB file and the time in the name of a rescue file.
const rescueInfix = ".alone-"

// rescue returns when the rescue file is on disk. It runs on the goroutine of a replication attempt.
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
	s.postponeRewrite()
	if j := s.snap.job; j != nil { // of the dataset that is about to be replaced
		j.abort()
		s.snap.job = nil
	}
	j, err := s.beginSnapshot()
	if err != nil {
		done <- err
		return
	}
	j.path, j.rescued = rescuePath(s.rdbPath(), time.Now()), done
	s.log.Warn().Int64("bytes", bytes).Str("file", j.path).Msg("The master lacks writes that this server has: saving a rescue file")
	j.seal()
}

// rescuePath returns a name that no rescue file has yet.
func rescuePath(rdb string, now time.Time) string {
	base := rdb + rescueInfix + now.UTC().Format("20060102-150405")
	for i, path := 2, base; ; i++ {
		if _, err := os.Lstat(path); err != nil {
			return path
		}
		path = fmt.Sprintf("%s-%d", base, i)
	}
}

// rescueEnded lets the full synchronization continue, or fails it.
func (s *Server) rescueEnded(j *snapshotJob, err error) {
	j.rescued <- err
	if err != nil {
		s.log.Error().Err(err).Str("file", j.path).Msg("The rescue file cannot be written, so this server keeps its data and " +
			"does not synchronize. Free disk space, or give the data up with CONFIG SET rescue-files 0")
		return
	}
	rdb, keep := s.rdbPath(), s.cfg.RescueFiles
	s.loop.Go(func() { pruneRescueFiles(rdb, j.path, keep) }) // large files take long to remove
	s.log.Info().Str("file", j.path).Msg("The rescue file is saved: vedette rdb shows its keys")
}

// pruneRescueFiles removes the oldest rescue files until keep remain. It spares the one just written,
// even if the clock was set back.
func pruneRescueFiles(rdb, written string, keep int) {
	entries, _ := os.ReadDir(filepath.Dir(rdb)) // by name, which is by time
	var others []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), filepath.Base(rdb)+rescueInfix) && e.Name() != filepath.Base(written) {
			others = append(others, filepath.Join(filepath.Dir(rdb), e.Name()))
		}
	}
	for _, old := range others[:max(0, len(others)-max(0, keep-1))] {
		_ = os.Remove(old)
	}
}
