package command

import (
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// Compaction is one rule of ts-compaction-policy. Each implicitly created series is downsampled into a
// destination series with this bucket duration and retention.
type Compaction struct {
	Aggregator               series.Aggregator
	Bucket, Retention, Align int64 // ms
}

var errCompactions = resp.NewError("expected AGGREGATOR:BUCKET:RETENTION[:ALIGN] rules separated by ';', such as avg:1M:30d " +
	"(units: m for milliseconds, s, M for minutes, h, d)")

// ParseCompactions parses the value of ts-compaction-policy.
func ParseCompactions(text string) ([]Compaction, error) {
	var all []Compaction
	for rule := range strings.SplitSeq(text, ";") {
		parts := strings.Split(strings.TrimSpace(rule), ":")
		if len(parts) == 1 && parts[0] == "" {
			continue
		}
		if len(parts) < 3 || len(parts) > 4 {
			return nil, errCompactions
		}
		a, err := aggregatorOf([]byte(parts[0]))
		if err != nil {
			return nil, errCompactions
		}
		c := Compaction{Aggregator: a}
		for i, to := range []*int64{&c.Bucket, &c.Retention, &c.Align}[:len(parts)-1] {
			var ok bool
			if *to, ok = duration(parts[i+1]); !ok {
				return nil, errCompactions
			}
		}
		if c.Bucket == 0 {
			return nil, errCompactions
		}
		all = append(all, c)
	}
	return all, nil
}

// duration parses a number with a unit suffix and returns milliseconds. The unit is optional for 0.
func duration(text string) (ms int64, ok bool) {
	digits := strings.TrimRight(text, "msMhd")
	n, ok := resp.ParseInt([]byte(digits))
	unit := map[string]int64{"m": 1, "s": 1000, "M": 60_000, "h": 3_600_000, "d": 86_400_000}[text[len(digits):]]
	if ok && n == 0 && text == digits {
		return 0, true
	}
	if !ok || n < 0 || unit == 0 || n > math.MaxInt64/unit {
		return 0, false
	}
	return n * unit, true
}

// createSeries stores s at key and propagates it as TS.CREATE with all options explicit.
func (c *Ctx) createSeries(key []byte, s *series.Series) error {
	if err := c.StoreObject(key, s); err != nil {
		return err
	}
	c.Changed(ModuleEvent, "ts.create", key)
	args := [][]byte{[]byte("TS.CREATE"), key, []byte("RETENTION"), decimal(int(s.Retention)), []byte("CHUNK_SIZE"), decimal(s.ChunkSize),
		[]byte("ENCODING"), []byte("COMPRESSED"), []byte("IGNORE"), decimal(int(s.IgnoreTime)), strconv.AppendFloat(nil, s.IgnoreValue, 'g', -1, 64)}
	if s.Uncompressed {
		args[7] = []byte("UNCOMPRESSED")
	}
	if s.Policy != series.NoPolicy {
		args = append(args, []byte("DUPLICATE_POLICY"), []byte(series.PolicyNames[s.Policy]))
	}
	if len(s.Labels) > 0 { // LABELS must come last
		args = append(args, []byte("LABELS"))
	}
	for _, l := range s.Labels {
		args = append(args, []byte(l.Name), []byte(l.Value))
	}
	c.Effect(args...)
	return nil
}

// getOrCreateSeries returns the series at key for modification. If the key is missing, it creates the
// series and the compactions from ts-compaction-policy.
func (c *Ctx) getOrCreateSeries(key []byte, o *seriesOptions) (*series.Series, error) {
	s, err := c.mutableSeries(key)
	if err != nil || s != nil {
		return s, err
	}
	s = series.New(o.Options, o.labels)
	if err := c.createSeries(key, s); err != nil {
		return nil, err
	}
	for _, rule := range c.Opt.Defaults.Compactions {
		if err := c.createCompaction(key, s, rule); err != nil {
			return nil, err
		}
	}
	return s, nil
}

// createCompaction creates the destination series of rule and adds the rule to s. It does nothing if
// the destination key exists.
func (c *Ctx) createCompaction(key []byte, s *series.Series, rule Compaction) error {
	aggregator := strings.ToUpper(series.AggregatorNames[rule.Aggregator])
	suffix := fmt.Sprintf("_%s_%d", aggregator, rule.Bucket)
	if rule.Align > 0 {
		suffix = fmt.Sprintf("%s_%d", suffix, rule.Align)
	}
	to := []byte(string(key) + suffix)
	if c.Opt.Cluster && slot.Of(to) != slot.Of(key) { // use a hash tag to stay in the source's slot
		if to = []byte("{" + string(key) + "}" + suffix); slot.Of(to) != slot.Of(key) {
			return nil
		}
	}
	if _, taken := c.Find(to); taken {
		return nil
	}
	o := c.Opt.Defaults.Series
	o.Retention = rule.Retention
	labels := append(slices.Clone(s.Labels), series.Label{Name: "aggregation", Value: aggregator},
		series.Label{Name: "time_bucket", Value: strconv.FormatInt(rule.Bucket, 10)})
	target := series.New(o, labels)
	if err := c.createSeries(to, target); err != nil {
		return err
	}
	target.Source = string(key)
	s.Rules = append(s.Rules, series.Rule{To: string(to), Aggregator: rule.Aggregator, Bucket: rule.Bucket, Align: rule.Align, Open: -1})
	c.Effect([]byte("TS.CREATERULE"), key, to, []byte("AGGREGATION"), []byte(aggregator), decimal(int(rule.Bucket)), decimal(int(rule.Align)))
	return nil
}
