package command

import (
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// TS.INFO key [DEBUG]
func cmdTSInfo(c *Ctx) error {
	s, err := c.seriesToRead(c.Args[1])
	if err != nil {
		return err
	}
	debug := len(c.Args) > 2 && resp.Is(c.Args[2], "DEBUG")
	chunks := s.Chunks()
	last, _ := s.Newest()
	n := 14
	if debug {
		n += 2
	}
	c.Out.Map(n)
	for _, p := range []infoField{{"totalSamples", int64(s.Len())}, {"memoryUsage", s.MemoryUsage(0)}, {"firstTimestamp", s.First()},
		{"lastTimestamp", last.Time}, {"retentionTime", s.Retention}, {"chunkCount", int64(max(len(chunks), 1))}, {"chunkSize", int64(s.ChunkSize)}} {
		c.Out.Status(p.name)
		c.Out.Int(p.value)
	}
	c.Out.Status("chunkType")
	if s.Uncompressed {
		c.Out.Status("uncompressed")
	} else {
		c.Out.Status("compressed")
	}
	c.Out.Status("duplicatePolicy")
	if s.Policy == series.NoPolicy {
		c.Out.Null()
	} else {
		c.Out.Status(series.PolicyNames[s.Policy])
	}
	c.Out.Status("labels")
	c.writeAllLabels(s)
	c.Out.Status("sourceKey")
	if source, _ := c.sourceOf(string(c.Args[1]), s); source == nil {
		c.Out.Null()
	} else {
		c.Out.BulkString(s.Source)
	}
	c.Out.Status("rules")
	c.writeRules(c.rulesOf(c.Args[1], s))
	c.Out.Status("ignoreMaxTimeDiff")
	c.Out.Int(s.IgnoreTime)
	c.Out.Status("ignoreMaxValDiff")
	c.writeSampleValue(s.IgnoreValue)
	if debug {
		c.debugSeries(chunks)
	}
	return nil
}

func (c *Ctx) writeRules(all []series.Rule) {
	if c.Out.RESP3 {
		c.Out.Map(len(all))
	} else {
		c.Out.Array(len(all))
	}
	for _, r := range all {
		if c.Out.RESP3 {
			c.Out.BulkString(r.To)
			c.Out.Array(3)
		} else {
			c.Out.Array(4)
			c.Out.BulkString(r.To)
		}
		c.Out.Int(r.Bucket)
		c.Out.Status(strings.ToUpper(series.AggregatorNames[r.Aggregator]))
		c.Out.Int(r.Align)
	}
}

func (c *Ctx) debugSeries(chunks []series.ChunkInfo) {
	c.Out.Status("keySelfName")
	c.Out.Bulk(c.Args[1])
	c.Out.Status("Chunks")
	c.Out.Array(len(chunks))
	for _, k := range chunks {
		c.Out.Map(5)
		for _, p := range []infoField{{"startTimestamp", k.First}, {"endTimestamp", k.Last}, {"samples", int64(k.Samples)}, {"size", int64(k.Bytes)}} {
			c.Out.Status(p.name)
			c.Out.Int(p.value)
		}
		c.Out.Status("bytesPerSample")
		c.writeSampleValue(float64(k.Bytes) / float64(k.Samples))
	}
}
