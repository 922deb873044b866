package server

import (
	"errors"
	"net"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/extensions"
)

// While a script runs for longer than busy-reply-threshold, the loop reads what other clients send
// and answers -BUSY, except to commands that may end the script. Writes from before the script still
// go to the append-only file and to replicas, and are answered. The loop does nothing else that a
// turn does (timers, snapshots, work posted by other goroutines, except questions), since the script
// is half done. Our master's stream is read, and waits for the script to end.
// busy is the state of such a time.
type busy struct {
	on     bool
	events []netpoll.Event
	rbuf   []byte // the loop's shared buffer, which may hold the script's arguments
	cmd    time.Duration
	turn   time.Duration
	wall   int64
}

const blockedBusy = "script" // our master's stream waits for the end of a script

// Errors that clients read meanwhile; the texts are Redis's.
var (
	errBusyScript   = resp.Errorf("BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.")
	errBusyFunction = resp.Errorf("BUSY Redis is busy running a script. You can only call FUNCTION KILL or SHUTDOWN NOSAVE.")
	errNotBusy      = resp.Errorf("NOTBUSY No scripts in execution right now.")
	errUnkillable   = resp.Errorf("UNKILLABLE Sorry the script already executed write commands against the dataset. You can either wait the script termination or kill the server in a hard way using the SHUTDOWN NOSAVE command.")
	errMastersOwn   = resp.Errorf("UNKILLABLE The busy script was sent by a master instance in the context of replication and cannot be killed.")
	errEnding       = resp.Errorf("ERR Script ended because the server shuts down")
	errKilled       = resp.Errorf("ERR Script killed by user with SCRIPT KILL...")
)

// errStopped ends the script of a server that ends.
var errStopped = errors.New("the server ends")

// errBusy is what others are told while a script or function runs.
func (s *Server) errBusy() error {
	if s.scripts.run.isFunction {
		return errBusyFunction
	}
	return errBusyScript
}

// Poll implements script.Host.
func (h scriptHost) Poll() error {
	s, run := h.Server, &h.scripts.run
	if run.by == nil { // work on libraries between two calls, which nobody could kill
		return h.LoadOn()
	}
	run.polled = s.loop.Mono()
	s.loop.Answer()
	if !s.scripts.busy.on {
		took := run.polled - run.began
		threshold := time.Duration(s.cfg.BusyReplyThreshold) * time.Millisecond
		if threshold <= 0 || took < threshold {
			return nil
		}
		s.beginBusy(took)
	}
	s.serveBusy()
	switch {
	case s.loop.Stopped:
		s.effects.drop() // the script is only half done
		return errStopped
	case run.killed:
		s.log.Info().Msg("Lua script killed by user with SCRIPT KILL.")
		return errKilled
	case !run.wrote && s.ending() != nil:
		s.log.Warn().Str("script", run.name).Msg("The script is killed: the server shuts down")
		return errEnding
	}
	return nil
}

// LoadOn implements extensions.Host.
func (h scriptHost) LoadOn() error {
	h.loop.Answer()
	return h.ending()
}

// ending returns an error once a signal has asked the server to end.
func (s *Server) ending() error {
	if s.scripts.mustEnd.Load() {
		return errEnding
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
	b.cmd, b.turn, b.wall = s.cmdMono, s.loop.TurnMono, s.loop.TurnWall
	s.keyWaits.serving = true
	if s.master != nil && s.master != run.by && !s.master.isBlocked() {
		s.master.block(&blocked{kind: blockedBusy})
	}
}

// endBusy goes back to how it was.
func (s *Server) endBusy() {
	b := &s.scripts.busy
	if !b.on {
		return
	}
	b.on, s.rbuf, b.rbuf = false, b.rbuf, nil
	s.cmdMono, s.loop.TurnMono, s.loop.TurnWall = b.cmd, b.turn, b.wall
	s.keyWaits.serving = false
	if m := s.master; m != nil && m.isBlocked() && m.blocked.kind == blockedBusy {
		m.unblock()
	}
}

// serveBusy reads what others have sent, and answers them.
func (s *Server) serveBusy() {
	s.turn()
	b, by := &s.scripts.busy, s.scripts.run.by
	s.loop.StartTurn()
	running := s.running
	s.connectArrived()
	evs, err := s.loop.Poller.Wait(b.events[:0], 0)
	if err != nil {
		return // the loop will see it, too
	}
	for _, ev := range s.batch { // no wait reports what has been read ahead
		if c, ok := ev.Owner.(*session); ok && c.ahead != nil {
			evs = append(evs, netpoll.Event{Owner: c, Readable: true})
		}
	}
	for i := range evs {
		if evs[i].Owner != any(by) && !s.loop.Stopped {
			s.handle(&evs[i])
		}
	}
	b.events = evs
	if !s.loop.Stopped {
		s.resumeSessions()
	}
	s.running = running
	s.keepLinksAlive()
	s.answerOthers()
}

// answerOthers does the part of a turn's end that sends replies. Commands that ran before the script
// are answered once the disk and the other copies have their writes. They do not wait for the script.
func (s *Server) answerOthers() {
	s.noLoss.step()
	s.aof.StepInScript()
	s.flushOutputs()
	s.release()
}

// keepLinksAlive sends our replicas and our master a sign of life.
func (s *Server) keepLinksAlive() {
	if ack := s.repl.KeepAlive(s.loop.Now()); ack != nil {
		s.sendAck(ack)
	}
	s.wakeReplicas()
}

// connectArrived makes the connections that have been accepted sessions.
func (s *Server) connectArrived() {
	for {
		select {
		case nc := <-s.arrived:
			s.connect(nc)
		default:
			return
		}
	}
}

// arrive hands a connection to the loop, from another goroutine.
func (s *Server) arrive(nc net.Conn) {
	select {
	case s.arrived <- nc:
		s.loop.Poller.Wake()
	case <-s.loop.Context().Done():
		nc.Close()
	}
}

// Kill implements extensions.Host.
func (h scriptHost) Kill(function bool) error {
	switch run := &h.scripts.run; {
	case run.by == nil:
		return errNotBusy
	case run.by.class == classMaster:
		return errMastersOwn
	case run.wrote && !run.isModule:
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
	case run.by == nil:
		return nil, nil
	case !run.isFunction:
		return nil, h.errBusy()
	default:
		return &extensions.Running{Name: run.name, Args: run.args, Took: h.loop.Mono() - run.began}, nil
	}
}

// AsFunction implements extensions.Host.
func (h scriptHost) AsFunction(ctx *command.Ctx, work func() error) error {
	run := &h.scripts.run
	*run = scriptRun{by: sessionOf(ctx), args: ctx.Args, name: ctx.Cmd.Name, isFunction: true, began: h.cmdMono}
	err := work()
	h.endBusy()
	run.by, run.args = nil, nil
	return err
}
