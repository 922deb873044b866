package quorum

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// leave leaves the cluster and takes a new server ID. The state is kept for the next cluster.
func (q *Quorum) leave(reason membership.Reason) error {
	if !q.lockStore() {
		return nil
	}
	defer q.unlockStore()
	q.log.Warn().Str("cluster", q.readMeta().Cluster).Str("why", string(reason)).Msg("this sentinel is leaving its sentinel cluster")
	if err := q.depart(departure{reason: reason}); err != nil {
		// The sentinel has only partly left its cluster. It finishes leaving at its next start.
		return fmt.Errorf("leave the sentinel cluster: %v", err)
	}
	return nil
}

// depart stops Raft and resets the store, either to no cluster or to a new single-member cluster. The
// caller holds storeLock.
func (q *Quorum) depart(d departure) error {
	q.saveLocalStateLocked()
	if err := q.closeNode(); err != nil {
		return err
	}
	r, err := readRecovery(q.cfg.Store, q.cfg.Random)
	if err != nil || !r.Agreed.Formed() || !r.meta.Merged || d.reason == membership.Diverged {
		r = q.localRecovery()
	}
	d.peers = r.meta.Peers
	if err := r.depart(d); err != nil {
		return err
	}
	q.mu.Lock()
	q.meta, q.local, q.probationEnd = r.meta, r.local, time.Time{}
	q.lastLeader, q.leaderChangedAt, q.joined, q.savedState = "", time.Now(), nil, nil
	q.mu.Unlock()
	q.deliverCommit(Commit{State: r.local.Clone()})
	q.scheduleHandshakes()
	signal(q.changed)
	return nil
}

// localRecovery builds a Recovery from the local copy of the state, for when the Raft log is unusable.
func (q *Quorum) localRecovery() *Recovery {
	r := &Recovery{stores: q.cfg.Store, meta: q.readMeta(), random: q.cfg.Random, Agreed: q.localState().Clone()}
	r.dropClaims()
	return r
}
