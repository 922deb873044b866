package quorum

import (
	"errors"
	"fmt"

	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// leave leaves the cluster and takes a new server ID. The state is kept for the next cluster.
func (l *lifecycle) leave(reason membership.Reason) error {
	if !l.local.Lock() {
		return nil
	}
	defer l.local.Unlock()
	l.log.Warn().Str("cluster", l.local.Meta().Cluster).Str("why", string(reason)).Msg("this sentinel is leaving its sentinel cluster")
	if err := l.depart(departure{reason: reason}); err != nil {
		// The sentinel has only partly left its cluster. It finishes leaving at its next start.
		return fmt.Errorf("leave the sentinel cluster: %v", err)
	}
	return nil
}

// depart stops Raft and resets the store, either to no cluster or to a new single-member cluster. The
// caller holds the store lock.
func (l *lifecycle) depart(d departure) error {
	l.saver.saveLocked()
	if err := l.raft.close(); err != nil {
		return err
	}
	r, err := readRecovery(l.store, l.random)
	if err != nil || !r.Agreed.Formed() || !r.meta.Merged || d.reason == membership.Diverged {
		r = l.localRecovery()
	}
	d.peers = r.meta.Peers
	if err := r.depart(d); err != nil {
		return err
	}
	l.local.Reset(r.meta, r.local)
	l.peers.LeftCluster()
	l.reconfigurer.forgetJoinReplies()
	l.raft.deliver(Commit{State: r.local.Clone()})
	l.peers.ScheduleHandshakes()
	signal(l.changed)
	return nil
}

// localRecovery builds a Recovery from the local copy of the state, for when the Raft log is unusable.
func (l *lifecycle) localRecovery() *Recovery {
	r := &Recovery{stores: l.store, meta: l.local.Meta(), random: l.random, Agreed: l.local.State().Clone()}
	r.dropClaims()
	return r
}

var errCloned = errors.New("this host is a clone: another sentinel has the same myid and Raft log")

// checkStoreUsable returns an error if the Raft log must no longer be used.
func (l *lifecycle) checkStoreUsable() error {
	if l.peers.TakeCloneNotice() {
		return errCloned
	}
	return l.store.DataLossError()
}

// replaceStore replaces a Raft store that may have lost data or was cloned from another sentinel.
func (l *lifecycle) replaceStore(reason error) error {
	if !l.local.Lock() {
		return nil
	}
	defer l.local.Unlock()
	if l.store.Lost() != nil {
		l.saver.saveLocked() // the state in memory is intact, and every other sentinel may have lost its store too
	}
	if err := l.raft.close(); err != nil {
		return err
	}
	if err := l.store.Recreate(); err != nil {
		return err
	}
	if err := l.discardLog(reason); err != nil {
		l.store.Writes.RecordLoss(reason) // the new store is still empty, so the next tick must start over
		return err
	}
	l.store.Writes.ClearErrors()
	l.peers.ScheduleHandshakes()
	signal(l.changed)
	return nil
}

// discardLog drops the Raft log but keeps the last known state, so that the sentinel rejoins as a new
// member. The caller holds the store lock.
func (l *lifecycle) discardLog(reason error) error {
	l.log.Error().Err(reason).Msg("the Raft log is unusable: this sentinel is leaving its cluster and will rejoin")
	r := l.localRecovery()
	if err := r.depart(departure{peers: r.meta.Peers}); err != nil {
		return err
	}
	l.local.Reset(r.meta, r.local)
	l.raft.deliver(Commit{State: r.local.Clone()})
	return nil
}
