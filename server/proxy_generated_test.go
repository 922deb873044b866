package server

import (
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/resume"
)

// Pipelines of all nonblocking commands, with expired keys among their operands, get no reply before the fsync. The
// replica has the same data, and the receipts hold the replies up to the last write.
func TestGeneratedPipelinesShareReceipts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		servers, _, _ := startSlowSet(t, "confirm", 2, slowFsync)
		m, replica, random := servers[0], servers[1], rand.New(rand.NewPCG(1, 0))
		m.want("DEBUG SET-ACTIVE-EXPIRE 0", "OK")
		reads, writes := generatedCalls("READONLY", 4), generatedCalls("WRITE", 4)
		for _, group := range slices.Sorted(maps.Keys(writes)) {
			calls := slices.DeleteFunc(append(reads[group], writes[group]...), func(argv []string) bool {
				return slices.Contains(argv, "BLOCK") || slices.ContainsFunc([]string{"BL", "BR", "BZ"}, func(p string) bool { return strings.HasPrefix(argv[0], p) })
			})
			random.Shuffle(len(calls), func(i, j int) { calls[i], calls[j] = calls[j], calls[i] })
			for batch := range slices.Chunk(calls, 8) {
				reset := resp.AppendCommandString(nil, "FLUSHALL")
				for _, line := range append(fixtures(), "PEXPIRE "+[]string{group, "other", "none"}[random.IntN(3)]+" 1") {
					reset = resp.AppendCommandString(reset, strings.Fields(line)...)
				}
				p, secret, table := m.newProbe(), time.Now().String(), strings.Repeat("x", len(resume.ID{}))
				_, _ = p.conn.Write(resp.AppendCommandString(reset, "PROXY.ATTACH", "127.0.0.1:1", secret, "1", "0", table))
				time.Sleep(10 * slowFsync)
				p.take()
				pipeline := append(resume.AppendMarker(nil, resume.Next, 0), "INCR first\r\n"...)
				for _, argv := range batch {
					pipeline = resp.AppendCommandString(pipeline, argv...)
				}
				_, _ = p.conn.Write(append(pipeline, "INCR last\r\nEXISTS last\r\n"...))
				if early := p.take(); early != "" {
					t.Errorf("%q: %.100q before the fsync", batch, early)
				}
				time.Sleep(10 * slowFsync)
				want := strings.TrimSuffix(strings.Join(strings.Fields(p.take()), " "), " :1")
				v, err := m.newClient().c.Do(t.Context(), "PROXY.ATTACH", "127.0.0.1:1", secret, 2, 0, table)
				mustSucceed(t, err)
				if got := strings.Join(strings.Fields(v.Array[4].Text()), " "); got != want {
					t.Errorf("%q: stored %.200q, want %.200q", batch, got, want)
				}
				if replica.waitInSync(m); replica.do("DEBUG DIGEST") != m.do("DEBUG DIGEST") {
					t.Errorf("%q: the replica differs", batch)
				}
			}
		}
	})
}
