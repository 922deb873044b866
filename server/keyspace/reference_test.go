package keyspace

import "maps"

// model is a map-based reference implementation of Space. It never deletes expired keys, whereas the
// Space may have deleted them on access.
type model struct {
	now    int64
	policy ExpirePolicy
	dbs    []map[string]modelValue
}

type modelValue struct {
	val      string
	enc      Encoding
	expireAt int64
	object   bool
}

func (m *model) expired(v modelValue) bool { return v.expireAt > 0 && m.now > v.expireAt }

func (m *model) get(db int, key string) (modelValue, bool) {
	v, ok := m.dbs[db][key]
	if ok && m.policy != ExpireKeep && m.expired(v) {
		return modelValue{}, false
	}
	return v, ok
}

func (m *model) clone() []map[string]modelValue {
	var dbs []map[string]modelValue
	for _, db := range m.dbs {
		dbs = append(dbs, maps.Clone(db))
	}
	return dbs
}

// stringObject is a test Object that holds a mutable string.
type stringObject struct{ s string }

func (x *stringObject) Kind() Kind            { return Hash }
func (x *stringObject) Encoding() Encoding    { return Hashtable }
func (x *stringObject) Len() int              { return len(x.s) }
func (x *stringObject) MemoryUsage(int) int64 { return int64(len(x.s)) }
func (x *stringObject) FreeEffort() int       { return len(x.s) }
func (x *stringObject) Freeze() Object        { c := *x; return &c }

// textOf returns the text of a value, and whether it was an Object.
func textOf(b []byte, o Object) (string, bool) {
	if o != nil {
		return o.(*stringObject).s, true
	}
	return string(b), false
}
