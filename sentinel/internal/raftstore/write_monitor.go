package raftstore

import (
	"errors"
	"sync"
	"syscall"
	"time"
)

// writeRetryDelay is the delay before a failed Raft write is retried.
const writeRetryDelay = 250 * time.Millisecond

// WriteMonitor tracks the latency and errors of store writes. A hung disk does not stop a Raft leader's
// heartbeats, so the leader would stay in place forever without committing. The transport therefore
// consults the monitor and withholds heartbeats.
//
// Failed Raft writes are retried indefinitely, so a full disk behaves like a hung one. The library
// panics if it cannot write its term, and its view of the log is inconsistent after other write errors.
//
// It is safe for concurrent use.
type WriteMonitor struct {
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
func (w *WriteMonitor) writeOnce(write func() error) error {
	defer w.begin()()
	return w.attempt(metaWrites, write)
}

// WriteWithRetry retries a Raft write until it succeeds. If stop is closed first, it returns the last
// error.
func (w *WriteMonitor) WriteWithRetry(stop <-chan struct{}, write func() error) error {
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
func (w *WriteMonitor) attempt(kind int, write func() error) error {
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

// MaxLatency caps the expected write latency, so that one hung write does not stretch the Raft timeouts
// without limit.
const MaxLatency = 15 * time.Second

// Latency is how long the next write is expected to take.
func (w *WriteMonitor) Latency() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return min(w.recent[0], MaxLatency)
}

// IdleFor returns the time since the last successful write.
func (w *WriteMonitor) IdleFor() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return time.Since(w.recentAt)
}

// begin marks a write as in flight until the returned function is called.
func (w *WriteMonitor) begin() (end func()) {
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

func (w *WriteMonitor) recordResult(kind int, err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lastErr[kind] = err
	if errors.Is(err, syscall.EIO) {
		w.lossErr = err
	}
	return err
}

// RecordLoss makes DataLossError return err.
func (w *WriteMonitor) RecordLoss(err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lossErr = err
}

// dataLossError returns the error of any earlier write that may have lost data. The error is sticky:
// Linux reports such a loss only once, so later successful writes prove nothing about the file.
func (w *WriteMonitor) dataLossError() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lossErr
}

// ClearErrors resets the error state after the file has been replaced.
func (w *WriteMonitor) ClearErrors() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lossErr, w.lastErr = nil, [2]error{}
}

// Stalled returns the age of the oldest write in flight, or 0 if there is none.
func (w *WriteMonitor) Stalled() (longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, since := range w.inFlight {
		longest = max(longest, time.Since(since))
	}
	return longest
}

// Failure returns the errors of the last Raft write and the last metadata write, if any.
func (w *WriteMonitor) Failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return errors.Join(w.lastErr[:]...)
}
