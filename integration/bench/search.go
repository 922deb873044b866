package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/redis/go-redis/v9"
)

// searchDocuments returns the number of five-field hashes to index. Even -quick needs 250,000, because
// every query must return ten results.
func (o *options) searchDocuments() int {
	if o.quick {
		return 250_000
	}
	return 1_000_000
}

// searchWords is the vocabulary size of the titles. Word frequencies follow a Zipf distribution.
const searchWords = 50_000

// searchSuite measures an index of a million hashes: indexing cost, tag and range queries, and the
// latency of other clients during queries.
func searchSuite() suite {
	return suite{name: "search", title: "Search", run: runSearch, report: reportSearch,
		cases: func(o *options) []benchCase {
			cases := []benchCase{{"indexed", "HSET with indexing"}}
			for _, l := range searchLoads(o.searchDocuments()) {
				cases = append(cases, benchCase{l.name, l.title})
			}
			return append(cases, benchCase{"alone", "GET, no concurrent queries"}, benchCase{"others", "GET, four clients searching continuously"},
				benchCase{"grouping", "GET, one client repeatedly grouping all documents"})
		}}
}

// searchLoads returns single-client query workloads. Each query picks a random tag.
func searchLoads(documents int) []typeLoad {
	var loads []typeLoad
	add := func(name, title, query string) {
		loads = append(loads, typeLoad{name: name, title: title, command: "FT.SEARCH ix " + strings.ReplaceAll(query, " ", escapedSpace),
			conns: 1, pipeline: 1, requests: 5000, randRange: 100})
	}
	for _, priceRange := range []struct{ share, last int }{{1, 209}, {10, 299}, {50, 699}} {
		add(fmt.Sprintf("city-%d", priceRange.share), fmt.Sprintf("tag matching 1 in 100, range matching %d %%", priceRange.share),
			fmt.Sprintf("@city:{c__rand_int__} @price:[200 %d]", priceRange.last))
	}
	add("street-50", "tag matching 1 in 10 000, range matching 50 %", "@street:{s__rand_int__} @price:[200 699]")
	loads[len(loads)-1].randRange = documents / documentsPerStreet
	add("price-10", "range matching 10 %", "@price:[200 299]")
	add("city", "tag matching 1 in 100", "@city:{c__rand_int__}")
	return loads
}

// documentsPerStreet is the average number of documents that share a street tag.
const documentsPerStreet = 100

// searchHash returns a generator of HSET commands for random documents, seeded with first.
func (o *options) searchHash(first int) request {
	r := rand.New(rand.NewPCG(1, uint64(first)))
	zipf := rand.NewZipf(r, 1.1, 4, searchWords-1)
	return func(out []byte, i int) []byte {
		title := make([]string, 8)
		for k := range title {
			title[k] = fmt.Sprintf("w%x", zipf.Uint64()*7919)
		}
		city, street, price := fmt.Sprintf("%012d", r.IntN(100)), fmt.Sprintf("%012d", r.IntN(o.searchDocuments()/documentsPerStreet)), r.IntN(1000)
		// The first ten documents match newRequestPool's trial query, in which __rand_int__ is not
		// expanded.
		if i < 10 {
			city, street, price = randPlaceholder, randPlaceholder, 200
		}
		return appendCommand(out, "HSET", fmt.Sprint("doc:", i), "city", "c"+city, "street", "s"+street, "price", fmt.Sprint(price), "year", fmt.Sprint(1950+r.IntN(70)), "title", strings.Join(title, " "))
	}
}

func runSearch(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		if len(b.pendingCases(pair, vedetteSide)) == 0 {
			continue
		}
		if err := b.searchOnce(ctx, pair); err != nil {
			return err
		}
	}
	return nil
}

// searchOnce populates a server and runs the cases that have no stored result yet.
func (b *bench) searchOnce(ctx context.Context, pair int) error {
	p, err := b.startServer(ctx, vedetteSide)
	if err != nil {
		return err
	}
	defer p.Kill()
	c := p.client()
	defer c.Close()
	filled, err := b.fillIndex(ctx, p, c)
	if err != nil {
		return err
	}
	for _, wanted := range b.pendingCases(pair, vedetteSide) {
		f := filled
		for _, l := range searchLoads(b.searchDocuments()) {
			if b.quick {
				l.requests /= 50
			}
			if l.name == wanted.name {
				f, err = p.runCounted(ctx, l)
			}
		}
		switch wanted.name {
		case "alone":
			f, err = p.runCounted(ctx, b.getLoad())
		case "others":
			search := searchLoads(b.searchDocuments())[2]
			search.conns = 4
			f, err = b.getDuringSearch(ctx, p, search)
		case "grouping":
			f, err = b.getDuringSearch(ctx, p, typeLoad{command: "FT.AGGREGATE ix * GROUPBY 1 @city REDUCE QUANTILE 2 @price 0.5 TIMEOUT 0", conns: 1, pipeline: 1})
		}
		if err != nil {
			return fmt.Errorf("%s: %w", wanted.name, err)
		}
		if err := b.journal.add(wanted.name, vedetteSide, pair, f); err != nil {
			return err
		}
	}
	return nil
}

// fillIndex creates the index, writes the hashes and returns the CPU time per hash.
func (b *bench) fillIndex(ctx context.Context, p *process, c *redis.Client) (metrics, error) {
	if err := c.Do(ctx, "FT.CREATE", "ix", "PREFIX", 1, "doc:", "SCHEMA", "city", "TAG", "street", "TAG", "price", "NUMERIC", "year", "NUMERIC", "title", "TEXT").Err(); err != nil {
		return nil, err
	}
	before, err := p.cpu()
	if err != nil {
		return nil, err
	}
	if err := pipelined(ctx, p.Addr(), b.searchDocuments(), b.searchHash); err != nil {
		return nil, err
	}
	after, err := p.cpu()
	if err != nil {
		return nil, err
	}
	return metrics{"cpu_us": (after - before).Seconds() * 1e6 / float64(b.searchDocuments())}, c.Set(ctx, "key", "value", 0).Err()
}

// getLoad returns a workload that repeatedly reads one key.
func (b *bench) getLoad() typeLoad {
	get := typeLoad{command: "GET key", conns: 1, pipeline: 1, requests: 20_000}
	if b.quick {
		get.requests /= 50
	}
	return get
}

// getDuringSearch measures GET latency while other clients run the search workload.
func (b *bench) getDuringSearch(ctx context.Context, p *process, search typeLoad) (metrics, error) {
	ctx, stop := context.WithCancel(ctx)
	search.requests = 10_000_000 // effectively until canceled
	ended := make(chan error, 1)
	go func() {
		_, err := p.runCounted(ctx, search)
		ended <- err
	}()
	f, err := p.runCounted(ctx, b.getLoad())
	stop()
	if searchErr := <-ended; err == nil && !errors.Is(searchErr, context.Canceled) {
		err = fmt.Errorf("search workload stopped early: %w", searchErr)
	}
	return f, err
}

func reportSearch(t *table, j *journal, cases []benchCase) {
	t.head = []string{"a million hashes of five fields", "median, ms", "p99, ms", "p99.9, ms", "CPU per request, µs"}
	for _, c := range cases {
		if cpu := j.values(c.name, vedetteSide, "cpu_us"); len(cpu) > 0 {
			if c.name == "others" || c.name == "grouping" { // the concurrent queries dominate the CPU time
				cpu = nil
			}
			t.row(c.title, formatMedian(j.values(c.name, vedetteSide, "p50_ms"), 3), formatMedian(j.values(c.name, vedetteSide, "p99_ms"), 2), formatMedian(j.values(c.name, vedetteSide, "p999_ms"), 2), formatMedian(cpu, 0))
		}
	}
	t.note("One client, without pipelining. Queries return ten documents and the total count.")
}
