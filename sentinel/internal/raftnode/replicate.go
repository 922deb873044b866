package raftnode

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// This file contains the AppendEntries RPCs that the leader sends in addition to those of
// hashicorp/raft. They are safe: Raft permits the leader of a term to send each of them, and their
// replies never count toward a commit.

func (n *Node) appendRequest(term uint64) *raft.AppendEntriesRequest {
	addr := n.t.EncodePeer(raft.ServerID(n.id), n.t.LocalAddr())
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: addr},
		Term:      term,
	}
}

func (n *Node) send(to Member, req *raft.AppendEntriesRequest) (resp raft.AppendEntriesResponse, err error) {
	err = n.t.redialingTransport.AppendEntries(raft.ServerID(to.ID), target(to.ID, to.Addr), req, &resp)
	return resp, err
}

// isLeaderInTerm reports whether this server is the leader of term, which the caller read earlier.
// Reading the role and the term separately is safe, because hashicorp/raft leaves the leader state
// before it raises the term.
func (n *Node) isLeaderInTerm(term uint64) bool { return n.IsLeader() && n.Term() == term }

func (n *Node) otherVoters() []Member {
	return slices.DeleteFunc(n.Others(), func(m Member) bool { return !m.Voter })
}

// eagerLogs makes the followers write new entries in parallel with the leader (section 10.2.1 of the
// Raft dissertation). hashicorp/raft sends the entries again after the leader's write, and the
// followers acknowledge them without writing. A leader that crashes or fails that write never leads in
// the same term again, so no other entry gets the same index and term.
type eagerLogs struct {
	raft.LogStore
	n *Node
}

func (l eagerLogs) StoreLogs(entries []*raft.Log) error {
	if l.n.t.isLeader() { // false until l.n is fully initialized
		l.n.sendEagerly(entries)
		defer l.n.t.race.Store(nil)
	}
	return l.LogStore.StoreLogs(entries)
}

func (n *Node) sendEagerly(entries []*raft.Log) {
	first := entries[0]
	var previous raft.Log
	if !n.isLeaderInTerm(first.Term) || first.Type == raft.LogConfiguration || n.logs.GetLog(first.Index-1, &previous) != nil {
		return
	}
	req := n.appendRequest(first.Term)
	req.PrevLogEntry, req.PrevLogTerm = previous.Index, previous.Term
	req.LeaderCommitIndex = min(n.CommitIndex(), previous.Index)
	commitOnly := *req
	req.Entries = entries
	race := &writeRace{start: time.Now(), missing: n.Voters()/2 + 1}
	n.t.race.Store(race)
	n.eager.broadcast(n.otherVoters(), first.Index, func(to Member) {
		// Send the commit index first, because a follower applies nothing while it writes new entries
		// to disk.
		if resp, err := n.send(to, &commitOnly); err != nil || !resp.Success {
			return
		}
		if resp, err := n.send(to, req); err == nil && resp.Success {
			race.followerDone()
		}
	})
}

// writeRace compares the leader's disk latency with that of the followers for the same entries.
type writeRace struct {
	start time.Time

	mu      sync.Mutex
	missing int           // follower writes still needed for a majority without the leader
	took    time.Duration // time until a majority without the leader had written
}

func (r *writeRace) followerDone() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.missing--; r.missing == 0 {
		r.took = time.Since(r.start)
	}
}

// lostBy reports whether the leader's disk write has taken longer than margin + 2*r.took. r.took is the
// time until enough followers to form a majority had written the same entries. The factor of two allows
// for a write that was queued behind another one.
func (r *writeRace) lostBy(margin time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.missing <= 0 && time.Since(r.start) > 2*r.took+margin
}

// shouldYieldLeadership reports whether the leader should withhold heartbeats to force an election
// because its disk is stalled. If the followers' disks are equally slow, an election would only add
// writes.
func (t *raftTransport) shouldYieldLeadership() bool {
	stalled, limit := t.timing.Writes.Stalled(), t.timing.scaled(raftstore.StallLimit)
	if stalled <= limit {
		return false
	}
	race := t.race.Load()
	return race != nil && race.lostBy(limit) || t.timing.Writes.Failure() != nil || stalled > t.timing.WithDisk(hungLimit)
}

// sendCommitRetryDelay is the initial retry delay for a follower that has not stored the entry yet.
const sendCommitRetryDelay = time.Millisecond

// sendCommit immediately tells the followers that the entry at index is committed; hashicorp/raft would
// wait for commitTimeout. This server must have proposed the entry as the leader of term. The RPC is
// retried for followers that have not stored the entry yet.
func (n *Node) sendCommit(index, term uint64) {
	req := n.appendRequest(term)
	req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex = index, term, index
	n.commits.broadcast(n.Others(), index, func(to Member) {
		for delay := sendCommitRetryDelay; delay < commitTimeout/2; delay *= 2 {
			if resp, err := n.send(to, req); err != nil || resp.Success || resp.Term > term || n.t.isStopped() {
				return
			}
			time.Sleep(delay)
		}
	})
}

// Verify confirms Raft leadership: it returns nil if a majority accepts a heartbeat sent after the
// call. It replaces hashicorp/raft's VerifyLeader, which waits for the leader's disk writes. On a busy,
// slow disk that wait would keep a sentinel from renewing its lease on a running failover in time.
func (n *Node) Verify() error {
	term := n.Term()
	if !n.isLeaderInTerm(term) || n.t.shouldYieldLeadership() {
		return ErrNotLeader
	}
	voters := slices.DeleteFunc(n.Configuration(), func(m Member) bool { return !m.Voter })
	req := n.appendRequest(term)
	accepted := atLeast(len(voters)/2+1, voters, func(m Member) bool {
		if m.ID == n.id {
			return true
		}
		resp, err := n.send(m, req)
		return err == nil && resp.Success
	})
	if !accepted || !n.isLeaderInTerm(term) {
		return ErrLostLeader
	}
	return nil
}
