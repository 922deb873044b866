package codec

import (
	"bytes"
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/internal/array"
	"github.com/vedette-ha/vedette/server/keyspace"
)

func parsePayload(payload []byte) (keyspace.Value, error) {
	v, err := rdb.ParseDump(payload)
	if err != nil {
		return keyspace.Value{}, err
	}
	return Read(&v, &Limits{})
}

const (
	emptyStream = "\x00\x00\x05\x00\x00\x00\x00\x00\x00"
	rawID       = "\x00\x00\x00\x00\x00\x00\x00\x01\x00\x00\x00\x00\x00\x00\x00\x01"
	noTime      = "\x00\x00\x00\x00\x00\x00\x00\x00"
	// numbers is an array of an integer, two floats and a short string.
	numbers = "\x04\x01\x07" + "\x00\x01\xfc\xff\xff\xff\xff\xff\xff\xff" + "\x01\x02\x00\x00\x00\x00\x00\x00\x04\x40" +
		"\x02\x02\x00\x00\x00\x00\x00\x00\x08\x40" + "\x09\x03\x03elm"
)

func TestArrayElementsAreText(t *testing.T) {
	v, err := parsePayload(rdb.AppendDumpRaw(nil, rdb.TypeArray, []byte(numbers), 14))
	if err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, e := range v.Object.(*array.Array).All() {
		got = append(got, e)
	}
	if next := v.Object.(*array.Array).Next; !slices.Equal(got, []string{"-4", "2.5", "3.0", "elm"}) || next != 8 {
		t.Errorf("%q, next %d", got, next)
	}
}

// A payload with a Redis 8 or Valkey 9 RDB type is either rejected or survives a round trip through
// each format that can represent it.
func FuzzLaterTypes(f *testing.F) {
	for t, body := range map[rdb.Type]string{
		rdb.TypeArray:            numbers,
		rdb.TypeValkeyHash:       "\x02\x01a\x01v\xff\xff\xff\xff\xff\xff\xff\x7f\x01b\x01v\xff\xff\xff\xff\xff\xff\xff\xff",
		rdb.TypeStreamIdempotent: emptyStream + "\x00" + "\x09\x02\x01\x01p\x02\x01i\x01\x01\x01j\x02\x01\x02\x00",
		rdb.TypeStreamReleased:   emptyStream + "\x01\x01g\x00\x00\x00\x01" + rawID + noTime + "\x01\x00\x01" + rawID + "\x09\x02\x00\x00\x00",
	} {
		if _, err := parsePayload(newerTypePayload(t, []byte(body))); err != nil {
			f.Fatalf("type %d: %v", t, err)
		}
		f.Add(byte(t), []byte(body))
	}
	f.Fuzz(func(t *testing.T, typ byte, body []byte) {
		v, err := parsePayload(newerTypePayload(rdb.Type(typ), body))
		if fault, ok := err.(*rdb.Fault); ok {
			t.Fatal(fault)
		}
		if err != nil || rdb.Type(typ) < rdb.TypeValkeyHash {
			return
		}
		for _, version := range []int{v.RDBVersion(), rdb.VersionValkey} {
			if !rdb.Holds(version, v.RDBVersion()) {
				continue
			}
			var out bytes.Buffer
			w := rdb.NewWriter(&out, rdb.Options{Version: version})
			Write(w, v)
			_ = w.Flush()
			again, err := parsePayload(rdb.AppendDumpRaw(nil, Type(v, version), out.Bytes(), version))
			if err != nil {
				t.Fatalf("version %d: %v", version, err)
			}
			var before, after Digest
			before.MixValue(v, false)
			after.MixValue(again, false)
			if before != after || again.RDBVersion() != v.RDBVersion() {
				t.Fatalf("a round trip through RDB version %d changed the value", version)
			}
		}
	})
}

func newerTypePayload(t rdb.Type, body []byte) []byte {
	if t == rdb.TypeValkeyHash {
		return rdb.AppendDumpRaw(nil, t, body, rdb.VersionValkey)
	}
	return rdb.AppendDumpRaw(nil, t, body, rdb.VersionArrays)
}
