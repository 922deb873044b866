package quorum

import (
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/sentinel/internal/membership"
)

// leave makes us a new incarnation outside any cluster. The state is kept for the next one.
func (q *Quorum) leave(why membership.Reason) error {
	if !q.lock() {
		return nil
	}
	defer q.unlock()
	q.log.Warn().Str("cluster", q.readMeta().Cluster).Str("why", string(why)).Msg("this sentinel leaves its cluster")
	if err := q.depart(departure{why: why}); err != nil {
		return fmt.Errorf("leave a cluster: %v", err) // half-way: the next start finishes it
	}
	return nil
}

// depart stops Raft and makes the store one of a sentinel that belongs to no cluster, or to
// one of its own. The caller has the turn.
func (q *Quorum) depart(d departure) error {
	q.keepLocalLocked()
	if err := q.closeNode(); err != nil {
		return err
	}
	r, err := readRecovery(q.cfg.Store, q.cfg.Random)
	if err != nil || !r.Agreed.Formed() || !r.meta.Merged || d.why == membership.Diverged {
		r = q.localRecovery()
	}
	d.peers = r.meta.Peers
	if err := r.depart(d); err != nil {
		return err
	}
	q.mu.Lock()
	q.meta, q.local, q.probation = r.meta, r.local, time.Time{}
	q.led, q.ledSince, q.joined, q.copied = "", time.Now(), nil, nil
	q.mu.Unlock()
	q.hand(Commit{State: r.local.Clone()})
	q.greetAll()
	signal(q.changed)
	return nil
}

// localRecovery is a Recovery from our copy of the state, for when the log is of no use.
func (q *Quorum) localRecovery() *Recovery {
	r := &Recovery{stores: q.cfg.Store, meta: q.readMeta(), random: q.cfg.Random, Agreed: q.localState().Clone()}
	r.dropClaims()
	return r
}
