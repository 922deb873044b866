package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/loop"
)

// pauses holds the independent client pauses set by CLIENT PAUSE, FAILOVER, SHUTDOWN, MIGRATE, a restore
// and the startup gate. The strictest active pause applies.
type pauses struct {
	client, failover, shutdown, migrate, gate, restore frontend.Pause
	waiting                                            ordered.Map[*session, struct{}] // sessions postponed by a pause
	forSlots                                           ordered.Map[*session, struct{}] // sessions awaiting a slot transfer
	timer                                              *loop.Timer
}

// kind returns the strictest pause active at now.
func (p *pauses) kind(now int64) frontend.PauseKind {
	k := frontend.PauseNone
	for _, one := range []frontend.Pause{p.client, p.failover, p.shutdown, p.migrate, p.gate, p.restore} {
		k = max(k, one.Now(now))
	}
	return k
}

// until returns the end of the last pause, in Unix ms.
func (p *pauses) until() int64 {
	return max(p.client.Until, p.failover.Until, p.shutdown.Until, p.migrate.Until, p.gate.Until, p.restore.Until)
}

// appendInfo appends the INFO fields that describe an active CLIENT PAUSE.
func (p *pauses) appendInfo(b []byte, now int64) []byte {
	kind := p.client.Now(now)
	if kind == frontend.PauseNone {
		return b
	}
	return info.Append(b, "paused_reason", "client_pause", "paused_actions", [...]string{frontend.PauseWrite: "write", frontend.PauseAll: "all", frontend.PauseSilent: "all"}[kind],
		"paused_timeout_milliseconds", p.client.Until-now)
}

// exemptFromPause reports whether a command runs despite a pause. Sentinel health checks and hello
// messages must run, or the server would be reported down. A client must also be able to authenticate
// and send CLIENT UNPAUSE.
func (s *Server) exemptFromPause(c *session, cmd *command.Command, args [][]byte) bool {
	if cmd.Name == "AUTH" || cmd.Name == "HELLO" || cmd.Full == "client|unpause" {
		return true
	}
	return s.paused.kind(s.loop.TurnWall) != frontend.PauseSilent && (c.sentinel && (cmd.Name == "PING" || cmd.Name == "INFO") ||
		cmd.Name == "PUBLISH" && len(args) == 3 && string(args[1]) == frontend.HelloChannel)
}

// pausedFor reports whether this command must wait for the end of a pause.
func (s *Server) pausedFor(c *session, cmd *command.Command) bool {
	if p := &s.paused; p.client.Kind == frontend.PauseNone && p.failover.Kind == frontend.PauseNone && p.shutdown.Kind == frontend.PauseNone &&
		p.migrate.Kind == frontend.PauseNone && p.gate.Kind == frontend.PauseNone && p.restore.Kind == frontend.PauseNone {
		return false
	}
	kind := s.paused.kind(s.loop.TurnWall)
	switch c.class {
	case classReplica:
		return false
	case classMaster: // only CLIENT PAUSE stops the replication stream, freezing the replica's data
		kind = s.paused.client.Now(s.loop.TurnWall)
	}
	switch kind {
	case frontend.PauseAll, frontend.PauseSilent:
		return true
	case frontend.PauseWrite:
		return c.effectiveFlags(cmd)&(command.Write|command.MayReplicate) != 0
	}
	return false
}

// awaitUnpause postpones the session's command until a pause ends.
func (c *session) awaitUnpause() {
	waiting := &c.srv.paused.waiting
	c.block(&blocked{kind: blockedPaused, onCancel: func() { waiting.Delete(c) }})
	waiting.Set(c, struct{}{})
}

// setPause begins or extends a pause.
func (s *Server) setPause(p *frontend.Pause, by frontend.Pause) {
	p.Extend(by, s.loop.TurnWall)
	s.armPauses()
}

// maxPauseTimer caps the pause timer, because the longest pauses would overflow a time.Duration.
const maxPauseTimer = time.Hour

// armPauses sets the timer for the end of the last pause, at most maxPauseTimer from now.
func (s *Server) armPauses() {
	s.loop.Cancel(s.paused.timer)
	left := min(s.paused.until()-s.loop.TurnWall, maxPauseTimer.Milliseconds())
	s.paused.timer = s.loop.After(time.Duration(left)*time.Millisecond, s.endPauses)
}

// endPauses clears expired pauses and retries the postponed sessions.
func (s *Server) endPauses() {
	for _, p := range []*frontend.Pause{&s.paused.client, &s.paused.failover, &s.paused.shutdown, &s.paused.migrate, &s.paused.gate, &s.paused.restore} {
		if p.Until <= s.loop.TurnWall {
			*p = frontend.Pause{}
		}
	}
	if s.paused.kind(s.loop.TurnWall) != frontend.PauseNone {
		s.armPauses()
	} else {
		s.demotion.holding, s.demotion.grace = false, false
	}
	unblockAll(&s.paused.waiting)
	s.keyWaits.Serve()
}

// unblockAll resumes the postponed sessions. Commands that are still paused are postponed again.
func unblockAll(postponed *ordered.Map[*session, struct{}]) {
	all := *postponed
	*postponed = ordered.Map[*session, struct{}]{}
	for c := range all.All() {
		c.unblock()
	}
}

// unpause ends pause p immediately.
func (s *Server) unpause(p *frontend.Pause) {
	*p = frontend.Pause{}
	s.endPauses()
}

// CLIENT PAUSE timeout [WRITE | ALL | SILENT]
//
// SILENT is a Vedette extension. It also pauses sentinel health checks, as ALL does in Redis, so
// sentinels report the server down.
func (s *Server) cmdClientPause(ctx *command.Ctx) error {
	args, silent := ctx.Args, len(ctx.Args) == 4 && resp.Is(ctx.Args[3], "SILENT")
	if silent {
		args = args[:3]
	}
	p, err := frontend.ParsePause(args, ctx.Now)
	if err != nil {
		return err
	}
	if silent {
		p.Kind = frontend.PauseSilent
	}
	s.setPause(&s.paused.client, p)
	s.noLoss.plannedFailover = sessionOf(ctx).sentinel
	ctx.Out.Status("OK")
	return nil
}

// CLIENT UNPAUSE
func (s *Server) cmdClientUnpause(ctx *command.Ctx) error {
	s.unpause(&s.paused.client)
	ctx.Out.Status("OK")
	return nil
}
