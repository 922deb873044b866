// Package pressure finds the resources that the kernel withholds from this process. Outside Linux, it finds none.
//
// Sources: https://docs.kernel.org/admin-guide/cgroup-v2.html, https://docs.kernel.org/scheduler/sched-stats.html
package pressure

import (
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/cgroup"
)

const (
	maxThreads = 64
	// pagingRate is the number of major page faults per second that a process with enough memory stays below.
	pagingRate = 25
)

// Reading holds the kernel's counters at one time.
type Reading struct {
	quotas            []quota // of the cgroup and its ancestors
	running, runnable int64   // ns on a CPU and waiting for one, over all threads
	majorFaults       int64
	listenOverflows   int64 // on all ports of the host
	listenDrops       int64 // on the ports of this process, for any reason
	tracked, trackMax int64 // entries of the connection tracking table
}

// quota holds the counters of a cgroup's CPU quota.
type quota struct{ periods, throttled int64 }

// Read reads the counters from the root of the file system. Missing ones are 0.
func Read(root fs.FS) (r Reading) {
	for _, g := range cgroup.Of(root, "cpu") {
		r.quotas = append(r.quotas, quota{g.Stat("cpu.stat", "nr_periods"), g.Stat("cpu.stat", "nr_throttled")})
	}
	threads, _ := fs.ReadDir(root, "proc/self/task")
	for _, thread := range threads[:min(len(threads), maxThreads)] {
		stat := read(root, "proc/self/task", thread.Name(), "schedstat")
		r.running, r.runnable = r.running+field(stat, 0), r.runnable+field(stat, 1)
	}
	stat := read(root, "proc/self/stat")
	r.majorFaults = field(stat[strings.LastIndex(stat, ")")+1:], 9) // the process's name may have spaces
	names, values, _ := strings.Cut(read(root, "proc/net/netstat"), "\n")
	r.listenOverflows = field(values, slices.Index(strings.Fields(names), "ListenOverflows"))
	r.listenDrops = listenDrops()
	r.tracked, r.trackMax = field(read(root, "proc/sys/net/netfilter/nf_conntrack_count"), 0), field(read(root, "proc/sys/net/netfilter/nf_conntrack_max"), 0)
	return r
}

func read(root fs.FS, name ...string) string {
	text, _ := fs.ReadFile(root, path.Join(name...))
	return string(text)
}

func field(text string, i int) (n int64) {
	if fields := strings.Fields(text); i >= 0 && i < len(fields) {
		n, _ = strconv.ParseInt(fields[i], 10, 64)
	}
	return n
}

// throttledSince returns the growth of the counters of the cgroup that was throttled most often.
func (r Reading) throttledSince(before Reading) (periods, throttled int64) {
	for i, q := range r.quotas {
		var old quota
		if i < len(before.quotas) {
			old = before.quotas[i]
		}
		if n := q.throttled - old.throttled; n > throttled {
			periods, throttled = q.periods-old.periods, n
		}
	}
	return periods, throttled
}

// Since returns the shortages between an earlier reading and r.
func (r Reading) Since(before Reading, elapsed time.Duration) (found []info.Signal) {
	report := func(name, format string, args ...any) {
		found = append(found, info.Signal{Name: name, Class: info.SignalProbe, Example: info.Example{Text: fmt.Sprintf(format, args...)}})
	}
	periods, throttled := r.throttledSince(before)
	running, runnable := r.running-before.running, r.runnable-before.runnable
	switch faults := r.majorFaults - before.majorFaults; {
	case float64(faults) >= pagingRate*elapsed.Seconds():
		report(info.SignalPaging, "%.0f major page faults per second", float64(faults)/elapsed.Seconds())
	case throttled > 0 && 4*throttled >= periods:
		report(info.SignalCPUQuota, "its cgroup was throttled in %d of %d periods", throttled, periods)
	case runnable >= int64(elapsed) && runnable >= 10*running:
		report(info.SignalCPUWait, "its threads ran for %d ms, and waited for a CPU for %d ms", running/1e6, runnable/1e6)
	}
	if r.trackMax > 0 && r.tracked >= r.trackMax-r.trackMax/50 {
		report(info.SignalConntrack, "%d of %d entries are in use", r.tracked, r.trackMax)
	}
	if n := min(r.listenOverflows-before.listenOverflows, r.listenDrops-before.listenDrops); n > 0 {
		report(info.SignalAcceptQueue, "the kernel dropped %d connection attempts", n)
	}
	return found
}

// CheckTaskLimit returns an error if the process's cgroup may start no further thread.
func CheckTaskLimit(root fs.FS) error {
	for _, g := range cgroup.Of(root, "pids") {
		if limit := g.Value("pids.max"); limit > 0 && g.Value("pids.current") >= limit {
			return fmt.Errorf("its cgroup has reached its limit of %d threads (TasksMax, pids.max)", limit)
		}
	}
	return nil
}
