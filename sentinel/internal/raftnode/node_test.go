package raftnode

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"
	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

const idA, idB = "aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa", "bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// testCluster connects nodes through pipes. A node's address is its ID.
type testCluster struct{ nodes sync.Map }

// closedPort is an address that refuses connections.
const closedPort = "closed"

func (*testCluster) AddrOf(server string) string      { return server }
func (*testCluster) RoundTripTo(string) time.Duration { return 0 }

func (c *testCluster) connect(_ context.Context, _, addr string) (net.Conn, error) {
	n, ok := c.nodes.Load(addr)
	if !ok {
		return nil, syscall.ECONNREFUSED
	}
	near, far := net.Pipe()
	return near, n.(*Node).Deliver(far)
}

func (c *testCluster) open(t *testing.T, id string, s *raftstore.Store) *Node {
	n, err := Open(Options{
		ID: id, Addr: func() string { return id }, Store: s, Timing: Timing{ElectionTimeout, &s.Writes},
		State: NewState(zerolog.Nop(), 0, nil, func() {}), Peers: c, Connect: c.connect, Log: zerolog.Nop(),
		OnLeaderChange: func() {}, OnMissedHeartbeat: func(string) {}, OnBrokenConns: func(string) {},
	})
	check(t, err)
	c.nodes.Store(id, n)
	return n
}

// withCluster runs test in virtual time, with three voters that have committed all entries. The first is the leader.
func withCluster(t *testing.T, test func(*testing.T, []*Node)) {
	synctest.Test(t, func(t *testing.T) {
		var c testCluster
		var nodes []*Node
		for _, id := range []string{"a", "b", "c"} {
			n := c.open(t, id, raftstore.NewMemoryDisk().Open())
			defer n.Close()
			nodes = append(nodes, n)
		}
		check(t, nodes[0].Bootstrap())
		time.Sleep(4 * ElectionTimeout)
		for _, n := range nodes[1:] {
			check(t, nodes[0].AddVoter(n.id, n.id, time.Second))
		}
		time.Sleep(4 * commitTimeout)
		test(t, nodes)
	})
}

// A follower, such as a former leader, may have an uncommitted entry. An AppendEntries RPC that ends
// before that entry must not commit it, even if the leader has committed a different entry at that
// index.
func TestAppendCapsCommitIndex(t *testing.T) {
	withCluster(t, func(t *testing.T, nodes []*Node) {
		from, to := nodes[0], nodes[1]
		last, term := from.r.LastIndex(), from.r.CurrentTerm()
		send := func(commit uint64, entries ...*raft.Log) {
			t.Helper()
			req := &raft.AppendEntriesRequest{
				RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(from.id), Addr: from.t.EncodePeer(raft.ServerID(from.id), from.t.LocalAddr())},
				Term:      term, PrevLogEntry: last, PrevLogTerm: term, Entries: entries, LeaderCommitIndex: commit,
			}
			var resp raft.AppendEntriesResponse
			if err := from.t.AppendEntries(raft.ServerID(to.id), target(to.id, to.id), req, &resp); err != nil || !resp.Success {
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

// Voters campaign one after another in rank order. In a large cluster, the last one may be the only
// voter with an up-to-date log, so its pre-vote must still complete within the election timeout.
func TestLastRankedCandidateBeatsTimeout(t *testing.T) {
	withCluster(t, func(t *testing.T, nodes []*Node) {
		node := nodes[1]
		other := node.Others()[0]
		node.t.campaignRank.Store(30)
		start := time.Now()
		err := node.t.RequestPreVote(raft.ServerID(other.ID), target(other.ID, other.Addr),
			&raft.RequestPreVoteRequest{RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax}}, &raft.RequestPreVoteResponse{})
		if took := time.Since(start); err != nil || took >= ElectionTimeout {
			t.Errorf("after %v: %v", took, err)
		}
	})
}

// The Raft leader keeps its role if only one follower finds its connections to the leader closed or
// refused.
func TestOneFollowerCannotElectEarly(t *testing.T) {
	withCluster(t, func(t *testing.T, nodes []*Node) {
		leader, term := nodes[0].id, nodes[0].Term()
		for _, node := range nodes {
			node.addrOf = func(string) string { return closedPort }
			signal(node.stream.hangUps)
			time.Sleep(2 * time.Second)
		}
		for _, n := range nodes {
			if n.Leader() != leader || n.Term() != term {
				t.Errorf("after term %d, %s follows %q in term %d", term, n.id, n.Leader(), n.Term())
			}
		}
	})
}

// The number of bytes that a peer can send in one RPC is limited.
func TestStreamReadsAreBounded(t *testing.T) {
	near, far := net.Pipe()
	defer far.Close()
	s := newPeerStream(nil)
	defer s.Close()
	c, err := s.track(near, "")
	check(t, err)
	c.left = 10
	go func() { _, _ = far.Write(make([]byte, 100)) }()
	n, err := io.ReadFull(c, make([]byte, 50))
	if n != 10 || !errors.Is(err, errRPCTooBig) {
		t.Errorf("read %d bytes, %v", n, err)
	}
}
