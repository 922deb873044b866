package snapshot

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/internal/rescue"
)

// Before a full sync discards writes that the new master lacks, the server saves its dataset to a
// rescue file, from which an operator can recover them. A restore does the same; see package restore.

// Rescue saves the dataset to a rescue file before a full sync discards it, and blocks until the file
// is on disk. It runs on the goroutine that connects to the master.
func (m *Manager) Rescue(ctx context.Context, bytes replication.Offset) error {
	done := make(chan error, 1)
	m.loop.Post(func() { m.beginRescue(int64(bytes), done) })
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

func (m *Manager) beginRescue(bytes int64, done chan<- error) {
	if m.cfg.RescueFiles == 0 {
		m.log.Warn().Int64("bytes", bytes).Msg("Discarding writes that the master lacks, without a rescue file (rescue-files 0)")
		done <- nil
		return
	}
	path := rescue.Path(m.cfg.RDBPath(), time.Now(), rescue.Plain)
	m.log.Warn().Int64("bytes", bytes).Str("file", path).Msg("The master lacks writes that this server has: saving a rescue file")
	m.SaveRescueFile(path, func(err error) {
		done <- err
		m.rescueEnded(path, err)
	})
}

// rescueEnded logs the result, and prunes older rescue files.
func (m *Manager) rescueEnded(path string, err error) {
	if err != nil {
		m.log.Error().Err(err).Str("file", path).Msg("Failed to write the rescue file, so this server keeps its data and " +
			"does not synchronize. Free disk space, or discard the data with CONFIG SET rescue-files 0")
		return
	}
	rdb, keep := m.cfg.RDBPath(), m.cfg.RescueFiles
	m.loop.Go(func() { rescue.Prune(rdb, path, keep) }) // deleting large files is slow
	m.log.Info().Str("file", path).Msg("Rescue file saved: inspect its keys with vedette rdb")
}
