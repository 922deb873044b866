package server

import (
	"fmt"
	"maps"
	"net/netip"
	"time"
)

// maxErrorKinds bounds INFO errorstats: prefixes can come from replicas' streams
// and, later, from scripts.
const maxErrorKinds = 128

// stats are the counters of INFO stats that CONFIG RESETSTAT clears.
type stats struct {
	connections, rejectedConns    uint64
	commands                      uint64
	upkeep                        uint64 // those of them that sentinels and replicas sent
	netIn, netOut                 uint64
	netReplIn, netReplOut         uint64
	endings                       [endings]uint64 // of sessions, by their reason
	errors                        uint64
	expired, evicted              uint64
	evictionExceeded              time.Duration
	expiredStalePerc              float64
	expireCapReached              uint64
	expireCycleUsec               uint64
	forks                         uint64
	rdbSaves                      uint64
	peakMemory                    uint64
	unexpectedErrors              uint64
	refusedFrom                   netip.Addr // who was refused last for want of the right password
	errorKinds                    map[string]uint64
	lazyFreedBefore               int64 // CONFIG RESETSTAT
	expiredPartsBefore            int64 // the same
	relocatedBefore               int64 // the same
	evictedScriptsBefore          int   // the same
	reads, writes                 uint64
	threadedReads, threadedWrites uint64 // of those, while threads served the sockets
	replyShrinks, replyExpands    uint64
	ops, in, out, replIn, replOut rate
	clientOps                     rate // without upkeep
	turns                         uint64
	turnTime, commandTime         time.Duration
	turnRate                      rate
	turnTimeRate                  rate   // µs per second
	threadRates                   []rate // the same of each thread that reads and writes sockets
}

// refusedAddr is refusedFrom as INFO has it, "" if nobody was refused.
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

// turnUsec is how long a turn of the loop took lately, in microseconds.
func (t *stats) turnUsec() int64 {
	turns := t.turnRate.perSecond()
	if turns == 0 {
		return 0
	}
	return int64(t.turnTimeRate.perSecond() / turns)
}

// infoThreads says how busy the loop is, and the threads that read and write sockets for it.
func (s *Server) infoThreads(b []byte) []byte {
	const percent = 100 / 1e6 // of µs per second
	b = fmt.Appendf(b, "loop_busy_perc:%.2f\r\n", s.stats.turnTimeRate.perSecond()*percent)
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

// errorCounts is a copy for printing.
func (t *stats) errorCounts() map[string]uint64 { return maps.Clone(t.errorKinds) }

// rateSamples is how many samples INFO's instantaneous figures average.
const rateSamples = 16

// rate is a figure per second over the last samples.
type rate struct {
	samples  [rateSamples]float64
	next     int
	lastAt   int64 // Unix ms
	lastSeen uint64
}

// sample notes the counter's value at now (Unix ms).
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
