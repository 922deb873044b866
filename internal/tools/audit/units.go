package audit

import (
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Rules about numbers in the wrong unit, and numbers that do not fit each other.

// secondsMost is up to which number milliseconds are likely to be meant as seconds. Nobody calls a
// server dead after a tenth of a second, and no failover ends in one.
const secondsMost = 999

func milliseconds(f file) (findings []Finding) {
	for _, name := range []string{"failover-timeout", "down-after-milliseconds"} {
		for _, d := range f.sentinels(name) {
			if len(d.Args) != 2 {
				continue
			}
			ms, err := strconv.Atoi(d.Args[1])
			most, what := secondsMost, "every failover is given up before a replica can become master"
			if name == "down-after-milliseconds" {
				most, what = secondsMost/10, "a master that is busy for a moment is replaced"
			}
			if err == nil && ms > 0 && ms <= most {
				findings = append(findings, at(d, Fault, fmt.Sprintf("%s is in milliseconds, and %d of them are no time: %s", name, ms, what),
					fmt.Sprintf("sentinel %s %s %d", name, d.Args[0], ms*int(time.Second/time.Millisecond))))
			}
		}
	}
	return findings
}

// timeoutFits finds a failover that must end before the master counts as down.
func timeoutFits(f file) (findings []Finding) {
	for _, d := range f.sentinels("failover-timeout") {
		for _, down := range f.sentinels("down-after-milliseconds") {
			if len(d.Args) != 2 || len(down.Args) != 2 || d.Args[0] != down.Args[0] {
				continue
			}
			limit, _ := strconv.Atoi(d.Args[1])
			after, _ := strconv.Atoi(down.Args[1])
			if limit > secondsMost && limit < after {
				findings = append(findings, at(d, Warning, fmt.Sprintf("a failover has %d ms, less than it takes to notice a dead server (line %d)", limit, down.Pos.Line),
					fmt.Sprintf("sentinel failover-timeout %s %d", d.Args[0], max(60_000, 6*after))))
			}
		}
	}
	return findings
}

// memoryLeast is less than an empty server takes.
const memoryLeast = 1 << 20

func memoryLimit(f file) []Finding {
	d, ok := f.last("maxmemory")
	n, err := conf.ParseMemory(f.value("0", "maxmemory"))
	if !ok || err != nil || n <= 0 {
		return nil
	}
	if n < memoryLeast {
		return []Finding{at(d, Fault, fmt.Sprintf("maxmemory is in bytes, and %d of them are less than an empty server takes: no write succeeds", n),
			fmt.Sprintf("maxmemory %sgb, or mb if that is what was meant", d.Args[0]))}
	}
	if _, ok := f.last("maxmemory-policy"); ok {
		return nil
	}
	return []Finding{at(d, Warning, "there is a maxmemory but no maxmemory-policy: when it is reached, every write is refused (OOM)",
		"maxmemory-policy allkeys-lru for a cache; maxmemory-policy noeviction if refusing is meant.")}
}

// replicaTimes finds links that are called dead between two signs of life, and a limit without
// effect.
func replicaTimes(f file) (findings []Finding) {
	number := func(usual string, names ...string) int {
		n, _ := strconv.Atoi(f.value(usual, names...))
		return n
	}
	if d, ok := f.last("repl-timeout"); ok {
		if every := number("10", "repl-ping-replica-period", "repl-ping-slave-period"); number("60", "repl-timeout") <= every {
			findings = append(findings, at(d, Fault, fmt.Sprintf("replicas take the master for dead after %s s, but it sends a sign of life only every %d s: idle links break all the time", d.Args[0], every),
				"repl-timeout 60"))
		}
	}
	if d, ok := f.last("min-replicas-to-write", "min-slaves-to-write"); ok {
		need := number("0", "min-replicas-to-write", "min-slaves-to-write")
		switch lag, set := f.last("min-replicas-max-lag", "min-slaves-max-lag"); {
		case need > 0 && set && number("10", "min-replicas-max-lag", "min-slaves-max-lag") == 0:
			findings = append(findings, at(lag, Warning, "0 switches min-replicas-to-write off: a master that is cut off goes on taking writes", lag.Name+" 10"))
		case need > 1:
			findings = append(findings, at(d, Hint, fmt.Sprintf("a master with fewer than %d replicas refuses writes: in a set of three servers that is after each failover", need),
				d.Name+" 1"))
		}
	}
	return findings
}

// smallBuffer is the limit for replicas, in bytes, below which full synchronizations with a busy master
// fail again and again.
const smallBuffer = 16 << 20

func replicaBuffers(f file) (findings []Finding) {
	for _, d := range f {
		if d.Name != "client-output-buffer-limit" {
			continue
		}
		for i := 0; i+3 < len(d.Args); i += 4 {
			if !slices.Contains([]string{"replica", "slave"}, d.Args[i]) {
				continue
			}
			if n, err := conf.ParseMemory(d.Args[i+1]); err == nil && n > 0 && n < smallBuffer {
				findings = append(findings, at(d, Warning, "a replica that copies the data is cut off when "+d.Args[i+1]+" of new writes wait for it, and begins again, for ever on a busy master",
					"client-output-buffer-limit replica 256mb 64mb 60"))
			}
		}
	}
	return findings
}
