package server

import (
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/indexes"
)

// dataCommands returns TIME and the commands that operate on whole databases.
func (s *Server) dataCommands() []command.Row {
	return []command.Row{
		{Name: "FLUSHDB", Run: s.cmdFlushDB},
		{Name: "FLUSHALL", Run: s.cmdFlushAll},
		{Name: "SWAPDB", Run: s.notInCluster("ERR SWAPDB is not allowed in cluster mode", s.cmdSwapDB)},
		{Name: "TIME", Run: s.cmdTime},
	}
}

// flushMode parses the ASYNC or SYNC option.
func flushMode(ctx *command.Ctx) (async bool, err error) {
	switch {
	case len(ctx.Args) == 1:
		return ctx.Opt.LazyUserFlush, nil
	case len(ctx.Args) == 2 && resp.Is(ctx.Args[1], "SYNC"):
		return false, nil
	case len(ctx.Args) == 2 && resp.Is(ctx.Args[1], "ASYNC"):
		return true, nil
	}
	return false, resp.ErrSyntax
}

// FLUSHDB [ASYNC | SYNC]
func (s *Server) cmdFlushDB(ctx *command.Ctx) error {
	async, err := flushMode(ctx)
	if err != nil {
		return err
	}
	s.watches.Replacing(ctx.DBIndex, nil)
	s.indexes.Clear()
	s.logFlush(ctx, s.space.DB(ctx.DBIndex).Len())
	ctx.AddDirty(s.space.Flush(ctx.DBIndex, async))
	s.tracker.InvalidateAll()
	s.keyWaits.SignalAll(ctx.DBIndex)
	propagateFlush(ctx) // even if empty: replicas may still have keys that expired here
	ctx.Out.Status("OK")
	return nil
}

// FLUSHALL [ASYNC | SYNC]
func (s *Server) cmdFlushAll(ctx *command.Ctx) error {
	async, err := flushMode(ctx)
	if err != nil {
		return err
	}
	s.logFlush(ctx, s.keyCount())
	s.deleteAll(async)
	propagateFlush(ctx)
	s.missing.Accepted()
	if !s.loads.Active() {
		s.snap.SaveFlushed()
	}
	ctx.Out.Status("OK")
	return nil
}

// logFlush logs a client's FLUSHALL or FLUSHDB, which removes the given number of keys.
func (s *Server) logFlush(ctx *command.Ctx, keys int) {
	c := sessionOf(ctx).client()
	if c.class == classMaster {
		return
	}
	if keys > 0 {
		e := c.example()
		e.Command = ctx.Cmd.Full
		s.signals.Record(info.SignalFlush, info.SignalProbe, e)
		s.requests.misses.Flushed(e)
	}
	s.changeLog.Flushed(c, ctx, keys)
}

// recordRemovals makes the commands that remove scripts, function libraries or search indexes record a change.
func (s *Server) recordRemovals(families [][]command.Row) [][]command.Row {
	removes := map[string]string{"SCRIPT FLUSH": "all cached scripts", "FUNCTION FLUSH": "all function libraries", "FUNCTION DELETE": "a function library",
		"FT.DROPINDEX": "a search index", "FT.DROP": "a search index", "FT.ALIASDEL": "an alias of a search index"}
	for _, rows := range families {
		for i, row := range rows {
			if what := removes[row.Name]; what != "" {
				rows[i].Run = func(ctx *command.Ctx) error {
					err := row.Run(ctx)
					if err == nil && !ctx.Obey {
						s.changeLog.Record(sessionOf(ctx), info.ChangeFlush, row.Name+" removed "+what)
					}
					return err
				}
			}
		}
	}
	return families
}

// deleteAll empties all databases. The caller is responsible for propagation.
func (s *Server) deleteAll(async bool) {
	for i := range s.space.Databases() {
		s.watches.Replacing(i, nil)
	}
	s.indexes.Clear()
	s.snap.AbortSave()
	s.snap.Changes += s.space.FlushAll(async)
	s.tracker.InvalidateAll()
	for i := range s.space.Databases() {
		s.keyWaits.SignalAll(i)
	}
}

// SWAPDB index1 index2
func (s *Server) cmdSwapDB(ctx *command.Ctx) error {
	a, ok := parseInt32(ctx.Args[1])
	if !ok {
		return resp.Errorf("ERR invalid first DB index")
	}
	b, ok := parseInt32(ctx.Args[2])
	if !ok {
		return resp.Errorf("ERR invalid second DB index")
	}
	if n := int64(s.space.Databases()); a < 0 || a >= n || b < 0 || b >= n {
		return resp.ErrDBIndex
	}
	if a != b {
		s.swapDB(int(a), int(b))
	}
	ctx.AddDirty(1)
	ctx.Effect(ctx.Args...)
	ctx.Out.Status("OK")
	return nil
}

func parseInt32(arg []byte) (int64, bool) {
	v, ok := resp.ParseInt(arg)
	return v, ok && v == int64(int32(v))
}

func (s *Server) swapDB(a, b int) {
	s.watches.Replacing(a, s.space.DB(b))
	s.watches.Replacing(b, s.space.DB(a))
	s.space.SwapDB(a, b)
	s.tracker.InvalidateAll()
	s.keyWaits.SignalAll(a)
	s.keyWaits.SignalAll(b)
	if a == indexes.DB || b == indexes.DB {
		s.indexes.Rescan()
	}
}

// TIME
//
// As in Redis 7.0, it advances during a script or transaction, which may wait for that. Expiry does not.
func (s *Server) cmdTime(ctx *command.Ctx) error {
	now := s.loop.Wall(time.Now())
	ctx.Out.Array(2)
	ctx.Out.BulkString(strconv.FormatInt(now.Unix(), 10))
	ctx.Out.BulkString(strconv.Itoa(now.Nanosecond() / 1000))
	return nil
}

// deleteKeys deletes keys, propagates a DEL, and returns the keys that existed.
func (s *Server) deleteKeys(index int, keys [][]byte) [][]byte {
	argv := [][]byte{[]byte("DEL")}
	db := s.space.DB(index)
	for _, key := range keys {
		if !db.Delete(key) {
			continue
		}
		argv = append(argv, key)
		s.snap.Changes++
		s.Touch(index, key)
	}
	if len(argv) > 1 {
		s.Effect(index, argv...)
	}
	return argv[1:]
}

// removeKeys is like deleteKeys, but also sends keyspace notifications.
func (s *Server) removeKeys(index int, keys [][]byte) {
	for _, key := range s.deleteKeys(index, keys) {
		s.Notify(command.Generic, "del", key, index)
	}
}

// usableDatabases returns the number of databases that SELECT accepts.
func (s *Server) usableDatabases() int {
	if s.cfg.ClusterEnabled {
		return 1
	}
	return s.space.Databases()
}

// keyCount returns the number of keys in all databases.
func (s *Server) keyCount() (keys int) {
	for i := range s.space.Databases() {
		keys += s.space.DB(i).Len()
	}
	return keys
}

// propagateFlush precedes a renamed flush with a PING that has its usual name, by which backups recognize it.
func propagateFlush(ctx *command.Ctx) {
	if !resp.Is(ctx.Args[0], ctx.Cmd.Name) {
		ctx.Effect([]byte("PING"), []byte(ctx.Cmd.Name))
	}
	ctx.Effect(ctx.Args...)
}
