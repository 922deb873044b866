package blocking

import (
	"time"

	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// AckHost is what [Acks] needs from the server.
type AckHost interface {
	// Client returns the client that sent a command.
	Client(ctx *command.Ctx) AckClient
	IsReplica() bool
	// Acked returns the number of trusted replicas that have received offset or, with fsynced, have
	// fsynced it.
	Acked(offset replication.Offset, fsynced bool) int
	// Fsynced reports whether the local AOF is fsynced up to offset.
	Fsynced(offset replication.Offset) bool
}

// AckClient is a client that may wait for acknowledgements.
type AckClient interface {
	// Written returns the replication offset after the client's last write.
	Written() replication.Offset
	// MayWait reports whether the current command may block.
	MayWait() bool
	// Block suspends the client in its current command. timedOut writes the reply when the timeout, if
	// not zero, expires. ended runs when the client is unblocked for any reason.
	Block(timeout time.Duration, ended, timedOut func())
	// Unblock calls ended, and then reply, which writes the reply or returns an error.
	Unblock(reply func() error)
}

// Acks implements WAIT and WAITAOF. It is owned by the event loop.
type Acks struct {
	host      AckHost
	cfg       *config.Config
	waiters   ordered.Map[*waiter, struct{}]
	requested bool // see Request
}

// waiter is a client blocked in WAIT or WAITAOF.
type waiter struct {
	client   AckClient
	out      *resp.Writer
	offset   replication.Offset
	replicas int
	aof      bool // WAITAOF: replicas must have fsynced the offset
	local    bool // WAITAOF: the local AOF must be fsynced too
}

// NewAcks returns an Acks without waiting clients.
func NewAcks(host AckHost, cfg *config.Config) *Acks { return &Acks{host: host, cfg: cfg} }

// Commands returns the command table entries.
func (a *Acks) Commands() []command.Row {
	return []command.Row{{Name: "WAIT", Run: a.cmdWait}, {Name: "WAITAOF", Run: a.cmdWaitAOF}}
}

var errWaitOnReplica = resp.Errorf("ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be writable (which is not the default) writes to replicas are just local and are not propagated.")

// WAIT numreplicas timeout
func (a *Acks) cmdWait(ctx *command.Ctx) error {
	if a.host.IsReplica() {
		return errWaitOnReplica
	}
	n, ok := resp.ParseInt(ctx.Args[1])
	if !ok {
		return resp.ErrNotInteger
	}
	timeout, err := ctx.TimeoutMillis(ctx.Args[2])
	if err != nil {
		return err
	}
	a.wait(ctx, &waiter{replicas: int(n)}, timeout)
	return nil
}

var errNoLocalFile = resp.Errorf("ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled.")

// WAITAOF numlocal numreplicas timeout
func (a *Acks) cmdWaitAOF(ctx *command.Ctx) error {
	local, ok := resp.ParseInt(ctx.Args[1])
	if !ok {
		return resp.ErrNotInteger
	}
	if local < 0 || local > 1 {
		return resp.Errorf("ERR value is out of range, value must between 0 and 1")
	}
	n, ok := resp.ParseInt(ctx.Args[2])
	if !ok || n < 0 {
		return resp.Errorf("ERR value is out of range, must be positive")
	}
	timeout, err := ctx.TimeoutMillis(ctx.Args[3])
	if err != nil {
		return err
	}
	if a.host.IsReplica() {
		return resp.Errorf("ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just local and are not propagated.")
	}
	if local > 0 && !a.cfg.AppendOnly {
		return errNoLocalFile
	}
	a.wait(ctx, &waiter{replicas: int(n), aof: true, local: local > 0}, timeout)
	return nil
}

// AwaitFsync makes the current command behave like WAITAOF 1 0.
func (a *Acks) AwaitFsync(ctx *command.Ctx, timeout time.Duration) {
	a.wait(ctx, &waiter{aof: true, local: true}, timeout)
}

// wait replies immediately if possible. Otherwise it blocks the client until its last write meets the
// conditions in w, or the timeout expires.
func (a *Acks) wait(ctx *command.Ctx, w *waiter, timeout time.Duration) {
	c := a.host.Client(ctx)
	w.client, w.out, w.offset = c, ctx.Out, c.Written()
	if a.satisfied(w) || !c.MayWait() {
		a.writeReply(w)
		return
	}
	c.Block(timeout, func() { a.waiters.Delete(w) }, func() { a.writeReply(w) })
	a.waiters.Set(w, struct{}{})
	a.requested = true
}

func (a *Acks) satisfied(w *waiter) bool {
	return a.host.Acked(w.offset, w.aof) >= w.replicas && (!w.local || a.host.Fsynced(w.offset))
}

// writeReply replies with the current acknowledgement counts.
func (a *Acks) writeReply(w *waiter) {
	if w.aof {
		w.out.Array(2)
		w.out.Int(int64(bit.Of(a.host.Fsynced(w.offset))))
	}
	w.out.Int(int64(a.host.Acked(w.offset, w.aof)))
}

// TakeRequest reports whether a client has begun to wait since the last call. Those clients share a GETACK.
func (a *Acks) TakeRequest() bool {
	requested := a.requested
	a.requested = false
	return requested
}

// Serve unblocks the clients that have enough acknowledgements.
func (a *Acks) Serve() {
	for w := range a.waiters.All() {
		if a.satisfied(w) {
			a.unblock(w)
		}
	}
}

func (a *Acks) unblock(w *waiter) {
	w.client.Unblock(func() error {
		a.writeReply(w)
		return nil
	})
}

// AOFDisabled fails the WAITAOF calls that need the local AOF.
func (a *Acks) AOFDisabled() {
	for w := range a.waiters.All() {
		if w.local {
			w.client.Unblock(func() error { return errNoLocalFile })
		}
	}
}
