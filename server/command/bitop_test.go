package command

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// The BITOP operations added in Redis 8.2 match their definitions when the sources differ in length.
func TestRedis82BitOps(t *testing.T) {
	w, r := newCommandHarness(t), rand.New(rand.NewPCG(1, 1))
	const longest = 9000
	var padded [3][longest]byte
	for i, n := range []int{4100, longest, 300} {
		for k := range n {
			padded[i][k] = byte(r.Uint32())
		}
		w.do([]byte("SET"), []byte{'x' + byte(i)}, padded[i][:n])
	}
	for op, define := range map[string]func(x, y, z byte) byte{
		"DIFF":  func(x, y, z byte) byte { return x &^ (y | z) },
		"DIFF1": func(x, y, z byte) byte { return (y | z) &^ x },
		"ANDOR": func(x, y, z byte) byte { return x & (y | z) },
		"ONE":   func(x, y, z byte) byte { return x&^(y|z) | y&^(x|z) | z&^(x|y) },
	} {
		w.do(bytes.Fields([]byte("BITOP " + op + " result x y z"))...)
		var want [longest]byte
		for k := range want {
			want[k] = define(padded[0][k], padded[1][k], padded[2][k])
		}
		if !bytes.Equal(w.ctx.peekBytes([]byte("result")), want[:]) {
			t.Errorf("BITOP %s is wrong", op)
		}
	}
}
