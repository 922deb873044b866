package own

import (
	"unsafe"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/dict"
)

// Map is a large custom-type value, stored as a hash table. It implements [keyspace.Object].
type Map struct {
	typ    Type
	fields *dict.Dict
}

// TypeName returns the name that TYPE reports.
func (m *Map) TypeName() string { return m.typ.Name }

// Kind implements [keyspace.Object].
func (m *Map) Kind() keyspace.Kind { return keyspace.Own }

// Encoding implements [keyspace.Object].
func (m *Map) Encoding() keyspace.Encoding { return keyspace.Raw }

// Len implements [keyspace.Object].
func (m *Map) Len() int { return m.fields.Len() }

// MemoryUsage implements [keyspace.Object].
func (m *Map) MemoryUsage(samples int) int64 {
	return int64(unsafe.Sizeof(*m)) + keyspace.OwnName + m.fields.MemoryUsage(samples)
}

// FreeEffort implements [keyspace.Object].
func (m *Map) FreeEffort() int { return m.fields.FreeEffort() }

// Freeze implements [keyspace.Object].
func (m *Map) Freeze() keyspace.Object { return &Map{m.typ, m.fields.Freeze()} }

// Edit modifies a value, converting a blob to a Map when it grows too large.
type Edit struct {
	small []byte
	large *Map
}

// Change starts editing v and sets its type to t. The zero View creates a new value. A Map is modified
// in place, so it must come from DB.MutableObject. A small value is copied into scratch.
func Change(v View, t Type, scratch []byte) Edit {
	if v.large != nil {
		v.large.typ = t
		return Edit{large: v.large}
	}
	return Edit{small: append(appendHead(scratch[:0], t), v.small[min(smallHead, len(v.small)):]...)}
}

// Put sets field to data and reports whether the field is new.
func (e *Edit) Put(field, data []byte) (isNew bool) {
	if e.large != nil {
		return e.large.fields.Set(field, data)
	}
	old, from, end := findSmall(e.small, field)
	if from < end && len(old) == len(data) {
		copy(old, data)
		return false
	}
	e.small = append(e.small[:from], e.small[end:]...)
	if len(e.small)+len(field)+len(data) > maxSmallBytes {
		e.convertToMap()
		e.large.fields.Set(field, data)
	} else {
		e.small = appendField(e.small, field, data)
	}
	return from == end
}

func (e *Edit) convertToMap() {
	m := &Map{typeOf(e.small), dict.New()}
	for field, data := range (View{small: e.small}).All() {
		m.fields.Set(field, data)
	}
	e.large = m
}

// Delete removes field and reports whether it existed.
func (e *Edit) Delete(field []byte) bool {
	if e.large != nil {
		return e.large.fields.Delete(field)
	}
	_, from, end := findSmall(e.small, field)
	e.small = append(e.small[:from], e.small[end:]...)
	return from < end
}

// Empty reports whether no field is left.
func (e *Edit) Empty() bool {
	if e.large != nil {
		return e.large.Len() == 0
	}
	return len(e.small) == smallHead
}

// Value returns the edited value. A small value aliases the buffer returned by Scratch.
func (e *Edit) Value() keyspace.Value {
	v := keyspace.Value{Kind: keyspace.Own, Encoding: keyspace.Raw, Bytes: e.small}
	if e.large != nil {
		v.Bytes, v.Object = nil, e.large
	}
	return v
}

// Scratch returns the scratch memory, which may have grown.
func (e *Edit) Scratch() []byte { return e.small }
