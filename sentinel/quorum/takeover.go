package quorum

import (
	"context"
	"errors"
	"time"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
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
	case q.lifecycle.takeovers <- result:
	case <-ctx.Done():
		return context.Cause(ctx)
	case <-q.tasks.done:
		return ErrStopping
	}
	select {
	case err := <-result:
		return err
	case <-q.tasks.done:
		return ErrStopping
	}
}

// takeOver executes TakeOver on the membership loop. A returned error stops the loop, because the store
// is only partially updated.
func (l *lifecycle) takeOver(result chan error) error {
	st := l.raft.status()
	switch {
	case st.Leader != "" && l.local.Meta().Ready:
		result <- nil
		return nil
	case st.Store.Kind != "":
		result <- errStoreFault
		return nil
	case !l.local.Lock():
		result <- ErrStopping
		return nil
	}
	defer l.local.Unlock()
	l.log.Warn().Str("cluster", st.Cluster).Msg("operator takeover: this sentinel continues without the other members")
	err := l.forceNewCluster()
	result <- err
	if errors.Is(err, errStateChanged) {
		return nil
	}
	return err
}

// forceNewCluster bootstraps a cluster with this sentinel as its only member. The caller holds
// the store lock.
func (l *lifecycle) forceNewCluster() error {
	l.peers.RecordLostPeers()
	l.peers.ForgetUnresponsive()
	seen := l.peers.ClustersSeen()
	if own := l.local.Meta().Cluster; own != "" {
		if err := l.depart(departure{alone: true, lost: append(seen, own)}); err != nil {
			return err
		}
		return l.raft.open()
	}
	return l.createCluster(1, func(m *raftstore.Meta) error {
		m.Supersedes = raftstore.AppendSuperseded(m.Supersedes, seen...)
		return nil
	})
}
