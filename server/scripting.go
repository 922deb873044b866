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
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/script"
)

// scripting is the execution state of scripts, functions and modules. Package extensions stores their
// code and implements their commands.
type scripting struct {
	caller       *session // internal session for commands called by scripts; created lazily
	nested       *session // spare internal session for nested module calls
	run          scriptRun
	customValues extensions.Values
	// read and apply are TYPE and MODULE APPLY. Access to a custom-type value is checked as if it were
	// one of these commands.
	read, apply *command.Command
	checkArgs   [3][]byte // scratch arguments for the access check in RefusalOfKey
	busy        busy

	shutdownSignaled atomic.Bool // lets a long script notice a shutdown signal
	faults           uint64      // number of recovered panics
}

// scriptRun describes the running script, function or module command.
type scriptRun struct {
	client      *session         // calling client; nil if no script is running
	cmd         *command.Command // invoking command, such as EVAL
	args        [][]byte         // arguments of cmd
	name        string           // function name or script SHA-1
	isFunction  bool
	isModule    bool // the client called a module command
	flags       script.Flags
	readOnly    bool          // writes are forbidden
	wrote       bool          // the script has written, which cannot be rolled back
	wroteBefore bool          // it had written before the current command; see admitScriptArguments
	restore     func()        // restores the outer script's state; nil unless nested
	slot        int           // hash slot of the script's keys; -1 if none yet
	killed      bool          // set by SCRIPT KILL
	began       time.Duration // start time, as server uptime
	polled      time.Duration // time of the last Poll, as server uptime
}

// Begin implements extensions.Host.
func (h scriptHost) Begin(ctx *command.Ctx, code extensions.Code) error {
	s, flags := h.Server, code.Flags
	calledReadOnly := ctx.Cmd.Has(command.ReadOnly)
	if calledReadOnly && flags&(script.NoWrites|script.Undeclared) == 0 {
		return resp.Errorf("ERR Can not execute a script with write flag using *_ro command.")
	}
	if s.cluster != nil && flags&script.NoCluster != 0 {
		return resp.Errorf("ERR Can not run script on cluster, 'no-cluster' flag is set.")
	}
	client, run := sessionOf(ctx), &s.scripts.run
	if flags&script.AllowStale == 0 && client.class != classMaster && s.conditions(1<<admission.MasterDown) != 0 {
		return resp.ErrMasterDown
	}
	if run.client != nil {
		run.restore = s.nest()
	} else {
		*run = scriptRun{client: client, name: code.Name, isFunction: code.IsFunction, isModule: code.IsModule, began: s.cmdMono, polled: s.cmdMono, slot: -1}
	}
	run.cmd, run.args, run.flags, run.readOnly = ctx.Cmd, ctx.Args, flags, calledReadOnly || flags&script.NoWrites != 0
	s.borrowCaller(client)
	if s.cluster != nil && len(code.Keys) > 0 {
		run.slot = slot.Of(code.Keys[0])
	}
	return nil
}

// End implements extensions.Host.
func (h scriptHost) End(ctx *command.Ctx, failed *script.Failure) error {
	s, run := h.Server, &h.scripts.run
	var commitErr error
	if failed == nil {
		commitErr = s.scripts.customValues.CarryOut()
	}
	s.scripts.customValues.Forget()
	s.scripts.caller.trimReply()
	if run.restore != nil {
		run.restore()
	} else {
		s.endBusy()
		run.client, run.cmd, run.args = nil, nil, nil
		s.effects.excluded = 0
	}
	switch {
	case failed == nil:
		return commitErr
	case failed.Counted:
		ctx.Out.Error(failed.Text)
		ctx.Cmd.Stats.Failed++
		sessionOf(ctx).countError()
		return nil
	}
	return scriptError{resp.NewError(failed.Text)}
}

// nest prepares for a module call made by a script or another module. The callee gets its own session
// and open custom values, and shares the rest of the run. The returned function restores the caller's
// state.
func (s *Server) nest() (restore func()) {
	x := &s.scripts
	run, caller, own, without := x.run, x.caller, x.customValues, s.effects.excluded
	x.caller, x.nested, x.customValues = x.nested, nil, extensions.Values{Host: own.Host}
	return func() {
		run.wrote, run.killed, run.polled = x.run.wrote, x.run.killed, x.run.polled
		x.run, x.caller, x.nested, x.customValues, s.effects.excluded = run, caller, x.caller, own, without
	}
}

// borrowCaller gives the internal script session the client's user and selected database.
func (s *Server) borrowCaller(client *session) {
	c := s.scripts.caller
	if c == nil {
		c = s.newSession()
		c.ctx.InScript = true
		s.scripts.caller = c
	}
	c.user, c.authenticated, c.class = client.user, client.authenticated, client.class
	c.ctx.NoTouch = client.ctx.NoTouch
	c.selectDB(client.ctx.DBIndex)
}

// scriptHost adapts the server to script.Host and extensions.Host.
type scriptHost struct{ *Server }

// Errors returned to commands called from scripts. The texts match Redis.
var (
	errScriptUnknown  = resp.Errorf("ERR Unknown Redis command called from script")
	errScriptArity    = resp.Errorf("ERR Wrong number of args calling Redis command from script")
	errScriptRefused  = resp.Errorf("ERR This Redis command is not allowed from script")
	errScriptReadOnly = resp.Errorf("ERR Write commands are not allowed from read-only scripts.")
	errScriptKey      = resp.Errorf("ERR The user executing the script can't access at least one of the keys mentioned in the command arguments")
)

// Call implements script.Host.
func (h scriptHost) Call(args [][]byte) (reply []byte, due bool) {
	s, c := h.Server, h.scripts.caller
	c.out.Buf = c.out.Buf[:0]
	cmd, err := c.findInScript(args)
	if err == nil {
		err = s.checkScriptCommand(cmd, args)
	}
	if err == nil && cmd.Has(command.Write|command.MayReplicate) {
		if err = s.scripts.customValues.CarryOut(); err == nil {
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
		c.out.Null() // defensive: every known command writes a reply
	}
	return c.out.Buf, s.cmdMono-s.scripts.run.polled >= time.Millisecond
}

// findInScript is like commandCache.find, but returns the script variants of the errors.
func (c *session) findInScript(args [][]byte) (*command.Command, error) {
	cmd := c.commands.lookup(c.srv.table, args[0])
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

// checkScriptCommand returns an error if the running script may not call cmd.
func (s *Server) checkScriptCommand(cmd *command.Command, args [][]byte) error {
	run := &s.scripts.run
	if cmd.Has(command.NoScript) && !(s.debug.allowNoScript && safeInScript(cmd, args)) {
		return errScriptRefused
	}
	if err := run.client.checkACLInScript(cmd, args); err != nil {
		return err
	}
	return s.checkScriptState(cmd, args)
}

// checkScriptState checks cmd against the script's flags and the server state. It does not check ACLs.
func (s *Server) checkScriptState(cmd *command.Command, args [][]byte) error {
	run := &s.scripts.run
	if run.readOnly && cmd.Has(command.Write|command.MayReplicate) {
		return errScriptReadOnly
	}
	if err := s.admitInScript(cmd); err != nil {
		return err
	}
	if err := s.admitScriptArguments(cmd, args); err != nil {
		return err
	}
	if s.cluster != nil {
		return s.checkScriptSlots(cmd, args)
	}
	return nil
}

// safeInScript reports whether DEBUG SET-DISABLE-DENY-SCRIPTS allows a noscript command. The command
// must not need a connection, run another script, or persist a partially applied script.
func safeInScript(cmd *command.Command, args [][]byte) bool {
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
	h.effects.excluded = toAll
	if file {
		h.effects.excluded &^= toAOF
	}
	if replicas {
		h.effects.excluded &^= toReplicas
	}
}

// Allowed implements script.Host.
func (h scriptHost) Allowed(args [][]byte) (allowed, known bool) {
	c := h.scripts.caller
	cmd, _ := c.findInScript(args)
	if cmd == nil {
		return false, false
	}
	return !c.limited() || c.aclDenial(cmd, args, c.ctx.DBIndex).Reason == acl.Allowed, true
}

// Fault implements script.Host.
func (h scriptHost) Fault(cause any, stack []byte) {
	h.scripts.faults++
	h.log.Error().Str("script", h.scripts.run.name).Msgf("Script aborted by an interpreter panic: %v\n%s", cause, stack)
}

// Log implements script.Host.
func (h scriptHost) Log(level int, text string) {
	switch level {
	case 0, 1:
		h.log.Debug().Msg(text)
	case 2:
		h.log.Info().Msg(text)
	default:
		h.signals.Unrecorded(&h.log).Warn().Msg(text)
	}
}

// client returns c or, if c runs the commands of a script, the session that has called that script.
func (c *session) client() *session {
	if x := &c.srv.scripts; c == x.caller {
		return x.run.client
	}
	return c
}
