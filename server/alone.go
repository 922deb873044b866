package server

import (
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/replication"
)

// A master that was cut off, and is made a replica when it is back, may have writes that no other
// server has. The set loses them when this server takes the new master's data. So its old data are
// kept in a file, from which an operator can recover writes that matter.

// aloneMost is how many such files are kept.
const aloneMost = 3

// replicaLeft notes how much a replica had acknowledged when it left.
func (s *Server) replicaLeft(r *replication.Replica) { s.reached = max(s.reached, r.AckOffset()) }

// keepAlone begins to write the data set to a file of its own if this server, which has just become
// a replica, has writes that no replica had acknowledged. It does nothing on a server that never had
// a replica: that was not the master of a set.
func (s *Server) keepAlone() {
	for _, r := range s.repl.Replicas() {
		s.replicaLeft(r)
	}
	written, acked := s.repl.Stream().Written(), s.reached
	s.reached = 0
	if acked == 0 || written <= acked {
		return
	}
	s.keepData(int64(written - acked))
}

// keepRestored does so for a server that found such writes on disk when it started, as its new master has
// told. The attempt to follow that waits until it has begun.
func (s *Server) keepRestored(bytes replication.Offset) {
	begun := make(chan struct{})
	if !s.loop.Post(func() { s.keepData(int64(bytes)); close(begun) }) {
		return
	}
	select {
	case <-begun:
	case <-s.loop.Context().Done():
	}
}

func (s *Server) keepData(bytes int64) {
	s.dropFileSnapshot()
	j, err := s.beginSnapshot()
	if err != nil {
		s.log.Warn().Err(err).Int64("bytes", bytes).Msg("this server has writes that no other has, and cannot keep them in a file")
		return
	}
	j.path = s.rdbPath() + ".alone-" + time.Now().UTC().Format("20060102-150405")
	j.alone = true
	s.log.Warn().Int64("bytes", bytes).Str("file", j.path).Msg("this server has writes that no other has. Its data are kept in a file before it follows another master")
	j.seal()
}

// forgetAlone removes all such files of the snapshot at path but the newest.
func forgetAlone(path string) {
	entries, _ := os.ReadDir(filepath.Dir(path)) // by name, which is by time
	var files []string
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), filepath.Base(path)+".alone-") {
			files = append(files, filepath.Join(filepath.Dir(path), e.Name()))
		}
	}
	for _, old := range files[:max(0, len(files)-aloneMost)] {
		_ = os.Remove(old)
	}
}

// aloneEnded says what became of the file.
func (s *Server) aloneEnded(j *snapshotJob, err error) {
	if err != nil {
		s.log.Warn().Err(err).Str("file", j.path).Msg("what only this server had could not be kept in a file")
		return
	}
	path := s.rdbPath()
	s.loop.Go(func() { forgetAlone(path) }) // large files take long to remove
	s.log.Info().Str("file", j.path).Msg("what only this server had is kept in a file: vedette rdb shows it")
}
