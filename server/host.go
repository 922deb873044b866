package server

import (
	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/blocking"
	"github.com/vedette-ha/vedette/server/internal/pubsub"
)

// This file implements [command.Host], the services that commands need besides key access and replies.
var _ command.Host = (*Server)(nil)

// Effect implements command.Host.
func (s *Server) Effect(db int, args ...[]byte) {
	s.propagate(toAll&^s.effects.excluded, db, args...)
}

// Touch implements command.Host. It invalidates WATCHes on the key and schedules clients blocked on it
// to be served after this command.
func (s *Server) Touch(db int, key []byte) {
	s.keyWaits.Signal(db, key)
	if s.indexes.On() {
		s.indexes.Touch(db, key)
	}
	if s.tracker.Clients() > 0 {
		s.tracker.Changed(key, s.running)
	}
	if !s.cfg.ReplicaReadOnly && s.isReplica() && s.running != nil && s.running.class != classMaster {
		s.expiry.TrackLocal(db, key)
	}
	s.watches.Touch(db, key)
}

// Ready implements command.Host. It signals the clients blocked on key, without invalidating WATCHes.
func (s *Server) Ready(db int, key []byte) {
	s.keyWaits.Signal(db, key)
}

// Notify implements command.Host. It publishes a keyspace notification if notify-keyspace-events
// enables its class.
func (s *Server) Notify(class command.Class, event string, key []byte, db int) {
	if s.cfg.NotifyKeyspaceEvents&class != 0 && s.notifies(key) {
		s.pubsub.NotifyKey(s.cfg.NotifyKeyspaceEvents, event, key, db)
	}
}

// NotifyFields publishes field-level keyspace notifications for a hash.
func (s *Server) NotifyFields(event string, key []byte, fields [][]byte, db int) {
	if on := s.cfg.NotifyKeyspaceEvents; on&command.Hash != 0 && on&pubsub.FieldClasses != 0 && s.notifies(key) {
		s.pubsub.NotifyFields(on, event, key, fields, db)
	}
}

// notifies reports whether subscribers may learn of a change to key. They may not while a restore or a
// slot import builds it.
func (s *Server) notifies(key []byte) bool {
	restoring := s.replaying && s.restores.Running()
	return !restoring && (s.cluster == nil || !s.cluster.Arriving(key))
}

// Block implements command.Host.
func (s *Server) Block(ctx *command.Ctx, w *command.Wait) bool {
	c := sessionOf(ctx)
	if !c.MayWait() {
		return false
	}
	b := c.retrying
	if b == nil {
		b = &blocked{kind: blockedKeys, timedOut: func() { c.out.NullArray() }}
		b.onCancel = func() { s.keyWaits.Remove(b.wait) }
		c.blockFor(b, w.Timeout)
	} else {
		c.block(b) // the original timeout keeps running
	}
	if w.Args != nil {
		b.args = command.CopyArgs(w.Args)
	}
	b.wait = &blocking.Wait{Client: keyWaiter{c}, DB: ctx.DBIndex, Kind: w.Kind, WakeOnDelete: w.OrGone}
	if w.AtEnd != nil {
		last := command.CopyArgs(w.AtEnd)
		b.wait.FinalArgs = last
		b.timedOut = func() { c.callOnTimeout(b, last) }
	}
	s.keyWaits.Add(b.wait, w.Keys, w.Retry)
	return true
}

// ReadsAll implements command.Host. It reports whether the client's ACL user may read all keys with
// this command.
func (s *Server) ReadsAll(ctx *command.Ctx) bool {
	return sessionOf(ctx).permits(func(u *acl.User) bool { return u.ReadsAll(ctx.Cmd.ID, ctx.DBIndex) })
}
