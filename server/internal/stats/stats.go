// Package stats holds the counters that CONFIG RESETSTAT clears, and writes the INFO sections that show them.
package stats

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/process"
	"github.com/vedette-ha/vedette/server/slow"
)

// maxErrorKinds bounds INFO errorstats, since replication streams and scripts can produce arbitrary
// error prefixes.
const maxErrorKinds = 128

// Counters are the counters of INFO stats that CONFIG RESETSTAT clears.
type Counters struct {
	Lookups command.Lookups

	ThrottledWrites uint64        // writes postponed by the conditions admission.Throttled and IndexGarbage
	ThrottledTime   time.Duration // total time during which a write was waiting

	Connections, RejectedConns    uint64
	Commands                      uint64
	InternalCommands              uint64 // commands sent by sentinels and replicas
	NetIn, NetOut                 uint64
	NetReplIn, NetReplOut         uint64
	Disconnections                disconnect.Counts
	errors                        uint64
	Expired, Evicted              uint64
	EvictionExceeded              time.Duration
	ExpiredStalePerc              float64
	ExpireCapReached              uint64
	ExpireCycleUsec               uint64
	PeakMemory                    uint64
	UnexpectedErrors              uint64
	RefusedFrom                   netip.Addr // source of the last authentication failure
	errorKinds                    map[string]uint64
	LazyFreedBefore               int64 // lazy-free count at the last CONFIG RESETSTAT
	expiredPartsBefore            int64 // baseline at the last CONFIG RESETSTAT
	relocatedBefore               int64 // baseline at the last CONFIG RESETSTAT
	evictedScriptsBefore          int   // baseline at the last CONFIG RESETSTAT
	Reads, Writes                 uint64
	ThreadedReads, ThreadedWrites uint64 // done while I/O threads were active
	ReplyShrinks, ReplyExpands    uint64
	ops, in, out, replIn, replOut rate
	clientOps                     rate // excludes InternalCommands
	Iterations                    uint64
	LoopTime, CommandTime         time.Duration
	Stalls                        slow.Stalls
	iterationRate                 rate
	loopTimeRate                  rate   // event loop busy time, µs per second
	threadRates                   []rate // busy time of each I/O thread, µs per second
}

// refusedAddr formats RefusedFrom for INFO. It returns "" if no authentication has failed.
func (t *Counters) refusedAddr() string {
	if !t.RefusedFrom.IsValid() {
		return ""
	}
	return t.RefusedFrom.Unmap().String()
}

// ErrorReply counts an error by its prefix.
func (t *Counters) ErrorReply(prefix string) {
	t.errors++
	if t.errorKinds == nil {
		t.errorKinds = make(map[string]uint64)
	}
	if _, known := t.errorKinds[prefix]; !known && len(t.errorKinds) >= maxErrorKinds {
		return
	}
	t.errorKinds[prefix]++
}

// CPUTime returns the CPU time that this process has used.
func CPUTime() time.Duration {
	u := process.Own()
	return u.System + u.User
}

// iterationUsec returns the recent mean duration of an event-loop iteration, in microseconds.
func (t *Counters) iterationUsec() int64 {
	iterations := t.iterationRate.perSecond()
	if iterations == 0 {
		return 0
	}
	return int64(t.loopTimeRate.perSecond() / iterations)
}

// appendThreads appends the utilization of the event loop and the I/O threads.
func (t *Counters) appendThreads(b []byte, loads []netpoll.ThreadStats) []byte {
	const percent = 100 / 1e6 // converts µs per second to percent
	b = fmt.Appendf(b, "loop_busy_perc:%.2f\r\n", t.loopTimeRate.perSecond()*percent)
	for i, l := range loads {
		busy := 0.0
		if i < len(t.threadRates) {
			busy = t.threadRates[i].perSecond() * percent
		}
		b = fmt.Appendf(b, "io_thread_%d:connections=%d,busy_perc=%.2f,busy_usec=%d\r\n",
			i, l.Connections, busy, l.Worked.Microseconds())
	}
	return b
}

// rateSamples is the number of samples averaged for the instantaneous_* fields of INFO.
const rateSamples = 16

// rate is a moving average of a counter's per-second rate.
type rate struct {
	samples  [rateSamples]float64
	next     int
	lastAt   int64 // Unix ms
	lastSeen uint64
}

// sample records the counter's value at now (Unix ms).
func (r *rate) sample(now int64, value uint64) {
	if r.lastAt > 0 && now > r.lastAt {
		r.samples[r.next] = float64(value-min(r.lastSeen, value)) * 1000 / float64(now-r.lastAt)
		r.next = (r.next + 1) % rateSamples
	}
	r.lastAt, r.lastSeen = now, value
}

// perSecond is the mean of the samples.
func (r *rate) perSecond() float64 {
	var sum float64
	for _, v := range r.samples {
		sum += v
	}
	return sum / rateSamples
}

// SampleRates samples the counters behind the instantaneous_* fields of INFO. now is in Unix ms.
func (t *Counters) SampleRates(now int64, loads []netpoll.ThreadStats) {
	t.ops.sample(now, t.Commands)
	t.clientOps.sample(now, t.Commands-t.InternalCommands)
	t.in.sample(now, t.NetIn)
	t.out.sample(now, t.NetOut)
	t.replIn.sample(now, t.NetReplIn)
	t.replOut.sample(now, t.NetReplOut)
	t.iterationRate.sample(now, t.Iterations)
	t.loopTimeRate.sample(now, uint64(t.LoopTime.Microseconds()))
	if len(loads) != len(t.threadRates) {
		t.threadRates = make([]rate, len(loads))
	}
	for i, l := range loads {
		t.threadRates[i].sample(now, uint64(l.Worked.Microseconds()))
	}
}

// AppendCPU appends INFO cpu.
func (t *Counters) AppendCPU(b []byte, loads []netpoll.ThreadStats) []byte {
	for _, u := range []struct {
		name string
		of   process.Usage
	}{{"", process.Own()}, {"_children", process.Children()}, {"_main_thread", process.Thread()}} {
		b = fmt.Appendf(b, "used_cpu_sys%s:%.6f\r\n", u.name, u.of.System.Seconds())
		b = fmt.Appendf(b, "used_cpu_user%s:%.6f\r\n", u.name, u.of.User.Seconds())
	}
	return t.appendThreads(b, loads)
}

// Reset applies CONFIG RESETSTAT. The arguments are totals that their owners cannot clear.
func (t *Counters) Reset(data keyspace.Stats, evictedScripts int) {
	*t = Counters{PeakMemory: t.PeakMemory, Stalls: slow.Stalls{CPUTime: t.Stalls.CPUTime}, LazyFreedBefore: data.LazyFreed,
		expiredPartsBefore: data.ExpiredParts, relocatedBefore: data.Relocated, evictedScriptsBefore: evictedScripts}
}
