package json

import "slices"

// Edit returns what becomes of match i, and false if it goes away. v has the changes of the
// matches that lie in it.
type Edit func(i int, v Value) (Value, bool)

// Change applies edit to all matches, to those that lie in others first. It reports false if
// nothing is left of the document, which is as it was then. Only what lies on the way to a
// match is written anew.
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
	d.room = nil
	e := editor{matches: m, edit: edit, owner: d.owner}
	root, keep := e.value(d.root, m.sorted(), 0)
	if keep {
		d.root = root
	}
	return keep
}

// Replace puts v in the place of a single match in a document that is one text. It reports false
// if the matches are others: see [Doc.Change].
func (d *Doc) Replace(m *Matches, v Value) bool {
	if m.to == 0 {
		return false
	}
	old := d.root.text
	text := slices.Grow(d.room, len(old)-(m.to-m.from)+v.Size())
	d.room = nil
	text = v.AppendTo(append(text, old[:m.from]...))
	d.root = whole(append(text, old[m.to:]...), d.owner)
	return true
}

type editor struct {
	matches *Matches
	edit    Edit
	owner   *owner
}

// value changes v, in which the matches lie; depth is the length of its own place.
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

// text changes the members of a container that is one text.
func (e *editor) text(v Value, matches []int, depth int) Value {
	named := v.text[0] == '{'
	out := make([]byte, 1, len(v.text)+64)
	out[0] = v.text[0]
	if len(matches) == 1 {
		out = e.oneMember(out, v.members(), named, matches, depth)
	} else {
		out, _ = e.members(out, v.members(), named, 0, matches, depth)
	}
	return whole(append(out, v.text[len(v.text)-1]), e.owner)
}

// oneMember is members for a single match: what lies before and behind it is copied at once.
func (e *editor) oneMember(dst, members []byte, named bool, matches []int, depth int) []byte {
	begin := placeOf(members, named, int(e.matches.At(matches[0])[depth]))
	from := begin
	if named {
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

// members appends members with their changes to dst, the first of which has the number first,
// and returns how many are left.
func (e *editor) members(dst, members []byte, named bool, first int, matches []int, depth int) ([]byte, int) {
	begin, left := len(dst), 0
	eachIn(members, named, first, func(i int, name []byte, v Value) bool {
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
		if named {
			dst = append(append(dst, name...), ':')
		}
		dst = v.AppendTo(dst)
		return true
	})
	return dst, left
}

// inMember returns how many of the matches lie in member i, or are it.
func (e *editor) inMember(matches []int, i, depth int) int {
	n := 0
	for n < len(matches) && e.matches.At(matches[n])[depth] == int32(i) {
		n++
	}
	return n
}

// node changes the members of a node.
func (e *editor) node(n *node, matches []int, depth int) Value {
	n = n.mutable(e.owner)
	var pieces []piece // nil: as many as before
	first := 0
	for i := range n.pieces {
		p := &n.pieces[i]
		end, in := first+p.len, 0
		for in < len(matches) && int(e.matches.At(matches[in])[depth]) < end {
			in++
		}
		if in > 0 {
			changed := e.piece(p, n.kind == Object, first, matches[:in], depth)
			if pieces == nil && len(changed) == 1 {
				*p = changed[0]
			} else {
				if pieces == nil {
					pieces = append(make([]piece, 0, len(n.pieces)+len(changed)), n.pieces[:i]...)
				}
				pieces = append(pieces, changed...)
			}
		} else if pieces != nil {
			pieces = append(pieces, *p)
		}
		matches, first = matches[in:], end
	}
	if pieces != nil {
		n.pieces = pieces
	}
	return n.settle()
}

// piece returns what becomes of a piece.
func (e *editor) piece(p *piece, named bool, first int, matches []int, depth int) []piece {
	if p.child == nil {
		text, left := e.members(nil, p.members, named, first, matches, depth)
		return recut(text, left, named, e.owner)
	}
	v, keep := e.value(Value{node: p.child}, matches, depth+1)
	switch {
	case !keep:
		return nil
	case v.node != nil:
		return []piece{{members: p.members, child: v.node, len: 1, marks: p.marks}}
	}
	return recut(v.AppendTo(slices.Clone(p.members)), 1, named, e.owner)
}

// recut makes pieces of n members: one, unless they are none or too many bytes.
func recut(members []byte, n int, named bool, o *owner) []piece {
	if n == 0 {
		return nil
	}
	if len(members) <= TextMax {
		return []piece{newPiece(members, n, named)}
	}
	return cut(nil, members, named, o)
}
