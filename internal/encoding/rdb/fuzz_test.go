package rdb_test

import (
	"bytes"
	"io"
	"testing"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
)

// Arbitrary input is either rejected or yields records that survive a write-read round trip.
func FuzzReader(f *testing.F) {
	f.Add(snapshot(rdb.Options{Compress: true})[:500])
	f.Add([]byte("REDIS0003\xfe\x00\xfd\x00\x00\x00\x60\x00\x01k\x01v\xff"))
	f.Add([]byte("VALKEY080\xf3\x01n\x01\x01\x02\x16\x01k\x01\x01f\x01v\x09\x00\x00\x00\x00\x00\x00\x00\xff"))
	f.Add([]byte("REDIS0015\xf2\x00\x01\x01f\xf3\x01meta\x02\x07\x00\xf7\x01\x02\x01\x05\x01s\x00\x1c\x01k\x01\x01\x00\x05\x03\x01a\xff"))
	for _, v := range oldValues() {
		if len(v.body) < 500 {
			p := append([]byte("REDIS0011"), byte(v.t))
			f.Add(append(append(append(p, "\x01k"...), v.body...), "\xff\x00\x00\x00\x00\x00\x00\x00\x00"...))
		}
	}
	f.Fuzz(func(t *testing.T, p []byte) {
		o := rdb.ReaderOptions{SkipChecksum: true}
		r := rdb.NewReader(bytes.NewReader(p), o)
		var out bytes.Buffer
		w := rdb.NewWriter(&out, rdb.Options{Version: 11})
		w.Header()
		var want []string
		skipping := rdb.NewReader(bytes.NewReader(p), rdb.ReaderOptions{SkipChecksum: true, SkipValues: true})
		for {
			ev, err := r.Next()
			_, skipErr := skipping.Next()
			if err != nil {
				break
			}
			if skipErr != nil || skipping.Offset() != r.Offset() {
				t.Fatalf("skipping ends at %d, not at %d: %v", skipping.Offset(), r.Offset(), skipErr)
			}
			rec, ok := ev.(*rdb.Record)
			if !ok {
				continue
			}
			checkConsistent(t, rec.Value)
			want = append(want, string(rec.Key)+canonical(rec.Value))
			w.SelectDB(rec.DB)
			w.Key(rec.Meta, rec.Key, rec.Value)
		}
		if err := w.End(); err != nil {
			t.Fatal(err)
		}
		again := rdb.NewReader(&out, rdb.ReaderOptions{})
		for i := 0; ; {
			ev, err := again.Next()
			if err == io.EOF && i == len(want) {
				return
			}
			if err != nil {
				t.Fatalf("record %d of %d: %v", i, len(want), err)
			}
			if rec, ok := ev.(*rdb.Record); ok {
				if got := string(rec.Key) + canonical(rec.Value); got != want[i] {
					t.Fatalf("%q became %q", want[i], got)
				}
				i++
			}
		}
	})
}

// Fuzzes value decoding as RESTORE does it, using payloads with a valid trailer.
func FuzzParseDump(f *testing.F) {
	for _, v := range oldValues() {
		if len(v.body) < 500 {
			f.Add(byte(v.t), v.body)
		}
	}
	f.Add(byte(rdb.TypeStreamListpacks3), []byte("\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"))
	f.Add(byte(rdb.TypeStreamIdempotent), []byte("\x00\x00\x02\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80\x05\x00\x00\x00"))
	f.Fuzz(func(t *testing.T, typ byte, body []byte) {
		v, err := rdb.ParseDump(rdb.AppendDumpRaw(nil, rdb.Type(typ), body, 11))
		if err != nil {
			return
		}
		checkConsistent(t, v)
		a := rdb.Appender{Compress: true}
		again, err := rdb.ParseDump(a.AppendDump(nil, v, 11))
		if err != nil || canonical(again) != canonical(v) {
			t.Fatalf("%s\nbecame %s, %v", canonical(v), canonical(again), err)
		}
	})
}

// Strings round-trip through DUMP payloads.
func FuzzDumpString(f *testing.F) {
	f.Add([]byte("-128"), true)
	f.Add(bytes.Repeat([]byte("abc"), 50), true)
	f.Fuzz(func(t *testing.T, s []byte, compress bool) {
		a := rdb.Appender{Compress: compress}
		v, err := rdb.ParseDump(a.AppendDumpString(nil, s, 10))
		if err != nil || !bytes.Equal(v.String, s) {
			t.Fatalf("%q became %q, %v", s, v.String, err)
		}
	})
}
