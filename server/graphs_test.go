package server

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/redistest"
	"github.com/vedette-ha/vedette/server/config"
)

// A snapshot carries the graph of a vector field to a reload and to a replica. The graph is so poor that
// one built in another order would give other results.
func TestSnapshotsCarryTheGraph(t *testing.T) {
	debug := func(c *config.Config) { c.EnableDebugCommand = config.ActionYes }
	master, replica := ours(t, debug), ours(t, debug)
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
	replica.follow(master)
	replica.inStep(master)
	if results(replica) != want {
		t.Error("the graph differs after a full sync")
	}
}
