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

// A replica that comes in the middle of writes has the elements and the graph of its master, and
// goes on with both when it becomes the master.
func TestReplicaHasTheSameGraph(t *testing.T) {
	debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
	master, replica := ours(t, debug), ours(t, debug)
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
	replica.follow(master)
	write(master, 400)
	replica.inStep(master)
	same := func() {
		t.Helper()
		if master.do("DEBUG DIGEST") != replica.do("DEBUG DIGEST") {
			t.Fatal("the elements differ")
		}
		for i := range 300 {
			if a, b := master.do(fmt.Sprint("VLINKS v e", i)), replica.do(fmt.Sprint("VLINKS v e", i)); a != b {
				t.Fatalf("e%d is linked with\n%s\n%s", i, a, b)
			}
		}
	}
	same()
	master.do("DEBUG RELOAD")
	same()
	replica.do("REPLICAOF NO ONE")
	master.follow(replica)
	write(replica, 200)
	master.inStep(replica)
	same()
}

// A search that reads much is answered beside the loop with what a transaction answers, which
// cannot wait, and the commands behind it come after it.
func TestLongSearchRunsBeside(t *testing.T) {
	n := ours(t, nil)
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
	within, beside := replies[2].Array[0], replies[3]
	if len(beside.Array) != 2*elements || !reflect.DeepEqual(within, beside) {
		t.Errorf("%d names and scores, and %d in a transaction", len(beside.Array), len(within.Array))
	}
	if replies[5].Text() != "0" {
		t.Errorf("after DEL there are %s elements", replies[5].Text())
	}
}
