package server

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/search/vector"
)

func randomVector(r *rand.Rand, dim int) []byte {
	numbers := make([]float64, dim)
	for i := range numbers {
		numbers[i] = r.NormFloat64()
	}
	return vector.Append(nil, vector.Float32, numbers...)
}

// A replica attached during writes has the same vector set elements and graph as its master, also after
// promotion.
func TestReplicaHasTheSameGraph(t *testing.T) {
	debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
	master, replica := startServer(t, debug), startServer(t, debug)
	r := rand.New(rand.NewPCG(8, 8))
	write := func(n *testServer, times int) {
		for range times {
			name := fmt.Sprint("e", r.IntN(300))
			if r.IntN(4) == 0 {
				_, _ = n.c.Do(t.Context(), "VREM", "v", name)
			} else if _, err := n.c.Do(t.Context(), "VADD", "v", "FP32", randomVector(r, 20), name, "EF", "20"); err != nil {
				t.Fatal(err)
			}
		}
	}
	write(master, 400)
	replica.replicaOf(master)
	write(master, 400)
	replica.waitInSync(master)
	same := func() {
		t.Helper()
		if master.do("DEBUG DIGEST") != replica.do("DEBUG DIGEST") {
			t.Fatal("the elements differ")
		}
		for i := range 300 {
			if a, b := master.do(fmt.Sprint("VLINKS v e", i)), replica.do(fmt.Sprint("VLINKS v e", i)); a != b {
				t.Fatalf("the links of e%d differ:\n%s\n%s", i, a, b)
			}
		}
	}
	same()
	master.do("DEBUG RELOAD")
	same()
	replica.do("REPLICAOF NO ONE")
	master.replicaOf(replica)
	write(replica, 200)
	master.waitInSync(replica)
	same()
}

// An expensive VSIM runs in the background and gives the same result as it does inline in a
// transaction. Later pipelined commands wait for it.
func TestLongSearchRunsInBackground(t *testing.T) {
	n := startServer(t, nil)
	const dim, elements = 16384, 270 // 17.7 MB
	r := rand.New(rand.NewPCG(9, 9))
	for i := range elements {
		if _, err := n.c.Do(t.Context(), "VADD", "v", "FP32", randomVector(r, dim), fmt.Sprint(i), "NOQUANT", "EF", "10"); err != nil {
			t.Fatal(err)
		}
	}
	search := []any{"VSIM", "v", "FP32", randomVector(r, dim), "TRUTH", "COUNT", "300", "WITHSCORES"}
	replies := make([]resp.Value, 0, 6)
	for _, command := range [][]any{{"MULTI"}, search, {"EXEC"}, search, {"DEL", "v"}, {"VCARD", "v"}} {
		if err := n.c.Send(command...); err != nil {
			t.Fatal(err)
		}
	}
	if err := n.c.Flush(t.Context()); err != nil {
		t.Fatal(err)
	}
	for range cap(replies) {
		v, err := n.c.Receive(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		replies = append(replies, v)
	}
	inline, background := replies[2].Array[0], replies[3]
	if len(background.Array) != 2*elements || !reflect.DeepEqual(inline, background) {
		t.Errorf("%d names and scores, and %d in a transaction", len(background.Array), len(inline.Array))
	}
	if replies[5].Text() != "0" {
		t.Errorf("after DEL there are %s elements", replies[5].Text())
	}
}
