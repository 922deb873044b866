package command

import (
	"math"
	"math/big"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// increxOptions holds the options of INCREX. Omitted options are nil.
type increxOptions struct {
	byInt, byFloat, lower, upper []byte
	saturate, persist, enx       bool
	expireArg                    []byte
	form                         timeFormat
}

var (
	errBoundsOrder   = resp.NewError("ERR LBOUND can't be greater than UBOUND")
	errLoneENX       = resp.NewError("ERR ENX flag requires an expiration")
	errInfiniteStep  = resp.NewError("ERR BYFLOAT increment cannot be Infinity")
	errStepOverflow  = resp.NewError("ERR applied increment would overflow")
	errInfiniteValue = resp.NewError("ERR increment would produce NaN or Infinity")
)

func parseIncrex(args [][]byte) (o increxOptions, err error) {
	for ; len(args) > 0; args = args[1:] {
		var value *[]byte
		word, hasStep := args[0], o.byInt != nil || o.byFloat != nil
		form, isTime := parseExpireOption(word)
		switch {
		case resp.Is(word, "BYINT") && !hasStep:
			value = &o.byInt
		case resp.Is(word, "BYFLOAT") && !hasStep:
			value = &o.byFloat
		case resp.Is(word, "LBOUND") && o.lower == nil:
			value = &o.lower
		case resp.Is(word, "UBOUND") && o.upper == nil:
			value = &o.upper
		case isTime && o.expireArg == nil && !o.persist:
			value, o.form = &o.expireArg, form
		case resp.Is(word, "SATURATE") && !o.saturate:
			o.saturate = true
		case resp.Is(word, "PERSIST") && !o.persist && !o.enx && o.expireArg == nil:
			o.persist = true
		case resp.Is(word, "ENX") && !o.enx && !o.persist:
			o.enx = true
		default:
			return o, resp.ErrSyntax
		}
		if value == nil {
			continue
		}
		if args = args[1:]; len(args) == 0 {
			return o, resp.ErrSyntax
		}
		*value = append([]byte{}, args[0]...)
	}
	if o.enx && o.expireArg == nil {
		return o, errLoneENX
	}
	return o, nil
}

// boundedSum is the result of INCREX, as text.
type boundedSum struct {
	value, step []byte
	rejected    bool // out of bounds: value is the old one, and step is 0
}

// adder computes the result of INCREX from the current value.
type adder func(current []byte) (boundedSum, error)

// INCREX key [BYINT n | BYFLOAT f] [LBOUND x] [UBOUND x] [SATURATE]
// [EX s | PX ms | EXAT unix-s | PXAT unix-ms | PERSIST] [ENX]
func cmdIncrEx(c *Ctx) error {
	o, err := parseIncrex(c.Args[2:])
	if err != nil {
		return err
	}
	newAdder := o.intAdder
	if o.byFloat != nil {
		newAdder = o.floatAdder
	}
	add, err := newAdder()
	if err != nil {
		return err
	}
	var when int64
	if o.expireArg != nil {
		if when, err = c.unixMS(o.expireArg, o.form, true); err != nil {
			return err
		}
	}
	e, exists, err := c.FindString(c.Args[1])
	if err != nil {
		return err
	}
	current, hasTTL := wordZero, false
	if exists {
		current, hasTTL = e.Bytes(), e.ExpireAt() != keyspace.NoExpire
	}
	sum, err := add(current)
	if err != nil {
		return err
	}
	if o.enx && hasTTL {
		when = 0
	}
	if !sum.rejected {
		if err := c.storeSum(sum.value, &o, when, hasTTL); err != nil {
			return err
		}
	}
	c.Out.Array(2)
	c.replyNumber(sum.value, o.byFloat != nil)
	c.replyNumber(sum.step, o.byFloat != nil)
	return nil
}

// replyNumber replies with a number that is already formatted, so a float keeps all its digits.
func (c *Ctx) replyNumber(text []byte, isFloat bool) {
	prefix := byte(':')
	if isFloat && !c.Out.RESP3 {
		c.Out.Bulk(text)
		return
	} else if isFloat {
		prefix = ','
	}
	c.Out.Buf = append(append(append(c.Out.Buf, prefix), text...), '\r', '\n')
}

// storeSum stores the result of INCREX. when is the new expiry time, or 0.
func (c *Ctx) storeSum(text []byte, o *increxOptions, when int64, hadTTL bool) error {
	key := c.Args[1]
	if when != 0 && when <= c.Now && c.isMaster() {
		if _, exists := c.DB.Peek(key); !exists {
			return nil
		}
		return c.expireAt(key, when)
	}
	keepTTL := when == 0 && !o.persist
	if err := c.StoreAs(key, text, keyspace.EncodingOf(text), keyspace.SetOpt{KeepTTL: keepTTL, ExpireAt: when}); err != nil {
		return err
	}
	c.plainSetEffect(key, text, when, keepTTL)
	event := "incrby"
	if o.byFloat != nil {
		event = "incrbyfloat"
	}
	c.Changed(String, event, key)
	if when != 0 {
		c.Host.Notify(Generic, "expire", key, c.DBIndex)
	} else if o.persist && hadTTL {
		c.Host.Notify(Generic, "persist", key, c.DBIndex)
	}
	return nil
}

func (o *increxOptions) intAdder() (adder, error) {
	n := [3]int64{1, math.MinInt64, math.MaxInt64}
	for i, arg := range [...][]byte{o.byInt, o.lower, o.upper} {
		if v, ok := resp.ParseInt(arg); ok {
			n[i] = v
		} else if arg != nil {
			return nil, resp.Errorf("ERR %s is not an integer or out of range", increxOperand(i))
		}
	}
	step, lower, upper := n[0], n[1], n[2]
	if lower > upper {
		return nil, errBoundsOrder
	}
	return func(current []byte) (boundedSum, error) {
		old, ok := resp.ParseInt(current)
		if !ok {
			return boundedSum{}, resp.ErrNotInteger
		}
		sum := old + step
		overflows := (sum < old) != (step < 0)
		switch {
		case !overflows && lower <= sum && sum <= upper:
		case !o.saturate:
			return boundedSum{strconv.AppendInt(nil, old, 10), wordZero, true}, nil
		case overflows && step > 0, !overflows && sum > upper:
			sum = upper
		default:
			sum = lower
		}
		if (sum-old < 0) != (sum < old) {
			return boundedSum{}, errStepOverflow
		}
		return boundedSum{value: strconv.AppendInt(nil, sum, 10), step: strconv.AppendInt(nil, sum-old, 10)}, nil
	}, nil
}

func increxOperand(i int) string { return [...]string{"Increment", "LBOUND", "UBOUND"}[i] }

func newLongDouble() *big.Float { return new(big.Float).SetPrec(longDoubleBits) }

func (o *increxOptions) floatAdder() (adder, error) {
	largest := newLongDouble().SetUint64(math.MaxUint64)
	largest.SetMantExp(largest, longDoubleMaxExp-longDoubleBits)
	smallest := newLongDouble().Neg(largest)
	n := [3]*big.Float{nil, smallest, largest}
	for i, arg := range [...][]byte{o.byFloat, o.lower, o.upper} {
		f, inf, ok := parseLongDouble(arg)
		switch {
		case arg == nil:
		case !ok:
			return nil, resp.Errorf("ERR %s is not a valid float", increxOperand(i))
		case inf == 0:
			n[i] = f
		case i == 0:
			return nil, errInfiniteStep
		case inf < 0:
			n[i] = smallest
		default:
			n[i] = largest
		}
	}
	step, lower, upper := n[0], n[1], n[2]
	if lower.Cmp(upper) > 0 {
		return nil, errBoundsOrder
	}
	return func(current []byte) (boundedSum, error) {
		old, inf, ok := parseLongDouble(current)
		if !ok {
			return boundedSum{}, resp.ErrNotFloat
		} else if inf != 0 {
			return boundedSum{}, errInfiniteValue
		}
		sum := newLongDouble().Add(old, step)
		switch {
		case lower.Cmp(sum) <= 0 && sum.Cmp(upper) <= 0:
		case !o.saturate:
			return boundedSum{appendLongDouble(nil, old), wordZero, true}, nil
		case sum.Cmp(upper) > 0:
			sum = upper
		default:
			sum = lower
		}
		return boundedSum{value: appendLongDouble(nil, sum), step: appendLongDouble(nil, newLongDouble().Sub(sum, old))}, nil
	}, nil
}
