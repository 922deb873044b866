package quorum

import (
	"fmt"
	"slices"
	"time"
)

// How a sentinel gives its cluster up. It does so only where that cannot decide anything
// any more, or never did, or where another cluster stands in for it:
//
//   - a founder that is still alone, and a member without a vote whose founder says it has
//     left: nothing was decided without them;
//   - the founder of a cluster that was never complete, if nothing can have been decided there
//     without it, see [Store.indispensable];
//   - a member of a cluster most of whose voters are provably gone, see [Quorum.replaced];
//   - a member that hears of a cluster which an operator had take over, or which was formed
//     by what was left of ours.
//
// A sentinel that merely hears nothing stays a member: the others may well go on deciding.

// membership is how a sentinel stands with its cluster.
type membership struct {
	Cluster string
	Founder string // myid
	Ready   bool   // the cluster may decide
	Decided bool   // it has decided a failover
	Voting  bool   // we have a vote
	Voters  int    // of the cluster, ours included, as far as our log tells
	Others  int    // voters who are neither we nor the founder
}

// yieldsTo reports that the cluster must be given up because another sentinel, which
// says g of itself, is outside it.
func (m membership) yieldsTo(g greeting) bool {
	if g.Cluster == m.Cluster {
		return false
	}
	if m.Voting {
		return m.Voters == 1 && !m.Decided && g.Cluster != "" && m.outrankedBy(g)
	}
	// A founder leaves while it has the only vote, so there is nobody left.
	return g.ID == m.Founder && (!m.Ready || m.Others == 0)
}

// outrankedBy reports that our cluster, with a single voter, gives way to that of g. If either
// of the two could, this is true on one side only.
func (m membership) outrankedBy(g greeting) bool {
	switch {
	case g.Voters > 1 || g.Decided:
		return true
	case g.Voters < 1:
		return false
	case g.Ready != m.Ready:
		return g.Ready
	}
	return g.Cluster < m.Cluster
}

// hopeless reports that a cluster can never decide anything again: without those that are
// gone for good its voters are no majority.
func hopeless(voters, gone int) bool { return voters > 0 && voters-gone < voters/2+1 }

// leaderlessFor is how long a cluster has no leader before it is looked whether it can have
// one again: several elections.
const leaderlessFor = 3 * time.Second

// whyLeave says why our cluster must be given up, "" if it is not.
func (q *Quorum) whyLeave(node *raftNode, state *agreedReplica) string {
	meta, members := q.readMeta(), node.configuration()
	m := membership{Cluster: meta.Cluster, Founder: meta.Founder, Ready: meta.Ready, Decided: state.decided.Load()}
	for _, v := range members {
		switch {
		case !v.Voter:
			continue
		case v.ID == meta.serverID():
			m.Voting = true
		case myIDOf(v.ID) != meta.Founder:
			m.Others++
		}
		m.Voters++
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	for _, p := range q.peers {
		switch {
		case !q.fresh(p), slices.Contains(meta.Supersedes, p.greeting.Cluster):
		case p.tenant != (tenant{}): // gone: as forming passes it by, it would found a cluster again at once
		case slices.Contains(p.greeting.Supersedes, meta.Cluster) && (p.greeting.Ready || q.led == ""):
			return leaveSuperseded
		case p.id == meta.Founder && time.Since(q.entered) < greetTimeout: // it may have said so before it founded ours
		case m.yieldsTo(p.greeting):
			return leaveForAnother
		}
	}
	if q.led != "" || time.Since(later(q.ledSince, q.started)) <= leaderlessFor {
		return ""
	}
	if len(members) == 0 && !meta.founded() && !meta.Ready && q.founderGone(meta) {
		return leaveUnheard
	}
	if hopeless(m.Voters, q.goneLocked(members)) {
		return leaveHopeless
	}
	if !meta.Ready && m.Voters < meta.Need && q.cfg.Store.indispensable(meta.serverID()) {
		return leaveIncomplete
	}
	return ""
}

// Why a cluster is given up.
const (
	leaveForAnother = "another cluster has more to say"
	leaveSuperseded = "another cluster has taken over from it"
	leaveHopeless   = "most of its sentinels have lost their stores"
	leaveIncomplete = "it was never complete, and the sentinel that had joined is away"
	leaveUnheard    = "it asked us to join and was never heard of again" // so we have never voted
)

// goneLocked is how many voters are gone for good. The caller holds mu.
func (q *Quorum) goneLocked(members []member) (gone int) {
	for _, m := range members {
		if m.Voter && m.ID != q.meta.serverID() && q.absence(m, members).Replaced {
			gone++
		}
	}
	return gone
}

// leave makes us unformed again, as a new incarnation with all we knew.
func (q *Quorum) leave(why string) error {
	if !q.lock() {
		return nil
	}
	defer q.unlock()
	if why == leaveIncomplete {
		// The other one may be back and have had our vote since we looked.
		if err := q.closeNode(); err != nil {
			return err
		}
		if !q.cfg.Store.indispensable(q.readMeta().serverID()) {
			return q.openNode() // it has as long as at first to elect a leader
		}
	}
	q.log.Warn().Str("cluster", q.readMeta().Cluster).Str("why", why).Msg("this sentinel leaves its cluster")
	if err := q.depart(departure{inherits: why == leaveHopeless}); err != nil {
		return fmt.Errorf("leave a cluster: %v", err) // half-way: a new start goes on there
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
	if err != nil {
		return err
	}
	if d.peers = r.meta.Peers; !r.Agreed.Formed() {
		r.Agreed = q.localState().Clone()
	}
	if err := r.depart(d); err != nil {
		return err
	}
	q.mu.Lock()
	q.meta, q.local = r.meta, r.local
	q.led, q.ledSince, q.joined, q.copied = "", time.Now(), nil, nil
	q.mu.Unlock()
	q.hand(Commit{State: r.local.Clone()})
	q.greetAll()
	signal(q.changed)
	return nil
}

// founderGone reports that the founder of our cluster has lost its store, or does not answer.
// The caller holds mu.
func (q *Quorum) founderGone(meta *storeMeta) bool {
	p := q.peers[meta.Founder]
	return p == nil || p.tenant != (tenant{}) || !p.lost.IsZero()
}
