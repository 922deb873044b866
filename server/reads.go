package server

import (
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/held"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// By default, held output waits for the end of the replication stream. This file makes the one exception:
// output that consists only of replies to key reads waits for the last change to the keys that they looked
// up. A key read is a read-only command that accesses nothing but named keys. See replication/DESIGN.md.

// keyChanges tracks the changes to keys while replies may have to wait for them.
type keyChanges struct {
	table  *keyspace.Changes  // nil while changes are not tracked, so that there are no key reads
	stream replication.ReplID // the history to which the offsets in table belong
}

// commitChanges assigns the end of the replication stream to the changes of this event-loop iteration, which
// is at or after the end of their transactions. It also starts and stops tracking.
func (s *Server) commitChanges() {
	k, stream := &s.changes, s.repl.Stream()
	switch {
	case !s.noLoss.IsMaster() && !s.aof.SyncsAlways(), s.loads.Active(), s.restores.Running():
		k.table = nil
		s.space.StopTrackingChanges()
		return
	case k.table == nil || k.stream != stream.ID():
		// Any key may have changed in the part of the stream that the new table has not seen, such as the
		// unconfirmed tail that a new master inherits.
		k.table, k.stream = s.space.TrackChanges(), stream.ID()
	}
	if e := &s.effects; e.depth == 0 && e.count == 0 && e.owner == nil {
		k.table.Commit(int64(stream.Offset()))
	}
}

// notePropagated is called with each propagated command. One without keys, such as FUNCTION LOAD, may change
// the result of any read.
func (s *Server) notePropagated(args [][]byte) {
	if isPublish(args[0]) || string(args[0]) == string(pingName) || failpoint.Enabled(failpoint.IgnoredFlush) {
		return
	}
	if cmd := s.table.Original(args[0]); cmd != nil {
		if cmd.IsContainer() && len(args) > 1 {
			cmd = cmd.Sub(args[1])
		}
		if cmd != nil && cmd.HasKeys() {
			return
		}
	}
	s.changes.table.ChangeAll()
}

// isKeyRead reports whether cmd, apart from the commands that it calls, is a key read. A module command is
// not, because modules have memory of their own.
func (c *session) isKeyRead(cmd *command.Command) bool {
	switch {
	case cmd.Has(command.ReadOnly):
		return cmd.Added == nil && cmd.HasKeys()
	case cmd.Name == "EXEC": // unless it may abort
		return c.multi != nil && !c.multi.dirty && !c.watches.Failed() && c.watches.Len() == 0
	}
	return cmd.Name == "MULTI" || isConnectionSetup(cmd)
}

// isConnectionSetup reports whether clients send cmd when they open or close a connection, and its reply reveals
// no data. It counts as a key read without keys. PING does not, so that health checks notice a stalled disk.
func isConnectionSetup(cmd *command.Command) bool {
	switch cmd.Full {
	case "auth", "hello", "select", "echo", "reset", "quit", "readonly", "proxy.attach", "proxy.tunnel", "client|id", "client|setname",
		"client|setinfo", "client|capa", "client|no-evict", "client|no-touch", "client|tracking":
		return true
	}
	return false
}

// beginCall is called before each command while changes are tracked, also in transactions and scripts.
func (s *Server) beginCall(c *session, cmd *command.Command) {
	if s.effects.depth == 0 {
		s.changes.table.BeginRead()
	}
	if !c.isKeyRead(cmd) {
		s.changes.table.ReadAll()
	}
}

// dependencyIsConfirmed reports whether the running command is a key read so far, and the in-sync replicas have
// everything that it depends on.
func (s *Server) dependencyIsConfirmed() bool {
	table := s.changes.table
	return table != nil && replication.Offset(table.Dependency()) <= s.noLoss.ConfirmedOffset()
}

// outputPosition returns the number of bytes of output that c has ever produced.
func (c *session) outputPosition() uint64 { return c.netOut + uint64(c.pendingBytes()) }

// noteReply is called after a command has written its reply, which starts at output position from. It
// records the reply if the command was a key read.
func (c *session) noteReply(cmd *command.Command, from uint64) {
	at := c.srv.changes.table.Dependency()
	if at != keyspace.Uncommitted && c.noteIndependentReply(from, replication.Offset(at)) && (cmd.Has(command.ReadOnly) || cmd.Name == "EXEC") {
		c.srv.noLoss.NoteKeyRead()
		c.srv.aof.NoteRead()
	}
}

// noteIndependentReply records that c's output from the given position on depends on nothing after offset
// at, and reports whether it did.
func (c *session) noteIndependentReply(from uint64, at replication.Offset) bool {
	if c.srv.effects.depth > 0 || c.awaitsReply() || c.wantsNoReply() || !c.isClient() {
		return false
	}
	c.keyReads.Add(c.netOut, from, c.outputPosition(), at)
	return true
}

// keyReadsAwait returns what c's unreleased output must wait for, if it consists only of replies to key
// reads.
func (s *Server) keyReadsAwait(c *session) (await held.Point, ok bool) {
	if s.changes.table == nil {
		return await, false
	}
	from := c.netOut
	if c.hold.Held() {
		from += uint64(c.hold.ReleasedEnd() - c.sent)
	}
	at, ok := c.keyReads.Cover(from, c.outputPosition())
	if !ok || c.awaitsFullSync {
		return await, false
	}
	// A reply also implies the client's earlier writes, whose replies CLIENT REPLY may have suppressed.
	at = min(max(at, c.written.At), s.repl.Stream().Offset())
	return held.Point{Place: appendonly.Place{At: at, Inserted: s.aof.Inserted}, Seen: s.noLoss.ReadBarrier()}, true
}

// flushBeforeFsync sends the output that need not wait for the fsync that may now block the event loop:
// replies that an earlier fsync has released, replies to key reads, and a replica's ACKs.
func (s *Server) flushBeforeFsync() {
	if !s.aof.SyncsAlways() {
		return
	}
	s.aof.Collect()
	s.release()
	n := 0
	for i := 0; i < len(s.pendingOut); i++ { // closing a session can queue output for others
		c := s.pendingOut[i]
		s.pendingOut[i] = nil
		if _, isKeyRead := s.keyReadsAwait(c); c.closeASAP == disconnect.None && (isKeyRead || c == s.master) {
			s.flushOrHold(c)
		} else {
			s.pendingOut[n], n = c, n+1
		}
	}
	s.pendingOut = s.pendingOut[:n]
	s.loop.Poller.FlushTunnels()
}
