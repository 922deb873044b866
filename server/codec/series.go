package codec

import (
	"math"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// Module encoding versions of time series.
const (
	minSeriesVersion   = 7 // lacks the thresholds of the IGNORE option
	seriesWriteVersion = 8 // readable by Redis 8.4 and earlier, and by later versions
	// This version adds a count of valid samples to each compaction rule.
	maxSeriesVersion = 9
)

const (
	seriesUncompressed = 1
	seriesCompressed   = 2
)

func writeSeries(w *partsWriter, v keyspace.Value, key []byte) {
	s := v.Object.(*series.Series)
	last, _ := s.Newest()
	encoding := uint64(seriesCompressed)
	if s.Uncompressed {
		encoding = seriesUncompressed
	}
	// key is nil for DUMP, whose payload omits the compaction links to other keys.
	if key == nil {
		unlinked := *s
		unlinked.Source, unlinked.Rules = "", nil
		s = &unlinked
	}
	w.strings(key)
	w.ints(uint64(s.Retention), uint64(s.ChunkSize), encoding, uint64(last.Time))
	w.floats(last.Value)
	w.ints(uint64(s.Len()), uint64(s.Policy))
	if s.Source == "" {
		w.ints(0)
	} else {
		w.ints(1)
		w.strings([]byte(s.Source))
	}
	w.ints(uint64(s.IgnoreTime))
	w.floats(s.IgnoreValue)
	w.ints(uint64(len(s.Labels)))
	for _, l := range s.Labels {
		w.strings([]byte(l.Name), []byte(l.Value))
	}
	w.ints(uint64(len(s.Rules)))
	for i := range s.Rules {
		writeRule(w, s, &s.Rules[i])
	}
	writeChunks(w, s)
}

func writeChunks(w *partsWriter, s *series.Series) {
	w.ints(uint64(len(s.Chunks())))
	s.Packed(func(p series.Packed) {
		if p.Uncompressed {
			w.ints(uint64(p.First.Time), p.N, p.Size)
			w.strings(p.Data)
			return
		}
		w.ints(p.Size, p.N, p.Bits, math.Float64bits(p.First.Value), uint64(p.First.Time), uint64(p.Last.Time), uint64(p.Delta),
			math.Float64bits(p.Last.Value), p.Leading, p.Trailing)
		w.strings(p.Data)
	})
}

// writeRule writes a compaction rule, including the aggregator state that Redis keeps for the open
// bucket. readRule ignores that state, because our series keep the open bucket's samples even past
// their retention.
func writeRule(w *partsWriter, s *series.Series, r *series.Rule) {
	w.strings([]byte(r.To))
	open := max(r.Open, 0)
	w.ints(uint64(r.Bucket), uint64(r.Align), uint64(r.Aggregator), uint64(r.Open))
	value := func(a series.Aggregator) float64 {
		if r.Open < 0 {
			return 0
		}
		rule := *r
		rule.Aggregator = a
		x, _ := s.Bucket(&rule, r.Open)
		return x.Value
	}
	switch r.Aggregator {
	case series.AggMin, series.AggMax, series.AggRange:
		w.floats(value(series.AggMax), value(series.AggMin))
	case series.AggFirst:
		w.floats(value(series.AggFirst))
		w.ints(0)
	case series.AggAvg:
		w.floats(value(series.AggSum), value(series.AggCount))
		w.ints(0)
	case series.AggStdP, series.AggStdS, series.AggVarP, series.AggVarS:
		n, mean, variance := value(series.AggCount), value(series.AggAvg), value(series.AggVarP)
		w.floats(n*mean, n*(variance+mean*mean))
		w.ints(uint64(n))
	case series.AggTWA:
		w.floats(0)
		w.ints(0)
		w.floats(0)
		w.ints(uint64(open), uint64(open+r.Bucket), 0, 0, 0, 0, 0)
	default:
		w.floats(value(r.Aggregator))
	}
}

func readSeries(r *partsReader, version int) (keyspace.Object, error) {
	r.string() // skip the key name
	o := series.Options{Retention: int64(r.int()), ChunkSize: int(r.int()), Uncompressed: r.int() == seriesUncompressed}
	r.int()
	r.float()
	r.int()
	o.Policy = series.Policy(r.int())
	source := ""
	if r.int() == 1 {
		source = string(r.string())
	}
	if version > minSeriesVersion {
		o.IgnoreTime, o.IgnoreValue = int64(r.int()), r.float()
	}
	if o.Retention < 0 || o.ChunkSize < series.ChunkSizeMin || o.ChunkSize > series.ChunkSizeMax || o.Policy > series.Sum ||
		o.IgnoreTime < 0 || !(o.IgnoreValue >= 0) {
		return nil, errCorruptModule
	}
	var labels []series.Label
	for n := r.int(); n > 0 && !r.bad; n-- {
		labels = append(labels, series.Label{Name: string(r.string()), Value: string(r.string())})
	}
	s := series.New(o, labels)
	s.Source = source
	for n := r.int(); n > 0 && !r.bad; n-- {
		s.Rules = append(s.Rules, readRule(r, version))
	}
	for n := r.int(); n > 0 && !r.bad; n-- {
		p := readChunk(r, o.Uncompressed)
		if err := s.AddPacked(&p); err != nil {
			return nil, err
		}
	}
	for _, rule := range s.Rules {
		if rule.Bucket <= 0 || rule.Aggregator == 0 || int(rule.Aggregator) >= len(series.AggregatorNames) {
			return nil, errCorruptModule
		}
	}
	return s, nil
}

func readChunk(r *partsReader, uncompressed bool) series.Packed {
	if uncompressed {
		p := series.Packed{Uncompressed: true}
		r.int()
		p.N, p.Size, p.Data = r.int(), r.int(), r.string()
		return p
	}
	p := series.Packed{Size: r.int(), N: r.int(), Bits: r.int()}
	p.First.Value = math.Float64frombits(r.int())
	p.First.Time, p.Last.Time, p.Delta = int64(r.int()), int64(r.int()), int64(r.int())
	p.Last.Value = math.Float64frombits(r.int())
	p.Leading, p.Trailing, p.Data = r.int(), r.int(), r.string()
	return p
}

func readRule(r *partsReader, version int) series.Rule {
	rule := series.Rule{To: string(r.string()), Bucket: int64(r.int()), Align: int64(r.int()), Aggregator: series.Aggregator(r.int()), Open: int64(r.int())}
	if version == maxSeriesVersion {
		r.int()
	}
	stateFormat := map[series.Aggregator]string{ // aggregator state to skip; d: double, u: integer
		series.AggMin: "dd", series.AggMax: "dd", series.AggRange: "dd", series.AggFirst: "du", series.AggAvg: "ddu",
		series.AggStdP: "ddu", series.AggStdS: "ddu", series.AggVarP: "ddu", series.AggVarS: "ddu", series.AggTWA: "duduuuuuuu",
	}[rule.Aggregator]
	if stateFormat == "" {
		stateFormat = "d"
	}
	for _, kind := range stateFormat {
		if kind == 'd' {
			r.float()
		} else {
			r.int()
		}
	}
	return rule
}
