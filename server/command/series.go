package command

import (
	"bytes"
	"math"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// SeriesCommands returns the time series commands. See
// https://redis.io/docs/latest/commands/?group=timeseries
func SeriesCommands() []Row {
	return []Row{
		{Name: "TS.CREATE", Run: cmdTSCreate},
		{Name: "TS.ALTER", Run: cmdTSAlter},
		{Name: "TS.ADD", Run: cmdTSAdd},
		{Name: "TS.MADD", Run: cmdTSMAdd},
		{Name: "TS.INCRBY", Run: cmdTSIncrBy},
		{Name: "TS.DECRBY", Run: cmdTSDecrBy},
		{Name: "TS.DEL", Run: cmdTSDel},
		{Name: "TS.GET", Run: cmdTSGet},
		{Name: "TS.READ", Run: cmdTSRead},
		{Name: "TS.RANGE", Run: cmdTSRange},
		{Name: "TS.REVRANGE", Run: cmdTSRevRange},
		{Name: "TS.NRANGE", Run: cmdTSNRange},
		{Name: "TS.NREVRANGE", Run: cmdTSNRevRange},
		{Name: "TS.MGET", Run: cmdTSMGet},
		{Name: "TS.MRANGE", Run: cmdTSMRange},
		{Name: "TS.MREVRANGE", Run: cmdTSMRevRange},
		{Name: "TS.QUERYINDEX", Run: cmdTSQueryIndex},
		{Name: "TS.QUERYLABELS", Run: cmdTSQueryLabels},
		{Name: "TS.CREATERULE", Run: cmdTSCreateRule},
		{Name: "TS.DELETERULE", Run: cmdTSDeleteRule},
		{Name: "TS.INFO", Run: cmdTSInfo},
	}
}

var (
	errTSNoKey     = resp.NewError("ERR TSDB: the key does not exist")
	errTSNotSeries = resp.NewError("ERR TSDB: the key is not a TSDB key")
	errTSExists    = resp.NewError("ERR TSDB: key already exists")
	errTSType      = resp.NewError("ERR WRONGTYPE Operation against a key holding the wrong kind of value")
)

// seriesToRead looks up the series at key for reading. A missing key is an error.
func (c *Ctx) seriesToRead(key []byte) (*series.Series, error) {
	s, exists, err := readObject[*series.Series](c, key, keyspace.Series)
	switch {
	case err != nil:
		return nil, errTSType
	case !exists:
		return nil, errTSNoKey
	}
	return s, nil
}

// mutableSeries returns the series at key for modification, or nil if the key is missing.
func (c *Ctx) mutableSeries(key []byte) (*series.Series, error) {
	s, _, err := mutableObject[*series.Series](c, key, keyspace.Series)
	if err != nil {
		return nil, errTSNotSeries
	}
	return s, nil
}

// seriesOptions holds the options of the commands that create or alter a series.
type seriesOptions struct {
	series.Options
	labels      []series.Label
	hasLabels   bool
	onDuplicate series.Policy // ON_DUPLICATE; NoPolicy: not given
}

func (c *Ctx) defaultSeriesOptions() seriesOptions {
	return seriesOptions{Options: c.Opt.Defaults.Series}
}

// findOption searches args for the keyword name. It returns the following argument, if any, and whether
// the keyword was found.
func findOption(args [][]byte, name string) (value []byte, exists bool) {
	for i, arg := range args {
		if resp.Is(arg, name) {
			if i+1 < len(args) {
				value = args[i+1]
			}
			return value, true
		}
	}
	return nil, false
}

// parse parses the options. As in Redis, they may appear anywhere, even among the labels, and unknown
// arguments are ignored.
func (o *seriesOptions) parse(args [][]byte) error {
	if len(args) == 0 {
		return nil
	}
	if v, exists := findOption(args, "RETENTION"); exists {
		n, ok := resp.ParseInt(v)
		if !ok {
			return resp.Errorf("ERR TSDB: Couldn't parse RETENTION")
		}
		if n < 0 {
			return resp.Errorf("TSDB: Couldn't parse RETENTION")
		}
		o.Retention = n
	}
	if v, exists := findOption(args, "CHUNK_SIZE"); exists {
		n, ok := resp.ParseInt(v)
		if !ok || n%8 != 0 || n < series.ChunkSizeMin || n > series.ChunkSizeMax {
			return resp.Errorf("ERR TSDB: CHUNK_SIZE value must be a multiple of 8 in the range [%d .. %d]",
				series.ChunkSizeMin, series.ChunkSizeMax)
		}
		o.ChunkSize = int(n)
	}
	if _, exists := findOption(args, "UNCOMPRESSED"); exists {
		o.Uncompressed = true
	}
	if v, exists := findOption(args, "ENCODING"); exists {
		if o.Uncompressed = resp.Is(v, "UNCOMPRESSED"); !o.Uncompressed && !resp.Is(v, "COMPRESSED") {
			return resp.Errorf("ERR TSDB: unknown ENCODING parameter")
		}
	}
	var err error
	if v, exists := findOption(args, "DUPLICATE_POLICY"); exists {
		if o.Policy, err = policyOf(v, "DUPLICATE_POLICY"); err != nil {
			return err
		}
	}
	if v, exists := findOption(args, "ON_DUPLICATE"); exists {
		if o.onDuplicate, err = policyOf(v, "ON_DUPLICATE"); err != nil {
			return err
		}
	}
	if err := o.parseIgnore(args); err != nil {
		return err
	}
	return o.parseLabels(args)
}

func policyOf(name []byte, word string) (series.Policy, error) {
	for p, known := range series.PolicyNames {
		if known != "" && strings.EqualFold(string(name), known) {
			return series.Policy(p), nil
		}
	}
	return 0, resp.Errorf("ERR TSDB: Unknown %s", word)
}

func (o *seriesOptions) parseIgnore(args [][]byte) error {
	for i, arg := range args {
		if !resp.Is(arg, "IGNORE") {
			continue
		}
		if i+2 >= len(args) {
			return resp.Errorf("ERR TSDB: Couldn't parse IGNORE")
		}
		ms, ok := resp.ParseInt(args[i+1])
		diff, ok2 := resp.ParseFloat(args[i+2])
		if !ok || !ok2 {
			return resp.Errorf("ERR TSDB: Couldn't parse IGNORE")
		}
		if ms < 0 || !(diff >= 0) {
			return resp.Errorf("ERR TSDB: IGNORE arguments cannot be negative")
		}
		o.IgnoreTime, o.IgnoreValue = ms, diff
	}
	return nil
}

func (o *seriesOptions) parseLabels(args [][]byte) error {
	for i, arg := range args {
		if !resp.Is(arg, "LABELS") {
			continue
		}
		o.labels, o.hasLabels = nil, true
		for pairs := args[i+1:]; len(pairs) > 1; pairs = pairs[2:] {
			l := series.Label{Name: string(pairs[0]), Value: string(pairs[1])}
			if !series.Valid(l.Value) {
				return resp.Errorf("ERR TSDB: Couldn't parse LABELS")
			}
			o.labels = append(o.labels, l)
		}
		return nil
	}
	return nil
}

// sampleTime parses a timestamp in milliseconds; "*" means the current time.
func (c *Ctx) sampleTime(arg []byte) (int64, error) {
	if string(arg) == "*" {
		return c.Now, nil
	}
	t, ok := resp.ParseInt(arg)
	if !ok {
		return 0, resp.Errorf("ERR TSDB: invalid timestamp")
	}
	if t < 0 {
		return 0, resp.Errorf("ERR TSDB: invalid timestamp, must be a nonnegative integer")
	}
	return t, nil
}

// sampleValue parses a sample value, which must be a JSON number or NaN.
func sampleValue(arg []byte) (float64, error) {
	if resp.Is(arg, "NAN") {
		return math.NaN(), nil
	}
	f, ok := resp.ParseFloat(arg)
	if !ok || !isJSONNumber(arg) {
		return 0, resp.Errorf("ERR TSDB: invalid value")
	}
	return f, nil
}

// isJSONNumber reports whether text, already known to be a valid float, also follows JSON number
// syntax.
func isJSONNumber(text []byte) bool {
	if len(text) > 0 && text[0] == '-' {
		text = text[1:]
	}
	if len(text) > 1 && text[0] == '0' && '0' <= text[1] && text[1] <= '9' {
		return false
	}
	// A digit must follow '.', so this initial value forces the first character to be a digit.
	prev := byte('.')
	for _, c := range text {
		digit := '0' <= c && c <= '9'
		if !digit && (prev == '.' || bytes.IndexByte([]byte(".eE+-"), c) < 0) {
			return false
		}
		prev = c
	}
	return prev != '.'
}

// writeSampleValue writes f as a double in RESP3, or as a simple string in RESP2.
func (c *Ctx) writeSampleValue(f float64) {
	if c.Out.RESP3 {
		c.Out.Double(f)
		return
	}
	c.Out.Status(sampleText(f))
}

// In RESP2, nonzero magnitudes below 1 or at least scientificThreshold use scientific notation.
const scientificThreshold = 1e17

// sampleText writes a value as Redis does in RESP2: 1000000, but 1E-1 and 1E23.
func sampleText(f float64) string {
	if a := math.Abs(f); a == 0 || a >= 1 && a < scientificThreshold {
		return strconv.FormatFloat(f, 'f', -1, 64)
	}
	text := strconv.FormatFloat(f, 'E', -1, 64) // 1E-01, or NaN
	digits, exponent, _ := strings.Cut(text, "E")
	if exponent == "" {
		return text
	}
	sign := strings.TrimSuffix(exponent[:1], "+")
	return digits + "E" + sign + strings.TrimLeft(exponent[1:], "0")
}

func (c *Ctx) writeSample(s series.Sample) {
	c.Out.Array(2)
	c.Out.Int(s.Time)
	c.writeSampleValue(s.Value)
}

// TS.CREATE key [options]
func cmdTSCreate(c *Ctx) error {
	o := c.defaultSeriesOptions()
	if err := o.parse(c.Args[2:]); err != nil {
		return err
	}
	if _, taken := c.Find(c.Args[1]); taken {
		return errTSExists
	}
	if err := c.createSeries(c.Args[1], series.New(o.Options, o.labels)); err != nil {
		return err
	}
	c.Out.Status("OK")
	return nil
}

// TS.ALTER key [options]
func cmdTSAlter(c *Ctx) error {
	s, err := c.seriesToRead(c.Args[1])
	if err != nil {
		return err
	}
	o := seriesOptions{Options: s.Options, labels: s.Labels}
	if err := o.parse(c.Args[2:]); err != nil {
		return err
	}
	o.Uncompressed = s.Uncompressed
	// The keyspace indexes a series by its labels, so store a new object to update the index.
	altered := s.Freeze().(*series.Series)
	altered.Options, altered.Labels = o.Options, o.labels
	if err := c.StoreObject(c.Args[1], altered); err != nil {
		return err
	}
	c.Changed(ModuleEvent, "ts.alter", c.Args[1])
	c.Out.Status("OK")
	return nil
}

// TS.ADD key timestamp value [options] [ON_DUPLICATE policy]
func cmdTSAdd(c *Ctx) error {
	t, err := c.sampleTime(c.Args[2])
	if err != nil {
		return err
	}
	v, err := sampleValue(c.Args[3])
	if err != nil {
		return err
	}
	o := c.defaultSeriesOptions()
	if err := o.parse(c.Args[4:]); err != nil {
		return err
	}
	s, err := c.getOrCreateSeries(c.Args[1], &o)
	if err != nil {
		return err
	}
	stored, err := c.addSample(c.Args[1], s, series.Sample{Time: t, Value: v}, o.onDuplicate)
	if err != nil {
		return err
	}
	if c.Dirty() == 0 || string(c.Args[2]) != "*" && c.Effects() == 0 {
		c.Out.Int(stored)
		return nil
	}
	// Propagate the command with the resolved timestamp, and reuse its digits for the reply.
	args, digits := c.editArgs(), strconv.AppendInt(c.digits[:0], t, 10)
	args[2] = digits
	c.editedEffect(args)
	c.Out.Buf = append(append(append(c.Out.Buf, ':'), digits...), '\r', '\n')
	return nil
}

// addSample adds a sample, applies the compaction rules, and returns the timestamp to reply with. If
// the IGNORE option drops the sample, it returns the series' latest timestamp.
func (c *Ctx) addSample(key []byte, s *series.Series, x series.Sample, onDuplicate series.Policy) (int64, error) {
	if s.Ignores(x) {
		last, _ := s.Newest()
		return last.Time, nil
	}
	policy := s.Policy
	if onDuplicate != series.NoPolicy {
		policy = onDuplicate
	}
	if policy == series.NoPolicy {
		policy = series.Block
	}
	if _, err := s.Add(x, policy); err != nil {
		return 0, resp.Errorf("ERR TSDB: %v", err)
	}
	c.compact(key, s, x.Time)
	c.Changed(ModuleEvent, "ts.add", key)
	return x.Time, nil
}

// TS.INCRBY key addend [TIMESTAMP timestamp] [options]
func cmdTSIncrBy(c *Ctx) error { return c.seriesIncrement(1, "ts.incrby") }

// TS.DECRBY key subtrahend [TIMESTAMP timestamp] [options]
func cmdTSDecrBy(c *Ctx) error { return c.seriesIncrement(-1, "ts.decrby") }

func (c *Ctx) seriesIncrement(sign float64, event string) error {
	by, err := sampleValue(c.Args[2])
	if err != nil {
		return err
	}
	t, given := c.Now, false
	if at, exists := findOption(c.Args[3:], "TIMESTAMP"); exists {
		if t, err = c.sampleTime(at); err != nil {
			return err
		}
		given = string(at) != "*"
	}
	o := c.defaultSeriesOptions()
	if err := o.parse(c.Args[3:]); err != nil {
		return err
	}
	s, err := c.getOrCreateSeries(c.Args[1], &o)
	if err != nil {
		return err
	}
	last, hasSamples := s.Newest()
	if hasSamples && t < last.Time {
		return resp.Errorf("TSDB: timestamp must be equal to or higher than the maximum existing timestamp")
	}
	x := series.Sample{Time: t, Value: last.Value + sign*by}
	// Do not apply IGNORE to commands from the master, which propagates only samples that it accepted.
	if s.Ignores(x) && !c.Obey {
		c.Out.Int(last.Time)
		return nil
	}
	if _, err := s.Add(x, series.Last); err != nil {
		return resp.Errorf("ERR TSDB: %v", err)
	}
	c.compact(c.Args[1], s, t)
	c.Changed(Generic, event, c.Args[1])
	if !given || c.Effects() > 0 {
		// Insert TIMESTAMP first, because LABELS consumes all remaining arguments.
		effect := [][]byte{c.Args[0], c.Args[1], c.Args[2], []byte("TIMESTAMP"), strconv.AppendInt(nil, t, 10)}
		c.Effect(append(effect, c.Args[3:]...)...)
	}
	c.Out.Int(t)
	return nil
}

// TS.DEL key from_timestamp to_timestamp
func cmdTSDel(c *Ctx) error {
	from, err := parseRangeBound(c.Args[2], "start")
	if err != nil {
		return err
	}
	to, err := parseRangeBound(c.Args[3], "end")
	if err != nil {
		return err
	}
	s, err := c.seriesToRead(c.Args[1])
	if err != nil {
		return err
	}
	if last, hasSamples := s.Newest(); hasSamples && s.Retention > 0 && from < last.Time-s.Retention && !c.Obey && len(c.rulesOf(c.Args[1], s)) > 0 {
		return resp.Errorf("ERR TSDB: When a series has compactions, deleting samples or compaction buckets beyond the series retention period is not possible")
	}
	s, err = c.mutableSeries(c.Args[1])
	if err != nil {
		return err
	}
	n := s.Delete(from, to)
	if n > 0 {
		c.recompact(c.Args[1], s, from, to)
	}
	c.Changed(ModuleEvent, "ts.del", c.Args[1])
	c.Out.Int(int64(n))
	return nil
}
