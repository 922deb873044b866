package node

import (
	"net"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/server/cluster"
	buswire "github.com/vedette-ha/vedette/server/cluster/wire"
	"github.com/vedette-ha/vedette/server/config"
)

// What the cluster decides about this server's role and data.

// masterAddr is where a master is followed: over TLS if tls-replication says so.
func (n *Node) masterAddr(m *cluster.Node) config.Endpoint {
	port := m.Port
	if tls := n.cfg.TLS; tls.Replication != tls.Cluster && m.OtherPort != 0 {
		port = m.OtherPort
	}
	return config.Endpoint{Host: m.IP, Port: port}
}

// follow makes this server a replica of m, wherever that is now.
func (n *Node) follow(m *cluster.Node) {
	n.undoUntold()
	if !n.deferRole() && m.IP != "" { // else it comes again when the address is known
		at := n.masterAddr(m)
		n.setMaster(at.Host, strconv.Itoa(at.Port))
	}
}

// lead makes it a master, which finishes what the last one had begun to delete. One without slots has
// left its shard.
func (n *Node) lead() {
	if n.deferRole() {
		return
	}
	if *n.Held() != (buswire.Slots{}) {
		n.takeovers++
	}
	n.setMaster("no", "one")
	n.settleStaged(n.space.DB(0).StagedSlots())
	slots := append(n.space.DB(0).OutdatedSlots(), n.leftBehind()...)
	n.exported, n.imported = buswire.Slots{}, buswire.Slots{}
	n.Outdate(slots)
	n.deleteSlots(slots)
	n.reopen()
	n.resumeMigrating()
}

// deferRole reports whether a role change has to wait, because a master's snapshot is being loaded. REPLICAOF is
// refused during a load, but a change that comes over the bus cannot be.
func (n *Node) deferRole() bool {
	n.rolePending = n.repl.Loads()
	return n.rolePending
}

// applyPendingRole applies the current role once the load has ended.
func (n *Node) applyPendingRole() {
	switch me := n.Myself(); {
	case !n.rolePending:
	case me.IsMaster():
		n.lead()
	case me.Master != nil:
		n.follow(me.Master)
	}
}

// Retire prepares the end of this server, and tells whether to wait for a replica that takes over.
func (n *Node) Retire() bool {
	n.Leave(n.now())
	n.step()
	return n.Retiring()
}

// Retiring reports whether that is still going on.
func (n *Node) Retiring() bool { return n.HandingOver(n.now()) }

func (n *Node) setMaster(host, port string) {
	if n.repl.Keeping() {
		return // sentinels say whom it follows, by the orders of no-loss operation
	}
	if _, err := n.repl.Replicaof([][]byte{[]byte(host), []byte(port)}, false, "cluster", n.loop.Now()); err != nil {
		n.log.Warn().Err(err).Msgf("Cannot follow %s", net.JoinHostPort(host, port))
	}
	n.host.Replicate()
}

// pauseWrites holds writes back while a replica takes over, and keeps the offset where it is.
func (n *Node) pauseWrites(until time.Time) {
	n.repl.Hush(n.loop.Now().Add(until.Sub(n.now())))
	n.host.PauseWrites(until)
}

func (n *Node) resumeWrites() {
	n.repl.Hush(time.Time{})
	n.host.ResumeWrites()
}
