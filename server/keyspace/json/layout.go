package json

// TextLimit is the maximum size of the JSON text built for one reply, in bytes.
const TextLimit = 512 << 20

// Layout holds the pretty-printing options of JSON.GET.
type Layout struct{ Indent, Newline, Space []byte }

// Plain reports whether the layout adds no whitespace.
func (l *Layout) Plain() bool { return len(l.Indent)+len(l.Newline)+len(l.Space) == 0 }

// Append appends the formatted v to dst. The output may be truncated once it exceeds [TextLimit].
func (l *Layout) Append(dst []byte, v Value) []byte { return l.append(dst, v, 0) }

func (l *Layout) append(dst []byte, v Value, depth int) []byte {
	if !v.IsContainer() {
		return v.AppendTo(dst)
	}
	open, end := byte('['), byte(']')
	if v.Type() == Object {
		open, end = '{', '}'
	}
	dst = append(dst, open)
	any := false
	v.Each(func(i int, name []byte, member Value) bool {
		if any {
			dst = append(dst, ',')
		}
		any = true
		dst = l.line(dst, depth+1)
		if name != nil {
			dst = append(append(append(dst, name...), ':'), l.Space...)
		}
		dst = l.append(dst, member, depth+1)
		return len(dst) <= TextLimit
	})
	if any {
		dst = l.line(dst, depth)
	}
	return append(dst, end)
}

func (l *Layout) line(dst []byte, depth int) []byte {
	dst = append(dst, l.Newline...)
	for range depth {
		dst = append(dst, l.Indent...)
	}
	return dst
}
