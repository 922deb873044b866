package server

import (
	"time"

	"golang.org/x/sys/unix"
)

// diskSpace caches the free space in the data directory. It is polled in the background, because statfs
// can block on a hung disk.
type diskSpace struct {
	free    int64 // bytes; -1: unknown
	next    time.Duration
	polling bool
}

// diskPollInterval is short because a disk can fill within seconds.
const diskPollInterval = time.Second

// pollDiskSpace starts a background statfs if one is due.
func (s *Server) pollDiskSpace() {
	r := &s.disk
	if r.polling || s.loop.TurnMono < r.next {
		return
	}
	r.polling, r.next = true, s.loop.TurnMono+diskPollInterval
	dir := s.cfg.Dir
	s.loop.Go(func() {
		free := int64(-1)
		var st unix.Statfs_t
		if unix.Statfs(dir, &st) == nil && st.Blocks > 0 {
			free = int64(st.Bavail) * int64(st.Bsize)
		}
		s.loop.Post(func() { r.free, r.polling = free, false })
	})
}

// persistenceEnabled reports whether the AOF or save points are configured.
func (s *Server) persistenceEnabled() bool { return s.cfg.AppendOnly || len(s.cfg.SavePoints) > 0 }
