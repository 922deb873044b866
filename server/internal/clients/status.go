package clients

import (
	"cmp"
	"fmt"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/replies"
)

// Type is the type of a client, as CLIENT LIST and CLIENT KILL name it.
type Type string

// The types.
const (
	Normal  Type = "normal"
	Replica Type = "replica"
	PubSub  Type = "pubsub"
	Master  Type = "master"
	Tunnel  Type = "tunnel"
)

// Status is what an administrator can see of a session. It is valid until the session changes.
type Status struct {
	ID                  uint64
	Type                Type
	Conn                netpoll.Conn // nil for an internal session
	Attrs               *frontend.ClientAttrs
	User                *acl.User // nil for the master link, which bypasses ACLs
	Subscriptions       *frontend.Subscriptions
	Tracking            *tracking.Mode
	LastCommand         *command.Command // nil before the first
	Created, LastActive int64            // Unix ms
	DB, Watches         int
	Queued              int // commands since MULTI; -1 outside a transaction

	Authenticated, RESP3, Monitor, ReadsReplica, NoTouch, WatchFailed bool
	Blocked, HasTimeout, AwaitsWrite, ClosingAfterReply, ClosingNow   bool

	// Sizes in bytes.
	Input, InputFree, InputMemory, Arguments, Transaction int
	Output, ReplyBuffer, ReplyPeak, Memory                int
	Backlog                                               int // unsent part of the shared replication backlog
}

// flags returns the flags field of CLIENT LIST, in the same order as Redis.
func (s *Status) flags() string {
	var b []byte
	add := func(on bool, letter byte) {
		if on {
			b = append(b, letter)
		}
	}
	add(s.Monitor, 'O')
	add(s.Type == Replica && !s.Monitor, 'S')
	add(s.Type == Master, 'M')
	add(s.Subscriptions.Count() > 0, 'P')
	add(s.Queued >= 0, 'x')
	add(s.Blocked, 'b')
	add(s.Tracking.On, 't')
	add(s.Tracking.Broken, 'R')
	add(s.Tracking.BCast, 'B')
	add(s.WatchFailed, 'd')
	add(s.ClosingAfterReply, 'c')
	add(s.ClosingNow, 'A')
	add(s.Conn != nil && s.Conn.Unix(), 'U')
	add(s.ReadsReplica, 'r')
	add(s.Attrs.NoEvict, 'e')
	add(s.NoTouch, 'T')
	return cmp.Or(string(b), "N")
}

// Describe returns c's line of CLIENT LIST.
func (r *Registry[C]) Describe(c C) string { return string(r.appendLine(nil, c)) }

func (r *Registry[C]) appendLine(b []byte, c C) []byte {
	s, now := c.Status(), r.loop.TurnWall
	events, cmd, user, fd := "r", "NULL", "(superuser)", -1
	if s.AwaitsWrite {
		events = "rw"
	}
	if s.LastCommand != nil {
		cmd = s.LastCommand.Full
	}
	if s.User != nil {
		user = s.User.Name()
	}
	if s.Conn != nil {
		fd = s.Conn.FD()
	}
	first := min(s.Output, replies.BufferMax)
	overflow := s.Output - first + s.Backlog
	b = fmt.Appendf(b, "id=%d addr=%s laddr=%s fd=%d name=%s age=%d idle=%d flags=%s db=%d sub=%d psub=%d ssub=%d"+
		" multi=%d watch=%d qbuf=%d qbuf-free=%d argv-mem=%d multi-mem=%d rbs=%d rbp=%d obl=%d oll=%d omem=%d tot-mem=%d"+
		" events=%s cmd=%s user=%s redir=%d resp=%d lib-name=%s lib-ver=%s",
		s.ID, c.Addr(), c.LocalAddr(), fd, s.Attrs.Name, (now-s.Created)/1000, (now-s.LastActive)/1000, s.flags(),
		s.DB, s.Subscriptions.Of(frontend.Channels), s.Subscriptions.Of(frontend.Patterns), s.Subscriptions.Of(frontend.Shards),
		s.Queued, s.Watches, s.Input, s.InputFree, s.Arguments, s.Transaction, s.ReplyBuffer, s.ReplyPeak,
		first, (overflow+replies.BufferMax-1)/replies.BufferMax, overflow, s.Memory+s.Backlog,
		events, cmd, user, s.Tracking.Redir(), 2+bit.Of(s.RESP3), s.Attrs.LibName, s.Attrs.LibVer)
	if s.Attrs.Redirect {
		b = append(b, " capa=r"...)
	}
	return b
}
