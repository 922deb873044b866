package quorum

import (
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

// A follower, such as a former leader, may have an uncommitted entry. An AppendEntries RPC that ends
// before that entry must not commit it, even if the leader has committed a different entry at that
// index.
func TestAppendCapsCommitIndex(t *testing.T) {
	simulate(t, 3, 2, func(t *testing.T, b *testCluster) {
		b.formThree()
		time.Sleep(4 * commitTimeout)
		leader, follower := b.leader(), b.follower()
		from, _ := leader.q.cluster()
		to, _ := follower.q.cluster()
		last, term := from.r.LastIndex(), from.r.CurrentTerm()
		send := func(commit uint64, entries ...*raft.Log) {
			t.Helper()
			req := &raft.AppendEntriesRequest{
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from.id), Addr: from.t.EncodePeer(raft.ServerID(from.id), from.t.LocalAddr())},
				Term:      term, PrevLogEntry: last, PrevLogTerm: term, Entries: entries, LeaderCommitIndex: commit,
			}
			var resp raft.AppendEntriesResponse
			if err := from.t.AppendEntries(raft.ServerID(to.id), target(to.id, follower.addr()), req, &resp); err != nil || !resp.Success {
				t.Fatalf("%+v, %v", resp, err)
			}
		}
		entry := &raft.Log{Index: last + 1, Term: term, Type: raft.LogNoop}
		send(last, entry)
		if send(last + 1); to.r.CommitIndex() != last {
			t.Errorf("an append that ends at %d has committed %d", last, to.r.CommitIndex())
		}
		if send(last+2, entry); to.r.CommitIndex() != last+1 {
			t.Errorf("an append that ends at %d has committed %d", last+1, to.r.CommitIndex())
		}
	})
}
