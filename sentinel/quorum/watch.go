package quorum

import (
	"errors"
	"sync"
	"syscall"
	"time"
)

// retryWrite is the pause before a write of Raft that failed is tried again.
const retryWrite = 250 * time.Millisecond

// writeWatch knows how writing to the store goes. A disk that hangs does not stop a Raft
// leader's heartbeats, so it would lead for ever while nothing can be committed: the
// transport asks and falls silent. A full disk is one that hangs until there is room,
// since the Raft library does not survive a failed write of its term, and is wrong about
// its log after others; so what Raft writes is written until it is there.
//
// Safe for concurrent use.
type writeWatch struct {
	delay time.Duration // before each write, to measure what a slow disk costs

	mu    sync.Mutex // guards what follows; not held while writing
	last  uint64
	begun map[uint64]time.Time // writes under way
	wrong [2]error             // why the newest writes of Raft, and of the meta, failed
	lossy error                // the disk lost what was written: see distrust
	took  durations            // of the writes that have ended

	recent   [3]time.Duration // of the last successful writes, newest first
	recentAt time.Time        // when the newest ended
}

const (
	raftWrites = iota
	metaWrites
)

// once writes.
func (w *writeWatch) once(write func() error) error {
	defer w.begin()()
	return w.attempt(metaWrites, write)
}

// insist writes until it succeeds, or stop is closed: then it returns the last error.
func (w *writeWatch) insist(stop <-chan struct{}, write func() error) error {
	defer w.begin()()
	for {
		err := w.attempt(raftWrites, write)
		if err == nil {
			return nil
		}
		select {
		case <-time.After(retryWrite):
		case <-stop:
			w.note(raftWrites, nil)
			return err
		}
	}
}

// attempt writes, and records the outcome.
func (w *writeWatch) attempt(kind int, write func() error) error {
	begun := time.Now()
	time.Sleep(w.delay)
	if err := w.note(kind, write()); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	copy(w.recent[1:], w.recent[:])
	w.recent[0], w.recentAt = time.Since(begun), time.Now()
	return nil
}

// maxLatency bounds how far a disk that hung once stretches the timeouts.
const maxLatency = 15 * time.Second

// latency is how long the next write is expected to take.
func (w *writeWatch) latency() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return min(w.recent[0], maxLatency)
}

// begin counts a write as under way until the answer is called.
func (w *writeWatch) begin() (end func()) {
	w.mu.Lock()
	w.last++
	n := w.last
	if w.begun == nil {
		w.begun = map[uint64]time.Time{}
	}
	w.begun[n] = time.Now()
	w.mu.Unlock()
	return func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.took.add(time.Since(w.begun[n]))
		delete(w.begun, n)
	}
}

func (w *writeWatch) note(kind int, err error) error {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wrong[kind] = err
	if errors.Is(err, syscall.EIO) {
		w.lossy = err
	}
	return err
}

// distrust returns the error of a write that may have lost data, nil if there was none. Linux
// reports such a loss once: that a later write succeeds says nothing about the file.
func (w *writeWatch) distrust() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.lossy
}

// renewed says that the file was replaced.
func (w *writeWatch) renewed() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.lossy, w.wrong = nil, [2]error{}
}

// stalled is for how long a write has been under way, 0 if none is.
func (w *writeWatch) stalled() (longest time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, since := range w.begun {
		longest = max(longest, time.Since(since))
	}
	return longest
}

// failure is why the newest writes failed, nil if they did not.
func (w *writeWatch) failure() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	return errors.Join(w.wrong[:]...)
}
