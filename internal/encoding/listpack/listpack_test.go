package listpack

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

func elements(lp []byte) (all []string) {
	for off := First(lp); off >= 0; off = Next(lp, off) {
		all = append(all, string(Get(lp, off).Append(nil)))
	}
	return all
}

func backwards(lp []byte) (all []string) {
	for off := Last(lp); off >= 0; off = Prev(lp, off) {
		all = append(all, string(Get(lp, off).Append(nil)))
	}
	slices.Reverse(all)
	return all
}

// The expected bytes come from DUMP of a small hash in Redis 7.0.
func TestBytesAsInRedis(t *testing.T) {
	lp := New()
	for _, s := range []string{"a", "1", "-1", "4096", "hello", "100000", "3000000000", "10000000000"} {
		lp = Append(lp, []byte(s))
	}
	want := "\x2f\x00\x00\x00\x08\x00" + "\x81a\x02" + "\x01\x01" + "\xdf\xff\x02" + "\xf1\x00\x10\x03" + "\x85hello\x06" +
		"\xf2\xa0\x86\x01\x04" + "\xf4\x00\x5e\xd0\xb2\x00\x00\x00\x00\x09" + "\xf4\x00\xe4\x0b\x54\x02\x00\x00\x00\x09" + "\xff"
	want = string([]byte{byte(len(want))}) + want[1:]
	if string(lp) != want {
		t.Errorf("got  %x\nwant %x", lp, want)
	}
}

// drawElement generates strings that cover all element encodings.
func drawElement(t *rapid.T) []byte {
	switch rapid.IntRange(0, 4).Draw(t, "form") {
	case 0:
		return strconv.AppendInt(nil, rapid.Int64().Draw(t, "int"), 10)
	case 1:
		return strconv.AppendInt(nil, int64(rapid.IntRange(-5000, 5000).Draw(t, "small")), 10)
	case 2:
		return []byte(rapid.SampledFrom([]string{"", "-", "-0", "00", "007", "+1", "-9223372036854775808",
			"9223372036854775807", "9223372036854775808", "99999999999999999999"}).Draw(t, "odd"))
	case 3:
		n := rapid.SampledFrom([]int{62, 63, 64, 124, 125, 126, 127, 128, 4094, 4095, 4096, 16376, 16377, 16378, 16379, 20000}).Draw(t, "len")
		return bytes.Repeat([]byte{'x'}, n)
	}
	return rapid.SliceOfN(rapid.Byte(), 0, 70).Draw(t, "bytes")
}

// A listpack behaves like a slice of strings under random edits.
func TestEditsAgainstSlice(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		lp, model := New(), []string{}
		for range rapid.IntRange(0, 30).Draw(t, "steps") {
			lp, model = edit(t, lp, model)
			if err := Validate(lp); err != nil {
				t.Fatalf("%v: %x", err, lp)
			}
			if got := elements(lp); !slices.Equal(got, model) {
				t.Fatalf("got %q, want %q", got, model)
			}
			if got := backwards(lp); !slices.Equal(got, model) {
				t.Fatalf("backwards %q, want %q", got, model)
			}
			checkLookups(t, lp, model)
		}
	})
}

func edit(t *rapid.T, lp []byte, model []string) ([]byte, []string) {
	s := drawElement(t)
	i := rapid.IntRange(0, len(model)).Draw(t, "index")
	off := Seek(lp, i)
	if i == len(model) {
		off = len(lp) - 1
	}
	switch rapid.IntRange(0, 5).Draw(t, "edit") {
	case 0:
		return Prepend(lp, s), slices.Insert(model, 0, string(s))
	case 1:
		return Append(lp, s), append(model, string(s))
	case 2:
		if i == len(model) {
			return lp, model
		}
		model[i] = string(s)
		return Replace(lp, off, s), model
	case 3:
		n := rapid.IntRange(0, 4).Draw(t, "n")
		return Delete(lp, off, n), slices.Delete(model, i, min(i+n, len(model)))
	case 4:
		other := Append(Append(New(), s), []byte("tail"))
		return Merge(lp, other), append(model, string(s), "tail")
	}
	return Insert(lp, off, s), slices.Insert(model, i, string(s))
}

func checkLookups(t *rapid.T, lp []byte, model []string) {
	if n := Len(lp); n != len(model) {
		t.Fatalf("Len = %d, want %d", n, len(model))
	}
	i := rapid.IntRange(-len(model)-1, len(model)).Draw(t, "seek")
	off, want := Seek(lp, i), i
	if i < 0 {
		want += len(model)
	}
	if want < 0 || want >= len(model) {
		if off != -1 {
			t.Fatalf("Seek(%d) = %d of %d", i, off, len(model))
		}
		return
	}
	e := Get(lp, off)
	if got := string(e.Append(nil)); got != model[want] || e.Len() != len(got) || !e.Equal([]byte(got)) {
		t.Fatalf("Seek(%d): %q, Len %d; want %q", i, got, e.Len(), model[want])
	}
	if got := Find(lp, First(lp), []byte(model[want]), 0); got < 0 || !Get(lp, got).Equal([]byte(model[want])) || got > off {
		t.Fatalf("Find(%q) = %d, is at %d", model[want], got, off)
	}
	if Find(lp, First(lp), []byte("not there"), 0) != -1 {
		t.Fatal("found a missing element")
	}
}

func TestFindSkips(t *testing.T) {
	lp := New()
	for s := range strings.FieldsSeq("a b b c c a") {
		lp = Append(lp, []byte(s))
	}
	if off := Find(lp, First(lp), []byte("b"), 1); off != Seek(lp, 2) {
		t.Errorf("Find = %d, want %d", off, Seek(lp, 2))
	}
	if off := Find(lp, First(lp), []byte("a"), 1); off != Seek(lp, 0) {
		t.Errorf("Find = %d, want %d", off, Seek(lp, 0))
	}
	if off := Find(lp, First(lp), []byte("zz"), 1); off != -1 {
		t.Errorf("Find = %d", off)
	}
}

// Find matches a number that another writer encoded as a string instead of an integer.
func TestFindStringThatIsANumber(t *testing.T) {
	lp := []byte("\x0a\x00\x00\x00\x01\x00\x8217\x03\xff")
	lp[0] = byte(len(lp))
	if err := Validate(lp); err != nil {
		t.Fatal(err)
	}
	if Find(lp, First(lp), []byte("17"), 0) != First(lp) {
		t.Error("not found")
	}
}

func TestCountOverflow(t *testing.T) {
	lp := New()
	for range 70000 {
		lp = AppendInt(lp, 1)
	}
	if n := Len(lp); n != 70000 {
		t.Errorf("Len = %d", n)
	}
	if err := Validate(lp); err != nil {
		t.Error(err)
	}
	if off := Seek(lp, 69999); off < 0 || Next(lp, off) != -1 {
		t.Errorf("Seek = %d", off)
	}
	if Seek(lp, 70000) != -1 || Seek(lp, -70001) != -1 {
		t.Error("Seek accepted an out-of-range index")
	}
}

// A listpack that passes Validate yields the same elements in both directions.
func FuzzValidate(f *testing.F) {
	f.Add(New())
	f.Add(Append(AppendInt(Append(New(), []byte("abc")), math.MinInt64), bytes.Repeat([]byte("x"), 200)))
	f.Add([]byte("\x07\x00\x00\x00\xff\xff\xff")) // unknown element count
	f.Fuzz(func(t *testing.T, lp []byte) {
		if Validate(lp) != nil {
			return
		}
		forward, back := elements(lp), backwards(lp)
		if !slices.Equal(forward, back) {
			t.Fatalf("%q, backwards %q", forward, back)
		}
		if n := Len(lp); n != len(forward) {
			t.Fatalf("Len = %d, want %d", n, len(forward))
		}
		if got := Delete(slices.Clone(lp), header, len(forward)); Len(got) != 0 || len(got) != Empty || Validate(got) != nil {
			t.Fatalf("emptied: %x", got)
		}
	})
}

func BenchmarkAppend(b *testing.B) {
	s := []byte("some value")
	lp := make([]byte, 0, 4096)
	for b.Loop() {
		lp = AppendEmpty(lp[:0])
		for range 100 {
			lp = Append(lp, s)
		}
	}
}

func BenchmarkFind(b *testing.B) {
	lp := New()
	for i := range 128 {
		lp = Append(lp, fmt.Appendf(nil, "field:%d", i))
	}
	s := []byte("field:127")
	for b.Loop() {
		if Find(lp, First(lp), s, 1) == 0 {
			b.Fatal("found")
		}
	}
}

// PrependBefore and DeleteFirst produce the same bytes as Prepend and Delete.
func TestEditsThatMoveTheHeader(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		lp := New()
		for range rapid.IntRange(0, 20).Draw(t, "elements") {
			lp = Append(lp, drawElement(t))
		}
		s := drawElement(t)
		mem := append(make([]byte, SizeOf(s)+rapid.IntRange(0, 3).Draw(t, "more room")), lp...)
		off := PrependBefore(mem, len(mem)-len(lp), s)
		want := Prepend(slices.Clone(lp), s)
		if !bytes.Equal(mem[off:], want) {
			t.Fatalf("PrependBefore(%q, %q) makes %q, want %q", lp, s, mem[off:], want)
		}
		n := rapid.IntRange(0, 25).Draw(t, "n")
		got := DeleteFirst(slices.Clone(want), n)
		if want := Delete(want, First(want), n); !bytes.Equal(got, want) {
			t.Fatalf("DeleteFirst %d makes %q, want %q", n, got, want)
		}
	})
}

// Begin, AddElement and Finish produce the same bytes as repeated Append calls.
func TestBuilderMatchesAppend(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		before := []byte("before")
		want, built, n := New(), Begin(slices.Clone(before)), 0
		for _, s := range rapid.SliceOf(rapid.Custom(drawElement)).Draw(t, "elements") {
			want, built = Append(want, s), AddElement(built, s)
			n++
		}
		for _, i := range rapid.SliceOf(rapid.Int64()).Draw(t, "integers") {
			want, built = AppendInt(want, i), AddInt(built, i)
			n++
		}
		built = Finish(built, len(before), n)
		if !bytes.Equal(built, append(before, want...)) {
			t.Fatalf("got  %x\nwant %x", built, want)
		}
	})
}
