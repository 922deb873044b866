package command

import (
	"strconv"

	"github.com/vedette-ha/vedette/server/keyspace/series"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// Defaults holds the default options for new filters and time series, from the bf-*, cf-* and ts-*
// directives. Replicas may have different defaults, so creation is always propagated with explicit
// options.
type Defaults struct {
	Bloom       BloomOptions
	Cuckoo      CuckooOptions
	Series      series.Options
	Compactions []Compaction // rules for a series created implicitly by its first sample
}

// BloomOptions holds the parameters of a new Bloom filter.
type BloomOptions struct {
	Rate      float64
	Capacity  int64
	Expansion int64 // 0 means non-scaling
}

// CuckooOptions holds the parameters of a new cuckoo filter.
type CuckooOptions struct{ Capacity, Bucket, Iterations, Expansion int64 }

// StandardDefaults returns the built-in defaults, used when no directive overrides them.
func StandardDefaults() Defaults {
	return Defaults{
		Bloom:  BloomOptions{Rate: 0.01, Capacity: 100, Expansion: 2},
		Cuckoo: CuckooOptions{Capacity: 1024, Bucket: 2, Iterations: 20, Expansion: 1},
		Series: series.Options{ChunkSize: series.ChunkSizeDefault, Policy: series.Block},
	}
}

// SeriesPolicies returns the valid DUPLICATE_POLICY values, which control how duplicate timestamps are
// handled.
func SeriesPolicies() []string { return series.PolicyNames[:] }

// createBloom creates a Bloom filter at key and propagates it as BF.RESERVE.
func (c *Ctx) createBloom(key []byte, o BloomOptions) (*sketch.Bloom, error) {
	b := sketch.NewBloom(o.Rate, uint64(o.Capacity), uint32(o.Expansion))
	if b == nil {
		return nil, errFilterSize
	}
	if err := c.reserve(key, b); err != nil {
		return nil, err
	}
	c.Changed(ModuleEvent, "bf.reserve", key)
	args := [][]byte{[]byte("BF.RESERVE"), key, strconv.AppendFloat(nil, o.Rate, 'g', -1, 64), decimal(int(o.Capacity))}
	if o.Expansion == 0 {
		c.Effect(append(args, []byte("NONSCALING"))...)
	} else {
		c.Effect(append(args, []byte("EXPANSION"), decimal(int(o.Expansion)))...)
	}
	return b, nil
}

// createCuckoo creates a cuckoo filter at key and propagates it as CF.RESERVE.
func (c *Ctx) createCuckoo(key []byte, o CuckooOptions) (*sketch.Cuckoo, error) {
	o.Capacity = max(o.Capacity, 2*o.Bucket) // the configured default may be below this minimum
	f := sketch.NewCuckoo(uint64(o.Capacity), int(o.Bucket), int(o.Iterations), uint64(o.Expansion))
	if f == nil {
		return nil, errFilterSize
	}
	if err := c.reserve(key, f); err != nil {
		return nil, err
	}
	c.Changed(ModuleEvent, "cf.reserve", key)
	c.Effect([]byte("CF.RESERVE"), key, decimal(int(o.Capacity)), []byte("BUCKETSIZE"), decimal(int(o.Bucket)),
		[]byte("MAXITERATIONS"), decimal(int(o.Iterations)), []byte("EXPANSION"), decimal(int(o.Expansion)))
	return f, nil
}
