package listpack

import (
	"encoding/binary"
	"errors"
)

// ErrCorrupt reports a malformed listpack.
var ErrCorrupt = errors.New("a listpack is corrupt")

// Validate fully checks an untrusted listpack. One that passes is safe for all functions in this
// package.
func Validate(lp []byte) error {
	if len(lp) < Empty || len(lp) > SizeMax || uint64(binary.LittleEndian.Uint32(lp)) != uint64(len(lp)) {
		return ErrCorrupt
	}
	declared, n, off := int(binary.LittleEndian.Uint16(lp[4:])), 0, header
	for ; lp[off] != end; n++ {
		size, ok := checkedSize(lp[off:])
		if !ok {
			return ErrCorrupt
		}
		if off += size; off >= len(lp) {
			return ErrCorrupt
		}
	}
	if off != len(lp)-1 || declared != countUnknown && declared != n {
		return ErrCorrupt
	}
	return nil
}

// checkedSize is like sizeAt for untrusted input: it checks bounds and verifies the backlen.
func checkedSize(p []byte) (int, bool) {
	need := 1 // size of the element's length header
	switch b := p[0]; {
	case b >= 0xe0 && b < 0xf0:
		need = 2
	case b == 0xf0:
		need = 5
	case b > 0xf4:
		return 0, false
	}
	if len(p) < need {
		return 0, false
	}
	body := bodySize(p)
	back := backlenSize(body)
	if body+back > len(p) {
		return 0, false
	}
	var want [5]byte
	putBacklen(want[:back], body)
	return body + back, string(p[body:body+back]) == string(want[:back])
}
