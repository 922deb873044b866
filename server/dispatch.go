package server

import (
	"errors"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/node"
)

// run executes one command of a session, or refuses it, or queues it in a
// transaction, or leaves it for when a pause ends.
func (c *session) run(args [][]byte) {
	s := c.srv
	if s.evictSessions(); c.closed {
		return
	}
	cmd, err := s.find(c, args)
	if cmd == nil && resp.IsHTTP(args[0]) {
		s.dropHTTP(c)
		return
	}
	c.lastCmd = cmd
	if err == nil {
		if cmd.Script {
			c.scriptFlags = s.code.Flags(cmd, args)
		}
		err = s.refusal(c, cmd, args)
	}
	if c == s.master && s.haltsStream(cmd, args, err) {
		return
	}
	c.runOnce(cmd, args, err)
	if len(s.keyWaits.ready) > 0 && c.class != classMaster { // see streamed
		s.serveReady()
	}
}

// runOnce does what run promises with a command that was found, or, with err, why it
// may not run.
func (c *session) runOnce(cmd *command.Command, args [][]byte, err error) {
	s := c.srv
	c.borrowOutput()
	mark := len(c.out.Buf)
	switch {
	case err == node.ErrHeld:
		c.waitForSlot()
		return
	case err == errHoldWrite:
		c.awaitUnpause()
		return
	case err == errStaleWriter:
		c.dropStaleWriter()
		return
	case err != nil:
		c.payload = nil
		s.reject(c, cmd, err)
		c.noteSkipped(cmd, args, err)
	case s.pausedFor(c, cmd) && !s.passes(c, cmd, args):
		c.awaitUnpause()
		return
	case cmd.Has(command.NoAuth) && c.mustWait(cmd, args):
		return
	case c.multi != nil && !runsInMulti(cmd):
		c.queue(cmd, args)
	case c.readsAside(cmd, args):
		return
	case c.runsCode(cmd) && s.code.AwaitModules(&c.ctx, cmd, args):
	default:
		s.running = c
		s.call(c, cmd, args)
		s.running, c.ctx.Payload = nil, nil
		if s.indexes.Behind() {
			s.followWrite(c)
		} else if changesGraph(cmd) && !s.hasTimeToIndex() {
			c.yield()
		}
		wrote := s.flushEffects()
		if wrote {
			c.written.At = s.repl.Stream().Offset()
		}
		c.written.Inserted = s.aof.Inserted
		if s.noLoss.leads {
			s.noLoss.executed(c, cmd, wrote)
		}
	}
	if c.waits() {
		c.addAside()
		if len(c.out.Buf) == 0 {
			c.releaseOutput()
		}
		return // the reply comes later
	}
	c.afterReply(cmd, mark)
}

// afterReply applies CLIENT REPLY, drops what nobody reads (replies to a master), and
// lets the pushes follow that the command brought its own session.
func (c *session) afterReply(cmd *command.Command, mark int) {
	if !c.execReplied {
		c.dropUnwanted(cmd, mark)
	}
	c.execReplied = false
	c.addAside()
	c.checkHardLimit()
	if c.tracks.Caching && c.multi == nil && !(cmd != nil && strings.HasPrefix(cmd.Full, "client|")) {
		c.tracks.Caching = false // it was about this command, or transaction
	}
	if c.cluster.Asking && c.multi == nil && (cmd == nil || cmd.Name != "ASKING") {
		c.cluster.Asking = false // it was about this command, or transaction
	}
	c.said.Reply = c.said.Reply.Next()
}

// wantsNoReply reports whether CLIENT REPLY says so.
func (c *session) wantsNoReply() bool { return c.said.Reply.Silent() }

// dropUnwanted takes back what was written since mark where no reply is wanted.
func (c *session) dropUnwanted(cmd *command.Command, mark int) {
	silent := c.wantsNoReply() && !repliesByPush(cmd)
	if silent || c.class == classMaster {
		c.out.Buf = c.out.Buf[:min(mark, len(c.out.Buf))]
	}
	if c.class == classReplica && len(c.out.Buf) > mark {
		c.close(byTalking) // the reply would be in the middle of the replication stream
	}
}

// addAside lets the pushes follow that had to wait for the reply.
func (c *session) addAside() {
	if len(c.aside) > 0 {
		c.out.Buf = append(c.out.Buf, c.aside...)
		c.aside = nil
	}
}

// repliesByPush names the commands whose replies are pushes, which CLIENT REPLY OFF
// lets through.
func repliesByPush(cmd *command.Command) bool {
	return cmd != nil && cmd.Has(command.PubSub) && strings.HasSuffix(cmd.Name, "SUBSCRIBE")
}

// dropHTTP ends a session that speaks HTTP: see [resp.IsHTTP].
func (s *Server) dropHTTP(c *session) {
	if now := s.loop.Mono(); s.httpWarnedAt == 0 || now-s.httpWarnedAt >= resp.HTTPWarningPeriod {
		s.httpWarnedAt = now
		s.log.Warn().Msgf(resp.HTTPWarning, c.addr())
	}
	c.close(byHTTP)
}

// find is the command args name, or the error Redis gives for them.
func (s *Server) find(c *session, args [][]byte) (*command.Command, error) {
	cmd := c.lookup(args[0])
	if cmd == nil {
		return nil, resp.UnknownCommand(args)
	}
	return cmd.For(args)
}

// lookup finds a command by its first word; most clients repeat what they sent last.
func (c *session) lookup(word []byte) *command.Command {
	if c.lastFound != nil && !c.lastFound.Gone && string(word) == string(c.lastWord) {
		return c.lastFound
	}
	cmd := c.srv.table.Lookup(word)
	if cmd != nil {
		c.lastWord, c.lastFound = append(c.lastWord[:0], word...), cmd
	}
	return cmd
}

// effectiveFlags are a command's own, or, for EXEC, those of all it will run too.
func (c *session) effectiveFlags(cmd *command.Command) command.Flags {
	if cmd.Name == "EXEC" && c.multi != nil {
		return cmd.Flags | c.multi.flags
	}
	if cmd.Script {
		return c.scriptFlags
	}
	return cmd.Flags
}

// lackedFlags are the flags that the command does not have; for EXEC, those that at least one of
// its commands does not have.
func (c *session) lackedFlags(cmd *command.Command) command.Flags {
	if cmd.Name == "EXEC" && c.multi != nil {
		return ^cmd.Flags | c.multi.lacks
	}
	return ^c.effectiveFlags(cmd)
}

// denied is the set of flags with which a command may be refused: commands without any of them
// pass on the first line of refusal.
const denied = command.Write | command.MayReplicate | command.NoMulti

// refusal is why a command may not run now; nil when it may. The order is Redis's:
// clients depend on which error wins.
func (s *Server) refusal(c *session, cmd *command.Command, args [][]byte) error {
	if cmd.Has(command.Protected) && c.class != classMaster && !c.receivesOwn(cmd) {
		if err := s.refusalOfProtected(c, cmd); err != nil {
			return err
		}
	}
	if !c.authenticated && !cmd.Has(command.NoAuth) && !c.mayAct() {
		s.stats.refusedFrom = c.source()
		return resp.ErrNoAuth
	}
	if c.limited() {
		if err := c.refusalOfUser(cmd, args); err != nil {
			return err
		}
	}
	if s.cluster != nil && !s.cluster.Serves(cmd, args) {
		if err := s.redirect(c, cmd, args); err != nil {
			return err
		}
	}
	if c.said.Redirect || c.staleWriter || s.demotion.holding {
		if err := s.refusalOfFormerMaster(c, cmd); err != nil {
			return err
		}
	}
	flags := c.effectiveFlags(cmd)
	if s.cfg.MaxMemory > 0 && !(c.multi != nil && cmd.Has(command.NoMulti)) {
		if err := s.refusalForMemory(c, cmd, flags); err != nil {
			return err
		}
	}
	if flags&denied == 0 && s.plain() && !c.subscribedOnly() && !c.onlyListens() {
		return nil
	}
	if c.class == classMaster {
		return nil
	}
	if s.noLoss.closed && c.touches(cmd) {
		return s.noLoss.refusal(c, flags)
	}
	if c.multi != nil && cmd.Has(command.NoMulti) {
		return resp.Errorf("ERR Command not allowed inside a transaction")
	}
	if s.gate.refuses && flags&(command.Write|command.MayReplicate) != 0 && !s.passes(c, cmd, args) {
		return errGated
	}
	if err := s.refusalOfWrite(flags); err != nil {
		return err
	}
	if s.save.failedAndStops() && cmd.Name == "PING" && !s.isReplica() {
		return s.save.stops // health checks must notice
	}
	if c.subscribedOnly() && !cmd.RunsSubscribed() {
		return resp.Errorf("ERR Can't execute '%s': only (P|S)SUBSCRIBE / (P|S)UNSUBSCRIBE / PING / QUIT / RESET are allowed in this context", cmd.Full)
	}
	if err := s.refusalByState(c.lackedFlags(cmd)); err != nil {
		return err
	}
	if c.onlyListens() && flags&(command.Write|command.ReadOnly|command.MayReplicate) != 0 {
		return resp.Errorf("ERR Replica can't interact with the keyspace")
	}
	return nil
}

// refusalOfWrite is why a command that changes data may not run.
func (s *Server) refusalOfWrite(flags command.Flags) error {
	if flags&(command.Write|command.MayReplicate) == 0 {
		return nil
	}
	if !s.isReplica() {
		if s.save.failedAndStops() && flags&command.Write != 0 {
			return s.save.stops
		}
		if flags&command.Write != 0 && !s.enoughReplicas() {
			return resp.ErrNoReplicas
		}
		return nil
	}
	if (s.cfg.ReplicaReadOnly || s.repl.Keeping()) && flags&command.Write != 0 {
		return resp.ErrReadOnly
	}
	return nil
}

// refusalByState is why what lacks these flags does not run while data is loaded or
// stale.
func (s *Server) refusalByState(lacks command.Flags) error {
	if s.masterDownAndStrict() && lacks&command.Stale != 0 {
		return resp.ErrMasterDown
	}
	if s.loading != nil && s.loading.refuses(lacks) {
		return resp.ErrLoading
	}
	if s.scripts.busy.on && lacks&command.AllowBusy != 0 {
		return s.errBusy()
	}
	return nil
}

// refusalOfProtected applies enable-debug-command and enable-module-command.
func (s *Server) refusalOfProtected(c *session, cmd *command.Command) error {
	allowed, name := s.cfg.EnableDebugCommand, "DEBUG"
	if cmd.Parent != nil && cmd.Parent.Name == "MODULE" || cmd.Name == "MODULE" {
		allowed, name = s.cfg.EnableModuleCommand, "MODULE"
	}
	if allowed.Allowed(c.isLocal()) {
		return nil
	}
	return resp.Errorf("ERR %s command not allowed. If the enable-%s-command option is set to \"local\", you can run it from a local connection, otherwise you need to set this option in the configuration file, and then restart the server.", name, strings.ToLower(name))
}

// plain reports that no state of the server forbids anything: the common case.
func (s *Server) plain() bool {
	return s.loading == nil && !s.noLoss.closed && !s.scripts.busy.on && !s.save.failedAndStops() && (s.cfg.ReplicaServeStale || !s.masterDownAndStrict())
}

// subscribedOnly reports whether only the commands of a RESP2 subscriber may run.
func (c *session) subscribedOnly() bool { return !c.out.RESP3 && c.subs.Count() > 0 }

// onlyListens reports whether the session is a replica or in MONITOR: it only receives, and may not
// use keys.
func (c *session) onlyListens() bool { return c.monitor || c.class == classReplica }

// runsInMulti names the commands a transaction does not queue.
func runsInMulti(cmd *command.Command) bool {
	switch cmd.Name {
	case "EXEC", "DISCARD", "MULTI", "WATCH", "QUIT", "RESET":
		return true
	}
	return false
}

// reject answers a command that does not run, and spoils an open transaction.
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
	case c.multi != nil && c.class != classMaster: // our master has executed its transaction already
		c.multi.dirty = true
	}
	s.replyError(c, err)
}

// replyError writes err. One that is not meant for clients is logged and answered
// as internal.
func (s *Server) replyError(c *session, err error) {
	var re *resp.Error
	if errors.Is(err, keyspace.ErrFull) {
		re = resp.ErrOOM
	} else if !errors.As(err, &re) {
		if errors.As(err, new(*rdb.Fault)) {
			s.scripts.faults++
		}
		s.log.Error().Err(err).Str("client", c.addr()).Msg("command failed unexpectedly")
		re = resp.ErrInternal
	}
	c.out.Error(re.Error())
	s.stats.errorReply(re.Prefix())
	if c.receives() {
		c.cluster.Receives.Fail(re)
	}
}

// call runs a command for a client, a script, a transaction or a master. An append-only file that is
// loaded runs its commands without it, since nobody has to hear of their effects.
func (s *Server) call(c *session, cmd *command.Command, args [][]byte) {
	ctx, start := &c.ctx, s.cmdMono
	ctx.Begin(cmd, args)
	ctx.Now = s.callTime()
	ctx.Scratch = s.scratch[:0]
	ctx.Obey = c.class == classMaster || c.receives()
	s.effects.enter()
	mark := len(c.out.Buf)
	if err := c.contain(cmd, cmd.Run); err != nil {
		c.out.Buf = c.out.Buf[:min(mark, len(c.out.Buf))]
		s.replyError(c, err)
		c.noteSkipped(cmd, args, err)
		cmd.Stats.Failed++
	}
	if n := ctx.Dirty(); n > 0 {
		s.dirty += n
		if s.foreign != nil {
			s.checkForeign(cmd)
		}
		if ctx.Effects() == 0 {
			s.Effect(ctx.DBIndex, args...)
		}
	}
	s.effects.leave()
	if s.caches.sessions > 0 && cmd.Has(command.ReadOnly) {
		s.remember(c, cmd, args)
	}
	s.keepScratch(ctx)
	s.afterCall(c, cmd, args, start, len(c.out.Buf)-mark)
}

// scratchKept is how large the memory lent to commands may be between them, in bytes.
const scratchKept = 1 << 20

// keepScratch takes back what was lent to a command. EXEC finds that its commands
// gave it back.
func (s *Server) keepScratch(ctx *command.Ctx) {
	if ctx.Scratch != nil && cap(ctx.Scratch) <= scratchKept {
		s.scratch = ctx.Scratch
	} else {
		s.collector.Drop(cap(ctx.Scratch))
	}
	ctx.Scratch = nil
}

// callTime is the time a command sees: in a transaction or the master's stream,
// one for all.
func (s *Server) callTime() int64 {
	if s.effects.depth > 0 {
		return s.execNow
	}
	now := s.nowMS()
	s.space.SetNow(now)
	s.execNow, s.execMicros = now, 0
	return now
}

// afterCall counts the command, and notes it in the slow log if it took long.
func (s *Server) afterCall(c *session, cmd *command.Command, args [][]byte, start time.Duration, replyBytes int) {
	end := s.loop.Mono()
	took := end - start
	s.cmdMono = end
	if s.effects.depth == 0 { // EXEC is counted with its commands
		s.stats.commandTime += took
	}
	if len(s.monitors) > 0 && c.again == nil {
		s.feedMonitors(c, cmd, args)
	}
	if c.again != nil {
		took += c.again.spent
	}
	if c.waits() {
		c.blocked.spent = took
		return // counted when it is answered
	}
	s.account(c, cmd, args, took, replyBytes)
}
