package codec

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/series"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// sketches returns one value of each probabilistic type and two time series, each filled with n items.
func sketches(n int) []keyspace.Object {
	b, c := sketch.NewBloom(0.01, 50, 2), sketch.NewCuckoo(64, 2, 20, 1)
	m, top, d := sketch.NewCounts(300, 3), sketch.NewTop(5, 50, 3, 0.9), sketch.NewDigest(20)
	for i := range n {
		item := fmt.Append(nil, i)
		b.Add(item)
		c.Add(item)
		m.Add(item, uint64(i))
		top.Add(item, uint32(i%9+1))
		d.Add(float64(i), 1)
	}
	s := series.New(series.Options{ChunkSize: 128}, []series.Label{{Name: "a", Value: "b"}})
	plain := series.New(series.Options{ChunkSize: 128, Uncompressed: true}, nil)
	for _, a := range []series.Aggregator{series.AggAvg, series.AggMin, series.AggFirst, series.AggStdP, series.AggTWA, series.AggCount} {
		s.Rules = append(s.Rules, series.Rule{To: "x", Aggregator: a, Bucket: 10, Open: 0})
	}
	for i := range n {
		s.Add(series.Sample{Time: int64(i * i), Value: float64(i % 10)}, series.Block)
		plain.Add(series.Sample{Time: int64(i), Value: float64(i % 10)}, series.Block)
	}
	return []keyspace.Object{b, c, m, top, d, s, plain}
}

// Each module type survives a DUMP round trip. A payload that lacks one of its serialized numbers or
// strings is rejected, except that a t-digest may still decode.
func TestModuleRoundTrip(t *testing.T) {
	for _, n := range []int{0, 3, 1000} {
		for _, o := range sketches(n) {
			v := keyspace.Value{Kind: o.Kind(), Object: o}
			first := payload(t, v)
			read, err := rdb.ParseDump(first)
			if err != nil {
				t.Fatalf("%s: %v", o.Kind(), err)
			}
			again, err := Read(&read, &Limits{})
			if err != nil {
				t.Fatalf("%s with %d items: %v", o.Kind(), n, err)
			}
			if second := payload(t, again); !bytes.Equal(first, second) {
				t.Errorf("%s with %d items: payload changed after a round trip", o.Kind(), n)
			}
			for i := range read.Parts {
				damaged := read
				damaged.Parts = append(append([]rdb.ModulePart{}, read.Parts[:i]...), read.Parts[i+1:]...)
				if v, err := Read(&damaged, &Limits{}); err == nil && o.Kind() != keyspace.Digest {
					t.Errorf("%s without part %d was accepted: %v", o.Kind(), i, v)
				}
			}
		}
	}
}
