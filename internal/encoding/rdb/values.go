package rdb

import (
	"math"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/intset"
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
)

// value reads a value of type t into v, reusing buf and the element arena where possible. at is the
// offset to report in errors.
func (in *input) value(at int64, t Type, v *Value, buf []byte) {
	v.Type = t
	if in.valkey() && t == TypeValkeyHash {
		v.Type = TypeHashMetadata
		in.collection(collectionState{t: t, n: in.count()}, v)
		return
	}
	switch t {
	case TypeString:
		v.String = in.string(buf)
	case TypeList, TypeSet, TypeHash, TypeZSet, TypeZSet2, TypeListQuicklist, TypeListQuicklist2:
		in.collection(collectionState{t: t, n: in.count()}, v)
	case TypeListZiplist:
		v.Kind, v.Type = KindList, TypeListQuicklist2
		v.Nodes = []ListNode{{Bytes: in.repacked(appendZiplist)}}
	case TypeStreamListpacks, TypeStreamListpacks2, TypeStreamListpacks3, TypeStreamIdempotent, TypeStreamReleased:
		v.Kind = KindStream
		v.Stream = in.stream(t)
	case TypeArray:
		in.array(at, v)
	case TypeModulePreGA, TypeModule2:
		in.moduleValue(at, t, v)
	case TypeHashMetadata, TypeHashListpackEx:
		in.hashWithTTLs(at, t, v)
	case TypeHashMetadataPre, TypeHashListpackPre:
		in.fail(at, "hashes with field TTLs from a Redis 7.4 release candidate are not supported")
	default:
		in.packed(at, t, v, buf)
	}
}

// collectionState describes the unread part of a non-packed collection.
type collectionState struct {
	t     Type
	n     uint64 // remaining elements, hash fields or list nodes
	first uint64 // earliest field expiry time, for TypeHashMetadata

	skipped bool // the elements are not decoded
}

// nextChunk returns the size of the next chunk of a collection, and records the rest in in.remaining.
func (in *input) nextChunk(r collectionState) uint64 {
	n := r.n
	switch {
	case in.chunkSize == 0:
	case r.t == TypeListQuicklist || r.t == TypeListQuicklist2:
		n = min(n, 1)
	default:
		n = min(n, in.chunkSize)
	}
	r.n -= n
	in.remaining = r
	return n
}

// collection reads the next chunk of a collection into v.
func (in *input) collection(r collectionState, v *Value) {
	n := in.nextChunk(r)
	switch r.t {
	case TypeList:
		v.Kind, v.Elements = KindList, in.elements(n, 1)
	case TypeSet:
		v.Kind, v.Elements = KindSet, in.elements(n, 1)
	case TypeHash:
		v.Kind, v.Elements = KindHash, in.elements(n, 2)
	case TypeHashMetadata:
		v.Kind = KindHash
		in.fieldsWithTTLs(r.first, n, v)
	case TypeValkeyHash:
		v.Kind = KindHash
		in.valkeyPairs(n, v)
	case TypeZSet, TypeZSet2:
		v.Kind, v.Type = KindZSet, TypeZSet2
		in.sortedSet(r.t, n, v)
	case TypeListQuicklist, TypeListQuicklist2:
		v.Kind, v.Type = KindList, TypeListQuicklist2
		v.Nodes = in.quicklist(r.t, n)
	}
}

// packed reads a collection stored as a single blob: an intset, listpack, ziplist or zipmap.
func (in *input) packed(at int64, t Type, v *Value, buf []byte) {
	v.Kind = KindHash
	switch t {
	case TypeSetIntset:
		v.Kind = KindSet
		v.Blob = in.string(buf)
		if in.err == nil && intset.Validate(v.Blob) != nil {
			in.fail(at, "an intset is corrupt")
		}
		return
	case TypeHashZipmap:
		v.Type, v.Blob = TypeHashListpack, in.repacked(appendZipmap)
	case TypeHashZiplist:
		v.Type, v.Blob = TypeHashListpack, in.repacked(appendZiplist)
	case TypeZSetZiplist:
		v.Kind, v.Type, v.Blob = KindZSet, TypeZSetListpack, in.repacked(appendZiplist)
	case TypeHashListpack:
		v.Blob = in.listpack(buf)
	case TypeZSetListpack:
		v.Kind, v.Blob = KindZSet, in.listpack(buf)
	case TypeSetListpack:
		v.Kind, v.Blob = KindSet, in.listpack(buf)
	default:
		in.failf(at, "unknown type %d", t)
	}
	if in.err == nil {
		in.checkPacked(at, v.Kind, v.Blob)
	}
}

// listpack reads a string and validates it as a listpack.
func (in *input) listpack(buf []byte) []byte {
	at := in.offset()
	lp := in.string(buf)
	if in.err == nil && listpack.Validate(lp) != nil {
		in.fail(at, "a listpack is corrupt")
	}
	return lp
}

// repacked reads a ziplist or zipmap and converts it to a listpack.
func (in *input) repacked(convert func(lp, old []byte) ([]byte, error)) []byte {
	at := in.offset()
	old := in.string(nil)
	if in.err != nil {
		return nil
	}
	lp, err := convert(listpack.New(), old)
	if err != nil {
		in.fail(at, err.Error())
	}
	return lp
}

// quicklist reads n nodes of a list. Empty ones, which Redis skips, are left out.
func (in *input) quicklist(t Type, n uint64) (nodes []ListNode) {
	for ; n > 0 && in.err == nil; n-- {
		node := ListNode{}
		at, container := in.offset(), uint64(nodePacked)
		if t == TypeListQuicklist2 {
			container = in.count()
		}
		switch {
		case t == TypeListQuicklist:
			node.Bytes = in.repacked(appendZiplist)
		case container == nodePacked:
			node.Bytes = in.listpack(nil)
		case container == nodePlain:
			node = ListNode{Plain: true, Bytes: in.string(nil)}
		default:
			in.failf(at, "a list has a node of unknown kind %d", container)
		}
		if in.err == nil && (node.Plain || listpack.Len(node.Bytes) > 0) {
			nodes = append(nodes, node)
		}
	}
	return nodes
}

// The containers of a quicklist's nodes.
const (
	nodePlain  = 1 // one element
	nodePacked = 2 // a listpack
)

// sortedSet reads n members of a sorted set, and their scores.
func (in *input) sortedSet(t Type, n uint64, v *Value) {
	v.Elements = in.elementSlice(n)
	v.Scores = make([]float64, 0, in.initialCap(n))
	for ; n > 0 && in.err == nil; n-- {
		v.Elements = append(v.Elements, in.element())
		at := in.offset()
		var score float64
		if t == TypeZSet2 {
			score = math.Float64frombits(in.uint64())
		} else {
			score = in.textScore(at)
		}
		if math.IsNaN(score) {
			in.fail(at, "a sorted set has a score that is not a number")
		}
		v.Scores = append(v.Scores, score)
	}
	in.elems.all = v.Elements
}

// textScore reads a score stored as decimal text with a one-byte length. The lengths 253, 254 and 255
// mean NaN, +Inf and -Inf.
func (in *input) textScore(at int64) float64 {
	switch n := in.byte(); n {
	case 253:
		return math.NaN()
	case 254:
		return math.Inf(1)
	case 255:
		return math.Inf(-1)
	default:
		text := in.take(int(n))
		score, err := strconv.ParseFloat(string(text), 64)
		if err != nil {
			in.failf(at, "a sorted set has the invalid score %.40q", text)
		}
		return score
	}
}
