package server

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/server/command"
)

// The server is the [command.Host]: what follows is all that commands ask of it beyond
// keys and replies.
var _ command.Host = (*Server)(nil)

// Effect implements command.Host.
func (s *Server) Effect(db int, args ...[]byte) {
	s.propagate(toAll&^s.effects.without, db, args...)
}

// Touch implements command.Host: clients that watch the key will see EXEC fail, and
// those that wait for it are served after this command.
func (s *Server) Touch(db int, key []byte) {
	s.Ready(db, key)
	if s.indexes.On() {
		s.indexes.Touch(db, key)
	}
	if s.caches.sessions > 0 {
		s.changed(key, s.running)
	}
	if !s.cfg.ReplicaReadOnly && s.isReplica() {
		s.noteOwnExpire(db, key)
	}
	if len(s.watched[db]) == 0 {
		return
	}
	if who := s.watched[db][string(key)]; who != nil {
		_, there := s.space.DB(db).Stored(key)
		for _, w := range who.All() {
			w.touch(there)
		}
	}
}

// Ready implements command.Host.
func (s *Server) Ready(db int, key []byte) {
	if len(s.keyWaits.keys[db]) > 0 {
		s.signal(db, key)
	}
}

// Notify implements command.Host: it publishes a keyspace event to those who
// subscribed to it, where notify-keyspace-events names its class.
func (s *Server) Notify(class command.Class, event string, key []byte, db int) {
	on := s.notify
	if on&class == 0 || s.cluster != nil && s.cluster.Arriving(key) {
		return
	}
	var buf [64]byte
	if on&command.Keyspace != 0 {
		ch := append(buf[:0], "__keyspace@"...)
		ch = strconv.AppendInt(ch, int64(db), 10)
		ch = append(append(ch, "__:"...), key...)
		s.publish(ch, []byte(event))
	}
	if on&command.Keyevent != 0 {
		ch := append(buf[:0], "__keyevent@"...)
		ch = strconv.AppendInt(ch, int64(db), 10)
		ch = append(append(ch, "__:"...), event...)
		s.publish(ch, key)
	}
}

// Block implements command.Host.
func (s *Server) Block(ctx *command.Ctx, w *command.Wait) bool {
	c := sessionOf(ctx)
	if !c.MayWait() {
		return false
	}
	b := c.again
	if b == nil {
		b = &blocked{kind: blockedKeys, timedOut: func() { c.out.NullArray() }}
		b.onCancel = func() { s.endKeyWait(b.wait) }
		c.blockFor(b, w.Timeout)
	} else {
		c.block(b) // its time goes on
	}
	if w.Args != nil {
		b.args = command.CopyArgs(w.Args)
	}
	b.wait = &keyWait{c: c, db: ctx.DBIndex, kind: w.Kind, orGone: w.OrGone}
	if w.AtEnd != nil {
		last := command.CopyArgs(w.AtEnd)
		b.wait.atEnd = last
		b.timedOut = func() { c.callAtEnd(b, last) }
	}
	s.keyWaits.add(b.wait, w.Keys)
	if w.Retry > 0 {
		s.retryAfter(b.wait, w.Retry)
	}
	return true
}

// ReadsAll implements command.Host.
func (s *Server) ReadsAll(ctx *command.Ctx) bool {
	return sessionOf(ctx).permits(func(u *acl.User) bool { return u.ReadsAll(ctx.Cmd.ID, ctx.DBIndex) })
}
