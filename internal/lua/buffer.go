package lua

// A buffer builds a string, enforcing the string length and memory limits.
type buffer struct {
	s       *State
	b       []byte
	charged int
}

func (s *State) newBuffer() buffer { return buffer{s: s} }

// reserve accounts for n more bytes. Call it before appending them.
func (b *buffer) reserve(n int) {
	if size := len(b.b) + n; size > b.charged {
		if size > b.s.limits.String {
			panic(b.s.runError("string length overflow"))
		}
		grown := max(size, 2*b.charged, 64)
		b.s.charge(grown - b.charged)
		b.s.buffers += grown - b.charged
		b.charged = grown
	}
}

func (b *buffer) byte(c byte) {
	b.reserve(1)
	b.b = append(b.b, c)
}

func (b *buffer) string(s string) {
	b.reserve(len(s))
	b.b = append(b.b, s...)
}

func (b *buffer) value() Value {
	b.s.buffers -= b.charged
	if cap(b.b) > 2*len(b.b) {
		return b.s.NewString(b.b)
	}
	return Bytes(b.b)
}
