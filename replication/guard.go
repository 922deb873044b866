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

// guard prevents an older dataset from replacing a newer one on a server monitored by sentinels.
//
// The startup gate covers a restart of this server: a restarted master accepts no writes and starts no
// full sync until a sentinel has compared its data with the replicas'. The replica guard covers a
// master that lost its disk and therefore starts without a gate; see [handshake.checkReplicaGuard].
type guard struct {
	monitored bool
	inShard   bool      // a cluster node in a shard with replicas
	damaged   bool      // see [Node.MarkDamaged]
	confirmed bool      // a sentinel or operator has confirmed the role since startup
	gateUntil time.Time // until when a restarted master blocks writes (startup gate); zero if open

	// provisional is set if this restarted master allowed writes while a replica, which may have newer
	// data, was missing. See [Node.ConfirmProvisionally].
	provisional    bool
	writtenAtStart int64

	// permit holds the ReplID of a master (or anyMaster) that may overwrite the local dataset even
	// though it lacks some local writes. It is cleared once the link is up. Attempt goroutines read it.
	permit atomic.Value

	// demoted is the replication history and offset at this server's last demotion. Sentinels use it to
	// compute which writes a failover lost.
	demoted lineage.Dataset

	// discarded is the replication history of the last dataset that was overwritten despite having
	// writes the master lacked. INFO reports it until discardedUntil.
	discarded      lineage.Dataset
	discardedUntil time.Time

	// waiting maps the address of each replica that sent a handshake but did not sync to the time of
	// that handshake. INFO lists them, so that sentinels discover a replica that rejects this master.
	waiting map[string]time.Time
}

const (
	// anyMaster in guard.permit allows a sync from any master, since an operator's REPLICAOF names no
	// replication ID.
	anyMaster ReplID = "*"

	maxWaitingReplicas = 32
	// waitingReplicaTTL is how long INFO lists a replica that sent a handshake but did not sync. Such a
	// replica retries every second.
	waitingReplicaTTL = 5 * time.Second
)

var errGuardReplIDMismatch = resp.NewError("ERR REPLICAOF GUARD replication ID does not match this master")

// Monitored reports whether sentinels monitor this server, now or before its restart.
func (n *Node) Monitored() bool { return n.guard.monitored }

// Monitor marks this server as monitored by sentinels, which protects its data from being replaced by
// an older dataset. From then on every write advances the replication offset, even without replicas, so
// that the offset identifies the dataset.
func (n *Node) Monitor() {
	n.guard.monitored = true
	n.stream.Activate()
}

// RecordsLineage reports whether the persistence files must include the dataset's replication history.
func (n *Node) RecordsLineage() bool {
	return n.guard.monitored || n.guard.inShard || n.noLoss.enabled || n.stream.skipped
}

// Gated reports whether the startup gate is closed: this restarted master accepts no writes and starts
// no full sync until its role is confirmed.
func (n *Node) Gated() bool { return !n.guard.gateUntil.IsZero() }

// CloseGate blocks writes and full syncs on a master whose role has not been confirmed since startup.
// until is when this startup gate times out.
func (n *Node) CloseGate(until time.Time) {
	if n.guard.confirmed || !n.IsMaster() || n.conf.GateTimeout == 0 {
		return
	}
	if !n.Gated() {
		n.emit(GateChanged{})
	}
	n.guard.gateUntil = until
}

func (n *Node) openGate() {
	if n.Gated() {
		n.guard.gateUntil = time.Time{}
		n.emit(GateChanged{})
	}
}

// confirmRole marks this server's role as confirmed, which permanently lifts the block on writes after
// a restart (the startup gate).
func (n *Node) confirmRole() {
	n.guard.confirmed, n.guard.provisional = true, false
	n.openGate()
}

// expireGate lets a restarted master accept writes if no sentinel has confirmed its role in time.
// No-loss mode waits without a limit.
func (n *Node) expireGate(now time.Time) {
	if !n.Gated() || now.Before(n.guard.gateUntil) || n.noLoss.enabled || n.Damaged() {
		return
	}
	if n.guard.monitored {
		n.logf(Warning, "No sentinel has confirmed this master within startup-gate-timeout: accepting writes. "+
			"If sentinels do not monitor this server any more, send REPLICAOF GUARD OFF")
	}
	n.openGate()
}

// execGuardCommand executes REPLICAOF GUARD replid | HOLD | OFF, and returns false if arg is none of
// these. The command is a form of REPLICAOF so that ACL users set up for Redis Sentinel may send it.
func (n *Node) execGuardCommand(arg string, now time.Time) (known bool, err error) {
	switch {
	case arg == "off":
		n.guard.monitored = false
		n.openGate()
		n.permitSync(anyMaster, now)
	case arg == "hold":
		n.Monitor()
		n.CloseGate(now.Add(n.conf.GateTimeout))
	case !lineage.IsID(arg):
		return false, nil
	case !n.IsMaster():
		n.Monitor()
		n.permitSync(ReplID(arg), now)
	case n.Damaged():
		return true, errDamaged
	case ReplID(arg) != n.stream.id:
		return true, errGuardReplIDMismatch
	default:
		if n.Gated() {
			n.logf(Notice, "A sentinel has confirmed this master: accepting writes")
		}
		n.Monitor()
		n.confirmRole()
	}
	return true, nil
}

// permitSync allows the next sync to discard local data if the master has the given replication ID.
func (n *Node) permitSync(id ReplID, now time.Time) {
	if n.IsMaster() || n.link.state == LinkConnected {
		return
	}
	refusing := n.refusing()
	n.guard.permit.Store(id)
	if refusing {
		n.cancelAttempt()
		n.link.refused, n.link.failedSyncs = false, 0
		n.logConnecting()
		n.connect(now)
	}
}

// refusing reports whether this replica has rejected its master for lacking some of the replica's
// writes.
func (n *Node) refusing() bool {
	if a := n.link.attempt; a != nil {
		return a.refused.Load() || n.link.refused && a.State() != LinkTransfer
	}
	return n.link.refused
}

// Dataset returns the replication history and offsets that identify the writes this server has.
func (n *Node) Dataset() lineage.Dataset {
	d := n.stream.Dataset()
	d.Empty = n.opt.Alone == nil
	if n.opt.Empty != nil {
		d.Empty = n.opt.Empty()
	}
	return d
}

// Introduced records a replica that has sent its handshake but not yet decided whether to sync. from is
// the remote address of its connection.
func (n *Node) Introduced(p *Peer, from string, now time.Time) {
	g := &n.guard
	if g.waiting == nil {
		g.waiting = map[string]time.Time{}
	}
	if p.Port > 0 && !p.Observer && len(g.waiting) < maxWaitingReplicas {
		g.waiting[p.Addr(from)] = now
	}
}

// recordDiscard makes INFO report that a full sync overwrote the current dataset. The report omits
// writes whose offsets were only estimated at startup (see [Stream.RestoreAtLeast]), because the master
// may have them.
func (n *Node) recordDiscard(now time.Time) {
	d := n.stream.Dataset()
	if n.stream.id == n.stream.estimated && len(d.Chain) > 1 {
		d.Chain = d.Chain[1:]
	}
	n.guard.discarded, n.guard.discardedUntil = d, now.Add(lineage.DiscardReportTime)
}

// expireReports clears g.discarded and the entries of g.waiting once they expire, so that INFO stops
// listing them.
func (g *guard) expireReports(now time.Time) {
	if now.After(g.discardedUntil) {
		g.discarded = lineage.Dataset{}
	}
	maps.DeleteFunc(g.waiting, func(_ string, at time.Time) bool { return now.Sub(at) > waitingReplicaTTL })
}

// NotReady returns the reason why this server may not have current data, or "" if it is ready.
func (n *Node) NotReady() string {
	switch {
	case n.Damaged() && n.LinkState() != LinkTransfer:
		return "its data files are damaged: waiting for a confirmed master"
	case n.Gated() && n.guard.monitored, n.IsMaster() && n.noLoss.enabled && !n.Leads():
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

// AppendGuardInfo appends the INFO replication fields about the protection against syncing from stale
// data; see [guard].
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

// AppendWaitingReplicas appends the INFO replication field that lists replicas that have not started to
// sync.
func (n *Node) AppendWaitingReplicas(b []byte) []byte {
	if len(n.guard.waiting) > 0 {
		b = fmt.Appendf(b, "vedette_waiting_replicas:%s\r\n", strings.Join(slices.Sorted(maps.Keys(n.guard.waiting)), ","))
	}
	return b
}
