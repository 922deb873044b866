package discovery

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	// stragglerWait is how long the remaining sentinels may take once a majority has replied.
	stragglerWait = 100 * time.Millisecond
	// failureBackoff is how long an unresponsive sentinel is not waited for. It is still queried.
	failureBackoff = 5 * time.Second
)

// QueryFunc pipelines commands to a sentinel, within a timeout of its own. Error replies are values.
type QueryFunc func(ctx context.Context, addr string, commands ...[]any) ([]resp.Value, error)

// Finder finds one master on demand, and remembers its deployment between calls. It is safe for
// concurrent use.
type Finder struct {
	name  string
	query QueryFunc

	mu         sync.Mutex // guards the fields below; held throughout Find
	tracker    *Tracker
	retryAfter map[string]time.Time // of unresponsive sentinels
}

// NewFinder returns a Finder for the master called name.
func NewFinder(name string, seeds []string, query QueryFunc) *Finder {
	return &Finder{name: name, query: query, tracker: NewTracker(seeds), retryAfter: map[string]time.Time{}}
}

// Result is the outcome of [Finder.Find].
type Result struct {
	// Members holds the replies of the deployment's sentinels; [Group.Newest] has the master. It is empty
	// if none replied.
	Members Group
	// Errors says why other sentinels are not in Members, by address.
	Errors map[string]error
}

type reply struct {
	addr   string
	report *Report
	err    error
}

// Find queries all known sentinels concurrently.
func (f *Finder) Find(ctx context.Context) Result {
	f.mu.Lock()
	defer f.mu.Unlock()
	errs := f.poll(ctx)
	for addr := range errs {
		if errs[addr] == nil {
			errs[addr] = f.tracker.Rejection(addr)
		}
	}
	maps.DeleteFunc(errs, func(_ string, err error) bool { return err == nil })
	return Result{f.tracker.Members(), errs}
}

// poll passes a fresh result for each sentinel to the tracker, and returns the errors by address.
func (f *Finder) poll(ctx context.Context) map[string]error {
	var queries sync.WaitGroup
	defer queries.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	maps.DeleteFunc(f.retryAfter, func(_ string, t time.Time) bool { return time.Now().After(t) })
	replies, errs, began := make(chan reply), map[string]error{}, time.Now()
	var pending []string
	var deadline <-chan time.Time
	for waiting := true; ; {
		for _, addr := range f.tracker.Sentinels() {
			if _, asked := errs[addr]; !asked {
				errs[addr], pending = nil, append(pending, addr)
				queries.Go(func() { replies <- f.ask(ctx, addr) })
			}
		}
		if len(pending) == 0 {
			return errs
		}
		fresh := f.tracker.Members().count(func(r *Report) bool { return !slices.Contains(pending, r.Sentinel) })
		if fresh > 0 && !slices.ContainsFunc(pending, func(addr string) bool { return f.retryAfter[addr].IsZero() }) {
			cancel()
		} else if _, known := f.tracker.Count(); waiting && fresh > 0 && (2*fresh > known || f.onlyPeersRemain(pending)) {
			deadline, waiting = time.After(stragglerWait), false
		}
		select {
		case <-deadline:
			cancel()
		case r := <-replies:
			pending, errs[r.addr] = slices.DeleteFunc(pending, func(addr string) bool { return addr == r.addr }), r.err
			f.tracker.Observe(time.Now(), r.addr, r.report)
			if r.err == nil {
				delete(f.retryAfter, r.addr)
			} else if time.Since(began) >= stragglerWait && f.retryAfter[r.addr].IsZero() {
				f.retryAfter[r.addr] = time.Now().Add(failureBackoff)
			}
		}
	}
}

// onlyPeersRemain reports whether all seeds are done and none lacks a quorum. Their peers may be
// unreachable from this host, and then must not delay every command.
func (f *Finder) onlyPeersRemain(pending []string) bool {
	return !slices.ContainsFunc(pending, func(addr string) bool { return slices.Contains(f.tracker.seeds, addr) }) &&
		f.tracker.Members().Newest().Field("no-quorum") == ""
}

func (f *Finder) ask(ctx context.Context, addr string) reply {
	replies, err := f.query(ctx, addr, Commands(f.name)...)
	if err != nil {
		return reply{addr: addr, err: err}
	}
	r, err := Parse(addr, replies)
	if err != nil {
		return reply{addr: addr, err: err}
	}
	return reply{addr: addr, report: &r}
}
