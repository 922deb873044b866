package server

import (
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/acl"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/extensions"
	"github.com/vedette-ha/vedette/server/script"
)

// scripting is the server's part in scripts, functions and modules: who may call what while they run.
// Package extensions keeps them, and has their commands.
type scripting struct {
	caller      *session // what the commands of scripts run as; nil before the first script
	nested      *session // the same, of code that a script calls
	run         scriptRun
	own         extensions.Values
	read, apply *command.Command // as which opening and changing these is judged: TYPE and MODULE APPLY
	judged      [3][]byte        // the words of that
	busy        busy

	mustEnd atomic.Bool // a signal asks the server to end, which a long script keeps from seeing it
	faults  uint64      // of the interpreter
}

// scriptRun is the script or function that runs, or other code. It is part of the command that
// called it.
type scriptRun struct {
	by         *session         // who called it; nil when none runs
	cmd        *command.Command // that called it
	args       [][]byte         // the same, as it was sent
	name       string           // of the function, or the script's SHA-1
	isFunction bool
	isModule   bool // the client called a command of a module
	flags      script.Flags
	readOnly   bool          // it may not write
	wrote      bool          // it has, so that it cannot be taken back
	back       func()        // goes on with the script that called it; nil: none did
	slot       int           // of its keys, in cluster mode; -1: none yet
	killed     bool          // SCRIPT KILL
	began      time.Duration // since the server started
	polled     time.Duration // the same, of the last Poll
}

// Begin implements extensions.Host.
func (h scriptHost) Begin(ctx *command.Ctx, what extensions.Code) error {
	s, flags := h.Server, what.Flags
	calledReadOnly := ctx.Cmd.Has(command.ReadOnly)
	if calledReadOnly && flags&(script.NoWrites|script.Undeclared) == 0 {
		return resp.Errorf("ERR Can not execute a script with write flag using *_ro command.")
	}
	if s.cluster != nil && flags&script.NoCluster != 0 {
		return resp.Errorf("ERR Can not run script on cluster, 'no-cluster' flag is set.")
	}
	by, run := sessionOf(ctx), &s.scripts.run
	if flags&script.AllowStale == 0 && by.class != classMaster && s.masterDownAndStrict() {
		return resp.ErrMasterDown
	}
	if run.by != nil {
		run.back = s.nest()
	} else {
		*run = scriptRun{by: by, name: what.Name, isFunction: what.IsFunction, isModule: what.IsModule, began: s.cmdMono, polled: s.cmdMono, slot: -1}
	}
	run.cmd, run.args, run.flags, run.readOnly = ctx.Cmd, ctx.Args, flags, calledReadOnly || flags&script.NoWrites != 0
	s.borrowCaller(by)
	if s.cluster != nil && len(what.Keys) > 0 {
		run.slot = slot.Of(what.Keys[0])
	}
	return nil
}

// End implements extensions.Host.
func (h scriptHost) End(ctx *command.Ctx, failed *script.Failure) error {
	s, run := h.Server, &h.scripts.run
	var undone error
	if failed == nil {
		undone = s.scripts.own.CarryOut()
	}
	s.scripts.own.Forget()
	s.scripts.caller.trimReply()
	if run.back != nil {
		run.back()
	} else {
		s.endBusy()
		run.by, run.cmd, run.args = nil, nil, nil
		s.effects.without = 0
	}
	switch {
	case failed == nil:
		return undone
	case failed.Counted:
		ctx.Out.Error(failed.Text)
		ctx.Cmd.Stats.Failed++
		return nil
	}
	return resp.NewError(failed.Text)
}

// nest lets a module run that a script calls, or another module: it has a session and values of its
// own, and is part of the same run otherwise. back goes on with the caller.
func (s *Server) nest() (back func()) {
	x := &s.scripts
	run, caller, own, without := x.run, x.caller, x.own, s.effects.without
	x.caller, x.nested, x.own = x.nested, nil, extensions.Values{Host: own.Host}
	return func() {
		run.wrote, run.killed, run.polled = x.run.wrote, x.run.killed, x.run.polled
		x.run, x.caller, x.nested, x.own, s.effects.without = run, caller, x.caller, own, without
	}
}

// borrowCaller makes the session of scripts act for the one that called the script.
func (s *Server) borrowCaller(by *session) {
	c := s.scripts.caller
	if c == nil {
		c = s.newSession()
		s.lastSessionID-- // nobody sees this one
		c.ctx.InScript = true
		s.scripts.caller = c
	}
	c.user, c.authenticated, c.class = by.user, by.authenticated, by.class
	c.ctx.NoTouch = by.ctx.NoTouch
	c.selectDB(by.ctx.DBIndex)
}

// replyKept is how large the buffer for replies to scripts may be between them, in bytes.
const replyKept = 64 << 10

func (c *session) trimReply() {
	if cap(c.out.Buf) > replyKept {
		c.out.Buf = nil
	}
}

// scriptHost is the server as code sees it that clients brought: script.Host and extensions.Host.
type scriptHost struct{ *Server }

// Errors that commands of scripts answer; the texts are Redis's.
var (
	errScriptUnknown  = resp.Errorf("ERR Unknown Redis command called from script")
	errScriptArity    = resp.Errorf("ERR Wrong number of args calling Redis command from script")
	errScriptRefused  = resp.Errorf("ERR This Redis command is not allowed from script")
	errScriptReadOnly = resp.Errorf("ERR Write commands are not allowed from read-only scripts.")
	errScriptKey      = resp.Errorf("ERR The user executing the script can't access at least one of the keys mentioned in the command arguments")
	errScriptStale    = resp.Errorf("ERR Can not execute the command on a stale replica")
)

// Call implements script.Host.
func (h scriptHost) Call(args [][]byte) (reply []byte, due bool) {
	s, c := h.Server, h.scripts.caller
	c.out.Buf = c.out.Buf[:0]
	cmd, err := c.findInScript(args)
	if err == nil {
		err = s.refusalInScript(cmd, args)
	}
	if err == nil && cmd.Has(command.Write|command.MayReplicate) {
		if err = s.scripts.own.CarryOut(); err == nil {
			s.scripts.run.wrote = s.scripts.run.wrote || cmd.Has(command.Write)
		}
		c.out.Buf = c.out.Buf[:0]
	}
	if err != nil {
		if cmd != nil {
			cmd.Stats.Rejected++
		}
		s.replyError(c, err)
		return c.out.Buf, false
	}
	s.call(c, cmd, args)
	if len(c.out.Buf) == 0 {
		c.out.Null() // none is known that says nothing
	}
	return c.out.Buf, s.cmdMono-s.scripts.run.polled >= time.Millisecond
}

// findInScript is Server.find in the words scripts get.
func (c *session) findInScript(args [][]byte) (*command.Command, error) {
	cmd := c.lookup(args[0])
	if cmd != nil && cmd.IsContainer() && len(args) > 1 {
		cmd = cmd.Sub(args[1])
	}
	switch {
	case cmd == nil:
		return nil, errScriptUnknown
	case cmd.Run == nil || !cmd.ArityOK(len(args)):
		return cmd, errScriptArity
	}
	return cmd, nil
}

// refusalInScript is why a command may not run within the script that runs.
func (s *Server) refusalInScript(cmd *command.Command, args [][]byte) error {
	run := &s.scripts.run
	if cmd.Has(command.NoScript) && !(s.debug.anyInScripts && harmless(cmd, args)) {
		return errScriptRefused
	}
	if waitsForStreams(cmd, args) {
		return resp.Errorf("ERR %s command is not allowed with BLOCK option from scripts", cmd.Name)
	}
	if err := run.by.refusalInScript(cmd, args); err != nil {
		return err
	}
	return s.refusalByRun(cmd, args)
}

// refusalByRun is why the script that runs may not do what a command does, whoever called it.
func (s *Server) refusalByRun(cmd *command.Command, args [][]byte) error {
	run := &s.scripts.run
	obeys := run.by.class == classMaster
	if run.readOnly && cmd.Has(command.Write|command.MayReplicate) {
		return errScriptReadOnly
	}
	if cmd.Has(command.Write) && !obeys && !run.wrote { // half of what a script writes is worse than none
		if err := s.refusalOfWrite(cmd.Flags); err != nil {
			return err
		}
	}
	if cmd.Has(command.DenyOOM) && !run.wrote && !obeys && run.flags&script.AllowOOM == 0 &&
		s.cfg.MaxMemory > 0 && s.evicting.failed {
		return resp.ErrOOM
	}
	if !cmd.Has(command.Stale) && !obeys && s.masterDownAndStrict() {
		return errScriptStale
	}
	if s.cluster != nil {
		return s.refusalOfSlotInScript(cmd, args)
	}
	return nil
}

// waitsForStreams reports whether a command is XREAD or XREADGROUP with BLOCK.
func waitsForStreams(cmd *command.Command, args [][]byte) bool {
	if cmd.Name != "XREAD" && cmd.Name != "XREADGROUP" {
		return false
	}
	for i := 1; i < len(args); i++ {
		switch {
		case resp.Is(args[i], "BLOCK"):
			return i+1 < len(args)
		case resp.Is(args[i], "COUNT"):
			i++
		case resp.Is(args[i], "GROUP"):
			i += 2
		case !resp.Is(args[i], "NOACK"):
			return false
		}
	}
	return false
}

// harmless tells what scripts may call once DEBUG SET-DISABLE-DENY-SCRIPTS lets them: what needs
// no client, runs no other script, and does not write half a script's work to a file.
func harmless(cmd *command.Command, args [][]byte) bool {
	switch family, sub, _ := strings.Cut(cmd.Full, "|"); family {
	case "acl", "latency":
		return true
	case "client":
		return slices.Contains([]string{"getname", "getredir", "id", "info", "list", "no-evict", "no-touch", "setinfo", "setname", "trackinginfo"}, sub)
	case "debug":
		return len(args) > 1 && slices.Contains([]string{"digest", "digest-value", "listpack", "log", "object", "set-active-expire", "sleep"},
			strings.ToLower(string(args[1])))
	case "config":
		return !slices.ContainsFunc(args, func(a []byte) bool { return resp.Is(a, "appendonly") })
	}
	switch cmd.Full {
	case "function|dump", "function|list", "module|list", "role", "script|exists":
		return true
	}
	return false
}

// SetProtocol implements script.Host.
func (h scriptHost) SetProtocol(version int) { h.scripts.caller.out.RESP3 = version == 3 }

// Propagate implements script.Host.
func (h scriptHost) Propagate(file, replicas bool) {
	h.effects.without = toAll
	if file {
		h.effects.without &^= toFile
	}
	if replicas {
		h.effects.without &^= toReplicas
	}
}

// Allowed implements script.Host.
func (h scriptHost) Allowed(args [][]byte) (allowed, known bool) {
	c := h.scripts.caller
	cmd, _ := c.findInScript(args)
	if cmd == nil {
		return false, false
	}
	return !c.limited() || c.mayRun(cmd, args, c.ctx.DBIndex).Reason == acl.Allowed, true
}

// Fault implements script.Host.
func (h scriptHost) Fault(cause any, stack []byte) {
	h.scripts.faults++
	h.log.Error().Str("script", h.scripts.run.name).Msgf("A fault of the interpreter ended a script: %v\n%s", cause, stack)
}

// Log implements script.Host.
func (h scriptHost) Log(level int, text string) {
	switch level {
	case 0, 1:
		h.log.Debug().Msg(text)
	case 2:
		h.log.Info().Msg(text)
	default:
		h.log.Warn().Msg(text)
	}
}
