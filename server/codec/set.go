package codec

import (
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/intset"
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/set"
)

func setType(v keyspace.Value, version int) rdb.Type {
	switch {
	case v.Object != nil:
		return rdb.TypeSet
	case v.Encoding == keyspace.Intset:
		return rdb.TypeSetIntset
	}
	return rdb.TypeSetListpack.In(version)
}

func writeSet(w *rdb.Writer, v keyspace.Value) {
	switch {
	case v.Object != nil:
		writeSetObject(w, v.Object)
	case setType(v, w.Version()) == rdb.TypeSet:
		w.PutListpackElements(v.Bytes)
	default:
		w.PutString(v.Bytes)
	}
}

// readSet decodes a set, as an intset or listpack if it is within the limits. For input that already
// has one of those encodings, only the member count is checked.
func readSet(v *rdb.Value, l *Limits) (keyspace.Value, error) {
	switch v.Type {
	case rdb.TypeSetIntset:
		switch n := intset.Len(v.Blob); {
		case n == 0:
			return keyspace.Value{}, ErrEmpty
		case n > l.SetMaxIntset:
			return objectValue(setOfElements(intsetElements(v.Blob)))
		}
		return keyspace.Value{Kind: keyspace.Set, Encoding: keyspace.Intset, Bytes: v.Blob}, nil
	case rdb.TypeSetListpack:
		switch n := listpack.Len(v.Blob); {
		case n == 0:
			return keyspace.Value{}, ErrEmpty
		case n > l.SetMaxEntries:
			return objectValue(setOfElements(listpackElements(v.Blob)))
		}
		return listpackValue(keyspace.Set, v.Blob), nil
	}
	return readPlainSet(v.Elements, l)
}

// readPlainSet encodes a set as Redis does on load: leading integers go into an intset, which is
// converted to a listpack at the first non-integer.
func readPlainSet(members [][]byte, l *Limits) (keyspace.Value, error) {
	n := len(members)
	if n == 0 {
		return keyspace.Value{}, ErrEmpty
	}
	if n > l.SetMaxIntset {
		return objectValue(setOfElements(members))
	}
	ints, rest := leadingInts(members)
	if intset.Len(ints)+len(rest) < n {
		return keyspace.Value{}, errDuplicate
	}
	if len(rest) == 0 {
		return keyspace.Value{Kind: keyspace.Set, Encoding: keyspace.Intset, Bytes: ints}, nil
	}
	if n > l.SetMaxEntries || longest(members) > l.SetMaxValue || maxListpackSize(members) > listpack.SizeMax {
		return objectValue(setOfElements(members))
	}
	lp := listpack.New()
	for i := range intset.Len(ints) {
		lp = listpack.AppendInt(lp, intset.At(ints, i))
	}
	for _, m := range rest {
		lp = listpack.Append(lp, m)
	}
	if hasDuplicate(lp, 1) {
		return keyspace.Value{}, errDuplicate
	}
	return listpackValue(keyspace.Set, lp), nil
}

// leadingInts splits members at the first non-integer, and returns the leading integers as an intset.
func leadingInts(members [][]byte) (ints []byte, rest [][]byte) {
	ints = intset.New()
	for i, m := range members {
		if keyspace.EncodingOf(m) != keyspace.Int {
			return ints, members[i:]
		}
		n, _ := strconv.ParseInt(string(m), 10, 64)
		ints, _ = intset.Add(ints, n)
	}
	return ints, nil
}

// intsetElements returns the members of an intset as text.
func intsetElements(p []byte) [][]byte {
	all := make([][]byte, intset.Len(p))
	for i := range all {
		all[i] = strconv.AppendInt(nil, intset.At(p, i), 10)
	}
	return all
}

// writeSetObject serializes a set Object as TypeSet.
func writeSetObject(w *rdb.Writer, o keyspace.Object) {
	s := o.(*set.Set)
	w.PutLen(uint64(s.Len()))
	s.Each(func(m []byte) bool {
		w.PutString(m)
		return w.Err() == nil
	})
}

// setOfElements builds a set Object. It returns errDuplicate for a repeated member.
func setOfElements(members [][]byte) (keyspace.Object, error) {
	s, ok := set.Of(members)
	if !ok {
		return nil, errDuplicate
	}
	return s, nil
}
