package slot

import (
	"strings"
	"testing"
)

// The expected slots come from CLUSTER KEYSLOT on redis-server.
func TestSlotsMatchRedis(t *testing.T) {
	for key, want := range map[string]int{
		"": 0, "123456789": 12739, "foo": 12182, "{user}x": 5474, "{}x{a}": 684,
		"user": 5474, "a{user}b{c}": 5474, "{{user}": bitwiseSlot("{user"), "a{b": bitwiseSlot("a{b"), "a}b{c": bitwiseSlot("a}b{c"),
	} {
		if got := Of([]byte(key)); got != want {
			t.Errorf("slot of %q is %d, want %d", key, got, want)
		}
	}
}

// The table-driven CRC matches a bitwise reference implementation.
func FuzzOf(f *testing.F) {
	for n := range 40 {
		f.Add(strings.Repeat("\xa5key:", 8)[:n])
	}
	f.Fuzz(func(t *testing.T, key string) {
		if got, want := Of([]byte(key)), bitwiseSlot(string(hashTag([]byte(key)))); got != want {
			t.Errorf("slot of %q is %d, want %d", key, got, want)
		}
	})
}

func bitwiseSlot(key string) int {
	r := uint16(0)
	for _, c := range []byte(key) {
		r ^= uint16(c) << 8
		for range 8 {
			if r&0x8000 != 0 {
				r = r<<1 ^ polynomial
			} else {
				r <<= 1
			}
		}
	}
	return int(r % Count)
}

func BenchmarkOf(b *testing.B) {
	for _, key := range []string{"key:000000012345", "user:{1234567}:profile"} {
		b.Run(key, func(b *testing.B) {
			k := []byte(key)
			for b.Loop() {
				Of(k)
			}
		})
	}
}
