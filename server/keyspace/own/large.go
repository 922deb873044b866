package own

import (
	"unsafe"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/dict"
)

// Map is a large value. A [keyspace.Object].
type Map struct {
	typ    Type
	fields *dict.Dict
}

// TypeName returns what TYPE answers.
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

// Edit changes a value, which may become large.
type Edit struct {
	small []byte
	large *Map
}

// Change begins to change a value, whose type becomes t; the zero View: a new one. A large one
// changes in place: get it with DB.MutableObject. A small one is copied to scratch.
func Change(v View, t Type, scratch []byte) Edit {
	if v.large != nil {
		v.large.typ = t
		return Edit{large: v.large}
	}
	return Edit{small: append(appendHead(scratch[:0], t), v.small[min(smallHead, len(v.small)):]...)}
}

// Put gives a field its data, and reports whether the field is new.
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
	if len(e.small)+len(field)+len(data) > smallMax {
		e.grow()
		e.large.fields.Set(field, data)
	} else {
		e.small = appendField(e.small, field, data)
	}
	return from == end
}

// grow makes a small value large.
func (e *Edit) grow() {
	m := &Map{typeOf(e.small), dict.New()}
	for field, data := range (View{small: e.small}).All() {
		m.fields.Set(field, data)
	}
	e.large = m
}

// Delete takes a field out, and reports whether it was there.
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

// Value returns the value. The bytes of a small one are in the scratch memory, or in what it became.
func (e *Edit) Value() keyspace.Value {
	v := keyspace.Value{Kind: keyspace.Own, Encoding: keyspace.Raw, Bytes: e.small}
	if e.large != nil {
		v.Bytes, v.Object = nil, e.large
	}
	return v
}

// Scratch returns the scratch memory, which may have grown.
func (e *Edit) Scratch() []byte { return e.small }
