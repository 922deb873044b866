package command

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// BitmapCommands returns the bitmap commands. See https://redis.io/docs/latest/commands/?group=bitmap
func BitmapCommands() []Row {
	return []Row{
		{Name: "SETBIT", Run: cmdSetBit},
		{Name: "GETBIT", Run: cmdGetBit},
		{Name: "BITCOUNT", Run: cmdBitCount},
		{Name: "BITPOS", Run: cmdBitPos},
		{Name: "BITOP", Run: cmdBitOp},
		{Name: "BITFIELD", Run: func(c *Ctx) error { return cmdBitField(c, false) }},
		{Name: "BITFIELD_RO", Run: func(c *Ctx) error { return cmdBitField(c, true) }},
	}
}

var (
	errBitOffset = resp.NewError("ERR bit offset is not an integer or out of range")
	errBitValue  = resp.NewError("ERR bit is not an integer or out of range")
	errBitArg    = resp.NewError("ERR The bit argument must be 1 or 0.")
)

// bitOffset parses a bit offset. If width is nonzero, "#n" means n*width; the product wraps around at
// 64 bits, as in Redis. Commands from the master are exempt from proto-max-bulk-len.
func (c *Ctx) bitOffset(arg []byte, width uint) (int64, error) {
	byFields := width > 0 && len(arg) > 0 && arg[0] == '#'
	if byFields {
		arg = arg[1:]
	}
	at, ok := resp.ParseInt(arg)
	if byFields {
		at *= int64(width)
	}
	if !ok || at < 0 || !c.Obey && at>>3 >= c.Opt.ProtoMaxBulkLen {
		return 0, errBitOffset
	}
	return at, nil
}

// bitString returns the string at key for writing, after creating or extending it to include bit offset
// last. grown reports whether its length increased.
func (c *Ctx) bitString(key []byte, last int64) (val []byte, grown bool, err error) {
	e, exists, err := c.FindString(key)
	if err != nil {
		return nil, false, err
	}
	size, need := 0, int(last>>3)+1
	if exists {
		size = len(e.Bytes())
	}
	if err := c.checkGrowth(int64(need - size)); err != nil {
		return nil, false, err
	}
	if !exists {
		if err := c.StoreAs(key, nil, keyspace.Raw, keyspace.SetOpt{}); err != nil {
			return nil, false, err
		}
	}
	val, _, err = c.DB.Update(key, max(size, need), keyspace.Raw)
	return val, need > size, err
}

// SETBIT key offset value
func cmdSetBit(c *Ctx) error {
	key := c.Args[1]
	at, err := c.bitOffset(c.Args[2], 0)
	if err != nil {
		return err
	}
	bit, ok := resp.ParseInt(c.Args[3])
	if !ok || bit != 0 && bit != 1 {
		return errBitValue
	}
	val, grown, err := c.bitString(key, at)
	if err != nil {
		return err
	}
	was := bitAt(val, at)
	if grown || was != byte(bit) {
		mask := byte(0x80) >> (at & 7)
		val[at>>3] = val[at>>3]&^mask | byte(bit)<<(7-at&7)
		c.Changed(String, "setbit", key)
	}
	c.Out.Int(int64(was))
	return nil
}

// GETBIT key offset
func cmdGetBit(c *Ctx) error {
	at, err := c.bitOffset(c.Args[2], 0)
	if err != nil {
		return err
	}
	val, _, err := c.ReadString(c.Args[1])
	if err != nil {
		return err
	}
	c.Out.Int(int64(bitAt(val, at)))
	return nil
}

// bitRange holds the range arguments of BITCOUNT and BITPOS, before normalization.
type bitRange struct {
	start, end int64
	hasEnd     bool
	inBits     bool
}

// parse parses start [end [BYTE | BIT]].
func (r *bitRange) parse(args [][]byte) error {
	var ok bool
	if r.start, ok = resp.ParseInt(args[0]); !ok {
		return resp.ErrNotInteger
	}
	if len(args) > 2 {
		if r.inBits = resp.Is(args[2], "BIT"); !r.inBits && !resp.Is(args[2], "BYTE") {
			return resp.ErrSyntax
		}
	}
	if len(args) > 1 {
		if r.end, ok = resp.ParseInt(args[1]); !ok {
			return resp.ErrNotInteger
		}
		r.hasEnd = true
	}
	return nil
}

// span converts the range to bit offsets in a string of n bytes. It returns false if the range is
// empty.
func (r *bitRange) span(n int) (bitSpan, bool) {
	total := int64(n)
	if r.inBits {
		total <<= 3
	}
	start, end := r.start, total-1
	if r.hasEnd {
		end = r.end
	}
	if start < 0 {
		start = max(start+total, 0)
	}
	if end < 0 {
		end = max(end+total, 0)
	}
	end = min(end, total-1)
	if start > end {
		return bitSpan{}, false
	}
	if r.inBits {
		return bitSpan{start, end}, true
	}
	return bitSpan{start << 3, end<<3 + 7}, true
}

// BITCOUNT key [start [end [BYTE | BIT]]]
func cmdBitCount(c *Ctx) error {
	var r bitRange
	switch len(c.Args) {
	case 2:
	case 3, 4, 5:
		// Unlike BITPOS, BITCOUNT reports an invalid end argument before an invalid BYTE or BIT unit.
		if _, ok := resp.ParseInt(c.Args[min(3, len(c.Args)-1)]); !ok {
			return resp.ErrNotInteger
		}
		if err := r.parse(c.Args[2:]); err != nil {
			return err
		}
	default:
		return resp.ErrSyntax
	}
	val, _, err := c.ReadString(c.Args[1])
	if err != nil {
		return err
	}
	n := int64(0)
	// Detect an inverted negative range first: span could clamp both ends to 0, which is not empty.
	backwards := r.start < 0 && r.end < 0 && r.start > r.end
	if s, ok := r.span(len(val)); ok && !backwards {
		n = s.count(val)
	}
	c.Out.Int(n)
	return nil
}

// BITPOS key bit [start [end [BYTE | BIT]]]
func cmdBitPos(c *Ctx) error {
	bit, ok := resp.ParseInt(c.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	if bit != 0 && bit != 1 {
		return errBitArg
	}
	var r bitRange
	switch {
	case len(c.Args) > 6:
		return resp.ErrSyntax
	case len(c.Args) > 3:
		if err := r.parse(c.Args[3:]); err != nil {
			return err
		}
	}
	val, exists, err := c.ReadString(c.Args[1])
	if err != nil {
		return err
	}
	if !exists { // even if the range is empty
		c.Out.Int(-bit)
		return nil
	}
	at := int64(-1)
	if s, ok := r.span(len(val)); ok {
		at = s.find(val, byte(bit))
		if at < 0 && bit == 0 && !r.hasEnd {
			at = int64(len(val)) << 3 // the string is implicitly zero-padded
		}
	}
	c.Out.Int(at)
	return nil
}
