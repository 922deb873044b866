// Package reconcile keeps a sentinel's data servers in their desired state, and watches them for drift.
//
// Every sentinel periodically reads the settings and users of each replica set. Only the Raft leader
// changes them, so that a partitioned sentinel cannot restore an old state. Each visit uses new
// connections, because large replies must not delay the sentinel's failure detection.
package reconcile

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/desired"
)

// Set is a master and its replicas.
type Set struct {
	Name  string
	Group string         // the name under which State is stored: Name, or that of a Redis Cluster
	State *desired.State // nil if there is none
	Login desired.Login  // the sentinel's credentials
	// Command applies the set's rename-command settings.
	Command func(name string) string
	Servers []failover.Member // the master first
}

// Host is the sentinel in which a [Reconciler] runs. Its functions are called concurrently.
type Host struct {
	// Sets returns the replica sets for which wanted reports true.
	Sets func(ctx context.Context, wanted func(name, group string, state *desired.State) bool) []Set
	// Leading reports whether this sentinel believes that it is the Raft leader. Verify confirms that
	// with a majority.
	Leading func() bool
	Verify  func(ctx context.Context) error
	// AskLeader returns [Reconciler.Progress] from the Raft leader.
	AskLeader func(ctx context.Context, group string) ([]desired.Progress, error)
	Dial      client.DialFunc
	// Applied is called after the leader has changed a server, and Failed when a new error prevents that.
	Applied func(set, addr string, items []desired.Item)
	Failed  func(set, addr, reason string)
	// Initialized is called after the leader has given a new server its maxmemory.
	Initialized func(set, addr, maxmemory string)
}

const (
	// checkInterval is how often replica sets with a desired state are checked for a restarted server
	// or a new revision. That needs no I/O.
	checkInterval = 200 * time.Millisecond
	retryInterval = time.Second // after a server could not be updated
	// managedInterval is the time between visits to a replica set with a desired state, and so bounds how
	// long a change by hand lasts. driftInterval applies to other replica sets.
	managedInterval = 5 * time.Second
	driftInterval   = 20 * time.Second
	// refusedInterval applies if the sentinel may not read the settings and users, because each attempt
	// adds to the server's ACL log.
	refusedInterval = time.Hour
	visitTimeout    = 5 * time.Second
	maxVisits       = 8 // replica sets that are visited concurrently
)

// Reconciler visits the replica sets of one sentinel. It is safe for concurrent use.
type Reconciler struct {
	host  Host
	wake  chan struct{} // never closed
	slots chan struct{} // semaphore for visits

	mu   sync.Mutex // guards sets and their fields, except those that belong to a visit; not held during I/O
	sets map[string]*setStatus
}

// setStatus is what the last visit to a replica set found.
type setStatus struct {
	situation string // see [situationOf]
	due       time.Time
	visited   time.Time // when the last finished visit began
	visiting  bool
	report    desired.Report
	servers   map[string]*serverStatus // by address; belongs to the visit in progress

	awaitedUntil time.Time // see [Reconciler.MaxmemoryAwaited]
	initError    string    // last reported by initMaxmemory; belongs to the visit in progress
}

// New returns a Reconciler that is idle until Run is called.
func New(host Host) *Reconciler {
	return &Reconciler{host: host, wake: make(chan struct{}, 1), slots: make(chan struct{}, maxVisits), sets: map[string]*setStatus{}}
}

// Wake tells Run that the desired state may have changed. It does not block.
func (r *Reconciler) Wake() {
	select {
	case r.wake <- struct{}{}:
	default:
	}
}

// Run visits the replica sets as they become due, until ctx is canceled.
func (r *Reconciler) Run(ctx context.Context) {
	var visits sync.WaitGroup
	defer visits.Wait()
	for sweep := time.Now().Add(driftInterval); ctx.Err() == nil; {
		all := !time.Now().Before(sweep)
		sets := r.host.Sets(ctx, func(name, _ string, state *desired.State) bool {
			return all || state.Manages() || r.requested(name) || r.awaited(name)
		})
		if all {
			sweep = time.Now().Add(driftInterval)
			r.forgetOthers(sets)
		}
		pause, leading := time.Until(sweep), r.host.Leading()
		for _, set := range sets {
			if set.State.Manages() || r.awaited(set.Name) {
				pause = min(pause, checkInterval)
			}
			if status := r.beginIfDue(set, leading); status != nil {
				visits.Go(func() { r.visit(ctx, set, status, leading) })
			}
		}
		select {
		case <-time.After(pause):
		case <-r.wake:
		case <-ctx.Done():
		}
	}
}

// situationOf summarizes everything about a replica set whose change calls for a visit.
func situationOf(set Set, leading bool) string {
	if !set.State.Manages() {
		return fmt.Sprint(set.Servers)
	}
	return fmt.Sprint(set.Servers, set.State.Revision, leading)
}

// beginIfDue marks a visit to set as started and returns its status, or returns nil if none is due.
func (r *Reconciler) beginIfDue(set Set, leading bool) *setStatus {
	r.mu.Lock()
	defer r.mu.Unlock()
	status, situation := r.status(set.Name), situationOf(set, leading)
	if leading && time.Now().Before(status.awaitedUntil) {
		situation += " maxmemory"
	}
	if status.visiting || status.situation == situation && time.Now().Before(status.due) {
		return nil
	}
	status.situation, status.visiting = situation, true
	return status
}

// status returns the status of a replica set, creating it if necessary. The caller holds mu.
func (r *Reconciler) status(name string) *setStatus {
	if r.sets[name] == nil {
		r.sets[name] = &setStatus{servers: map[string]*serverStatus{}}
	}
	return r.sets[name]
}

// requested reports whether [Reconciler.Refresh] waits for a visit to the replica set.
func (r *Reconciler) requested(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.sets[name] != nil && r.sets[name].due.IsZero()
}

func (r *Reconciler) forgetOthers(sets []Set) {
	r.mu.Lock()
	defer r.mu.Unlock()
	kept := make(map[string]*setStatus, len(sets))
	for _, set := range sets {
		kept[set.Name] = r.status(set.Name)
	}
	r.sets = kept
}

const (
	maxRefreshedAge = time.Second
	refreshPoll     = 10 * time.Millisecond
)

// Refresh waits until the report on each named replica set is recent, or ctx is done.
func (r *Reconciler) Refresh(ctx context.Context, names ...string) {
	since := time.Now().Add(-maxRefreshedAge)
	for r.request(names, since) {
		r.Wake()
		select {
		case <-time.After(refreshPoll):
		case <-ctx.Done():
			return
		}
	}
}

// request makes the named replica sets due unless they were visited after since, or cannot be read. It
// reports whether it did so for any.
func (r *Reconciler) request(names []string, since time.Time) (requested bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, name := range names {
		if status := r.status(name); status.visited.Before(since) && status.report.Unread == "" {
			status.due, requested = time.Time{}, true
		}
	}
	return requested
}

// Report returns the result of the last visit to a replica set.
func (r *Reconciler) Report(name string) desired.Report {
	r.mu.Lock()
	defer r.mu.Unlock()
	if status := r.sets[name]; status != nil {
		return status.report
	}
	return desired.Report{}
}

// Progress returns the progress of every server in a group, as far as this sentinel has brought them.
// A server that has not been visited yet has revision 0.
func (r *Reconciler) Progress(ctx context.Context, group string) []desired.Progress {
	all := []desired.Progress{}
	for _, set := range r.group(ctx, group) {
		known := r.Report(set.Name).Progress
		for _, server := range set.Servers {
			p := desired.Progress{Addr: server.Addr}
			if i := slices.IndexFunc(known, func(p desired.Progress) bool { return p.Addr == server.Addr }); i >= 0 {
				p = known[i]
			}
			all = append(all, p)
		}
	}
	return all
}

func (r *Reconciler) group(ctx context.Context, name string) []Set {
	return r.host.Sets(ctx, func(_, group string, _ *desired.State) bool { return group == name })
}
