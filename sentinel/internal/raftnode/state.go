package raftnode

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/featurelevel"
)

// Commit is one change to the replicated state. All sentinels receive commits in the same order.
type Commit struct {
	Index   uint64 // Raft log index; 0 before a cluster is formed
	Command failover.Command
	Result  failover.Result
	// State is set instead of Command when the whole state is replaced: after log replay at startup,
	// when a cluster forms, and when a lagging follower installs a snapshot. The receiver owns it.
	State *failover.Agreed
	// Replayed is true if State was committed before this process started, so no events should be
	// published for it.
	Replayed bool
}

// Member is a server of the Raft configuration.
type Member struct {
	ID    string // server id, "<myid>-<incarnation>"
	Addr  string // only a hint; the last announced address takes precedence
	Voter bool
}

// State is the Raft state machine around a failover.Agreed. It delivers no commits while it
// catches up, that is, during log replay at startup and while the members' states are merged at
// bootstrap. After Release is called it delivers every change.
type State struct {
	log     zerolog.Logger
	deliver func(Commit) // blocks while the commit queue is full
	notify  func()       // called when the membership changes or the cluster forms

	mu        sync.Mutex // guards agreed; not held during deliver
	agreed    *failover.Agreed
	applyLock chan struct{} // semaphore held while an entry is applied and delivered

	advanced      atomic.Pointer[chan struct{}] // closed and replaced when index advances
	released      atomic.Bool
	index         atomic.Uint64 // index of the last applied command or configuration
	formed        atomic.Bool   // agreed.Formed()
	decided       atomic.Bool   // at least one failover has been committed
	prompt        atomic.Bool   // some master needs a silent Raft leader replaced promptly
	promptChanged chan struct{}
	// level is the version of the Raft log format that members must support; see featurelevel.Current.
	level    atomic.Int64
	epochSum atomic.Uint64 // sum of all masters' config epochs; grows with every address change
	quorum   atomic.Int64  // highest quorum of any master
	masters  atomic.Int64

	history history
	// uncompacted is the index of an entry that older Vedette versions cannot apply, or 0.
	// A snapshot must cover it.
	uncompacted atomic.Uint64
}

// NewState returns an empty state. applied is the highest index that this server applied before a restart. deliver
// receives the commits, and notify is called when the membership changes or the cluster forms.
func NewState(log zerolog.Logger, applied uint64, deliver func(Commit), notify func()) *State {
	r := &State{log: log, deliver: deliver, notify: notify, agreed: &failover.Agreed{}, applyLock: make(chan struct{}, 1),
		promptChanged: make(chan struct{}, 1)}
	r.applyLock <- struct{}{}
	advanced := make(chan struct{})
	r.advanced.Store(&advanced)
	r.history.committed.Store(applied)
	return r
}

// advance sets the applied index and wakes the waiters.
func (r *State) advance(index uint64) {
	r.index.Store(index)
	advanced := make(chan struct{})
	close(*r.advanced.Swap(&advanced))
}

// Await blocks until index is applied locally or ctx is done.
func (r *State) Await(ctx context.Context, index uint64) {
	for {
		advanced := *r.advanced.Load()
		if r.index.Load() >= index {
			return
		}
		select {
		case <-advanced:
		case <-ctx.Done():
			return
		}
	}
}

// apply implements stateMachine. An undecodable entry is a deterministic no-op.
func (r *State) apply(index uint64, entry []byte) any {
	<-r.applyLock
	defer func() { r.applyLock <- struct{}{} }()
	c, err := failover.DecodeCommand(entry)
	if err != nil {
		r.log.Error().Err(err).Uint64("index", index).Msg("cannot decode a Raft log entry")
		r.advance(index)
		return failover.Result{Reason: failover.UnknownCommand, Text: err.Error()}
	}
	r.mu.Lock()
	replayLevel := featurelevel.ToReplay(r.agreed)
	result := r.agreed.Apply(index, c)
	r.history.record(r.agreed, false)
	if failover.CarriesOver(c.Body) || featurelevel.ToReplay(r.agreed) < replayLevel {
		r.uncompacted.Store(index)
		r.notify()
	}
	r.updateAtomics()
	r.mu.Unlock()
	if r.released.Load() {
		r.deliver(Commit{Index: index, Command: c, Result: result})
	}
	r.advance(index)
	return result
}

// updateAtomics refreshes the derived fields that are read without locking. The caller holds mu.
func (r *State) updateAtomics() {
	if now := r.agreed.Formed(); r.formed.Swap(now) != now {
		r.notify()
	}
	r.decided.Store(r.agreed.Decided > 0)
	var epochs uint64
	prompt := false
	for i := range r.agreed.Masters {
		epochs += r.agreed.Masters[i].ConfigEpoch
		prompt = prompt || r.agreed.Masters[i].NeedsPromptLeader()
	}
	if r.prompt.Swap(prompt) != prompt {
		signal(r.promptChanged)
	}
	r.level.Store(int64(featurelevel.Required(r.agreed)))
	r.quorum.Store(int64(HighestQuorum(r.agreed)))
	r.epochSum.Store(epochs)
	r.masters.Store(int64(len(r.agreed.Masters)))
}

// members implements stateMachine.
func (r *State) members(index uint64, _ []Member) {
	r.advance(index)
	r.notify()
}

// encode implements stateMachine.
func (r *State) encode() ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.agreed.Snapshot()
}

// decode implements stateMachine.
func (r *State) decode(state []byte) error {
	a, err := failover.ReadSnapshot(state)
	if err != nil {
		return err
	}
	<-r.applyLock
	defer func() { r.applyLock <- struct{}{} }()
	r.mu.Lock()
	r.agreed = a
	r.history.record(a, true)
	r.updateAtomics()
	r.mu.Unlock()
	if r.released.Load() {
		r.deliver(Commit{Index: a.Index, State: a.Clone()})
	}
	r.advance(a.Index)
	return nil
}

// Release ends the catch-up phase, in which commits are withheld from the sentinel's event loop. It
// delivers the whole state and enables the delivery of all later commits.
func (r *State) Release(replayed bool) {
	<-r.applyLock
	defer func() { r.applyLock <- struct{}{} }()
	if r.released.Load() {
		return
	}
	a := r.Clone()
	r.released.Store(true)
	r.deliver(Commit{Index: a.Index, State: a, Replayed: replayed})
}

// Clone returns a copy of the state.
func (r *State) Clone() *failover.Agreed {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.agreed.Clone()
}

// HighestQuorum returns the highest quorum of any monitored master, or 0 if there are none.
func HighestQuorum(a *failover.Agreed) int {
	n := 0
	for i := range a.Masters {
		n = max(n, a.Masters[i].Settings.Quorum)
	}
	return n
}

// ClaimedBefore reports whether a sentinel is already running a failover of the named master and has
// not yet switched masters. It returns false if id is a retried proposal, which must receive its
// original result.
func (r *State) ClaimedBefore(name, id string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.agreed.Master(name)
	return m != nil && m.Claim != nil && m.Claim.Step != failover.StepSwitched &&
		!slices.ContainsFunc(r.agreed.Answers, func(a failover.Answered) bool { return a.ID == id })
}

// Released reports whether the state has caught up; see [State.Release].
func (r *State) Released() bool { return r.released.Load() }

// Index returns the index of the last applied command or configuration.
func (r *State) Index() uint64 { return r.index.Load() }

// Formed reports whether the cluster's initial state has been applied.
func (r *State) Formed() bool { return r.formed.Load() }

// Decided reports whether a failover has been committed.
func (r *State) Decided() bool { return r.decided.Load() }

// Level returns the feature level that members must support.
func (r *State) Level() int { return int(r.level.Load()) }

// EpochSum returns a number that grows with every change of a master's address.
func (r *State) EpochSum() uint64 { return r.epochSum.Load() }

// Quorum returns the highest quorum of any master.
func (r *State) Quorum() int { return int(r.quorum.Load()) }

// Masters returns the number of masters.
func (r *State) Masters() int { return int(r.masters.Load()) }

// Uncompacted returns the index of an entry that older versions cannot apply and no snapshot covers, or 0.
func (r *State) Uncompacted() uint64 { return r.uncompacted.Load() }

// MarkCompacted records that a snapshot covers index, an earlier result of Uncompacted.
func (r *State) MarkCompacted(index uint64) { r.uncompacted.CompareAndSwap(index, 0) }

// HasMaster reports whether the named master is monitored.
func (r *State) HasMaster(name string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.agreed.Master(name) != nil
}
