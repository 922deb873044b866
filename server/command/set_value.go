package command

import (
	"github.com/vedette-ha/vedette/internal/encoding/intset"
	"github.com/vedette-ha/vedette/internal/encoding/listpack"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/set"
)

// member is a set member in its stored form: an integer or a string. The string may itself be a decimal
// integer.
type member = listpack.Element

func intMember(n int64) member { return member{Int: n, IsInt: true} }

// integer returns the integer value of m, parsing it if it is a string.
func integer(m member) (int64, bool) {
	if m.IsInt {
		return m.Int, true
	}
	return resp.ParseInt(m.Str)
}

// setValue is a set in any of its three encodings. The zero value is an empty, read-only set. A value
// from setOf aliases keyspace memory; call [Ctx.makeMutable] before modifying it.
type setValue struct {
	enc    keyspace.Encoding // Intset, Listpack or Hashtable
	blob   []byte            // the intset or listpack; unused if enc is Hashtable
	big    *set.Set          // the members if enc is Hashtable
	stored bool              // big is the object in the keyspace, modified in place
}

// setOf returns the set in e, or an empty set if the key does not exist.
func setOf(e keyspace.Entry, exists bool) setValue {
	if !exists {
		return setValue{}
	}
	v := setValue{enc: e.Encoding()}
	if v.enc == keyspace.Hashtable {
		v.big = e.Object().(*set.Set)
	} else {
		v.blob = e.Bytes()
	}
	return v
}

// readSet looks up the set at key for reading.
func (c *Ctx) readSet(key []byte) (v setValue, exists bool, err error) {
	e, exists, err := c.ReadKind(key, keyspace.Set)
	return setOf(e, exists), exists, err
}

// newSet returns an empty set whose encoding suits the first member and the expected number of members.
func (c *Ctx) newSet(first []byte, members int) setValue {
	if _, isInt := resp.ParseInt(first); isInt && members <= c.Opt.SetMaxIntset {
		return c.emptyIntset()
	}
	if members <= c.Opt.SetMaxEntries {
		return c.emptyListpack()
	}
	return setValue{enc: keyspace.Hashtable, big: set.New()}
}

func (c *Ctx) emptyIntset() setValue {
	return setValue{enc: keyspace.Intset, blob: intset.AppendEmpty(c.Scratch[:0])}
}

func (c *Ctx) emptyListpack() setValue {
	return setValue{enc: keyspace.Listpack, blob: listpack.AppendEmpty(c.Scratch[:0])}
}

// makeMutable prepares v, the set in the freshly looked-up entry e, for modification. The caller must
// then call [Ctx.storeSet] or delete the key.
func (c *Ctx) makeMutable(e keyspace.Entry, v *setValue) {
	if v.enc != keyspace.Hashtable {
		v.blob = append(c.Scratch[:0], v.blob...)
		return
	}
	o, _ := e.MutableObject()
	v.big, v.stored = o.(*set.Set), true
}

// storeSet stores the non-empty set v at key and preserves the TTL.
func (c *Ctx) storeSet(key []byte, v *setValue) error {
	switch {
	case v.stored:
		return nil
	case v.enc == keyspace.Hashtable:
		return c.StoreObject(key, v.big)
	}
	c.Scratch = v.blob
	return c.StoreBlob(key, keyspace.Set, v.enc, v.blob)
}

// len returns the number of members.
func (v *setValue) len() int {
	switch {
	case v.big != nil:
		return v.big.Len()
	case v.blob == nil:
		return 0
	case v.enc == keyspace.Intset:
		return intset.Len(v.blob)
	}
	return listpack.Len(v.blob)
}

// has reports whether m is a member.
func (v *setValue) has(m member) bool {
	var buf [20]byte
	switch {
	case v.big != nil:
		return v.big.Has(m.Bytes(buf[:]))
	case v.blob == nil:
		return false
	case v.enc == keyspace.Intset:
		n, isInt := integer(m)
		return isInt && intset.Has(v.blob, n)
	}
	return listpack.Find(v.blob, listpack.First(v.blob), m.Bytes(buf[:]), 0) >= 0
}

// each visits the members until visit returns false. A member is valid only during the callback.
func (v *setValue) each(visit func(member) bool) {
	switch {
	case v.big != nil:
		v.big.Each(func(m []byte) bool { return visit(member{Str: m}) })
	case v.blob == nil:
	case v.enc == keyspace.Intset:
		for i := range intset.Len(v.blob) {
			if !visit(intMember(intset.At(v.blob, i))) {
				return
			}
		}
	default:
		for at := listpack.First(v.blob); at >= 0; at = listpack.Next(v.blob, at) {
			if !visit(listpack.Get(v.blob, at)) {
				return
			}
		}
	}
}

// skipMembers drops the leading names that are already members. It does nothing for a hashtable.
func (v *setValue) skipMembers(names [][]byte) [][]byte {
	for v.big == nil && len(names) > 0 && v.has(member{Str: names[0]}) {
		names = names[1:]
	}
	return names
}

// skipNonMembers drops the leading names that are not members.
func (v *setValue) skipNonMembers(names [][]byte) [][]byte {
	for len(names) > 0 && !v.has(member{Str: names[0]}) {
		names = names[1:]
	}
	return names
}

// add adds m, converting the encoding if necessary, and reports whether m is new.
func (v *setValue) add(o *Options, m member) bool {
	if v.big != nil {
		var buf [20]byte
		return v.big.Add(m.Bytes(buf[:]))
	}
	if v.has(m) {
		return false
	}
	v.insertNew(o, m)
	return true
}

// insertNew adds m, which must not be a member yet.
func (v *setValue) insertNew(o *Options, m member) {
	switch v.enc {
	case keyspace.Intset:
		v.addToIntset(o, m)
	case keyspace.Listpack:
		v.addToListpack(o, m)
	default:
		var buf [20]byte
		v.big.Add(m.Bytes(buf[:]))
	}
}

func (v *setValue) addToIntset(o *Options, m member) {
	if n, isInt := integer(m); isInt {
		v.blob, _ = intset.Add(v.blob, n)
		if intset.Len(v.blob) > maxIntset(o) {
			v.convertToHashtable()
		}
		return
	}
	if n := intset.Len(v.blob); n < o.SetMaxEntries && len(m.Str) <= o.SetMaxValue &&
		maxDecimalLen(v.blob) <= o.SetMaxValue && n*maxIntElementBytes+len(m.Str) < maxSetListpackBytes {
		v.convertToListpack()
		v.blob = listpack.Append(v.blob, m.Str)
		return
	}
	v.convertToHashtable()
	v.big.Add(m.Str)
}

func (v *setValue) addToListpack(o *Options, m member) {
	var buf [20]byte
	text := m.Bytes(buf[:])
	if listpack.Len(v.blob) < o.SetMaxEntries && len(text) <= o.SetMaxValue && len(v.blob)+len(text) < maxSetListpackBytes {
		v.blob = listpack.Append(v.blob, text)
		return
	}
	v.convertToHashtable()
	v.big.Add(text)
}

const (
	maxSetListpackBytes = listpack.SizeMax - 2*maxIntElementBytes // leaves space for element headers
	maxIntElementBytes  = 10                                      // maximum size of an integer in a listpack
)

func maxIntset(o *Options) int { return min(o.SetMaxIntset, intset.MaxLen) }

// maxDecimalLen returns the longest decimal length of a member of intset s. The intset is sorted, so
// only its ends are checked.
func maxDecimalLen(s []byte) int {
	n := intset.Len(s)
	if n == 0 {
		return 0
	}
	return max(intMember(intset.At(s, 0)).Len(), intMember(intset.At(s, n-1)).Len())
}

// remove removes m and reports whether it was a member.
func (v *setValue) remove(m member) bool {
	var buf [20]byte
	switch v.enc {
	case keyspace.Hashtable:
		return v.big.Remove(m.Bytes(buf[:]))
	case keyspace.Intset:
		n, isInt := integer(m)
		if !isInt {
			return false
		}
		var removed bool
		v.blob, removed = intset.Remove(v.blob, n)
		return removed
	}
	at := listpack.Find(v.blob, listpack.First(v.blob), m.Bytes(buf[:]), 0)
	if at < 0 {
		return false
	}
	v.blob = listpack.Delete(v.blob, at, 1)
	return true
}

// needsHashtable reports whether n new members alone exceed the limit of the set's compact encoding.
func (v *setValue) needsHashtable(o *Options, n int) bool {
	return v.enc == keyspace.Listpack && n > o.SetMaxEntries || v.enc == keyspace.Intset && n > o.SetMaxIntset
}

func (v *setValue) convertToListpack() {
	lp := listpack.New()
	v.each(func(m member) bool {
		lp = listpack.AppendInt(lp, m.Int)
		return true
	})
	*v = setValue{enc: keyspace.Listpack, blob: lp}
}

func (v *setValue) convertToHashtable() {
	big := set.New()
	v.each(func(m member) bool {
		var buf [20]byte
		big.Add(m.Bytes(buf[:]))
		return true
	})
	*v = setValue{enc: keyspace.Hashtable, big: big}
}

// convertToIntset converts a set that has only integers, if it is not too large.
func (v *setValue) convertToIntset(o *Options) {
	if v.enc == keyspace.Intset || v.len() > maxIntset(o) {
		return
	}
	is := intset.New()
	v.each(func(m member) bool {
		n, _ := integer(m)
		is, _ = intset.Add(is, n)
		return true
	})
	*v = setValue{enc: keyspace.Intset, blob: is}
}
