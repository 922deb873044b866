package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
)

// Snapshots preserve a vector field's HNSW graph across a reload and a full sync. The test uses a
// low-recall graph, so rebuilding it in another order would change the results.
func TestSnapshotsCarryTheGraph(t *testing.T) {
	debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
	master, replica := startServer(t, debug), startServer(t, debug)
	master.do("FT.CREATE i SCHEMA v VECTOR HNSW 10 TYPE FLOAT32 DIM 32 DISTANCE_METRIC COSINE M 4 EF_CONSTRUCTION 10")
	r := rand.New(rand.NewPCG(1, 1))
	for i := range 600 {
		if _, err := master.c.Do(t.Context(), "HSET", fmt.Sprint(i), "v", randomVector(r, 32)); err != nil {
			t.Fatal(err)
		}
	}
	results := func(n *testServer) (all string) {
		redistest.Eventually(t, "the index is complete", func() bool { return strings.Contains(redistest.Ask(t, n.c.Do, "FT.INFO i"), `"indexing" 0`) })
		r := rand.New(rand.NewPCG(2, 2))
		for range 10 {
			v, err := n.c.Do(t.Context(), "FT.SEARCH", "i", "*=>[KNN 10 @v $q EF_RUNTIME 10]", "NOCONTENT", "PARAMS", "2", "q", randomVector(r, 32), "DIALECT", "2")
			if err != nil {
				t.Fatal(err)
			}
			all += fmt.Sprintln(v)
		}
		return all
	}
	want := results(master)
	master.do("DEBUG RELOAD")
	if results(master) != want {
		t.Error("the graph differs after a reload")
	}
	replica.replicaOf(master)
	replica.waitInSync(master)
	if results(replica) != want {
		t.Error("the graph differs after a full sync")
	}
}

// Once the time slice is used up, a client that inserts vectors yields after each command.
func TestVectorWritesYield(t *testing.T) {
	for _, argv := range [][]string{{"HSET", "", "v", "abcd"}, {"VADD", "", "FP32", "abcd", "e"}} {
		h := newLooplessServer(t, 1)
		c := h.addClients(1, strings.Fields("FT.CREATE i PREFIX 1 HSET SCHEMA v VECTOR HNSW 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")...)[0]
		var pipeline []byte
		for i := range 10 {
			argv[1] = fmt.Sprint(argv[0], i)
			pipeline = append(pipeline, request(argv...)...)
		}
		h.loop.TurnMono -= time.Second
		c.consume(pipeline)
		for want := 1; want <= 10; want++ {
			if got := h.space.DB(0).Len(); got != want {
				t.Fatalf("%s: %d commands executed in %d iterations", argv[0], got, want)
			}
			h.resumeYielded()
		}
		if len(h.yielded) > 0 || h.indexes.Busy() {
			t.Errorf("%s: indexing work is still pending", argv[0])
		}
	}
}
