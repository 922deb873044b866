package command

import (
	"strconv"

	"github.com/vedette-ha/vedette/server/keyspace/series"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// Defaults are the options of new filters and time series that a command does not name: the
// directives bf-…, cf-… and ts-…. Replicas may have other defaults, so they always get all options
// of a new filter or series.
type Defaults struct {
	Bloom       BloomOptions
	Cuckoo      CuckooOptions
	Series      series.Options
	Compactions []Compaction // that a series gets which the first sample makes
}

// BloomOptions are those of a new Bloom filter.
type BloomOptions struct {
	Rate      float64
	Capacity  int64
	Expansion int64 // 0: it does not grow
}

// CuckooOptions are those of a new cuckoo filter.
type CuckooOptions struct{ Capacity, Bucket, Iterations, Expansion int64 }

// StandardDefaults are those without directives.
func StandardDefaults() Defaults {
	return Defaults{
		Bloom:  BloomOptions{Rate: 0.01, Capacity: 100, Expansion: 2},
		Cuckoo: CuckooOptions{Capacity: 1024, Bucket: 2, Iterations: 20, Expansion: 1},
		Series: series.Options{ChunkSize: series.ChunkSizeDefault, Policy: series.Block},
	}
}

// SeriesPolicies are the words of DUPLICATE_POLICY, for a second sample with the same time.
func SeriesPolicies() []string { return series.PolicyNames[:] }

// createBloom makes a filter at key.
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

// createCuckoo makes a filter at key.
func (c *Ctx) createCuckoo(key []byte, o CuckooOptions) (*sketch.Cuckoo, error) {
	o.Capacity = max(o.Capacity, 2*o.Bucket) // directives can ask for less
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
