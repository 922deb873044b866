package frontend

import (
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Clients are the sessions of a process, as CLIENT LIST and CLIENT KILL see them. C is the
// role's own type of a session.
type Clients[C comparable] struct {
	Each  func(fn func(C)) // the oldest first; fn may end it
	Get   func(id int64) (C, bool)
	Users *acl.Users

	ID              func(C) int64
	Type            func(C) string // normal, replica, pubsub or master
	Addr, LocalAddr func(C) string
	User            func(C) *acl.User          // nil: it may do everything
	Age             func(C) int64              // in seconds
	Line            func(b []byte, c C) []byte // appends what CLIENT LIST says, without a newline
	End             func(c C, own bool)        // own: it has to hear of it first
}

// List answers CLIENT LIST [filter ...], which me has sent.
func (cs *Clients[C]) List(o *resp.Writer, me C, args [][]byte) error {
	s, err := cs.parseFilters(args[2:], false)
	if err != nil {
		return err
	}
	var b []byte
	add := func(c C) {
		if s.matches(c) && (c != me || !s.skipMe) {
			b = append(cs.Line(b, c), '\n')
		}
	}
	if s.ids == nil {
		cs.Each(add)
	}
	for _, id := range s.ids {
		if c, there := cs.Get(id); there {
			add(c)
		}
	}
	o.Verbatim("txt", string(b))
	return nil
}

// Kill answers CLIENT KILL addr | filter [filter ...], which me has sent.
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
