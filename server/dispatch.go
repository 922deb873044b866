package server

import (
	"errors"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/beats"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/slowlane"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/node"
	"github.com/vedette-ha/vedette/server/slow"
)

// run dispatches one command. The command is executed, rejected, queued in a transaction, or postponed
// until a pause ends.
func (c *session) run(args [][]byte) {
	s := c.srv
	if s.evictSessions(); c.closed {
		return
	}
	cmd, err := c.commands.find(s.table, args)
	if cmd == nil && resp.IsHTTP(args[0]) {
		s.dropHTTP(c)
		return
	}
	if beats.IsRequest(args) && c.maySubscribe() {
		c.subscribeToHeartbeats()
		return
	}
	c.lastCmd, c.pastLogin = cmd, c.pastLogin || cmd == nil || cmd.Name != "AUTH"
	if c.reserved && c.refusesCommand(cmd, args, err) {
		return
	}
	if err == nil {
		if cmd.Script {
			c.scriptFlags = s.code.Flags(cmd, args)
		}
		err = c.admit(cmd, args, false)
	}
	if c == s.master && err != errPostponed && s.haltsStream(cmd, args, err) {
		return
	}
	if err == errThrottled || err == errAwaitsIndexes {
		c.awaitTurn(err == errAwaitsIndexes)
		return
	}
	if s.sched.slow.Active() && err == nil && c.awaitsSlowTurn(cmd, args) {
		return
	}
	c.runOnce(cmd, args, err)
	// For the master link, session.streamed serves the blocked clients instead.
	if c.class != classMaster {
		s.keyWaits.Serve()
	}
}

// runOnce dispatches a command after lookup and checks. err is the result of those checks.
func (c *session) runOnce(cmd *command.Command, args [][]byte, err error) {
	s := c.srv
	mark, from := c.startReply(), c.outputPosition()
	switch {
	case err == node.ErrHeld:
		c.postpone(&s.postponed.bySlot)
		return
	case err == errPostponed:
		c.postpone(&s.postponed.byPause)
		return
	case err == errAwaitsSentinels:
		c.postpone(&s.postponed.bySentinels)
		return
	case err == errStaleWriter:
		c.dropStaleWriter()
		return
	case err != nil:
		c.payload = nil
		c.noteRejection(cmd, args, err)
		s.reject(c, cmd, err)
		c.recordSkipped(cmd, args, err)
		if cmd == nil && resp.Is(args[0], "CLIENT") { // libraries try new subcommands when they connect
			c.noteIndependentReply(from, 0)
		}
	case cmd.Has(command.NoAuth) && c.throttleAuth(cmd, args):
		return
	case c.multi != nil && !runsInMulti(cmd):
		c.queue(cmd, args)
		c.noteIndependentReply(from, 0)
	case c.parsesInBackground(cmd, args):
		return
	case c.runsCode(cmd) && s.code.AwaitModules(&c.ctx, cmd, args):
	default:
		s.running = c
		deferFlush, start, changes := false, s.cmdMono, s.beginWrite()
		if c.resumable == nil {
			s.call(c, cmd, args)
		} else {
			deferFlush = s.callResumable(c, cmd, args, mark)
		}
		s.running, c.ctx.Payload = nil, nil
		c.noteWrite(cmd, changes)
		c.paceIndexing(cmd)
		wrote := !deferFlush && s.flushEffects()
		if wrote {
			c.written.At = s.repl.Stream().Offset()
		}
		c.written.Inserted = s.aof.Inserted
		if kind := requestKind(cmd, wrote); !c.control && s.requests.Count(kind) {
			c.timeRequest(kind, start)
		}
		if s.noLoss.IsMaster() {
			c.noteKeyAccess(cmd, wrote)
		}
		if s.changes.table != nil && !wrote {
			c.noteReply(cmd, from)
		}
	}
	if c.awaitsReply() {
		c.appendPendingPushes()
		if len(c.out.Buf) == 0 {
			c.releaseOutput()
		}
		return // the reply comes later
	}
	c.afterReply(cmd, mark)
}

// paceIndexing keeps c from writing faster than the search indexes can follow.
func (c *session) paceIndexing(cmd *command.Command) {
	if s := c.srv; s.indexes.Behind() {
		s.indexWrite(c)
	} else if changesGraph(cmd) && !s.hasTimeToIndex() {
		c.yield()
	}
}

// afterReply applies CLIENT REPLY, drops replies to the master, and appends the push messages that the
// command generated for its own session.
func (c *session) afterReply(cmd *command.Command, mark int) {
	if !c.execReplied {
		c.dropSuppressedReply(cmd, mark)
	}
	c.execReplied = false
	if c.resumable != nil {
		c.logReply(mark)
		c.resumable.EndRequest()
	}
	c.appendPendingPushes()
	c.checkHardLimit()
	if c.tracks.Caching && c.multi == nil && !(cmd != nil && strings.HasPrefix(cmd.Full, "client|")) {
		c.tracks.Caching = false // applies to one command or transaction only
	}
	if c.cluster.Asking && c.multi == nil && (cmd == nil || cmd.Name != "ASKING") {
		c.cluster.Asking = false // applies to one command or transaction only
	}
	c.attrs.Reply = c.attrs.Reply.Next()
}

// wantsNoReply reports whether CLIENT REPLY suppresses the current reply.
func (c *session) wantsNoReply() bool { return c.attrs.Reply.Silent() }

// dropSuppressedReply truncates the output to mark if the session must not get a reply.
func (c *session) dropSuppressedReply(cmd *command.Command, mark int) {
	silent := c.wantsNoReply() && !repliesByPush(cmd)
	if silent || c.class == classMaster {
		c.out.Buf = c.out.Buf[:min(mark, len(c.out.Buf))]
	}
	if c.class == classReplica && len(c.out.Buf) > mark {
		c.close(disconnect.ReplicaReply) // the reply would corrupt the replication stream
	}
}

// appendPendingPushes appends the push messages that were deferred until after the reply.
func (c *session) appendPendingPushes() {
	if len(c.pendingPushes) > 0 {
		c.out.Buf = append(c.out.Buf, c.pendingPushes...)
		c.pendingPushes = nil
	}
}

// repliesByPush reports whether cmd replies with push messages, which CLIENT REPLY OFF does not
// suppress.
func repliesByPush(cmd *command.Command) bool {
	return cmd != nil && cmd.Has(command.PubSub) && strings.HasSuffix(cmd.Name, "SUBSCRIBE")
}

// commandCache finds commands by name. It remembers the last one, because most clients repeat it.
type commandCache struct {
	name  []byte
	found *command.Command
}

func (c *commandCache) lookup(table *command.Table, name []byte) *command.Command {
	if c.found != nil && !c.found.Gone && string(name) == string(c.name) {
		return c.found
	}
	cmd := table.Lookup(name)
	if cmd != nil {
		c.name, c.found = append(c.name[:0], name...), cmd
	}
	return cmd
}

// find returns the command or subcommand named by args, or the same error as Redis.
func (c *commandCache) find(table *command.Table, args [][]byte) (*command.Command, error) {
	cmd := c.lookup(table, args[0])
	if cmd == nil {
		return nil, resp.UnknownCommand(args)
	}
	return cmd.For(args)
}

// runsInMulti reports whether cmd runs immediately inside MULTI instead of being queued.
func runsInMulti(cmd *command.Command) bool {
	switch cmd.Name {
	case "EXEC", "DISCARD", "MULTI", "WATCH", "QUIT", "RESET":
		return true
	}
	return false
}

// reject replies with err instead of running the command, and marks any open transaction as failed.
func (s *Server) reject(c *session, cmd *command.Command, err error) {
	if cmd != nil {
		cmd.Stats.Rejected++
	}
	switch {
	case cmd != nil && cmd.Name == "EXEC":
		if s.discard(c); node.IsRedirection(err) || isRedirect(err) {
			break
		}
		err = resp.Errorf("EXECABORT Transaction discarded because of: %s", strings.TrimPrefix(err.Error(), "ERR "))
	// Never abort a transaction from the master, which has already committed it.
	case c.multi != nil && c.class != classMaster:
		c.multi.dirty = true
	}
	s.writeError(c, err)
}

// writeError writes err as an error reply, and returns that. Unexpected errors are logged, and the client gets
// a generic internal error.
func (s *Server) writeError(c *session, err error) *resp.Error {
	var re *resp.Error
	if errors.Is(err, keyspace.ErrFull) {
		re = resp.ErrOOM
	} else if !errors.As(err, &re) {
		if errors.As(err, new(*rdb.Fault)) {
			s.scripts.faults++
		}
		s.log.Error().Err(err).Str("client", c.Addr()).Msg("command failed unexpectedly")
		re = resp.ErrInternal
	}
	c.out.Error(re.Error())
	s.stats.ErrorReply(re.Prefix())
	c.countError()
	if c.isMigrationSource() {
		c.cluster.Receives.Fail(re)
	}
	return re
}

// call executes a command for a client, script, transaction or master. AOF replay bypasses it, because
// replayed commands are not propagated.
func (s *Server) call(c *session, cmd *command.Command, args [][]byte) {
	ctx, start := &c.ctx, s.cmdMono
	ctx.Begin(cmd, args)
	ctx.Now = s.callTime()
	ctx.Scratch = s.scratch[:0]
	ctx.Obey = c.replaysWrites()
	tracked := false
	if s.effects.depth == 0 {
		s.heartbeats.vitals.SetCommand(&cmd.Full)
		tracked = c.trackRequest(cmd, args)
	}
	if s.changes.table != nil {
		s.beginCall(c, cmd)
	}
	s.effects.enter()
	mark, outputStart := len(c.out.Buf), c.outputEnd()
	if err := c.contain(cmd, cmd.Run); err != nil {
		c.out.Buf = c.out.Buf[:min(mark, len(c.out.Buf))]
		s.replyError(c, err)
		c.recordSkipped(cmd, args, err)
		cmd.Stats.Failed++
	}
	if n := ctx.Dirty(); n > 0 {
		s.snap.Changes += n
		s.compat.Wrote(ctx, cmd, args)
		if ctx.Effects() == 0 {
			s.Effect(ctx.DBIndex, args...)
		}
	}
	s.effects.leave()
	if tracked {
		s.stuck.tracker.End()
	}
	if s.tracker.Clients() > 0 && cmd.Has(command.ReadOnly) {
		s.tracker.Read(c.client(), c.client().id, cmd, args)
	}
	s.reclaimScratch(ctx)
	s.afterCall(c, cmd, args, start, c.outputEnd()-outputStart)
}

// maxRetainedScratch is the largest scratch buffer kept between commands, in bytes.
const maxRetainedScratch = 1 << 20

// reclaimScratch takes the scratch buffer back from a command. After EXEC, ctx.Scratch is nil because
// the queued commands already returned it.
func (s *Server) reclaimScratch(ctx *command.Ctx) {
	if ctx.Scratch != nil && cap(ctx.Scratch) <= maxRetainedScratch {
		s.scratch = ctx.Scratch
	} else {
		s.collector.Drop(cap(ctx.Scratch))
	}
	ctx.Scratch = nil
}

// callTime returns the Unix time in ms that a command sees. Nested calls, as in a transaction or
// script, share the outer command's time.
func (s *Server) callTime() int64 {
	if s.effects.depth > 0 {
		return s.execNow
	}
	now := s.nowMS()
	s.space.SetNow(now)
	s.execNow = now
	return now
}

// afterCall measures the command's duration, feeds MONITOR clients and updates the statistics.
func (s *Server) afterCall(c *session, cmd *command.Command, args [][]byte, start time.Duration, replyBytes int) {
	end := s.loop.Mono()
	took := end - start
	s.cmdMono = end
	if replyBytes > minWindow {
		c.noteLargeReply(cmd, args, replyBytes)
	}
	if s.effects.depth == 0 { // EXEC's duration already includes its commands
		s.stats.CommandTime += took
		if took >= slowlane.Threshold || s.sched.slow.Active() {
			c.noteDuration(cmd, args, took)
		}
		if took >= slow.BlameThreshold {
			s.stats.Stalls.Spent(info.StallCommand, cmd.Full, took, cmd.Has(command.Admin))
		}
	}
	if len(s.monitors) > 0 && c.retrying == nil {
		s.feedMonitors(c, cmd, args)
	}
	if c.retrying != nil {
		took += c.retrying.spent
	}
	if c.awaitsReply() {
		c.blocked.spent = took
		return // recorded when the command unblocks
	}
	s.account(c, cmd, args, took, replyBytes)
}
