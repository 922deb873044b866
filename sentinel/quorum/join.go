package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// Times of growing a cluster.
const (
	joinTimeout = 2 * time.Second
	// catchUpTimeout is how long a new member may take to apply the log before it
	// is left as a non-voter until the next look.
	catchUpTimeout = 2 * time.Second
	// catchUpLook is the pause before it is asked again, which doubles up to catchUpLookMost.
	catchUpLook     = time.Millisecond
	catchUpLookMost = 20 * time.Millisecond
)

// resume opens what the store says we are a member of.
func (q *Quorum) resume() error {
	if q.readMeta().Cluster == "" {
		return nil
	}
	if !q.lock() {
		return ErrStopping
	}
	defer q.unlock()
	if node, _ := q.cluster(); node != nil {
		return nil // a leader was quick to take us in: the port may be open before Run
	}
	if err := q.cfg.Store.intact(); err != nil {
		return q.startAnew(err)
	}
	return q.openNode()
}

// unusable is why our log must not be used any more, nil if it may.
func (q *Quorum) unusable() error {
	if q.toldCopy() {
		return errCopy
	}
	return q.cfg.Store.distrust()
}

// renewStore replaces a file that the disk may have lost parts of, or that another sentinel has, too.
func (q *Quorum) renewStore(why error) error {
	if !q.lock() {
		return nil
	}
	defer q.unlock()
	if err := q.closeNode(); err != nil {
		return err
	}
	if err := q.cfg.Store.renew(); err != nil {
		return err
	}
	if err := q.startAnew(why); err != nil {
		return err
	}
	q.cfg.Store.writes.renewed()
	q.greetAll()
	signal(q.changed)
	return nil
}

// startAnew makes us a sentinel that lost its log, but not what it knew last: the others take
// it in again. The caller has the turn.
func (q *Quorum) startAnew(why error) error {
	q.log.Error().Err(why).Msg("the log of this sentinel cannot be used: it leaves its cluster and joins again")
	r := q.localRecovery()
	if err := r.depart(departure{peers: r.meta.Peers}); err != nil {
		return err
	}
	q.mu.Lock()
	q.meta, q.local = r.meta, r.local
	q.mu.Unlock()
	q.hand(Commit{State: r.local.Clone()})
	return nil
}

// openNode starts Raft on our store. The caller has the turn.
func (q *Quorum) openNode() error {
	meta := q.readMeta()
	catchUp, err := q.cfg.Store.lastCommand(math.MaxUint64)
	if err != nil {
		return err
	}
	state := newAgreedReplica(q.log, q.hand, func() { signal(q.wake) })
	if applied, err := failover.ReadSnapshot(meta.Local); err == nil {
		state.history.committed.Store(applied.Index)
	}
	node, err := openRaft(raftParts{
		id: meta.serverID(), addr: q.cfg.Announce, stores: q.cfg.Store, state: state, timing: q.timing(),
		stream: newPeerStream(q.connect), addrOf: q.addrOf, led: func() { signal(q.wake); signal(q.changed) }, missed: q.missed, log: q.log,
	})
	if err != nil {
		return err
	}
	if meta.founded() && node.lastIndex() == 0 {
		if err := node.bootstrap(); err != nil {
			return errors.Join(fmt.Errorf("bootstrap the cluster: %w", err), node.close())
		}
	}
	if node.alone() {
		node.look() // there is nobody whose heartbeat it could wait for
	}
	q.mu.Lock()
	q.node, q.state, q.catchUp = node, state, catchUp
	q.opened, q.ledSince = time.Now(), time.Now() // there can be no leader earlier
	q.meetMembers(node)
	q.mu.Unlock()
	return nil
}

// meetMembers learns from the log where the other members are, as far as nothing newer is known:
// a sentinel that died just after it had joined noted nothing else, and may have moved since, so
// that only it can find them. The caller holds mu.
func (q *Quorum) meetMembers(node *raftNode) {
	for _, m := range node.others() {
		if p := q.peerLocked(myIDOf(m.ID)); p != nil && p.addr == "" {
			p.addr = m.Addr
		}
	}
}

// closeNode stops Raft, if it runs.
func (q *Quorum) closeNode() error {
	q.mu.Lock()
	node := q.node
	q.node, q.state = nil, nil
	q.mu.Unlock()
	if node == nil {
		return nil
	}
	return node.close()
}

// bootstrap founds a cluster of which we are the only voter, for now.
func (q *Quorum) bootstrap(step membership.BootstrapStep) error {
	if !q.lock() {
		return nil
	}
	defer q.unlock()
	inherited := q.inherited(step.Promise)
	q.mu.Lock()
	q.probation = time.Now().Add(3 * q.cfg.HelloPeriod)
	q.mu.Unlock()
	return q.found(step.Need, func(m *storeMeta) error {
		if m.Promise != step.Promise && m.Promise != (membership.Promise{}) {
			return errChanged
		}
		m.Promise, m.Round, m.Supersedes = step.Promise, step.Round, lineage(m.Supersedes, inherited...)
		return nil
	})
}

// found founds a cluster that may decide when it has need voters. The caller has the turn.
func (q *Quorum) found(need int, also func(m *storeMeta) error) error {
	err := q.change(func(m *storeMeta) error {
		if m.Cluster != "" {
			return errChanged
		}
		m.Cluster, m.Key = q.random(20), []byte(q.random(32))
		m.Founder, m.Joined, m.Need, m.Ready, m.Merged = m.MyID, false, need, false, false
		return also(m)
	})
	if err != nil {
		return err
	}
	q.log.Info().Str("cluster", q.readMeta().Cluster).Int("need", need).Msg("this sentinel starts a cluster")
	defer q.greetAll()
	return q.openNode()
}

// inherited are the clusters that an operator declared lost on the sentinels that promised to join us.
func (q *Quorum) inherited(own membership.Promise) (clusters []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(q.peers)) {
		if p := q.peers[id]; q.fresh(p) && p.greeting.Promise == own {
			clusters = append(clusters, p.greeting.Supersedes...)
		}
	}
	return clusters
}

// join takes us into a cluster whose leader asks.
func (q *Quorum) join(_ context.Context, b []byte) ([]byte, error) {
	var r joinRequest
	if len(b) > greetingMaxBytes {
		return nil, errBadGreeting
	}
	if err := json.Unmarshal(b, &r); err != nil {
		return nil, fmt.Errorf("%w: %w", errBadGreeting, err)
	}
	if r.Cluster == "" || len(r.Cluster) > 128 || len(r.Key) < 32 || len(r.Key) > 128 || r.Need < 1 || !IsSentinelID(r.Founder) {
		return nil, errBadGreeting
	}
	if !q.lock() {
		return nil, ErrStopping
	}
	defer q.unlock()
	if err := q.enterCluster(r); err != nil {
		return nil, err
	}
	answer := answerWith(q.localState())
	answer.Greeting = q.greeting()
	return json.Marshal(answer)
}

// enterCluster makes us a member, once. The caller has the turn.
func (q *Quorum) enterCluster(r joinRequest) error {
	err := q.change(func(m *storeMeta) error {
		switch {
		case r.Server != m.serverID():
			return errors.New("not the sentinel this was meant for")
		case m.Cluster == r.Cluster:
			return errChanged
		case m.Cluster != "":
			return errors.New("a member of another cluster already")
		}
		m.Cluster, m.Key, m.Founder, m.Need, m.Ready = r.Cluster, r.Key, r.Founder, r.Need, r.Ready
		m.Joined, m.Merged, m.Supersedes = true, false, lineage(nil, r.Supersedes...)
		return nil
	})
	if errors.Is(err, errChanged) {
		return nil
	}
	if err != nil {
		return err
	}
	q.log.Info().Str("cluster", r.Cluster).Str("founder", r.Founder).Msg("this sentinel joins a cluster")
	if err := q.openNode(); err != nil {
		return err
	}
	q.greetAll() // we know them from before they had this cluster
	return nil
}

// tend does the periodic work of a member of a cluster.
func (q *Quorum) tend(ctx context.Context, node *raftNode, state *agreedReplica) error {
	q.logLeader(node)
	q.warnLeaderless(node)
	if err := q.noteReady(node); err != nil {
		return err
	}
	q.dropRemoved(node)
	steps := membership.Decide(q.view(node, state))
	if len(steps) > 0 && steps[0].Action == membership.Leave {
		return q.leave(steps[0].Reason)
	}
	q.warnOfRivals()
	if err := q.settleKeys(node); err != nil {
		return err
	}
	meta := q.readMeta()
	if meta.Merged && !state.released.Load() {
		q.releaseReplayed(node, state)
	}
	todo := q.duties(node, state, meta, len(steps) > 0)
	if len(todo) > 0 {
		q.work(ctx, todo)
	}
	return nil
}

// noteReady remembers for good that our cluster may decide.
func (q *Quorum) noteReady(node *raftNode) error {
	if m := q.readMeta(); m.Ready || node.voters() < m.Need {
		return nil
	}
	if !q.lock() {
		return nil
	}
	defer q.unlock()
	err := q.change(func(m *storeMeta) error { m.Ready = true; return nil })
	if err == nil {
		q.log.Info().Str("cluster", q.readMeta().Cluster).Int("voters", node.voters()).
			Msg("the cluster of sentinels is formed")
		q.greetAll()
	}
	return err
}

// logLeader says who leads when that changes.
func (q *Quorum) logLeader(node *raftNode) {
	leader := myIDOf(node.leader())
	q.mu.Lock()
	changed := q.led != leader
	if q.led = leader; changed {
		q.ledSince = time.Now()
	}
	q.mu.Unlock()
	if changed {
		q.log.Info().Str("leader", leader).Uint64("term", node.term()).Msg("raft leader")
		q.greetAll()
		signal(q.changed)
	}
}

// warnAfter is how long there must have been no leader before the log says what to do about it.
const warnAfter = 10 * time.Second

// warnLeaderless logs, once each time the leader is lost, how to get a majority again.
func (q *Quorum) warnLeaderless(node *raftNode) {
	members := node.configuration()
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.led != "" {
		q.warned = false
		return
	}
	if q.warned || time.Since(later(q.ledSince, q.started)) < warnAfter {
		return
	}
	q.warned = true
	var away []string
	voters := 0
	for _, m := range members {
		if !m.Voter {
			continue
		}
		voters++
		if is := q.memberLocked(m, members, false); is.Replaced || is.Silent > 0 {
			away = append(away, q.addrOfLocked(m.ID, m.Addr))
		}
	}
	q.log.Error().Strs("away", away).Int("voters", voters).
		Msg("no majority of the sentinels: no master can be failed over. Start those that are away, or, " +
			"if most are lost for good, send SENTINEL FAILOVER <master> TAKEOVER to one that is left")
}

// releaseReplayed hands the state out once it holds what our log held when we started: none of that
// is news. The log is read anew each time, since a leader removes what never had a majority.
func (q *Quorum) releaseReplayed(node *raftNode, state *agreedReplica) {
	if node.leader() == "" {
		return
	}
	q.mu.Lock()
	written := q.catchUp
	q.mu.Unlock()
	last, err := q.cfg.Store.lastCommand(written) // it fails while entries are removed
	if err == nil && last <= max(state.index.Load(), node.snapshotIndex()) {
		state.release(true)
		signal(q.changed)
	}
}

// duties returns the work that takes calls to others or proposals, in the order in which to do it.
func (q *Quorum) duties(node *raftNode, state *agreedReplica, meta *storeMeta, reconfigure bool) (todo []func(context.Context) error) {
	if reconfigure {
		todo = append(todo, func(ctx context.Context) error { return q.reconfigure(ctx, node, state) })
	}
	if node.leading() && meta.Ready && !state.formed.Load() {
		todo = append(todo, q.proposeForm)
	}
	if meta.Ready && !meta.Merged && state.formed.Load() {
		todo = append(todo, func(ctx context.Context) error { return q.merge(ctx, state) })
	}
	if state.uncompacted.Load() > 0 {
		todo = append(todo, func(context.Context) error { return q.compact(node, state) })
	}
	return todo
}

// work does the duties on a goroutine, unless one is doing them already.
func (q *Quorum) work(ctx context.Context, todo []func(context.Context) error) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.busy || q.closed {
		q.pending = q.busy
		return
	}
	q.busy, q.pending = true, false
	q.tasks.Go(func() {
		for _, duty := range todo {
			if err := duty(ctx); err != nil && ctx.Err() == nil {
				q.log.Debug().Err(err).Msg("the members of the cluster cannot be updated")
			}
		}
		q.mu.Lock()
		defer q.mu.Unlock()
		q.busy = false
		if q.pending {
			signal(q.wake)
		}
	})
}

// enterBody puts a command of our own into the log.
func (q *Quorum) enterBody(ctx context.Context, b failover.Body) error {
	ctx, cancel := q.proposalContext(ctx)
	defer cancel()
	entry, err := failover.Command{ID: q.random(12), From: q.cfg.MyID, At: q.common(time.Now()), Body: b}.Encode()
	if err != nil {
		return err
	}
	if _, err = q.enter(ctx, entry); err != nil {
		return err
	}
	return context.Cause(ctx) // it may not be applied here yet
}
