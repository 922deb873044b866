package server

import (
	"cmp"
	"context"
	"errors"
	"math"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/beats"
	"github.com/vedette-ha/vedette/server/internal/compat"
	"github.com/vedette-ha/vedette/server/internal/masterlink"
	"github.com/vedette-ha/vedette/server/internal/pauses"
)

// replicationState connects the event loop to replication.Node. The Node is a state machine that emits
// actions, and this file executes them.
type replicationState struct {
	compat *compat.Checker
	repl   *replication.Node
	woken  atomic.Bool // snapshot data is ready to send to replicas

	// restoredHistory is set if the replication ID and offset were loaded with the dataset, which
	// allows a partial resync.
	restoredHistory bool

	link   *masterlink.Link
	master *session // the connection to the master; nil if disconnected

	gate   gate
	marker marker
}

// replicaVersion is announced with REPLCONF version. Only a Valkey master acts on it: replicas from
// 9.0.0 on get Valkey's own RDB format, which it needs to send field TTLs.
const replicaVersion = "9.0.0"

func (s *Server) initReplication() {
	var masterNode, nodeID func() string
	if s.cfg.ClusterEnabled {
		masterNode, nodeID = s.masterNode, func() string { return s.cluster.Myself().ID }
	}
	s.repl = replication.NewNode(s.replicationConfig(), replication.Options{
		Source:   syncSource{s},
		Preempt:  s.preemptSnapshot,
		Log:      s.replicationLog,
		Trusts:   countsForWait,
		Frozen:   func() bool { return !s.allows(admission.Control) },
		Wake:     s.wakeFromTransfer,
		PID:      os.Getpid(),
		Version:  replicaVersion,
		Dial:     s.dialMaster,
		Verify:   s.verifySnapshot,
		Precheck: s.precheckSnapshot,
		Rescue:   s.rescue,
		Empty:    s.isEmpty,
		AOFOffset: func() (replication.Offset, bool) {
			return s.aof.Synced()
		},
		FieldTTLs:  func() bool { return s.space.RDBVersion() == rdb.VersionFieldTTL },
		MasterNode: masterNode,
		NodeID:     nodeID,
	})
	s.compat = compat.New(compatHost{s}, &s.log, &s.loop, s.space, s.repl)
}

// compatHost adapts the server to compat.Host.
type compatHost struct{ s *Server }

func (compatHost) StateOf(r *replication.Replica) *compat.Replica { return r.Owner.(*session).foreign }
func (h compatHost) Proven()                                      { h.s.acks.Serve() }
func (h compatHost) ForLog(err error) error                       { return h.s.forLog(err) }

func (h compatHost) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return h.s.dialMaster(ctx, network, addr)
}

// countsForWait reports whether a replica's ACKs can be trusted.
func countsForWait(r *replication.Replica) bool { return r.Owner.(*session).foreign.Trusted() }

// replicaAddress returns the address that this server announces to its master. With an empty ip, the
// master uses the connection's source address.
func replicaAddress(c *config.Config) (ip string, port int) {
	port, clusterPort := c.Port, c.ClusterAnnouncePort
	if port == 0 || c.TLS.Replication && c.TLSPort > 0 {
		port, clusterPort = c.TLSPort, c.ClusterAnnounceTLSPort
	}
	// Sentinels also learn a cluster node's address from the cluster, and would monitor both.
	if c.ReplicaAnnounceIP == "" && c.ClusterEnabled && c.ClusterAnnounceIP != "" {
		return c.ClusterAnnounceIP, cmp.Or(c.ReplicaAnnouncePort, clusterPort, port)
	}
	return c.ReplicaAnnounceIP, cmp.Or(c.ReplicaAnnouncePort, port)
}

// replicationConfig extracts the replication settings from the configuration.
func (s *Server) replicationConfig() replication.Config {
	c := s.cfg
	seconds := func(n int) time.Duration { return time.Duration(n) * time.Second }
	out := c.ClientOutputBufferLimits[classReplica]
	ip, port := replicaAddress(c)
	gateTimeout := time.Duration(c.StartupGateTimeout) * time.Millisecond
	if c.StartupGate == config.GateNo {
		gateTimeout = 0
	}
	return replication.Config{
		GateTimeout:         gateTimeout,
		Durable:             volatileSetting(c) == "",
		BacklogSize:         c.ReplBacklogSize,
		BacklogTTL:          time.Duration(min(c.ReplBacklogTTL, math.MaxInt64/int64(time.Second))) * time.Second,
		Timeout:             seconds(c.ReplTimeout),
		PingPeriod:          seconds(c.ReplPingPeriod),
		PingFirst:           c.ClusterEnabled,
		Diskless:            c.ReplDisklessSync,
		DisklessDelay:       seconds(c.ReplDisklessSyncDelay),
		DisklessMaxReplicas: c.ReplDisklessSyncMaxReplicas,
		Output: replication.OutputLimit{Hard: int64(out.Hard), Soft: int64(out.Soft),
			SoftFor: time.Duration(out.SoftSeconds) * time.Second},
		FlowControl:  c.ReplFlowControl,
		ValkeyFiles:  c.ValkeyFieldTTLs,
		MinReplicas:  c.MinReplicasToWrite,
		MaxLag:       seconds(c.MinReplicasMaxLag),
		MasterUser:   c.MasterUser,
		MasterAuth:   c.MasterAuth,
		MasterFormer: c.MasterAuthFormer,
		AnnounceIP:   ip,
		AnnouncePort: port,
		Dir:          c.Dir,
		Priority:     c.ReplicaPriority,
		ReadOnly:     c.ReplicaReadOnly,
		Announced:    c.ReplicaAnnounced,
	}
}

// replicationLog logs a message for package replication. It is also called from connection goroutines.
func (s *Server) replicationLog(level replication.Level, text string) {
	switch level {
	case replication.Warning:
		s.log.Warn().Msg(text)
	case replication.Notice:
		s.log.Info().Msg(text)
	default:
		s.log.Debug().Msg(text)
	}
}

// startReplication restores the replication state and connects to the configured master, if any.
func (s *Server) startReplication() {
	s.loop.Every(func() time.Duration { return replicationPeriod }, s.replicationTick)
	s.noLoss.restore()
	s.resumeMonitored()
	s.closeGateAtStart()
	if m := s.cfg.ReplicaOf; !m.IsZero() {
		s.repl.FollowAtStart(m.Host, m.Port, s.restoredHistory, s.loop.Now())
		s.applyReplActions()
	}
}

// replicationPeriod is the tick interval at which replication.Node checks its timeouts.
const replicationPeriod = 100 * time.Millisecond

func (s *Server) replicationTick() {
	for _, r := range s.repl.Replicas() {
		if stats, ok := tcpStats(r.Owner.(*session).conn.FD()); ok {
			s.repl.SampleTCP(r, stats, s.loop.Now())
		}
	}
	s.noLoss.refresh()
	s.updateMarker()
	s.repl.Tick(s.loop.Now())
	s.heartbeats.vitals.SetReplicas(beats.Replicas{Awaits: s.repl.AwaitedAcks(), Syncs: s.repl.Syncs()})
	s.applyReplActions()
}

// stepReplication runs once per event-loop iteration. It handles ACK requests, advances the replication
// state machine and queues replica output.
func (s *Server) stepReplication() {
	s.compat.DropOutdated()
	if s.woken.CompareAndSwap(true, false) {
		s.wakeReplicas()
	}
	if s.allows(admission.Notice) && s.acks.TakeRequest() {
		s.repl.RequestAcks()
		s.wakeReplicas()
	}
	s.link.SendDueAck()
	s.link.WatchMaster(s.master != nil && s.master.readPaused)
	s.repl.Turn(s.loop.Now())
	s.applyReplActions()
}

// applyReplActions executes the pending actions of replication.Node.
func (s *Server) applyReplActions() {
	for _, a := range s.repl.Take() {
		switch a := a.(type) {
		case replication.Connect:
			s.link.Connect(a.Attempt)
		case replication.Cancel:
			s.link.Cancel(a.Attempt)
		case replication.OpenMaster:
			s.openMaster(a.Link)
		case replication.CloseMaster:
			s.closeMaster()
		case replication.SendAck:
			s.sendAck(a.Bytes)
		case replication.Load:
			s.link.Load(a.Full)
		case replication.CloseReplica:
			s.closeReplica(a.Replica)
		case replication.PauseWrites:
			s.paused.Writes(pauses.Failover)
		case replication.ResumeWrites:
			s.failoverEnded()
		case replication.RoleChanged:
			s.roleChanged(a.Master)
		case replication.TermChanged:
			s.noLoss.refresh()
		case replication.GateChanged:
			s.gateChanged()
		case replication.Deposed:
			s.noLoss.deposed()
		}
	}
	s.wakePending()
}

// roleChanged handles a promotion or demotion.
func (s *Server) roleChanged(master bool) {
	s.updateReplicaOfConfig()
	if s.onRoleChange != nil {
		s.onRoleChange(!master)
	}
	_ = s.applyOOMScore() // applyOOMScore logs the error
	s.invalidateAll()     // connected clients must drop their client-side caches
	s.updateDemotion(master)
	s.updateProxySessions(master)
	if !master {
		s.link.InheritDB()
		s.failWaits()
	} else {
		s.localExpires = nil // a master's expire cycle covers these keys
		s.link.ResumeAOF()
	}
}

// updateReplicaOfConfig stores the current master in the configuration, for CONFIG GET and CONFIG
// REWRITE.
func (s *Server) updateReplicaOfConfig() {
	host, port := s.repl.Master()
	s.cfg.ReplicaOf = config.Endpoint{Host: host, Port: port}
}

func (s *Server) isReplica() bool { return !s.repl.IsMaster() }

// isEmpty reports whether there is no key, function library, search index or module.
func (s *Server) isEmpty() bool {
	for i := range s.space.Databases() {
		if s.space.DB(i).Len() > 0 {
			return false
		}
	}
	return len(s.code.Engine.Codes()) == 0 && len(s.indexAux()) == 0
}

// replicationClosed notifies replication.Node if the closed session was a replication link.
func (s *Server) replicationClosed(c *session) {
	if r := c.replica; r != nil {
		c.replica = nil
		s.repl.Disconnected(r, s.loop.Now())
		s.dropUnwantedSnapshot()
	}
	if c == s.master {
		s.forgetMaster()
		// On the master link, only a protocol error sets closeAfterReply.
		s.repl.MasterLost(c.closeAfterReply != notClosing, s.loop.Now())
	}
}

// closeReplica closes the session of a replica that replication.Node has dropped.
func (s *Server) closeReplica(r *replication.Replica) {
	c := r.Owner.(*session)
	c.replica = nil
	c.close(closeReplication)
}

// wakeFromTransfer signals that snapshot data is ready. The event loop itself may call it, so it must
// not block on the loop's inbox.
func (s *Server) wakeFromTransfer() {
	s.woken.Store(true)
	s.loop.Poller.Wake()
}

// wakeReplicas schedules a flush of all replicas and observers at the end of this event-loop iteration.
func (s *Server) wakeReplicas() {
	for _, r := range s.repl.Consumers() {
		if c := r.Owner.(*session); !c.outQueued && !c.wantWrite {
			c.outQueued = true
			s.pendingOut = append(s.pendingOut, c)
		}
	}
}

// wakePending calls wakeReplicas if any replica has unsent data.
func (s *Server) wakePending() {
	for _, r := range s.repl.Consumers() {
		if len(r.Next()) > 0 {
			s.wakeReplicas()
			return
		}
	}
}

// maxReplicaWrite limits the bytes sent to one replica per event-loop iteration, so that a replica
// catching up does not delay clients.
const maxReplicaWrite = 1 << 20

// maxReplicaWriteUnderLoad replaces it when the clients use their whole time slice, in which they can write more.
const maxReplicaWriteUnderLoad = 16 << 20

// flushStream sends pending replication data. It returns false if the socket is full or closed, or
// maxReplicaWrite is reached.
func (c *session) flushStream() bool {
	syncing := c.replica.State() != replication.Online
	budget := maxReplicaWrite
	if !syncing && c.srv.sliceOver() {
		budget = maxReplicaWriteUnderLoad
	}
	for done := 0; done < budget; {
		p := c.replica.Next()
		if len(p) == 0 {
			if syncing {
				c.srv.completeSync()
			}
			return !c.closed
		}
		n, err := c.conn.Write(p)
		c.replica.Advance(n)
		done += n
		c.netOut += uint64(n)
		c.srv.stats.netReplOut += uint64(n)
		if err != nil && !errors.Is(err, netpoll.ErrAgain) {
			c.close(closePeerHangup)
			return false
		}
		if err != nil {
			break
		}
	}
	c.setWantWrite(true)
	return false
}

// completeSync advances a replica's state as soon as its snapshot is sent, because its ACK may arrive
// before the next stepReplication. The resulting actions are deferred, since output is being flushed.
func (s *Server) completeSync() {
	s.repl.Turn(s.loop.Now())
	s.loop.After(0, s.applyReplActions)
}
