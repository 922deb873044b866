package server

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/persist"
)

// aofHost adapts the server to appendonly.Host.
type aofHost struct{ s *Server }

func (h aofHost) StreamDB() int { return h.s.streamDB() }
func (h aofHost) Loading() bool { return h.s.hasPartialData() }
func (h aofHost) Release()      { h.s.release() }
func (h aofHost) ErrChanged()   { h.s.snap.UpdateWriteErr() }
func (h aofHost) Rewritten()    { h.s.missing.Accepted() }

func (h aofHost) Saving() bool                                     { return h.s.snap.Active() }
func (h aofHost) BeginBase(r *appendonly.Rewrite) error            { return h.s.snap.BeginBase(r) }
func (h aofHost) GiveUpBase(r *appendonly.Rewrite)                 { h.s.snap.GiveUpBase(r) }
func (h aofHost) EncodeNow(run func(*persist.Encoder) error) error { return h.s.snap.EncodeNow(run) }

func (h aofHost) Took(event string, d time.Duration) {
	if h.s.recordLatency(event, d); event == "aof-fsync-always" {
		h.s.repl.Fsynced(d)
	}
}

func (h aofHost) Waiting() (n int) {
	h.s.eachAwaitingFsync(func(*session) { n++ })
	return n
}

func (h aofHost) Flushed(fsyncID int) (repeated int) {
	h.s.eachAwaitingFsync(func(c *session) {
		repeated += bit.Of(c.lastFsync == fsyncID-1 && fsyncID > 1)
		c.lastFsync = fsyncID
	})
	return repeated
}

// eachAwaitingFsync calls fn for the clients of the next group commit. That excludes readers, and clients that
// wait only for replicas.
func (s *Server) eachAwaitingFsync(fn func(*session)) {
	synced, complete := s.aof.Synced()
	for _, o := range slices.Backward(s.held.All()) {
		if o.IsReads() {
			continue
		}
		if complete && o.Await().At <= synced {
			break
		}
		fn(o.Client)
	}
	for _, c := range s.pendingOut {
		if c.isClient() {
			fn(c)
		}
	}
}

// maxDeferredStream is the most that a replica's stream waits to accumulate, in bytes.
const maxDeferredStream = 64 << 10

// defersStream reports whether c is a replica whose stream waits for the master's group commit. Otherwise it
// would fsync the group's first writes alone, and the others after that.
func (s *Server) defersStream(c *session) bool {
	return c.replica != nil && s.noLoss.IsMaster() && s.aof.AwaitsGroup() && !s.noLoss.RequestedAcks() &&
		c.replica.State() == replication.Online && c.replica.Pending() < maxDeferredStream
}

// flushReplicas sends the replication stream before a group commit, so that the replicas fsync at the same time
// as their master.
func (s *Server) flushReplicas() {
	for i := 0; i < len(s.repl.Consumers()); i++ { // a failed write removes a consumer
		if c := s.repl.Consumers()[i].Owner.(*session); !c.wantWrite && c.closeASAP == disconnect.None && c.replica.State() == replication.Online {
			c.flush()
		}
	}
}

func (h aofHost) DropWaiting() {
	s := h.s
	// First hold the replies of this event-loop iteration, so that their clients are disconnected too.
	// Keyless replies never wait in no-loss mode, and a proxy cannot resume a client that is only logging in.
	for _, c := range s.pendingOut {
		if !c.closed && c.isClient() && (c.accessedKeys || !s.noLoss.IsMaster()) {
			s.hold(c)
		}
	}
	if n := s.dropHeld(disconnect.AOFFailure); n > 0 {
		s.log.Warn().Int("clients", n).Msg("Disconnecting clients without a reply: their writes are not on disk")
	}
}

// Synced wakes clients blocked in WAITAOF and, on a replica, sends an ACK to the master.
func (h aofHost) Synced() {
	s := h.s
	s.acks.Serve()
	if s.isReplica() {
		s.repl.SendAck()
		s.replicator.Apply()
	}
}

// streamDB returns the database selected at the end of the replication stream, or -1 if the next
// command needs a SELECT.
func (s *Server) streamDB() int {
	if s.isReplica() {
		return s.link.DB()
	}
	return s.repl.Stream().DB()
}

// appendOnlyChanged applies CONFIG SET appendonly.
func (s *Server) appendOnlyChanged() error {
	if !s.cfg.AppendOnly {
		s.acks.AOFDisabled()
	}
	if s.repl.Damaged() && !s.aof.On() {
		return nil // the full sync opens the AOF
	}
	return s.aof.Switch(s.running != nil && s.running.inExec)
}

// updateAOFMarker updates the markers that let the next start detect a missing AOF or a stale RDB file. See
// package missing.
func (s *Server) updateAOFMarker(atShutdown bool) {
	if !s.hasPartialData() { // during a load, keep the previous run's marker
		s.missing.Appended(s.aof.Complete(), s.aof.Was(), atShutdown)
		if s.gate.Supervised() {
			s.missing.MarkCacheFile()
		}
	}
}
