package json

import "slices"

// Edit returns the new value for match i, or false to delete it. v already includes the edits of
// matches nested in it.
type Edit func(i int, v Value) (Value, bool)

// Change applies edit to all matches, innermost first. If the root is to be deleted, it returns false
// and does not replace the root. Only the parts on the path to a match are rewritten.
func (d *Doc) Change(m *Matches, edit Edit) bool {
	if m.Len() == 0 {
		return true
	}
	if m.to > 0 {
		v, keep := edit(0, Value{text: d.root.text[m.from:m.to]})
		if keep {
			return d.Replace(m, v)
		}
		edit = func(int, Value) (Value, bool) { return Value{}, false }
	}
	d.scratch = nil
	e := editor{matches: m, edit: edit, owner: d.owner}
	root, keep := e.value(d.root, m.sorted(), 0)
	if keep {
		d.root = root
	}
	return keep
}

// Replace is a fast path that replaces the match with v if the path can match only once (Path.Static)
// and the document is stored as flat text. In other cases it returns false; use [Doc.Change] then.
func (d *Doc) Replace(m *Matches, v Value) bool {
	if m.to == 0 {
		return false
	}
	old := d.root.text
	text := slices.Grow(d.scratch, len(old)-(m.to-m.from)+v.Size())
	d.scratch = nil
	text = v.AppendTo(append(text, old[:m.from]...))
	d.root = buildValue(append(text, old[m.to:]...), d.owner)
	return true
}

type editor struct {
	matches *Matches
	edit    Edit
	owner   *owner
}

// value applies the edits for matches, which are at or inside v. depth is the nesting depth of v.
func (e *editor) value(v Value, matches []int, depth int) (Value, bool) {
	itself := len(e.matches.At(matches[0])) == depth
	inside := matches
	if itself {
		inside = matches[1:]
	}
	switch {
	case len(inside) == 0:
	case v.node != nil:
		v = e.node(v.node, inside, depth)
	default:
		v = e.text(v, inside, depth)
	}
	if itself {
		return e.edit(matches[0], v)
	}
	return v, true
}

// text applies the edits inside a container stored as flat text.
func (e *editor) text(v Value, matches []int, depth int) Value {
	isObject := v.text[0] == '{'
	out := make([]byte, 1, len(v.text)+64)
	out[0] = v.text[0]
	if len(matches) == 1 {
		out = e.oneMember(out, v.members(), isObject, matches, depth)
	} else {
		out, _ = e.members(out, v.members(), isObject, 0, matches, depth)
	}
	return buildValue(append(out, v.text[len(v.text)-1]), e.owner)
}

// oneMember is the fast path of editor.members for a single path match. It copies the text around the
// edited member in bulk.
func (e *editor) oneMember(dst, members []byte, isObject bool, matches []int, depth int) []byte {
	begin := memberOffset(members, isObject, int(e.matches.At(matches[0])[depth]))
	from := begin
	if isObject {
		from = skipString(members, begin) + 1
	}
	end := skip(members, from)
	v, keep := e.value(Value{text: members[from:end]}, matches, depth+1)
	if !keep {
		dst = appendRun(dst, members[:max(begin-1, 0)])
		return appendRun(dst, members[min(end+1, len(members)):])
	}
	return append(v.AppendTo(append(dst, members[:from]...)), members[end:]...)
}

// members appends the edited members to dst and returns how many remain. first is the index of the
// first member in its container.
func (e *editor) members(dst, members []byte, isObject bool, first int, matches []int, depth int) ([]byte, int) {
	begin, left := len(dst), 0
	eachIn(members, isObject, first, func(i int, name []byte, v Value) bool {
		keep, n := true, e.inMember(matches, i, depth)
		if n > 0 {
			v, keep = e.value(v, matches[:n], depth+1)
			matches = matches[n:]
		}
		if !keep {
			return true
		}
		if left++; len(dst) > begin {
			dst = append(dst, ',')
		}
		if isObject {
			dst = append(append(dst, name...), ':')
		}
		dst = v.AppendTo(dst)
		return true
	})
	return dst, left
}

// inMember returns the number of leading matches that are at or inside member i.
func (e *editor) inMember(matches []int, i, depth int) int {
	n := 0
	for n < len(matches) && e.matches.At(matches[n])[depth] == int32(i) {
		n++
	}
	return n
}

// node applies the edits inside a tree node.
func (e *editor) node(n *node, matches []int, depth int) Value {
	n = n.mutable(e.owner)
	var chunks []chunk // stays nil while the chunk count is unchanged
	first := 0
	for i := range n.chunks {
		p := &n.chunks[i]
		end, in := first+p.len, 0
		for in < len(matches) && int(e.matches.At(matches[in])[depth]) < end {
			in++
		}
		if in > 0 {
			changed := e.chunk(p, n.kind == Object, first, matches[:in], depth)
			if chunks == nil && len(changed) == 1 {
				*p = changed[0]
			} else {
				if chunks == nil {
					chunks = append(make([]chunk, 0, len(n.chunks)+len(changed)), n.chunks[:i]...)
				}
				chunks = append(chunks, changed...)
			}
		} else if chunks != nil {
			chunks = append(chunks, *p)
		}
		matches, first = matches[in:], end
	}
	if chunks != nil {
		n.chunks = chunks
	}
	return n.normalize()
}

// chunk applies the edits inside p and returns the chunks that replace it.
func (e *editor) chunk(p *chunk, isObject bool, first int, matches []int, depth int) []chunk {
	if p.child == nil {
		text, left := e.members(nil, p.members, isObject, first, matches, depth)
		return rechunk(text, left, isObject, e.owner)
	}
	v, keep := e.value(Value{node: p.child}, matches, depth+1)
	switch {
	case !keep:
		return nil
	case v.node != nil:
		return []chunk{{members: p.members, child: v.node, len: 1, keyHashes: p.keyHashes}}
	}
	return rechunk(v.AppendTo(slices.Clone(p.members)), 1, isObject, e.owner)
}

// rechunk builds chunks from n members, splitting them only if they exceed TextMax bytes.
func rechunk(members []byte, n int, isObject bool, o *owner) []chunk {
	if n == 0 {
		return nil
	}
	if len(members) <= TextMax {
		return []chunk{newChunk(members, n, isObject)}
	}
	return splitChunks(nil, members, isObject, o)
}
