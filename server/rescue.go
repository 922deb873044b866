package server

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/internal/rescue"
)

// Before a full sync discards writes that the new master lacks, the server saves its dataset to a
// rescue file, from which an operator can recover them. A restore does the same; see package restore.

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
	j.path, j.rescueDone = rescue.Path(s.rdbPath(), time.Now()), done
	s.log.Warn().Int64("bytes", bytes).Str("file", j.path).Msg("The master lacks writes that this server has: saving a rescue file")
	j.seal()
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
	s.loop.Go(func() { rescue.Prune(rdb, j.path, keep) }) // deleting large files is slow
	s.log.Info().Str("file", j.path).Msg("Rescue file saved: inspect its keys with vedette rdb")
}
