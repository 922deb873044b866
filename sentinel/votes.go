package sentinel

import (
	"context"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// This file is the I/O of elections with Redis Sentinels. failover/votes.go makes the decisions.

// vote handles a request for this sentinel's vote. It returns the last vote once that is durable, or the zero Vote.
func (s *Sentinel) vote(ctx context.Context, request failover.VoteRequest) (failover.Vote, error) {
	var name string
	var vote failover.Vote
	if err := s.do(ctx, func(lp *loop) {
		request.At = time.Now()
		lp.step(request)
		name, vote = lp.m.Vote(request.Addr, request.Epoch)
	}); err != nil || name == "" {
		return failover.Vote{}, err
	}
	if err := s.quorum.SaveVote(ctx, name, vote); err != nil {
		s.log.Debug().Err(err).Str("master", name).Msg("cannot save a vote") // the event loop reports faults of the Raft store
		return failover.Vote{}, nil
	}
	return vote, nil
}

// askSupport requests a vote for this sentinel's Raft claim.
func (lp *loop) askSupport(a failover.AskSupport) {
	if a.To != lp.s.id {
		lp.sendTo(failover.Node{Sentinel: a.To}, a, []any{
			"SENTINEL", "IS-MASTER-DOWN-BY-ADDR", lp.m.Shown(a.Addr).Host, a.Addr.Port, a.Epoch, failover.RaftCandidate,
		})
		return
	}
	lp.s.background(lp.ctx, func(ctx context.Context) {
		vote, err := lp.s.vote(ctx, failover.VoteRequest{Addr: a.Addr, Epoch: a.Epoch, Candidate: failover.RaftCandidate})
		if err == nil {
			_ = lp.s.do(ctx, func(lp *loop) { lp.supportReplied(a, vote.Candidate, vote.Epoch) }) // fails only at shutdown
		}
	})
}

func (lp *loop) handleSupportReply(a failover.AskSupport, reply resp.Value) {
	if fields := reply.Array; len(fields) == 3 && fields[2].Int >= 0 {
		lp.supportReplied(a, fields[1].Text(), uint64(fields[2].Int))
	}
}

func (lp *loop) supportReplied(a failover.AskSupport, candidate string, epoch uint64) {
	lp.step(failover.SupportReply{At: time.Now(), Sent: a.Sent, From: a.To, Master: a.Master, Candidate: candidate, Epoch: epoch})
}

// restoreVotes passes the persisted votes to the state machine.
func (lp *loop) restoreVotes() {
	lp.step(failover.SavedVotes{At: time.Now(), Votes: lp.s.quorum.Votes(), Epoch: lp.s.opts.Config.Initial.Epoch})
}

// mastersOfOutsider returns the masters that a sentinel outside the Raft cluster is assumed to monitor before its
// first hello message. Redis Sentinels count every known sentinel toward their majority, so if there are any, these
// are the masters of its known-sentinel lines.
func (lp *loop) mastersOfOutsider(id string, peers []quorum.PeerInfo) []string {
	masters := []string{}
	if !slices.ContainsFunc(peers, func(p quorum.PeerInfo) bool { return p.Kind == quorum.PeerForeign }) {
		return masters
	}
	for _, known := range lp.unseenPeers {
		if known.ID == id {
			masters = append(masters, known.Masters...)
		}
	}
	return masters
}
