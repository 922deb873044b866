package server

import (
	"bytes"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// effects collects the commands that the current command or transaction propagates to replicas and the
// AOF. Multiple commands are wrapped in MULTI/EXEC so that replicas apply them atomically.
type effects struct {
	depth    int            // call nesting depth; effects are flushed at 0
	count    int            // number of commands collected
	changes  bool           // at least one command modifies data
	stream   commandBuffer  // for replicas, and for the AOF if aofOnly is nil
	aofOnly  *commandBuffer // set when the AOF gets different commands than replicas
	dropped  bool           // further effects are ignored; see drop
	excluded propagationTarget
	input    []byte // the running command's input, if it is large; see large.go

	// owner is the proxied session, if any, whose replies are replicated with the effects as a receipt.
	// See package resume.
	owner *session
	wrote bool // owner has changed data or published, even if there is no replica or AOF
}

// propagationTarget is a bit set of the destinations of a write. Scripts choose it with redis.set_repl.
type propagationTarget uint8

const (
	toAOF      propagationTarget = 1 << iota
	toReplicas                   // includes all other readers of the replication stream
	toAll      = toAOF | toReplicas
)

// commandBuffer holds RESP-encoded commands.
type commandBuffer struct {
	buf rope.Buffer // includes SELECT commands
	db  int         // database of the last command; -1 if unknown
}

// add appends a command. Large arguments that lie in input, which is immutable, are not copied.
func (w *commandBuffer) add(db int, args [][]byte, input []byte) {
	b := &w.buf
	if w.db != db {
		b.Tail = aof.AppendSelect(b.Tail, db)
		w.db = db
	}
	if len(b.Tail)+argumentBytes(args) < rope.Large {
		b.Tail = resp.AppendCommand(b.Tail, args...)
		return
	}
	b.Tail = resp.AppendArrayHeader(b.Tail, len(args))
	for _, a := range args {
		b.Tail = resp.AppendBulkHeader(b.Tail, len(a))
		if len(a) >= minSharedArgument && rope.Contains(input, a) {
			b.Share(a)
		} else {
			b.Append(a)
		}
		b.Tail = append(b.Tail, '\r', '\n')
	}
}

// minSharedArgument is the size in bytes from which an argument of a large command is propagated by
// reference.
const minSharedArgument = 256 << 10

func (e *effects) enter() { e.depth++ }
func (e *effects) leave() { e.depth-- }

// drop discards the collected effects and ignores further ones. It is used when the server shuts down
// in the middle of a command.
func (e *effects) drop() {
	e.count, e.changes, e.aofOnly, e.dropped = 0, false, nil, true
	e.stream.buf.Reset()
}

// Pre-encoded transaction delimiters.
var (
	streamMulti = []byte("*1\r\n$5\r\nMULTI\r\n")
	streamExec  = []byte("*1\r\n$4\r\nEXEC\r\n")
)

// propagate adds a command to the current effects. It encodes nothing if there is no consumer. A
// replica forwards its master's stream verbatim instead of its own effects.
func (s *Server) propagate(to propagationTarget, db int, args ...[]byte) {
	e := &s.effects
	if e.dropped {
		return
	}
	if e.owner != nil && !isPublish(args[0]) {
		e.wrote = true
	}
	if s.changes.table != nil {
		s.notePropagated(args)
	}
	if s.cluster != nil {
		s.cluster.Changed(args)
	}
	if !s.propagating() {
		if !s.logsLocalWrite() {
			return
		}
		to &= toAOF
	}
	if to&toReplicas != 0 && !s.aof.Follows() {
		to = toAll
	}
	if to == 0 || to == toAOF && !s.aof.Follows() {
		return
	}
	if e.count == 0 {
		e.stream.db = s.streamDB()
	}
	if to != toAll && e.aofOnly == nil {
		e.aofOnly = &commandBuffer{db: e.stream.db}
		e.aofOnly.buf.AppendBuffer(&e.stream.buf)
	}
	if to&toReplicas != 0 {
		e.stream.add(db, args, e.input)
	}
	if e.aofOnly != nil && to&toAOF != 0 {
		e.aofOnly.add(db, args, e.input)
	}
	e.count++
	e.changes = e.changes || !isPublish(args[0])
}

// isPublish reports whether name is PUBLISH or SPUBLISH.
func isPublish(name []byte) bool {
	if len(name) == len(publishName)+1 && name[0]|0x20 == 's' {
		name = name[1:]
	}
	return len(name) == len(publishName) && bytes.EqualFold(name, publishName)
}

var publishName = []byte("PUBLISH")

// propagating reports whether local writes are appended to the replication stream.
func (s *Server) propagating() bool {
	return s.repl.Stream().Active() && !s.isReplica() && !s.replaying
}

// logsLocalWrite reports whether the current write originates on this replica (from a client of a
// writable replica, or from eviction) and must go to its AOF. Such writes are not replicated.
func (s *Server) logsLocalWrite() bool {
	return s.isReplica() && !s.replaying && s.aof.Follows() && (s.running == nil || s.running.class != classMaster)
}

// flushEffects appends the collected effects to the replication stream, unless a command is still
// running. It reports whether the stream grew.
func (s *Server) flushEffects() bool {
	e := &s.effects
	if e.owner != nil && e.depth == 0 {
		return s.flushWithReceipt()
	}
	if e.count == 0 || e.depth > 0 {
		return false
	}
	stream := s.repl.Stream()
	from := stream.Offset()
	if e.aofOnly != nil {
		s.insertAOFOnly()
	}
	add := stream.Append
	if !e.changes {
		add = stream.AppendMessages
	}
	if !s.isReplica() || e.stream.buf.Len() > 0 { // as in Redis, an AOF-only transaction still emits MULTI/EXEC
		if e.count > 1 {
			add(streamMulti)
		}
		stream.AppendBuffer(&e.stream.buf, e.changes)
		if e.count > 1 {
			add(streamExec)
		}
		stream.SetDB(e.stream.db)
		s.wakeReplicas()
	}
	if e.aofOnly != nil && stream.Offset() > from {
		s.aof.Skip(from, int(stream.Offset()-from))
	}
	e.aofOnly = nil
	e.count, e.changes = 0, false
	e.stream.buf.Reset()
	if !s.isReplica() {
		s.pubsub.history.Commit()
	}
	return stream.Offset() > from
}

// insertAOFOnly writes the AOF's version of the effects. The AOF later skips the corresponding range of
// the replication stream. Both end with the same database selected.
func (s *Server) insertAOFOnly() {
	e := &s.effects
	var file []byte
	if e.count > 1 {
		file = append(file, streamMulti...)
	}
	for _, p := range e.aofOnly.buf.Pieces() {
		file = rope.Append(file, p)
	}
	file = append(file, e.aofOnly.buf.Tail...)
	if e.count > 1 {
		file = append(file, streamExec...)
	}
	if db := e.stream.db; db >= 0 && db != e.aofOnly.db {
		file = aof.AppendSelect(file, db)
	}
	s.aof.Insert(file)
}
