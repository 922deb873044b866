package codec

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/hash"
)

// hashText formats all fields, values and expiry times of a hash, for comparison.
func hashText(v keyspace.Value) string {
	h, _ := v.Object.(*hash.Hash)
	if h == nil {
		h = hash.FromListpack(v.Bytes)
	}
	var all []string
	for field, val := range h.All() {
		all = append(all, fmt.Sprintf("%q %q %d\n", field, val, h.ExpireAt(field)))
	}
	slices.Sort(all)
	return strings.Join(all, "")
}

// Hashes keep their contents and encoding through a DUMP round trip.
func TestHashRoundTrip(t *testing.T) {
	limits := Limits{HashMaxEntries: 512, HashMaxValue: 64}
	timed := func(n int, packed bool) keyspace.Value {
		h := hash.New()
		for i := range n {
			field := fmt.Appendf(nil, "f%d", i)
			h.Set(field, fmt.Append(nil, i))
			if i%3 > 0 {
				h.SetExpire(field, 1893456000000+int64(i*7919%1000))
			}
		}
		h.SetPacked(packed)
		return keyspace.Value{Kind: keyspace.Hash, Encoding: h.Encoding(), Object: h}
	}
	small := listpackValue(keyspace.Hash, listpackOf([][]byte{[]byte("a"), []byte("1"), []byte("b"), []byte("two")}))
	for want, v := range map[rdb.Type]keyspace.Value{
		rdb.TypeHashListpack:   small,
		rdb.TypeHash:           timed(1, false), // its only field has no TTL
		rdb.TypeHashListpackEx: timed(200, true),
		rdb.TypeHashMetadata:   timed(1000, false),
	} {
		if got := Type(v, rdb.Version); got != want {
			t.Errorf("type %d, want %d", got, want)
		}
		read, err := rdb.ParseDump(payload(t, v))
		if err != nil {
			t.Fatal(err)
		}
		decoded, err := Read(&read, &limits)
		if err != nil {
			t.Fatal(err)
		}
		if hashText(decoded) != hashText(v) {
			t.Errorf("type %d came back as\n%.300s", want, hashText(decoded))
		}
		if want != rdb.TypeHash && decoded.Encoding != v.Encoding {
			t.Errorf("type %d came back as %v", want, decoded.Encoding)
		}
	}
}

// A listpackex payload is sorted by expiry time, and fields without a TTL come last.
func TestListpackExSortedByExpiry(t *testing.T) {
	h := hash.New()
	for i, ms := range []int64{500, -1, 300, 400, -1} {
		field := fmt.Append(nil, "f", i)
		h.Set(field, []byte("v"))
		if ms > 0 {
			h.SetExpire(field, ms)
		}
	}
	var got []string
	for _, e := range listpackElements(encodeListpackEx(h)) {
		got = append(got, string(e))
	}
	if want := "f2 v 300 f3 v 400 f0 v 500 f1 v 0 f4 v 0"; strings.Join(got, " ") != want {
		t.Errorf("%q, want %s", got, want)
	}
}

// The listpack size estimates are true upper bounds. An oversized listpack would crash the process.
func TestMaxListpackSize(t *testing.T) {
	for size := range 300 {
		h := hash.New()
		elements := [][]byte{[]byte("-9223372036854775808"), bytes.Repeat([]byte("x"), 100*size), bytes.Repeat([]byte("7"), size)}
		for i, e := range elements {
			h.Set(e, e)
			h.SetExpire(e, math.MaxInt64-1-int64(i))
		}
		if got, limit := len(listpackOf(elements)), maxListpackSize(elements); got > limit {
			t.Fatalf("size %d: listpack has %d bytes, exceeding the bound %d", size, got, limit)
		}
		if got, limit := len(encodeListpackEx(h)), maxListpackExSize(h); got > limit {
			t.Fatalf("size %d: listpackex has %d bytes, exceeding the bound %d", size, got, limit)
		}
	}
}

// Every accepted hash payload survives a round trip unchanged.
func FuzzHash(f *testing.F) {
	f.Add(byte(16), []byte("\x11\x11\x00\x00\x00\x04\x00\x81a\x02\x01\x01\x81b\x02\x02\x01\xff"))
	f.Add(byte(4), []byte("\x02\x01a\x011\x01b\x012"))
	f.Add(byte(24), []byte("\xe8\x03\x00\x00\x00\x00\x00\x00\x02\x01\x01a\x011\x00\x01b\x012"))
	f.Add(byte(25), append([]byte("\xe8\x03\x00\x00\x00\x00\x00\x00\x11"),
		listpack.AppendInt(listpack.Append(listpack.Append(listpack.New(), []byte("a")), []byte("b")), 1000)...))
	f.Fuzz(func(t *testing.T, typ byte, body []byte) {
		fuzzRoundTrip(t, typ, body, rdb.KindHash, Limits{HashMaxEntries: 3, HashMaxValue: 4}, hashText)
	})
}
