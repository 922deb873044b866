package raftnode

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Early elections. hashicorp/raft cannot time out faster than the leader lease. A follower gives up its
// leader sooner if the leader's port refuses connections or, if a master needs a prompt leader, after
// promptLeaderSilence. It then grants pre-votes and collects its own. The first-ranked follower that
// wins them sends itself TimeoutNow. Raft permits an election at any time; the pre-votes prevent one
// follower behind a firewall or a lossy link from deposing a healthy leader.

// preVoteRetry is the longest interval between the pre-vote requests of an early election.
const preVoteRetry = 8 * time.Millisecond

// Consumer returns the channel of incoming RPCs, including those injected by requestSelf.
func (t *raftTransport) Consumer() <-chan raft.RPC { return t.requests }

// forwardRequests feeds Consumer until the node closes.
func (n *Node) forwardRequests() {
	for {
		select {
		case rpc := <-n.t.redialingTransport.Consumer():
			if _, ok := rpc.Command.(*raft.TimeoutNowRequest); ok {
				n.transferTerm.Store(n.Term() + 1)
			}
			select {
			case n.t.requests <- rpc:
			case <-n.shutdown:
			}
		case <-n.shutdown:
			return
		}
	}
}

// requestSelf injects an RPC into the local Raft server and reports whether it succeeded. It gives up
// if the server is busy, because the RPC would be stale by then.
func (n *Node) requestSelf(command any) bool {
	reply := make(chan raft.RPCResponse, 1)
	select {
	case n.t.requests <- raft.RPC{Command: command, RespChan: reply}:
		return (<-reply).Error == nil
	case <-time.After(2 * campaignStagger):
		return false
	}
}

// electIfLeaderExited starts an election if the leader's process has exited.
func (n *Node) electIfLeaderExited() {
	if n.probing.Swap(true) {
		return
	}
	term, leader := n.Term(), n.Leader()
	exited := leader != "" && leader != n.id && n.refusesConnections(leader)
	if n.probing.Store(false); exited {
		n.electEarly(term, leader)
	}
}

// silence is a follower's suspicion of its leader.
type silence struct {
	since time.Time // last contact with the leader
	until time.Time // when the follower gives up the leader
}

// checkLeaderSilence starts an election if a prompt leader is needed and the current one is silent. It
// returns the delay until the next check. The limit grows with the round-trip time and the disk latency.
// Its last part starts when this process notices the silence, and grows by how late it noticed, so that
// a local stall does not count against the leader.
func (n *Node) checkLeaderSilence(s *silence) time.Duration {
	term, leader, contact := n.Term(), n.Leader(), n.r.LastContact()
	if !n.t.prompt() || leader == "" || n.r.State() != raft.Follower {
		return time.Minute // any change wakes watchLeader
	}
	limit := n.t.timing.scaled(promptLeaderSilence) + 2*n.t.peers.RoundTripTo(leader) + n.t.timing.Writes.Latency()
	late := time.Since(contact) - (limit - campaignStagger)
	if late < 0 {
		return -late
	}
	if !s.since.Equal(contact) {
		*s = silence{contact, time.Now().Add(campaignStagger + late)}
	}
	if left := time.Until(s.until); left > 0 {
		return left
	}
	n.watching.Go(func() { n.electEarly(term, leader) })
	return campaignStagger
}

// electEarly tries to replace the leader of term. If that fails, the normal election timeout applies.
func (n *Node) electEarly(term uint64, leader string) {
	if n.electing.Swap(true) {
		return
	}
	undecided := func() bool { return n.Term() == term && n.Leader() == "" && n.r.State() == raft.Follower }
	fallback := time.After(n.t.timing.scaled(LeaderLease))
	// A heartbeat without a sender clears the known leader and has no other effect.
	anonymous := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	cleared := n.Leader() == leader && n.requestSelf(&raft.AppendEntriesRequest{RPCHeader: anonymous, Term: term})
	if cleared && n.winsPreVote(term+1, leader, undecided) && n.hasTurn(term+1) && undecided() {
		n.requestSelf(&raft.TimeoutNowRequest{RPCHeader: anonymous})
	}
	if n.electing.Store(false); !cleared {
		return
	}
	select {
	case <-fallback:
		if undecided() {
			n.t.updateTimeouts(func(e *election) { e.leaderGone, e.checkLeader = true, true })
		}
	case <-n.shutdown:
	}
}

// hasTurn waits for the voters of lower rank, and reports whether none of them has started term. They
// cannot win the pre-vote if the leader's last entry did not reach them.
func (n *Node) hasTurn(term uint64) bool {
	rank := n.t.campaignRank.Load()
	if rank == 0 {
		return true
	}
	var roundTrip time.Duration
	for _, m := range n.otherVoters() {
		roundTrip = max(roundTrip, n.t.peers.RoundTripTo(m.ID))
	}
	select {
	case <-time.After(time.Duration(rank) * (campaignStagger + connectRoundTrips*roundTrip)):
		return !n.t.rivalCampaigns(&raft.RequestPreVoteRequest{RPCHeader: n.appendRequest(term).RPCHeader, Term: term})
	case <-n.shutdown:
		return false
	}
}

// connectRoundTrips is how many round trips it may take to open a connection and send one RPC.
const connectRoundTrips = 6

// refusesConnections reports whether the server's port refuses connections. It tries twice because an
// exiting process may close its listener last.
func (n *Node) refusesConnections(id string) bool {
	for range 2 {
		conn, err := n.stream.dial(string(target(id, n.addrOf(id))), LeaderLease)
		if err == nil {
			conn.Close()
			return false
		}
		if errors.Is(err, syscall.ECONNREFUSED) {
			return true
		}
	}
	return false
}

// winsPreVote reports whether a majority would vote for us in term. It gives up once undecided
// returns false.
func (n *Node) winsPreVote(term uint64, oldLeader string, undecided func() bool) bool {
	var last raft.Log
	others, voters := n.otherVoters(), n.Voters()
	if len(others) == voters || n.logs.GetLog(n.LastIndex(), &last) != nil {
		return false
	}
	others = slices.DeleteFunc(others, func(m Member) bool { return m.ID == oldLeader })
	req := &raft.RequestPreVoteRequest{RPCHeader: n.appendRequest(term).RPCHeader, Term: term, LastLogIndex: last.Index, LastLogTerm: last.Term}
	return atLeast(voters/2, others, func(m Member) bool {
		// Connections between followers are idle, so they may have broken unnoticed.
		n.stream.discard(m.ID, time.Now())
		// A peer denies pre-votes while it knows a leader, so retry until it has given up the leader too.
		deadline := time.Now().Add(n.t.timing.scaled(promptLeaderSilence))
		for delay := time.Millisecond; time.Now().Before(deadline) && undecided(); delay = min(2*delay, preVoteRetry) {
			var resp raft.RequestPreVoteResponse
			if err := n.t.redialingTransport.RequestPreVote(raft.ServerID(m.ID), target(m.ID, m.Addr), req, &resp); err != nil || resp.Granted {
				return err == nil
			}
			select {
			case <-time.After(delay):
			case <-n.shutdown:
				return false
			}
		}
		return false
	})
}

// atLeast calls agrees for all members concurrently and returns true as soon as need calls succeed. The
// remaining calls end no later than when the transport closes.
func atLeast(need int, members []Member, agrees func(Member) bool) bool {
	replies := make(chan bool, len(members))
	for _, m := range members {
		go func() { replies <- agrees(m) }()
	}
	for left := len(members); need > 0 && left > 0; left-- {
		need -= bit.Of(<-replies)
	}
	return need == 0
}
