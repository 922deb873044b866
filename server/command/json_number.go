package command

import (
	"bytes"
	"math"
	"math/big"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/keyspace/json"
)

// JSON.NUMINCRBY key path value
func cmdJSONNumIncrBy(c *Ctx) error {
	return c.jsonArithmetic("json.numincrby", (*big.Int).Add, func(a, b float64) float64 { return a + b })
}

// JSON.NUMMULTBY key path value
func cmdJSONNumMultBy(c *Ctx) error {
	return c.jsonArithmetic("json.nummultby", (*big.Int).Mul, func(a, b float64) float64 { return a * b })
}

// JSON.NUMPOWBY key path value
func cmdJSONNumPowBy(c *Ctx) error {
	// A negative exponent gives a fraction, so use floating point even for integer operands.
	if bytes.HasPrefix(c.Args[3], []byte{'-'}) {
		return c.jsonArithmetic("json.numpowby", nil, math.Pow)
	}
	return c.jsonArithmetic("json.numpowby", power, math.Pow)
}

// power sets z to a**b and returns it. The exponent is capped, so a result that overflows 64 bits is
// inexact but still overflows.
func power(z, a, b *big.Int) *big.Int {
	if b.Cmp(big.NewInt(64)) > 0 && a.CmpAbs(big.NewInt(1)) > 0 {
		b = big.NewInt(65)
	}
	return z.Exp(a, b, nil)
}

func (c *Ctx) jsonArithmetic(event string, intOp func(z, a, b *big.Int) *big.Int, floatOp func(a, b float64) float64) error {
	p, err := jsonPath(c.Args, 2)
	if err != nil {
		return err
	}
	text, err := parseJSONOperand(c.Args[3])
	if err != nil {
		return err
	}
	by := json.Text(text)
	if t := by.Type(); t != json.Integer && t != json.Number {
		return resp.Errorf("ERR expected a number, not %s", t)
	}
	var results []json.Value
	ch := jsonChange{
		path: p, pathText: c.Args[2], errSuffix: " or does not contains a number", event: event,
		acceptsType: func(t json.Type) bool { return t == json.Integer || t == json.Number },
		check: func(v json.Value) error {
			result, err := applyArithmetic(v, by, intOp, floatOp)
			results = append(results, result)
			return err
		},
		change: func(_ *json.Doc, i int, _ json.Value) json.Value { return results[i] },
	}
	ch.reply = func(i int) { c.jsonNumber(results[i]) }
	if c.Out.RESP3 {
		return c.jsonArithmeticRESP3(&ch)
	}
	return c.jsonArithmeticRESP2(&ch, &results)
}

// applyArithmetic applies intOp if it is not nil and both operands are integers, and floatOp otherwise.
// Overflow is an error.
func applyArithmetic(a, b json.Value, intOp func(z, a, b *big.Int) *big.Int, floatOp func(a, b float64) float64) (json.Value, error) {
	if intOp != nil && a.Type() == json.Integer && b.Type() == json.Integer {
		x, y := integerOf(a), integerOf(b)
		z := intOp(new(big.Int), x, y)
		if !z.IsInt64() && (!z.IsUint64() || x.IsInt64() && y.IsInt64()) {
			return json.Value{}, resp.Errorf("ERR numeric overflow")
		}
		return json.Text(z.Append(nil, 10)), nil
	}
	f := floatOp(a.Float(), b.Float())
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return json.Value{}, resp.Errorf("ERR result is not a number")
	}
	return json.Text(json.AppendFloat(nil, f)), nil
}

func integerOf(v json.Value) *big.Int {
	n, _ := new(big.Int).SetString(string(v.AppendTo(nil)), 10)
	return n
}

// jsonArithmeticRESP3 runs ch and replies with an array of numbers, for both legacy and JSONPath paths.
func (c *Ctx) jsonArithmeticRESP3(ch *jsonChange) error {
	from := len(c.Out.Buf)
	if ch.path.Legacy {
		c.Out.Array(1)
	}
	err := ch.run(c, c.Args[1])
	if err != nil {
		c.Out.Buf = c.Out.Buf[:from]
	}
	return err
}

// jsonArithmeticRESP2 runs ch and replies with JSON text: the last result for a legacy path, otherwise
// an array of all results.
func (c *Ctx) jsonArithmeticRESP2(ch *jsonChange, results *[]json.Value) error {
	text := []byte{'['}
	next := func(v []byte) {
		if len(text) > 1 {
			text = append(text, ',')
		}
		text = append(text, v...)
	}
	ch.reply = func(i int) { next((*results)[i].AppendTo(nil)) }
	ch.null = func() { next([]byte("null")) }
	from := len(c.Out.Buf)
	if err := ch.run(c, c.Args[1]); err != nil {
		return err
	}
	c.Out.Buf = c.Out.Buf[:from] // discard the array header written by run
	if ch.path.Legacy {
		c.Out.Bulk(text[1:])
	} else {
		c.Out.Bulk(append(text, ']'))
	}
	return nil
}

// JSON.TOGGLE key path
func cmdJSONToggle(c *Ctx) error {
	p, err := jsonPath(c.Args, 2)
	if err != nil {
		return err
	}
	var toggled []bool
	ch := jsonChange{
		path: p, pathText: c.Args[2], errSuffix: " or not a bool", event: "json.toggle",
		acceptsType: func(t json.Type) bool { return t == json.Boolean },
		check:       func(v json.Value) error { toggled = append(toggled, !v.IsTrue()); return nil },
		change:      func(_ *json.Doc, i int, _ json.Value) json.Value { return json.Text(boolText(toggled[i])) },
		reply: func(i int) {
			if p.Legacy {
				c.Out.Bulk(boolText(toggled[i]))
			} else {
				c.Out.Int(int64(bit.Of(toggled[i])))
			}
		},
	}
	return ch.run(c, c.Args[1])
}

func boolText(b bool) []byte {
	if b {
		return []byte("true")
	}
	return []byte("false")
}
