package config

import (
	"slices"
	"strings"
)

// A noopReason explains why a directive has no effect in Vedette. Such directives are still validated,
// stored and reported, so that files and scripts written for Redis keep working. The text is displayed
// after the directive's name.
type noopReason string

const (
	redis7Cluster    noopReason = "cluster mode follows Redis 7"
	noFork           noopReason = "Vedette does not fork"
	noDefrag         noopReason = "data is stored in chunks that are compacted continuously"
	autoThreads      noopReason = "threads are managed automatically, based on the CPU count"
	fixedCrashLog    noopReason = "a crash always logs the stacks of all goroutines"
	backgroundAccept noopReason = "accepts and TLS handshakes run outside the event loop"
	forTests         noopReason = "only used by Redis's own tests"
)

// Idle returns the no-op directives that are set to a non-default value, each formatted as "name
// (reason)". If names are given, only those directives are checked.
func (c *Config) Idle(names ...string) []string {
	var idle []string
	for i := range c.table {
		d := &c.table[i]
		asked := len(names) == 0 || slices.ContainsFunc(names, d.hasName)
		if d.noop != "" && asked && !slices.Equal(d.def, d.v.lines()) {
			idle = append(idle, d.name+" ("+string(d.noop)+")")
		}
	}
	for _, l := range c.ignored {
		if len(names) == 0 || slices.Contains(names, l.name) {
			idle = append(idle, l.display)
		}
	}
	return idle
}

func (d *directive) hasName(name string) bool {
	return strings.EqualFold(name, d.name) || strings.EqualFold(name, d.alias)
}

// noopDirectives returns the directives whose values the server never reads.
func (c *Config) noopDirectives() []directive {
	defrag := noopGroup{noop: noDefrag}
	defrag.flag("activedefrag", false, debugOnly)
	defrag.bytes("active-defrag-ignore-bytes", 100<<20, 1, maxLong)
	defrag.number("active-defrag-cycle-max", 25, 1, 99, 0)
	defrag.number("active-defrag-cycle-min", 1, 1, 99, 0)
	defrag.number("active-defrag-max-scan-fields", 1000, 1, maxLong, 0)
	defrag.number("active-defrag-threshold-lower", 10, 0, 1000, 0)
	defrag.number("active-defrag-threshold-upper", 100, 0, 1000, 0)
	defrag.flag("jemalloc-bg-thread", true, 0)

	threads := noopGroup{noop: autoThreads}
	threads.text("server_cpulist", immutable)
	threads.text("bio_cpulist", immutable)
	threads.flag("io-threads-do-reads", false, immutable|debugOnly)

	forks := noopGroup{noop: noFork}
	forks.text("aof_rewrite_cpulist", immutable)
	forks.text("bgsave_cpulist", immutable)
	forks.flag("disable-thp", true, immutable)

	crashes := noopGroup{noop: fixedCrashLog}
	crashes.flag("crash-log-enabled", true, 0)
	crashes.flag("crash-memcheck-enabled", true, 0)
	crashes.flag("use-exit-on-panic", false, hidden)

	tests := noopGroup{noop: forTests}
	tests.number("watchdog-period", 0, 0, maxInt, hidden)
	tests.text("req-res-logfile", immutable|hidden)
	tests.number("client-default-resp", 2, 2, 3, immutable|hidden)

	return slices.Concat(defrag.entries, threads.entries, forks.entries, crashes.entries, tests.entries,
		[]directive{
			{name: "ignore-warnings", v: text(new(string), ""), noop: "warnings never prevent startup"},
			{name: "locale-collate", v: text(new(string), ""), noop: "SORT ALPHA compares bytes"},
		})
}

// noopGroup collects no-op directives that share one reason.
type noopGroup struct {
	noop    noopReason
	entries []directive
}

func (d *noopGroup) add(name, alias string, flags directiveFlags, v value) {
	d.entries = append(d.entries, directive{name: name, alias: alias, flags: flags, noop: d.noop, v: v})
}

func (d *noopGroup) flag(name string, def bool, flags directiveFlags) {
	d.add(name, "", flags, boolean(new(bool), def))
}

func (d *noopGroup) text(name string, flags directiveFlags) {
	d.add(name, "", flags, optional(new(string)))
}

func (d *noopGroup) number(name string, def, min int64, max uint64, flags directiveFlags) {
	d.add(name, "", flags, number(new(int64), def, min, max))
}

func (d *noopGroup) bytes(name string, def uint64, min int64, max uint64) {
	d.add(name, "", 0, bytes(new(uint64), def, min, max))
}
