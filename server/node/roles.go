package node

import (
	"net"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/server/cluster"
	buswire "github.com/vedette-ha/vedette/server/cluster/wire"
	"github.com/vedette-ha/vedette/server/config"
)

// This file applies cluster role changes to replication and to the dataset.

// masterAddr returns the address for replicating from m, using its TLS port if tls-replication is set.
func (n *Node) masterAddr(m *cluster.Node) config.Endpoint {
	port := m.Port
	if tls := n.cfg.TLS; tls.Replication != tls.Cluster && m.OtherPort != 0 {
		port = m.OtherPort
	}
	return config.Endpoint{Host: m.IP, Port: port}
}

// becomeReplicaOf starts replicating from m at its current address.
func (n *Node) becomeReplicaOf(m *cluster.Node) {
	n.undoUnpropagated()
	// If m's address is unknown, the state machine repeats its Follow action once it learns the
	// address.
	if !n.deferRole() && m.IP != "" {
		at := n.masterAddr(m)
		n.setMaster(at.Host, strconv.Itoa(at.Port))
	}
}

// becomeMaster promotes this server and resumes the previous master's key deletions and migrations. If
// the node has no slots, it has merely left its shard, so the promotion is not counted as a failover.
func (n *Node) becomeMaster() {
	if n.deferRole() {
		return
	}
	if *n.Held() != (buswire.Slots{}) {
		n.promotions++
	}
	n.setMaster("no", "one")
	n.resolveStaged(n.space.DB(0).StagedSlots())
	slots := append(n.space.DB(0).OutdatedSlots(), n.leftoverSlots()...)
	n.exported, n.imported = buswire.Slots{}, buswire.Slots{}
	n.Outdate(slots)
	n.deleteSlots(slots)
	n.markForeignSlotsImporting()
	n.resumeMigrating()
}

// deferRole reports whether a role change has to wait, because a master's snapshot is being loaded.
// Unlike REPLICAOF, a role change from the cluster bus cannot be refused during the load.
func (n *Node) deferRole() bool {
	n.rolePending = n.repl.Loads()
	return n.rolePending
}

// applyPendingRole applies a role change that was deferred while a master's snapshot was loading.
func (n *Node) applyPendingRole() {
	switch me := n.Myself(); {
	case !n.rolePending:
	case me.IsMaster():
		n.becomeMaster()
	case me.Master != nil:
		n.becomeReplicaOf(me.Master)
	}
}

// Retire begins a graceful shutdown, and reports whether to wait for a failover to a replica.
func (n *Node) Retire() bool {
	n.Leave(n.now())
	n.step()
	return n.Retiring()
}

// Retiring reports whether the failover started by Retire is still in progress.
func (n *Node) Retiring() bool { return n.HandingOver(n.now()) }

func (n *Node) setMaster(host, port string) {
	if n.repl.Keeping() {
		// In no-loss mode (synchronous replication), the sentinels set the master with NOLOSS commands
		// instead.
		return
	}
	if _, err := n.repl.Replicaof([][]byte{[]byte(host), []byte(port)}, false, "cluster", n.loop.Now()); err != nil {
		n.log.Warn().Err(err).Msgf("Cannot replicate from %s", net.JoinHostPort(host, port))
	}
	n.host.Replicate()
}

// pauseWrites pauses writes and freezes the replication offset during a manual failover.
func (n *Node) pauseWrites(until time.Time) {
	n.repl.Hush(n.loop.Now().Add(until.Sub(n.now())))
	n.host.PauseWrites(until)
}

func (n *Node) resumeWrites() {
	n.repl.Hush(time.Time{})
	n.host.ResumeWrites()
}
