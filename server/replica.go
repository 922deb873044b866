package server

import (
	"context"
	"errors"
	"math"
	"os"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// replicationState connects the loop with its replication.Node: the Node decides what is to be
// done, and the functions here do it.
type replicationState struct {
	formatProbes map[probeKey]error         // the reply to a probed replica; nil: it is accepted
	foreign      map[string]*foreignReplica // by address
	repl         *replication.Node
	attempts     map[*replication.Attempt]context.CancelFunc
	woken        atomic.Bool // a snapshot has bytes for the replicas

	// restoredHistory tells that the data set was loaded together with the history
	// it belongs to (Stream.Restore), which a master may be asked to continue.
	restoredHistory bool

	newer newerWrites

	master     *session // the connection our master's stream comes on; nil without
	masterDB   int      // the database that stream has selected
	noMasterDB bool     // that database does not exist here; masterDB is 0
	unapplied  []byte   // of that stream: executed as part of an open transaction
	skipped    skipped  // of that stream
	received   int      // Server.dirty when the last data set of our master was in place
	ackDue     bool     // our master asked for an acknowledgement in this turn
	getAcks    bool     // a client is waiting for replica acknowledgements
	waiters    ordered.Map[*session, *waiter]

	gate   gate
	marker marker
}

// replicaVersion is announced with REPLCONF version. Only Valkey acts on it: it sends its own RDB format,
// without which it cannot send field TTLs, to replicas from 9.0.0 on.
const replicaVersion = "9.0.0"

func (s *Server) initReplication() {
	s.attempts = make(map[*replication.Attempt]context.CancelFunc)
	var masterNode func() string
	if s.cfg.ClusterEnabled {
		masterNode = s.masterNode
	}
	s.repl = replication.NewNode(s.replicationConfig(), replication.Options{
		Source:  syncSource{s},
		Log:     s.replicationLog,
		Trusts:  countsForWait,
		Wake:    s.wakeFromTransfer,
		PID:     os.Getpid(),
		Version: replicaVersion,
		Dial:    s.dialMaster,
		Verify:  s.verifySnapshot,
		Rescue:  s.rescue,
		Empty:   s.isEmpty,
		AOFOffset: func() (replication.Offset, bool) {
			return s.aof.Synced()
		},
		FieldTTLs:  func() bool { return s.space.RDBVersion() == rdb.VersionFieldTTL },
		MasterNode: masterNode,
	})
}

// replicationConfig is the part of the configuration that replication reads.
func (s *Server) replicationConfig() replication.Config {
	c := s.cfg
	seconds := func(n int) time.Duration { return time.Duration(n) * time.Second }
	out := c.ClientOutputBufferLimits[classReplica]
	port := c.ReplicaAnnouncePort
	if port == 0 {
		port = c.Port
		if port == 0 || c.TLS.Replication && c.TLSPort > 0 {
			port = c.TLSPort
		}
	}
	gateTimeout := time.Duration(c.StartupGateTimeout) * time.Millisecond
	if c.StartupGate == config.GateNo {
		gateTimeout = 0
	}
	return replication.Config{
		GateTimeout:         gateTimeout,
		Durable:             c.AppendOnly && c.AppendFsync == config.FsyncAlways && !c.NoAppendFsyncOnRewrite,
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
		MinReplicas:  c.MinReplicasToWrite,
		MaxLag:       seconds(c.MinReplicasMaxLag),
		MasterUser:   c.MasterUser,
		MasterAuth:   c.MasterAuth,
		MasterFormer: c.MasterAuthFormer,
		AnnounceIP:   c.ReplicaAnnounceIP,
		AnnouncePort: port,
		Dir:          c.Dir,
		Priority:     c.ReplicaPriority,
		ReadOnly:     c.ReplicaReadOnly,
		Announced:    c.ReplicaAnnounced,
	}
}

// replicationLog writes one of Redis's lines. Attempts call it from their goroutines.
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

// startReplication begins to follow the master that the configuration names.
func (s *Server) startReplication() {
	s.loop.Every(func() time.Duration { return replicationPeriod }, s.replicationTick)
	s.noLoss.restore()
	s.resumeMonitored()
	s.closeGateAtStart()
	if m := s.cfg.ReplicaOf; !m.IsZero() {
		s.repl.FollowAtStart(m.Host, m.Port, s.restoredHistory, s.loop.Now())
		s.actReplication()
	}
}

// failoverPauseMs is how long FAILOVER holds writes back at most, if its own end does
// not come: 30 years, since FAILOVER alone decides.
const failoverPauseMs = 1_000_000_000_000

// replicationPeriod is how often the Node is called with the time, so that it notices timeouts.
const replicationPeriod = 100 * time.Millisecond

func (s *Server) replicationTick() {
	s.noLoss.review()
	s.updateMarker()
	s.repl.Tick(s.loop.Now())
	s.actReplication()
}

// replicationTurn is replication's part of every turn: it acts on what has come from replicas and
// our master, and queues what replicas must get.
func (s *Server) replicationTurn() {
	s.dropOutdatedReplicas()
	if s.woken.CompareAndSwap(true, false) {
		s.wakeReplicas()
	}
	if s.getAcks {
		s.getAcks = false
		s.repl.RequestAcks()
		s.wakeReplicas()
	}
	if s.ackDue {
		s.ackDue = false
		s.repl.SendAck()
	}
	s.repl.Turn(s.loop.Now())
	s.actReplication()
}

// actReplication does what the Node has decided.
func (s *Server) actReplication() {
	for _, a := range s.repl.Take() {
		switch a := a.(type) {
		case replication.Connect:
			s.runAttempt(a.Attempt)
		case replication.Cancel:
			if cancel := s.attempts[a.Attempt]; cancel != nil {
				cancel()
			}
		case replication.OpenMaster:
			s.openMaster(a.Link)
		case replication.CloseMaster:
			s.closeMaster()
		case replication.SendAck:
			s.sendAck(a.Bytes)
		case replication.Load:
			s.loadFromMaster(a.Full)
		case replication.CloseReplica:
			s.closeReplica(a.Replica)
		case replication.PauseWrites:
			s.setPause(&s.paused.failover, frontend.Pause{Kind: frontend.PauseWrite, Until: s.loop.TurnWall + failoverPauseMs})
		case replication.ResumeWrites:
			s.failoverEnded()
		case replication.RoleChanged:
			s.roleChanged(a.Master)
		case replication.TermChanged:
			s.noLoss.review()
		case replication.GateChanged:
			s.gateChanged()
		case replication.Deposed:
			s.noLoss.deposed()
		}
	}
	s.wakePending()
}

// roleChanged follows a change from master to replica or back.
func (s *Server) roleChanged(master bool) {
	s.rememberMaster()
	if s.showRole != nil {
		s.showRole(!master)
	}
	_ = s.applyOOMScore() // the log says why it stays as it was
	s.invalidateAll()     // clients that stay with this server must read again what they cached
	s.noteRole(master)
	if !master {
		s.failWaits()
	} else {
		s.own = nil // the expire cycle of a master finds them
		s.aof.Resume(s.dirty != s.received)
	}
}

// rememberMaster keeps CONFIG GET replicaof true, and CONFIG REWRITE with it.
func (s *Server) rememberMaster() {
	host, port := s.repl.Master()
	s.cfg.ReplicaOf = config.Endpoint{Host: host, Port: port}
}

// expirePolicy is how keys whose time has come are treated for the command that runs.
// In our master's stream, and while data is loaded, they are there until the master says
// otherwise. A replica waits for its master, too, before it deletes them; while writes are
// paused the data and the stream stand still. Then they only look gone.
func (s *Server) expirePolicy() keyspace.ExpirePolicy {
	switch {
	case s.running != nil && (s.running.class == classMaster || s.running.receives()), s.loading != nil && !s.loading.o.beside:
		return keyspace.ExpireKeep
	case s.isReplica(), s.repl.FailoverState() != replication.NoFailover, s.paused.kind(s.loop.TurnWall) != frontend.PauseNone:
		return keyspace.ExpireHide
	}
	return keyspace.ExpireDelete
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

// enoughReplicas reports whether min-replicas-to-write allows writes now. Every write
// asks, so it reads the time only if there is something to count.
func (s *Server) enoughReplicas() bool {
	return s.cfg.MinReplicasToWrite == 0 || s.repl.EnoughReplicas(s.loop.Now())
}

// masterDownAndStrict reports whether this replica's data is stale and must not be
// shown.
func (s *Server) masterDownAndStrict() bool {
	return s.isReplica() && !s.cfg.ReplicaServeStale && s.repl.LinkState() != replication.LinkConnected
}

// replicationClosed tells the Node of a session that has ended.
func (s *Server) replicationClosed(c *session) {
	if r := c.replica; r != nil {
		c.replica = nil
		s.repl.Disconnected(r, s.loop.Now())
		s.dropUnwantedSnapshot()
	}
	if c == s.master {
		s.forgetMaster()
		// Nothing but bytes that make no sense closes this session after output.
		s.repl.MasterLost(c.leaves != goesOn, s.loop.Now())
	}
}

// closeReplica ends the session of a replica the Node has given up.
func (s *Server) closeReplica(r *replication.Replica) {
	c := r.Owner.(*session)
	c.replica = nil
	c.close(byReplication)
}

// wakeFromTransfer is called by a goroutine that has produced bytes of a snapshot,
// or by the loop itself: it must not wait for the inbox.
func (s *Server) wakeFromTransfer() {
	s.woken.Store(true)
	s.loop.Poller.Wake()
}

// wakeReplicas makes the end of this turn write to the replicas what is new.
func (s *Server) wakeReplicas() {
	for _, r := range s.repl.Replicas() {
		if c := r.Owner.(*session); !c.outQueued && !c.wantWrite {
			c.outQueued = true
			s.pendingOut = append(s.pendingOut, c)
		}
	}
}

// wakePending queues the replicas that have something to be written.
func (s *Server) wakePending() {
	for _, r := range s.repl.Replicas() {
		if len(r.Next()) > 0 {
			s.wakeReplicas()
			return
		}
	}
}

// streamSlice bounds what one replica is written in a turn, so that one that
// catches up does not make clients wait.
const streamSlice = 1 << 20

// flushStream writes what the replica must get; false when the socket takes no
// more, or the slice is used up.
func (c *session) flushStream() bool {
	syncing := c.replica.State() != replication.Online
	for done := 0; done < streamSlice; {
		p := c.replica.Next()
		if len(p) == 0 {
			if syncing {
				c.srv.settleSync()
			}
			return !c.closed
		}
		n, err := c.conn.Write(p)
		c.replica.Advance(n)
		done += n
		c.netOut += uint64(n)
		c.srv.stats.netReplOut += uint64(n)
		if err != nil && !errors.Is(err, netpoll.ErrAgain) {
			c.close(byItself)
			return false
		}
		if err != nil {
			break
		}
	}
	c.setWantWrite(true)
	return false
}

// settleSync lets a replica that has read its whole snapshot go on at once: its
// acknowledgement may come before the next turn looks. What that leads to is done in
// the next turn, since this one is writing.
func (s *Server) settleSync() {
	s.repl.Turn(s.loop.Now())
	s.loop.After(0, s.actReplication)
}
