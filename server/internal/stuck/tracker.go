package stuck

import (
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/heartbeat"
	"github.com/vedette-ha/vedette/internal/info"
)

const (
	// namedAfter is the age from which a request is named.
	namedAfter = 2 * heartbeat.Interval
	// sampleInterval lets all subscribers share one sample.
	sampleInterval = heartbeat.Interval / 4
	// maxSampleGap is how much of the time between two samples counts if the process has used no CPU time. The
	// rest was a stall of the whole process.
	maxSampleGap = 5 * heartbeat.Interval
	// runIDPrefix is how many digits of the run ID begin a request's ID.
	runIDPrefix = 16
)

// Request is a client's request. Nothing that it refers to may change while it runs.
type Request struct {
	Call
	Queued Transaction // set for EXEC
	User   string
	DB     int

	Session, Number int64 // see [info.RunningRequest]
	ClientName      string
	Conn            interface{ RemoteAddr() string }
	Began           time.Duration // server uptime
}

// Tracker lets other goroutines examine the request that the event loop is executing.
//
// The event loop pays two atomic operations per request. It waits only if a request ends during an examination.
type Tracker struct {
	RunID   string
	Now     func() time.Duration // server uptime
	CPUTime func() time.Duration // of the process
	Filter  *Filter

	state    atomic.Uint32
	killable atomic.Uint64 // the serial number of a request that can be killed

	// The event loop writes these while the state is idle.
	serial    uint64
	request   Request
	step      Call // the running command of a transaction
	stepBegan time.Duration

	mu     sync.Mutex // held during an examination; guards sample
	sample sample
}

// Values of Tracker.state.
const (
	idle uint32 = iota
	running
	examined
)

// sample is the result of the last examination.
type sample struct {
	serial      uint64
	at, cpuTime time.Duration
	named       info.RunningRequest
}

// Next returns the Request that the event loop fills in before it calls Begin.
func (t *Tracker) Next() *Request { return &t.request }

// Begin is called by the event loop before it executes the request.
func (t *Tracker) Begin() {
	t.serial++
	t.state.Store(running)
}

// Step is called by the event loop before each command of a transaction.
func (t *Tracker) Step(call Call, now time.Duration) {
	if t.state.Load() == idle { // the transaction is not tracked
		return
	}
	t.withdraw()
	t.step, t.stepBegan = call, now
	t.state.Store(running)
}

// End is called by the event loop after the request.
func (t *Tracker) End() {
	t.withdraw()
	t.request.Args, t.request.Conn = nil, nil // they must not stay in memory
	if t.request.Queued != nil {
		t.request.Queued = nil
		t.step = Call{}
	}
}

func (t *Tracker) withdraw() {
	if !t.state.CompareAndSwap(running, idle) {
		t.mu.Lock()
		defer t.mu.Unlock()
		t.state.Store(idle)
	}
}

// Tracking reports to the event loop whether it is between Begin and End.
func (t *Tracker) Tracking() bool { return t.state.Load() != idle }

// SetKillable is called by the event loop while it runs a script.
func (t *Tracker) SetKillable(killable bool) {
	var serial uint64
	if killable {
		serial = t.serial
	}
	if t.killable.Load() != serial {
		t.killable.Store(serial)
	}
}

// Running returns the request that has been running for a while, or the zero value. Its age is accurate only if
// Running is called every [heartbeat.Interval]. Any goroutine may call it.
func (t *Tracker) Running() (named info.RunningRequest) {
	t.examine(func(r info.RunningRequest) { named = r })
	return named
}

// examine calls f if a request has been running for a while. The event loop cannot finish it until f returns.
func (t *Tracker) examine(f func(info.RunningRequest)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.state.CompareAndSwap(running, examined) {
		return
	}
	defer t.state.Store(running)
	now := t.Now()
	if now-t.request.Began < namedAfter {
		return
	}
	if t.sample.serial != t.serial || now-t.sample.at >= sampleInterval {
		t.sample = t.takeSample(now)
	}
	f(t.sample.named)
}

func (t *Tracker) takeSample(now time.Duration) sample {
	last, cpuTime := t.sample, t.CPUTime()
	if last.serial != t.serial {
		last = sample{at: t.request.Began, cpuTime: cpuTime}
	}
	gap := now - last.at
	used := min(cpuTime-last.cpuTime, gap)
	named := t.identify(now)
	named.Elapsed = last.named.Elapsed + max(min(gap, maxSampleGap), used)
	named.CPU = last.named.CPU + used
	return sample{serial: t.serial, at: now, cpuTime: cpuTime, named: named}
}

func (t *Tracker) identify(now time.Duration) info.RunningRequest {
	r := &t.request
	var blamed work = r.Call
	switch {
	case r.Queued == nil:
	case t.step.Cmd != nil && now-t.stepBegan >= (now-r.Began)/2:
		blamed = t.step
	default:
		blamed = wholeTransaction{r.Queued}
	}
	from := sender{key: t.Filter.digestKey(), user: clip(r.User), db: r.DB}
	return info.RunningRequest{
		ID:      t.RunID[:min(len(t.RunID), runIDPrefix)] + "-" + strconv.FormatUint(t.serial, 36),
		Session: r.Session, Number: r.Number,
		Client: clip(r.Conn.RemoteAddr()), ClientName: clip(r.ClientName), User: from.user,
		Job: blamed.job(), Digest: from.digestOfRequest(blamed), KeyDigest: from.digestOfKey(blamed),
		Killable: t.killable.Load() == t.serial,
	}
}
