package quorum

import (
	"errors"
	"sync"
	"syscall"
	"time"
)

// writeRetryDelay is the delay before a failed Raft write is retried.
const writeRetryDelay = 250 * time.Millisecond

// writeMonitor tracks the latency and errors of store writes. A hung disk does not stop a Raft leader's
// heartbeats, so the leader would stay in place forever without committing. The transport therefore
// consults the monitor and withholds heartbeats.
//
// Failed Raft writes are retried indefinitely, so a full disk behaves like a hung one. The library
// panics if it cannot write its term, and its view of the log is inconsistent after other write errors.
//
// It is safe for concurrent use.
type writeMonitor struct {
	delay time.Duration // artificial latency per write, for benchmarks

	mu        sync.Mutex // guards the fields below; not held while writing
	last      uint64
	inFlight  map[uint64]time.Time // start times of writes in progress
	lastErr   [2]error             // result of the last write, indexed by raftWrites and metaWrites
	lossErr   error                // error of a write that may have lost data
	latencies histogram            // latencies of completed writes

	recent   [3]time.Duration // latencies of the last successful writes, newest first
	recentAt time.Time        // when the last successful write completed
}

const (
	raftWrites = iota
	metaWrites
)

// writeOnce performs a metadata write without retrying.
func (w *writeMonitor) writeOnce(write func() error) error {
	defer w.begin()()
	return w.attempt(metaWrites, write)
}

// writeWithRetry retries a Raft write until it succeeds. If stop is closed first, it returns the last
// error.
func (w *writeMonitor) writeWithRetry(stop <-chan struct{}, write func() error) error {
	defer w.begin()()
	for {
		err := w.attempt(raftWrites, write)
		if err == nil {
			return nil
		}
		select {
		case <-time.After(writeRetryDelay):
		case <-stop:
			w.recordResult(raftWrites, nil)
			return err
		}
	}
}

// attempt performs one write and records its result and latency.
func (w *writeMonitor) attempt(kind int, write func() error) error {
	start := time.Now()
	time.Sleep(w.delay)
	if err := w.recordResult(kind, write()); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	copy(w.recent[1:], w.recent[:])
	w.recent[0], w.recentAt = time.Since(start), time.Now()
	return nil
}

// maxLatency caps the expected write latency, so that one hung write does not stretch the Raft timeouts
// without limit.
const maxLatency = 15 * time.Second

// latency is how long the next write is expected to take.
func (w *writeMonitor) latency() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return min(w.recent[0], maxLatency)
}

// idleFor returns the time since the last successful write.
func (w *writeMonitor) idleFor() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.recentAt)
}

// begin marks a write as in flight until the returned function is called.
func (w *writeMonitor) begin() (end func()) {
	w.mu.Lock()
	w.last++
	n := w.last
	if w.inFlight == nil {
		w.inFlight = map[uint64]time.Time{}
	}
	w.inFlight[n] = time.Now()
	w.mu.Unlock()
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.latencies.add(time.Since(w.inFlight[n]))
		delete(w.inFlight, n)
	}
}

func (w *writeMonitor) recordResult(kind int, err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastErr[kind] = err
	if errors.Is(err, syscall.EIO) {
		w.lossErr = err
	}
	return err
}

// recordLoss makes dataLossError return err.
func (w *writeMonitor) recordLoss(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lossErr = err
}

// dataLossError returns the error of any earlier write that may have lost data. The error is sticky:
// Linux reports such a loss only once, so later successful writes prove nothing about the file.
func (w *writeMonitor) dataLossError() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lossErr
}

// clearErrors resets the error state after the file has been replaced.
func (w *writeMonitor) clearErrors() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lossErr, w.lastErr = nil, [2]error{}
}

// stalled returns the age of the oldest write in flight, or 0 if there is none.
func (w *writeMonitor) stalled() (longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, since := range w.inFlight {
		longest = max(longest, time.Since(since))
	}
	return longest
}

// failure returns the errors of the last Raft write and the last metadata write, if any.
func (w *writeMonitor) failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return errors.Join(w.lastErr[:]...)
}
