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

// pauses holds sessions back until a time. CLIENT PAUSE, FAILOVER, SHUTDOWN, MIGRATE and the startup
// gate use it independently: what holds is the strictest of them.
type pauses struct {
	client, failover, shutdown, migrate, gate frontend.Pause
	waiting                                   ordered.Map[*session, struct{}] // postponed
	forSlots                                  ordered.Map[*session, struct{}] // the same, until slots have changed hands
	timer                                     *loop.Timer
}

// kind is what is held back now.
func (p *pauses) kind(now int64) frontend.PauseKind {
	k := frontend.PauseNone
	for _, one := range []frontend.Pause{p.client, p.failover, p.shutdown, p.migrate, p.gate} {
		k = max(k, one.Now(now))
	}
	return k
}

// until is when the last of the pauses ends, Unix ms.
func (p *pauses) until() int64 {
	return max(p.client.Until, p.failover.Until, p.shutdown.Until, p.migrate.Until, p.gate.Until)
}

// appendInfo says for how long CLIENT PAUSE still holds clients back, while it does.
func (p *pauses) appendInfo(b []byte, now int64) []byte {
	kind := p.client.Now(now)
	if kind == frontend.PauseNone {
		return b
	}
	return info.Append(b, "paused_reason", "client_pause", "paused_actions", [...]string{frontend.PauseWrite: "write", frontend.PauseAll: "all", frontend.PauseSilent: "all"}[kind],
		"paused_timeout_milliseconds", p.client.Until-now)
}

// passes reports whether no pause holds a command back. Sentinels would take us for dead if we did not
// answer their questions and pass on their greetings; and a client that comes to end the pause must be
// able to log in.
func (s *Server) passes(c *session, cmd *command.Command, args [][]byte) bool {
	if cmd.Name == "AUTH" || cmd.Name == "HELLO" || cmd.Full == "client|unpause" {
		return true
	}
	return s.paused.kind(s.loop.TurnWall) != frontend.PauseSilent && (c.sentinel && (cmd.Name == "PING" || cmd.Name == "INFO") ||
		cmd.Name == "PUBLISH" && len(args) == 3 && string(args[1]) == frontend.HelloChannel)
}

// pausedFor reports whether this command must wait for the end of a pause.
func (s *Server) pausedFor(c *session, cmd *command.Command) bool {
	if p := &s.paused; p.client.Kind == frontend.PauseNone && p.failover.Kind == frontend.PauseNone && p.shutdown.Kind == frontend.PauseNone &&
		p.migrate.Kind == frontend.PauseNone && p.gate.Kind == frontend.PauseNone {
		return false
	}
	kind := s.paused.kind(s.loop.TurnWall)
	switch c.class {
	case classReplica:
		return false
	case classMaster: // its stream waits, so that a paused replica's data stands still, for a client only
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

// pauseCheck is how often a long pause is looked at: a Duration cannot hold the
// longest.
const pauseCheck = time.Hour

// armPauses sets the timer to the end of the last pause, or to a look at it.
func (s *Server) armPauses() {
	s.loop.Cancel(s.paused.timer)
	left := min(s.paused.until()-s.loop.TurnWall, pauseCheck.Milliseconds())
	s.paused.timer = s.loop.After(time.Duration(left)*time.Millisecond, s.endPauses)
}

// endPauses lets the sessions go on that no pause holds back any more.
func (s *Server) endPauses() {
	for _, p := range []*frontend.Pause{&s.paused.client, &s.paused.failover, &s.paused.shutdown, &s.paused.migrate, &s.paused.gate} {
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
	s.serveReady()
}

// unblockAll lets postponed sessions go on. A command that is still held back queues again.
func unblockAll(postponed *ordered.Map[*session, struct{}]) {
	all := *postponed
	*postponed = ordered.Map[*session, struct{}]{}
	for c := range all.All() {
		c.unblock()
	}
}

// unpause ends one of the pauses at once.
func (s *Server) unpause(p *frontend.Pause) {
	*p = frontend.Pause{}
	s.endPauses()
}

// CLIENT PAUSE timeout [WRITE | ALL | SILENT]. SILENT is ours: sentinels take the server for dead, as they
// do one of Redis that holds all clients back.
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
	s.noLoss.handsOver = sessionOf(ctx).sentinel
	ctx.Out.Status("OK")
	return nil
}

// CLIENT UNPAUSE
func (s *Server) cmdClientUnpause(ctx *command.Ctx) error {
	s.unpause(&s.paused.client)
	ctx.Out.Status("OK")
	return nil
}
