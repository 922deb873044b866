package server

import (
	"cmp"
	"errors"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/admission"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/stuck"
	"github.com/vedette-ha/vedette/server/script"
)

// This file tells package admission which conditions hold, and asks it about each command.

// conditions returns those of the wanted conditions that hold. It reads them from their owners each time, so
// that no copy can be out of date.
func (s *Server) conditions(want admission.State) admission.State {
	state := s.paused.Conditions() | s.noLoss.Conditions() |
		admission.OutOfMemory.If(s.evictor.OutOfMemory()) |
		admission.Damaged.If(s.repl.Damaged()) |
		admission.GateExpired.If(s.gate.Expired()) |
		admission.Busy.If(s.scripts.busy.on) |
		admission.Restoring.If(s.restores.Running()) |
		s.throttleConditions()
	if s.loads.Active() {
		state |= admission.Loading.If(!s.loads.Serving()) | admission.AsyncLoading.If(s.loads.Serving())
	}
	if s.isReplica() {
		state |= 1<<admission.Replica |
			admission.ReadOnly.If(s.cfg.ReplicaReadOnly || s.repl.Keeping()) |
			admission.MasterDown.If(!s.cfg.ReplicaServeStale && s.repl.LinkState() != replication.LinkConnected)
	} else {
		state |= admission.Importing.If(s.restores.Importing()) |
			s.diskConditions() |
			admission.FewReplicas.If(s.cfg.MinReplicasToWrite > 0 && want.Has(admission.FewReplicas) && !s.repl.EnoughReplicas(s.loop.Now()))
	}
	// Commands skip the next block. The mask must name each condition in it.
	const background admission.State = 1<<admission.Mirroring | 1<<admission.Gated | 1<<admission.FullSync | 1<<admission.Unsynced | 1<<admission.Indexing |
		1<<admission.OverLimit | 1<<admission.FailingOver | 1<<admission.ShuttingDown | 1<<admission.SlotsMoving
	if want&background != 0 {
		state |= admission.Mirroring.If(s.isReplica() && (s.cfg.ReplicaIgnoreMaxMemory || s.repl.Keeping() || s.restores.Importing())) |
			admission.Gated.If(s.repl.Gated()) |
			admission.FullSync.If(s.repl.LinkState() == replication.LinkTransfer) |
			admission.FailingOver.If(s.repl.FailoverState() != replication.NoFailover) |
			admission.ShuttingDown.If(s.shutdown.Pending()) |
			admission.Unsynced.If(want.Has(admission.Unsynced) && s.repl.NotReady() != "") |
			admission.Indexing.If(want.Has(admission.Indexing) && s.indexes.Recovering()) |
			admission.OverLimit.If(want.Has(admission.OverLimit) && s.cfg.MaxMemory > 0 && s.memoryOver() > 0 && !s.restores.MayExceedMaxMemory()) |
			admission.SlotsMoving.If(want.Has(admission.SlotsMoving) && s.cluster != nil && s.cluster.SlotsInTransit())
	}
	return state & want
}

// conditions returns the conditions of the connection.
func (c *session) conditions() admission.State {
	return admission.InMulti.If(c.multi != nil) | admission.Subscribed.If(c.subscribedOnly()) |
		admission.ReceiveOnly.If(c.monitor || c.class == classReplica)
}

// conditionError builds the errors for which the table has no fixed text.
func (s *Server) conditionError(c admission.Condition) error {
	switch c {
	case admission.DiskFailed:
		return s.snap.WriteErr()
	case admission.DiskFull:
		return cmp.Or(s.snap.WriteErr(), error(errDiskFull))
	case admission.NoRoom:
		return errNoRoom
	case admission.Busy:
		return s.errBusy()
	case admission.FullSync, admission.Unsynced:
		return errors.New(cmp.Or(s.repl.NotReady(), "connecting to the master")) // another goroutine changes the link's state
	}
	return resp.ErrInternal
}

// allows reports whether an activity may proceed now.
func (s *Server) allows(a admission.Activity) bool { return s.conditions(a.Obstacles()) == 0 }

// refusal returns the error with which an activity fails now, if any.
func (s *Server) refusal(a admission.Activity) error {
	return admission.Decide(s.conditions(a.Obstacles()), a).Err(s.conditionError)
}

// Results of admit that are never sent to clients.
var (
	errPostponed       = errors.New("postponed until a pause ends")
	errAwaitsSentinels = errors.New("postponed until the sentinels end a script or send the quarantine")
	errThrottled       = errors.New("postponed while writers are throttled")
	errAwaitsIndexes   = errors.New("postponed until the search indexes have collected their garbage")
	errStaleWriter     = errors.New("writer of a former master")
)

// admit returns nil if a command may run now. retried is set if it has been blocked.
func (c *session) admit(cmd *command.Command, args [][]byte, retried bool) error {
	s := c.srv
	if err := c.checkAccess(cmd, args); err != nil {
		return err
	}
	if s.stuck.filter.Active() {
		if err := c.checkQuarantine(cmd, args); err != nil {
			return err
		}
	}
	flags := c.effectiveFlags(cmd)
	if flags&command.PubSub != 0 && c.exceedsPatterns(cmd, args) {
		return errTooManyPatterns
	}
	obstacles := admission.ObstaclesOf(flags)
	switch {
	case s.cfg.MaxMemory == 0:
	case s.scripts.busy.on, c.multi != nil && cmd.Has(command.NoMulti):
		obstacles &^= 1 << admission.OutOfMemory // as in Redis; a script keeps the result from its start
	case c.ctx.Given != nil, c.multi != nil:
		if err := c.makeRoomFor(cmd, flags); err != nil {
			return err
		}
	default:
		s.evictor.MakeRoom()
	}
	state := s.conditions(obstacles) | c.conditions()
	if state == 0 || (stuck.Call{Cmd: cmd, Args: args}).IsUpdate() { // the quarantine must be in place before a script is killed
		return nil
	}
	request := c.describeCommand(cmd, args, retried)
	request.MayWriteDocuments = state.Has(admission.IndexGarbage) && flags&(command.Write|command.MayReplicate) != 0 && c.mayWriteDocuments(cmd, args)
	return c.verdictError(request.Decide(state), cmd)
}

// checkAccess checks authentication, permissions and routing, in the same order as Redis.
func (c *session) checkAccess(cmd *command.Command, args [][]byte) error {
	s := c.srv
	if cmd.Has(command.Protected) && c.class != classMaster && !c.importsCustomValue(cmd) {
		if err := s.checkProtected(c, cmd); err != nil {
			return err
		}
	}
	if !c.authenticated && !cmd.Has(command.NoAuth) && !c.authSatisfied() {
		s.stats.RefusedFrom = c.source()
		return resp.ErrNoAuth
	}
	if c.limited() {
		if err := c.checkACL(cmd, args); err != nil {
			return err
		}
	}
	if s.cluster != nil {
		err := proxyConn{c}.checkRedirected(cmd, args)
		if err == nil && !s.cluster.Serves(cmd, args) {
			err = s.redirect(c, cmd, args)
		}
		if err != nil {
			return err
		}
	}
	if c.attrs.Redirect || c.staleWriter || s.demotion.holding {
		return s.checkFormerMaster(c, cmd)
	}
	return nil
}

func (c *session) describeCommand(cmd *command.Command, args [][]byte, retried bool) admission.Command {
	hello := cmd.Name == "PUBLISH" && len(args) == 3 && string(args[1]) == frontend.HelloChannel
	// A message that waits for the in-sync replicas is refused where they cannot confirm it; see publish.
	const publishes = command.PubSub | command.MayReplicate
	awaited := c.effectiveFlags(cmd)&publishes == publishes && c.srv.proxies.InUse() && !hello && !c.sentinel
	return admission.Command{
		Spec: &cmd.Spec, Flags: c.effectiveFlags(cmd), Lacks: c.missingFlags(cmd), AccessesKeys: c.accessesKeys(cmd) || awaited,
		Hello:  hello,
		Probe:  cmd.Name == "PING" && len(args) == 2 && c.isProbe(args[1]) && c.srv.refusal(admission.Probe) == nil,
		Queued: c.multi != nil && !runsInMulti(cmd), Retried: retried,
		FromMaster: c.class == classMaster, FromReplica: c.class == classReplica, FromSentinel: c.sentinel, Control: c.control,
		Supervised: c.srv.gate.Supervised(),
	}
}

// verdictError turns a verdict into a result of admit.
func (c *session) verdictError(v admission.Verdict, cmd *command.Command) error {
	const stale admission.State = 1<<admission.NoTerm | 1<<admission.Partitioned | 1<<admission.Unconfirmed
	switch {
	case v.Outcome == admission.Allow:
		return nil
	case v.Condition == admission.Throttled:
		return errThrottled
	case v.Condition == admission.IndexGarbage:
		return errAwaitsIndexes
	case v.Outcome == admission.Wait:
		return errPostponed
	case v.Condition == admission.Busy && c.awaitsScript():
		return errAwaitsSentinels
	case stale.Has(v.Condition) && c.resumable != nil:
		return errStaleWriter // the proxy holds the command until a master accepts it
	case v.Condition == admission.Subscribed:
		return resp.Errorf("ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", cmd.Full)
	case v.Condition == admission.Partitioned:
		c.closeAfter(disconnect.Unconfirmed)
	}
	return v.Err(c.srv.conditionError)
}

// isPaused reports whether a pause keeps a blocked or time-sliced command from continuing.
func (c *session) isPaused(cmd *command.Command) bool {
	state := c.srv.paused.Conditions()
	if state == 0 {
		return false
	}
	request := c.describeCommand(cmd, nil, true)
	return request.Decide(state).Outcome == admission.Wait
}

// admitInScript returns an error if the running script may not call cmd now.
func (s *Server) admitInScript(cmd *command.Command) error {
	run, activity := &s.scripts.run, admission.ScriptCall
	if cmd.Has(command.Write) && !run.wrote {
		activity = admission.ScriptWrite
	}
	state := s.conditions(activity.Obstacles())
	if state == 0 || run.client.class == classMaster {
		return nil
	}
	request := admission.Command{Spec: &cmd.Spec, Flags: cmd.Flags, Lacks: ^cmd.Flags}
	if run.wrote || run.flags&script.AllowOOM != 0 {
		request.Flags &^= command.DenyOOM
	}
	return request.DecideAs(state, activity).Err(s.conditionError)
}

// effectiveFlags returns the flags of cmd. For EXEC they include the flags of the queued commands; for
// scripts they depend on the script.
func (c *session) effectiveFlags(cmd *command.Command) command.Flags {
	if cmd.Name == "EXEC" && c.multi != nil {
		return cmd.Flags | c.multi.flags
	}
	if cmd.Script {
		return c.scriptFlags
	}
	return cmd.Flags
}

// missingFlags returns the flags that cmd lacks. For EXEC, they include those that any queued command
// lacks.
func (c *session) missingFlags(cmd *command.Command) command.Flags {
	if cmd.Name == "EXEC" && c.multi != nil {
		return ^cmd.Flags | c.multi.lacks
	}
	return ^c.effectiveFlags(cmd)
}

// accessesKeys reports whether a command may read or write keys.
func (c *session) accessesKeys(cmd *command.Command) bool {
	return cmd.Has(command.Write|command.ReadOnly) || cmd.Script || cmd.Name == "EXEC" && c.multi != nil && c.multi.keys
}

// subscribedOnly reports whether the session is in RESP2 subscriber mode, which allows only a few
// commands.
func (c *session) subscribedOnly() bool { return !c.out.RESP3 && c.subs.Count() > 0 }

// checkProtected enforces enable-debug-command and enable-module-command.
func (s *Server) checkProtected(c *session, cmd *command.Command) error {
	allowed, name := s.cfg.EnableDebugCommand, "DEBUG"
	if cmd.Parent != nil && cmd.Parent.Name == "MODULE" || cmd.Name == "MODULE" {
		allowed, name = s.cfg.EnableModuleCommand, "MODULE"
	}
	if allowed.Allowed(c.isLocal()) {
		return nil
	}
	return resp.Errorf("ERR %s command not allowed. If the enable-%s-command option is set to \"local\", you can run it from a local connection, otherwise you need to set this option in the configuration file, and then restart the server.", name, strings.ToLower(name))
}
