package server

import (
	"fmt"
	"maps"
	"net/netip"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/process"
	"github.com/vedette-ha/vedette/server/slow"
)

// maxErrorKinds bounds INFO errorstats, since replication streams and scripts can produce arbitrary
// error prefixes.
const maxErrorKinds = 128

// stats are the counters of INFO stats that CONFIG RESETSTAT clears.
type stats struct {
	throttledWrites uint64        // writes postponed by repl-flow-control
	throttledTime   time.Duration // total time during which a write was waiting

	connections, rejectedConns    uint64
	commands                      uint64
	internalCommands              uint64 // commands sent by sentinels and replicas
	netIn, netOut                 uint64
	netReplIn, netReplOut         uint64
	disconnections                [numCloseReasons]uint64 // indexed by closeReason
	errors                        uint64
	expired, evicted              uint64
	evictionExceeded              time.Duration
	expiredStalePerc              float64
	expireCapReached              uint64
	expireCycleUsec               uint64
	forks                         uint64
	peakMemory                    uint64
	unexpectedErrors              uint64
	refusedFrom                   netip.Addr // source of the last authentication failure
	errorKinds                    map[string]uint64
	lazyFreedBefore               int64 // lazy-free count at the last CONFIG RESETSTAT
	expiredPartsBefore            int64 // baseline at the last CONFIG RESETSTAT
	relocatedBefore               int64 // baseline at the last CONFIG RESETSTAT
	evictedScriptsBefore          int   // baseline at the last CONFIG RESETSTAT
	reads, writes                 uint64
	threadedReads, threadedWrites uint64 // done while I/O threads were active
	replyShrinks, replyExpands    uint64
	ops, in, out, replIn, replOut rate
	clientOps                     rate // excludes internalCommands
	iterations                    uint64
	loopTime, commandTime         time.Duration
	stalls                        slow.Stalls
	iterationRate                 rate
	loopTimeRate                  rate   // event loop busy time, µs per second
	threadRates                   []rate // busy time of each I/O thread, µs per second
}

// refusedAddr formats refusedFrom for INFO. It returns "" if no authentication has failed.
func (t *stats) refusedAddr() string {
	if !t.refusedFrom.IsValid() {
		return ""
	}
	return t.refusedFrom.Unmap().String()
}

// errorReply counts an error by its prefix.
func (t *stats) errorReply(prefix string) {
	t.errors++
	if t.errorKinds == nil {
		t.errorKinds = make(map[string]uint64)
	}
	if _, known := t.errorKinds[prefix]; !known && len(t.errorKinds) >= maxErrorKinds {
		return
	}
	t.errorKinds[prefix]++
}

// blockedOnDisk notes a disk operation that ran on the event loop.
func (s *Server) blockedOnDisk(took time.Duration) {
	if s.requests.diskTime += took; took >= slow.BlameThreshold {
		s.stats.stalls.Spent(info.StallDisk, "", took, true)
	}
}

func cpuTime() time.Duration {
	u := process.Own()
	return u.System + u.User
}

// iterationUsec returns the recent mean duration of an event-loop iteration, in microseconds.
func (t *stats) iterationUsec() int64 {
	iterations := t.iterationRate.perSecond()
	if iterations == 0 {
		return 0
	}
	return int64(t.loopTimeRate.perSecond() / iterations)
}

// infoThreads appends the utilization of the event loop and the I/O threads.
func (s *Server) infoThreads(b []byte) []byte {
	const percent = 100 / 1e6 // converts µs per second to percent
	b = fmt.Appendf(b, "loop_busy_perc:%.2f\r\n", s.stats.loopTimeRate.perSecond()*percent)
	for i, l := range s.loop.Poller.Loads() {
		busy := 0.0
		if i < len(s.stats.threadRates) {
			busy = s.stats.threadRates[i].perSecond() * percent
		}
		b = fmt.Appendf(b, "io_thread_%d:connections=%d,busy_perc=%.2f,busy_usec=%d\r\n",
			i, l.Connections, busy, l.Worked.Microseconds())
	}
	return b
}

// errorCounts returns a copy of the per-prefix error counts.
func (t *stats) errorCounts() map[string]uint64 { return maps.Clone(t.errorKinds) }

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
