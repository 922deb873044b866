package json

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
)

// Floats is a format of floating-point numbers.
type Floats struct {
	Name     string
	fraction int // bits
	lowest   int // exponent of a number with all bits
	largest  float64
}

// FloatFormats are those that JSON.SET knows.
var FloatFormats = []Floats{
	{"FP16", 10, -14, 65504},
	{"BF16", 7, -126, 0x1.fep127},
	{"FP32", 23, -126, math.MaxFloat32},
	{"FP64", 52, -1022, math.MaxFloat64},
}

// Round appends v to dst, where arrays that have nothing but numbers get numbers of a format.
func (f *Floats) Round(dst []byte, v Value) ([]byte, error) {
	if !v.IsContainer() {
		return v.AppendTo(dst), nil
	}
	open, end, each := byte('['), byte(']'), f.Round
	if v.Type() == Object {
		open, end = '{', '}'
	} else if v.Each(func(_ int, _ []byte, e Value) bool { return isNumber(e.Type()) }) {
		each = f.round
	}
	dst = append(dst, open)
	var err error
	v.Each(func(i int, name []byte, member Value) bool {
		if i > 0 {
			dst = append(dst, ',')
		}
		if name != nil {
			dst = append(append(dst, name...), ':')
		}
		dst, err = each(dst, member)
		return err == nil
	})
	return append(dst, end), err
}

// round appends the number of the format that is nearest to v, with as many digits as it takes to
// tell it from others.
func (f *Floats) round(dst []byte, v Value) ([]byte, error) {
	x := v.Float()
	if x != 0 {
		last := math.Ldexp(1, max(math.Ilogb(x), f.lowest)-f.fraction)
		x = math.RoundToEven(x/last) * last
	}
	if math.Abs(x) > f.largest {
		return dst, fmt.Errorf("value out of range for %s", f.Name)
	}
	if f.fraction <= 23 {
		x, _ = strconv.ParseFloat(string(strconv.AppendFloat(nil, x, 'g', -1, 32)), 64)
	}
	return AppendFloat(dst, x), nil
}

// FloatsOf returns the format with a name, in letters of any case.
func FloatsOf(name []byte) *Floats {
	for i := range FloatFormats {
		if bytes.EqualFold(name, []byte(FloatFormats[i].Name)) {
			return &FloatFormats[i]
		}
	}
	return nil
}
