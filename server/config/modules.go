package config

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/command"
)

// moduleDirectives returns Redis 8's directives for Bloom filters, cuckoo filters and time series.
func (c *Config) moduleDirectives() []directive {
	d := &c.Defaults
	*d = command.StandardDefaults()
	b, f, s := &d.Bloom, &d.Cuckoo, &d.Series
	return []directive{
		{name: "bf-error-rate", v: floatValue{&b.Rate, func(f float64) bool { return f > 0 && f < 1 },
			"argument must be greater than 0 and less than 1"}},
		{name: "bf-initial-size", v: number(&b.Capacity, b.Capacity, 1, 1<<20)},
		{name: "bf-expansion-factor", v: number(&b.Expansion, b.Expansion, 0, 1<<15)},
		{name: "cf-initial-size", v: number(&f.Capacity, f.Capacity, 1, 1<<20)},
		{name: "cf-bucket-size", v: number(&f.Bucket, f.Bucket, 1, 255)},
		{name: "cf-max-iterations", v: number(&f.Iterations, f.Iterations, 1, 65535)},
		{name: "cf-expansion-factor", v: number(&f.Expansion, f.Expansion, 0, 1<<15)},
		{name: "cf-max-expansions", v: number(new(int), 32, 1, 65535), noop: "a cuckoo filter has at most 32 sub-filters"},
		{name: "ts-retention-policy", v: number(&s.Retention, s.Retention, 0, maxLong)},
		{name: "ts-chunk-size-bytes", v: chunkSize{number(&s.ChunkSize, s.ChunkSize, 48, 1<<20)}},
		{name: "ts-duplicate-policy", v: indexedEnum(&s.Policy, command.SeriesPolicies())},
		{name: "ts-encoding", v: enum(&s.Uncompressed, false, enumName[bool]{"compressed", false}, enumName[bool]{"uncompressed", true})},
		{name: "ts-ignore-max-time-diff", v: number(&s.IgnoreTime, 0, 0, maxLong)},
		{name: "ts-ignore-max-val-diff", v: floatValue{&s.IgnoreValue, func(f float64) bool { return f >= 0 }, "argument must not be negative"}},
		{name: "ts-compaction-policy", v: &compactionsValue{p: &d.Compactions}},
		{name: "ts-num-threads", v: number(new(int), 3, 1, 16), flags: immutable, noop: "multi-series queries are single-threaded"},
	}
}

// floatValue is a floating-point directive value.
type floatValue struct {
	p          *float64
	valid      func(float64) bool
	errInvalid valueError // returned for an invalid value
}

func (v floatValue) set(args []string) error {
	f, err := strconv.ParseFloat(args[0], 64)
	if err != nil || !v.valid(f) {
		return v.errInvalid
	}
	*v.p = f
	return nil
}

func (v floatValue) String() string   { return strconv.FormatFloat(*v.p, 'g', -1, 64) }
func (v floatValue) snapshot() func() { return snapshotPointer(v.p) }
func (v floatValue) lines() []string  { return []string{v.String()} }

// chunkSize is a numeric value that must be a multiple of 8.
type chunkSize struct{ *numberValue[int] }

func (v chunkSize) set(args []string) error {
	if n, err := v.parse(args[0]); err == nil && n%8 != 0 {
		return valueError("argument must be a multiple of 8")
	}
	return v.numberValue.set(args)
}

// indexedEnum returns an enum whose values are indexes into names. Empty names are skipped.
func indexedEnum[T ~uint8](p *T, names []string) value {
	var all []enumName[T]
	for i, name := range names {
		if name != "" {
			all = append(all, enumName[T]{name, T(i)})
		}
	}
	return enum(p, *p, all...)
}

// compactionsValue implements ts-compaction-policy. It keeps the original text for CONFIG GET.
type compactionsValue struct {
	p    *[]command.Compaction
	text string
}

func (v *compactionsValue) set(args []string) error {
	all, err := command.ParseCompactions(args[0])
	if err != nil {
		return valueError(err.Error())
	}
	*v.p, v.text = all, args[0]
	return nil
}

func (v *compactionsValue) String() string { return v.text }

func (v *compactionsValue) snapshot() func() {
	all, text := *v.p, v.text
	return func() { *v.p, v.text = all, text }
}

func (v *compactionsValue) lines() []string {
	if v.text == "" {
		return nil
	}
	return []string{conf.Quote(v.text)}
}
