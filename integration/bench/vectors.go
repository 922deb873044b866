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
	neighbours    = 10
	wantedRecall  = 0.985
	vectorQueries = 2000
	flatQueries   = 100 // of those, for scans
	truthQueries  = 500 // of those, for the recall
)

func vectorDims() []int { return []int{128, 1536} }

// vectorsPart measures vector search against hnswlib, with the same vectors and queries.
func vectorsPart() part {
	return part{name: "vectors", title: "Vector search", run: runVectors, report: reportVectors,
		cases: func(*options) (cases []measured) {
			for _, dim := range vectorDims() {
				for _, c := range []measured{{"flat", "`FLAT`, KNN, µs"}, {"hnsw", "`HNSW`, KNN, µs"},
					{"multi", "the same in transactions, which spare most writes to the socket"}, {"vsim", "`VSIM`, `NOQUANT`, µs"},
					{"range", "`HNSW`, `VECTOR_RANGE`, µs; against our KNN"}, {"build", "building the graph, ms"},
					{"restart", "start to first KNN result, ms; against our build"}, {"restored", "start until the graph is restored, ms; against our build"}} {
					cases = append(cases, measured{fmt.Sprint(c.name, "-", dim), fmt.Sprintf("%d dimensions: %s", dim, c.title)})
				}
			}
			return cases
		}}
}

// vectorRun is the measurement of one dimension.
type vectorRun struct {
	*bench
	*vectorData
	peer   *vectorPeer
	server *process
	c      *redis.Client
	truth  searched
	multi  bool // send uses transactions
}

func runVectors(ctx context.Context, b *bench) error {
	for _, dim := range vectorDims() {
		if slices.ContainsFunc(b.wants(b.pairs-1, ours), func(c measured) bool { return strings.HasSuffix(c.name, fmt.Sprint("-", dim)) }) {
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
	if r.server, err = b.startServer(ctx, ours, "--search-timeout", "0"); err != nil {
		return err
	}
	defer r.server.Kill()
	r.c = r.server.client()
	defer r.c.Close()
	if r.truth, err = r.peer.ask("flat", truthQueries); err != nil {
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

// threadTime is the CPU time of the server's threads in seconds, more exact than [process.cpu].
func (r *vectorRun) threadTime() (seconds float64, err error) {
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", r.server.PID()))
	if len(files) == 0 {
		return 0, errors.New("the kernel reports no CPU time of threads")
	}
	for _, file := range files {
		var ns float64
		if text, err := os.ReadFile(file); err == nil { // else the thread has ended
			if _, err := fmt.Sscan(string(text), &ns); err != nil {
				return 0, err
			}
		}
		seconds += ns / 1e9
	}
	return seconds, nil
}

// send pipelines a command for each vector, so that the socket's share of the CPU time is small.
func (r *vectorRun) send(ctx context.Context, vectors []string, command func(i int, v string) []any) (s searched, err error) {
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

func (r *vectorRun) search(ctx context.Context, queries []string, query string) (searched, error) {
	return r.send(ctx, queries, func(_ int, v string) []any {
		return []any{"FT.SEARCH", "ix", query, "NOCONTENT", "PARAMS", 2, "q", v, "DIALECT", 2}
	})
}

// createIndex waits until an index of the hashes is complete, and returns the CPU time that took.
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
	return r.server.Until(ctx, loadLimit, func() error {
		info, err := r.c.Do(ctx, "FT.INFO", "ix").Slice()
		if err == nil && fmt.Sprint(info[slices.Index(info, "indexing")+1]) != "0" {
			err = errors.New("the index is not complete")
		}
		return err
	})
}

// side is a series of queries by one of the two that are compared.
type side func() (searched, error)

// compare records the pairs of a case.
func (r *vectorRun) compare(name string, our, their side) error {
	name = fmt.Sprint(name, "-", r.dim)
	for pair := range r.pairs {
		for _, who := range sides(pair) {
			if r.journal.has(name, who, pair) {
				continue
			}
			s, err := map[string]side{ours: our, theirs: their}[who]()
			if err == nil {
				err = r.journal.add(name, who, pair, figures{"cpu": s.microseconds(), "recall": s.recall(r.truth)})
			}
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
		}
	}
	return nil
}

// once records a case that is too slow to repeat.
func (r *vectorRun) once(name string, our, their float64) error {
	name = fmt.Sprint(name, "-", r.dim)
	if r.journal.has(name, ours, 0) {
		return nil
	}
	return errors.Join(r.journal.add(name, theirs, 0, figures{"cpu": their * 1000}), r.journal.add(name, ours, 0, figures{"cpu": our * 1000}))
}

// tuned returns the search with the fewest candidates that reaches wantedRecall.
func (r *vectorRun) tuned(search func(ef int) (searched, error)) side {
	ef := 0
	return func() (searched, error) {
		for low, high := neighbours, 266; ef == 0; {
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

func (r *vectorRun) peerGraph() side {
	return r.tuned(func(ef int) (searched, error) { return r.peer.ask("hnsw", ef) })
}

func (r *vectorRun) flat(ctx context.Context) error {
	if _, err := r.createIndex(ctx, "FLAT"); err != nil {
		return err
	}
	err := r.compare("flat", func() (searched, error) { return r.search(ctx, r.queries[:flatQueries], "*=>[KNN 10 @v $q]") },
		func() (searched, error) { return r.peer.ask("flat", flatQueries) })
	return errors.Join(err, r.c.Do(ctx, "FT.DROPINDEX", "ix").Err())
}

func (r *vectorRun) graph(ctx context.Context) error {
	built, err := r.createIndex(ctx, "HNSW")
	if err != nil {
		return err
	}
	peerBuilt, err := r.peer.ask("build", 0)
	if err != nil {
		return err
	}
	knn := r.tuned(func(ef int) (searched, error) {
		return r.search(ctx, r.queries, fmt.Sprintf("*=>[KNN 10 @v $q EF_RUNTIME %d]", ef))
	})
	radii, err := r.radii(ctx)
	if err != nil {
		return err
	}
	within := func() (searched, error) {
		return r.send(ctx, r.queries, func(i int, v string) []any {
			return []any{"FT.SEARCH", "ix", "@v:[VECTOR_RANGE $r $q]", "NOCONTENT", "LIMIT", 0, 100, "PARAMS", 4, "q", v, "r", radii[i], "DIALECT", 2}
		})
	}
	multi := func() (searched, error) {
		r.multi = true
		defer func() { r.multi = false }()
		return knn()
	}
	peer := r.peerGraph()
	if err := errors.Join(r.once("build", built, peerBuilt.seconds), r.compare("hnsw", knn, peer), r.compare("multi", multi, peer),
		r.compare("range", within, knn)); err != nil {
		return err
	}
	first, restored, err := r.restart(ctx)
	if err != nil {
		return err
	}
	return errors.Join(r.once("restart", first, built), r.once("restored", restored, built))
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

// restart returns the CPU time from the start of the process until its first result, and until the graph
// is complete.
func (r *vectorRun) restart(ctx context.Context) (first, restored float64, err error) {
	if err := r.c.Save(ctx).Err(); err != nil {
		return 0, 0, err
	}
	r.server.Kill()
	if err := r.server.Start(); err != nil {
		return 0, 0, err
	}
	var s searched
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
	return r.compare("vsim", r.tuned(func(ef int) (searched, error) {
		return r.send(ctx, r.queries, func(_ int, v string) []any { return []any{"VSIM", "set", "FP32", v, "EF", ef} })
	}), r.peerGraph())
}

func reportVectors(t *table, j *journal, cases []measured) {
	t.head = []string{"30 000 vectors, CPU time", "Vedette", "hnswlib", "ratio", "recall"}
	for _, c := range cases {
		if j.pairs(c.name) > 0 {
			t.row(c.title, mid(j.values(c.name, ours, "cpu"), 0), mid(j.values(c.name, theirs, "cpu"), 0), spread(j.ratios(c.name, "cpu"), 2),
				mid(j.values(c.name, ours, "recall"), 3))
		}
	}
	t.note("The ten nearest by cosine. Each graph search keeps the fewest candidates that reach a recall of %v. "+
		"Vedette's time is that of the whole server, with pipelined commands; hnswlib's is that of the library call.", wantedRecall)
}
