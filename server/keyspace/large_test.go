package keyspace

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// Append, Update and Copy work on large strings, and large allocations call the OnLarge callback.
func TestLongStrings(t *testing.T) {
	s, calls := New(Options{}), 0
	s.OnLarge(func(n int) {
		if calls++; n < OwnMin {
			t.Errorf("OnLarge called for only %d bytes", n)
		}
	})
	db, key, rng := s.DB(0), []byte("key"), rand.New(rand.NewPCG(1, 2))
	want := bytes.Repeat([]byte("x"), OwnMin)
	if err := db.SetString(key, want, Raw, SetOpt{}); err != nil {
		t.Fatal(err)
	}
	var copies [][2][]byte // key and expected value of each copy
	for step := range 60 {
		switch rng.IntN(4) {
		case 0:
			tail := bytes.Repeat([]byte{byte(step)}, rng.IntN(OwnMin/2))
			if n, err := db.Append(key, tail); err != nil || n != len(want)+len(tail) {
				t.Fatalf("step %d: %d, %v", step, n, err)
			}
			want = append(want, tail...)
		case 1, 2:
			n := OwnMin/2 + rng.IntN(3*OwnMin)
			val, _, err := db.Update(key, n, Raw)
			if err != nil || len(val) != n {
				t.Fatalf("step %d: %d bytes, %v", step, len(val), err)
			}
			want = append(want[:min(n, len(want)):min(n, len(want))], make([]byte, max(n-len(want), 0))...)
			val[n/2], want[n/2] = byte(step), byte(step)
		case 3:
			to := []byte{byte('a' + len(copies))}
			if _, err := db.Copy(key, db, to); err != nil {
				t.Fatal(err)
			}
			copies = append(copies, [2][]byte{to, bytes.Clone(want)})
		}
		for _, c := range append(copies, [2][]byte{key, want}) {
			if e, _ := db.Peek(c[0]); !bytes.Equal(e.Bytes(), c[1]) {
				t.Fatalf("step %d: %q is wrong", step, c[0])
			}
		}
	}
	if calls == 0 || calls > 60 {
		t.Errorf("OnLarge called %d times", calls)
	}
}
