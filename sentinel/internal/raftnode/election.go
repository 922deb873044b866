package raftnode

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

// hashicorp/raft has one fixed timeout for a whole election, which involves six sequential disk
// writes. This file adapts the timeout to the election phase and avoids split votes. It only adjusts
// timers, retries requests and discards pre-votes, so it cannot affect safety.

// election is the state from which the Raft timeouts are computed.
type election struct {
	mu sync.Mutex // guards the fields below and Raft's ReloadableConfig
	// The leader's process has probably exited: its heartbeats stopped and a peer closed a connection.
	leaderGone  bool
	checkLeader bool // requests an immediate heartbeat timeout check
	// starting counts the pre-votes that this server has just received. While it is positive, the
	// server may be writing its new term to disk, so the election timeout is suspended.
	starting    int
	outstanding int // RequestVote RPCs in flight
	// denied is set if a peer denied this server its vote in the last campaign.
	denied    bool
	term      uint64 // term of this server's last campaign
	campaigns int    // campaigns since a leader was last known
	roundTrip time.Duration
	rivals    map[string]time.Time // time of each other candidate's last pre-vote request, by server ID
}

// timeout returns the election timeout for the current phase of a campaign.
func (e *election) timeout(t Timing) time.Duration {
	backoff := min(max(e.campaigns-1, 0), maxBackoff)
	switch {
	case e.starting > 0:
		// Suspend the timeout. It is restored as soon as Raft finishes its disk writes.
		return time.Hour
	case e.outstanding == 0:
		return t.Election + 2*e.roundTrip.Truncate(campaignStagger)
	case e.denied:
		return t.WithDisk(ElectionTimeout << backoff)
	}
	return t.WithDisk(voteTimeout << backoff)
}

// updateTimeouts applies change and reloads the resulting timeouts into Raft. A candidate restarts its
// timer if the timeout changed.
func (t *raftTransport) updateTimeouts(change func(e *election)) {
	e := &t.election
	e.mu.Lock()
	defer e.mu.Unlock()
	change(e)
	r := t.server.Load()
	if r == nil {
		return
	}
	heartbeat, election := t.timing.Election, e.timeout(t.timing)
	if lease := t.timing.scaled(LeaderLease); t.isLeader() {
		heartbeat = max(leaderHeartbeatTimeout>>bit.Of(t.prompt()), lease)
		election = max(election, leaderHeartbeatTimeout) // it limits a leadership transfer
	} else if e.leaderGone {
		heartbeat = lease // hashicorp/raft allows no timeout below the leader lease
	}
	c := r.ReloadableConfig()
	c.ElectionTimeout = max(election, heartbeat) + 1
	steps := []time.Duration{heartbeat}
	if e.checkLeader || r.State() == raft.Candidate {
		// Raise the heartbeat timeout and lower it again, because only a decrease wakes hashicorp/raft.
		e.checkLeader, steps = false, []time.Duration{heartbeat + 1, heartbeat}
	}
	for _, c.HeartbeatTimeout = range steps {
		if err := r.ReloadConfig(c); err != nil {
			panic("raftnode: cannot update the Raft timeouts: " + err.Error())
		}
	}
}

// CheckLeaderNow makes a follower campaign immediately if its heartbeat timeout has expired.
func (n *Node) CheckLeaderNow() { n.t.updateTimeouts(func(e *election) { e.checkLeader = true }) }

// watchLeader calls OnLeaderChange when the leader changes, and starts an election when the leader
// times out.
func (n *Node) watchLeader(onLeaderChange func()) {
	changed := make(chan raft.Observation, 1) // observations are coalesced
	o := raft.NewObserver(changed, false, func(o *raft.Observation) bool {
		if req, ok := o.Data.(raft.RequestPreVoteRequest); ok && req.Term > n.Term() && n.Leader() == "" {
			n.t.election.recordRival(string(req.ID))
		}
		_, ok := o.Data.(raft.LeaderObservation)
		return ok
	})
	n.r.RegisterObserver(o)
	defer n.r.DeregisterObserver(o)
	check := time.NewTimer(MaxLeaderSilence)
	defer check.Stop()
	var hangUp time.Time
	var silence silence
	for {
		select {
		case <-changed:
			n.leaderChanged()
			onLeaderChange()
			// Check later, because Raft has not set LastContact for the new leader yet.
			check.Reset(promptLeaderSilence / 2)
			continue
		case <-n.r.LeaderCh():
			n.leaderChanged()
			onLeaderChange()
		case <-n.promptChanged:
			n.t.updateTimeouts(func(*election) {})
		case <-n.stream.hangUps:
			hangUp = time.Now()
			n.updateCampaignRank()
			n.watching.Go(n.electIfLeaderExited)
		case <-check.C:
		case <-n.shutdown:
			return
		}
		n.updateCampaignRank()
		check.Reset(min(n.checkLeaderTimeout(hangUp), n.checkLeaderSilence(&silence)))
	}
}

func (n *Node) leaderChanged() {
	n.CurrentTenure()
	n.t.updateTimeouts(func(e *election) {
		if e.leaderGone = false; n.Leader() != "" {
			e.campaigns, e.roundTrip, e.rivals = 0, 0, nil
		}
	})
}

// updateCampaignRank computes this server's position among the non-leader voters, ordered by ID. The
// rank staggers their campaigns.
func (n *Node) updateCampaignRank() {
	leader := n.Leader()
	if leader == "" {
		// Raft no longer knows the failed leader, so keep this server's previous position in the
		// campaign order.
		return
	}
	rank := 0
	for _, m := range n.Configuration() {
		rank += bit.Of(m.Voter && m.ID != leader && m.ID < n.id)
	}
	n.t.campaignRank.Store(int64(rank))
}

// checkLeaderTimeout starts an election if the leader has timed out, and returns the delay until the
// next check. The timeout is shorter if a peer closed a connection when the heartbeats stopped, because
// the leader's process has probably exited.
func (n *Node) checkLeaderTimeout(hangUp time.Time) time.Duration {
	if n.Leader() == "" || n.r.State() != raft.Follower {
		return time.Minute // a new leader wakes watchLeader
	}
	contact, limit := n.r.LastContact(), n.t.timing.scaled(MaxLeaderSilence)
	gone := contact.Before(hangUp.Add(campaignStagger))
	if gone {
		limit = n.t.timing.scaled(LeaderLease)
	}
	if left := limit - time.Since(contact); left > 0 {
		return left
	}
	n.t.updateTimeouts(func(e *election) { e.leaderGone, e.checkLeader = gone, true })
	return n.t.timing.scaled(LeaderLease)
}

// RequestPreVote delays the request according to this server's position among the voters, because
// followers that campaign simultaneously would split the vote. Servers with slow disks go last. A
// denied request is retried, since the peer's own heartbeat timeout may be about to expire.
func (t *raftTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress,
	req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	slowness := min(t.timing.Writes.Latency(), ElectionTimeout/4).Truncate(ElectionTimeout / 4)
	time.Sleep(min(time.Duration(t.campaignRank.Load())*campaignStagger+slowness, ElectionTimeout/2))
	for delay := 2 * time.Millisecond; ; delay *= 2 {
		sent := time.Now()
		if err := t.redialingTransport.RequestPreVote(id, to, req, resp); err != nil {
			return err
		}
		if resp.Granted {
			if resp.Granted = !t.rivalCampaigns(req); resp.Granted && t.campaigning(req.Term-1) {
				t.suspendTimeout(time.Since(sent))
			}
			return nil
		}
		if resp.Term > req.Term || delay > ElectionTimeout/4 || !t.campaigning(req.Term-1) {
			return nil
		}
		time.Sleep(delay)
	}
}

// suspendTimeout pauses the election timeout after a pre-vote is granted. A candidate that wins the
// pre-vote writes its term and vote to disk, and that time must not count against the election.
func (t *raftTransport) suspendTimeout(roundTrip time.Duration) {
	t.updateTimeouts(func(e *election) { e.starting, e.roundTrip = e.starting+1, min(roundTrip, t.timing.scaled(rpcTimeout)) })
	time.AfterFunc(campaignStagger, func() { t.updateTimeouts(func(e *election) { e.starting-- }) })
	// Let hashicorp/raft pick up the new timeout before it gets the pre-vote reply.
	time.Sleep(time.Millisecond)
}

func (e *election) recordRival(id string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.rivals == nil {
		e.rivals = map[string]time.Time{}
	}
	e.rivals[id] = time.Now()
}

// rivalCampaigns reports whether another candidate has started req's term or appears to be persisting
// it. It probes with a pre-vote request for term 0, which returns the peer's term once its disk writes
// finish.
func (t *raftTransport) rivalCampaigns(req *raft.RequestPreVoteRequest) bool {
	t.election.mu.Lock()
	rivals := maps.Clone(t.election.rivals)
	t.election.mu.Unlock()
	maps.DeleteFunc(rivals, func(_ string, at time.Time) bool { return time.Since(at) > t.timing.WithDisk(rivalTimeout) })
	for i, id := range slices.Sorted(maps.Keys(rivals)) {
		if i == 0 && id < string(req.ID) {
			// If two candidates request pre-votes concurrently, the one with the lower ID goes first.
			time.Sleep(campaignStagger - time.Since(rivals[id]))
		}
		var resp raft.RequestPreVoteResponse
		err := t.redialingTransport.RequestPreVote(raft.ServerID(id), target(id, ""), &raft.RequestPreVoteRequest{RPCHeader: req.RPCHeader}, &resp)
		if isTimeout(err) {
			return true
		}
		if err == nil && resp.Term >= req.Term {
			// Wait for the rival's RequestVote, which is on the way unless its campaign is over.
			time.Sleep(campaignStagger)
			return !t.campaigning(req.Term - 1)
		}
	}
	return false
}

// RequestVote repeats a request that timed out. The voter may still be writing its vote to disk, and a
// new term would force it to write again.
func (t *raftTransport) RequestVote(id raft.ServerID, to raft.ServerAddress,
	req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	var deadline time.Time
	t.updateTimeouts(func(e *election) {
		if e.outstanding++; req.Term > e.term {
			e.term, e.denied, e.campaigns = req.Term, false, e.campaigns+1
		}
		deadline = time.Now().Add(t.timing.WithDisk(voteTimeout << min(e.campaigns, maxBackoff)))
	})
	err := t.redialingTransport.RequestVote(id, to, req, resp)
	for isTimeout(err) && t.campaigning(req.Term) && time.Now().Before(deadline) {
		err = t.redialingTransport.RequestVote(id, to, req, resp)
	}
	t.updateTimeouts(func(e *election) {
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

func isTimeout(err error) bool {
	var netErr net.Error
	return errors.As(causeOf(err), &netErr) && netErr.Timeout()
}

// causeOf looks inside the errors of hashicorp/raft's codec, which have no Unwrap method.
func causeOf(err error) error {
	if wrapper, ok := err.(interface{ Cause() error }); ok {
		return wrapper.Cause()
	}
	return err
}
