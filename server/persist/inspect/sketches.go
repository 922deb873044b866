package inspect

import (
	"math"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/own"
	"github.com/vedette-ha/vedette/server/keyspace/series"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
	"github.com/vedette-ha/vedette/server/keyspace/suggest"
)

// jsonSeries is a time series. NaN and infinite values are encoded as strings.
type jsonSeries struct {
	Labels  map[string]string `json:"labels"`
	Samples [][2]any          `json:"samples"`
}

// jsonSketch returns the JSON form of a type that Redis implements as a module. For most, that is only
// the item count.
func jsonSketch(v *rdb.Value) (any, error) {
	value, err := codec.Read(v, &codec.Limits{})
	if err != nil {
		return nil, err
	}
	if value.Kind == keyspace.Own {
		pairs := []pair{}
		for field, data := range own.ViewOf(value).All() {
			pairs = append(pairs, pair{Field: field, Value: data})
		}
		return pairs, nil
	}
	switch o := value.Object.(type) {
	case *series.Series:
		out := jsonSeries{Labels: map[string]string{}, Samples: [][2]any{}}
		for _, l := range o.Labels {
			out.Labels[l.Name] = l.Value
		}
		o.Each(0, math.MaxInt64, func(s series.Sample) bool {
			point := [2]any{s.Time, s.Value}
			if math.IsNaN(s.Value) || math.IsInf(s.Value, 0) {
				point[1] = strconv.FormatFloat(s.Value, 'g', -1, 64)
			}
			out.Samples = append(out.Samples, point)
			return true
		})
		return out, nil
	case *suggest.Set:
		pairs := []pair{}
		for e := range o.All() {
			pairs = append(pairs, pair{Member: text(e.Text), Value: text(e.Payload), Score: strconv.AppendFloat(nil, e.Score, 'g', -1, 64)})
		}
		return pairs, nil
	case *sketch.Top:
		pairs := []pair{}
		names, counts := o.List()
		for i := range names {
			pairs = append(pairs, pair{Member: names[i], Score: strconv.AppendUint(nil, uint64(counts[i]), 10)})
		}
		return pairs, nil
	}
	return map[string]int{"items": value.Object.Len()}, nil
}
