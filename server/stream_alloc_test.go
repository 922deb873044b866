package server

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/testsupport/allocs"
)

// Common stream commands do not allocate, apart from an occasional new node.
func TestNoAllocationsOfStreams(t *testing.T) {
	for _, args := range [][]string{
		{"XADD", "s", "*", "f", "some value"}, {"XADD", "s", "MAXLEN", "~", "500", "*", "f", "v"}, {"XADD", "s", "MAXLEN", "50", "*", "f", "v"},
		{"XLEN", "s"}, {"XRANGE", "s", "-", "+", "COUNT", "10"}, {"XREVRANGE", "s", "+", "-", "COUNT", "10"},
		{"XREAD", "COUNT", "10", "STREAMS", "s", "0"}, {"XREAD", "STREAMS", "s", "$"},
		{"XREADGROUP", "GROUP", "g", "c", "COUNT", "5", "STREAMS", "s", "0"}, {"XREADGROUP", "GROUP", "g", "c", "STREAMS", "none", ">"},
		{"XREADGROUP", "GROUP", "g", "c", "COUNT", "1", "STREAMS", "s", ">"},
		{"XACK", "s", "g", "1-1"}, {"XPENDING", "s", "g"}, {"XPENDING", "s", "g", "-", "+", "10"}, {"XDEL", "s", "1-1"},
		{"XAUTOCLAIM", "s", "g", "c", "0", "0", "COUNT", "5"},
	} {
		c := newDirectSession(t)
		c.runIteration(request("XGROUP", "CREATE", "s", "g", "0", "MKSTREAM"))
		c.runIteration(request("XGROUP", "CREATE", "none", "g", "0", "MKSTREAM"))
		for range 300 {
			c.runIteration(request("XADD", "s", "*", "f", "some value"))
		}
		c.runIteration(request("XREADGROUP", "GROUP", "g", "c", "COUNT", "50", "STREAMS", "s", ">"))
		packet := request(args...)
		for range 5 {
			c.runIteration(packet)
		}
		if n := allocs.PerCall(200, func() { c.runIteration(packet) }); n > 0 {
			t.Errorf("%v: %v allocations", args, n)
		}
	}
}
