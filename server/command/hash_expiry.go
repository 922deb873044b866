package command

import (
	"math"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// fieldExpiryCommands returns the commands for hash field TTLs, introduced in Redis 7.4.
func fieldExpiryCommands() []Row {
	expire := func(f timeFormat) func(*Ctx) error {
		return func(c *Ctx) error { return cmdHExpire(c, f) }
	}
	ttl := func(f timeFormat) func(*Ctx) error {
		return func(c *Ctx) error { return cmdHTTL(c, f) }
	}
	return []Row{
		{Name: "HEXPIRE", Run: expire(timeFormat{seconds: true})},
		{Name: "HPEXPIRE", Run: expire(timeFormat{})},
		{Name: "HEXPIREAT", Run: expire(timeFormat{seconds: true, absolute: true})},
		{Name: "HPEXPIREAT", Run: expire(timeFormat{absolute: true})},
		{Name: "HTTL", Run: ttl(timeFormat{seconds: true})},
		{Name: "HPTTL", Run: ttl(timeFormat{})},
		{Name: "HEXPIRETIME", Run: ttl(timeFormat{seconds: true, absolute: true})},
		{Name: "HPEXPIRETIME", Run: ttl(timeFormat{absolute: true})},
		{Name: "HPERSIST", Run: cmdHPersist},
		{Name: "HGETDEL", Run: cmdHGetDel},
		{Name: "HGETEX", Run: cmdHGetEX},
		{Name: "HSETEX", Run: cmdHSetEX},
	}
}

// Per-field reply codes of HEXPIRE, HTTL and HPERSIST.
const (
	fieldMissing         = -2
	fieldNoTTL           = -1
	fieldConditionNotMet = 0 // the NX, XX, GT or LT condition failed
	fieldUpdated         = 1
	fieldDeleted         = 2 // the expiry time is in the past
)

// The latest time at which a hash field may expire, in Unix milliseconds. Relative times have Redis's
// limit. Absolute times have a higher one, because Valkey masters send later times; it leaves a margin
// so that HTTL can round up to seconds without overflow.
const (
	maxRelativeFieldTime = 1<<46 - 1
	maxAbsoluteFieldTime = math.MaxInt64 - 999
)

var errFieldArity = resp.NewError("ERR wrong number of arguments")

// HEXPIRE key seconds [NX | XX | GT | LT] FIELDS numfields field [field ...]
// (also HPEXPIRE, HEXPIREAT, HPEXPIREAT)
func cmdHExpire(c *Ctx, f timeFormat) error {
	key := c.Args[1]
	v, _, err := c.findHash(key)
	if err != nil {
		return err
	}
	when, err := c.fieldTime(c.Args[2], f)
	if err != nil {
		return err
	}
	cond, fields, err := parseFieldConditions(c.Args[3:])
	if err != nil {
		return err
	}
	e := c.editFields(key, v)
	c.Out.Array(len(fields))
	for _, field := range fields {
		c.Out.Int(e.expire(field, when, cond))
	}
	return e.finish(when)
}

// parseFieldConditions parses FIELDS numfields field [field ...], with conditions before or after
// it. As for keys, and as in Valkey, XX can be combined with GT or LT.
func parseFieldConditions(args [][]byte) (cond expireCondition, fields [][]byte, err error) {
	isCondition := func(i int) bool {
		a := args[i]
		return resp.Is(a, "NX") || resp.Is(a, "XX") || resp.Is(a, "GT") || resp.Is(a, "LT")
	}
	start, end := 0, len(args)
	for start < end && isCondition(start) {
		start++
	}
	if end-start > 2 {
		n, _ := resp.ParseInt(args[start+1])
		if resp.Is(args[start], "FIELDS") && n > int64(end-start-2) {
			return cond, nil, errFieldArity
		}
		for n > 0 && int64(end-start-2) > n && isCondition(end-1) {
			end--
		}
	}
	if fields, err = parseFields(args[start:end], "ERR Parameter `numFields` should be greater than 0"); err != nil {
		return cond, nil, err
	}
	if cond, err = parseExpireCondition(slices.Concat(args[:start], args[end:])); err != nil {
		return cond, nil, resp.Errorf("ERR Multiple condition flags specified")
	}
	return cond, fields, nil
}

// fieldTime turns a time argument into Unix milliseconds.
func (c *Ctx) fieldTime(arg []byte, f timeFormat) (int64, error) {
	v, ok := resp.ParseInt(arg)
	if !ok {
		return 0, resp.ErrNotInteger
	}
	if v < 0 {
		return 0, resp.Errorf("ERR invalid expire time, must be >= 0")
	}
	base, unit, limit := int64(0), int64(1), int64(maxAbsoluteFieldTime)
	if !f.absolute {
		base, limit = c.Now, maxRelativeFieldTime
	}
	if f.seconds {
		unit = 1000
	}
	if v > limit/unit || v*unit > limit-base {
		return 0, invalidExpire(c)
	}
	return v*unit + base, nil
}

// parseFields parses "FIELDS numfields field [field ...]", which must use all of args. badNumber is the
// error message if numfields is not a positive integer.
func parseFields(args [][]byte, badNumber string) ([][]byte, error) {
	if len(args) == 0 || !resp.Is(args[0], "FIELDS") {
		return nil, resp.Errorf("ERR Mandatory argument FIELDS is missing or not at the right position")
	}
	if len(args) < 2 {
		return nil, resp.Errorf("ERR The `numfields` parameter must match the number of arguments")
	}
	n, ok := resp.ParseInt(args[1])
	if !ok || n < 1 {
		return nil, resp.Errorf("%s", badNumber)
	}
	if n != int64(len(args)-2) {
		return nil, resp.Errorf("ERR The `numfields` parameter must match the number of arguments")
	}
	return args[2:], nil
}

const badFieldNumber = "ERR Number of fields must be a positive integer"

// HTTL key FIELDS numfields field [field ...] (also HPTTL, HEXPIRETIME, HPEXPIRETIME)
func cmdHTTL(c *Ctx, f timeFormat) error {
	v, _, err := c.readHash(c.Args[1])
	if err != nil {
		return err
	}
	fields, err := parseFields(c.Args[2:], badFieldNumber)
	if err != nil {
		return err
	}
	c.Out.Array(len(fields))
	for _, field := range fields {
		if _, ok := v.get(field); !ok {
			c.Out.Int(fieldMissing)
			continue
		}
		at := v.expireAt(field)
		if at == keyspace.NoExpire {
			c.Out.Int(fieldNoTTL)
			continue
		}
		if !f.absolute {
			at = max(at-c.Now, 0)
		}
		if f.seconds {
			at = (at + 999) / 1000
		}
		c.Out.Int(at)
	}
	return nil
}

// expireAt returns when a field expires, or keyspace.NoExpire.
func (v *hashView) expireAt(field []byte) int64 {
	if v.big == nil {
		return keyspace.NoExpire
	}
	return v.big.ExpireAt(field)
}

// HPERSIST key FIELDS numfields field [field ...]
func cmdHPersist(c *Ctx) error {
	key := c.Args[1]
	v, _, err := c.findHash(key)
	if err != nil {
		return err
	}
	fields, err := parseFields(c.Args[2:], badFieldNumber)
	if err != nil {
		return err
	}
	e := c.editFields(key, v)
	c.Out.Array(len(fields))
	for _, field := range fields {
		c.Out.Int(e.persist(field))
	}
	return e.finish(0)
}

// HGETDEL key FIELDS numfields field [field ...]
func cmdHGetDel(c *Ctx) error {
	key := c.Args[1]
	v, _, err := c.findHash(key)
	if err != nil {
		return err
	}
	fields, err := parseFields(c.Args[2:], badFieldNumber)
	if err != nil {
		return err
	}
	if v, _, err = c.findHash(key, fields...); err != nil {
		return err
	}
	c.Out.Array(len(fields))
	for i, field := range fields {
		val, ok := v.get(field)
		c.elementOrNull(val, ok && !contains(fields[:i], field)) // a repeated field counts as already deleted
	}
	deleted := c.existingFields(&v, fields)
	n, err := c.hashDelete(key, v, fields)
	if err != nil || n == 0 {
		return err
	}
	c.Effect(append([][]byte{wordHDEL, key}, fields...)...)
	c.hashDeleted(key, n, deleted)
	return nil
}

func contains(list [][]byte, s []byte) bool {
	for _, t := range list {
		if string(t) == string(s) {
			return true
		}
	}
	return false
}

// HGETEX key [EX s | PX ms | EXAT unix-s | PXAT unix-ms | PERSIST] FIELDS numfields
// field [field ...]
func cmdHGetEX(c *Ctx) error {
	o, err := c.parseFieldOptions(false)
	if err != nil {
		return err
	}
	key := c.Args[1]
	v, _, err := c.findHash(key)
	if err != nil {
		return err
	}
	e := c.editFields(key, v)
	c.Out.Array(len(o.fields))
	for _, field := range o.fields {
		val, ok := e.v.get(field)
		c.elementOrNull(val, ok)
		switch {
		case o.persist:
			e.persist(field)
		case o.hasTime:
			e.expire(field, o.when, expireCondition{})
		}
	}
	return e.finish(o.when)
}

// HSETEX key [NX | XX] [FNX | FXX] [EX s | PX ms | EXAT unix-s | PXAT unix-ms | KEEPTTL] FIELDS
// numfields field value [field value ...]
func cmdHSetEX(c *Ctx) error {
	o, err := c.parseFieldOptions(true)
	if err != nil {
		return err
	}
	key := c.Args[1]
	v, exists, err := c.findHashEach(key, o.fields, 2)
	if err != nil {
		return err
	}
	if o.nx && exists || o.xx && !exists {
		c.Out.Int(0)
		return nil
	}
	for i := 0; (o.fnx || o.fxx) && i < len(o.fields); i += 2 {
		if _, exists := v.get(o.fields[i]); exists == o.fnx {
			c.Out.Int(0)
			return nil
		}
	}
	if err := c.hashSetWithTTL(key, v, &o); err != nil {
		return err
	}
	c.Out.Int(1)
	return nil
}

// hashSetWithTTL sets the fields and their TTL, then publishes and propagates the changes. If the
// expiry time has passed, the fields are deleted immediately.
func (c *Ctx) hashSetWithTTL(key []byte, v hashView, o *fieldOptions) error {
	if _, err := c.hashSet(key, v, o.fields, o.keepTTL); err != nil {
		return err
	}
	// If the expiry time has passed, skip the HSET: only the resulting HDEL is propagated.
	if past := o.hasTime && o.when <= c.Now && c.isMaster(); !past {
		c.Effect(append([][]byte{wordHSET, key}, o.fields...)...)
	}
	c.changedFields("hset", key, o.fields, 2)
	c.AddDirty(len(o.fields)/2 - 1)
	v, _, err := c.findHash(key)
	if err != nil {
		return err
	}
	if !o.hasTime {
		for i := 0; i < len(o.fields); i += 2 {
			c.expireEffect(key, o.fields[i], v.expireAt(o.fields[i]))
		}
		return nil
	}
	e := c.editFields(key, v)
	for i := 0; i < len(o.fields); i += 2 {
		e.expire(o.fields[i], o.when, expireCondition{})
	}
	return e.finish(o.when)
}

// fieldOptions holds the arguments of HGETEX and HSETEX. Options may precede or follow the FIELDS
// block.
type fieldOptions struct {
	nx, xx                              bool // conditions on the key
	fnx, fxx, keepTTL, persist, hasTime bool
	when                                int64    // Unix milliseconds
	fields                              [][]byte // field-value pairs for HSETEX
}

func (c *Ctx) parseFieldOptions(isSet bool) (o fieldOptions, err error) {
	last := "PERSIST"
	if isSet {
		last = "KEEPTTL"
	}
	for i := 2; i < len(c.Args); i++ {
		a := c.Args[i]
		f, isTime := parseExpireOption(a)
		isLast := resp.Is(a, last)
		switch {
		case resp.Is(a, "FIELDS") && o.fields == nil:
			if o.fields, err = c.parsePairs(c.Args[i+1:], isSet); err != nil {
				return o, err
			}
			i += 1 + len(o.fields)
		case isSet && (resp.Is(a, "NX") || resp.Is(a, "XX")):
			if o.nx || o.xx {
				return o, resp.ErrSyntax
			}
			o.nx, o.xx = resp.Is(a, "NX"), resp.Is(a, "XX")
		case isSet && (resp.Is(a, "FNX") || resp.Is(a, "FXX")):
			if o.fnx || o.fxx {
				return o, resp.Errorf("ERR Only one of FXX or FNX arguments can be specified")
			}
			o.fnx, o.fxx = resp.Is(a, "FNX"), resp.Is(a, "FXX")
		case !isTime && !isLast && o.fields != nil:
			return o, resp.BadArity(c.Cmd.Full)
		case !isTime && !isLast:
			return o, resp.Errorf("ERR unknown argument: %s", a)
		case o.hasTime || o.keepTTL || o.persist:
			return o, resp.Errorf("ERR Only one of EX, PX, EXAT, PXAT or %s arguments can be specified", last)
		case isLast:
			o.keepTTL, o.persist = isSet, !isSet
		case i+1 == len(c.Args):
			return o, resp.Errorf("ERR missing expire time")
		default:
			i++
			o.hasTime = true
			if o.when, err = c.fieldTime(c.Args[i], f); err != nil {
				return o, err
			}
		}
	}
	if o.fields == nil {
		return o, resp.Errorf("ERR missing FIELDS argument")
	}
	return o, nil
}

// parsePairs parses numfields followed by that many fields, or field-value pairs if pairs is true.
func (c *Ctx) parsePairs(args [][]byte, pairs bool) ([][]byte, error) {
	if len(args) == 0 {
		return nil, resp.BadArity(c.Cmd.Full)
	}
	n, ok := resp.ParseInt(args[0])
	if !ok || n < 1 || n > math.MaxInt32 {
		return nil, resp.Errorf("ERR invalid number of fields")
	}
	if pairs {
		n *= 2
	}
	if n > int64(len(args)-1) {
		return nil, errFieldArity
	}
	return args[1 : 1+n], nil
}
