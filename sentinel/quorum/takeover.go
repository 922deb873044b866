package quorum

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"
)

// Surviving sentinels cannot distinguish the permanent loss of a majority from a partition behind which
// that majority still commits. An operator resolves this with a takeover. The chosen sentinel
// bootstraps a new cluster that supersedes the old one, and all remaining or returning members join it
// (see [membership.Superseded]).

// errStoreFault is returned by [Quorum.TakeOver] if this sentinel cannot persist the new cluster.
var errStoreFault = errors.New("this sentinel cannot write its store")

// Await blocks until the cluster is formed and has a Raft leader. It returns false if ctx is done
// first.
func (q *Quorum) Await(ctx context.Context) bool {
	ticker := time.NewTicker(awaitPollInterval)
	defer ticker.Stop()
	for {
		if st := q.Status(); st.Formed && st.Leader != "" {
			return true
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return false
		}
	}
}

const awaitPollInterval = 20 * time.Millisecond

// TakeOver bootstraps a new single-member cluster from this sentinel's state, which other sentinels
// then join. It is a no-op if the current cluster is ready and has a leader. It returns before the new
// cluster is operational; see [Quorum.Await].
func (q *Quorum) TakeOver(ctx context.Context) error {
	result := make(chan error, 1)
	select {
	case q.takeovers <- result:
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-q.done:
		return ErrStopping
	}
	select {
	case err := <-result:
		return err
	case <-q.done:
		return ErrStopping
	}
}

// takeOver executes TakeOver on the membership loop. A returned error stops the loop, because the store
// is only partially updated.
func (q *Quorum) takeOver(result chan error) error {
	st := q.Status()
	switch {
	case st.Leader != "" && q.readMeta().Ready:
		result <- nil
		return nil
	case st.Store.Kind != "":
		result <- errStoreFault
		return nil
	case !q.lockStore():
		result <- ErrStopping
		return nil
	}
	defer q.unlockStore()
	q.log.Warn().Str("cluster", st.Cluster).Msg("operator takeover: this sentinel continues without the other members")
	err := q.forceNewCluster()
	result <- err
	if errors.Is(err, errStateChanged) {
		return nil
	}
	return err
}

// forceNewCluster bootstraps a cluster with this sentinel as its only member. The caller holds
// storeLock.
func (q *Quorum) forceNewCluster() error {
	q.recordLostPeers()
	q.forgetUnresponsive()
	seen := q.clustersSeen()
	if own := q.readMeta().Cluster; own != "" {
		if err := q.depart(departure{alone: true, lost: append(seen, own)}); err != nil {
			return err
		}
		return q.openNode()
	}
	return q.createCluster(1, func(m *storeMeta) error {
		m.Supersedes = appendSuperseded(m.Supersedes, seen...)
		return nil
	})
}

// forgetUnresponsive forgets the peers that have not replied recently, except Redis Sentinels.
func (q *Quorum) forgetUnresponsive() {
	q.mu.Lock()
	defer q.mu.Unlock()
	maps.DeleteFunc(q.peers, func(_ string, p *peer) bool { return !q.repliedRecently(p) && p.kind != PeerForeign })
	signal(q.changed)
}

// clustersSeen returns the IDs of the sentinel clusters that responsive peers belong to. A new cluster
// forced by [Quorum.TakeOver] replaces those clusters.
func (q *Quorum) clustersSeen() (ids []string) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range q.peers {
		if q.repliedRecently(p) && p.handshake.Cluster != "" && (q.node == nil || q.monitorsSameMastersLocked(p)) {
			ids = append(ids, p.handshake.Cluster)
		}
	}
	slices.Sort(ids)
	return ids
}

// lostPeerProbeDuration is how long the addresses of lost sentinels are probed after an operator forces
// a new cluster (see [Quorum.TakeOver]). Probing finds replacement sentinels at those addresses, which
// receive no hello messages if their config files name a dead master.
const lostPeerProbeDuration = 10 * time.Minute

// lostPeers holds the addresses of the sentinels that were unresponsive when an operator forced a new
// cluster, and the schedule for probing them.
type lostPeers struct {
	addrs       []string
	next, until time.Time
}

func (q *Quorum) recordLostPeers() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.lostPeers = lostPeers{until: time.Now().Add(lostPeerProbeDuration)}
	for _, p := range q.peers {
		if !q.responds(p) && p.kind != PeerForeign && p.addr != "" {
			q.lostPeers.addrs = append(q.lostPeers.addrs, p.addr)
		}
	}
}

// probeLostPeers sends handshakes to the addresses of lost sentinels, once per hello period.
func (q *Quorum) probeLostPeers(ctx context.Context) {
	q.mu.Lock()
	defer q.mu.Unlock()
	now := time.Now()
	if now.After(q.lostPeers.until) || now.Before(q.lostPeers.next) || q.closed {
		return
	}
	q.lostPeers.next = now.Add(q.cfg.HelloPeriod)
	for _, addr := range q.lostPeers.addrs {
		q.tasks.Go(func() {
			ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
			defer cancel()
			if g, err := q.exchangeHandshake(ctx, addr); err == nil {
				q.applyHandshake(g, true)
			}
		})
	}
}
