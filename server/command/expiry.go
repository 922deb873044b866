package command

import (
	"math"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// timeFormat describes the unit and origin of a time argument.
type timeFormat struct {
	seconds  bool // false: milliseconds
	absolute bool // Unix time; false: relative to now
}

func invalidExpire(c *Ctx) error {
	return resp.Errorf("ERR invalid expire time in '%s' command", c.Cmd.Full)
}

// unixMS converts a time argument to Unix milliseconds. With mustBePositive (SET, GETEX) it rejects
// values <= 0, which EXPIRE accepts.
func (c *Ctx) unixMS(arg []byte, f timeFormat, mustBePositive bool) (int64, error) {
	v, ok := resp.ParseInt(arg)
	if !ok {
		return 0, resp.ErrNotInteger
	}
	if mustBePositive && v <= 0 {
		return 0, invalidExpire(c)
	}
	if f.seconds {
		if v > math.MaxInt64/1000 || v < math.MinInt64/1000 {
			return 0, invalidExpire(c)
		}
		v *= 1000
	}
	if f.absolute {
		return v, nil
	}
	if v > math.MaxInt64-c.Now {
		return 0, invalidExpire(c)
	}
	return v + c.Now, nil
}

// stringOptions holds the options of SET and GETEX.
type stringOptions struct {
	nx, xx, get, keepTTL, persist bool
	expireArg                     []byte // argument of EX, PX, EXAT or PXAT; nil if absent
	form                          timeFormat
	comparison                    comparison
}

// parseStringOptions parses the options of SET (isSet) or GETEX.
func parseStringOptions(args [][]byte, isSet bool) (o stringOptions, err error) {
	for i := 0; i < len(args); i++ {
		a := args[i]
		switch {
		case isSet && resp.Is(a, "NX") && !o.xx:
			o.nx = true
		case isSet && resp.Is(a, "XX") && !o.nx && !o.comparison.given:
			o.xx = true
		case isSet && resp.Is(a, "GET"):
			o.get = true
		case isSet && resp.Is(a, "KEEPTTL") && o.expireArg == nil:
			o.keepTTL = true
		case !isSet && resp.Is(a, "PERSIST") && o.expireArg == nil:
			o.persist = true
		case isSet && !o.nx && !o.xx && !o.comparison.given && parseComparison(args[i:]).given:
			// NX stays allowed after a comparison such as IFEQ: Redis accepts that order, so a master
			// may send it.
			o.comparison = parseComparison(args[i:])
			i++
		default:
			f, ok := parseExpireOption(a)
			repeated := o.expireArg != nil && o.form == f // the last occurrence wins
			if !ok || i+1 == len(args) || o.expireArg != nil && !repeated || o.keepTTL || o.persist {
				return o, resp.ErrSyntax
			}
			i++
			o.form, o.expireArg = f, args[i]
		}
	}
	return o, nil
}

func parseExpireOption(word []byte) (f timeFormat, ok bool) {
	switch {
	case resp.Is(word, "EX"):
		return timeFormat{seconds: true}, true
	case resp.Is(word, "PX"):
		return timeFormat{}, true
	case resp.Is(word, "EXAT"):
		return timeFormat{seconds: true, absolute: true}, true
	case resp.Is(word, "PXAT"):
		return timeFormat{absolute: true}, true
	}
	return f, false
}

// expireCommands returns the commands that manage key TTLs. See
// https://redis.io/docs/latest/commands/?group=generic
func expireCommands() []Row {
	expire := func(f timeFormat) func(*Ctx) error {
		return func(c *Ctx) error { return cmdExpire(c, f) }
	}
	ttl := func(f timeFormat) func(*Ctx) error {
		return func(c *Ctx) error { return cmdTTL(c, f) }
	}
	return []Row{
		{Name: "EXPIRE", Run: expire(timeFormat{seconds: true})},
		{Name: "PEXPIRE", Run: expire(timeFormat{})},
		{Name: "EXPIREAT", Run: expire(timeFormat{seconds: true, absolute: true})},
		{Name: "PEXPIREAT", Run: expire(timeFormat{absolute: true})},
		{Name: "TTL", Run: ttl(timeFormat{seconds: true})},
		{Name: "PTTL", Run: ttl(timeFormat{})},
		{Name: "EXPIRETIME", Run: ttl(timeFormat{seconds: true, absolute: true})},
		{Name: "PEXPIRETIME", Run: ttl(timeFormat{absolute: true})},
		{Name: "PERSIST", Run: cmdPersist},
	}
}

// expireCondition is EXPIRE's NX, XX, GT or LT.
type expireCondition struct{ nx, xx, gt, lt bool }

func parseExpireCondition(args [][]byte) (o expireCondition, err error) {
	for _, a := range args {
		switch {
		case resp.Is(a, "NX"):
			o.nx = true
		case resp.Is(a, "XX"):
			o.xx = true
		case resp.Is(a, "GT"):
			o.gt = true
		case resp.Is(a, "LT"):
			o.lt = true
		default:
			return o, resp.Errorf("ERR Unsupported option %s", a)
		}
	}
	if o.nx && (o.xx || o.gt || o.lt) {
		return o, resp.Errorf("ERR NX and XX, GT or LT options at the same time are not compatible")
	}
	if o.gt && o.lt {
		return o, resp.Errorf("ERR GT and LT options at the same time are not compatible")
	}
	return o, nil
}

// allows reports whether the condition permits changing the expiry time from current to when. A key
// without a TTL is treated as having an infinite one.
func (o expireCondition) allows(current, when int64) bool {
	noTTL := current == keyspace.NoExpire
	switch {
	case o.nx && !noTTL,
		o.xx && noTTL,
		o.gt && (noTTL || when <= current),
		o.lt && !noTTL && when >= current:
		return false
	}
	return true
}

// EXPIRE key seconds [NX | XX | GT | LT] (also PEXPIRE, EXPIREAT, PEXPIREAT)
func cmdExpire(c *Ctx, f timeFormat) error {
	cond, err := parseExpireCondition(c.Args[3:])
	if err != nil {
		return err
	}
	when, err := c.unixMS(c.Args[2], f, false)
	if err != nil {
		return err
	}
	key := c.Args[1]
	e, ok := c.Find(key)
	if !ok || !cond.allows(e.ExpireAt(), when) {
		c.Out.Int(0)
		return nil
	}
	if err := c.expireAt(key, when, c.Args[3:]...); err != nil {
		return err
	}
	c.Out.Int(1)
	return nil
}

// expireAt sets the expiry time of key. If that time has passed, a master deletes the key instead.
// conditions are the EXPIRE options, already checked, and are included in the propagated command.
func (c *Ctx) expireAt(key []byte, when int64, conditions ...[]byte) error {
	if when <= c.Now && c.isMaster() {
		c.remove(key, c.Opt.LazyExpire)
		c.Effect(c.expiryDelCommand(), key)
		c.Changed(Generic, "del", key)
		return nil
	}
	// The keyspace treats 0 as no expiry, and a replica may receive a negative timestamp, so clamp to
	// 1.
	if _, err := c.DB.SetExpire(key, max(when, 1)); err != nil {
		return err
	}
	c.Effect(append([][]byte{wordPEXPIREAT, key, strconv.AppendInt(nil, when, 10)}, conditions...)...)
	c.Changed(Generic, "expire", key)
	return nil
}

// expiryDelCommand returns the command that propagates the deletion of an expired key: DEL or UNLINK.
func (c *Ctx) expiryDelCommand() []byte {
	if c.Opt.LazyExpire {
		return wordUNLINK
	}
	return wordDEL
}

// TTL key (also PTTL, EXPIRETIME, PEXPIRETIME)
func cmdTTL(c *Ctx, f timeFormat) error {
	e, ok := c.Look(c.Args[1])
	if !ok {
		c.Out.Int(-2)
		return nil
	}
	at := e.ExpireAt()
	if at == keyspace.NoExpire {
		c.Out.Int(-1)
		return nil
	}
	if !f.absolute {
		at = max(at-c.Now, 0)
	}
	if f.seconds {
		at = int64((uint64(at) + 500) / 1000) // unsigned to avoid overflow near MaxInt64
	}
	c.Out.Int(at)
	return nil
}

// PERSIST key
func cmdPersist(c *Ctx) error {
	key := c.Args[1]
	if _, ok := c.Find(key); !ok || !c.DB.Persist(key) {
		c.Out.Int(0)
		return nil
	}
	c.Changed(Generic, "persist", key)
	c.Out.Int(1)
	return nil
}
