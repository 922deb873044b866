package integration

import (
	"math/rand/v2"
	"strconv"
	"testing"
)

// hyperLogLogs returns a random HyperLogLog command. It writes to separate keys, because Redis reads
// out of bounds in a HyperLogLog corrupted by APPEND.
func (g *generator) hyperLogLogs() []string {
	key := "h" + strconv.Itoa(g.r.IntN(4))
	switch g.r.IntN(8) {
	case 0, 1, 2:
		return g.pfadd(key, 1+g.r.IntN(30))
	case 3, 4:
		args := []string{"PFCOUNT", key}
		for g.oneIn(3) {
			args = append(args, g.pick(key, "h0", "h1", g.key()))
		}
		return args
	case 5:
		args := []string{"PFMERGE", key}
		for g.oneIn(2) {
			args = append(args, g.pick("h0", "h1", "h2", "h3", g.key()))
		}
		return args
	case 6:
		return []string{"PFDEBUG", g.pick("ENCODING", "DECODE", "ENCODING", "DECODE", "GETREG", "TODENSE", "x"), key}
	}
	return []string{"SET", key, "HYLL\x01\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00\x80" + g.pick("\x7f\xff", "", "\x7f\xfe\x00", "\x7f\xff\x00")}
}

func (g *generator) pfadd(key string, n int) []string {
	args := []string{"PFADD", key}
	for range n {
		args = append(args, strconv.Itoa(g.r.IntN(50000)))
	}
	return args
}

// Clients can read and copy HyperLogLogs as strings, so the encoding must match Redis byte for byte:
// while sparse, on conversion to dense, and after merges.
func TestHyperLogLogsHaveRedisBytes(t *testing.T) {
	t.Parallel()
	seed := testSeed(t)
	g := &generator{r: rand.New(rand.NewPCG(seed, 0))}
	w := newServerPair(t, startVedette(t), startRedis(t), "2")
	same := func(args ...string) {
		t.Helper()
		if a, b := w.do(w.conn("1"), args...); a.raw != b.raw {
			t.Fatalf("%.300q\n  vedette %.500q\n  redis   %.500q", args, a.raw, b.raw)
		}
	}
	for _, limit := range []string{"40", "200", "3000", "3000", "12000"} {
		same("FLUSHALL")
		same("CONFIG", "SET", "hll-sparse-max-bytes", limit)
		for range 400 {
			key := g.pick("a", "b", "c", "d")
			switch g.r.IntN(8) {
			case 0:
				same("PFMERGE", g.pick("m", "m", key), g.pick("a", "b", "c", "d"))
				key = "m"
			case 1:
				same("PFCOUNT", key)
			case 2:
				same("PFCOUNT", key, "a", "m")
			default:
				same(g.pfadd(key, 1+g.r.IntN(1+g.r.IntN(60)))...)
			}
			same("GET", key)
		}
	}
}
