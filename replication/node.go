package replication

import (
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication/internal/spool"
)

// Node is the replication state machine of one server; see the package comment. It is owned by the
// event loop, which must execute the actions returned by Take after any call that may change state.
type Node struct {
	conf   Config
	opt    Options
	stream *Stream
	stats  Stats

	// consumers holds every connection that sent SYNC or PSYNC, and is used only to deliver snapshots
	// and the stream. replicas is the subset that excludes observers, and is used for everything else.
	// Both are in connection order, and only register and remove modify them.
	consumers []*Replica
	replicas  []*Replica

	noConsumersSince time.Time
	sync             *Sync // the full sync that replicas can still attach to, or nil
	expected         expectedReplicas
	flowCeiling      Offset // clients may write while the stream is shorter; 0 means no limit

	link     link
	failover failover
	noLoss   noLossMode
	guard    guard
	resync   resync
	restore  restore
	disk     ownDisk

	lastCron time.Time
	control  controlCommands
	actions  []Action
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
	stream := NewStream(conf.BacklogSize, opt.NewID)
	stream.retention = retention{options: spool.Options{Dir: conf.Dir, Go: opt.Go, Wake: opt.Wake}, space: opt.Space, log: opt.Log}
	return &Node{conf: conf, opt: opt, control: controlCommands{frozen: opt.Frozen}, stream: stream,
		noLoss: noLossMode{copyID: opt.NewCopy(), nextCopyID: opt.NewCopy()}}
}

// Stream returns the replication stream. The server appends propagated commands to it, and consumers
// other than replicas open cursors on it.
func (n *Node) Stream() *Stream { return n.stream }

// Config returns the current configuration. Configure replaces it.
func (n *Node) Config() Config { return n.conf }
func (n *Node) Configure(c Config) {
	if c.BacklogSize != n.conf.BacklogSize {
		n.stream.Resize(c.BacklogSize)
	}
	n.noLoss.zoneChanged = n.noLoss.zoneChanged || c.Zone != n.conf.Zone
	n.conf, n.stream.retention.options.Dir = c, c.Dir
}

// Stats returns the counters; ResetStats is for CONFIG RESETSTAT.
func (n *Node) Stats() Stats { return n.stats }
func (n *Node) ResetStats()  { n.stats = Stats{} }

// Replicas returns the replicas in connection order, without observers. The caller must not modify the
// slice.
func (n *Node) Replicas() []*Replica { return n.replicas }

// Consumers is like Replicas but includes observers. Use it only to deliver snapshots and the stream.
func (n *Node) Consumers() []*Replica { return n.consumers }

// Take returns the pending actions in order and clears the queue.
func (n *Node) Take() []Action {
	a := n.actions
	n.actions = nil
	return a
}

func (n *Node) emit(a Action) { n.actions = append(n.actions, a) }

func (n *Node) logf(level Level, format string, args ...any) {
	n.opt.Log.printf(level, format, args...)
}

// cronPeriod is how often Tick handles pings, acknowledgements, timeouts and reconnection.
const cronPeriod = time.Second

// Tick runs all time-based work. The event loop calls it about ten times per second.
func (n *Node) Tick(now time.Time) {
	n.expected.start(n.IsMaster() && n.stream.id2 != "", now)
	if now.Sub(n.lastCron) >= cronPeriod {
		n.lastCron = now
		n.linkCron(now)
		n.replicasCron(now)
	}
	n.stream.setRetaining(n.IsMaster() && (n.guard.monitored || n.noLoss.enabled))
	n.stream.limitRetention(&n.conf, n.consumers, now, func(r *Replica) {
		n.noLoss.overruns.add(r, n.opt.Log, now)
		n.drop(r, now)
	})
	n.repeatInitialAck(now)
	n.repeatAckDuringLarge()
	n.announceConfirmed(now)
	n.announceStored(now)
	n.expireGate(now)
	n.resyncIfDue(now)
	if n.noLoss.enabled && n.link.state == LinkConnect {
		// Retry on every tick rather than once per cronPeriod, because the master's clients may be
		// waiting for this replica's ACK.
		n.reconnectIfDue(now)
	}
	n.Turn(now)
}

// KeepAlive prevents replication timeouts during a long-running command. At most once per second, it
// appends a PING for the replicas if one is due and returns the ACK to send to the master. It has no
// other effects.
func (n *Node) KeepAlive(now time.Time) (ack []byte) {
	if now.Sub(n.lastCron) < cronPeriod {
		return nil
	}
	n.lastCron = now
	n.ping(now)
	return n.ackCommand()
}

// Turn must be called once per event-loop iteration, after handling events and before writing to
// replicas. It is cheap when idle.
func (n *Node) Turn(now time.Time) {
	if n.control.acksDeferred {
		n.RequestAcks()
	}
	n.trackLargeCommands(now)
	n.controlFlow(now)
	if len(n.consumers) > 0 {
		n.finishTransfers(now)
		n.enforceOutputLimits(now)
		n.startDueSync(now)
	}
	if n.failover.state == WaitingForSync {
		n.advanceFailover(now)
	}
	n.maintainInSyncSet(now)
}

// Replconf executes REPLCONF option value …; args excludes the command name. r is nil until the
// client has sent SYNC or PSYNC. ok reports whether to reply +OK; ACK and GETACK get no reply.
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
			n.handleAck(r, args, now)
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

// Shutdown cancels any running attempt and disconnects all replicas.
func (n *Node) Shutdown() {
	if n.link.attempt != nil {
		n.emit(Cancel{n.link.attempt})
	}
	for _, r := range n.consumers {
		r.release()
		n.emit(CloseReplica{r})
	}
	n.consumers, n.replicas = nil, nil
	n.stream.retention.clear()
}
