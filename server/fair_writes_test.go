package server

import (
	"fmt"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/server/config"
)

// fairDataset returns a configuration with a maxmemory of 16 MB.
func fairDataset(policy config.MaxMemoryPolicy) func(*config.Config) {
	return func(c *config.Config) { c.FairClientLimits, c.MaxMemory, c.MaxMemoryPolicy = true, 16<<20, policy }
}

// call sends a command, and returns the first line of its reply.
func (w *wireClient) call(args ...string) string {
	w.send(encoded(args...))
	return strings.TrimSpace(w.line())
}

func (w *wireClient) wantReply(prefix string, args ...string) {
	w.t.Helper()
	if got := w.call(args...); !strings.HasPrefix(got, prefix) {
		w.t.Fatalf("%.40q: got %.200s, want %s", args, got, prefix)
	}
}

// Each write would add at least 9 MB to a dataset of 9 MB.
func TestOversizedWriteFailsAlone(t *testing.T) {
	value := strings.Repeat("v", 9<<20)
	writes := [][]string{
		{"SET", "k", value}, {"APPEND", "kept", value}, {"RPUSH", "k", value}, {"COPY", "kept", "k"}, {"BITOP", "NOT", "k", "kept"},
		{"SETBIT", "k", "80000000", "1"}, {"SETRANGE", "k", "10000000", "x"}, {"BITFIELD", "k", "SET", "u8", "#10000000", "1"},
		{"BF.RESERVE", "k", "0.01", "8000000"}, {"CMS.INITBYDIM", "k", "1300000", "2"},
	}
	const script = "return redis.call(unpack(ARGV))"
	for _, policy := range []config.MaxMemoryPolicy{config.NoEviction, config.AllKeysLRU, config.VolatileLRU} {
		withVirtualServer(t, fairDataset(policy), func(t *testing.T, v *virtualServer) {
			w, bystander := v.namedClient("culprit"), v.newClient()
			bystander.wantReply("+OK", "SET", "kept", value)
			for _, args := range writes {
				w.wantReply("-OOM", args...)
				w.wantReply("-OOM", append([]string{"EVAL", script, "0"}, args...)...)
				w.wantReply("-OOM", append([]string{"EVAL", "redis.call('incr', 'n') " + script, "0"}, args...)...)
				w.do("MULTI")
				if w.call(args...) == "+QUEUED" {
					w.wantReply("*1", "EXEC")
					if got := w.line(); !strings.HasPrefix(got, "-OOM") {
						t.Fatalf("%s in a transaction: %s", args[0], got)
					}
				} else {
					w.wantReply("-EXECABORT", "EXEC")
				}
				bystander.wantReply("+OK", "SET", "small", "v")
				bystander.wantReply(":0", "EXISTS", "k")
				bystander.wantReply(fmt.Sprint(":", len(value)), "STRLEN", "kept")
			}
			w.wantCulprit("client-write", "culprit")
			w.wantReply(":0", "SETBIT", "kept", "76000000", "1") // only the growth counts
			w.wantReply("+OK", "CONFIG", "SET", "fair-client-limits", "no")
			w.wantReply(":0", "SETBIT", "k", "80000000", "1")
		})
	}
}

func TestLargeWritesNearMaxmemory(t *testing.T) {
	value := strings.Repeat("v", 3<<20)
	withVirtualServer(t, fairDataset(config.AllKeysLRU), func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		for i := range 10 { // a full cache makes room
			w.wantReply("+OK", "SET", fmt.Sprint(i), value)
		}
	})
	withVirtualServer(t, fairDataset(config.NoEviction), func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		w.wantReply(":", "SETRANGE", "kept", "13000000", "x")
		w.wantReply("-OOM", "SETRANGE", "k", "3500000", "x")
		// A script that has written is not stopped halfway for a write of moderate size.
		w.wantReply(":", "EVAL", "redis.call('incr', 'n') return redis.call('setrange', 'k', 3500000, 'x')", "0")
	})
}
