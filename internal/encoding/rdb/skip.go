package rdb

// skipValue consumes a value of type t without decoding or allocating it. It returns false, and consumes
// nothing, for a type whose end can be found only by decoding.
func (in *input) skipValue(t Type) bool {
	switch t {
	case TypeString, TypeSetIntset, TypeHashListpack, TypeZSetListpack, TypeSetListpack:
		in.skipString()
	case TypeList, TypeSet, TypeHash, TypeZSet2, TypeListQuicklist2:
		in.skipElements(collectionState{t: t, n: in.count(), skipped: true})
	default:
		return false
	}
	return true
}

// skipElements is like [input.collection], but does not decode the chunk.
func (in *input) skipElements(r collectionState) {
	for n := in.nextChunk(r); n > 0 && in.err == nil; n-- {
		if r.t == TypeListQuicklist2 {
			in.count()
		}
		switch in.skipString(); r.t {
		case TypeHash:
			in.skipString()
		case TypeZSet2:
			in.uint64()
		}
	}
}

func (in *input) skipString() {
	at := in.offset()
	n, special := in.length()
	switch {
	case !special:
	case n == encInt8, n == encInt16, n == encInt32:
		n = 1 << n
	case n == encLZF:
		n = in.count()
		in.count() // the uncompressed length
	default:
		in.failf(at, "unknown string encoding %d", n)
	}
	for n > 0 && in.err == nil && in.need(1) {
		step := min(n, uint64(in.end-in.pos))
		in.pos, n = in.pos+int(step), n-step
	}
}
