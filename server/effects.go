package server

import (
	"bytes"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// effects collects the writes that replicas and the append-only file get for the command (or
// transaction) that runs. Several are sent within MULTI and EXEC, so that a replica never shows
// half of them.
type effects struct {
	depth   int     // calls that are running: EXEC holds those of its commands
	count   int     // effects collected
	changes bool    // one of them changes data
	told    writes  // what replicas get, and the append-only file, too, if apart is nil
	apart   *writes // what the file gets, since a script told one and not the other
	dropped bool    // see drop
	without audience
}

// audience is who gets a write; a script can leave either of them out with redis.set_repl.
type audience uint8

const (
	toFile     audience = 1 << iota // the append-only file
	toReplicas                      // and everything else that reads the stream
	toAll      = toFile | toReplicas
)

// writes are encoded effects.
type writes struct {
	buf []byte // SELECTs included
	db  int    // that the last command runs in; -1 unknown
}

func (w *writes) add(db int, args [][]byte) {
	if w.db != db {
		w.buf = aof.AppendSelect(w.buf, db)
		w.db = db
	}
	w.buf = resp.AppendCommand(w.buf, args...)
}

func (e *effects) enter() { e.depth++ }
func (e *effects) leave() { e.depth-- }

// drop forgets what was collected, and ignores what the running command will still add: the
// server ends before that command is complete.
func (e *effects) drop() {
	e.count, e.changes, e.told.buf, e.apart, e.dropped = 0, false, e.told.buf[:0], nil, true
}

// The framing of the stream.
var (
	streamMulti = []byte("*1\r\n$5\r\nMULTI\r\n")
	streamExec  = []byte("*1\r\n$4\r\nEXEC\r\n")
)

// propagate adds a command to what leaves with the one that runs. Nothing is encoded while
// nobody would read it; a replica hands on its master's bytes instead of its own.
func (s *Server) propagate(to audience, db int, args ...[]byte) {
	e := &s.effects
	if e.dropped {
		return
	}
	if s.cluster != nil {
		s.cluster.Changed(args)
	}
	if !s.feeding() {
		if !s.keepsOwn() {
			return
		}
		to &= toFile
	}
	if to&toReplicas != 0 && !s.aof.Follows() {
		to = toAll
	}
	if to == 0 || to == toFile && !s.aof.Follows() {
		return
	}
	if e.count == 0 {
		e.told.db = s.streamDB()
	}
	if to != toAll && e.apart == nil {
		e.apart = &writes{buf: bytes.Clone(e.told.buf), db: e.told.db}
	}
	if to&toReplicas != 0 {
		e.told.add(db, args)
	}
	if e.apart != nil && to&toFile != 0 {
		e.apart.add(db, args)
	}
	e.count++
	e.changes = e.changes || !isMessage(args[0])
}

// isMessage reports whether a command only tells subscribers something.
func isMessage(name []byte) bool {
	if len(name) == len(publishName)+1 && name[0]|0x20 == 's' {
		name = name[1:]
	}
	return len(name) == len(publishName) && bytes.EqualFold(name, publishName)
}

var publishName = []byte("PUBLISH")

// feeding reports whether this server's own writes go anywhere.
func (s *Server) feeding() bool { return s.repl.Stream().Active() && !s.isReplica() && !s.replaying }

// keepsOwn reports whether this is a replica with an append-only file and a write of its own:
// of a client, where replicas are writable, or for lack of memory. Nobody else hears of it.
func (s *Server) keepsOwn() bool {
	return s.isReplica() && !s.replaying && s.aof.Follows() && (s.running == nil || s.running.class != classMaster)
}

// flushEffects hands what was collected to the stream, once no command runs, and
// reports whether the stream has more now.
func (s *Server) flushEffects() bool {
	e := &s.effects
	if e.count == 0 || e.depth > 0 {
		return false
	}
	stream := s.repl.Stream()
	from := stream.Offset()
	if e.apart != nil {
		s.insertApart()
	}
	add := stream.Append
	if !e.changes {
		add = stream.AppendMessages
	}
	if !s.isReplica() || len(e.told.buf) > 0 { // there may be a transaction for the file alone: Redis frames it
		if e.count > 1 {
			add(streamMulti)
		}
		add(e.told.buf)
		if e.count > 1 {
			add(streamExec)
		}
		stream.SetDB(e.told.db)
		s.wakeReplicas()
	}
	if e.apart != nil && stream.Offset() > from {
		s.aof.Skip(from, int(stream.Offset()-from))
	}
	e.apart = nil
	e.count, e.changes = 0, false
	e.told.buf = e.told.buf[:0]
	if cap(e.told.buf) > 1<<20 {
		e.told.buf = nil
	}
	return stream.Offset() > from
}

// insertApart gives the append-only file what is meant for it alone, ahead of what the stream
// gets, which it then leaves out. The same database is selected in both afterwards.
func (s *Server) insertApart() {
	e := &s.effects
	file := e.apart.buf
	if e.count > 1 {
		file = slices.Concat(streamMulti, file, streamExec)
	}
	if db := e.told.db; db >= 0 && db != e.apart.db {
		file = aof.AppendSelect(file, db)
	}
	s.aof.Insert(file)
}
