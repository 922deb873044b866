package frontend

import (
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Clients gives CLIENT LIST and CLIENT KILL access to a process's sessions. C is the session type.
type Clients[C comparable] struct {
	Each  func(fn func(C)) // oldest first; fn may close the session
	Get   func(id int64) (C, bool)
	Users *acl.Users

	ID              func(C) int64
	Type            func(C) string // normal, replica, pubsub or master
	Addr, LocalAddr func(C) string
	User            func(C) *acl.User          // nil means unrestricted
	Age             func(C) int64              // in seconds
	Line            func(b []byte, c C) []byte // appends the CLIENT LIST line, without a newline
	End             func(c C, own bool)        // closes c; if own, c sent the command and gets its reply first

	// Visible, if set, restricts CLIENT LIST for a caller that may not know other users or their sessions.
	Visible func(C) bool

	ReplyVersion replyversion.Version // applies to the reply; filters see all fields
}

// List implements CLIENT LIST [filter ...] for the session me.
func (cs *Clients[C]) List(o *resp.Writer, me C, args [][]byte) error {
	s, err := cs.parseFilters(args[2:], false)
	if err != nil {
		return err
	}
	var b []byte
	add := func(c C) {
		if (cs.Visible == nil || cs.Visible(c)) && s.matches(c) && (c != me || !s.skipMe) {
			start := len(b)
			if b = cs.Line(b, c); cs.ReplyVersion != replyversion.Latest {
				b = append(b[:start], cs.ReplyVersion.ClientLine(string(b[start:]))...)
			}
			b = append(b, '\n')
		}
	}
	if s.ids == nil {
		cs.Each(add)
	}
	for _, id := range s.ids {
		if c, ok := cs.Get(id); ok {
			add(c)
		}
	}
	o.Verbatim("txt", string(b))
	return nil
}

// Kill implements CLIENT KILL addr | filter [filter ...] for the session me.
func (cs *Clients[C]) Kill(o *resp.Writer, me C, args [][]byte) error {
	words, oldForm := args[2:], len(args) == 3
	if oldForm {
		words = [][]byte{[]byte("ADDR"), args[2], []byte("SKIPME"), []byte("no")}
	}
	s, err := cs.parseFilters(words, true)
	if err != nil {
		return err
	}
	var n int64
	cs.Each(func(c C) {
		if (c != me || !s.skipMe) && s.matches(c) {
			n++
			cs.End(c, c == me)
		}
	})
	switch {
	case !oldForm:
		o.Int(n)
	case n == 0:
		return resp.Errorf("ERR No such client")
	default:
		o.Status("OK")
	}
	return nil
}
