package command

import (
	"math"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// DigestCommands returns the t-digest commands. See
// https://redis.io/docs/latest/commands/?group=tdigest
func DigestCommands() []Row {
	return []Row{
		{Name: "TDIGEST.CREATE", Run: cmdTDigestCreate},
		{Name: "TDIGEST.RESET", Run: cmdTDigestReset},
		{Name: "TDIGEST.ADD", Run: cmdTDigestAdd},
		{Name: "TDIGEST.MERGE", Run: cmdTDigestMerge},
		{Name: "TDIGEST.MIN", Run: cmdTDigestMin},
		{Name: "TDIGEST.MAX", Run: cmdTDigestMax},
		{Name: "TDIGEST.QUANTILE", Run: cmdTDigestQuantile},
		{Name: "TDIGEST.CDF", Run: cmdTDigestCDF},
		{Name: "TDIGEST.RANK", Run: cmdTDigestRank},
		{Name: "TDIGEST.REVRANK", Run: cmdTDigestRevRank},
		{Name: "TDIGEST.BYRANK", Run: cmdTDigestByRank},
		{Name: "TDIGEST.BYREVRANK", Run: cmdTDigestByRevRank},
		{Name: "TDIGEST.TRIMMED_MEAN", Run: cmdTDigestTrimmedMean},
		{Name: "TDIGEST.INFO", Run: cmdTDigestInfo},
	}
}

const defaultDigestCompression = 100

var errDigestNoKey = resp.NewError("ERR T-Digest: key does not exist")

func digestCompressionOf(arg []byte) (float64, error) {
	n, err := parseIntInRange(arg, 1, sketch.CompressionMax, "ERR T-Digest: compression parameter needs to be a positive integer")
	return float64(n), err
}

// TDIGEST.CREATE key [COMPRESSION compression]
func cmdTDigestCreate(c *Ctx) error {
	compression := float64(defaultDigestCompression)
	if len(c.Args) > 2 {
		if len(c.Args) != 4 {
			return resp.Errorf("ERR wrong number of arguments for 'tdigest.create' command")
		}
		if !resp.Is(c.Args[2], "COMPRESSION") {
			return resp.Errorf("ERR T-Digest: wrong keyword")
		}
		var err error
		if compression, err = digestCompressionOf(c.Args[3]); err != nil {
			return err
		}
	}
	if _, taken, err := c.FindKind(c.Args[1], keyspace.Digest); err != nil {
		return err
	} else if taken {
		return resp.Errorf("ERR T-Digest: key already exists")
	}
	if err := c.createObject(c.Args[1], sketch.NewDigest(compression)); err != nil {
		return err
	}
	c.Out.Status("OK")
	return nil
}

// digestAt looks up the t-digest at key for reading.
func (c *Ctx) digestAt(key []byte) (*sketch.Digest, error) {
	d, exists, err := readObject[*sketch.Digest](c, key, keyspace.Digest)
	if err == nil && !exists {
		err = errDigestNoKey
	}
	return d, err
}

// TDIGEST.RESET key
func cmdTDigestReset(c *Ctx) error {
	d, err := c.digestAt(c.Args[1])
	if err != nil {
		return err
	}
	if err := c.createObject(c.Args[1], sketch.NewDigest(d.Compression())); err != nil {
		return err
	}
	c.Out.Status("OK")
	return nil
}

// parseDigestFloats parses Args[from:] as floats. text names the argument in errors.
func (c *Ctx) parseDigestFloats(from int, text string) ([]float64, error) {
	all := make([]float64, 0, len(c.Args)-from)
	for _, arg := range c.Args[from:] {
		f, ok := resp.ParseFloat(arg)
		if !ok || math.IsNaN(f) {
			return nil, resp.Errorf("ERR T-Digest: error parsing %s", text)
		}
		all = append(all, f)
	}
	return all, nil
}

// TDIGEST.ADD key value [value ...]
func cmdTDigestAdd(c *Ctx) error {
	d, exists, err := mutableObject[*sketch.Digest](c, c.Args[1], keyspace.Digest)
	if err != nil {
		return err
	}
	if !exists {
		return errDigestNoKey
	}
	values, err := c.parseDigestFloats(2, "val parameter")
	if err != nil {
		return err
	}
	for _, v := range values {
		if math.IsInf(v, 0) {
			return resp.Errorf("ERR T-Digest: val parameter needs to be a finite number")
		}
	}
	for _, v := range values {
		d.Add(v, 1)
	}
	c.changedObject(c.Args[1])
	c.Out.Status("OK")
	return nil
}

// TDIGEST.MERGE destination numkeys source [source ...] [COMPRESSION compression] [OVERRIDE]
func cmdTDigestMerge(c *Ctx) error {
	n, err := parseIntInRange(c.Args[2], 1, math.MaxInt32, "ERR T-Digest: numkeys needs to be a positive integer")
	if err != nil {
		return err
	}
	rest := c.Args[3:]
	if int64(len(rest)) < n {
		return resp.Errorf("ERR wrong number of arguments for 'tdigest.merge' command")
	}
	given, override := 0.0, false
	for args := rest[n:]; len(args) > 0; args = args[1:] {
		switch {
		case resp.Is(args[0], "OVERRIDE"):
			override = true
		case resp.Is(args[0], "COMPRESSION") && len(args) > 1:
			if given, err = digestCompressionOf(args[1]); err != nil {
				return err
			}
			args = args[1:]
		default:
			return resp.Errorf("ERR T-Digest: wrong keyword")
		}
	}
	old, exists, err := readObject[*sketch.Digest](c, c.Args[1], keyspace.Digest)
	if err != nil {
		return err
	}
	from := make([]*sketch.Digest, n)
	compression := 0.0
	for i := range from {
		if from[i], err = c.digestAt(rest[i]); err != nil {
			return err
		}
		compression = max(compression, from[i].Compression())
	}
	if exists && !override {
		from, compression = append([]*sketch.Digest{old}, from...), old.Compression()
	}
	if given > 0 {
		compression = given
	}
	if err := c.checkDigestMerge(from); err != nil {
		return err
	}
	merged := sketch.NewDigest(compression)
	for _, d := range from {
		merged.Merge(d)
	}
	if err := c.createObject(c.Args[1], merged); err != nil {
		return err
	}
	c.Out.Status("OK")
	return nil
}

// checkDigestMerge refuses a merge that overflows or takes too long.
func (c *Ctx) checkDigestMerge(from []*sketch.Digest) error {
	const nodeCost = 256 // work budget charged per centroid, since merging sorts them
	weight := 0.0
	for _, d := range from {
		if weight += d.Weight(); weight > sketch.WeightMax && !c.Obey {
			return resp.Errorf("ERR T-Digest: overflow detected")
		}
		if !c.spend(nodeCost * d.Len()) {
			return resp.Errorf("ERR T-Digest: too many nodes for one MERGE: merge fewer digests at a time")
		}
	}
	return nil
}

// TDIGEST.MIN key
func cmdTDigestMin(c *Ctx) error {
	d, err := c.digestAt(c.Args[1])
	if err == nil {
		c.Out.Double(d.Min())
	}
	return err
}

// TDIGEST.MAX key
func cmdTDigestMax(c *Ctx) error {
	d, err := c.digestAt(c.Args[1])
	if err == nil {
		c.Out.Double(d.Max())
	}
	return err
}

// queryDigest parses Args[2:] as floats in [low, high] and replies with an array, calling reply for
// each value.
func (c *Ctx) queryDigest(argName string, low, high float64, rangeErr string, reply func(d *sketch.Digest, x float64)) error {
	d, err := c.digestAt(c.Args[1])
	if err != nil {
		return err
	}
	all, err := c.parseDigestFloats(2, argName)
	if err != nil {
		return err
	}
	for _, x := range all {
		if x < low || x > high {
			return resp.Errorf("ERR T-Digest: %s", rangeErr)
		}
	}
	c.Out.Array(len(all))
	for _, x := range all {
		reply(d, x)
	}
	return nil
}

var infinite = math.Inf(1)

// TDIGEST.QUANTILE key quantile [quantile ...]
func cmdTDigestQuantile(c *Ctx) error {
	return c.queryDigest("quantile", 0, 1, "quantile should be in [0,1]", func(d *sketch.Digest, q float64) {
		c.Out.Double(d.Quantile(q))
	})
}

// TDIGEST.CDF key value [value ...]
func cmdTDigestCDF(c *Ctx) error {
	return c.queryDigest("cdf", -infinite, infinite, "", func(d *sketch.Digest, x float64) {
		if d.Empty() {
			c.Out.Double(math.NaN())
			return
		}
		c.Out.Double(d.Below(x) / d.Weight())
	})
}

// digestRank replies with the rank of each argument: -2 if the digest is empty, and -1 if the value
// ranks before all observations.
func (c *Ctx) digestRank(rank func(d *sketch.Digest, x float64) float64) error {
	return c.queryDigest("value", -infinite, infinite, "", func(d *sketch.Digest, x float64) {
		if d.Empty() {
			c.Out.Int(-2)
			return
		}
		c.Out.Int(int64(rank(d, x)))
	})
}

// TDIGEST.RANK key value [value ...]
func cmdTDigestRank(c *Ctx) error {
	return c.digestRank(func(d *sketch.Digest, x float64) float64 {
		if x < d.Min() {
			return -1
		}
		return d.Below(x)
	})
}

// TDIGEST.REVRANK key value [value ...]
func cmdTDigestRevRank(c *Ctx) error {
	return c.digestRank(func(d *sketch.Digest, x float64) float64 {
		if x > d.Max() {
			return -1
		}
		return d.Weight() - d.Below(x)
	})
}

// digestByRank replies with the estimated value at each requested rank, or with outOfRange for a rank
// past the last observation.
func (c *Ctx) digestByRank(outOfRange float64, position func(d *sketch.Digest, rank float64) float64) error {
	for _, arg := range c.Args[2:] {
		if _, err := parseIntInRange(arg, 0, math.MaxInt64, "ERR T-Digest: rank needs to be non negative"); err != nil {
			return err
		}
	}
	return c.queryDigest("rank", 0, infinite, "", func(d *sketch.Digest, rank float64) {
		switch {
		case d.Empty():
			c.Out.Double(math.NaN())
		case rank >= d.Weight():
			c.Out.Double(outOfRange)
		default:
			c.Out.Double(d.At(position(d, rank)))
		}
	})
}

// TDIGEST.BYRANK key rank [rank ...]
func cmdTDigestByRank(c *Ctx) error {
	return c.digestByRank(infinite, func(_ *sketch.Digest, rank float64) float64 { return rank })
}

// TDIGEST.BYREVRANK key rank [rank ...]
func cmdTDigestByRevRank(c *Ctx) error {
	return c.digestByRank(-infinite, func(d *sketch.Digest, rank float64) float64 { return d.Weight() - 1 - rank })
}

// TDIGEST.TRIMMED_MEAN key low_cut_percentile high_cut_percentile
func cmdTDigestTrimmedMean(c *Ctx) error {
	d, err := c.digestAt(c.Args[1])
	if err != nil {
		return err
	}
	cuts, err := c.parseDigestFloats(2, "cut_percentile")
	if err != nil {
		return err
	}
	if min(cuts[0], cuts[1]) < 0 || max(cuts[0], cuts[1]) > 1 {
		return resp.Errorf("ERR T-Digest: low_cut_percentile and high_cut_percentile should be in [0,1]")
	}
	if cuts[0] >= cuts[1] {
		return resp.Errorf("ERR T-Digest: low_cut_percentile should be lower than high_cut_percentile")
	}
	c.Out.Double(d.TrimmedMean(cuts[0], cuts[1]))
	return nil
}

// TDIGEST.INFO key
func cmdTDigestInfo(c *Ctx) error {
	d, err := c.digestAt(c.Args[1])
	if err != nil {
		return err
	}
	i := d.Info()
	c.writeInfoFields([]infoField{{"Compression", i.Compression}, {"Capacity", i.Capacity}, {"Merged nodes", i.Merged},
		{"Unmerged nodes", i.Unmerged}, {"Merged weight", i.MergedWeight}, {"Unmerged weight", i.UnmergedWeight},
		{"Observations", i.Observations}, {"Total compressions", i.Compressions}, {"Memory usage", i.Memory}})
	return nil
}
