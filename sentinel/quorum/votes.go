package quorum

import (
	"context"
	"errors"
	"maps"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

var errVoteSuperseded = errors.New("a later vote is already saved")

// Votes returns the saved votes, by master name. The caller must not modify them.
func (q *Quorum) Votes() map[string]failover.Vote { return q.local.Meta().Votes }

// SaveVote returns nil once a vote in an election for the named master is durable, together with the list of
// Redis Sentinels. It fails if a later vote has overtaken it.
func (q *Quorum) SaveVote(ctx context.Context, master string, vote failover.Vote) error {
	ctx, cancel := q.raft.proposalContext(ctx)
	defer cancel()
	if err := q.local.LockContext(ctx); err != nil {
		return err
	}
	defer q.local.Unlock()
	switch saved := q.Votes()[master]; {
	case saved == vote:
		return nil
	case saved.Epoch > vote.Epoch, saved.RedisEpoch > vote.RedisEpoch:
		return errVoteSuperseded
	}
	return q.local.Update(func(m *raftstore.Meta) error {
		votes := map[string]failover.Vote{}
		maps.Copy(votes, m.Votes)
		votes[master] = vote
		m.Votes, m.RedisSentinels = votes, q.peers.RedisSentinels()
		return nil
	})
}

// ForgetAbsentRedisSentinels forgets the Redis Sentinels that have not replied recently, for SENTINEL RESET.
func (q *Quorum) ForgetAbsentRedisSentinels() { q.peers.ForgetAbsentRedisSentinels() }

// saveRedisSentinels persists the list of Redis Sentinels if it has changed, so that a sentinel that restarts while
// they are unreachable still counts them.
func (l *lifecycle) saveRedisSentinels() {
	current := l.peers.RedisSentinels()
	if maps.Equal(current, l.local.Meta().RedisSentinels) || !l.local.Lock() {
		return
	}
	defer l.local.Unlock()
	// The next tick retries, and the event loop reports faults of the Raft store.
	_ = l.local.Update(func(m *raftstore.Meta) error { m.RedisSentinels = current; return nil })
}
