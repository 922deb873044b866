package monitoring

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// Debian's prometheus-redis-exporter scrapes a Vedette master, replica and sentinel without errors. It
// exports the same metrics and labels, and logs the same messages, as with Redis.
func TestPrometheusExporter(t *testing.T) {
	harness.Parallel(t)
	redis := harness.Need(t, "redis-server")
	sides := [2]scrapeTarget{scrapedSet(t, harness.Vedette), scrapedSet(t, redis)}
	harness.Eventually(t, func() error { // some metrics appear only once the replica set has settled
		ours, theirs := sides[0].metrics(), sides[1].metrics()
		for role := range ours {
			if n := len(theirs[role]); n < 40 {
				return fmt.Errorf("%s: Redis has only %d metrics: %q", role, n, theirs[role])
			}
			missing, has := harness.Difference(theirs[role], ours[role]), harness.Difference(ours[role], theirs[role])
			has = harness.Difference(has, []string{"redis_db_keys_cached{db}"}) // the exporter's name for a keyspace field added in Redis 7.4
			if len(missing)+len(has) > 0 {
				return fmt.Errorf("%s: Vedette lacks %q, Redis lacks %q", role, missing, has)
			}
		}
		return nil
	})
	for i, side := range sides {
		master := side.set.Servers[0]
		rules := strings.Fields(harness.DocumentedUser(t, "exporter", "an exporter") + " +config|get")[1:]
		if _, err := harness.Query(master, append([]string{"ACL", "SETUSER"}, rules...)...); err != nil {
			t.Fatal(err)
		}
		if all, limited := side.e.scrape(master), side.e.scrapeAs("exporter:pw@", master); !slices.Equal(all, limited) {
			t.Errorf("side %d: the documented exporter user does not get %q", i, harness.Difference(all, limited))
		}
		if r, err := harness.Query(master, "ACL", "LOG"); err != nil || len(r.Elems) != 0 {
			t.Errorf("side %d: ACL denials for the exporter user: %q, %v", i, r.Raw, err)
		}
		p := side.set.Sentinels[0]
		if all, limited := side.e.scrape(p), side.e.scrapeAs("monitor:pw@", p); !slices.Equal(all, limited) {
			t.Errorf("side %d: the documented monitor user does not get %q", i, harness.Difference(all, limited))
		}
		if r, err := harness.Query(p, "ACL", "LOG"); err != nil || len(r.Elems) != 0 {
			t.Errorf("side %d: ACL denials for the monitor user: %q, %v", i, r.Raw, err)
		}
	}
	if ours, theirs := sides[0].loggedErrors(), sides[1].loggedErrors(); ours != theirs {
		t.Errorf("the exporter logs %q with Vedette, %q with Redis", ours, theirs)
	}
}

// scrapeTarget is a populated replica set with one sentinel, and its exporter.
type scrapeTarget struct {
	set *harness.Set
	e   exporter
}

func scrapedSet(t *testing.T, bin string) scrapeTarget {
	t.Helper()
	s := harness.StartSet(t, harness.Plain, harness.Servers(bin, bin), harness.Quorum(1),
		harness.SentinelLines(harness.DocumentedSentinelUser(t, "monitor")), harness.Sentinels(bin, 1))
	c := harness.Dial(t, s.Servers[0])
	c.Do("CONFIG", "SET", "slowlog-log-slower-than", "0")
	c.Do("SET", "word", "v")
	c.Do("XADD", "stream", "*", "f", "v")
	c.Do("XGROUP", "CREATE", "stream", "group", "0")
	// Cause an error on every server. Otherwise error metrics would depend on whether a sentinel
	// happened to get a LOADING reply.
	for _, p := range s.Servers {
		harness.Dial(t, p).Do("nonsense")
	}
	return scrapeTarget{s, startExporter(t)}
}

// metrics returns the scraped metric names and labels, by role.
func (s scrapeTarget) metrics() map[string][]string {
	return map[string][]string{
		"master":   s.e.scrape(s.set.Servers[0], "check-keys=*", "check-streams=stream", "count-keys=db0=*"),
		"replica":  s.e.scrape(s.set.Servers[1]),
		"sentinel": s.e.scrape(s.set.Sentinels[0]),
	}
}

func (s scrapeTarget) loggedErrors() string {
	return strings.Join(errorLine.FindAllString(s.e.Out.String(), -1), "\n")
}

// exporter is a running prometheus-redis-exporter.
type exporter struct{ *harness.Process }

func startExporter(t *testing.T) exporter {
	t.Helper()
	port := harness.FreePort(t)
	p := harness.Launch(t, harness.Need(t, "prometheus-redis-exporter"), port, t.TempDir(), "-redis.addr", "",
		"-web.listen-address", "127.0.0.1:"+strconv.Itoa(port), "-redis-only-metrics", "-ping-on-connect",
		"-include-config-metrics", "-include-system-metrics", "-export-client-list")
	harness.Eventually(t, func() error {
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

// scrape returns the metric names and labels that the exporter reports for a server.
func (e exporter) scrape(of *harness.Process, options ...string) []string {
	e.T.Helper()
	return e.scrapeAs("", of, options...)
}

// scrapeAs is scrape with credentials, "user:password@".
func (e exporter) scrapeAs(login string, of *harness.Process, options ...string) []string {
	e.T.Helper()
	client := http.Client{Timeout: hang.Timeout}
	r, err := client.Get(fmt.Sprintf("http://%s/scrape?target=redis://%s%s&%s", e.Addr(), login, of.Addr(), strings.Join(options, "&")))
	if err != nil {
		e.T.Fatal(err)
	}
	defer r.Body.Close()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		e.T.Fatal(err)
	}
	if !strings.Contains(string(text), `redis_exporter_last_scrape_error{err=""} 0`) {
		e.T.Errorf("%s: %s", of.Name, text)
	}
	var names []string
	for _, m := range metricLine.FindAllStringSubmatch(string(text), -1) {
		names = append(names, m[1]+metricLabel.ReplaceAllString(m[2], ""))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
