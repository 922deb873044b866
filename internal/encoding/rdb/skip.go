package rdb

// skipValue consumes a value of type t without decoding or allocating it. It returns false, and consumes
// nothing, for a type whose end can be found only by decoding.
func (in *input) skipValue(t Type) bool {
	var skipElement func()
	switch t {
	case TypeString, TypeSetIntset, TypeHashListpack, TypeZSetListpack, TypeSetListpack:
		in.skipString()
		return true
	case TypeList, TypeSet:
		skipElement = in.skipString
	case TypeHash:
		skipElement = func() { in.skipString(); in.skipString() }
	case TypeZSet2:
		skipElement = func() { in.skipString(); in.uint64() }
	case TypeListQuicklist2:
		skipElement = func() { in.count(); in.skipString() }
	default:
		return false
	}
	for n := in.count(); n > 0 && in.err == nil; n-- {
		skipElement()
	}
	return true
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
