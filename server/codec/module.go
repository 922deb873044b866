package codec

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// The values that are of modules in Redis lie in files as numbers and strings, one after the
// other.

var errParts = errors.New("it is corrupt")

// partsReader takes the parts of a value one after the other. A part of another kind than
// the one asked for makes bad true, and is zero.
type partsReader struct {
	parts []rdb.ModulePart
	bad   bool
}

func (r *partsReader) next(codes ...byte) (p rdb.ModulePart) {
	if len(r.parts) == 0 {
		r.bad = true
		return p
	}
	p, r.parts = r.parts[0], r.parts[1:]
	for _, code := range codes {
		if p.Code == code {
			return p
		}
	}
	r.bad = true
	return rdb.ModulePart{}
}

func (r *partsReader) int() uint64    { return r.next(rdb.ModuleUint, rdb.ModuleSigned).Int }
func (r *partsReader) float() float64 { return r.next(rdb.ModuleDouble).Float }
func (r *partsReader) string() []byte { return r.next(rdb.ModuleString).String }

// floats takes n numbers.
func (r *partsReader) floats(n int64) (all []float64) {
	if n < 0 || n > int64(len(r.parts)) {
		r.bad = true
		return nil
	}
	for range n {
		all = append(all, r.float())
	}
	return all
}

// partsWriter collects the parts of a value.
type partsWriter []rdb.ModulePart

func (w *partsWriter) ints(all ...uint64) {
	for _, n := range all {
		*w = append(*w, rdb.ModulePart{Code: rdb.ModuleUint, Int: n})
	}
}

func (w *partsWriter) signed(all ...int64) {
	for _, n := range all {
		*w = append(*w, rdb.ModulePart{Code: rdb.ModuleSigned, Int: uint64(n)})
	}
}

func (w *partsWriter) floats(all ...float64) {
	for _, f := range all {
		*w = append(*w, rdb.ModulePart{Code: rdb.ModuleDouble, Float: f})
	}
}

func (w *partsWriter) strings(all ...[]byte) {
	for _, s := range all {
		*w = append(*w, rdb.ModulePart{Code: rdb.ModuleString, String: s})
	}
}

// pieces adds one string.
func (w *partsWriter) pieces(all [][]byte) {
	*w = append(*w, rdb.ModulePart{Code: rdb.ModuleString, Pieces: all})
}

// moduleLayout says how values of one kind are written to files and read from them.
type moduleLayout struct {
	kind    keyspace.Kind
	file    rdb.Kind
	version int // the one that is written
	oldest  int // the versions from oldest to newest can be read
	newest  int
	write   func(w *partsWriter, v keyspace.Value, key []byte)
	read    func(r *partsReader, version int) (keyspace.Object, error)
}

// moduleLayouts are those of all kinds but JSON, which is text.
var moduleLayouts = []moduleLayout{
	{keyspace.Bloom, rdb.KindBloom, 4, 4, 4, writeBloom, readBloom},
	{keyspace.Cuckoo, rdb.KindCuckoo, 4, 4, 4, writeCuckoo, readCuckoo},
	{keyspace.Counts, rdb.KindCounts, 0, 0, 0, writeCounts, readCounts},
	{keyspace.Top, rdb.KindTop, 0, 0, 0, writeTop, readTop},
	{keyspace.Digest, rdb.KindDigest, 0, 0, 0, writeDigest, readDigest},
	{keyspace.Series, rdb.KindSeries, seriesWritten, seriesOldest, seriesNewest, writeSeries, readSeries},
}

func writeModule(w *rdb.Writer, v keyspace.Value) {
	for _, l := range moduleLayouts {
		if l.kind == v.Kind {
			var parts partsWriter
			l.write(&parts, v, w.KeyName())
			w.PutValue(rdb.Value{Kind: l.file, Type: rdb.TypeModule2, ModuleVersion: l.version, Parts: parts})
		}
	}
}

func readModule(v *rdb.Value) (keyspace.Value, error) {
	for _, l := range moduleLayouts {
		if l.file != v.Kind {
			continue
		}
		if v.ModuleVersion < l.oldest || v.ModuleVersion > l.newest {
			return keyspace.Value{}, errors.New("it is in a version of its layout that is not known")
		}
		r := partsReader{parts: v.Parts}
		o, err := l.read(&r, v.ModuleVersion)
		if err == nil && (r.bad || len(r.parts) > 0) {
			err = errParts
		}
		return big(o, err)
	}
	return keyspace.Value{}, errParts
}

func writeBloom(w *partsWriter, v keyspace.Value, _ []byte) {
	items, options, expansion, links := v.Object.(*sketch.Bloom).Parts()
	w.ints(items, uint64(len(links)), options, expansion)
	for _, l := range links {
		w.ints(l.Capacity)
		w.floats(l.Error)
		w.ints(l.Hashes)
		w.floats(l.PerItem)
		w.ints(l.Bits, 0)
		w.pieces(l.Data)
		w.ints(l.Items)
	}
}

func readBloom(r *partsReader, _ int) (keyspace.Object, error) {
	items, n, options, expansion := r.int(), r.int(), r.int(), r.int()
	b := sketch.ReadBloom(items, options, expansion)
	for ; n > 0 && !r.bad; n-- {
		l := sketch.BloomLink{Capacity: r.int(), Error: r.float(), Hashes: r.int(), PerItem: r.float(), Bits: r.int()}
		r.int()
		l.Data, l.Items = [][]byte{r.string()}, r.int()
		if err := b.AddLink(l); err != nil {
			return nil, errParts
		}
	}
	if b.Info().Filters == 0 {
		return nil, errParts
	}
	return b, nil
}

func writeCuckoo(w *partsWriter, v keyspace.Value, _ []byte) {
	c := v.Object.(*sketch.Cuckoo)
	p := c.Parts()
	w.ints(uint64(c.Info().Filters), p.Buckets, p.Items, p.Deleted, p.BucketSize, p.Iterations, p.Expansion)
	c.Links(func(buckets uint64, pieces [][]byte) {
		w.ints(buckets)
		w.pieces(pieces)
	})
}

func readCuckoo(r *partsReader, _ int) (keyspace.Object, error) {
	n := r.int()
	c, err := sketch.ReadCuckoo(sketch.CuckooParts{Buckets: r.int(), Items: r.int(), Deleted: r.int(), BucketSize: r.int(),
		Iterations: r.int(), Expansion: r.int()})
	if err != nil || n == 0 {
		return nil, errParts
	}
	for ; n > 0 && !r.bad; n-- {
		if err := c.AddLink(r.int(), r.string()); err != nil {
			return nil, errParts
		}
	}
	return c, nil
}

func writeCounts(w *partsWriter, v keyspace.Value, _ []byte) {
	c := v.Object.(*sketch.Counts)
	width, depth := c.Size()
	w.ints(uint64(width), uint64(depth), c.Total())
	w.pieces(c.Data())
}

func readCounts(r *partsReader, _ int) (keyspace.Object, error) {
	c, err := sketch.ReadCounts(r.int(), r.int(), r.int(), r.string())
	if err != nil {
		return nil, errParts
	}
	return c, nil
}

func writeTop(w *partsWriter, v keyspace.Value, _ []byte) {
	t := v.Object.(*sketch.Top)
	k, width, depth, decay := t.Params()
	w.ints(uint64(k), uint64(width), uint64(depth))
	w.floats(decay)
	cells, heap, names := t.Parts()
	w.pieces(cells)
	w.strings(heap)
	w.strings(names...)
}

func readTop(r *partsReader, _ int) (keyspace.Object, error) {
	k, width, depth, decay, cells, heap := r.int(), r.int(), r.int(), r.float(), r.string(), r.string()
	var names [][]byte
	for len(r.parts) > 0 && !r.bad {
		names = append(names, r.string())
	}
	t, err := sketch.ReadTop(k, width, depth, decay, cells, heap, names)
	if err != nil {
		return nil, errParts
	}
	return t, nil
}

func writeDigest(w *partsWriter, v keyspace.Value, _ []byte) {
	p := v.Object.(*sketch.Digest).Parts()
	w.floats(p.Compression, p.Min, p.Max)
	w.signed(p.Capacity, p.Merged, p.Unmerged, p.Times)
	w.floats(p.MergedWeight, p.UnmergedWeight)
	w.floats(p.Means...)
	w.floats(p.Weights...)
}

func readDigest(r *partsReader, _ int) (keyspace.Object, error) {
	p := sketch.DigestParts{Compression: r.float(), Min: r.float(), Max: r.float(), Capacity: int64(r.int()), Merged: int64(r.int()),
		Unmerged: int64(r.int()), Times: int64(r.int()), MergedWeight: r.float(), UnmergedWeight: r.float()}
	n := int64(len(r.parts) / 2)
	p.Means, p.Weights = r.floats(n), r.floats(n)
	d, err := sketch.ReadDigest(&p)
	if err != nil {
		return nil, errParts
	}
	return d, nil
}
