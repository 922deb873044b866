package raftnode

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// A firewall that forgets established connections drops their packets silently. hashicorp/raft would
// wait rpcTimeout on each pooled connection, which exceeds the leader lease. Instead, the leader
// discards its connections to a follower that accepts a new one while a heartbeat is overdue, and a
// follower discards its own before an early election.
//
// Retiring a cluster-secret closes all connections. The library would find one closed connection per
// heartbeat, which also exceeds the leader lease, so an RPC on a closed pooled connection is repeated.

// errDiscarded is the error of an RPC whose connection was closed by [peerStream.discard], or in the pool.
var errDiscarded = errors.New("the Raft connection was discarded")

// redialingTransport repeats an append or a vote request whose connection was discarded. Raft tolerates
// duplicates of these. TimeoutNow is not repeated, because each one that arrives starts an election.
type redialingTransport struct{ *raft.NetworkTransport }

// redial repeats rpc until it has used up the discarded connections in the library's pool.
func redial(rpc func() error) error {
	err := rpc()
	for i := 0; i <= maxPooledStreams && errors.Is(causeOf(err), errDiscarded); i++ {
		err = rpc()
	}
	return err
}

func (t redialingTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress, req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	return redial(func() error { return t.NetworkTransport.AppendEntries(id, to, req, resp) })
}

func (t redialingTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	return redial(func() error { return t.NetworkTransport.RequestPreVote(id, to, req, resp) })
}

func (t redialingTransport) RequestVote(id raft.ServerID, to raft.ServerAddress, req *raft.RequestVoteRequest, resp *raft.RequestVoteResponse) error {
	return redial(func() error { return t.NetworkTransport.RequestVote(id, to, req, resp) })
}

// watchHeartbeat probes a follower on a new connection if the heartbeat that the caller is about to send
// becomes overdue. A new connection needs several round trips, so if it overtakes the heartbeat, the
// old connections are broken. The caller calls done when the heartbeat has returned.
func (t *raftTransport) watchHeartbeat(server string) (done func()) {
	var returned atomic.Bool
	overdue := time.AfterFunc(t.timing.WithDisk(heartbeatOverdue)+2*t.peers.RoundTripTo(server), func() {
		began := time.Now()
		conn, err := t.stream.dial(string(target(server, t.peers.AddrOf(server))), t.timing.scaled(LeaderLease))
		if err != nil {
			return
		}
		conn.Close()
		if !returned.Load() {
			t.stream.discard(server, began)
			t.onBrokenConns(server)
		}
	})
	return func() {
		returned.Store(true)
		overdue.Stop()
	}
}

// Peers is what Raft's wrappers need to know about the other servers, by server ID.
type Peers interface {
	// AddrOf returns the last announced address, or "".
	AddrOf(server string) string
	// RoundTripTo returns the duration of the last handshake, or 0.
	RoundTripTo(server string) time.Duration
}
