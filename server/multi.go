package server

import (
	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// transaction is what a session has queued since MULTI.
type transaction struct {
	cmds  []queued
	bytes int           // of the arguments, for CLIENT LIST
	flags command.Flags // of all commands together
	lacks command.Flags // flags that at least one command does not have
	keys  bool          // at least one command uses keys
	code  bool          // at least one command runs a script, a function or a module
	dirty bool          // a command was refused: EXEC will answer EXECABORT

	selects bool // a SELECT is queued
	db      int  // the database of the last one
}

type queued struct {
	cmd  *command.Command
	args [][]byte
}

// watchedKey is one key a session watches.
type watchedKey struct {
	c       *session
	db      int
	key     string
	expired bool // had expired when WATCH ran, and is still stored: its deletion is no change
}

// watchers has the sessions that watch keys of one database, by key.
type watchers map[string]*ordered.Map[*session, *watchedKey]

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

// sessionOf is the session a server command runs for.
func sessionOf(ctx *command.Ctx) *session { return ctx.Session.(*session) }

// memory is about what a transaction holds until EXEC, in bytes.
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
	c.multi = &transaction{}
	ctx.Out.Status("OK")
	return nil
}

// queue copies a command into the transaction. One that holds more than a client may send
// at once ends the connection.
func (c *session) queue(cmd *command.Command, args [][]byte) {
	if cmd.Name == "SELECT" {
		if db, err := c.ctx.Database(args[1]); err == nil {
			c.multi.selects, c.multi.db = true, db
		}
	}
	c.multi.cmds = append(c.multi.cmds, queued{cmd, command.CopyArgs(args)})
	for _, a := range args {
		c.multi.bytes += len(a)
	}
	flags := c.effectiveFlags(cmd)
	c.multi.flags |= flags
	c.multi.lacks |= ^flags
	c.multi.keys = c.multi.keys || c.touches(cmd)
	c.multi.code = c.multi.code || c.runsCode(cmd)
	c.out.Status("QUEUED")
	if limit := c.srv.cfg.ClientQueryBufferLimit; limit > 0 && int64(c.multi.memory()) > limit && c.class != classMaster {
		c.closeAfter(byQueryLimit)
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

// discard forgets a transaction and what was watched for it.
func (s *Server) discard(c *session) {
	c.multi = nil
	s.unwatchAll(c)
}

// EXEC
func cmdExec(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	s := c.srv
	tx := c.multi
	if tx == nil {
		return resp.Errorf("ERR EXEC without MULTI")
	}
	changed := c.watchedChanged()
	c.execTouched = tx.keys || changed
	s.discard(c)
	if tx.dirty {
		return resp.ErrExecAbort
	}
	if changed {
		ctx.Out.NullArray()
		return nil
	}
	mark := len(c.out.Buf)
	s.execAll(c, tx)
	if s.cluster != nil {
		s.cluster.Executed(ctx, mark)
	}
	return nil
}

// execAll runs the queued commands. Their effects leave together.
func (s *Server) execAll(c *session, tx *transaction) {
	exec, args := c.ctx.Cmd, c.ctx.Args
	mark := len(c.out.Buf)
	c.out.Array(len(tx.cmds))
	c.dropUnwanted(exec, mark)
	c.inExec = true
	for _, q := range tx.cmds {
		mark = len(c.out.Buf)
		if err := c.refusalInExec(q.cmd, q.args); err != nil {
			s.replyError(c, err)
		} else {
			s.call(c, q.cmd, q.args)
		}
		c.dropUnwanted(q.cmd, mark) // the command may have been CLIENT REPLY itself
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
	if c.watchDirty {
		ctx.Out.Status("OK") // EXEC fails already
		return nil
	}
	for _, key := range ctx.Args[1:] {
		c.srv.watch(c, ctx.DBIndex, key)
	}
	ctx.Out.Status("OK")
	return nil
}

func (s *Server) watch(c *session, db int, key []byte) {
	if s.watched[db] == nil {
		s.watched[db] = make(watchers)
	}
	who := s.watched[db][string(key)]
	if who == nil {
		who = new(ordered.Map[*session, *watchedKey])
		s.watched[db][string(key)] = who
	}
	if who.Has(c) {
		return
	}
	w := &watchedKey{c: c, db: db, key: string(key), expired: s.expiredAlready(db, key)}
	who.Set(c, w)
	c.watches = append(c.watches, w)
	c.watchedBytes += len(key)
}

// expiredAlready reports whether a key is still stored though its time has come.
func (s *Server) expiredAlready(db int, key []byte) bool {
	e, there := s.space.DB(db).Stored(key)
	return there && e.Expired()
}

// UNWATCH
func cmdUnwatch(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	c.srv.unwatchAll(c)
	ctx.Out.Status("OK")
	return nil
}

// unwatchAll forgets what a session watches, and that any of it changed.
func (s *Server) unwatchAll(c *session) {
	c.forgetWatches()
	c.watchDirty = false
}

func (c *session) forgetWatches() {
	for _, w := range c.watches {
		c.watchedBytes -= len(w.key)
		keys := c.srv.watched[w.db]
		if who := keys[w.key]; who.Delete(c) && who.Len() == 0 {
			delete(keys, w.key)
		}
	}
	c.watches = nil
}

// spoil makes the session's EXEC fail. Nothing it watches matters any more until then.
func (c *session) spoil() {
	c.watchDirty = true
	c.forgetWatches()
}

// touchExpired is Touch for a key that is deleted next because its time has come.
func (s *Server) touchExpired(db int, key []byte) {
	if s.indexes.On() {
		s.indexes.Touch(db, key)
	}
	if s.caches.sessions > 0 {
		s.changed(key, nil)
	}
	if len(s.keyWaits.keys[db]) > 0 {
		s.signalGone(db, key)
	}
	if who := s.watched[db][string(key)]; who != nil {
		for _, w := range who.All() {
			w.touch(false)
		}
	}
}

// touch notes a change, unless it is the deletion of a key that had expired before it was
// watched.
func (w *watchedKey) touch(there bool) {
	if w.expired && !there {
		w.expired = false
		return
	}
	w.c.spoil()
}

// touchAll tells the watchers of a database that its data is about to give way to that
// of next, or to nothing with nil (FLUSHDB, SWAPDB, a replica's new data set).
func (s *Server) touchAll(db int, next *keyspace.DB) {
	for key, who := range s.watched[db] {
		_, was := s.space.DB(db).Stored([]byte(key))
		var e keyspace.Entry
		is := false
		if next != nil {
			e, is = next.Stored([]byte(key))
		}
		for _, w := range who.All() {
			w.exchanged(was, is, is && e.Expired())
		}
	}
}

// exchanged notes that another data set takes the place of the one with the watched key. was and
// is say whether the key is stored in the old and in the new one; expired, that it has expired in
// the new one. A key that had already expired counts as missing.
func (w *watchedKey) exchanged(was, is, expired bool) {
	if is && !expired || was && !w.expired {
		w.c.spoil()
		return
	}
	w.expired = is
}

// watchedChanged reports whether a watched key changed or expired since WATCH.
func (c *session) watchedChanged() bool {
	if c.watchDirty {
		return true
	}
	for _, w := range c.watches {
		if !w.expired && c.srv.expiredAlready(w.db, []byte(w.key)) {
			return true
		}
	}
	return false
}
