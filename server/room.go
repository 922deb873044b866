package server

import (
	"time"

	"golang.org/x/sys/unix"
)

// diskRoom is how much can be written to the disk of our files. The loop does not ask for it: a disk
// that hangs takes long to answer.
type diskRoom struct {
	free   int64 // bytes; -1: unknown
	next   time.Duration
	asking bool
}

// roomPeriod is how old the answer may be: a disk fills within seconds.
const roomPeriod = time.Second

// lookForRoom begins to ask, if it is time.
func (s *Server) lookForRoom() {
	r := &s.room
	if r.asking || s.loop.TurnMono < r.next {
		return
	}
	r.asking, r.next = true, s.loop.TurnMono+roomPeriod
	dir := s.cfg.Dir
	s.loop.Go(func() {
		free := int64(-1)
		var st unix.Statfs_t
		if unix.Statfs(dir, &st) == nil && st.Blocks > 0 {
			free = int64(st.Bavail) * int64(st.Bsize)
		}
		s.loop.Post(func() { r.free, r.asking = free, false })
	})
}

// keepsFiles reports whether a full disk matters.
func (s *Server) keepsFiles() bool { return s.cfg.AppendOnly || len(s.cfg.SavePoints) > 0 }
