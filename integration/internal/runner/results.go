package main

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

type outcome string

const (
	passed  outcome = "passed"
	failed  outcome = "failed"
	skipped outcome = "skipped"
)

// result is one run of a job.
type result struct {
	job
	Outcome  outcome
	Revision revision
	Time     time.Time
	Seconds  float64       `json:",omitempty"`
	Omitted  []skip.Reason `json:",omitempty"` // what the test or its subtests left out
	// Retracts is set if the test's process has failed outside any test, which voids a pass that it has reported.
	Retracts bool `json:",omitempty"`
}

// satisfies reports whether the result leaves nothing for a run of the tier to do.
func (r result) satisfies(t tier.Tier) bool {
	return r.Outcome != failed && !slices.ContainsFunc(r.Omitted, func(reason skip.Reason) bool {
		if reason.Kind == skip.KindTier {
			needed, _ := tier.Parse(reason.Detail)
			return needed <= t
		}
		// A dependency may have been installed since, and a test that was skipped may now run as root.
		return reason.Kind == skip.KindMissing || (reason.Kind == skip.KindUnsupported && r.Outcome == skipped)
	})
}

// history has the results of each job, oldest first.
type history map[job][]result

// settled returns the result that makes another run of the job unnecessary: it is from a trusted revision,
// satisfies the tier, and no failure on a trusted revision has followed it.
func (h history) settled(j job, trusted revisions, t tier.Tier) (r result, found bool) {
	for _, r := range slices.Backward(h[j]) {
		switch {
		case !trusted[r.Revision]:
		case r.Outcome == failed:
			return result{}, false
		case r.satisfies(t):
			return r, true
		}
	}
	return result{}, false
}

// last returns the newest result of the job for which match is true.
func (h history) last(j job, match func(result) bool) (r result, found bool) {
	for _, r := range slices.Backward(h[j]) {
		if match(r) {
			return r, true
		}
	}
	return result{}, false
}

// keptRevisions is for how many revisions a job keeps each kind of result. That bounds its history.
const keptRevisions = 5

// add appends a result, and drops the older ones that it supersedes.
func (h history) add(r result) {
	kept, alike := []result{r}, 1
	for _, older := range slices.Backward(h[r.job]) {
		sameSource := older.Revision == r.Revision
		if sameSource && r.Retracts && older.Outcome == passed {
			continue
		}
		if r.isLike(older) {
			if sameSource || alike == keptRevisions {
				continue
			}
			alike++
		}
		kept = append(kept, older)
	}
	slices.Reverse(kept)
	h[r.job] = kept
}

// isLike reports whether two results are of one kind. Runs on uncommitted changes are a kind of their own, so
// that they do not displace what is known about commits.
func (r result) isLike(other result) bool {
	for t := tier.Quick; t <= tier.Full; t++ {
		if r.satisfies(t) != other.satisfies(t) {
			return false
		}
	}
	return r.Outcome == other.Outcome && r.Revision.isCommit() == other.Revision.isCommit()
}

// ledger keeps results in a file, one JSON object a line. Each is written as soon as it is known, so that an
// interrupted run loses nothing. Concurrent runs may share the file. It is safe for concurrent use.
type ledger struct {
	dir string

	mu      sync.Mutex // guards results
	results history
}

// openLedger reads the results in a directory, and rewrites them without the superseded ones.
func openLedger(dir string) (*ledger, error) {
	l := &ledger{dir: dir, results: history{}}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	// Results inside the working tree must not count as a change of the source.
	ignore := filepath.Join(dir, ".gitignore")
	if _, err := os.Stat(ignore); err != nil {
		if err := os.WriteFile(ignore, []byte("*\n"), 0o644); err != nil {
			return nil, err
		}
	}
	return l, l.withLock(func(path string) error {
		text, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		} else if err != nil {
			return err
		}
		for line := range bytes.Lines(text) {
			var r result
			if json.Unmarshal(line, &r) == nil { // a crash can tear a line; its test then runs again
				l.results.add(r)
			}
		}
		var compacted []byte
		for _, results := range l.results {
			for _, r := range results {
				compacted = append(compacted, r.line()...)
			}
		}
		if err := os.WriteFile(path+".new", compacted, 0o644); err != nil {
			return err
		}
		return os.Rename(path+".new", path)
	})
}

func (r result) line() []byte {
	text, _ := json.Marshal(r) // every field can be encoded
	return append(text, '\n')
}

func (l *ledger) withLock(use func(path string) error) error {
	lock, err := os.Create(filepath.Join(l.dir, "lock"))
	if err != nil {
		return err
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		return fmt.Errorf("lock %s: %w", l.dir, err)
	}
	return use(filepath.Join(l.dir, "results.jsonl"))
}

// history returns a copy of the results.
func (l *ledger) history() history {
	l.mu.Lock()
	defer l.mu.Unlock()
	return maps.Clone(l.results)
}

// longTest is the duration from which the output of a passing test is kept, since it often has measurements.
const longTest = 10 * time.Second

// record stores a result, and the output of a test that has failed or taken long.
func (l *ledger) record(r result, output string) error {
	l.mu.Lock()
	l.results.add(r)
	l.mu.Unlock()
	if r.Outcome == failed || r.Seconds >= longTest.Seconds() {
		if err := os.MkdirAll(filepath.Dir(l.logPath(r)), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(l.logPath(r), []byte(output), 0o644); err != nil {
			return err
		}
	}
	return l.withLock(func(path string) error {
		file, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o644)
		if err != nil {
			return err
		}
		_, err = file.Write(r.line())
		return errors.Join(err, file.Close())
	})
}

func (l *ledger) logPath(r result) string {
	name := r.Test
	if r.Variant != "" {
		name += "." + strings.NewReplacer(" ", "-", "/", "").Replace(r.Variant)
	}
	return filepath.Join(l.dir, "logs", r.Package, name+"."+string(r.Outcome)+".log")
}
