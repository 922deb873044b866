package replication

import (
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Node is one server's part in replication; see the package comment. It belongs to the loop's goroutine.
// After calls that may decide something, the loop must carry out the actions that Take returns.
type Node struct {
	conf   Config
	opt    Options
	stream *Stream
	stats  Stats

	replicas        []*Replica // in order of arrival, as INFO numbers them
	noReplicasSince time.Time
	sync            *Sync // a snapshot that others may still join; nil when none
	missing         missing

	link     link
	failover failover
	keep     keeping
	guard    guard
	resync   resync

	lastCron, lastPing time.Time
	hushed             time.Time // until when the stream gets no pings: see Hush
	actions            []Action
}

// Stats counts synchronizations for INFO stats.
type Stats struct {
	FullSyncs     int64 // sync_full
	PartialOK     int64 // sync_partial_ok
	PartialFailed int64 // sync_partial_err
	Overruns      int64 // replicas dropped for client-output-buffer-limit
}

// NewNode returns a master without replicas.
func NewNode(conf Config, opt Options) *Node {
	if opt.NewID == nil {
		opt.NewID = NewReplID
	}
	if opt.NewCopy == nil {
		opt.NewCopy = NewCopy
	}
	return &Node{conf: conf, opt: opt, stream: NewStream(conf.BacklogSize, opt.NewID),
		keep: keeping{copy: opt.NewCopy(), next: opt.NewCopy()}}
}

// Stream is the server's history: effects are appended to it, and consumers other
// than replicas open their cursors on it.
func (n *Node) Stream() *Stream { return n.stream }

// Config is the configuration in force; Configure replaces it.
func (n *Node) Config() Config { return n.conf }
func (n *Node) Configure(c Config) {
	if c.BacklogSize != n.conf.BacklogSize {
		n.stream.Resize(c.BacklogSize)
	}
	n.conf = c
}

// Stats returns the counters; ResetStats is for CONFIG RESETSTAT.
func (n *Node) Stats() Stats { return n.stats }
func (n *Node) ResetStats()  { n.stats = Stats{} }

// Replicas are our replicas in order of arrival. The slice is the Node's.
func (n *Node) Replicas() []*Replica { return n.replicas }

// Take returns what has been decided since the last call, in order.
func (n *Node) Take() []Action {
	a := n.actions
	n.actions = nil
	return a
}

func (n *Node) do(a Action) { n.actions = append(n.actions, a) }

func (n *Node) logf(level Level, format string, args ...any) {
	n.opt.Log.printf(level, format, args...)
}

// cronPeriod is how often Tick handles pings, acknowledgements, timeouts and reconnection.
const cronPeriod = time.Second

// Tick does everything that depends on time. The loop calls it about ten times a second.
func (n *Node) Tick(now time.Time) {
	n.missing.start(n.IsMaster() && n.stream.id2 != "", now)
	if now.Sub(n.lastCron) >= cronPeriod {
		n.lastCron = now
		n.linkCron(now)
		n.replicasCron(now)
	}
	n.ackAgain(now)
	n.expireGate(now)
	n.resyncIfDue(now)
	if n.keep.on && n.link.state == LinkConnect {
		n.connectAgain(now) // without waiting for cronPeriod: the master's answers may wait for us
	}
	n.Turn(now)
}

// KeepAlive keeps the links alive while the server is busy with one long command: once a second it writes a
// PING for the replicas, and returns the acknowledgement to send to our master. It does nothing else.
func (n *Node) KeepAlive(now time.Time) (ack []byte) {
	if now.Sub(n.lastCron) < cronPeriod {
		return nil
	}
	n.lastCron = now
	n.ping(now)
	return n.acknowledgement()
}

// Turn must be called once per turn of the loop, after events were handled and
// before replicas are written to. It costs nothing when there is nothing to do.
func (n *Node) Turn(now time.Time) {
	if len(n.replicas) > 0 {
		n.settleTransfers(now)
		n.dropOverruns(now)
		n.startDueSync(now)
	}
	if n.failover.state == WaitingForSync {
		n.advanceFailover(now)
	}
	n.keepSet(now)
}

// Replconf answers REPLCONF option value …, args without the command's name. r is
// the caller's registration, nil before it has asked for synchronization. ok tells
// whether the command is answered with +OK; ACK and GETACK have no reply.
func (n *Node) Replconf(r *Replica, p *Peer, args [][]byte, now time.Time) (ok bool, err error) {
	switch {
	case len(args) == 0:
		return true, nil
	case len(args)%2 == 1:
		return false, resp.ErrSyntax
	}
	switch lower(args[0]) {
	case "ack":
		if r != nil {
			n.ack(r, args, now)
		}
		return false, nil
	case "getack":
		n.SendAck()
		return false, nil
	}
	for i := 0; i < len(args); i += 2 {
		if err := p.set(string(args[i]), string(args[i+1])); err != nil {
			return false, err
		}
	}
	return true, nil
}

// Shutdown ends a running attempt, and closes the sessions of all replicas.
func (n *Node) Shutdown() {
	if n.link.attempt != nil {
		n.do(Cancel{n.link.attempt})
	}
	for _, r := range n.replicas {
		r.release()
		n.do(CloseReplica{r})
	}
	n.replicas = nil
}
