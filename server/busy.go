package server

import (
	"cmp"
	"errors"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/extensions"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// busy is the state kept while a script runs longer than busy-reply-threshold.
//
// During that time the event loop reads from other clients and replies -BUSY, except to commands that
// can stop the script. Writes made before the script are still sent to the AOF and replicas, and
// acknowledged. Timers, snapshots and posted work (other than loop.Ask queries) are suspended, because
// the script is partially applied. The replication stream from the master is buffered until the script
// ends.
type busy struct {
	on     bool
	events []netpoll.Event
	rbuf   []byte // saved shared read buffer; may hold the script's arguments
	cmd    time.Duration
	mono   time.Duration
	wall   int64
}

const blockedBusy = "script" // the master link is blocked until a script ends

// Error replies related to busy scripts. All but errShuttingDown match Redis.
var (
	errBusyScript   = resp.Errorf("BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.")
	errBusyFunction = resp.Errorf("BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.")
	errNotBusy      = resp.Errorf("NOTBUSY No scripts in execution right now.")
	errUnkillable   = resp.Errorf("UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.")
	errMasterScript = resp.Errorf("UNKILLABLE The busy script was sent by a master instance in the context of replication and cannot be killed.")
	errShuttingDown = resp.Errorf("ERR Script killed because the server is shutting down")
	errKilled       = resp.Errorf("ERR Script killed by user with SCRIPT KILL...")
)

// errStopped aborts the running script once the event loop has stopped.
var errStopped = errors.New("the server is shutting down")

// errBusy returns the -BUSY error for the running script or function.
func (s *Server) errBusy() error {
	if s.scripts.run.isFunction {
		return errBusyFunction
	}
	return errBusyScript
}

// Poll implements script.Host.
func (h scriptHost) Poll() error {
	s, run := h.Server, &h.scripts.run
	if run.client == nil { // loading a library outside a call, which cannot be killed
		return h.LoadOn()
	}
	run.polled = s.loop.Mono()
	s.loop.Answer()
	s.stuck.tracker.SetKillable(run.isKillable())
	mustStop := s.stuck.terminator.MustAbort()
	if !s.scripts.busy.on {
		took := run.polled - run.began
		threshold := time.Duration(s.cfg.BusyReplyThreshold) * time.Millisecond
		if (threshold <= 0 || took < threshold) && !mustStop {
			return nil
		}
		s.beginBusy(took)
	}
	s.serveBusy()
	if mustStop && !s.loop.Stopped && !run.isKillable() {
		s.shutdown.Finish(config.ShutdownNoSave | config.ShutdownNow | config.ShutdownForce)
	}
	switch {
	case s.loop.Stopped:
		s.effects.drop()       // do not propagate a partial script
		if run.client.inExec { // EXEC would acknowledge its other writes, which are dropped too
			run.client.scheduleClose(disconnect.Shutdown)
		}
		return errStopped
	case run.killed:
		s.log.Info().Msg("Lua script killed by user with SCRIPT KILL.")
		return errKilled
	case !run.wrote && s.checkShutdownSignal() != nil, mustStop && run.isKillable():
		s.log.Warn().Str("script", run.name).Msg("Killing the script: the server is shutting down")
		return errShuttingDown
	}
	return nil
}

// LoadOn implements extensions.Host. It is polled while a function library from the master or from disk
// loads. An error aborts the load.
func (h scriptHost) LoadOn() error {
	h.loop.Answer()
	return cmp.Or(h.checkShutdownSignal(), h.restores.CheckCodeTime())
}

// checkShutdownSignal returns an error once a signal has requested shutdown.
func (s *Server) checkShutdownSignal() error {
	if s.scripts.shutdownSignaled.Load() {
		return errShuttingDown
	}
	return nil
}

func (s *Server) beginBusy(took time.Duration) {
	b, run, kill := &s.scripts.busy, &s.scripts.run, "SCRIPT"
	if run.isFunction {
		kill = "FUNCTION"
	}
	s.log.Warn().Msgf("Slow script detected: still in execution after %d milliseconds. You can try killing the script using the %s KILL command. Script name is: %s.",
		took.Milliseconds(), kill, run.name)
	b.on, b.rbuf = true, s.rbuf
	s.rbuf = make([]byte, readSize)
	b.cmd, b.mono, b.wall = s.cmdMono, s.loop.TurnMono, s.loop.TurnWall
	s.heartbeats.vitals.SetState(s.vitalState(), int64(s.repl.Stream().Offset()))
	s.keyWaits.Suspend()
	if s.master != nil && s.master != run.client && !s.master.isBlocked() {
		s.master.block(&blocked{kind: blockedBusy})
	}
}

// endBusy restores the state saved by beginBusy.
func (s *Server) endBusy() {
	b := &s.scripts.busy
	if !b.on {
		return
	}
	b.on, s.rbuf, b.rbuf = false, b.rbuf, nil
	s.cmdMono, s.loop.TurnMono, s.loop.TurnWall = b.cmd, b.mono, b.wall
	s.keyWaits.Resume()
	unblockAll(&s.postponed.bySentinels)
	if m := s.master; m != nil && m.isBlocked() && m.blocked.kind == blockedBusy {
		m.unblock()
	}
}

// serveBusy polls and serves other clients while a script is busy.
func (s *Server) serveBusy() {
	if !s.wantsRestart() {
		s.onIteration()
	}
	if s.scriptIsOverdue() {
		unblockAll(&s.postponed.bySentinels) // they now get BUSY
	}
	b, caller := &s.scripts.busy, s.scripts.run.client
	s.loop.StartTurn()
	running := s.running
	s.registerAccepted()
	evs, err := s.loop.Poller.Wait(b.events[:0], 0)
	if err != nil {
		return // the event loop will get the same error
	}
	for _, c := range s.sched.queue { // the poller does not report input that has already been read
		if c.turn.queued && c != caller && !s.loop.Stopped {
			s.takeTurn(c)
		}
	}
	for i := range evs {
		if evs[i].Owner != any(caller) && !s.loop.Stopped {
			s.handle(&evs[i])
		}
	}
	b.events = evs
	if !s.loop.Stopped {
		s.resumeSessions()
	}
	s.running = running
	s.replicator.KeepAlive()
	s.flushWhileBusy()
}

// flushWhileBusy runs the output steps of finishIteration. Commands that ran before the script get
// their replies once their writes are on disk and replicated, without waiting for the script.
func (s *Server) flushWhileBusy() {
	s.stepNoLoss()
	s.aof.StepInScript()
	s.flushOutputs()
	s.release()
}

// isKillable reports whether aborting the script would leave no partial writes behind.
func (r *scriptRun) isKillable() bool { return !r.wrote || r.isModule }

// Kill implements extensions.Host.
func (h scriptHost) Kill(function bool) error {
	switch run := &h.scripts.run; {
	case run.client == nil:
		return errNotBusy
	case run.client.class == classMaster:
		return errMasterScript
	case !run.isKillable():
		return errUnkillable
	case run.isFunction != function:
		return h.errBusy()
	default:
		run.killed = true
		return nil
	}
}

// Running implements extensions.Host.
func (h scriptHost) Running() (*extensions.Running, error) {
	switch run := &h.scripts.run; {
	case run.client == nil:
		return nil, nil
	case !run.isFunction:
		return nil, h.errBusy()
	default:
		return &extensions.Running{Name: run.name, Args: run.args, Took: h.loop.Mono() - run.began}, nil
	}
}

// AsFunction implements extensions.Host. It runs potentially slow work as if it were a running Redis
// function.
func (h scriptHost) AsFunction(ctx *command.Ctx, work func() error) error {
	run := &h.scripts.run
	*run = scriptRun{client: sessionOf(ctx), args: ctx.Args, name: ctx.Cmd.Name, isFunction: true, began: h.cmdMono}
	err := work()
	h.endBusy()
	run.client, run.args = nil, nil
	return err
}
