package config

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// value parses and formats the Config field behind a directive.
type value interface {
	// set parses a line's arguments into the field. On failure it returns Redis's error text and leaves
	// the field unchanged.
	set(args []string) error
	// String formats the value for CONFIG GET.
	String() string
	// snapshot returns a function that restores the current value.
	snapshot() func()
	// lines returns the arguments of each line that CONFIG REWRITE writes.
	lines() []string
}

// valueError is a validation error in Redis's wording, shown verbatim to clients and operators.
type valueError string

func (e valueError) Error() string { return string(e) }

const errArgCount = valueError("wrong number of arguments")

type boolValue struct{ p *bool }

func boolean(p *bool, def bool) value {
	*p = def
	return boolValue{p}
}

func (v boolValue) set(args []string) error {
	b, err := conf.ParseBool(args[0])
	if err != nil {
		return err
	}
	*v.p = b
	return nil
}

func (v boolValue) String() string   { return conf.FormatBool(*v.p) }
func (v boolValue) snapshot() func() { return snapshotPointer(v.p) }
func (v boolValue) lines() []string  { return []string{v.String()} }

// textValue is a string-valued directive.
type textValue struct {
	p     *string
	valid func(string) error // optional validator
	opt   bool               // empty means unset, and CONFIG REWRITE writes no line
}

func text(p *string, def string) value {
	*p = def
	return textValue{p: p}
}

func checkedText(p *string, def string, valid func(string) error) value {
	*p = def
	return textValue{p: p, valid: valid}
}

// optional returns a string value for which empty means unset.
func optional(p *string) value { return textValue{p: p, opt: true} }

func (v textValue) set(args []string) error {
	if v.valid != nil {
		if err := v.valid(args[0]); err != nil {
			return err
		}
	}
	*v.p = args[0]
	return nil
}

func (v textValue) String() string   { return *v.p }
func (v textValue) snapshot() func() { return snapshotPointer(v.p) }

func (v textValue) lines() []string {
	if v.opt && *v.p == "" {
		return nil
	}
	return []string{conf.Quote(*v.p)}
}

type integer interface {
	~int | ~int64 | ~uint32 | ~uint64
}

// unit selects the notation of a number.
type unit int

const (
	plain   unit = iota
	memory       // 64mb
	percent      // 64mb or 5%; 5% is stored as -5
	octal        // 0700
)

// numberValue is an integer that must be within [min, max]. A valid value may also be silently clamped
// to [clampMin, clampMax].
type numberValue[T integer] struct {
	p        *T
	min      int64
	max      uint64
	unit     unit
	clampMin T
	clampMax T // 0 disables clamping
}

func number[T integer](p *T, def T, min int64, max uint64) *numberValue[T] {
	*p = def
	return &numberValue[T]{p: p, min: min, max: max}
}

func bytes[T integer](p *T, def T, min int64, max uint64) *numberValue[T] {
	v := number(p, def, min, max)
	v.unit = memory
	return v
}

func bytesOrPercent(p *int64, def, maxPercent int64) value {
	v := number(p, def, -maxPercent, maxLong)
	v.unit = percent
	return v
}

// threadsValue implements io-threads. It reports the unset value 0 as 1, Redis's default.
type threadsValue struct{ *numberValue[int] }

func threads(p *int) value { return threadsValue{&numberValue[int]{p: p, min: 1, max: 128}} }

func (v threadsValue) String() string { return strconv.Itoa(max(*v.p, 1)) }

func (v threadsValue) lines() []string {
	if *v.p == 0 {
		return nil
	}
	return v.numberValue.lines()
}

func fileMode(p *uint32) value {
	v := number(p, 0, 0, 0o777)
	v.unit = octal
	return v
}

func (v *numberValue[T]) clamped(lo, hi T) value {
	v.clampMin, v.clampMax = lo, hi
	return v
}

const (
	minInt   = math.MinInt32 // INT_MIN
	maxInt   = math.MaxInt32
	maxUint  = math.MaxUint32
	maxLong  = math.MaxInt64
	maxULong = math.MaxUint64
	maxPort  = 65535
)

func (v *numberValue[T]) set(args []string) error {
	n, err := v.parse(args[0])
	if err != nil {
		return err
	}
	if v.clampMax != 0 {
		n = min(max(n, v.clampMin), v.clampMax)
	}
	*v.p = n
	return nil
}

func (v *numberValue[T]) parse(s string) (T, error) {
	switch v.unit {
	case memory:
		n, err := conf.ParseMemory(s)
		if err != nil {
			return 0, err
		}
		return v.checkUnsigned(n)
	case percent:
		return v.parsePercent(s)
	case octal:
		n, err := strconv.ParseInt(s, 8, 64)
		if err != nil {
			return 0, valueError("argument couldn't be parsed as an octal number")
		}
		if n < v.min || uint64(n) > v.max {
			return 0, fmt.Errorf("argument must be between %o and %o inclusive", v.min, v.max)
		}
		return T(n), nil
	}
	n, ok := parseInteger(s)
	switch {
	case !ok:
		return 0, valueError("argument couldn't be parsed into an integer")
	case n >= 0:
		return v.checkUnsigned(uint64(n))
	case n < v.min:
		return 0, v.outOfBounds()
	}
	return T(n), nil
}

func (v *numberValue[T]) parsePercent(s string) (T, error) {
	n, err := conf.ParseMemoryPercent(s)
	if err != nil {
		return 0, valueError("argument must be a memory or percent value")
	}
	if n < v.min {
		return 0, fmt.Errorf("percentage argument must be less or equal to %d", -v.min)
	}
	return T(n), nil
}

func (v *numberValue[T]) checkUnsigned(n uint64) (T, error) {
	if n > v.max || v.min > 0 && n < uint64(v.min) {
		return 0, v.outOfBounds()
	}
	return T(n), nil
}

func (v *numberValue[T]) outOfBounds() error {
	return fmt.Errorf("argument must be between %d and %d inclusive", v.min, v.max)
}

// parseInteger parses an integer as strictly as Redis does: no spaces, plus sign or leading zeros.
func parseInteger(s string) (int64, bool) {
	n, err := strconv.ParseInt(s, 10, 64)
	if err != nil || strconv.FormatInt(n, 10) != s {
		return 0, false
	}
	return n, true
}

func (v *numberValue[T]) String() string {
	switch {
	case v.unit == percent && int64(*v.p) < 0:
		return strconv.FormatInt(-int64(*v.p), 10) + "%"
	case v.unit == octal:
		return strconv.FormatUint(uint64(*v.p), 8)
	case *v.p < 0:
		return strconv.FormatInt(int64(*v.p), 10)
	}
	return strconv.FormatUint(uint64(*v.p), 10)
}

func (v *numberValue[T]) snapshot() func() { return snapshotPointer(v.p) }

func (v *numberValue[T]) lines() []string {
	if v.unit == memory || v.unit == percent && *v.p >= 0 {
		return []string{conf.FormatMemory(uint64(*v.p))}
	}
	return []string{v.String()}
}

// enumValue is a directive that takes one of a fixed set of names.
type enumValue[T comparable] struct {
	p     *T
	names []enumName[T]
}

type enumName[T any] struct {
	name string
	v    T
}

func enum[T comparable](p *T, def T, names ...enumName[T]) value {
	*p = def
	return enumValue[T]{p, names}
}

func (v enumValue[T]) set(args []string) error {
	for _, n := range v.names {
		if strings.EqualFold(n.name, args[0]) {
			*v.p = n.v
			return nil
		}
	}
	return notOneOf(v.names)
}

func notOneOf[T any](names []enumName[T]) error {
	var all []string
	for _, n := range names {
		if !isNewerValue(n.name) {
			all = append(all, n.name)
		}
	}
	return fmt.Errorf("argument(s) must be one of the following: %s", strings.Join(all, ", "))
}

func (v enumValue[T]) String() string {
	i := slices.IndexFunc(v.names, func(n enumName[T]) bool { return n.v == *v.p })
	return v.names[i].name
}

func (v enumValue[T]) snapshot() func() { return snapshotPointer(v.p) }
func (v enumValue[T]) lines() []string  { return []string{v.String()} }

// snapshotPointer returns a function that restores the current value of *p.
func snapshotPointer[T any](p *T) func() {
	old := *p
	return func() { *p = old }
}
