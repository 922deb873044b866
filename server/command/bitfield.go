package command

import (
	"math"

	"github.com/vedette-ha/vedette/internal/resp"
)

var (
	errFieldType = resp.NewError("ERR Invalid bitfield type. Use something like i16 u8. Note that u64 is not supported but i64 is.")
	errOverflow  = resp.NewError("ERR Invalid OVERFLOW type specified")
	errOnlyGet   = resp.NewError("ERR BITFIELD_RO only supports the GET subcommand")
)

const (
	fieldMaxSigned   = 64
	fieldMaxUnsigned = 63 // RESP integers are signed
)

// fieldOpKind identifies a BITFIELD subcommand.
type fieldOpKind uint8

const (
	fieldGet fieldOpKind = iota
	fieldSet
	fieldIncr
)

// overflow is the BITFIELD OVERFLOW mode: how to handle a value that does not fit its field.
type overflow uint8

const (
	overflowWrap overflow = iota
	overflowSat
	overflowFail
)

// fieldOp is one operation of BITFIELD.
type fieldOp struct {
	kind     fieldOpKind
	overflow overflow
	field    field
	offset   int64
	operand  int64 // SET value or INCRBY increment
}

// field is a BITFIELD integer type: a width in bits and a signedness.
type field struct {
	width  uint
	signed bool
}

// BITFIELD key [GET type offset | [OVERFLOW <WRAP | SAT | FAIL>] <SET type offset
// value | INCRBY type offset increment> ...], and BITFIELD_RO, which only has GET
func cmdBitField(c *Ctx, readOnly bool) error {
	var buf [8]fieldOp
	ops, last, err := c.parseFieldOps(buf[:0])
	if err != nil {
		return err
	}
	key := c.Args[1]
	if last < 0 {
		val, _, err := c.ReadString(key)
		if err != nil {
			return err
		}
		c.Out.Array(len(ops))
		for i := range ops {
			c.Out.Int(ops[i].field.get(val, ops[i].offset))
		}
		return nil
	}
	if readOnly {
		return errOnlyGet
	}
	val, grown, err := c.bitString(key, last)
	if err != nil {
		return err
	}
	c.runFieldOps(ops, val, grown)
	return nil
}

// runFieldOps runs ops, at least one of which is a write. If the string was extended (grown), every
// successful write counts as a change. If all writes fail with an overflow, the extension triggers no
// notification, as in Redis, but is still propagated.
func (c *Ctx) runFieldOps(ops []fieldOp, val []byte, grown bool) {
	changes := 0
	c.Out.Array(len(ops))
	for i := range ops {
		op := &ops[i]
		oldVal := op.field.get(val, op.offset)
		if op.kind == fieldGet {
			c.Out.Int(oldVal)
			continue
		}
		newVal, fits := op.result(oldVal)
		if !fits && op.overflow == overflowFail {
			c.Out.Null()
			continue
		}
		setField(val, op.offset, op.field.width, uint64(newVal))
		if op.kind == fieldSet {
			c.Out.Int(oldVal)
		} else {
			c.Out.Int(newVal)
		}
		if grown || oldVal != newVal {
			changes++
		}
	}
	switch key := c.Args[1]; {
	case changes > 0:
		c.Changed(String, "setbit", key)
		c.AddDirty(changes - 1)
	case grown:
		c.Effect(c.Args...)
	}
}

// parseFieldOps appends the parsed operations to ops. last is the highest bit offset written, or -1 if
// all operations are reads.
func (c *Ctx) parseFieldOps(ops []fieldOp) (_ []fieldOp, last int64, err error) {
	last = -1
	over := overflowWrap
	for args := c.Args[2:]; len(args) > 0; {
		op, n := fieldOp{overflow: over}, 4
		switch word := args[0]; {
		case resp.Is(word, "GET") && len(args) >= 3:
			op.kind, n = fieldGet, 3
		case resp.Is(word, "SET") && len(args) >= 4:
			op.kind = fieldSet
		case resp.Is(word, "INCRBY") && len(args) >= 4:
			op.kind = fieldIncr
		case resp.Is(word, "OVERFLOW") && len(args) >= 2:
			if over, err = parseOverflow(args[1]); err != nil {
				return nil, 0, err
			}
			args = args[2:]
			continue
		default:
			return nil, 0, resp.ErrSyntax
		}
		if err := c.parseFieldOp(&op, args[1:n]); err != nil {
			return nil, 0, err
		}
		if op.kind != fieldGet {
			last = max(last, op.offset+int64(op.field.width)-1)
		}
		ops = append(ops, op)
		args = args[n:]
	}
	return ops, last, nil
}

// parseFieldOp parses the type, the offset and, for SET and INCRBY, the operand.
func (c *Ctx) parseFieldOp(op *fieldOp, args [][]byte) (err error) {
	if op.field, err = parseField(args[0]); err != nil {
		return err
	}
	if op.offset, err = c.bitOffset(args[1], op.field.width); err != nil {
		return err
	}
	if op.kind == fieldGet {
		return nil
	}
	var ok bool
	if op.operand, ok = resp.ParseInt(args[2]); !ok {
		return resp.ErrNotInteger
	}
	return nil
}

func parseOverflow(word []byte) (overflow, error) {
	switch {
	case resp.Is(word, "WRAP"):
		return overflowWrap, nil
	case resp.Is(word, "SAT"):
		return overflowSat, nil
	case resp.Is(word, "FAIL"):
		return overflowFail, nil
	}
	return 0, errOverflow
}

// parseField parses a BITFIELD type: i1 to i64 or u1 to u63.
func parseField(arg []byte) (field, error) {
	if len(arg) < 2 || arg[0] != 'i' && arg[0] != 'u' {
		return field{}, errFieldType
	}
	signed := arg[0] == 'i'
	maxWidth := int64(fieldMaxUnsigned)
	if signed {
		maxWidth = fieldMaxSigned
	}
	width, ok := resp.ParseInt(arg[1:])
	if !ok || width < 1 || width > maxWidth {
		return field{}, errFieldType
	}
	return field{uint(width), signed}, nil
}

// get returns the integer stored in p at the given bit offset.
func (f field) get(p []byte, at int64) int64 {
	return f.wrap(getField(p, at, f.width))
}

// wrap truncates v to the field's width, and sign-extends it if the field is signed.
func (f field) wrap(v uint64) int64 {
	v <<= 64 - f.width
	if f.signed {
		return int64(v) >> (64 - f.width)
	}
	return int64(v >> (64 - f.width))
}

// minValue returns the smallest value of the type.
func (f field) minValue() int64 {
	if f.signed {
		return math.MinInt64 >> (64 - f.width)
	}
	return 0
}

func (f field) maxValue() int64 {
	if f.signed {
		return math.MaxInt64 >> (64 - f.width)
	}
	return int64(1)<<f.width - 1
}

// result applies the operation to oldVal. fits is false if the result wrapped around or saturated.
func (op *fieldOp) result(oldVal int64) (newVal int64, fits bool) {
	low, high := op.field.minValue(), op.field.maxValue()
	var above, below bool
	v := op.operand
	if op.kind == fieldIncr {
		above = v > 0 && oldVal > math.MaxInt64-v || v > 0 && oldVal+v > high
		below = v < 0 && oldVal < math.MinInt64-v || v < 0 && oldVal+v < low
		v += oldVal
	} else {
		above, below = v > high, v < low
		if below && (!op.field.signed || op.field.width < 64 && high-v < 0) {
			above, below = true, false // Redis treats v as a large unsigned value
		}
	}
	switch {
	case !above && !below:
		return v, true
	case op.overflow != overflowSat:
		return op.field.wrap(uint64(v)), false
	case above:
		return high, false
	}
	return low, false
}
