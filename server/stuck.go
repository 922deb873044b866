package server

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/stats"
	"github.com/vedette-ha/vedette/server/internal/stuck"
	"github.com/vedette-ha/vedette/server/missing"
)

// stuckRequests connects the event loop to package stuck.
type stuckRequests struct {
	tracker    stuck.Tracker
	filter     stuck.Filter
	terminator stuck.Terminator
	loadsAOF   atomic.Bool // the next start would load this process's AOF; see startChecker
}

func (s *Server) initStuckRequests(o *Options) {
	x, vitals := &s.stuck, &s.heartbeats.vitals
	x.tracker = stuck.Tracker{RunID: s.process.RunID, Now: s.loop.Mono, CPUTime: stats.CPUTime, Filter: &x.filter}
	if o.Virtual {
		x.tracker.CPUTime = s.loop.Mono // the process is shared, and its time may be virtual
	}
	x.terminator = stuck.Terminator{Tracker: &x.tracker, Log: &s.log, Exit: o.Exit, Restart: o.Restart,
		Grace: func() time.Duration { return vitals.State().StopGrace }}
	vitals.Request = func() info.RunningRequest { return x.terminator.Running(vitals.State().Restart) }
	s.heartbeats.publisher.Restart = x.terminator.RestartIn
	x.loadsAOF.Store(s.cfg.AppendOnly)
	if o.Restarted {
		x.filter.AwaitList()
		s.loop.After(stuck.ReactionTime, s.stopAwaitingQuarantine)
	}
}

// orQuarantine adds REPLICAOF QUARANTINE json to the handler of REPLICAOF. It also runs in cluster mode.
func (s *Server) orQuarantine(replicaOf func(*command.Ctx) error) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		if !(stuck.Call{Cmd: ctx.Cmd, Args: ctx.Args}).IsUpdate() {
			return replicaOf(ctx)
		}
		err := s.stuck.filter.Update(ctx.Args[2], s.loop.Mono())
		if err == nil {
			s.stopAwaitingQuarantine()
			s.loop.After(stuck.HeadStart, s.endHeadStart)
			ctx.Out.Status("OK")
		}
		return err
	}
}

// stopAwaitingQuarantine resumes the requests that have waited for the sentinels' list since a restart.
func (s *Server) stopAwaitingQuarantine() {
	s.stuck.filter.StopAwaiting()
	unblockAll(&s.postponed.bySentinels)
}

// endHeadStart resumes the requests that a new rule has delayed.
func (s *Server) endHeadStart() {
	s.stuck.filter.EndHeadStart()
	unblockAll(&s.postponed.bySentinels)
}

// isOrdinary reports whether cmd is an application's request, which may be named, refused and interrupted.
func (c *session) isOrdinary(cmd *command.Command) bool {
	return c.isClient() && c.conn != nil && !c.control && !c.isMigrationSource() && c.effectiveFlags(cmd)&command.Admin == 0
}

// describeRequest fills in r, except for its start.
func (c *session) describeRequest(r *stuck.Request, cmd *command.Command, args [][]byte) {
	r.Call = stuck.Call{Cmd: cmd, Args: args}
	r.User, r.DB = c.user.Name(), c.ctx.DBIndex
	r.Session, r.Number = int64(c.id), c.resumable.RequestOrdinal()
	r.ClientName, r.Conn = c.attrs.Name, c.conn
	if c.multi != nil && cmd.Name == "EXEC" {
		r.Queued = c.multi
	}
}

// trackRequest lets heartbeats name a request, and reports whether the caller must end that.
func (c *session) trackRequest(cmd *command.Command, args [][]byte) bool {
	tooQuick := cmd.Has(command.Fast) && len(args) <= 2 // such as GET, which has no count and one key
	if tooQuick || !c.isOrdinary(cmd) {
		return false
	}
	tracker := &c.srv.stuck.tracker
	r := tracker.Next()
	c.describeRequest(r, cmd, args)
	r.Began = c.srv.cmdMono
	tracker.Begin()
	return true
}

// checkQuarantine returns an error if the sentinels have quarantined a request. A queued command is checked at EXEC.
func (c *session) checkQuarantine(cmd *command.Command, args [][]byte) error {
	queued := c.multi != nil && !runsInMulti(cmd)
	if queued || !c.isOrdinary(cmd) {
		return nil
	}
	filter := &c.srv.stuck.filter
	if filter.Awaiting() && c.accessesKeys(cmd) {
		return errAwaitsSentinels // it may be a retry of the request that has caused the restart
	}
	var r stuck.Request
	c.describeRequest(&r, cmd, args)
	err := filter.Check(&r, c.srv.cmdMono)
	if err == stuck.ErrSuspect {
		return errAwaitsSentinels
	}
	return err
}

// Len and At implement stuck.Transaction.
func (t *transaction) Len() int { return len(t.cmds) }
func (t *transaction) At(i int) stuck.Call {
	return stuck.Call{Cmd: t.cmds[i].cmd, Args: t.cmds[i].args}
}

// restartEffect returns what the server would lose if its process ended now.
func (s *Server) restartEffect() info.RestartEffect {
	switch {
	case s.repl.Config().Durable && s.aof.Complete() && s.aof.Err() == nil && !s.aof.Lost() && s.stuck.loadsAOF.Load():
		return info.RestartKeepsData
	case missing.IsCache(s.cfg):
		return info.RestartEmptiesCache
	}
	return info.RestartLosesData
}

// stopGrace returns how long a request may delay a shutdown.
func (s *Server) stopGrace() time.Duration {
	savesAtExit := len(s.cfg.SavePoints) > 0 || s.cfg.ShutdownOnSIGTERM&config.ShutdownSave != 0
	return stuck.Grace(time.Duration(s.cfg.ShutdownTimeout)*time.Second, savesAtExit && !s.aof.Complete())
}

// scriptIsOverdue reports whether the sentinels should have ended the running script by now.
func (s *Server) scriptIsOverdue() bool {
	run := &s.scripts.run
	return run.client != nil && s.stuck.filter.Overdue(run.polled-run.began)
}

// awaitsScript reports whether c's commands wait for a busy script instead of getting BUSY. That applies to the clients
// of a proxy, while the sentinels can be expected to kill the script or to replace the server.
func (c *session) awaitsScript() bool {
	return (c.resumable != nil || c.isTunneled()) && c.srv.stuck.filter.Supervised() && !c.srv.scriptIsOverdue()
}

// wantsRestart reports whether the watchdog and the liveness probe should fail: the sentinels have not ended a script,
// and a restart would lose nothing.
func (s *Server) wantsRestart() bool {
	return s.scriptIsOverdue() && s.stuck.tracker.Tracking() && s.stuck.terminator.Exit != nil && s.restartEffect() != info.RestartLosesData
}

func (s *Server) liveness() error {
	if s.wantsRestart() {
		return errors.New("a script has been running for longer than the sentinels allow")
	}
	return nil
}
