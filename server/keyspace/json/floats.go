package json

import (
	"bytes"
	"fmt"
	"math"
	"strconv"
)

// Floats is a format of floating-point numbers.
type Floats struct {
	Name         string
	mantissaBits int
	minExponent  int // exponent of the smallest normal number
	largest      float64
}

// FloatFormats lists the formats that JSON.SET supports.
var FloatFormats = []Floats{
	{"FP16", 10, -14, 65504},
	{"BF16", 7, -126, 0x1.fep127},
	{"FP32", 23, -126, math.MaxFloat32},
	{"FP64", 52, -1022, math.MaxFloat64},
}

// Round appends v to dst, rounding the elements of all-numeric arrays to format f.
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

// round rounds v to the nearest value in format f and appends it with enough digits to round-trip.
func (f *Floats) round(dst []byte, v Value) ([]byte, error) {
	x := v.Float()
	if x != 0 {
		last := math.Ldexp(1, max(math.Ilogb(x), f.minExponent)-f.mantissaBits)
		x = math.RoundToEven(x/last) * last
	}
	if math.Abs(x) > f.largest {
		return dst, fmt.Errorf("value out of range for %s", f.Name)
	}
	if f.mantissaBits <= 23 {
		x, _ = strconv.ParseFloat(string(strconv.AppendFloat(nil, x, 'g', -1, 32)), 64)
	}
	return AppendFloat(dst, x), nil
}

// FloatsOf returns the format with the given case-insensitive name, or nil.
func FloatsOf(name []byte) *Floats {
	for i := range FloatFormats {
		if bytes.EqualFold(name, []byte(FloatFormats[i].Name)) {
			return &FloatFormats[i]
		}
	}
	return nil
}
