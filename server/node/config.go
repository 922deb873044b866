package node

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/config"
)

const (
	// busPortAbove is how far the port of the bus lies above the one for clients.
	busPortAbove = 10000
	maxPort      = 65535
)

// busPort is where this node listens for others.
func (n *Node) busPort() int {
	c := n.cfg
	if c.TLS.Cluster {
		return cmp.Or(c.ClusterPort, c.TLSPort+busPortAbove)
	}
	return cmp.Or(c.ClusterPort, c.Port+busPortAbove)
}

// clusterConfig is what the directives say of this node.
func (n *Node) clusterConfig() (cluster.Config, error) {
	c := n.cfg
	plain, secure := cmp.Or(c.ClusterAnnouncePort, c.Port), cmp.Or(c.ClusterAnnounceTLSPort, c.TLSPort)
	real := c.Port
	at := cluster.Address{IP: c.ClusterAnnounceIP, Hostname: c.ClusterAnnounceHostname, Port: plain, OtherPort: secure}
	if c.TLS.Cluster {
		real, at.Port, at.OtherPort = c.TLSPort, secure, plain
	}
	at.BusPort = cmp.Or(c.ClusterAnnounceBusPort, c.ClusterPort, real+busPortAbove)
	conf := cluster.Config{Announce: at, HumanName: c.ClusterAnnounceNodeName, NodeTimeout: time.Duration(c.ClusterNodeTimeout) * time.Millisecond,
		FullCoverage: c.ClusterFullCoverage, NoFailover: c.ClusterNoFailover, ValidityFactor: c.ClusterValidityFactor,
		PingInterval: time.Duration(c.ClusterPingInterval) * time.Millisecond, ReplPingPeriod: time.Duration(c.ReplPingPeriod) * time.Second,
		ReplicaMigration: c.ClusterReplicaMigration, MigrationBarrier: c.ClusterMigrationBarrier,
		SyncMoves: c.AppendOnly && c.AppendFsync == config.FsyncAlways}
	if c.ClusterPort == 0 && real+busPortAbove > maxPort {
		return conf, fmt.Errorf("port %d is too high for cluster mode, which needs the port %d above it, too: use one up to %d, or set cluster-port",
			real, busPortAbove, maxPort-busPortAbove)
	}
	return conf, nil
}

// Reconfigure applies a change of the directives.
func (n *Node) Reconfigure() {
	conf, err := n.clusterConfig()
	if err != nil {
		n.log.Warn().Err(err).Msg("The cluster is not told of the new port")
		return
	}
	n.Configure(conf)
	n.moveBus()
	n.step()
}

var errOtherDatabases = errors.New("You can't have keys in a DB different than DB 0 when in Cluster mode. Exiting.")

// adoptData makes the table of slots agree with the keys that were loaded: what nobody has is
// ours, and what somebody else has is open until its keys have moved there.
func (n *Node) adoptData() error {
	for i := 1; i < n.space.Databases(); i++ {
		if n.space.DB(i).Len() > 0 {
			return errOtherDatabases
		}
	}
	if !n.Myself().IsMaster() {
		return nil
	}
	db := n.space.DB(0)
	if n.moves.unsettled = n.AwaitsLog(); !n.moves.unsettled {
		n.settleStaged(db.StagedSlots())
	}
	n.Outdate(db.OutdatedSlots())
	n.deleteSlots(n.OutdatedSlots())
	n.reopen()
	var unassigned []int
	for slot := range cluster.Slots {
		if n.slotLen(slot) > 0 && n.Owner(slot) == nil {
			unassigned = append(unassigned, slot)
		}
	}
	if len(unassigned) > 0 {
		n.log.Warn().Int("slots", len(unassigned)).Msg("I have keys for unassigned slots. Taking responsibility for them.")
		if err := n.AddSlots(unassigned); err != nil {
			return err
		}
	}
	n.step()
	return nil
}

// reopen sets slots to importing of which a new master has keys and others are the owners. They were
// moving: only the master before it knew.
func (n *Node) reopen() {
	open := 0
	for slot := range cluster.Slots {
		owner := n.Owner(slot)
		if n.slotLen(slot) > 0 && owner != nil && owner != n.Myself() && n.Importing(slot) == nil && n.SetImporting(slot, owner.ID) == nil {
			open++
		}
	}
	if open > 0 {
		n.log.Warn().Int("slots", open).Msg("I have keys for slots that are assigned to other nodes. Setting them to importing state.")
	}
}
