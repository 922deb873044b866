package codec

import (
	"errors"
	"slices"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// Types that Redis implements as modules are serialized as a sequence of numbers and strings, called
// parts here.

var errCorruptModule = errors.New("the value is corrupt")

// partsReader reads the parts of a module value in order. A missing part, or one of the wrong type,
// sets bad and reads as zero.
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
	if slices.Contains(codes, p.Code) {
		return p
	}
	r.bad = true
	return rdb.ModulePart{}
}

func (r *partsReader) int() uint64    { return r.next(rdb.ModuleUint, rdb.ModuleSigned).Int }
func (r *partsReader) float() float64 { return r.next(rdb.ModuleDouble).Float }
func (r *partsReader) string() []byte { return r.next(rdb.ModuleString).String }

// floats reads n doubles.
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

// partsWriter collects the numbers and strings (parts) that serialize a module value in an RDB file.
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

// pieces appends one string part that is the concatenation of the given slices.
func (w *partsWriter) pieces(all [][]byte) {
	*w = append(*w, rdb.ModulePart{Code: rdb.ModuleString, Pieces: all})
}

// moduleFormat describes the RDB serialization of one module type.
type moduleFormat struct {
	kind    keyspace.Kind
	rdbKind rdb.Kind
	version int // encoding version to write
	// Encoding versions from oldest through newest, inclusive, can be read.
	oldest int
	newest int
	write  func(w *partsWriter, v keyspace.Value, key []byte)
	read   func(r *partsReader, version int) (keyspace.Object, error)
}

// moduleFormats lists the formats of the probabilistic types and time series.
var moduleFormats = []moduleFormat{
	{keyspace.Bloom, rdb.KindBloom, 4, 4, 4, writeBloom, readBloom},
	{keyspace.Cuckoo, rdb.KindCuckoo, 4, 4, 4, writeCuckoo, readCuckoo},
	{keyspace.Counts, rdb.KindCounts, 0, 0, 0, writeCounts, readCounts},
	{keyspace.Top, rdb.KindTop, 0, 0, 0, writeTop, readTop},
	{keyspace.Digest, rdb.KindDigest, 0, 0, 0, writeDigest, readDigest},
	{keyspace.Series, rdb.KindSeries, seriesWriteVersion, minSeriesVersion, maxSeriesVersion, writeSeries, readSeries},
}

func writeModule(w *rdb.Writer, v keyspace.Value) {
	for _, l := range moduleFormats {
		if l.kind == v.Kind {
			var parts partsWriter
			l.write(&parts, v, w.KeyName())
			w.PutValue(rdb.Value{Kind: l.rdbKind, Type: rdb.TypeModule2, ModuleVersion: l.version, Parts: parts})
		}
	}
}

func readModule(v *rdb.Value) (keyspace.Value, error) {
	for _, l := range moduleFormats {
		if l.rdbKind != v.Kind {
			continue
		}
		if v.ModuleVersion < l.oldest || v.ModuleVersion > l.newest {
			return keyspace.Value{}, errors.New("the value has an unsupported module encoding version")
		}
		r := partsReader{parts: v.Parts}
		o, err := l.read(&r, v.ModuleVersion)
		if err == nil && (r.bad || len(r.parts) > 0) {
			err = errCorruptModule
		}
		return objectValue(o, err)
	}
	return keyspace.Value{}, errCorruptModule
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
			return nil, errCorruptModule
		}
	}
	if b.Info().Filters == 0 {
		return nil, errCorruptModule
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
		return nil, errCorruptModule
	}
	for ; n > 0 && !r.bad; n-- {
		if err := c.AddLink(r.int(), r.string()); err != nil {
			return nil, errCorruptModule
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
		return nil, errCorruptModule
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
		return nil, errCorruptModule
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
		return nil, errCorruptModule
	}
	return d, nil
}
