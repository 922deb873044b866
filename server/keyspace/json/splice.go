package json

import (
	"bytes"
	"slices"
)

// Splice replaces members [from, to) of the array or object v with members, which is comma-separated
// JSON text without brackets.
func (d *Doc) Splice(v Value, from, to int, members []byte) Value {
	if v.node != nil {
		return v.node.splice(d.owner, from, to, members)
	}
	old, isObject := v.members(), v.text[0] == '{'
	begin, end := memberOffset(old, isObject, from), memberOffset(old, isObject, to)
	text := make([]byte, 0, len(v.text)+len(members)+2)
	text = append(text, v.text[0])
	text = appendRun(text, old[:max(begin-1, 0)])
	text = appendRun(text, members)
	text = appendRun(text, old[min(end, len(old)):])
	return buildValue(append(text, v.text[len(v.text)-1]), d.owner)
}

// appendRun appends members to the text of an unterminated container, adding a comma if needed.
func appendRun(text, run []byte) []byte {
	if len(text) > 1 && len(run) > 0 {
		text = append(text, ',')
	}
	return append(text, run...)
}

// splice implements [Doc.Splice] for a node. It rewrites only the chunks at the two ends of the range.
func (n *node) splice(o *owner, from, to int, members []byte) Value {
	n = n.mutable(o)
	isObject := n.kind == Object
	i, first := n.chunkOf(from)
	if last := len(n.chunks) - 1; i > last && last >= 0 && n.chunks[last].child == nil && n.chunks[last].size() < targetChunkBytes {
		i, first = last, first-n.chunks[last].len
	}
	k, endFirst := n.chunkOf(to)
	var head, tail []byte
	if i < len(n.chunks) && n.chunks[i].child == nil {
		p := n.chunks[i].members
		head = p[:max(memberOffset(p, isObject, from-first)-1, 0)]
	}
	if k < len(n.chunks) && n.chunks[k].child == nil && (to > endFirst || k == i) {
		p := n.chunks[k].members
		tail = p[min(memberOffset(p, isObject, to-endFirst), len(p)):]
		k++
	}
	text := joinMembers(head, members, tail)
	n.chunks = slices.Replace(n.chunks, i, max(i, k), rechunk(text, count(text, isObject), isObject, o)...)
	return n.normalize()
}

// Put sets the member of object with the quoted key name to v, and returns the updated object.
func (d *Doc) Put(object Value, name []byte, v Value) Value {
	if i, _ := object.Member(name); i >= 0 {
		m := &Matches{indexes: []int32{int32(i)}, ends: []int{1}}
		e := editor{matches: m, owner: d.owner, edit: func(int, Value) (Value, bool) { return v, true }}
		object, _ = e.value(object, []int{0}, 0)
		return object
	}
	n := object.Len()
	return d.Splice(object, n, n, v.AppendTo(append(bytes.Clone(name), ':')))
}

// Merge applies a JSON merge patch (RFC 7396) to v and returns the result. A null in the patch deletes
// a member. Existing members are updated in one pass, and new ones are appended.
func (d *Doc) Merge(v, patch Value) Value {
	if patch.Type() != Object {
		return patch
	}
	if v.Type() != Object {
		v = Text([]byte("{}"))
	}
	existing, indexOf := &Matches{}, v.finder(patch)
	var changes []Value
	var added []byte
	patch.Each(func(_ int, name []byte, change Value) bool {
		if i := indexOf(name); i >= 0 {
			existing.indexes = append(existing.indexes, int32(i))
			existing.ends = append(existing.ends, len(existing.indexes))
			changes = append(changes, change)
		} else if change.Type() != Null {
			if len(added) > 0 {
				added = append(added, ',')
			}
			added = append(append(added, name...), ':')
			added = d.Merge(Text([]byte("null")), change).AppendTo(added)
		}
		return true
	})
	if len(changes) > 0 {
		e := editor{matches: existing, owner: d.owner, edit: func(i int, old Value) (Value, bool) {
			return d.Merge(old, changes[i]), changes[i].Type() != Null
		}}
		v, _ = e.value(v, existing.sorted(), 0)
	}
	if len(added) > 0 {
		n := v.Len()
		v = d.Splice(v, n, n, added)
	}
	return v
}

// finder returns a function that maps a key to its member index in v, or -1. It builds a hash index
// only if both v and other, which supplies the keys, are large.
func (v Value) finder(other Value) func(name []byte) int {
	const minIndexedBytes = 1 << 10 // smaller objects use a linear scan per lookup
	if min(v.Size(), other.Size()) < minIndexedBytes {
		return func(name []byte) int {
			i, _ := v.Member(name)
			return i
		}
	}
	indexes := make(map[string]int, v.Len())
	v.Each(func(i int, name []byte, _ Value) bool {
		indexes[string(name)] = i
		return true
	})
	return func(name []byte) int {
		if i, existing := indexes[string(name)]; existing {
			return i
		}
		return -1
	}
}
