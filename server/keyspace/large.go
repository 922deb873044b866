package keyspace

import "github.com/vedette-ha/vedette/internal/rope"

// OnLarge registers fn to be called before each allocation of n >= [OwnMin] bytes, so that it can free
// memory first. fn must not modify the Space.
func (s *Space) OnLarge(fn func(n int)) { s.env.onLarge = fn }

// Large returns an empty slice with a capacity of at least n bytes. The memory is not zeroed, so pages
// that are never written do not become resident.
func (s *Space) Large(n int) []byte { return s.env.large(n) }

func (v *env) large(n int) []byte {
	v.expectLarge(n)
	return rope.Make(n)
}

func (v *env) expectLarge(n int) {
	if n >= OwnMin && v.onLarge != nil {
		v.onLarge(n)
	}
}

// resizeLarge resizes a large value on the Go heap when resizeExternal must reallocate it. A growing
// value gets 1/8 extra capacity.
func (ds *dataset) resizeLarge(number uint32, n int, tail []byte) {
	old := ds.arena.side.at(number).bytes
	capacity := n
	if n > len(old) {
		capacity += n / 8
	}
	b := rope.Append(ds.env.large(capacity), old[:min(n, len(old))])
	kept := len(b)
	b = b[:n]
	rope.Clear(b[kept : n-len(tail)])
	rope.Copy(b[n-len(tail):], tail)
	ds.arena.side.setBytes(number, b, false)
}

// Freeze makes the bytes of a value of at least [OwnMin] bytes immutable, so that they may be retained and
// read by any goroutine. A later modification of the value copies them first.
func (e Entry) Freeze() {
	if l := e.cell.layout(); l.flags&valueExternal != 0 {
		e.ds.arena.side.at(sideIndex(e.cell.inCellValue(l))).frozen = true
	}
}
