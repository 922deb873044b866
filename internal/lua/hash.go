package lua

// hashString is the string hash of Redis's Lua. It determines table iteration order.
func hashString(s string) uint32 {
	h := uint32(len(s))
	for i := len(s) - 1; i >= 0; i-- {
		h ^= h<<5 + h>>2 + uint32(s[i])
	}
	return h
}

// hashOf returns the hash of a string, 0 for other keys.
func (s *State) hashOf(key Value) uint32 {
	switch {
	case !key.isString():
		return 0
	case key.strLen() >= longString:
		return s.hashLong(key)
	}
	return hashString(key.str())
}

// longString is the length in bytes from which string hashes are cached, and hashing counts as work
// toward the next call of the [State.SetHook] hook.
const longString = 512

// A longHash caches the hash of a long string. C Lua hashes each string only once, on creation.
type longHash struct {
	text Value
	hash uint32
}

func (s *State) hashLong(key Value) uint32 {
	s.steps -= key.strLen() >> 10 // cost of comparing the key with an equal string
	known := &s.hashes[uintptr(key.p)>>9%uintptr(len(s.hashes))]
	if !known.text.sameBits(key) {
		s.steps -= key.strLen() >> 6
		*known = longHash{key, hashString(key.str())}
	}
	return known.hash
}
