// Package clients is the data server's client administration: the registry of sessions, CLIENT LIST, KILL and
// UNBLOCK, INFO clients, and maxmemory-clients. It neither reads requests nor executes them.
package clients

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
)

// Session is a client's connection.
type Session[C any] interface {
	comparable
	Status() Status
	Addr() string
	LocalAddr() string
	// Kill closes the session on behalf of another. If that is the same, it gets its reply first.
	Kill(by C)
	// Interrupt ends a blocked command with err, or as if it had timed out. It reports whether it could.
	Interrupt(err error) bool
}

// Registry holds the open sessions by ID, oldest first. It belongs to the event loop.
type Registry[C Session[C]] struct {
	ordered.Map[uint64, C]
	// Hosts counts the clients that have a regular slot of maxclients.
	Hosts  fairshare.Hosts
	cfg    *config.Config
	loop   *loop.Loop
	lastID uint64
	cursor int // where Sweep resumes
	recent recentBuffers
}

// New returns an empty registry.
func New[C Session[C]](cfg *config.Config, l *loop.Loop) *Registry[C] {
	return &Registry[C]{cfg: cfg, loop: l}
}

// NextID returns the ID of the next session to be added. Internal sessions show it without using it up.
func (r *Registry[C]) NextID() uint64 { return r.lastID + 1 }

// Add registers c, and returns its ID.
func (r *Registry[C]) Add(c C) uint64 {
	r.lastID++
	r.Set(r.lastID, c)
	return r.lastID
}

// Each calls fn for every session. fn may close sessions.
func (r *Registry[C]) Each(fn func(C)) {
	for id, c := range r.All() {
		if r.Has(id) {
			fn(c)
		}
	}
}

// Sweep calls check for the next tenth of the sessions, and for at least five.
func (r *Registry[C]) Sweep(check func(C)) {
	for n := min(max(r.Len()/10, 5), r.Len()); n > 0 && r.Len() > 0; n-- {
		var c C
		r.cursor, c = r.After(r.cursor)
		check(c)
		r.recent.record(new(c.Status()), r.loop.TurnWall)
	}
}

func (r *Registry[C]) filterable(users *acl.Users) *frontend.Clients[C] {
	return &frontend.Clients[C]{
		Each: r.Each, Users: users, Addr: C.Addr, LocalAddr: C.LocalAddr, Line: r.appendLine, ReplyVersion: r.cfg.ReplyVersion,
		Get:  func(id int64) (C, bool) { return r.Get(uint64(id)), r.Has(uint64(id)) },
		ID:   func(c C) int64 { return int64(c.Status().ID) },
		Type: func(c C) string { return string(c.Status().Type) },
		User: func(c C) *acl.User { return c.Status().User },
		Age:  func(c C) int64 { return (r.loop.TurnWall - c.Status().Created) / 1000 },
	}
}

// List runs CLIENT LIST [filter ...]. With ownOnly, it shows only the sessions of the caller's user.
func (r *Registry[C]) List(ctx *command.Ctx, caller C, users *acl.Users, ownOnly bool) error {
	all := r.filterable(users)
	if user := caller.Status().User; ownOnly {
		all.Visible = func(c C) bool {
			s := c.Status()
			return s.User == user && s.Authenticated // before that, it has the default user but may be anyone's
		}
	}
	return all.List(ctx.Out, caller, ctx.Args)
}

// Kill runs CLIENT KILL addr | filter ...
func (r *Registry[C]) Kill(ctx *command.Ctx, caller C, users *acl.Users, spareSentinels bool) error {
	var ownTunnel netpoll.Conn
	if stream, ok := caller.Status().Conn.(*netpoll.Stream); ok {
		ownTunnel = stream.Tunnel()
	}
	all, namesTunnels := r.filterable(users), mayKillTunnels(ctx.Args)
	all.End = func(victim C, _ bool) { victim.Kill(caller) }
	all.Each = func(visit func(C)) {
		r.Each(func(c C) {
			switch s := c.Status(); {
			case spareSentinels && frontend.IsSentinelName(s.Attrs.Name):
			case s.Type == Tunnel && (!namesTunnels || ownTunnel != nil && s.Conn == ownTunnel):
			default:
				visit(c)
			}
		})
	}
	return all.Kill(ctx.Out, caller, ctx.Args)
}

// mayKillTunnels reports whether a CLIENT KILL selects by identity. Other filters, such as a sentinel's TYPE
// normal, are meant for the clients in a tunnel.
func mayKillTunnels(args [][]byte) bool {
	return len(args) == 3 || slices.ContainsFunc(args, func(arg []byte) bool {
		return resp.Is(arg, "ID") || resp.Is(arg, "ADDR") || resp.Is(arg, "NAME") || resp.Is(arg, "USER")
	})
}

var errUnblocked = resp.Errorf("UNBLOCKED client unblocked via CLIENT UNBLOCK")

// Unblock runs CLIENT UNBLOCK client-id [TIMEOUT | ERROR].
func (r *Registry[C]) Unblock(ctx *command.Ctx) error {
	id, withError, err := frontend.ParseUnblock(ctx.Args)
	if err != nil {
		return err
	}
	var reply error
	if withError {
		reply = errUnblocked
	}
	ctx.Out.Int(int64(bit.Of(r.Has(uint64(id)) && r.Get(uint64(id)).Interrupt(reply))))
	return nil
}
