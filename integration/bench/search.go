package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"

	"github.com/redis/go-redis/v9"
)

// searchDocuments is how many hashes of five fields are indexed. A quarter is enough to try the harness: each
// search must find ten.
func (o *options) searchDocuments() int {
	if o.quick {
		return 250_000
	}
	return 1_000_000
}

// searchWords is how many different words there are in titles, as frequent as in a language.
const searchWords = 50_000

// searchPart measures an index of a million hashes: searches by tag and range, how long others wait
// meanwhile, how fast it is filled, and its memory.
func searchPart() part {
	return part{name: "search", title: "Search", run: runSearch, report: reportSearch,
		cases: func(o *options) []measured {
			cases := []measured{{"indexed", "hashes of five fields are indexed on writing"}}
			for _, l := range searchLoads(o.searchDocuments()) {
				cases = append(cases, measured{l.name, l.title})
			}
			return append(cases, measured{"alone", "GET, while nobody searches"}, measured{"others", "GET, while four others search without a pause"},
				measured{"grouping", "GET, while another client groups all documents again and again"})
		}}
}

// searchLoads are searches of one client. Each search is for another tag.
func searchLoads(documents int) []typeLoad {
	var loads []typeLoad
	add := func(name, title, query string) {
		loads = append(loads, typeLoad{name: name, title: title, command: "FT.SEARCH ix " + strings.ReplaceAll(query, " ", blank),
			conns: 1, pipeline: 1, requests: 5000, spread: 100})
	}
	for _, of := range []struct{ share, last int }{{1, 209}, {10, 299}, {50, 699}} {
		add(fmt.Sprintf("city-%d", of.share), fmt.Sprintf("a tag that one in 100 has, and a range of %d %%", of.share),
			fmt.Sprintf("@city:{c__rand_int__} @price:[200 %d]", of.last))
	}
	add("street-50", "a tag that one in 10 000 has, and a range of 50 %", "@street:{s__rand_int__} @price:[200 699]")
	loads[len(loads)-1].spread = documents / documentsOfStreet
	add("price-10", "a range of 10 % alone", "@price:[200 299]")
	add("city", "a tag that one in 100 has, alone", "@city:{c__rand_int__}")
	return loads
}

// documentsOfStreet is how many documents have the same street.
const documentsOfStreet = 100

// searchHash writes the documents from first on.
func (o *options) searchHash(first int) request {
	r := rand.New(rand.NewPCG(1, uint64(first)))
	often := rand.NewZipf(r, 1.1, 4, searchWords-1)
	return func(out []byte, i int) []byte {
		title := make([]string, 8)
		for k := range title {
			title[k] = fmt.Sprintf("w%x", often.Uint64()*7919)
		}
		city, street, price := fmt.Sprintf("%012d", r.IntN(100)), fmt.Sprintf("%012d", r.IntN(o.searchDocuments()/documentsOfStreet)), r.IntN(1000)
		if i < 10 { // newRepeated sends a command as it is written, and finds these
			city, street, price = randomWord, randomWord, 200
		}
		return appendWords(out, "HSET", fmt.Sprint("doc:", i), "city", "c"+city, "street", "s"+street, "price", fmt.Sprint(price), "year", fmt.Sprint(1950+r.IntN(70)), "title", strings.Join(title, " "))
	}
}

func runSearch(ctx context.Context, b *bench) error {
	for pair := range b.pairs {
		if len(b.wants(pair, ours)) == 0 {
			continue
		}
		if err := b.searchOnce(ctx, pair); err != nil {
			return err
		}
	}
	return nil
}

// searchOnce fills a server, and measures what the journal lacks.
func (b *bench) searchOnce(ctx context.Context, pair int) error {
	p, err := b.startServer(ctx, ours)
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
	for _, wanted := range b.wants(pair, ours) {
		f := filled
		for _, l := range searchLoads(b.searchDocuments()) {
			if b.quick {
				l.requests /= 50
			}
			if l.name == wanted.name {
				f, err = p.repeat(ctx, l)
			}
		}
		switch wanted.name {
		case "alone":
			f, err = p.repeat(ctx, b.getLoad())
		case "others":
			search := searchLoads(b.searchDocuments())[2]
			search.conns = 4
			f, err = b.getAmid(ctx, p, search)
		case "grouping":
			f, err = b.getAmid(ctx, p, typeLoad{command: "FT.AGGREGATE ix * GROUPBY 1 @city REDUCE QUANTILE 2 @price 0.5 TIMEOUT 0", conns: 1, pipeline: 1})
		}
		if err != nil {
			return fmt.Errorf("%s: %w", wanted.name, err)
		}
		if err := b.journal.add(wanted.name, ours, pair, f); err != nil {
			return err
		}
	}
	return nil
}

// fillIndex writes hashes that an index wants.
func (b *bench) fillIndex(ctx context.Context, p *process, c *redis.Client) (figures, error) {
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
	return figures{"cpu_us": (after - before).Seconds() * 1e6 / float64(b.searchDocuments())}, c.Set(ctx, "key", "value", 0).Err()
}

// getLoad reads a key again and again.
func (b *bench) getLoad() typeLoad {
	get := typeLoad{command: "GET key", conns: 1, pipeline: 1, requests: 20_000}
	if b.quick {
		get.requests /= 50
	}
	return get
}

// getAmid has one client read a key while others search.
func (b *bench) getAmid(ctx context.Context, p *process, search typeLoad) (figures, error) {
	ctx, stop := context.WithCancel(ctx)
	search.requests = 10_000_000 // until it is stopped
	ended := make(chan error, 1)
	go func() {
		_, err := p.repeat(ctx, search)
		ended <- err
	}()
	f, err := p.repeat(ctx, b.getLoad())
	stop()
	if searched := <-ended; err == nil && !errors.Is(searched, context.Canceled) {
		err = fmt.Errorf("the searches ended: %w", searched)
	}
	return f, err
}

func reportSearch(t *table, j *journal, cases []measured) {
	t.head = []string{"a million hashes of five fields", "median, ms", "p99, ms", "p99.9, ms", "CPU for each, µs"}
	for _, c := range cases {
		if cpu := j.values(c.name, ours, "cpu_us"); len(cpu) > 0 {
			if c.name == "others" || c.name == "grouping" { // most of it is for the searches
				cpu = nil
			}
			t.row(c.title, mid(j.values(c.name, ours, "p50_ms"), 3), mid(j.values(c.name, ours, "p99_ms"), 2), mid(j.values(c.name, ours, "p999_ms"), 2), mid(cpu, 0))
		}
	}
	t.note("Searches return ten documents, and the number of all. One client waits for each reply before it searches again.")
}
