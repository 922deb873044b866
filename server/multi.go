package server

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/stuck"
)

// transaction holds the commands queued since MULTI.
type transaction struct {
	cmds      []queued
	bytes     int           // total argument size, for CLIENT LIST
	arguments int           // their number
	flags     command.Flags // union of the commands' flags
	lacks     command.Flags // flags that at least one command does not have
	keys      bool          // at least one command uses keys
	code      bool          // at least one command runs a script, a function or a module
	dirty     bool          // a command was rejected, so EXEC fails with EXECABORT

	selects bool // a SELECT is queued
	db      int  // database of the last queued SELECT

	arena argumentArena // empty unless the transaction is reused
}

// argumentArena holds copies of arguments in memory that never grows.
type argumentArena struct {
	args  [][]byte
	bytes []byte
}

// An arena has room for the writes that share one receipt.
const arenaArguments, arenaBytes = 4 << 10, 2 * maxSharedReceiptBytes

// copy is like [command.CopyArgs], which it calls if it has no room.
func (a *argumentArena) copy(args [][]byte) [][]byte {
	if len(args) > cap(a.args)-len(a.args) || argumentBytes(args) > cap(a.bytes)-len(a.bytes) {
		return command.CopyArgs(args)
	}
	for _, arg := range args {
		a.bytes = append(a.bytes, arg...)
		a.args = append(a.args, slices.Clip(a.bytes[len(a.bytes)-len(arg):]))
	}
	return slices.Clip(a.args[len(a.args)-len(args):])
}

// reset empties an executed transaction for reuse.
func (t *transaction) reset() {
	if clear(t.cmds); cap(t.cmds) > arenaArguments {
		t.cmds = nil
	}
	*t = transaction{cmds: t.cmds[:0], arena: argumentArena{slices.Grow(t.arena.args[:0], arenaArguments), slices.Grow(t.arena.bytes[:0], arenaBytes)}}
}

type queued struct {
	cmd  *command.Command
	args [][]byte
	// input is the buffer that holds args if the command is large; see large.go. Otherwise args is a copy.
	input []byte
}

// transactionCommands: https://redis.io/docs/latest/commands/?group=transactions
func (s *Server) transactionCommands() []command.Row {
	return []command.Row{
		{Name: "MULTI", Run: cmdMulti},
		{Name: "EXEC", Run: cmdExec},
		{Name: "DISCARD", Run: cmdDiscard},
		{Name: "WATCH", Run: cmdWatch},
		{Name: "UNWATCH", Run: cmdUnwatch},
	}
}

// memory estimates the size of the queued commands in bytes.
func (t *transaction) memory() int {
	if t == nil {
		return 0
	}
	return t.bytes + len(t.cmds)*queuedSize
}

// MULTI
func cmdMulti(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	if c.multi != nil {
		return resp.Errorf("ERR MULTI calls can not be nested")
	}
	if reused := &c.srv.reused; c.class == classMaster && reused.masterTransaction != nil {
		c.multi, reused.masterTransaction = reused.masterTransaction, nil
	} else {
		c.multi = &transaction{}
	}
	ctx.Out.Status("OK")
	return nil
}

// queue copies a command into the transaction. It closes the connection if the transaction exceeds
// client-query-buffer-limit.
func (c *session) queue(cmd *command.Command, args [][]byte) {
	if cmd.Name == "SELECT" {
		if db, err := c.ctx.Database(args[1]); err == nil {
			c.multi.selects, c.multi.db = true, db
		}
	}
	if input := c.ctx.Given; input != nil {
		c.multi.cmds = append(c.multi.cmds, queued{cmd, slices.Clone(args), input})
	} else {
		c.multi.cmds = append(c.multi.cmds, queued{cmd, c.multi.arena.copy(args), nil})
	}
	c.multi.arguments += len(args)
	for _, a := range args {
		c.multi.bytes += len(a)
	}
	flags := c.effectiveFlags(cmd)
	c.multi.flags |= flags
	c.multi.lacks |= ^flags
	c.multi.keys = c.multi.keys || c.accessesKeys(cmd)
	c.multi.code = c.multi.code || c.runsCode(cmd)
	c.out.Status("QUEUED")
	if limit := c.srv.cfg.ClientQueryBufferLimit; limit > 0 && int64(c.multi.memory()) > limit && c.class != classMaster {
		c.closeAfter(disconnect.QueryLimit)
	}
}

// runsCode reports whether cmd runs a script, a function or a module.
func (c *session) runsCode(cmd *command.Command) bool {
	return cmd.Script || cmd.Added != nil || c.multi != nil && c.multi.code && cmd.Name == "EXEC"
}

// DISCARD
func cmdDiscard(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	if c.multi == nil {
		return resp.Errorf("ERR DISCARD without MULTI")
	}
	c.srv.discard(c)
	ctx.Out.Status("OK")
	return nil
}

// discard drops the transaction and unwatches all keys.
func (s *Server) discard(c *session) {
	s.collector.Release(c.multi.memory())
	c.multi = nil
	s.watches.Reset(&c.watches)
}

// EXEC
func cmdExec(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	s := c.srv
	tx := c.multi
	if tx == nil {
		return resp.Errorf("ERR EXEC without MULTI")
	}
	changed := s.watches.Changed(&c.watches)
	c.execAccessedKeys = tx.keys || changed
	s.discard(c)
	if tx.dirty {
		return resp.ErrExecAbort
	}
	if changed {
		c.noteSilentFailure(ctx.Cmd, info.WatchConflict)
		ctx.Out.NullArray()
		return nil
	}
	mark := len(c.out.Buf)
	s.execAll(c, tx)
	if s.cluster != nil {
		s.cluster.Executed(ctx, mark)
	}
	if c.class == classMaster {
		tx.reset()
		s.reused.masterTransaction = tx
	}
	return nil
}

// execAll runs the queued commands. Their effects are propagated atomically.
func (s *Server) execAll(c *session, tx *transaction) {
	exec, args := c.ctx.Cmd, c.ctx.Args
	mark := len(c.out.Buf)
	c.out.Array(len(tx.cmds))
	c.dropSuppressedReply(exec, mark)
	c.inExec = true
	for _, q := range tx.cmds {
		err := c.checkACLInExec(q.cmd, q.args)
		if err == nil {
			err = c.checkReplyInExec(q.cmd)
		}
		mark = len(c.out.Buf)
		if err != nil {
			s.replyError(c, err)
		} else {
			s.stuck.tracker.Step(stuck.Call{Cmd: q.cmd, Args: q.args}, s.cmdMono)
			c.shareInput(q.input)
			s.call(c, q.cmd, q.args)
			c.shareInput(nil)
		}
		c.dropSuppressedReply(q.cmd, mark) // the command may have been CLIENT REPLY itself
	}
	c.inExec, c.execReplied = false, true
	c.ctx.Begin(exec, args)
	c.ctx.NoEffect()
}

// WATCH key [key ...]
func cmdWatch(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	if c.multi != nil {
		return resp.Errorf("ERR WATCH inside MULTI is not allowed")
	}
	for _, key := range ctx.Args[1:] {
		c.srv.watches.Add(&c.watches, ctx.DBIndex, key)
	}
	ctx.Out.Status("OK")
	return nil
}

// UNWATCH
func cmdUnwatch(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	c.srv.watches.Reset(&c.watches)
	ctx.Out.Status("OK")
	return nil
}
