package sketch

import (
	"bytes"
	"encoding/hex"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
)

func bitsOf(m *pagedBytes) (set []int) {
	for i := range m.size * 8 {
		if m.at(i/8)>>(i%8)&1 == 1 {
			set = append(set, i)
		}
	}
	return set
}

// Filter bits, counters and centroids match those of RedisBloom.
func TestSameBytesAsRedis(t *testing.T) {
	b := NewBloom(0.01, 10, 2)
	b.Add([]byte("hello"))
	if next, data := b.Chunk(1); next != 17 || hex.EncodeToString(data) != "20002002000200200020000002000200" {
		t.Errorf("Bloom: %d %x", next, data)
	}
	b = NewBloom(0.01, 1000, 2)
	b.Add([]byte("hello"))
	if got := bitsOf(&b.subFilters[0].bits); b.subFilters[0].n != 11072 || !slices.Equal(got, []int{1905, 2749, 2837, 3681, 6469, 7401, 10189, 11033}) {
		t.Errorf("Bloom: %d %v", b.subFilters[0].n, got)
	}
	b = NewBloom(0.01, 10, 2)
	for i := 0; b.items < 25; i++ {
		b.Add(fmt.Append(nil, i))
	}
	if l := b.subFilters; len(l) != 2 || l[0].hashes != 8 || l[1].hashes != 9 || l[1].n != 256 {
		t.Errorf("Bloom: sub-filters %+v", l)
	}
	c := NewCuckoo(8, 2, 20, 1)
	for _, item := range []string{"hello", "world", "hello"} {
		if err := c.Add([]byte(item)); err != nil {
			t.Fatal(err)
		}
	}
	if _, data := c.Chunk(1); hex.EncodeToString(data) != "9f00000000009ff2" {
		t.Errorf("cuckoo: %x", data)
	}
	m := NewCounts(10, 3)
	m.Add([]byte("hello"), 5)
	m.Add([]byte("world"), 2)
	cells := map[int]uint32{}
	for i := range 30 {
		if n := m.cells.uint32(4 * i); n > 0 {
			cells[i] = n
		}
	}
	if fmt.Sprint(cells) != "map[5:5 6:2 12:7 21:5 25:2]" {
		t.Errorf("counts: %v", cells)
	}
	if p := murmur32([]byte("hello"), topSeed); p != 592293123 {
		t.Errorf("fingerprint %d", p)
	}
	d := NewDigest(10)
	for i := range 100 {
		d.Add(float64(i+1), 1)
	}
	if got := fmt.Sprint(d.mergedView().centroids); got != "[{1 1} {2.5 2} {7 7} {21.5 22} {56 47} {87 15} {96.5 4} {99 1} {100 1}]" {
		t.Errorf("digest: %s", got)
	}
}

// Neither Bloom nor cuckoo filters have false negatives, and the Bloom filter has few false positives.
func TestFilters(t *testing.T) {
	b, c := NewBloom(0.01, 100, 2), NewCuckoo(1024, 2, 20, 1)
	const n = 20_000
	for i := range n {
		item := fmt.Append(nil, "item", i)
		if _, err := b.Add(item); err != nil {
			t.Fatal(err)
		}
		if err := c.Add(item); err != nil {
			t.Fatal(err)
		}
	}
	falsePositives := 0
	for i := range n {
		if item := fmt.Append(nil, "item", i); !b.Has(item) || !c.Has(item) {
			t.Fatalf("false negative for item %d", i)
		}
		if b.Has(fmt.Append(nil, "other", i)) {
			falsePositives++
		}
	}
	if falsePositives > n/50 {
		t.Errorf("%d false positives in %d lookups", falsePositives, n)
	}
	for i := range n {
		if !c.Delete(fmt.Append(nil, "item", i)) {
			t.Fatalf("item %d cannot be deleted", i)
		}
	}
	if c.Len() != 0 || c.Has([]byte("item5")) {
		t.Errorf("%d items are left", c.Len())
	}
}

// A snapshot and its original are independent, and identical updates give identical states.
func TestFreeze(t *testing.T) {
	b := NewBloom(0.01, 1_000_000, 2)
	m := NewCounts(100_000, 5)
	top := NewTop(10, 1000, 5, 0.9)
	d := NewDigest(100)
	add := func(b *Bloom, m *Counts, top *Top, d *Digest, from int) {
		for i := range 2000 {
			item := fmt.Append(nil, from+i)
			b.Add(item)
			m.Add(item, 1)
			top.Add(item, uint32(i%7+1))
			d.Add(float64(from+i), 1)
		}
	}
	state := func(b *Bloom, m *Counts, top *Top, d *Digest) string {
		_, data := b.Chunk(1)
		cells, heap, _ := top.Parts()
		return fmt.Sprintf("%x %x %x %x %v", murmur64(data, 0), murmur64(bytes.Join(m.Data(), nil), 0), murmur64(bytes.Join(cells, nil), 0), heap, d.Parts())
	}
	add(b, m, top, d, 0)
	before := state(b, m, top, d)
	b2, m2, top2, d2 := b.Freeze().(*Bloom), m.Freeze().(*Counts), top.Freeze().(*Top), d.Freeze().(*Digest)
	add(b, m, top, d, 5000)
	changed := state(b, m, top, d)
	if state(b2, m2, top2, d2) != before || changed == before {
		t.Error("a frozen value changed")
	}
	add(b2, m2, top2, d2, 5000)
	if state(b, m, top, d) != changed || state(b2, m2, top2, d2) != changed {
		t.Error("equal changes give different values")
	}
}

// Top finds the most frequent items, and a replica loaded from a mid-run dump ends with the same list.
func TestTop(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	top := NewTop(10, 200, 5, 0.9)
	var replica *Top
	for i := range 100_000 {
		item := fmt.Append(nil, int(math.Pow(1000, r.Float64()*r.Float64())))
		top.Add(item, 1)
		if replica != nil {
			replica.Add(item, 1)
		}
		if i == 50_000 {
			cells, heap, names := top.Parts()
			var err error
			if replica, err = ReadTop(10, 200, 5, 0.9, bytes.Join(cells, nil), heap, names); err != nil {
				t.Fatal(err)
			}
		}
	}
	names, counts := top.List()
	for i := range 5 {
		if !slices.Contains([]string{"1", "2", "3", "4", "5", "6"}, string(names[i])) {
			t.Errorf("%s with count %d should not be in the top five", names[i], counts[i])
		}
	}
	a, b := top.List()
	c, d := replica.List()
	if fmt.Sprint(a, b) != fmt.Sprint(c, d) {
		t.Error("the replica differs")
	}
}

// Quantile and CDF estimates are within 1% on 100,000 normally distributed values.
func TestDigest(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	d := NewDigest(100)
	all := make([]float64, 100_000)
	for i := range all {
		all[i] = r.NormFloat64()
		d.Add(all[i], 1)
	}
	slices.Sort(all)
	for _, q := range []float64{0, 0.001, 0.01, 0.25, 0.5, 0.9, 0.999, 1} {
		got := d.Quantile(q)
		at, _ := slices.BinarySearch(all, got)
		if math.Abs(float64(at)/float64(len(all))-q) > 0.01 {
			t.Errorf("Quantile(%v) = %v, whose true quantile is %v", q, got, float64(at)/float64(len(all)))
		}
		if back := d.Below(got) / d.Weight(); math.Abs(back-q) > 0.01 {
			t.Errorf("CDF = %v at quantile %v", back, q)
		}
	}
}

// The index of a large Top-K heap returns the correct position of every item.
func TestTopIndex(t *testing.T) {
	top := NewTop(4*minIndexedItems, 5000, 3, 0.9)
	draw := rand.New(rand.NewPCG(1, 2))
	for i := range 20_000 {
		top.Add(strconv.AppendInt(nil, int64(draw.ExpFloat64()*1000), 10), uint32(1+i%3))
		if i == 10_000 {
			top.Freeze()
		}
	}
	for i, h := range top.heap {
		if h.count > 0 && top.find(h.fingerprint, h.name) != i {
			t.Fatalf("%s is at %d, not %d", h.name, i, top.find(h.fingerprint, h.name))
		}
	}
	if len(top.index.at) > len(top.heap) || top.Has([]byte("none")) {
		t.Errorf("the index has %d items", len(top.index.at))
	}
}

// The last rank is the maximum, whatever the weight of the last centroid.
func TestDigestLastRank(t *testing.T) {
	for _, weight := range []float64{1, 2, 3} {
		d := NewDigest(100)
		d.Add(1, 1)
		d.Add(5, weight)
		if got := d.At(d.Weight() - 1); got != 5 {
			t.Errorf("weight %v: At = %v, want 5", weight, got)
		}
	}
}
