package quorum

import (
	"errors"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// The library has one fixed timeout for an election, which includes four sequential writes. This
// file adjusts it to the phase of the election and avoids split votes. It only moves timers, repeats
// requests and discards pre-votes, so it cannot affect safety.

// election is what the library's timeouts depend on.
type election struct {
	mu          sync.Mutex // guards what follows, and the library's ReloadableConfig
	leaderGone  bool       // the leader is silent, and a connection was closed
	checkLeader bool       // a follower is to check now whether its leader is overdue
	starting    int        // pre-votes granted just now: the candidate may be about to write
	outstanding int        // RequestVote calls without a result
	denied      bool       // a vote of term was denied
	term        uint64     // of our last campaign
	campaigns   int        // since a leader was last known
	roundTrip   time.Duration
	rivals      map[string]time.Time // when other candidates asked for our pre-vote, by server id
}

// timeout is how long the current phase of a campaign may take.
func (e *election) timeout(t timing) time.Duration {
	backoff := min(max(e.campaigns-1, 0), maxBackoff)
	switch {
	case e.starting > 0:
		return time.Hour // replaced as soon as the library returns from its writes
	case e.outstanding == 0:
		return t.election + 2*e.roundTrip.Truncate(candidateLead)
	case e.denied:
		return t.withDisk(electionTimeout << backoff)
	}
	return t.withDisk(voteTimeout << backoff)
}

// retime applies change and passes the resulting timeouts to the library. A candidate restarts its
// timer if the timeout differs.
func (t *raftTransport) retime(change func(e *election)) {
	e := &t.election
	e.mu.Lock()
	defer e.mu.Unlock()
	change(e)
	r := t.server.Load()
	if r == nil {
		return
	}
	heartbeat := t.timing.election
	if lease := t.timing.scaled(leaderLease); t.leading() {
		heartbeat = max(leadingTimeout, lease)
	} else if e.leaderGone {
		heartbeat = lease // the library's minimum
	}
	c := r.ReloadableConfig()
	c.ElectionTimeout = max(e.timeout(t.timing), heartbeat) + 1
	steps := []time.Duration{heartbeat}
	if e.checkLeader || r.State() == raft.Candidate {
		e.checkLeader, steps = false, []time.Duration{heartbeat + 1, heartbeat} // only a decrease wakes the library
	}
	for _, c.HeartbeatTimeout = range steps {
		if err := r.ReloadConfig(c); err != nil {
			panic("quorum: raft timing: " + err.Error())
		}
	}
}

// look makes a follower campaign now if its leader is overdue.
func (n *raftNode) look() { n.t.retime(func(e *election) { e.checkLeader = true }) }

// watchLeader calls led when the leader changes, and starts an election when it is overdue.
func (n *raftNode) watchLeader(led func()) {
	changed := make(chan raft.Observation, 1) // a pending one stands for those that are dropped
	o := raft.NewObserver(changed, false, func(o *raft.Observation) bool {
		if req, ok := o.Data.(raft.RequestPreVoteRequest); ok && req.Term > n.term() && n.leader() == "" {
			n.t.election.noteRival(string(req.ID))
		}
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	n.r.RegisterObserver(o)
	defer n.r.DeregisterObserver(o)
	check := time.NewTimer(silenceLimit)
	defer check.Stop()
	var hangUp time.Time
	for {
		select {
		case <-changed:
			n.leaderChanged()
			led()
			check.Reset(leaderLease) // LastContact is not set yet
			continue
		case <-n.r.LeaderCh():
			n.leaderChanged()
			led()
		case <-n.stream.hangUps:
			hangUp = time.Now()
			n.takeTurn()
			n.watching.Go(n.electEarly)
		case <-check.C:
		case <-n.giveUp:
			return
		}
		n.takeTurn()
		check.Reset(n.noticeSilence(hangUp))
	}
}

func (n *raftNode) leaderChanged() {
	n.t.retime(func(e *election) {
		if e.leaderGone = false; n.leader() != "" {
			e.campaigns, e.roundTrip, e.rivals = 0, 0, nil
		}
	})
}

// takeTurn finds our position among the voters other than the leader, ordered by id.
func (n *raftNode) takeTurn() {
	leader := n.leader()
	if leader == "" {
		return // too late to know which one is missing
	}
	turn := 0
	for _, m := range n.configuration() {
		turn += bit.Of(m.Voter && m.ID != leader && m.ID < n.id)
	}
	n.t.turn.Store(int64(turn))
}

// noticeSilence starts an election if the leader is overdue, and returns when to check again. If a
// peer closed a connection when the silence began, the leader's process has probably ended.
func (n *raftNode) noticeSilence(hangUp time.Time) time.Duration {
	if n.leader() == "" || n.r.State() != raft.Follower {
		return time.Minute // a new leader wakes watchLeader
	}
	contact, limit := n.r.LastContact(), n.t.timing.scaled(silenceLimit)
	gone := contact.Before(hangUp.Add(candidateLead))
	if gone {
		limit = n.t.timing.scaled(leaderLease)
	}
	if left := limit - time.Since(contact); left > 0 {
		return left
	}
	n.t.retime(func(e *election) { e.leaderGone, e.checkLeader = gone, true })
	return n.t.timing.scaled(leaderLease)
}

// RequestPreVote waits for our turn: followers that miss the leader at the same instant would split
// the vote. Those with slow disks go last. A denied request is repeated, since the peer may be about
// to miss the leader, too.
func (t *raftTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress,
	req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	slowness := min(t.timing.writes.latency(), electionTimeout/4).Truncate(electionTimeout / 4)
	time.Sleep(min(time.Duration(t.turn.Load())*candidateLead+slowness, electionTimeout/2))
	for pause := 2 * time.Millisecond; ; pause *= 2 {
		sent := time.Now()
		if err := t.NetworkTransport.RequestPreVote(id, to, req, resp); err != nil {
			return err
		}
		if resp.Granted {
			if resp.Granted = !t.rivalCampaigns(req); resp.Granted && t.campaigning(req.Term-1) {
				t.suspendTimeout(time.Since(sent))
			}
			return nil
		}
		if resp.Term > req.Term || pause > electionTimeout/4 || !t.campaigning(req.Term-1) {
			return nil
		}
		time.Sleep(pause)
	}
}

// suspendTimeout keeps the candidate's own writes, which follow the deciding pre-vote, from
// counting against its election timeout.
func (t *raftTransport) suspendTimeout(roundTrip time.Duration) {
	t.retime(func(e *election) { e.starting, e.roundTrip = e.starting+1, min(roundTrip, t.timing.scaled(rpcTimeout)) })
	time.AfterFunc(candidateLead, func() { t.retime(func(e *election) { e.starting-- }) })
	time.Sleep(time.Millisecond) // the library must see the timeout before the pre-vote
}

func (e *election) noteRival(id string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.rivals == nil {
		e.rivals = map[string]time.Time{}
	}
	e.rivals[id] = time.Now()
}

// rivalCampaigns reports whether a server that asked for our pre-vote has begun the term of req,
// or seems to be storing it. A pre-vote request for term 0 returns a server's term after its writes.
func (t *raftTransport) rivalCampaigns(req *raft.RequestPreVoteRequest) bool {
	t.election.mu.Lock()
	rivals := maps.Clone(t.election.rivals)
	t.election.mu.Unlock()
	maps.DeleteFunc(rivals, func(_ string, at time.Time) bool { return time.Since(at) > t.timing.withDisk(rivalTimeout) })
	for i, id := range slices.Sorted(maps.Keys(rivals)) {
		if i == 0 && id < string(req.ID) {
			time.Sleep(candidateLead - time.Since(rivals[id])) // if both asked concurrently, the lower id wins
		}
		var resp raft.RequestPreVoteResponse
		err := t.NetworkTransport.RequestPreVote(raft.ServerID(id), target(id, ""), &raft.RequestPreVoteRequest{RPCHeader: req.RPCHeader}, &resp)
		if isTimeout(err) {
			return true
		}
		if err == nil && resp.Term >= req.Term {
			time.Sleep(candidateLead) // its RequestVote is on the way, unless that campaign is over
			return !t.campaigning(req.Term - 1)
		}
	}
	return false
}

// RequestVote repeats a request that timed out: the voter may still be writing, and a new term
// would make it start over.
func (t *raftTransport) RequestVote(id raft.ServerID, to raft.ServerAddress,
	req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	var deadline time.Time
	t.retime(func(e *election) {
		if e.outstanding++; req.Term > e.term {
			e.term, e.denied, e.campaigns = req.Term, false, e.campaigns+1
		}
		deadline = time.Now().Add(t.timing.withDisk(voteTimeout << min(e.campaigns, maxBackoff)))
	})
	err := t.NetworkTransport.RequestVote(id, to, req, resp)
	for isTimeout(err) && t.campaigning(req.Term) && time.Now().Before(deadline) {
		err = t.NetworkTransport.RequestVote(id, to, req, resp)
	}
	t.retime(func(e *election) {
		e.outstanding--
		e.denied = e.denied || err == nil && !resp.Granted && req.Term == e.term
	})
	return err
}

// campaigning reports whether we are a candidate whose current term is term.
func (t *raftTransport) campaigning(term uint64) bool {
	r := t.server.Load()
	return r != nil && r.State() == raft.Candidate && r.CurrentTerm() == term
}

// isTimeout also looks into errors of the library's decoder, which have no Unwrap method.
func isTimeout(err error) bool {
	if wrapper, ok := err.(interface{ Cause() error }); ok {
		err = wrapper.Cause()
	}
	var netErr net.Error
	return errors.As(err, &netErr) && netErr.Timeout()
}
