package inspect

import (
	"bytes"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/series"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// The JSON export includes a time series' samples and a Bloom filter's item count.
func TestJSONOfSketches(t *testing.T) {
	temperatures := series.New(series.Options{ChunkSize: series.ChunkSizeDefault}, []series.Label{{Name: "room", Value: "7"}})
	for i, v := range []float64{1.5, 2} {
		if _, err := temperatures.Add(series.Sample{Time: int64(i + 5), Value: v}, series.Block); err != nil {
			t.Fatal(err)
		}
	}
	filter := sketch.NewBloom(0.01, 100, 2)
	if _, err := filter.Add([]byte("x")); err != nil {
		t.Fatal(err)
	}
	for want, o := range map[string]keyspace.Object{
		`{"labels":{"room":"7"},"samples":[[5,1.5],[6,2]]}`: temperatures,
		`{"items":1}`: filter,
	} {
		var body, out bytes.Buffer
		w := rdb.NewWriter(&body, rdb.Options{Version: rdb.Version, NoChecksum: true})
		value := keyspace.Value{Kind: o.Kind(), Encoding: o.Encoding(), Object: o}
		codec.Write(w, value)
		if err := w.Flush(); err != nil {
			t.Fatal(err)
		}
		read, err := rdb.ParseDump(rdb.AppendDumpRaw(nil, codec.Type(value, rdb.Version), body.Bytes(), rdb.Version))
		if err != nil {
			t.Fatal(err)
		}
		if err := NewJSON(&out).Add(Key{Record: &rdb.Record{Key: []byte("k"), Value: read}}); err != nil {
			t.Fatal(err)
		}
		if !bytes.Contains(out.Bytes(), []byte(`"value":`+want+"}")) {
			t.Errorf("%s lacks %s", out.Bytes(), want)
		}
	}
}
