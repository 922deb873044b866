package codec

import (
	"bytes"
	"crypto/sha1"
	"encoding/binary"
	"math"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/intset"
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/internal/array"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/own"
	"github.com/vedette-ha/vedette/server/keyspace/set"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
	"github.com/vedette-ha/vedette/server/keyspace/vectors"
	"github.com/vedette-ha/vedette/server/keyspace/zset"
)

// Digest is the hash returned by DEBUG DIGEST and DEBUG DIGEST-VALUE. It is independent of the encoding
// and matches the digest that Redis computes.
type Digest [sha1.Size]byte

// Xor adds p to the digest in an order-independent way.
func (d *Digest) Xor(p []byte) {
	for i, b := range sha1.Sum(p) {
		d[i] ^= b
	}
}

// Mix adds p to the digest in an order-dependent way.
func (d *Digest) Mix(p []byte) {
	d.Xor(p)
	*d = sha1.Sum(d[:])
}

// MixUint32 mixes n into the digest as four big-endian bytes.
func (d *Digest) MixUint32(n uint32) {
	var p [4]byte
	binary.BigEndian.PutUint32(p[:], n)
	d.Mix(p[:])
}

// kindNumbers maps each value type to the Redis object type number used in digests.
var kindNumbers = [...]uint32{
	keyspace.String: 0, keyspace.List: 1, keyspace.Set: 2, keyspace.ZSet: 3, keyspace.Hash: 4, keyspace.Stream: 6, keyspace.JSON: 5,
	keyspace.Bloom: 5, keyspace.Cuckoo: 5, keyspace.Counts: 5, keyspace.Top: 5, keyspace.Digest: 5, keyspace.Series: 5, keyspace.Vectors: 5,
	keyspace.Suggestions: 5, keyspace.Own: 5, keyspace.Array: 7,
}

// MixValue adds v to the digest, along with whether its key has a TTL.
func (d *Digest) MixValue(v keyspace.Value, expires bool) {
	d.MixUint32(kindNumbers[v.Kind])
	switch v.Kind {
	case keyspace.String:
		d.Mix(v.Bytes)
	case keyspace.List:
		eachOfList(v, d.Mix)
	case keyspace.Set:
		eachOfSet(v, d.Xor)
	case keyspace.ZSet:
		eachOfZSet(v, func(member []byte, score float64) {
			var text [32]byte
			d.xorPair(member, appendScore(text[:0], score))
		})
	case keyspace.Hash:
		eachOfHash(v, d.xorPair)
	case keyspace.Stream:
		d.mixStream(v.Object.(*stream.Stream))
	case keyspace.Array:
		d.mixArray(v.Object.(*array.Array))
	case keyspace.JSON:
		d.Mix(jsonText(v))
	case keyspace.Own:
		d.mixCustom(own.ViewOf(v))
	case keyspace.Vectors:
		d.mixVectors(v.Object.(*vectors.Set))
	default:
		var body bytes.Buffer
		w := rdb.NewWriter(&body, rdb.Options{Version: rdb.Version, NoChecksum: true})
		Write(w, v)
		w.Flush() // writing to a bytes.Buffer cannot fail
		d.Mix(body.Bytes())
	}
	if expires {
		d.Xor([]byte("!!expire!!"))
	}
}

// xorPair adds the pair (a, b) to the digest, independently of the order of pairs.
func (d *Digest) xorPair(a, b []byte) {
	var pair Digest
	pair.Mix(a)
	pair.Mix(b)
	d.Xor(pair[:])
}

// appendScore formats a score like C's %.17g.
func appendScore(dst []byte, score float64) []byte {
	switch {
	case math.IsInf(score, 1):
		return append(dst, "inf"...)
	case math.IsInf(score, -1):
		return append(dst, "-inf"...)
	}
	return strconv.AppendFloat(dst, score, 'g', 17, 64)
}

func (d *Digest) mixStream(s *stream.Stream) {
	var p stream.Packer
	var text []byte
	for it := s.Range(&p, stream.ID{}, stream.MaxID); it.Next(); {
		id := it.ID()
		text = append(strconv.AppendUint(text[:0], id.MS, 10), '.')
		d.Mix(strconv.AppendUint(text, id.Seq, 10))
		for range it.Pairs() {
			field, value := it.Pair()
			text = field.Append(text[:0])
			d.Mix(text)
			text = value.Append(text[:0])
			d.Mix(text)
		}
	}
	d.mixStreamState(s)
}

// mixStreamState adds the entries released by XNACK and the idempotency IDs to the digest. A stream
// with neither has the same digest as in Redis. Statistics counters are excluded.
func (d *Digest) mixStreamState(s *stream.Stream) {
	for _, g := range s.Groups() {
		for id := range g.Released() {
			d.Mix(g.Name())
			d.Mix(id.Append(nil))
		}
	}
	if i := s.Idempotence(); i.Seconds != stream.DefaultIdempotenceSeconds || i.MaxSize != stream.DefaultIdempotenceSize {
		d.MixUint32(uint32(i.Seconds))
		d.MixUint32(uint32(i.MaxSize))
	}
	for p := range s.Producers() {
		d.Mix([]byte(p.Name))
		for r := range p.Records() {
			d.Mix([]byte(r.IID))
			d.Mix(r.Entry.Append(nil))
		}
	}
}

func (d *Digest) mixArray(a *array.Array) {
	var text []byte
	for i, value := range a.All() {
		text = append(binary.BigEndian.AppendUint64(text[:0], i), value...)
		d.Mix(text)
	}
	d.Mix(binary.BigEndian.AppendUint64(text[:0], a.Next))
}

// eachOfListpack visits the elements of a listpack as text. Each is valid only during the callback.
func eachOfListpack(lp []byte, visit func([]byte)) {
	var digits [20]byte
	for i := listpack.First(lp); i >= 0; i = listpack.Next(lp, i) {
		visit(listpack.Get(lp, i).Bytes(digits[:]))
	}
}

func eachOfList(v keyspace.Value, visit func([]byte)) {
	if v.Object == nil {
		eachOfListpack(v.Bytes, visit)
		return
	}
	eachOfListObject(v.Object, visit)
}

func eachOfSet(v keyspace.Value, visit func([]byte)) {
	switch {
	case v.Object != nil:
		v.Object.(*set.Set).Each(func(m []byte) bool {
			visit(m)
			return true
		})
	case v.Encoding == keyspace.Intset:
		var digits [20]byte
		for i := range intset.Len(v.Bytes) {
			visit(strconv.AppendInt(digits[:0], intset.At(v.Bytes, i), 10))
		}
	default:
		eachOfListpack(v.Bytes, visit)
	}
}

func eachOfZSet(v keyspace.Value, visit func(member []byte, score float64)) {
	view := zset.ViewPacked(v.Bytes)
	if v.Object != nil {
		view = zset.ViewSet(v.Object.(*zset.Set))
	}
	var digits [20]byte
	it, more := view.From(0)
	for ; more; more = it.Next() {
		visit(it.Element().Bytes(digits[:]), it.Score())
	}
}

func eachOfHash(v keyspace.Value, visit func(field, value []byte)) {
	if v.Object != nil {
		eachOfHashObject(v.Object, visit)
		return
	}
	var field []byte
	eachOfListpack(v.Bytes, func(e []byte) {
		if field == nil {
			field = append([]byte{}, e...)
			return
		}
		visit(field, e)
		field = nil
	})
}

func (d *Digest) mixCustom(v own.View) {
	t := v.Type()
	d.Mix([]byte(t.Name))
	d.MixUint32(uint32(t.Version))
	for field, data := range v.All() {
		d.xorPair(field, data)
	}
}

// mixVectors adds the elements of a vector set to the digest. The HNSW graph is excluded because it can
// differ between sets with the same elements.
func (d *Digest) mixVectors(s *vectors.Set) {
	s.EachNode(func(n *vectors.Node) {
		var all Digest
		all.Mix(n.Name)
		all.Mix(n.Numbers)
		all.MixUint32(math.Float32bits(n.Norm))
		all.Mix(n.Attributes)
		d.Xor(all[:])
	})
}
