package quorum

import (
	"errors"
	"slices"
	"syscall"
	"time"

	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/internal/text/bit"
)

// The library cannot time out in less than the leader's lease. If the leader's port refuses
// connections, the followers forget the leader, so that they grant pre-votes. The first one in turn
// collects them and sends itself TimeoutNow. Raft allows an election at any time; the pre-votes keep
// a single follower behind a rejecting firewall from deposing a healthy leader.

// Consumer returns the requests of peers, and our own.
func (t *raftTransport) Consumer() <-chan raft.RPC { return t.requests }

// forwardRequests feeds Consumer until the node closes.
func (n *raftNode) forwardRequests() {
	for {
		select {
		case rpc := <-n.t.NetworkTransport.Consumer():
			select {
			case n.t.requests <- rpc:
			case <-n.giveUp:
			}
		case <-n.giveUp:
			return
		}
	}
}

// requestSelf passes a request to our own server. It gives up if that is busy, since the request
// would be outdated afterwards.
func (n *raftNode) requestSelf(command any) bool {
	reply := make(chan raft.RPCResponse, 1)
	select {
	case n.t.requests <- raft.RPC{Command: command, RespChan: reply}:
		return (<-reply).Error == nil
	case <-time.After(2 * candidateLead):
		return false
	}
}

// electEarly replaces a leader whose process has ended. If it does not, the usual timeout applies.
func (n *raftNode) electEarly() {
	if n.electing.Swap(true) {
		return
	}
	defer n.electing.Store(false)
	term, leader := n.term(), n.leader()
	if leader == "" || leader == n.id || !n.refusesConnections(leader) || n.leader() != leader {
		return
	}
	// A heartbeat without a sender changes nothing but the known leader.
	anonymous := raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}
	if !n.requestSelf(&raft.AppendEntriesRequest{RPCHeader: anonymous, Term: term}) {
		return
	}
	undecided := func() bool { return n.term() == term && n.leader() == "" && n.r.State() == raft.Follower }
	fallback := time.After(n.t.timing.scaled(leaderLease))
	if n.t.turn.Load() == 0 && n.winsPreVote(term+1, leader) && undecided() {
		n.requestSelf(&raft.TimeoutNowRequest{RPCHeader: anonymous})
	}
	select {
	case <-fallback:
		if undecided() {
			n.t.retime(func(e *election) { e.leaderGone, e.checkLeader = true, true })
		}
	case <-n.giveUp:
	}
}

// refusesConnections tries twice: an exiting process may close its listener last.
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
		for pause := time.Millisecond; pause < 2*candidateLead; pause *= 2 { // until it has forgotten the leader, too
			var resp raft.RequestPreVoteResponse
			if err := n.t.NetworkTransport.RequestPreVote(raft.ServerID(m.ID), target(m.ID, m.Addr), req, &resp); err != nil || resp.Granted {
				return err == nil
			}
			select {
			case <-time.After(pause):
			case <-n.giveUp:
				return false
			}
		}
		return false
	})
}

// atLeast asks all members concurrently, and returns true as soon as need of them agree. The other
// calls end with the transport at the latest.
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
