package node

import (
	"errors"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/cluster"
)

// A master may restart with older data than its replicas before any node suspects it. So it starts with the startup
// gate closed: it accepts no writes and serves no full synchronization. A replica with newer data refuses to
// synchronize, and is elected or promoted by the sentinels.

// electionTimeouts extends the time for which a restarted master refuses writes (startup-gate-timeout)
// while a replica has newer data. It is in multiples of cluster-node-timeout, and allows for three
// elections.
const electionTimeouts = 5

// StartsGated reports whether this node starts with the startup gate closed, refusing writes and full
// syncs because a replica may have newer data.
func (n *Node) StartsGated() bool {
	me := n.Myself()
	return n.repl.Config().GateTimeout > 0 && me.SlotCount() > 0 && len(n.Replicas(me)) > 0
}

// CloseGate makes a restarted master refuse writes and full syncs if a replica may have newer data.
// Call it once the dataset is loaded. No-loss mode (synchronous replication) instead fences such a
// master with term numbers.
func (n *Node) CloseGate() {
	if n.StartsGated() && !n.repl.Keeping() {
		n.log.Info().Msg("Writes are blocked until this master's dataset has been compared with its replicas")
		n.repl.RecordLineage()
		n.gateSince = n.loop.Now()
		n.repl.CloseGate(n.gateSince.Add(n.repl.Config().GateTimeout))
		n.host.Replicate()
		n.updateGate()
	}
}

var errImportTarget = errors.New("slots cannot move while vedette migrate has closed this node to writes: see vedette migrate status")

// checkMayMoveSlots returns an error if this master must not migrate, import or give up slots. If that is because it
// may be stale, the text makes a migration retry; see outgoingMigration.retry.
func (n *Node) checkMayMoveSlots() error {
	if guard, ok := n.host.(migrationGuard); ok && guard.HasImportMarker() { // the marker describes the keys of the current slots
		return errImportTarget
	}
	if reason := n.repl.Stale(replication.Slots, n.loop.Now()); reason != replication.NotStale {
		return fmt.Errorf("%s. Try again", reason)
	}
	return nil
}

// checkMayQueue is checkMayMoveSlots for a request to start a migration. The startup gate normally opens
// within moments, so the migration is accepted and retries.
func (n *Node) checkMayQueue() error {
	if n.repl.Stale(replication.Slots, n.loop.Now()) == replication.GateClosed {
		return nil
	}
	return n.checkMayMoveSlots()
}

// checkPromotion returns an error if this replica may be promoted only by force.
func (n *Node) checkPromotion() error {
	if reason := n.repl.Stale(replication.Promotion, n.loop.Now()); reason != replication.NotStale {
		return errors.New(reason.String())
	}
	return nil
}

// recordLineage starts tracking replication history once the shard has a replica. The history shows
// whether the master or a replica has the newer dataset.
func (n *Node) recordLineage() {
	if me := n.Myself(); !n.repl.RecordsLineage() && (!me.IsMaster() || len(n.Replicas(me)) > 0) {
		n.repl.RecordLineage()
	}
}

// updateGate lets a restarted master accept writes once a sentinel has confirmed its role. Without
// sentinels, all reachable replicas must have accepted it as their master. startup-gate-timeout limits
// the wait. It runs only while the cluster is up, since no replica could be elected otherwise.
func (n *Node) updateGate() {
	if !n.repl.Gated() {
		return
	}
	if !n.Up() {
		n.gateSince = n.loop.Now()
	}
	reachable, timeout := 0, n.repl.Config().GateTimeout
	for _, r := range n.Replicas(n.Myself()) {
		if r.Flags&(cluster.Suspect|cluster.Failed) != 0 {
			continue
		}
		reachable++
		if r.Flags&cluster.NoFailover == 0 && r.Offset > int64(n.repl.Stream().Offset()) {
			timeout = n.repl.Config().GateTimeout + electionTimeouts*time.Duration(n.cfg.ClusterNodeTimeout)*time.Millisecond
		}
	}
	confirmed := len(n.repl.Replicas()) >= reachable && (n.Up() || reachable > 0)
	if n.LogDecides() {
		confirmed = n.HearsLog()
	}
	switch {
	case confirmed && reachable < len(n.Replicas(n.Myself())):
		n.repl.ConfirmProvisionally()
	case confirmed || n.repl.Config().GateTimeout == 0:
		n.repl.ConfirmMaster()
	default:
		n.repl.CloseGate(n.gateSince.Add(timeout))
	}
	n.host.Replicate()
}
