package quorum

import (
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// AppendEntries requests that the leader sends in addition to the library's. Each is one that Raft
// allows the leader of its term to send, and no reply counts towards a commit.

func (n *raftNode) appendRequest(term uint64) *raft.AppendEntriesRequest {
	addr := n.t.EncodePeer(raft.ServerID(n.id), n.t.LocalAddr())
	return &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: addr},
		Term:      term,
	}
}

func (n *raftNode) send(to member, req *raft.AppendEntriesRequest) (resp raft.AppendEntriesResponse, err error) {
	err = n.t.NetworkTransport.AppendEntries(raft.ServerID(to.ID), target(to.ID, to.Addr), req, &resp)
	return resp, err
}

// leadsIn reports whether we are the leader of term, which was the current term before the call.
// The library leaves the leader state before it raises the term.
func (n *raftNode) leadsIn(term uint64) bool { return n.leading() && n.term() == term }

func (n *raftNode) otherVoters() []member {
	return slices.DeleteFunc(n.others(), func(m member) bool { return !m.Voter })
}

// eagerLogs makes the followers write new entries in parallel with the leader (section 10.2.1 of
// the Raft dissertation). The library sends them again after its own write, and the followers
// acknowledge them without writing. If that write fails or the leader crashes, it never leads in
// the same term again, so no other entry gets the same index and term.
type eagerLogs struct {
	raft.LogStore
	n *raftNode
}

func (l eagerLogs) StoreLogs(entries []*raft.Log) error {
	if l.n.t.leading() { // false until n is complete
		l.n.sendEagerly(entries)
		defer l.n.t.race.Store(nil)
	}
	return l.LogStore.StoreLogs(entries)
}

func (n *raftNode) sendEagerly(entries []*raft.Log) {
	first := entries[0]
	var previous raft.Log
	if !n.leadsIn(first.Term) || first.Type == raft.LogConfiguration || n.logs.GetLog(first.Index-1, &previous) != nil {
		return
	}
	req := n.appendRequest(first.Term)
	req.PrevLogEntry, req.PrevLogTerm = previous.Index, previous.Term
	req.LeaderCommitIndex = min(n.commitIndex(), previous.Index)
	commitOnly := *req
	req.Entries = entries
	race := &writeRace{begun: time.Now(), missing: n.voters()/2 + 1}
	n.t.race.Store(race)
	n.eager.tell(n.otherVoters(), first.Index, func(to member) {
		// A follower applies nothing while it writes, so it first learns what is committed.
		if resp, err := n.send(to, &commitOnly); err != nil || !resp.Success {
			return
		}
		if resp, err := n.send(to, req); err == nil && resp.Success {
			race.followerDone()
		}
	})
}

// writeRace compares a write of the leader with the followers' writes of the same entries.
type writeRace struct {
	begun time.Time

	mu      sync.Mutex
	missing int           // followers, until they are a majority without the leader
	took    time.Duration // until missing was 0
}

func (r *writeRace) followerDone() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.missing--; r.missing == 0 {
		r.took = time.Since(r.begun)
	}
}

// lostBy reports whether the leader is slower than a majority by more than margin, even if its
// write was queued behind another one.
func (r *writeRace) lostBy(margin time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.missing <= 0 && time.Since(r.begun) > 2*r.took+margin
}

// handsOver reports whether the leader withholds its heartbeats so that another one is elected.
// If the other disks are as slow as ours, an election would only add writes.
func (t *raftTransport) handsOver() bool {
	stalled, limit := t.timing.writes.stalled(), t.timing.scaled(stallLimit)
	if stalled <= limit {
		return false
	}
	race := t.race.Load()
	return race != nil && race.lostBy(limit) || t.timing.writes.failure() != nil || stalled > t.timing.withDisk(hungLimit)
}

// sendCommitPause is the first wait for a follower to store an entry.
const sendCommitPause = time.Millisecond

// sendCommit tells the followers that the entry at index is committed, which the library would do
// a commitTimeout later. We proposed that entry as the leader of term. A follower that has not
// stored it yet is told again.
func (n *raftNode) sendCommit(index, term uint64) {
	req := n.appendRequest(term)
	req.PrevLogEntry, req.PrevLogTerm, req.LeaderCommitIndex = index, term, index
	n.commits.tell(n.others(), index, func(to member) {
		for pause := sendCommitPause; pause < commitTimeout/2; pause *= 2 {
			if resp, err := n.send(to, req); err != nil || resp.Success || resp.Term > term || n.t.isStopped() {
				return
			}
			time.Sleep(pause)
		}
	})
}

// verify returns nil if a majority accepts a heartbeat sent after the call. The library's
// VerifyLeader waits for the leader's writes, so a claim's lease would expire on a busy, slow disk.
func (n *raftNode) verify() error {
	term := n.term()
	if !n.leadsIn(term) || n.t.handsOver() {
		return errNotLeader
	}
	voters := slices.DeleteFunc(n.configuration(), func(m member) bool { return !m.Voter })
	req := n.appendRequest(term)
	accepted := atLeast(len(voters)/2+1, voters, func(m member) bool {
		if m.ID == n.id {
			return true
		}
		resp, err := n.send(m, req)
		return err == nil && resp.Success
	})
	if !accepted || !n.leadsIn(term) {
		return errLostLeader
	}
	return nil
}
