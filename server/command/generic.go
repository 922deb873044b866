package command

import (
	"bytes"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/glob"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// GenericCommands returns the commands that apply to keys of any type. See
// https://redis.io/docs/latest/commands/?group=generic
func GenericCommands() []Row {
	return slices.Concat(expireCommands(), dumpCommands(), objectCommands(), []Row{
		{Name: "DEL", Run: func(c *Ctx) error { return cmdDel(c, c.Opt.LazyUserDel) }},
		{Name: "UNLINK", Run: func(c *Ctx) error { return cmdDel(c, true) }},
		{Name: "EXISTS", Run: cmdExists},
		{Name: "TOUCH", Run: cmdTouch},
		{Name: "TYPE", Run: cmdType},
		{Name: "KEYS", Run: cmdKeys},
		{Name: "SCAN", Run: cmdScan},
		{Name: "RANDOMKEY", Run: cmdRandomKey},
		{Name: "RENAME", Run: cmdRename},
		{Name: "RENAMENX", Run: cmdRenameNX},
		{Name: "MOVE", Run: cmdMove},
		{Name: "COPY", Run: cmdCopy},
		{Name: "DBSIZE", Run: cmdDBSize},
	})
}

// DEL key [key ...] (also UNLINK)
func cmdDel(c *Ctx, lazy bool) error {
	n := 0
	for _, key := range c.Args[1:] {
		if _, exists := c.DB.Peek(key); !exists {
			continue
		}
		c.remove(key, lazy)
		c.Changed(Generic, "del", key)
		n++
	}
	c.Out.Int(int64(n))
	return nil
}

// EXISTS key [key ...]
func cmdExists(c *Ctx) error {
	n := 0
	for _, key := range c.Args[1:] {
		if _, exists := c.Look(key); exists {
			n++
		}
	}
	c.Out.Int(int64(n))
	return nil
}

// TOUCH key [key ...]
func cmdTouch(c *Ctx) error {
	n := 0
	for _, key := range c.Args[1:] {
		_, exists := c.DB.Get(key) // even if CLIENT NO-TOUCH is on
		c.countLookup(key, exists)
		if exists {
			n++
		}
	}
	c.Out.Int(int64(n))
	return nil
}

// TYPE key
func cmdType(c *Ctx) error {
	e, ok := c.Look(c.Args[1])
	if !ok {
		c.Out.Status("none")
		return nil
	}
	c.Out.Status(e.TypeName())
	return nil
}

// KEYS pattern
func cmdKeys(c *Ctx) error {
	pattern := c.Args[1]
	all := len(pattern) == 1 && pattern[0] == '*'
	var keys [][]byte
	c.DB.Each(func(e keyspace.Entry) bool {
		if !e.Hidden() && (all || glob.Match(pattern, e.Key())) {
			keys = append(keys, e.Key())
		}
		return true
	})
	c.Out.Array(len(keys))
	for _, k := range keys {
		c.Out.Bulk(k)
	}
	return nil
}

// scanOptions holds the options of SCAN and its variants.
type scanOptions struct {
	match  []byte // nil matches everything
	count  int
	byType bool
	typ    string // valid if byType; TYPE "" is allowed and matches nothing
}

// SCAN cursor [MATCH pattern] [COUNT count] [TYPE type]
func cmdScan(c *Ctx) error {
	cursor, ok := parseCursor(c.Args[1])
	if !ok {
		return resp.Errorf("ERR invalid cursor")
	}
	o, err := parseScanOptions(c.Args[2:], true)
	if err != nil {
		return err
	}
	keys, next := c.scan(cursor, &o)
	c.Out.Array(2)
	c.Out.BulkString(strconv.FormatUint(next, 10))
	c.Out.Array(len(keys))
	for _, k := range keys {
		c.Out.Bulk(k)
	}
	return nil
}

// scan returns the keys of one SCAN iteration. With TYPE, each type check counts as a keyspace hit or
// miss.
func (c *Ctx) scan(cursor uint64, o *scanOptions) (keys [][]byte, next uint64) {
	var missed [][]byte
	match := func(e keyspace.Entry) bool {
		matches := o.match == nil || glob.Match(o.match, e.Key())
		if matches && o.byType && e.ExpireAt() != keyspace.NoExpire && e.ExpireAt() <= c.Now {
			missed = append(missed, bytes.Clone(e.Key()))
		}
		return matches
	}
	next = c.DB.ScanMatch(cursor, o.count, match, func(e keyspace.Entry) {
		if o.byType {
			c.Lookups.Hits++
		}
		if !o.byType || isType(e, o.typ) {
			keys = append(keys, e.Key())
		}
	})
	for _, key := range missed {
		c.countLookup(key, false)
	}
	return keys, next
}

// isType reports whether e has the named type. Case is ignored, as in Redis.
func isType(e keyspace.Entry, name string) bool { return strings.EqualFold(name, e.TypeName()) }

// parseCursor parses a cursor as strtoul does: a sign is allowed, and a negative number wraps around.
func parseCursor(arg []byte) (uint64, bool) {
	if len(arg) == 0 {
		return 0, true
	}
	digits, negative := bytes.CutPrefix(arg, []byte("-"))
	if !negative {
		digits = bytes.TrimPrefix(arg, []byte("+"))
	}
	v, err := strconv.ParseUint(string(digits), 10, 64)
	if negative {
		v = -v
	}
	return v, err == nil
}

func parseScanOptions(args [][]byte, hasType bool) (o scanOptions, err error) {
	o.count = 10
	for ; len(args) > 0; args = args[2:] {
		if len(args) < 2 {
			return o, resp.ErrSyntax
		}
		switch {
		case resp.Is(args[0], "COUNT"):
			v, ok := resp.ParseInt(args[1])
			if !ok {
				return o, resp.ErrNotInteger
			}
			if v < 1 {
				return o, resp.ErrSyntax
			}
			o.count = int(v)
		case resp.Is(args[0], "MATCH"):
			o.match = args[1]
			if len(o.match) == 1 && o.match[0] == '*' {
				o.match = nil
			}
		case hasType && resp.Is(args[0], "TYPE"):
			o.typ, o.byType = string(args[1]), true
		default:
			return o, resp.ErrSyntax
		}
	}
	return o, nil
}

// RANDOMKEY
func cmdRandomKey(c *Ctx) error {
	e, ok := c.DB.RandomKey()
	if !ok {
		c.Out.Null()
		return nil
	}
	c.Out.Bulk(e.Key())
	return nil
}

// RENAME key newkey
func cmdRename(c *Ctx) error {
	if _, exists := c.Find(c.Args[1]); !exists {
		return resp.ErrNoSuchKey
	}
	if err := c.rename(c.Args[1], c.Args[2]); err != nil {
		return err
	}
	c.Out.Status("OK")
	return nil
}

// RENAMENX key newkey
func cmdRenameNX(c *Ctx) error {
	if _, exists := c.Find(c.Args[1]); !exists {
		return resp.ErrNoSuchKey
	}
	if _, taken := c.Find(c.Args[2]); taken {
		c.Out.Int(0)
		return nil
	}
	if err := c.rename(c.Args[1], c.Args[2]); err != nil {
		return err
	}
	c.Out.Int(1)
	return nil
}

// rename renames an existing key. Renaming a key to itself is a no-op.
func (c *Ctx) rename(from, to []byte) error {
	if string(from) == string(to) {
		return nil
	}
	oldKind := c.kindBefore(c.DB, to)
	if _, err := c.DB.Rename(from, to); err != nil {
		return err
	}
	c.seriesRenamed(from, to)
	c.Host.Notify(NewKey, "new", to, c.DBIndex) // even if an existing key was overwritten
	c.Host.Touch(c.DBIndex, from)
	c.Host.Notify(Generic, "rename_from", from, c.DBIndex)
	c.Changed(Generic, "rename_to", to)
	c.notifyOverwritten(c.DB, to, oldKind)
	return nil
}

// Database parses and validates a database index.
func (c *Ctx) Database(arg []byte) (int, error) {
	v, ok := resp.ParseInt(arg)
	if !ok {
		return 0, resp.ErrNotInteger
	}
	if v != int64(int32(v)) {
		return 0, resp.Errorf("ERR value is out of range, value must between %d and %d", math.MinInt32, math.MaxInt32)
	}
	if v < 0 || v >= int64(c.Space.Databases()) {
		return 0, resp.ErrDBIndex
	}
	return int(v), nil
}

// MOVE key db
func cmdMove(c *Ctx) error {
	if c.Opt.Cluster {
		return resp.Errorf("ERR MOVE is not allowed in cluster mode")
	}
	key := c.Args[1]
	to, err := c.Database(c.Args[2])
	if err != nil {
		return err
	}
	if to == c.DBIndex {
		return resp.ErrSameObject
	}
	dst := c.Space.DB(to)
	if _, exists := c.Find(key); !exists {
		c.Out.Int(0)
		return nil
	}
	isNew := c.isNew(dst, key)
	moved, err := c.DB.Move(key, dst)
	if err != nil {
		return err
	}
	if !moved {
		c.Out.Int(0)
		return nil
	}
	if isNew {
		c.Host.Notify(NewKey, "new", key, to)
	}
	c.Host.Touch(to, key)
	c.Changed(Generic, "move_from", key)
	c.Host.Notify(Generic, "move_to", key, to)
	c.Out.Int(1)
	return nil
}

// COPY source destination [DB destination-db] [REPLACE]
func cmdCopy(c *Ctx) error {
	from, to := c.Args[1], c.Args[2]
	toDB, replace := c.DBIndex, false
	for i := 3; i < len(c.Args); i++ {
		switch {
		case resp.Is(c.Args[i], "REPLACE"):
			replace = true
		case resp.Is(c.Args[i], "DB") && i+1 < len(c.Args):
			i++
			var err error
			if toDB, err = c.Database(c.Args[i]); err != nil {
				return err
			}
		default:
			return resp.ErrSyntax
		}
	}
	if c.Opt.Cluster && toDB != 0 {
		return resp.Errorf("ERR Copying to another database is not allowed in cluster mode")
	}
	if toDB == c.DBIndex && string(from) == string(to) {
		return resp.ErrSameObject
	}
	dst := c.Space.DB(toDB)
	source, exists := c.Read(from)
	if !exists {
		c.Out.Int(0) // skip the destination lookup, which could expire that key
		return nil
	}
	size := source.MemoryUsage(sizeSamples)
	if _, taken := dst.Peek(to); taken && !replace {
		c.Out.Int(0)
		return nil
	}
	if err := c.checkReplacement(dst, to, size); err != nil {
		return err
	}
	oldKind := c.kindBefore(dst, to)
	if _, err := c.DB.Copy(from, dst, to); err != nil {
		return err
	}
	seriesCopied(dst, to)
	c.Host.Notify(NewKey, "new", to, toDB) // even if an existing key was overwritten
	c.ChangedIn(toDB, Generic, "copy_to", to)
	c.notifyOverwritten(dst, to, oldKind)
	c.Out.Int(1)
	return nil
}

// DBSIZE
func cmdDBSize(c *Ctx) error {
	c.Out.Int(int64(c.DB.Len()))
	return nil
}
