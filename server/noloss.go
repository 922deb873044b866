package server

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/held"
)

// noLoss is the server side of no-loss mode (synchronous replication). Package replication decides
// which replicas must acknowledge a write. noLoss holds replies until they do, rejects commands that
// cannot be confirmed, and persists a marker so that a restarted server waits for a sentinel before
// serving.
type noLoss struct {
	srv         *Server
	isMaster    bool
	alone       bool // there are no in-sync replicas, so replies are not held
	rejecting   bool // commands that access keys fail
	partitioned bool // rejecting, and no recent contact with a sentinel

	// promoter has made this server the master in this event-loop iteration; nil otherwise.
	promoter *session

	// keyReads is set if key reads (see reads.go) have executed since barrier was last raised. Once the
	// in-sync replicas have received barrier, no other server was master during the earlier ones.
	keyReads bool
	barrier  replication.Offset
	// requestedAcks is set if reads wait for a GETACK from this event-loop iteration.
	requestedAcks bool

	lastRead   replication.Offset // replication offset at the last read; 0 if none
	proposedAt time.Duration      // when an in-sync set change was last requested
	diverged   bool               // a replicated command failed
	marker     *durable.File
	markerPath string       // file written by writeMarker, or ""
	loaded     replPosition // position of the data loaded at startup
	// loadedAOF is set if the startup data came from an AOF that records its replication history
	// (lineage).
	loadedAOF bool
	durable   replication.Possession // no-loss state that the marker file records for the AOF
	waits     command.Stats          // how long replies were held
	settings  durabilitySettings
}

const (
	// proposalInterval is how often a request to change the in-sync set is repeated until the sentinels
	// decide.
	proposalInterval = 100 * time.Millisecond
	// sentinelContactTimeout is how long a master that is rejecting commands goes without sentinel
	// contact before it assumes a partition and disconnects clients.
	sentinelContactTimeout = 2 * time.Second
)

// NOLOSS LEAD | SET | FOLLOW | OFF …: see [replication.Node.NoLoss].
func (s *Server) cmdNoLoss(ctx *command.Ctx) error {
	if s.repl.Loads() {
		return resp.ErrLoading
	}
	if !resp.Is(ctx.Args[1], "OFF") {
		// The command was still in flight when this node left the Redis Cluster.
		if s.cluster != nil && s.cluster.Outside() {
			return resp.Errorf("ERR NOLOSS this node is not in a cluster")
		}
		if s.cluster != nil && s.cluster.Released() {
			return resp.Errorf("ERR NOLOSS sentinels no longer supervise this node")
		}
		if err := s.noLoss.writeMarker(); err != nil {
			s.log.Warn().Err(err).Msg("Cannot enable no-loss mode: failed to write the marker file")
			return resp.Errorf("ERR NOLOSS cannot write the marker file: %s", err)
		}
	}
	led := s.noLoss.isMaster
	err := s.repl.NoLoss(ctx.Args[1:], s.loop.Now())
	s.updateReplicaOfConfig()
	if s.applyReplActions(); s.noLoss.isMaster && !led {
		s.noLoss.promoter = sessionOf(ctx)
	}
	if err != nil {
		return err
	}
	ctx.Out.Status("OK")
	return nil
}

// cmdNoLossHandshake handles "REPLCONF noloss term copy next". The replica sends the highest no-loss
// term (a master's fencing token) that it has seen, and its in-sync set member IDs now and after a full
// sync. The reply is this server's no-loss term.
func (s *Server) cmdNoLossHandshake(ctx *command.Ctx, c *session) error {
	term, err := s.repl.Meet(&c.peer, ctx.Args[2:])
	s.applyReplActions()
	if err != nil {
		return err
	}
	ctx.Out.Status(fmt.Sprint(term))
	return nil
}

// refresh recomputes n from the replication state. It also runs periodically to apply timeouts.
func (n *noLoss) refresh() {
	s, repl := n.srv, n.srv.repl
	if !repl.Keeping() {
		n.removeMarker()
		n.isMaster, n.rejecting = false, false
		return
	}
	n.checkSettings()
	if n.markerPath != "" { // dir or dbfilename may have changed
		_ = n.writeMarker()
	}
	stale := repl.Stale(replication.Reads, s.loop.Now()) != replication.NotStale
	if n.isMaster = repl.Leads(); !n.isMaster {
		n.rejecting = stale
		return
	}
	n.alone = repl.Alone()
	n.setRejecting(stale)
	n.partitioned = n.rejecting && !n.hasSentinelContact()
	n.closeOverdue()
}

// setRejecting starts or stops rejecting commands that access keys.
func (n *noLoss) setRejecting(rejecting bool) {
	if rejecting != n.rejecting {
		n.rejecting = rejecting
		if rejecting {
			n.srv.log.Warn().Msg("No-loss mode: rejecting reads and writes: " + n.srv.repl.Obstacle(n.srv.loop.Now()))
		} else {
			n.srv.log.Info().Msg("No-loss mode: accepting reads and writes again")
		}
	}
}

// step runs once per event-loop iteration, before output is flushed. On a master it requests the
// replica ACKs that prove it was still the master when it served reads. It also requests any pending
// change of the in-sync set.
func (n *noLoss) step() {
	s := n.srv
	n.requestedAcks = false
	if n.diverged {
		n.diverged = false
		s.repl.Spoiled(s.loop.Now())
		s.applyReplActions()
	}
	if n.markerPath != "" {
		n.updateDurable()
	}
	if n.promoter != nil {
		s.releaseSentinels(n.promoter)
		n.promoter = nil
	}
	if !n.isMaster {
		n.keyReads, n.barrier = false, 0
		return
	}
	n.alone = s.repl.Alone()
	if !s.allows(admission.Control) {
		return // reads wait, and the in-sync set stays as it is
	}
	if s.repl.LeasedReads() && (n.keyReads && n.confirmsReads() || n.needsReadBarrier(s.repl.Stream().Offset())) {
		n.useLease()
	}
	if end := s.repl.Stream().Offset(); n.readBarrier() > end || n.needsReadBarrier(end) {
		// ACKs sent after the reads prove that this server was still the master. Key reads need a request even
		// if a write follows them, because its ACK waits for the disk.
		s.repl.RequestAcks()
		s.wakeReplicas()
		n.requestedAcks = true
	}
	if s.repl.Wishes() && s.loop.TurnMono-n.proposedAt >= proposalInterval {
		n.proposedAt = s.loop.TurnMono
		s.pubsub.Publish([]byte(frontend.HelloChannel), []byte("noloss"))
	}
}

// useLease lets this iteration's reads skip the wait for replica ACKs if the read lease granted by the
// replicas is valid. The clock is checked after the reads executed, which proves that no other server
// was master at the time.
func (n *noLoss) useLease() {
	now := n.srv.loop.Started.Add(n.srv.loop.Mono())
	leased := n.srv.repl.Leased(now)
	if n.srv.repl.RenewLease(now) {
		n.srv.wakeReplicas()
	}
	if leased {
		n.lastRead, n.keyReads = 0, false
	}
}

// executed records whether c's reply depends on key data and so must wait for ACKs from the in-sync
// replicas. wrote says whether the command appended to the replication stream.
func (n *noLoss) executed(c *session, cmd *command.Command, wrote bool) {
	if !c.accessesKeys(cmd) && !(cmd.Name == "EXEC" && c.execAccessedKeys) && cmd.Name != "FUNCTION LIST" && cmd.Name != "FUNCTION DUMP" {
		return
	}
	c.accessedKeys = wrote || !failpoint.Enabled(failpoint.DirtyRead)
	if !wrote {
		n.lastRead = n.srv.repl.Stream().Offset()
	}
}

// needsReadBarrier reports whether reads at the given offset still need confirmation. An ACK for a
// later offset proves that this server was still the master when they executed.
func (n *noLoss) needsReadBarrier(at replication.Offset) bool {
	return n.lastRead == at && n.confirmsReads()
}

// confirmsReads reports whether reads need proof that this server was still the master.
func (n *noLoss) confirmsReads() bool {
	return n.isMaster && !n.alone && !n.srv.repl.LocalReads() && !failpoint.Enabled(failpoint.SeenOnly)
}

// readBarrier returns the offset that the in-sync replicas must receive to confirm all key reads so far.
func (n *noLoss) readBarrier() replication.Offset {
	switch {
	case !n.confirmsReads():
		n.keyReads = false
		return 0
	case n.keyReads:
		n.keyReads, n.barrier = false, n.srv.repl.Stream().Offset()+1
	}
	return n.barrier
}

// mustHold reports whether c's output must wait for ACKs from the in-sync replicas.
func (n *noLoss) mustHold(c *session) bool {
	if !c.accessedKeys || c.class == classReplica || failpoint.Enabled(failpoint.EarlyReply) || failpoint.Enabled(failpoint.BareTarget) && c.isMigrationSource() {
		return false
	}
	if n.alone || n.srv.repl.Confirmed() >= n.srv.requiredOffset() {
		c.accessedKeys, c.awaitsFullSync = false, false
		return false
	}
	return true
}

// confirmedOffset returns the offset acknowledged by all in-sync replicas, or maxOffset if replies do
// not wait for replicas.
func (n *noLoss) confirmedOffset() replication.Offset {
	if !n.isMaster || n.alone {
		return maxOffset
	}
	return n.srv.repl.Confirmed()
}

// seenOffset is like confirmedOffset for the offset that they have received.
func (n *noLoss) seenOffset() replication.Offset {
	if !n.isMaster || n.alone {
		return maxOffset
	}
	return n.srv.repl.Seen()
}

// awaitsReplicas reports whether a batch that waits for await is delayed by an in-sync replica.
func (n *noLoss) awaitsReplicas(await held.Point) bool {
	return n.confirmedOffset() < await.At || n.seenOffset() < await.Seen
}

// deposed disconnects clients after this server loses the master role. Their held replies can no longer
// be confirmed, and they must ask a sentinel for the new master.
func (n *noLoss) deposed() {
	n.isMaster = false
	dropped := n.srv.dropHeld(closeDeposed)
	n.srv.eachSession(func(c *session) {
		if c.accessedKeys || c.class == classNormal && !c.sentinel && !c.isTunnel() && c != n.srv.running {
			c.close(closeDeposed)
			dropped++
		}
	})
	if dropped > 0 {
		n.srv.log.Warn().Int("clients", dropped).Msg("Disconnecting clients without a reply: this server is no longer the master")
	}
	n.refresh()
}

// closeOverdue closes sessions whose replies have been held longer than the no-loss timeout. As after a
// crash, their commands may or may not have taken effect.
func (n *noLoss) closeOverdue() {
	s := n.srv
	limit := time.Duration(s.cfg.NoLossTimeout) * time.Millisecond
	if now := s.loop.Now(); now.Sub(s.repl.ProgressAt(now)) < limit {
		return // replication is slow, but has not stopped
	}
	closed := 0
	for _, o := range s.held.All() {
		if s.loop.TurnMono-o.Since() < limit {
			break
		}
		if c := o.Client; !c.closed && !c.awaitsFullSync && n.awaitsReplicas(o.Await()) {
			c.close(closeUnconfirmed)
			closed++
		}
	}
	if closed > 0 {
		s.log.Warn().Int("clients", closed).Msg("Disconnecting clients without a reply: too few in-sync replicas acknowledged their commands")
	}
}

// hasSentinelContact reports whether a sentinel sent data within sentinelContactTimeout.
func (n *noLoss) hasSentinelContact() bool {
	for _, c := range n.srv.sessions.All() {
		if c.sentinel && n.srv.loop.TurnMono-c.readAt < sentinelContactTimeout {
			return true
		}
	}
	return false
}

// appendInfo appends the held-reply statistics to INFO replication.
func (n *noLoss) appendInfo(b []byte) []byte {
	if !n.isMaster {
		return b
	}
	pending := 0
	for _, o := range n.srv.held.All() {
		pending += o.Client.pendingBytes()
	}
	return fmt.Appendf(b, "noloss_held_clients:%d\r\nnoloss_held_bytes:%d\r\nnoloss_wait_usec_p99:%d\r\n",
		n.srv.held.Len(), pending, n.waits.Percentile(99).Microseconds())
}
