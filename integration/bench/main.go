// Command bench compares Vedette with redis-server and Redis Sentinel on one host. Runs are
// interleaved: a pair runs both implementations back to back, and the result is the median of the
// per-pair ratios.
//
//	go run ./integration/bench [flags] [SUITE ...]
//
// The published suites are faults, overredis, recovery, soak, reference, cloud, idle, applications,
// proxyshards, fleet, serving, memory, cache, standby, sentinels and backup. The suites for tuning are
// sweep, scripts, failover and proxy.
//
// By default all of them run. Each result is appended to a per-suite file in the -out directory, so the
// next invocation resumes where the last one stopped; -fresh starts over. `bench report` prints tables
// of the stored results, and -write inserts those that may be published (see publish.go) between the
// markers of a Markdown page.
//
// It is a command rather than a test because it runs for minutes to hours, asserts nothing, and keeps
// its results.
package main

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/internal/platform/child"
)

// options holds the command-line flags.
type options struct {
	pairs   int
	quick   bool // use small sizes to test the harness; results are meaningless
	fresh   bool
	vedette string
	redis   string
	out     string // results directory
	page    string // Markdown page whose tables are replaced
	only    string // regular expression that selects cases by name

	published bool   // run the published cases, with the pairs that each needs
	origin    origin // of the results of this invocation
	release   string // whose results -write accepts

	keep bool // keep the servers' directories

	backupMB   []int    // dataset sizes of the backup suite
	recoveryMB []int    // likewise for the recovery suite
	proxyArgs  []string // added to the command line of `vedette proxy` in the proxy suite
	faults     faultOptions
}

func defaultOptions() *options {
	return &options{backupMB: []int{500, 5000}, recoveryMB: []int{200, 2000}}
}

// suite is a group of benchmark cases that produces one table.
type suite struct {
	name  string
	title string
	cases func(*options) []benchCase // in table order
	// run measures the cases that have no stored result yet.
	run    func(context.Context, *bench) error
	report func(*table, *journal, []benchCase)
}

// benchCase identifies one case of a suite.
type benchCase struct {
	name  string // also the key of the case's stored results
	title string
}

// suites returns all suites in run order.
func suites() []suite {
	return []suite{
		faultsSuite(), overRedisSuite(), recoverySuite(), referenceSuite(), cloudSuite(), idleSuite(),
		applicationsSuite(), proxyShardsSuite(), fleetSuite(), servingSuite(), memorySuite(), cacheSuite(), standbySuite(),
		sentinelsSuite(), backupSuite(), sweepSuite(), scriptsSuite(), failoverSuite(), proxySuite(), soakSuite(),
	}
}

func main() {
	redis.SetLogger(nopLogger{})
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, os.Args[1:]); err != nil {
		fmt.Fprintln(os.Stderr, "bench:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	if len(args) > 0 && args[0] == crowdCommand {
		return runCrowd(ctx, args[1:])
	}
	o := defaultOptions()
	fs := flag.NewFlagSet("bench", flag.ExitOnError)
	fs.IntVar(&o.pairs, "pairs", 15, "number of interleaved pairs of runs per case")
	fs.BoolVar(&o.quick, "quick", false, "use small sizes to test the harness; results are meaningless")
	fs.BoolVar(&o.published, "published", false, "run only the published cases, each with the pairs that -write requires")
	fs.BoolVar(&o.fresh, "fresh", false, "discard earlier results")
	fs.StringVar(&o.vedette, "vedette", "./vedette", "Vedette binary to measure")
	fs.StringVar(&o.redis, "redis", "redis-server", "Redis binary to compare with")
	fs.StringVar(&o.out, "out", "bin/bench", "directory for the results")
	fs.StringVar(&o.page, "write", "", "Markdown file in which to update the published tables")
	fs.StringVar(&o.only, "only", "", "run only the cases that match this regular expression")
	fs.Func("backup-mb", "comma-separated dataset sizes of the backup suite, in MB (default 500,5000)", func(s string) error { return parseSizes(&o.backupMB, s) })
	fs.Func("recovery-mb", "likewise for the recovery suite (default 200,2000)", func(s string) error { return parseSizes(&o.recoveryMB, s) })
	fs.Func("proxy-args", "options for vedette proxy in the proxy suite, such as --no-tunnels", func(s string) error { o.proxyArgs = strings.Fields(s); return nil })
	fs.BoolVar(&o.keep, "keep", false, "keep the servers' directories and log files")
	o.faults.register(fs)
	if err := fs.Parse(args); err != nil {
		return err
	}
	chosen, reportOnly, err := selectSuites(fs.Args())
	if err != nil {
		return err
	}
	if o.quick {
		o.out += "-quick"
	}
	if o.page != "" {
		if o.release, err = currentRelease(); err != nil {
			return err
		}
	}
	if !reportOnly {
		if err := o.resolveBinaries(ctx); err != nil {
			return err
		}
	}
	return runSuites(ctx, o, chosen, reportOnly)
}

// runSuites measures and reports one suite after another. A failure does not stop the later ones.
func runSuites(ctx context.Context, o *options, chosen []suite, reportOnly bool) error {
	var failures []error
	for _, p := range chosen {
		if _, published := publications()[p.name]; o.published && !published || ctx.Err() != nil {
			continue
		}
		var err error
		if !reportOnly {
			err = measure(ctx, o, p)
		}
		if err == nil {
			err = report(o, p)
		}
		if err != nil {
			failures = append(failures, fmt.Errorf("%s: %w", p.name, err))
		}
	}
	return cmp.Or(ctx.Err(), errors.Join(failures...))
}

// selectSuites resolves the suite names given on the command line.
func selectSuites(names []string) (chosen []suite, reportOnly bool, err error) {
	all := suites()
	for _, name := range names {
		i := slices.IndexFunc(all, func(p suite) bool { return p.name == name })
		switch {
		case name == "report":
			reportOnly = true
		case i < 0:
			return nil, false, fmt.Errorf("unknown suite %q", name)
		default:
			chosen = append(chosen, all[i])
		}
	}
	if len(chosen) == 0 {
		chosen = all
	}
	return chosen, reportOnly, nil
}

// bench holds the state of a running suite.
type bench struct {
	*options
	journal *journal
	cases   []benchCase
	dir     string // parent of the servers' data directories
	ports   *child.Ports
}

// resolveBinaries finds and identifies the binaries. It fails if -write would refuse their results.
func (o *options) resolveBinaries(ctx context.Context) (err error) {
	for _, bin := range []*string{&o.vedette, &o.redis} {
		path, err := exec.LookPath(*bin)
		if err != nil {
			return err
		}
		if *bin, err = filepath.Abs(path); err != nil {
			return err
		}
	}
	if o.origin, err = identify(ctx, o); err != nil || o.page == "" {
		return err
	}
	return o.origin.check(o.release)
}

// measure runs the selected cases of a suite.
func measure(ctx context.Context, o *options, p suite) error {
	only, err := regexp.Compile(o.only)
	if err != nil {
		return err
	}
	if o.fresh {
		if err := os.RemoveAll(journalPath(o, p.name)); err != nil {
			return err
		}
	}
	cases := slices.DeleteFunc(p.cases(o), func(c benchCase) bool { return !only.MatchString(c.name) })
	if !o.published {
		return measureCases(ctx, o, p, cases)
	}
	pass, published := *o, publications()[p.name]
	for _, pass.pairs = range []int{published.pairs, quotedPairs} {
		if err := measureCases(ctx, &pass, p, published.needing(pass.pairs, cases)); err != nil {
			return err
		}
	}
	return nil
}

func measureCases(ctx context.Context, o *options, p suite, cases []benchCase) error {
	if len(cases) == 0 {
		return nil
	}
	j, err := openJournal(o, p.name)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "vedette-bench")
	if err != nil {
		return err
	}
	b := &bench{options: o, journal: j, cases: cases, dir: dir, ports: child.NewPorts()}
	start := time.Now()
	fmt.Fprintf(os.Stderr, "# %s\n", p.name)
	err = p.run(ctx, b)
	fmt.Fprintf(os.Stderr, "# %s took %v\n", p.name, time.Since(start).Round(time.Second))
	if o.keep {
		fmt.Fprintf(os.Stderr, "# its files are in %s\n", dir)
		return errors.Join(err, j.close())
	}
	return errors.Join(err, j.close(), os.RemoveAll(dir))
}

// pendingCases returns the cases that have no result yet for this repetition (pair) and implementation
// (side).
func (b *bench) pendingCases(pair int, side string) []benchCase {
	var todo []benchCase
	for _, c := range b.cases {
		if !b.journal.has(c.name, side, pair) {
			todo = append(todo, c)
		}
	}
	return todo
}

// record stores the result of a run, unless -only excludes its case or the journal already has it.
func (b *bench) record(name, side string, pair int, measure func() (metrics, error)) error {
	if !b.includes(name) || b.journal.has(name, side, pair) {
		return nil
	}
	m, err := measure()
	if err != nil {
		return fmt.Errorf("%s with %s: %w", name, side, err)
	}
	return b.journal.add(name, side, pair, m)
}

// scaled shortens the duration of a measurement for -quick.
func (o *options) scaled(d time.Duration) time.Duration {
	if o.quick {
		return d / 10
	}
	return d
}

// report prints the table of a suite. With -write, a published suite's table has only the published cases,
// and replaces the one on the page, unless it has no results.
func report(o *options, p suite) error {
	j, err := readJournal(o, p.name)
	if err != nil {
		return err
	}
	t, cases := &table{}, p.cases(o)
	published, writes := publications()[p.name]
	if writes = writes && o.page != ""; writes {
		cases = published.needing(1, p.cases(defaultOptions()))
		j.entries = slices.DeleteFunc(j.entries, func(e entry) bool { return !containsCase(cases, e.Case) })
	}
	if len(j.entries) > 0 {
		p.report(t, j, cases)
	}
	t.note("%s. %s", strings.Join(j.origins(), "; "), j.sampleSizeNote(cases))
	fmt.Printf("## %s\n\n%s\n", p.title, t.markdown())
	if !writes || len(j.entries) == 0 {
		return nil
	}
	if err := published.check(j, cases, o.release); err != nil {
		return fmt.Errorf("not published: %w", err)
	}
	return replaceTable(o.page, p.name, t.markdown())
}

// replaceTable replaces the text between a suite's two markers in a Markdown page.
func replaceTable(page, name, text string) error {
	b, err := os.ReadFile(page)
	if err != nil {
		return err
	}
	begin, end := "<!-- bench "+name+" -->", "<!-- end "+name+" -->"
	before, rest, ok1 := strings.Cut(string(b), begin)
	_, after, ok2 := strings.Cut(rest, end)
	if !ok1 || !ok2 {
		return fmt.Errorf("%s lacks the markers %q … %q", page, begin, end)
	}
	return os.WriteFile(page, []byte(before+begin+"\n"+text+end+after), 0o644)
}
