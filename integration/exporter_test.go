package integration

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// Debian's prometheus-redis-exporter scrapes a master, a replica and a sentinel of ours
// without errors, gets the metrics, with the labels, it gets from Redis's, and complains
// in its log of no more than it does there.
func TestPrometheusExporter(t *testing.T) {
	t.Parallel()
	redis := need(t, "redis-server")
	sides := [2]scraped{scrapedSet(t, vedette), scrapedSet(t, redis)}
	eventually(t, func() error { // some metrics are of what a set comes to only in time
		ours, theirs := sides[0].metrics(), sides[1].metrics()
		for role := range ours {
			if n := len(theirs[role]); n < 40 {
				return fmt.Errorf("%s: Redis's has %d metrics only: %q", role, n, theirs[role])
			}
			lacks, has := without(theirs[role], ours[role]), without(ours[role], theirs[role])
			has = without(has, []string{"redis_db_keys_cached{db}"}) // how it reads what 7.4 added to the line of a database
			if len(lacks)+len(has) > 0 {
				return fmt.Errorf("%s: ours lacks %q, Redis's lacks %q", role, lacks, has)
			}
		}
		return nil
	})
	for i, side := range sides {
		master := side.set.data[0]
		rules := strings.Fields(userOfManual(t, "exporter", "an exporter"))[1:]
		if _, err := ask(master, append([]string{"ACL", "SETUSER"}, rules...)...); err != nil {
			t.Fatal(err)
		}
		if all, limited := side.e.scrape(master), side.e.scrapeAs("exporter:pw@", master); !slices.Equal(all, limited) {
			t.Errorf("side %d: the exporter's user of the manual misses %q", i, without(all, limited))
		}
		if r, err := ask(master, "ACL", "LOG"); err != nil || len(r.elems) != 0 {
			t.Errorf("side %d: the exporter was refused something: %q, %v", i, r.raw, err)
		}
		p := side.set.sentinels[0]
		if all, limited := side.e.scrape(p), side.e.scrapeAs("monitor:pw@", p); !slices.Equal(all, limited) {
			t.Errorf("side %d: the monitor of the manual misses %q", i, without(all, limited))
		}
		if r, err := ask(p, "ACL", "LOG"); err != nil || len(r.elems) != 0 {
			t.Errorf("side %d: the monitor was refused something: %q, %v", i, r.raw, err)
		}
	}
	if ours, theirs := sides[0].complaints(), sides[1].complaints(); ours != theirs {
		t.Errorf("with ours the exporter logs %q, with Redis's %q", ours, theirs)
	}
}

// scraped is a set with a sentinel and keys, and its exporter.
type scraped struct {
	set *set
	e   exporter
}

func scrapedSet(t *testing.T, bin string) scraped {
	t.Helper()
	s := newSet(t, bin, bin)
	s.quorum = 1
	s.directives = sentinelUserOfManual(t, "monitor")
	s.addSentinels(bin, 1)
	c := dial(t, s.data[0])
	c.do("CONFIG", "SET", "slowlog-log-slower-than", "0")
	c.do("SET", "word", "v")
	c.do("XADD", "stream", "*", "f", "v")
	c.do("XGROUP", "CREATE", "stream", "group", "0")
	for _, p := range s.data { // or only a replica that a sentinel has met while it loaded has errors to count
		dial(t, p).do("nonsense")
	}
	return scraped{s, startExporter(t)}
}

// metrics are the names and labels of what is found at each role.
func (s scraped) metrics() map[string][]string {
	return map[string][]string{
		"master":   s.e.scrape(s.set.data[0], "check-keys=*", "check-streams=stream", "count-keys=db0=*"),
		"replica":  s.e.scrape(s.set.data[1]),
		"sentinel": s.e.scrape(s.set.sentinels[0]),
	}
}

func (s scraped) complaints() string {
	return strings.Join(errorLine.FindAllString(s.e.out.String(), -1), "\n")
}

// without is what a has and b has not.
func without(a, b []string) []string {
	return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) })
}

// exporter is a running prometheus-redis-exporter.
type exporter struct{ *process }

func startExporter(t *testing.T) exporter {
	t.Helper()
	port := freePort(t)
	p := launch(t, need(t, "prometheus-redis-exporter"), port, t.TempDir(), "-redis.addr", "",
		"-web.listen-address", "127.0.0.1:"+strconv.Itoa(port), "-redis-only-metrics", "-ping-on-connect",
		"-include-config-metrics", "-include-system-metrics", "-export-client-list")
	eventually(t, func() error {
		r, err := http.Get("http://" + p.Addr() + "/health")
		if err != nil {
			return err
		}
		return r.Body.Close()
	})
	return exporter{p}
}

var (
	errorLine   = regexp.MustCompile(`level=(?:error|fatal) .*`)
	metricLine  = regexp.MustCompile(`(?m)^(\w+)(\{.*\})? \S+$`)
	metricLabel = regexp.MustCompile(`="(?:[^"\\]|\\.)*"`)
)

// scrape is the names and labels of what the exporter finds at a server.
func (e exporter) scrape(of *process, options ...string) []string {
	e.t.Helper()
	return e.scrapeAs("", of, options...)
}

// scrapeAs is scrape with credentials, "user:password@".
func (e exporter) scrapeAs(login string, of *process, options ...string) []string {
	e.t.Helper()
	client := http.Client{Timeout: time.Minute}
	r, err := client.Get(fmt.Sprintf("http://%s/scrape?target=redis://%s%s&%s", e.Addr(), login, of.Addr(), strings.Join(options, "&")))
	if err != nil {
		e.t.Fatal(err)
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		e.t.Fatal(err)
	}
	if !strings.Contains(string(text), `redis_exporter_last_scrape_error{err=""} 0`) {
		e.t.Errorf("%s: %s", of.name, text)
	}
	var names []string
	for _, m := range metricLine.FindAllStringSubmatch(string(text), -1) {
		names = append(names, m[1]+metricLabel.ReplaceAllString(m[2], ""))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
