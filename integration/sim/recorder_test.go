package sim

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// eventRecorder records the sentinels' events and master reports, and checks the reports for
// consistency.
type eventRecorder struct {
	start    time.Time
	interval atomic.Int64 // nanoseconds between polls of a sentinel

	mu         sync.Mutex // guards the fields below
	events     []event
	masters    map[string]string // address by config-epoch
	waiters    []eventWaiter
	violations []string
}

// event is a Pub/Sub event published by a sentinel.
type event struct {
	at   time.Duration
	from string
	text string // channel and payload
}

// eventWaiter waits for an event that contains text.
type eventWaiter struct {
	text string
	got  chan event // receives the first match
}

func newEventRecorder(start time.Time) *eventRecorder {
	r := &eventRecorder{start: start, masters: map[string]string{}}
	r.interval.Store(int64(pollInterval))
	return r
}

// pollInterval is the default interval between SENTINEL MASTER queries to each sentinel.
const pollInterval = 50 * time.Millisecond

// poll asks a sentinel for the master until ctx ends.
func (r *eventRecorder) poll(ctx context.Context, s *sentinelNode, a *testClient) {
	last, atRestart := uint64(0), ""
	starts := s.log.startCount()
	for ctx.Err() == nil {
		if m, err := a.master(ctx, s); err == nil {
			if now := s.log.startCount(); now != starts {
				starts, last, atRestart = now, 0, m["config-epoch"]
			}
			if epoch := r.recordReply(s, m, last); m["config-epoch"] != atRestart || !r.isTentative(m) {
				last = epoch
			}
		}
		select {
		case <-time.After(time.Duration(r.interval.Load())):
		case <-ctx.Done():
		}
	}
}

// isTentative reports whether the master in m has been promoted, but no sentinel has published the switch. A restarted
// sentinel may report it from a Raft entry that the next leader discards; see failover/tentative.go.
func (r *eventRecorder) isTentative(m map[string]string) (tentative bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.events {
		switch {
		case strings.HasPrefix(e.text, "+promoted-slave slave "+m["ip"]+":"+m["port"]+" "):
			tentative = true
		case strings.HasPrefix(e.text, "+switch-master "):
			tentative = false
		}
	}
	return tentative
}

// recordReply checks a SENTINEL MASTER reply: the config-epoch never decreases within one process, and
// each epoch has one master. It returns the highest epoch seen.
func (r *eventRecorder) recordReply(s *sentinelNode, m map[string]string, last uint64) uint64 {
	r.mu.Lock()
	defer r.mu.Unlock()
	epoch, err := strconv.ParseUint(m["config-epoch"], 10, 64)
	if err != nil || epoch < last {
		r.addViolation("%s reports config-epoch %q after %d", s.name, m["config-epoch"], last)
	}
	addr := m["ip"] + ":" + m["port"]
	if known, ok := r.masters[m["config-epoch"]]; ok && known != addr {
		r.addViolation("%s reports %s as master of config-epoch %d, but %s was reported earlier", s.name, addr, epoch, known)
	}
	r.masters[m["config-epoch"]] = addr
	return max(epoch, last)
}

// addViolation records an invariant violation. The caller holds mu.
func (r *eventRecorder) addViolation(format string, args ...any) {
	at := fmt.Sprintf("%.3fs: ", time.Since(r.start).Seconds())
	r.violations = append(r.violations, at+fmt.Sprintf(format, args...))
}

// subscribe listens to the events of a sentinel until ctx ends.
func (r *eventRecorder) subscribe(ctx context.Context, s *sentinelNode, host *memnet.Host) {
	for ctx.Err() == nil {
		r.listen(ctx, s, host)
		select {
		case <-time.After(10 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}

func (r *eventRecorder) listen(ctx context.Context, s *sentinelNode, host *memnet.Host) {
	conn, err := client.Dial(ctx, "tcp", s.addr(), client.Options{Dial: host.Dial, Hurry: true})
	if err != nil {
		return
	}
	defer conn.Close()
	if _, err := conn.Do(ctx, "PSUBSCRIBE", "*"); err != nil {
		return
	}
	for {
		v, err := conn.Receive(ctx)
		if err != nil {
			return
		}
		if len(v.Array) == 4 {
			r.published(s, v.Array[2].Text(), v.Array[3].Text())
		}
	}
}

func (r *eventRecorder) published(s *sentinelNode, channel, payload string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	e := event{time.Since(r.start), s.name, channel + " " + payload}
	r.events = append(r.events, e)
	r.waiters = slices.DeleteFunc(r.waiters, func(w eventWaiter) bool {
		if !strings.Contains(e.text, w.text) {
			return false
		}
		w.got <- e
		return true
	})
}

// expect returns a channel that will hold the next event that contains text.
func (r *eventRecorder) expect(text string) <-chan event {
	r.mu.Lock()
	defer r.mu.Unlock()
	w := eventWaiter{text, make(chan event, 1)}
	r.waiters = append(r.waiters, w)
	return w.got
}

// count returns the number of events at or after since that contain text.
func (r *eventRecorder) count(since time.Duration, text string) (n int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, e := range r.events {
		if e.at >= since && strings.Contains(e.text, text) {
			n++
		}
	}
	return n
}

// switches returns the number of master changes observed.
func (r *eventRecorder) switches() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return max(0, len(r.masters)-1)
}

// contradictions returns the recorded invariant violations.
func (r *eventRecorder) contradictions() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.violations[:len(r.violations):len(r.violations)]
}

func (r *eventRecorder) String() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	var b strings.Builder
	for _, e := range r.events {
		fmt.Fprintf(&b, "%8.3fs %s %s\n", e.at.Seconds(), e.from, e.text)
	}
	return b.String()
}
