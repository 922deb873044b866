package compat

import (
	"math/rand/v2"
	"slices"
	"sort"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
)

// TestRandomCommands sends random commands over several connections to Vedette and redis-server. It
// compares every reply and keyspace event, and periodically all keys and INFO counters. To reproduce a
// run, pass the logged seed:
//
//	go test ./integration/e2e/compat -run TestRandomCommands -random.seed 17
func TestRandomCommands(t *testing.T) {
	harness.Parallel(t)
	compareRandomCommands(t, harness.StartVedette(t), *harness.RandomCommands)
}

// compareRandomCommands compares count commands with Redis. A count of 0 runs until a mismatch.
func compareRandomCommands(t *testing.T, ours *harness.Process, count int) {
	seed, theirs := harness.Seed(t), harness.StartRedis(t)
	g := &workload.Generator{R: rand.New(rand.NewPCG(seed, 0))}
	w := newRandomRun(t, ours, theirs)
	w.do(w.conn("setup"), "CONFIG", "SET", "list-max-listpack-size", g.ListFill(), "list-compress-depth", g.Pick("0", "0", "1", "2"))
	for i := 0; i < count || count == 0; i++ {
		name := strconv.Itoa(1 + g.R.IntN(randomConns))
		args := g.Command()
		a, b := w.do(w.conn(name), args...)
		if !w.repliesMatch(args, a, b) && !w.sortHasNULTies(w.conn(name), args, a, b) {
			w.dumpStacksIfHung(a)
			t.Fatalf("command %d, connection %s: %.500q\n  vedette %.500q\n  redis   %.500q", i, name, args, a.Raw, b.Raw)
		}
		w.compareEvents(i, args)
		if i%2000 == 1999 {
			w.compareData(i)
			w.compareStats(i)
		}
	}
}

// randomConns is the number of connections that send commands. Another receives keyspace events.
const randomConns = 3

type randomRun struct {
	*serverPair
}

const listenerConn = "listener"

func newRandomRun(t *testing.T, ours, theirs *harness.Process) *randomRun {
	w := &randomRun{serverPair: newServerPair(t, ours, theirs, "2")}
	set, _ := w.do(w.conn("setup"), "CONFIG", "SET", "reply-version", "7.0")
	harness.Equal(t, set.Text, "OK")
	for _, args := range [][]string{
		{"DEBUG", "SET-ACTIVE-EXPIRE", "0"}, // only lazy expiration is deterministic
		{"CONFIG", "SET", "notify-keyspace-events", "KEAmn"},
		{"CONFIG", "SET", "set-max-intset-entries", "6"},
		{"CONFIG", "RESETSTAT"},
	} {
		if a, b := w.do(w.conn("setup"), args...); a.Kind != '+' || b.Kind != '+' {
			t.Fatalf("%v: %q, %q", args, a.Raw, b.Raw)
		}
	}
	w.do(w.conn(listenerConn), "PSUBSCRIBE", "*")
	w.proto = "3"
	w.conn("1")
	w.proto = "2"
	return w
}

// dumpStacksIfHung logs Vedette's goroutine stacks if it did not reply.
func (w *randomRun) dumpStacksIfHung(a harness.Reply) {
	if !strings.HasPrefix(a.Raw, "nothing") {
		return
	}
	p := w.procs[0]
	p.Signal(syscall.SIGQUIT)
	select {
	case <-p.Done():
	case <-time.After(5 * time.Second):
	}
	w.t.Logf("%.30000s", p.Out)
}

func (w *randomRun) compareEvents(i int, args []string) {
	w.t.Helper()
	a, b := w.drain(w.conn(listenerConn))
	if a.Raw == b.Raw {
		return
	}
	x, y := strings.Split(a.Raw, "pmessage"), strings.Split(b.Raw, "pmessage")
	sort.Strings(x) // the order is unspecified when a command expires several keys
	sort.Strings(y)
	if slices.Equal(x, y) {
		return
	}
	for n := range x {
		if n >= len(y) || x[n] != y[n] {
			w.t.Fatalf("command %d: %.300q: event\n  vedette %.300q\n  redis   %.300q", i, args, x[n], y[min(n, len(y)-1):][0])
		}
	}
	w.t.Fatalf("command %d: %.300q: redis has more events: %q", i, args, y[len(x):])
}

// compareData compares every key of the databases in use.
func (w *randomRun) compareData(i int) {
	w.t.Helper()
	p := w.conn("setup")
	for db := range workload.RandomDBs {
		w.do(p, "SELECT", strconv.Itoa(db))
		a, b := w.do(p, "KEYS", "*")
		if a.Sorted() != b.Sorted() {
			w.t.Fatalf("command %d: keys of database %d\n  vedette %q\n  redis   %q", i, db, a.Sorted(), b.Sorted())
		}
		keys := a.Strings()
		sort.Strings(keys)
		for _, key := range keys {
			w.compareKey(i, p, key)
		}
	}
}

func (w *randomRun) compareKey(i int, p *connPair, key string) {
	w.t.Helper()
	for _, args := range [][]string{{"TYPE", key}, {"OBJECT", "ENCODING", key}, {"DUMP", key}, {"DEBUG", "DIGEST-VALUE", key}, {"PEXPIRETIME", key}} {
		a, b := w.do(p, args...)
		if a.Raw != b.Raw && !w.repliesMatch(args, a, b) {
			w.t.Fatalf("command %d: %q\n  vedette %.300q\n  redis   %.300q", i, args, a.Raw, b.Raw)
		}
	}
}

// compareStats compares the INFO counters that the commands affect.
func (w *randomRun) compareStats(i int) {
	w.t.Helper()
	p := w.conn("setup")
	a, b := w.do(p, "INFO", "everything")
	x, y := harness.InfoFields(a.Text), harness.InfoFields(b.Text)
	for name, want := range y {
		got := x[name]
		switch {
		case name == "rdb_changes_since_last_save", name == "expired_keys", name == "keyspace_hits",
			name == "keyspace_misses", name == "total_error_replies", name == "unexpected_error_replies",
			strings.HasPrefix(name, "errorstat_"):
		case name == "cmdstat_ping" && strings.HasPrefix(w.procs[0].Name, "proxy"): // it sends probes
			continue
		case strings.HasPrefix(name, "cmdstat_") && name != "cmdstat_hello": // a proxy sends HELLO too
			got, want = withoutTimes(got), withoutTimes(want)
		default:
			continue
		}
		if got != want {
			w.t.Errorf("command %d: INFO %s\n  vedette %s\n  redis   %s", i, name, got, want)
		}
	}
}

// withoutTimes removes the usec fields from a commandstats line.
func withoutTimes(stat string) string {
	var kept []string
	for f := range strings.SplitSeq(stat, ",") {
		if !strings.HasPrefix(f, "usec") {
			kept = append(kept, f)
		}
	}
	return strings.Join(kept, ",")
}
