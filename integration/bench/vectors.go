package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	neighbors     = 10
	wantedRecall  = 0.985
	vectorQueries = 2000
	flatQueries   = 100 // queries used for brute-force scans
	truthQueries  = 500 // queries used to compute recall
)

func vectorDims() []int { return []int{128, 1536} }

// vectorsSuite compares vector search with hnswlib on the same vectors and queries.
func vectorsSuite() suite {
	return suite{name: "vectors", title: "Vector search", run: runVectors, report: reportVectors,
		cases: func(*options) (cases []benchCase) {
			for _, dim := range vectorDims() {
				for _, c := range []benchCase{{"flat", "`FLAT`, KNN, µs"}, {"hnsw", "`HNSW`, KNN, µs"},
					{"multi", "`HNSW`, KNN in transactions (fewer socket writes), µs"}, {"vsim", "`VSIM`, `NOQUANT`, µs"},
					{"range", "`HNSW`, `VECTOR_RANGE` vs. Vedette's KNN, µs"}, {"build", "graph build, ms"},
					{"restart", "startup to first KNN result vs. Vedette's build, ms"}, {"restored", "startup to restored graph vs. Vedette's build, ms"}} {
					cases = append(cases, benchCase{fmt.Sprint(c.name, "-", dim), fmt.Sprintf("%d dimensions: %s", dim, c.title)})
				}
			}
			return cases
		}}
}

// vectorRun holds the benchmark state for one vector dimension.
type vectorRun struct {
	*bench
	*vectorData
	peer   *vectorPeer
	server *process
	c      *redis.Client
	truth  searchResult
	multi  bool // whether send wraps each batch in MULTI/EXEC
}

func runVectors(ctx context.Context, b *bench) error {
	for _, dim := range vectorDims() {
		if slices.ContainsFunc(b.pendingCases(b.pairs-1, vedetteSide), func(c benchCase) bool { return strings.HasSuffix(c.name, fmt.Sprint("-", dim)) }) {
			if err := b.runVectorsOf(ctx, dim); err != nil {
				return fmt.Errorf("%d dimensions: %w", dim, err)
			}
		}
	}
	return nil
}

func (b *bench) runVectorsOf(ctx context.Context, dim int) (err error) {
	n := 30_000
	if b.quick {
		n = 5000
	}
	r := &vectorRun{bench: b, vectorData: newVectorData(dim, n, vectorQueries)}
	if r.peer, err = b.startVectorPeer(ctx, r.vectorData); err != nil {
		return err
	}
	defer r.peer.stop()
	if r.server, err = b.startServer(ctx, vedetteSide, "--search-timeout", "0"); err != nil {
		return err
	}
	defer r.server.Kill()
	r.c = r.server.client()
	defer r.c.Close()
	if r.truth, err = r.peer.call("flat", truthQueries); err != nil {
		return err
	}
	if _, err := r.send(ctx, r.vectors, func(i int, v string) []any { return []any{"HSET", i, "v", v} }); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{r.flat, r.graph, r.vectorSet} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// threadTime returns the CPU time of the server's threads in seconds, with finer resolution than
// [process.cpu].
func (r *vectorRun) threadTime() (seconds float64, err error) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", r.server.PID()))
	if len(files) == 0 {
		return 0, errors.New("the kernel does not report per-thread CPU time")
	}
	for _, file := range files {
		var ns float64
		if text, err := os.ReadFile(file); err == nil { // an error means that the thread has exited
			if _, err := fmt.Sscan(string(text), &ns); err != nil {
				return 0, err
			}
		}
		seconds += ns / 1e9
	}
	return seconds, nil
}

// send runs one command per vector, pipelined so that socket I/O takes little of the CPU time.
func (r *vectorRun) send(ctx context.Context, vectors []string, command func(i int, v string) []any) (s searchResult, err error) {
	before, err := r.threadTime()
	if err != nil {
		return s, err
	}
	pipe := r.c.Pipeline()
	if r.multi {
		pipe = r.c.TxPipeline()
	}
	for i, v := range vectors {
		if pipe.Do(ctx, command(i, v)...); pipe.Len() < 100 && i < len(vectors)-1 {
			continue
		}
		replies, err := pipe.Exec(ctx)
		if err != nil {
			return s, err
		}
		for _, reply := range replies {
			var names []string
			all, _ := reply.(*redis.Cmd).Val().([]any)
			for _, one := range all {
				if name, ok := one.(string); ok {
					names = append(names, name)
				}
			}
			s.found = append(s.found, names)
		}
	}
	after, err := r.threadTime()
	s.seconds = after - before
	return s, err
}

func (r *vectorRun) search(ctx context.Context, queries []string, query string) (searchResult, error) {
	return r.send(ctx, queries, func(_ int, v string) []any {
		return []any{"FT.SEARCH", "ix", query, "NOCONTENT", "PARAMS", 2, "q", v, "DIALECT", 2}
	})
}

// createIndex indexes the hashes, waits for the build to finish and returns its CPU time.
func (r *vectorRun) createIndex(ctx context.Context, algorithm string) (seconds float64, err error) {
	before, err := r.threadTime()
	if err == nil {
		err = r.c.Do(ctx, "FT.CREATE", "ix", "SCHEMA", "v", "VECTOR", algorithm, 6, "TYPE", "FLOAT32", "DIM", r.dim, "DISTANCE_METRIC", "COSINE").Err()
	}
	if err == nil {
		err = r.awaitIndex(ctx)
	}
	if err != nil {
		return 0, err
	}
	after, err := r.threadTime()
	return after - before, err
}

func (r *vectorRun) awaitIndex(ctx context.Context) error {
	return r.server.Until(ctx, loadTimeout, func() error {
		info, err := r.c.Do(ctx, "FT.INFO", "ix").Slice()
		if err == nil && fmt.Sprint(info[slices.Index(info, "indexing")+1]) != "0" {
			err = errors.New("the index is not complete")
		}
		return err
	})
}

// queryFunc runs a batch of queries on one of the implementations under comparison.
type queryFunc func() (searchResult, error)

// compare runs every repetition of a case on both implementations and records the results.
func (r *vectorRun) compare(name string, our, their queryFunc) error {
	name = fmt.Sprint(name, "-", r.dim)
	for pair := range r.pairs {
		for _, who := range sides(pair) {
			if r.journal.has(name, who, pair) {
				continue
			}
			s, err := map[string]queryFunc{vedetteSide: our, redisSide: their}[who]()
			if err == nil {
				err = r.journal.add(name, who, pair, metrics{"cpu": s.microseconds(), "recall": s.recall(r.truth)})
			}
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// recordOnce records one result per implementation for a case that is too slow to repeat.
func (r *vectorRun) recordOnce(name string, our, their float64) error {
	name = fmt.Sprint(name, "-", r.dim)
	if r.journal.has(name, vedetteSide, 0) {
		return nil
	}
	return errors.Join(r.journal.add(name, redisSide, 0, metrics{"cpu": their * 1000}), r.journal.add(name, vedetteSide, 0, metrics{"cpu": our * 1000}))
}

// tuned returns a queryFunc that uses the smallest EF reaching wantedRecall, found by binary search on
// first use.
func (r *vectorRun) tuned(search func(ef int) (searchResult, error)) queryFunc {
	ef := 0
	return func() (searchResult, error) {
		for low, high := neighbors, 266; ef == 0; {
			s, err := search((low + high) / 2)
			switch {
			case err != nil:
				return s, err
			case low == high:
				ef = low
			case s.recall(r.truth) >= wantedRecall:
				high = (low + high) / 2
			default:
				low = (low+high)/2 + 1
			}
		}
		return search(ef)
	}
}

func (r *vectorRun) peerGraph() queryFunc {
	return r.tuned(func(ef int) (searchResult, error) { return r.peer.call("hnsw", ef) })
}

func (r *vectorRun) flat(ctx context.Context) error {
	if _, err := r.createIndex(ctx, "FLAT"); err != nil {
		return err
	}
	err := r.compare("flat", func() (searchResult, error) { return r.search(ctx, r.queries[:flatQueries], "*=>[KNN 10 @v $q]") },
		func() (searchResult, error) { return r.peer.call("flat", flatQueries) })
	return errors.Join(err, r.c.Do(ctx, "FT.DROPINDEX", "ix").Err())
}

func (r *vectorRun) graph(ctx context.Context) error {
	built, err := r.createIndex(ctx, "HNSW")
	if err != nil {
		return err
	}
	peerBuilt, err := r.peer.call("build", 0)
	if err != nil {
		return err
	}
	knn := r.tuned(func(ef int) (searchResult, error) {
		return r.search(ctx, r.queries, fmt.Sprintf("*=>[KNN 10 @v $q EF_RUNTIME %d]", ef))
	})
	radii, err := r.radii(ctx)
	if err != nil {
		return err
	}
	within := func() (searchResult, error) {
		return r.send(ctx, r.queries, func(i int, v string) []any {
			return []any{"FT.SEARCH", "ix", "@v:[VECTOR_RANGE $r $q]", "NOCONTENT", "LIMIT", 0, 100, "PARAMS", 4, "q", v, "r", radii[i], "DIALECT", 2}
		})
	}
	multi := func() (searchResult, error) {
		r.multi = true
		defer func() { r.multi = false }()
		return knn()
	}
	peer := r.peerGraph()
	if err := errors.Join(r.recordOnce("build", built, peerBuilt.seconds), r.compare("hnsw", knn, peer), r.compare("multi", multi, peer),
		r.compare("range", within, knn)); err != nil {
		return err
	}
	first, restored, err := r.restart(ctx)
	if err != nil {
		return err
	}
	return errors.Join(r.recordOnce("restart", first, built), r.recordOnce("restored", restored, built))
}

// radii returns for each query a radius that holds about ten vectors.
func (r *vectorRun) radii(ctx context.Context) (radii []float64, err error) {
	s, err := r.send(ctx, r.queries, func(_ int, v string) []any {
		return []any{"FT.SEARCH", "ix", "*=>[KNN 10 @v $q AS d]", "NOCONTENT", "SORTBY", "d", "DESC", "WITHSORTKEYS", "PARAMS", 2, "q", v, "DIALECT", 2}
	})
	for i := 0; i < len(s.found) && err == nil; i++ {
		var radius float64
		radius, err = strconv.ParseFloat(strings.TrimPrefix(s.found[i][1], "#"), 64)
		radii = append(radii, radius+1e-6)
	}
	return radii, err
}

// restart restarts the server from a snapshot. It returns the CPU seconds until the first query result
// and until the graph is fully restored.
func (r *vectorRun) restart(ctx context.Context) (first, restored float64, err error) {
	if err := r.c.Save(ctx).Err(); err != nil {
		return 0, 0, err
	}
	r.server.Kill()
	if err := r.server.Start(); err != nil {
		return 0, 0, err
	}
	var s searchResult
	if err := r.server.Until(ctx, time.Minute, func() (err error) {
		s, err = r.search(ctx, r.queries[:1], "*=>[KNN 10 @v $q EF_RUNTIME 200]")
		return err
	}); err != nil || s.recall(r.truth) < 1 {
		return 0, 0, errors.Join(err, fmt.Errorf("after the restart the query found %v", s.found))
	}
	if first, err = r.threadTime(); err == nil {
		err = r.awaitIndex(ctx)
	}
	if err == nil {
		restored, err = r.threadTime()
	}
	return first, restored, err
}

func (r *vectorRun) vectorSet(ctx context.Context) error {
	if _, err := r.send(ctx, r.vectors, func(i int, v string) []any { return []any{"VADD", "set", "FP32", v, i, "NOQUANT"} }); err != nil {
		return err
	}
	return r.compare("vsim", r.tuned(func(ef int) (searchResult, error) {
		return r.send(ctx, r.queries, func(_ int, v string) []any { return []any{"VSIM", "set", "FP32", v, "EF", ef} })
	}), r.peerGraph())
}

func reportVectors(t *table, j *journal, cases []benchCase) {
	t.head = []string{"30 000 vectors, CPU time", "Vedette", "hnswlib", "ratio", "recall"}
	for _, c := range cases {
		if j.pairs(c.name) > 0 {
			t.row(c.title, formatMedian(j.values(c.name, vedetteSide, "cpu"), 0), formatMedian(j.values(c.name, redisSide, "cpu"), 0), formatQuartiles(j.ratios(c.name, "cpu"), 2),
				formatMedian(j.values(c.name, vedetteSide, "recall"), 3))
		}
	}
	t.note("Ten nearest neighbors by cosine distance, with the smallest `EF` that reaches a recall of %v. "+
		"Times cover the whole Vedette server with pipelined commands, but only the library call for hnswlib.", wantedRecall)
}
