package replay

import (
	"bytes"
	"time"

	"github.com/vedette-ha/vedette/internal/resume"
)

// notifications holds the latest keyspace notifications. They are not replicated, so they are replayed only to a
// subscriber that returns to the same process, as after a proxy's restart.
type notifications struct {
	buffer
	process     string        // a random ID, which says whose numbers a position refers to
	last        int64         // the number of the latest notification
	listeners   int           // tracked subscribers that may receive any
	wantedUntil time.Duration // one that has left may return until then
}

// Notify calls deliver for a keyspace notification, and stores it if a subscriber may need it.
func (h *History) Notify(m Message, deliver func()) {
	n, now := &h.notifications, h.loop.TurnMono
	if n.last++; n.listeners > 0 || now < n.wantedUntil {
		n.add(entry{offset: n.last, notified: n.last, at: now}, m)
		h.last.bytesSince += m.size()
	} else {
		n.reset(n.last)
	}
	h.deliver(resume.NoteNotification, deliver)
}

// mayNotify reports whether a channel or pattern can match a notification's channel, which begins with __key or
// __subkey.
func mayNotify(name []byte) bool {
	i := bytes.IndexAny(name, `*?[\`)
	for _, prefix := range [][]byte{[]byte("__key"), []byte("__subkey")} {
		if bytes.HasPrefix(name, prefix) || i >= 0 && bytes.HasPrefix(prefix, name[:i]) {
			return true
		}
	}
	return false
}
