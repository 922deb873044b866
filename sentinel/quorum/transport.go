package quorum

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"
)

// addressBook tells the transport where a server is now.
type addressBook struct {
	self   string
	addr   func() string
	newest func(id string) string
}

func (b addressBook) ServerAddr(id raft.ServerID) (raft.ServerAddress, error) {
	if string(id) == b.self {
		return target(b.self, b.addr()), nil
	}
	if addr := b.newest(string(id)); addr != "" {
		return target(string(id), addr), nil
	}
	return "", fmt.Errorf("no address announced by %s", id)
}

// streamLayer lets Raft's transport use connections of the sentinel port.
type streamLayer struct {
	*peerStream
	self string
	addr func() string
}

func (s streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	return s.dial(string(to), timeout)
}

func (s streamLayer) Addr() net.Addr { return raftAddr(target(s.self, s.addr())) }

type raftAddr string

func (raftAddr) Network() string  { return "sentinel" }
func (a raftAddr) String() string { return string(a) }

// raftTransport is Raft's transport with four additions: it falls silent while
// our store is stalled, it lets candidates ask for votes in turn, it ends the
// growing pauses (up to ten seconds) in which Raft does not try a peer that was
// away as soon as that peer is back, and an append commits nothing beyond its end.
type raftTransport struct {
	*raft.NetworkTransport
	stalled func() time.Duration
	missed  func(server string)       // called when a heartbeat is not answered; does not block
	server  atomic.Pointer[raft.Raft] // nil until it runs
	turn    atomic.Int64              // how many candidates go before us

	mu      sync.Mutex                      // guards what follows
	back    map[raft.ServerID]chan struct{} // closed by the next heartbeat that is answered
	stopped bool
}

var errStalled = errors.New("our store is stalled")

// AppendEntries also carries the heartbeats.
func (t *raftTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.stalled() > stallLimit {
		return errStalled
	}
	// The library's follower commits up to its own last entry, which may be one that a former leader never
	// committed. And its leader reads the commit index after it has chosen the entries, so that may be beyond them.
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	err := t.NetworkTransport.AppendEntries(id, to, req, resp)
	if isHeartbeat(req) {
		if err == nil {
			t.answered(id)
		} else {
			t.missed(string(id))
		}
		return err
	}
	if err == nil || !t.awaitBack(id) {
		return err
	}
	return t.NetworkTransport.AppendEntries(id, to, req, resp)
}

// RequestPreVote waits for our turn. Followers that last heard of the leader by the same entry miss it at
// the same instant: asking at once, each would vote for itself, and all would wait an election timeout.
// The last of many wait together, or their answers would come after their election is over.
func (t *raftTransport) RequestPreVote(id raft.ServerID, to raft.ServerAddress,
	req *raft.RequestPreVoteRequest, resp *raft.RequestPreVoteResponse) error {
	time.Sleep(min(time.Duration(t.turn.Load())*candidateLead, electionTimeout/2))
	return t.NetworkTransport.RequestPreVote(id, to, req, resp)
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0 && len(req.Entries) == 0
}

// answered wakes those that wait for id to be back.
func (t *raftTransport) answered(id raft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.back[id]; c != nil {
		close(c)
		delete(t.back, id)
	}
}

// awaitBack waits until id answers a heartbeat; it reports false if we stop, no longer
// lead, or id was removed before that.
func (t *raftTransport) awaitBack(id raft.ServerID) bool {
	back := t.backOf(id)
	tick := time.NewTicker(heartbeatTimeout)
	defer tick.Stop()
	for {
		select {
		case <-back:
			return t.leading()
		case <-tick.C:
			if t.isStopped() || !t.leading() || !t.serves(id) {
				return false
			}
		}
	}
}

func (t *raftTransport) backOf(id raft.ServerID) chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.back[id]
	if c == nil {
		c = make(chan struct{})
		if t.back == nil {
			t.back = map[raft.ServerID]chan struct{}{}
		}
		t.back[id] = c
	}
	return c
}

func (t *raftTransport) leading() bool {
	r := t.server.Load()
	return r != nil && r.State() == raft.Leader
}

// serves reports whether id is in the configuration.
func (t *raftTransport) serves(id raft.ServerID) bool {
	servers := t.server.Load().GetConfiguration().Configuration().Servers
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id })
}

func (t *raftTransport) isStopped() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stopped
}

// stop makes awaitBack give up.
func (t *raftTransport) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	for id, c := range t.back {
		close(c)
		delete(t.back, id)
	}
}

// sendCommit tells one follower that the entry at index, of our term, is
// committed: the append without entries that Raft itself would send a commit
// timeout later. It is true only of the term in which we proposed that entry and
// saw it committed as leader; a follower in a later term ignores it. One that has
// not stored the entry yet, since a majority was quicker, is told again.
func (n *raftNode) sendCommit(to member, index, term uint64) {
	addr := n.t.EncodePeer(raft.ServerID(n.id), n.t.LocalAddr())
	req := &raft.AppendEntriesRequest{
		RPCHeader:         raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte(n.id), Addr: addr},
		Term:              term,
		PrevLogEntry:      index,
		PrevLogTerm:       term,
		LeaderCommitIndex: index,
	}
	for pause := sendCommitPause; pause < commitTimeout/2; pause *= 2 {
		var resp raft.AppendEntriesResponse
		err := n.t.NetworkTransport.AppendEntries(raft.ServerID(to.ID), target(to.ID, to.Addr), req, &resp)
		if err != nil || resp.Success || resp.Term > term || n.t.isStopped() {
			return // best effort: it learns of the commit as always
		}
		time.Sleep(pause)
	}
}

// sendCommitPause is how long the first wait is for a follower to store an entry.
const sendCommitPause = time.Millisecond
