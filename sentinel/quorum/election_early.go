package quorum

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Fast elections after a leader crash. hashicorp/raft cannot time out faster than the leader lease. If
// the leader's port refuses connections, followers clear their known leader so that they grant
// pre-votes. The first-ranked follower collects pre-votes and sends itself TimeoutNow. Raft permits an
// election at any time; the pre-votes prevent one follower behind a rejecting firewall from deposing a
// healthy leader.

// Consumer returns the channel of incoming RPCs, including those injected by requestSelf.
func (t *raftTransport) Consumer() <-chan raft.RPC { return t.requests }

// forwardRequests feeds Consumer until the node closes.
func (n *raftNode) forwardRequests() {
	for {
		select {
		case rpc := <-n.t.NetworkTransport.Consumer():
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
func (n *raftNode) requestSelf(command any) bool {
	reply := make(chan raft.RPCResponse, 1)
	select {
	case n.t.requests <- raft.RPC{Command: command, RespChan: reply}:
		return (<-reply).Error == nil
	case <-time.After(2 * campaignStagger):
		return false
	}
}

// electEarly starts an election as soon as the leader's process has exited. If that fails, the normal
// election timeout applies.
func (n *raftNode) electEarly() {
	if n.electing.Swap(true) {
		return
	}
	defer n.electing.Store(false)
	term, leader := n.term(), n.leader()
	if leader == "" || leader == n.id || !n.refusesConnections(leader) || n.leader() != leader {
		return
	}
	// A heartbeat without a sender clears the known leader and has no other effect.
	anonymous := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	if !n.requestSelf(&raft.AppendEntriesRequest{RPCHeader: anonymous, Term: term}) {
		return
	}
	undecided := func() bool { return n.term() == term && n.leader() == "" && n.r.State() == raft.Follower }
	fallback := time.After(n.t.timing.scaled(leaderLease))
	if n.t.campaignRank.Load() == 0 && n.winsPreVote(term+1, leader) && undecided() {
		n.requestSelf(&raft.TimeoutNowRequest{RPCHeader: anonymous})
	}
	select {
	case <-fallback:
		if undecided() {
			n.t.updateTimeouts(func(e *election) { e.leaderGone, e.checkLeader = true, true })
		}
	case <-n.shutdown:
	}
}

// refusesConnections reports whether the server's port refuses connections. It tries twice because an
// exiting process may close its listener last.
func (n *raftNode) refusesConnections(id string) bool {
	for range 2 {
		conn, err := n.stream.dial(string(target(id, n.addrOf(id))), leaderLease)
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

// winsPreVote reports whether a majority would vote for us in term.
func (n *raftNode) winsPreVote(term uint64, oldLeader string) bool {
	var last raft.Log
	others, voters := n.otherVoters(), n.voters()
	if len(others) == voters || n.logs.GetLog(n.lastIndex(), &last) != nil {
		return false
	}
	others = slices.DeleteFunc(others, func(m member) bool { return m.ID == oldLeader })
	req := &raft.RequestPreVoteRequest{RPCHeader: n.appendRequest(term).RPCHeader, Term: term, LastLogIndex: last.Index, LastLogTerm: last.Term}
	return atLeast(voters/2, others, func(m member) bool {
		// A peer denies pre-votes while it knows a leader, so retry until it has noticed the crash too.
		for delay := time.Millisecond; delay < 2*campaignStagger; delay *= 2 {
			var resp raft.RequestPreVoteResponse
			if err := n.t.NetworkTransport.RequestPreVote(raft.ServerID(m.ID), target(m.ID, m.Addr), req, &resp); err != nil || resp.Granted {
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
func atLeast(need int, members []member, agrees func(member) bool) bool {
	replies := make(chan bool, len(members))
	for _, m := range members {
		go func() { replies <- agrees(m) }()
	}
	for left := len(members); need > 0 && left > 0; left-- {
		need -= bit.Of(<-replies)
	}
	return need == 0
}
