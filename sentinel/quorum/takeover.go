package quorum

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

// When most sentinels of a cluster are lost for good, those that are left cannot know it: they
// may be cut off and go on deciding. An operator does, and says so by a command. The
// sentinel that is told founds a cluster of its own, which stands in for the old one: what
// is left of that, and what comes back of it, gives way and joins (see [membership.Superseded]).

// errTrouble refuses a takeover by a sentinel that could not remember it.
var errTrouble = errors.New("this sentinel cannot write its store")

// Await returns when the cluster can decide, as far as we can see, or ctx has ended.
func (q *Quorum) Await(ctx context.Context) bool {
	look := time.NewTicker(awaitPoll)
	defer look.Stop()
	for {
		if st := q.Status(); st.Formed && st.Leader != "" {
			return true
		}
		select {
		case <-look.C:
		case <-ctx.Done():
			return false
		}
	}
}

// awaitPoll is how often Await looks.
const awaitPoll = 20 * time.Millisecond

// TakeOver makes this sentinel go on alone, until others join it, with all it knows. If its
// cluster has a leader and may decide, nothing is done. It returns before the new cluster can decide: see
// [Quorum.Await].
func (q *Quorum) TakeOver(ctx context.Context) error {
	answer := make(chan error, 1)
	select {
	case q.takeovers <- answer:
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-q.done:
		return ErrStopping
	}
	select {
	case err := <-answer:
		return err
	case <-q.done:
		return ErrStopping
	}
}

// takeOver does it, on the loop of the quorum. An error ends that: the store is half-way.
func (q *Quorum) takeOver(answer chan error) error {
	st := q.Status()
	switch {
	case st.Leader != "" && q.readMeta().Ready:
		answer <- nil
		return nil
	case st.Store.Kind != "":
		answer <- errTrouble
		return nil
	case !q.lock():
		answer <- ErrStopping
		return nil
	}
	defer q.unlock()
	q.log.Warn().Str("cluster", st.Cluster).Msg("an operator told this sentinel to go on without the others")
	err := q.goAlone()
	answer <- err
	if errors.Is(err, errChanged) {
		return nil
	}
	return err
}

// goAlone founds a cluster of which we are the only member. The caller has the turn.
func (q *Quorum) goAlone() error {
	q.rememberSilent()
	q.forgetSilent()
	seen := q.clustersSeen()
	if own := q.readMeta().Cluster; own != "" {
		if err := q.depart(departure{alone: true, lost: append(seen, own)}); err != nil {
			return err
		}
		return q.openNode()
	}
	return q.found(1, func(m *storeMeta) error {
		m.Supersedes = lineage(m.Supersedes, seen...)
		return nil
	})
}

// forgetSilent drops the sentinels that do not answer.
func (q *Quorum) forgetSilent() {
	q.mu.Lock()
	defer q.mu.Unlock()
	maps.DeleteFunc(q.peers, func(_ string, p *peer) bool { return !q.fresh(p) && p.kind != PeerForeign })
	signal(q.changed)
}

// clustersSeen are the clusters of the sentinels that respond, and that a takeover replaces.
func (q *Quorum) clustersSeen() (ids []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range q.peers {
		if q.fresh(p) && p.greeting.Cluster != "" && (q.node == nil || q.sameSetLocked(p)) {
			ids = append(ids, p.greeting.Cluster)
		}
	}
	slices.Sort(ids)
	return ids
}

// vacantFor is how long the addresses of lost sentinels are greeted after a takeover. Their replacements
// hear no hellos if their files name a dead master.
const vacantFor = 10 * time.Minute

// vacancies are those addresses.
type vacancies struct {
	addrs       []string
	next, until time.Time
}

func (q *Quorum) rememberSilent() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.vacant = vacancies{until: time.Now().Add(vacantFor)}
	for _, p := range q.peers {
		if !q.responds(p) && p.kind != PeerForeign && p.addr != "" {
			q.vacant.addrs = append(q.vacant.addrs, p.addr)
		}
	}
}

// greetVacant greets them if that is due.
func (q *Quorum) greetVacant(ctx context.Context) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if now.After(q.vacant.until) || now.Before(q.vacant.next) || q.closed {
		return
	}
	q.vacant.next = now.Add(q.cfg.HelloPeriod)
	for _, addr := range q.vacant.addrs {
		q.tasks.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, greetTimeout)
			defer cancel()
			if g, err := q.sayHello(ctx, addr); err == nil {
				q.hears(g, true)
			}
		})
	}
}
