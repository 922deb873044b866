package replication

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/resp"
)

// guard keeps an older dataset from replacing a newer one on a server that sentinels monitor.
//
// The startup gate protects against this server: after a start, a master accepts no writes and starts
// no full synchronization until a sentinel has compared its data with the replicas'. The replica guard
// protects against a master that lost its disk, and with it the gate: see [handshake.mayReplace].
type guard struct {
	monitored bool
	inShard   bool      // a cluster node in a shard with replicas
	confirmed bool      // a sentinel or an operator has given this process its role
	gateUntil time.Time // when the closed gate opens by itself; zero: it is open

	provisional    bool // see [Node.ConfirmProvisionally]
	writtenAtStart int64

	// permit is the ReplID of a master whose data may replace ours though it lacks some of our
	// writes, or anyMaster. It lasts until the link is up. Attempts read it on their goroutines.
	permit atomic.Value

	// demoted is what this process had when it last stopped being a master. Sentinels count from it which
	// writes a failover has lost.
	demoted lineage.Dataset

	// discarded is the last dataset that was replaced although it had writes of its own, until discardedUntil.
	discarded      lineage.Dataset
	discardedUntil time.Time

	// waiting holds when each replica last introduced itself without synchronizing, by address.
	// INFO lists them, so that sentinels discover a replica that refuses this master.
	waiting map[string]time.Time
}

const (
	anyMaster ReplID = "*" // an operator's REPLICAOF names no replication ID

	maxWaitingReplicas = 32
	waitingReplicaTTL  = 5 * time.Second // a waiting replica tries again every second
)

var errOtherHistory = resp.NewError("ERR REPLICAOF GUARD names another replication ID than this master has")

// Monitored reports whether sentinels monitor this server, now or before its restart.
func (n *Node) Monitored() bool { return n.guard.monitored }

// Monitor turns the guard on. From then on every write advances the replication offset, even without
// replicas, so that the offset identifies the dataset.
func (n *Node) Monitor() {
	n.guard.monitored = true
	n.stream.Activate()
}

// RecordsLineage reports whether the server's files must include the lineage of their dataset.
func (n *Node) RecordsLineage() bool {
	return n.guard.monitored || n.guard.inShard || n.keep.on || n.stream.skipped
}

// Gated reports whether the startup gate is closed.
func (n *Node) Gated() bool { return !n.guard.gateUntil.IsZero() }

// CloseGate closes the startup gate of an unconfirmed master until a time.
func (n *Node) CloseGate(until time.Time) {
	if n.guard.confirmed || !n.IsMaster() || n.conf.GateTimeout == 0 {
		return
	}
	if !n.Gated() {
		n.do(GateChanged{})
	}
	n.guard.gateUntil = until
}

func (n *Node) openGate() {
	if n.Gated() {
		n.guard.gateUntil = time.Time{}
		n.do(GateChanged{})
	}
}

// confirmRole opens the gate permanently.
func (n *Node) confirmRole() {
	n.guard.confirmed, n.guard.provisional = true, false
	n.openGate()
}

// expireGate opens the gate if no sentinel has responded in time. No-loss mode waits without a limit.
func (n *Node) expireGate(now time.Time) {
	if !n.Gated() || now.Before(n.guard.gateUntil) || n.keep.on {
		return
	}
	if n.guard.monitored {
		n.logf(Warning, "No sentinel has confirmed this master within startup-gate-timeout: accepting writes. "+
			"If sentinels do not monitor this server any more, send REPLICAOF GUARD OFF")
	}
	n.openGate()
}

// guardOrder executes REPLICAOF GUARD replid | HOLD | OFF, and returns false if word is none of these.
// It is a form of REPLICAOF so that ACL users written for Redis Sentinel may send it.
func (n *Node) guardOrder(word string, now time.Time) (known bool, err error) {
	switch {
	case word == "off":
		n.guard.monitored = false
		n.openGate()
		n.permit(anyMaster, now)
	case word == "hold":
		n.Monitor()
		n.CloseGate(now.Add(n.conf.GateTimeout))
	case !lineage.IsID(word):
		return false, nil
	case !n.IsMaster():
		n.Monitor()
		n.permit(ReplID(word), now)
	case ReplID(word) != n.stream.id:
		return true, errOtherHistory
	default:
		if n.Gated() {
			n.logf(Notice, "A sentinel has confirmed this master: accepting writes")
		}
		n.Monitor()
		n.confirmRole()
	}
	return true, nil
}

// permit allows the next synchronization to discard our data for the master with that replication ID.
func (n *Node) permit(id ReplID, now time.Time) {
	if n.IsMaster() || n.link.state == LinkConnected {
		return
	}
	refusing := n.refusing()
	n.guard.permit.Store(id)
	if refusing {
		n.cancelAttempt()
		n.link.refused, n.link.useless = false, 0
		n.logConnecting()
		n.connect(now)
	}
}

// refusing reports whether the replica guard has rejected our master.
func (n *Node) refusing() bool {
	if a := n.link.attempt; a != nil {
		return a.refused.Load() || n.link.refused && a.State() != LinkTransfer
	}
	return n.link.refused
}

// Dataset returns which writes this server holds.
func (n *Node) Dataset() lineage.Dataset {
	d := n.stream.Dataset()
	d.Empty = n.opt.Alone == nil
	if n.opt.Empty != nil {
		d.Empty = n.opt.Empty()
	}
	return d
}

// Introduced notes a replica that is about to decide whether it synchronizes with us. from is the address
// of its connection.
func (n *Node) Introduced(p *Peer, from string, now time.Time) {
	g := &n.guard
	if g.waiting == nil {
		g.waiting = map[string]time.Time{}
	}
	if p.Port > 0 && len(g.waiting) < maxWaitingReplicas {
		g.waiting[p.Addr(from)] = now
	}
}

// noteDiscard reports the current dataset in INFO as discarded. An estimated branch is left out, because the master
// may have those writes: see [Stream.RestoreAtLeast].
func (n *Node) noteDiscard(now time.Time) {
	d := n.stream.Dataset()
	if n.stream.id == n.stream.estimated && len(d.Chain) > 1 {
		d.Chain = d.Chain[1:]
	}
	n.guard.discarded, n.guard.discardedUntil = d, now.Add(lineage.DiscardReportTime)
}

// expireReports ends what INFO shows for a limited time.
func (g *guard) expireReports(now time.Time) {
	if now.After(g.discardedUntil) {
		g.discarded = lineage.Dataset{}
	}
	maps.DeleteFunc(g.waiting, func(_ string, at time.Time) bool { return now.Sub(at) > waitingReplicaTTL })
}

// NotReady returns why this server cannot be counted on to hold the current data, empty if it can.
func (n *Node) NotReady() string {
	switch {
	case n.Gated() && n.guard.monitored, n.IsMaster() && n.keep.on && !n.Leads():
		return "waiting for a sentinel to confirm the master role"
	case n.Gated() && n.guard.inShard:
		return "comparing its data with the replicas'"
	case n.IsMaster():
		return ""
	case n.LinkState() == LinkTransfer:
		return "receiving the master's data set"
	case n.refusing():
		return "the master lacks writes that this replica has"
	case n.stream.skipped:
		return "diverged from the master: a replicated command failed"
	case n.link.state != LinkConnected && n.link.downSince.IsZero():
		return "not synchronized with the master yet"
	}
	return ""
}

func (n *Node) guardState() lineage.Guard {
	switch {
	case n.Gated():
		return lineage.GuardWaiting
	case !n.guard.monitored:
		return lineage.GuardOff
	case n.refusing():
		return lineage.GuardRefusing
	case n.IsMaster() && !n.guard.confirmed:
		return lineage.GuardUnconfirmed
	}
	return lineage.GuardOn
}

// AppendGuardInfo appends the lines of INFO replication about the guard.
func (n *Node) AppendGuardInfo(b []byte) []byte {
	b = fmt.Appendf(b, "vedette_guard:%s\r\n", n.guardState())
	if n.guard.demoted.Known() {
		b = fmt.Appendf(b, "vedette_demoted_lineage:%s\r\n", n.guard.demoted)
	}
	if n.guard.discarded.Known() {
		b = fmt.Appendf(b, "vedette_discarded_lineage:%s\r\n", n.guard.discarded)
	}
	return n.AppendWaitingReplicas(b)
}

// AppendWaitingReplicas appends the line of INFO replication that lists replicas which do not synchronize yet.
func (n *Node) AppendWaitingReplicas(b []byte) []byte {
	if len(n.guard.waiting) > 0 {
		b = fmt.Appendf(b, "vedette_waiting_replicas:%s\r\n", strings.Join(slices.Sorted(maps.Keys(n.guard.waiting)), ","))
	}
	return b
}
