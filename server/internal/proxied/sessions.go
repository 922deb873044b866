// Package proxied is the data server's side of the sessions that `vedette proxy` resumes after a lost
// connection or a failover. It knows which connection has each session, and keeps the replies that are
// replicated with a session's writes (receipts). Package resume defines the protocol.
package proxied

import (
	"crypto/rand"
	"fmt"
	"iter"
	"maps"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/resume"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/loop"
)

// Host is what [Sessions] needs from the server.
type Host interface {
	IsReplica() bool
	// Allows and Refusal consult the admission table.
	Allows(admission.Activity) bool
	Refusal(admission.Activity) error
	// EnoughReplicas reports whether min-replicas-to-write is satisfied.
	EnoughReplicas() bool
	// Announce propagates an update of the table to the replicas. It does not count as a write.
	Announce(message []byte)
	// Flush appends the propagated commands to the replication stream.
	Flush()
}

// Conn is a connection from a proxy.
type Conn interface {
	// RunsScript reports whether the connection's current command is a script that is still running.
	RunsScript() bool
	// Close closes the connection, which must call [Sessions.Detach].
	Close()
}

// Sessions holds the proxy sessions of one server. It is owned by the event loop.
type Sessions struct {
	host Host
	cfg  *config.Config
	loop *loop.Loop
	pool resume.Pool

	used     bool // see InUse
	table    resume.Table
	attached map[resume.ID]*Session
	// terminated holds the sessions that this server closed on purpose, and when. It is not replicated.
	terminated map[resume.ID]time.Duration
	// unrecordedBytes is the part of the sessions' memory that holds replies for future receipts.
	unrecordedBytes int64
	message         []byte        // scratch buffer for receipts
	sweptAt         time.Duration // when Sweep last expired receipts
	promotedAt      time.Duration // time of the last promotion; 0 if none
}

const (
	sweepInterval = 30 * time.Second
	// maxTerminated limits Sessions.terminated.
	maxTerminated = 100_000
	// replicaGrace is how long a new master makes proxies wait for min-replicas-to-write to be met.
	replicaGrace = 5 * time.Second
	// resubscribeTime is how long after a promotion proxies may still be restoring subscriptions.
	resubscribeTime = 2 * time.Second
)

var (
	errSessionTerminated = resp.NewError(resume.TerminatedPrefix + " The server has closed this session")
	errStaleGeneration   = resp.NewError(resume.RetryPrefix + " A newer connection has resumed this session")
)

// New returns a Sessions with an empty table.
func New(host Host, cfg *config.Config, l *loop.Loop, pool resume.Pool) *Sessions {
	return &Sessions{host: host, cfg: cfg, loop: l, pool: pool}
}

// Attach makes conn the only connection of a session, so that requests still in flight on the previous
// connection are not executed.
func (p *Sessions) Attach(conn Conn, id resume.ID, generation int64) (*Session, error) {
	if _, ok := p.terminated[id]; ok {
		return nil, errSessionTerminated
	}
	if reason := p.attachObstacle(); reason != "" {
		return nil, resp.NewError(resume.RetryPrefix + " " + reason)
	}
	if previous := p.attached[id]; previous != nil {
		if generation <= previous.generation && !failpoint.Enabled(failpoint.GenerationNotChecked) {
			return nil, errStaleGeneration
		}
		if previous.conn.RunsScript() {
			return nil, resp.NewError(resume.RetryPrefix + " the session's script is still running")
		}
		if !failpoint.Enabled(failpoint.OldConnectionNotClosed) {
			previous.conn.Close()
		}
	}
	if p.attached == nil {
		p.attached, p.terminated = map[resume.ID]*Session{}, map[resume.ID]time.Duration{}
	}
	r := &Session{conn: conn, id: id, generation: generation, unrecorded: resume.NewPending(p.pool)}
	p.attached[id] = r
	return r, nil
}

// attachObstacle returns the reason why proxies must hold their requests, or "" if there is none.
func (p *Sessions) attachObstacle() string {
	if p.promotedAt != 0 && p.loop.TurnMono-p.promotedAt < replicaGrace && !p.host.EnoughReplicas() {
		return "the new master is waiting for its replicas (min-replicas-to-write)"
	}
	if err := p.host.Refusal(admission.Primary); err != nil {
		return err.Error()
	}
	return ""
}

// Resumption is what a proxy learns about a session that it has attached.
type Resumption struct {
	Table    resume.ID
	Next     uint64 // the number after the last recorded request
	Replies  []byte
	Known    bool // false if the outcome of the requests in flight is unknown
	NewTable bool // Table was assigned for this session
}

// Resume returns r's stored replies from request number first on. table is the ID that the proxy last saw.
//
// The first call assigns an ID to the table and announces it to the replicas. The announcement does not
// count as a write, or a stale master would appear to have diverged. The AOF gets the ID with the first
// proxied write.
func (p *Sessions) Resume(r *Session, table resume.ID, user string, first uint64) Resumption {
	replies, next, known := p.table.Replies(r.id, table, user, first)
	newTable := p.table.ID() == resume.ID{}
	if newTable {
		if message := p.table.Begin(newTableID()); p.host.Allows(admission.Notice) {
			p.host.Announce(message)
		}
	}
	return Resumption{Table: p.table.ID(), Next: next, Replies: replies, Known: known, NewTable: newTable}
}

// Ending says what a closed connection means for its session.
type Ending int

const (
	Interrupted Ending = iota // the proxy may resume the session
	Finished                  // the proxy has all replies, and has ended the session
	Terminated                // the server meant to disconnect the client, so the proxy must do the same
)

// Detach is called when r's connection closes.
func (p *Sessions) Detach(r *Session, how Ending) {
	if p.attached[r.id] != r {
		return
	}
	delete(p.attached, r.id)
	switch {
	case how == Finished:
		p.table.End(r.id)
	case how == Terminated && len(p.terminated) < maxTerminated:
		p.terminated[r.id] = p.loop.TurnMono
	}
}

// RoleChanged is called after a promotion or demotion.
func (p *Sessions) RoleChanged(master bool) {
	if master {
		p.promotedAt = p.loop.TurnMono
	} else {
		p.table.Demote()
	}
}

// Apply applies an update of the table from the master, the AOF or an RDB file, and reports whether the
// table's ID changed.
func (p *Sessions) Apply(message []byte) (newID bool) {
	before := p.table.ID()
	p.used = true
	p.table.Apply(message, p.loop.TurnMono)
	return p.table.ID() != before
}

// Snapshot returns the updates that rebuild the table.
func (p *Sessions) Snapshot() iter.Seq[[]byte] { return p.table.Snapshot() }

// Clear empties the table, when the dataset that it describes is discarded.
func (p *Sessions) Clear() { p.table.Clear() }

// InUse reports whether a proxy has used this server, or a master of its dataset. The table's ID does not suffice: a
// master that was demoted before any session wrote lacks it after a restart.
func (p *Sessions) InUse() bool { return p.used || p.attached != nil }

// TunnelOpened records a tunnel. Proxies with clients keep one to each replica.
func (p *Sessions) TunnelOpened() { p.used = true }

// TableMemory returns the size of the table in bytes.
func (p *Sessions) TableMemory() int64 { return p.table.Memory() }

func newTableID() (id resume.ID) {
	rand.Read(id[:])
	return id
}

// Resubscribing reports whether active expiry must wait, so that subscribers behind a proxy miss no
// keyspace notification. Expired keys are still invisible to commands.
func (p *Sessions) Resubscribing() bool {
	return p.promotedAt != 0 && p.loop.TurnMono-p.promotedAt < resubscribeTime && p.table.ID() != resume.ID{}
}

// ReceiptMemory returns the bytes that are used only for resuming proxy sessions.
func (p *Sessions) ReceiptMemory() int64 { return p.table.Memory() + p.unrecordedBytes }

// Sweep frees receipts, the stored replies to proxied writes, here and on the replicas. It is
// called by cron.
func (p *Sessions) Sweep() {
	now := p.loop.TurnMono
	p.table.SetMaxMemory(p.cfg.MaxMemory)
	if p.host.Allows(admission.Notice) && p.host.Allows(admission.Primary) {
		if message := p.table.Releases(); message != nil {
			p.host.Announce(message)
			p.host.Flush()
		}
	}
	if now-p.sweptAt < sweepInterval {
		return
	}
	p.sweptAt = now
	maps.DeleteFunc(p.terminated, func(_ resume.ID, at time.Duration) bool { return now-at >= resume.Retention })
	p.table.Expire(now)
	if !p.host.IsReplica() {
		p.table.Purge(now, func(id resume.ID) bool { return p.attached[id] != nil }, newTableID())
	}
}

// AppendInfo appends the session counters to INFO replication, once a proxy has been used.
func (p *Sessions) AppendInfo(b []byte) []byte {
	if p.attached == nil && p.table.Len() == 0 {
		return b
	}
	return fmt.Appendf(b, "proxy_connections:%d\r\nproxy_sessions:%d\r\nproxy_sessions_bytes:%d\r\n",
		len(p.attached), p.table.Len(), p.table.Memory())
}
