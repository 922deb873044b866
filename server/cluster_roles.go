package server

import (
	"net"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/port"
	"github.com/vedette-ha/vedette/server/cluster"
	buswire "github.com/vedette-ha/vedette/server/cluster/wire"
	"github.com/vedette-ha/vedette/server/config"
)

// What the cluster decides about this server's role and data.

// masterAddr is where a master is followed: over TLS if tls-replication says so.
func (n *clusterNode) masterAddr(m *cluster.Node) config.Endpoint {
	port := m.Port
	if tls := n.srv.cfg.TLS; tls.Replication != tls.Cluster && m.OtherPort != 0 {
		port = m.OtherPort
	}
	return config.Endpoint{Host: m.IP, Port: port}
}

// follow makes this server a replica of m, wherever that is now.
func (n *clusterNode) follow(m *cluster.Node) {
	if m.IP != "" { // else it comes again when the address is known
		at := n.masterAddr(m)
		n.setMaster(at.Host, strconv.Itoa(at.Port))
	}
}

// lead makes it a master, which finishes what the last one had begun to delete. One without slots has
// left its shard.
func (n *clusterNode) lead() {
	if *n.Held() != (buswire.Slots{}) {
		n.takeovers++
	}
	n.setMaster("no", "one")
	n.settleStaged(n.srv.space.DB(0).StagedSlots())
	slots := n.srv.space.DB(0).OutdatedSlots()
	n.Outdate(slots)
	n.deleteSlots(slots)
	n.reopen()
}

// leave prepares the end of this server, and tells whether to wait for a replica that takes over.
func (n *clusterNode) leave() bool {
	n.Leave(n.srv.now())
	n.step()
	return n.HandingOver(n.srv.now())
}

func (n *clusterNode) setMaster(host, port string) {
	s := n.srv
	if s.repl.Keeping() {
		return // sentinels say whom it follows, by the orders of no-loss operation
	}
	if _, err := s.repl.Replicaof([][]byte{[]byte(host), []byte(port)}, false, "cluster", s.loop.Now()); err != nil {
		s.log.Warn().Err(err).Msgf("Cannot follow %s", net.JoinHostPort(host, port))
	}
	s.actReplication()
}

// pauseWrites holds writes back while a replica takes over, and keeps the offset where it is.
func (n *clusterNode) pauseWrites(until time.Time) {
	s := n.srv
	s.repl.Hush(s.loop.Now().Add(until.Sub(s.now())))
	s.setPause(&s.paused.failover, port.Pause{Kind: port.PauseWrite, Until: until.UnixMilli()})
}

func (n *clusterNode) resumeWrites() {
	n.srv.repl.Hush(time.Time{})
	n.srv.unpause(&n.srv.paused.failover)
}

// deliver hands a message of another node to our subscribers.
func (n *clusterNode) deliver(a cluster.Deliver) {
	s := n.srv
	if a.Sharded {
		s.pubsub.PublishShard(a.Channel, a.Message, s.deliver)
	} else {
		s.publish(a.Channel, a.Message)
	}
}
