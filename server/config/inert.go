package config

import (
	"slices"
	"strings"
)

// A reason says why a directive is accepted, checked, kept and reported, and changes nothing
// here, so that a file and a script written for Redis go on working. It follows the name of
// the directive and a colon.
type reason string

const (
	likeSeven   reason = "cluster mode is that of Redis 7"
	noFork      reason = "no process is forked"
	noDefrag    reason = "the data lies in chunks that are compacted as it changes"
	ownThreads  reason = "the number of processors decides about threads"
	ownCrashLog reason = "a crash always leaves the stacks of all goroutines in the log"
	besideLoop  reason = "connections are accepted, and TLS begun, beside the loop that serves clients"
	forTests    reason = "it is for tests of Redis itself"
)

// Idle returns the directives that are set to another value than their default and change nothing
// here, each with the reason: "io-threads (the number …)". With names given, it only looks at those.
func (c *Config) Idle(names ...string) []string {
	var idle []string
	for i := range c.rows {
		d := &c.rows[i]
		asked := len(names) == 0 || slices.ContainsFunc(names, d.isCalled)
		if d.idle != "" && asked && !slices.Equal(d.def, d.v.lines()) {
			idle = append(idle, d.name+" ("+string(d.idle)+")")
		}
	}
	for _, l := range c.later {
		if len(names) == 0 || slices.Contains(names, l.name) {
			idle = append(idle, l.shown)
		}
	}
	return idle
}

func (d *directive) isCalled(name string) bool {
	return strings.EqualFold(name, d.name) || strings.EqualFold(name, d.alias)
}

// inertDirectives are those that nothing here reads.
func (c *Config) inertDirectives() []directive {
	defrag := inertRows{idle: noDefrag}
	defrag.flag("activedefrag", false, debugOnly)
	defrag.bytes("active-defrag-ignore-bytes", 100<<20, 1, maxLong)
	defrag.number("active-defrag-cycle-max", 25, 1, 99, 0)
	defrag.number("active-defrag-cycle-min", 1, 1, 99, 0)
	defrag.number("active-defrag-max-scan-fields", 1000, 1, maxLong, 0)
	defrag.number("active-defrag-threshold-lower", 10, 0, 1000, 0)
	defrag.number("active-defrag-threshold-upper", 100, 0, 1000, 0)
	defrag.flag("jemalloc-bg-thread", true, 0)

	threads := inertRows{idle: ownThreads}
	threads.text("server_cpulist", immutable)
	threads.text("bio_cpulist", immutable)
	threads.flag("io-threads-do-reads", false, immutable|debugOnly)

	forks := inertRows{idle: noFork}
	forks.text("aof_rewrite_cpulist", immutable)
	forks.text("bgsave_cpulist", immutable)
	forks.flag("disable-thp", true, immutable)

	crashes := inertRows{idle: ownCrashLog}
	crashes.flag("crash-log-enabled", true, 0)
	crashes.flag("crash-memcheck-enabled", true, 0)
	crashes.flag("use-exit-on-panic", false, hidden)

	tests := inertRows{idle: forTests}
	tests.number("watchdog-period", 0, 0, maxInt, hidden)
	tests.text("req-res-logfile", immutable|hidden)
	tests.number("client-default-resp", 2, 2, 3, immutable|hidden)

	return slices.Concat(defrag.rows, threads.rows, forks.rows, crashes.rows, tests.rows,
		[]directive{
			{name: "ignore-warnings", v: text(new(string), ""), idle: "no warning prevents the start"},
			{name: "locale-collate", v: text(new(string), ""), idle: "SORT ALPHA compares bytes"},
		})
}

// inertRows collects rows whose values nobody reads, for one reason.
type inertRows struct {
	idle reason
	rows []directive
}

func (d *inertRows) add(name, alias string, flags directiveFlags, v value) {
	d.rows = append(d.rows, directive{name: name, alias: alias, flags: flags, idle: d.idle, v: v})
}

func (d *inertRows) flag(name string, def bool, flags directiveFlags) {
	d.add(name, "", flags, boolean(new(bool), def))
}

func (d *inertRows) text(name string, flags directiveFlags) {
	d.add(name, "", flags, optional(new(string)))
}

func (d *inertRows) number(name string, def, min int64, max uint64, flags directiveFlags) {
	d.add(name, "", flags, number(new(int64), def, min, max))
}

func (d *inertRows) bytes(name string, def uint64, min int64, max uint64) {
	d.add(name, "", 0, bytes(new(uint64), def, min, max))
}
