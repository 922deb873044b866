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
	self  string
	addr  func() string
	slack func(raft.ServerID) time.Duration
}

func (s streamLayer) Dial(to raft.ServerAddress, timeout time.Duration) (net.Conn, error) {
	conn, err := s.dial(string(to), timeout)
	if err != nil {
		return nil, err
	}
	id, _ := splitTarget(string(to))
	return rpcConn{conn, func() time.Duration { return s.slack(raft.ServerID(id)) }}, nil
}

// rpcConn extends the library's fixed RPC deadline.
type rpcConn struct {
	net.Conn
	slack func() time.Duration
}

func (c rpcConn) SetDeadline(t time.Time) error { return c.Conn.SetDeadline(t.Add(c.slack())) }

func (s streamLayer) Addr() net.Addr { return raftAddr(target(s.self, s.addr())) }

type raftAddr string

func (raftAddr) Network() string  { return "sentinel" }
func (a raftAddr) String() string { return string(a) }

// raftTransport is Raft's transport with four additions: it falls silent while
// our store is stalled, it paces elections (election.go), it ends the
// growing pauses (up to ten seconds) in which Raft does not try a peer that was
// away as soon as that peer is back, and an append commits nothing beyond its end.
type raftTransport struct {
	*raft.NetworkTransport
	timing   timing
	election election
	requests chan raft.RPC             // see Consumer
	race     atomic.Pointer[writeRace] // of the leader's write in progress, or nil
	missed   func(server string)       // called when a heartbeat is not answered; does not block
	server   atomic.Pointer[raft.Raft] // nil until it runs
	turn     atomic.Int64              // how many candidates go before us

	mu          sync.Mutex                      // guards what follows
	back        map[raft.ServerID]chan struct{} // closed by the next heartbeat that is answered
	backoff     map[raft.ServerID]time.Duration // see rpcSlack
	heartbeatAt map[raft.ServerID]time.Time     // of the last reply
	stopped     bool
}

var errStalled = errors.New("our store is stalled")

// AppendEntries also carries the heartbeats.
func (t *raftTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.handsOver() {
		return errStalled
	}
	// The library's follower commits up to its own last entry, which may be one that a former leader never
	// committed. And its leader reads the commit index after it has chosen the entries, so that may be beyond them.
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	err := t.timedAppend(id, to, req, resp)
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
	return t.timedAppend(id, to, req, resp)
}

// rpcSlack is added to the timeout of an RPC: for a disk like ours, or for a follower that replies to
// heartbeats but is slower with appends.
func (t *raftTransport) rpcSlack(id raft.ServerID) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(t.timing.withDisk(0), t.backoff[id])
}

// timedAppend allows the next append rpcTimeout more than twice what this one took.
func (t *raftTransport) timedAppend(id raft.ServerID, to raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := time.Now()
	err := t.NetworkTransport.AppendEntries(id, to, req, resp)
	t.mu.Lock()
	defer t.mu.Unlock()
	switch took := time.Since(sent); {
	case isHeartbeat(req) && err == nil:
		t.heartbeatAt[id] = time.Now()
	case isHeartbeat(req):
		delete(t.heartbeatAt, id)
		delete(t.backoff, id)
	case took > rpcTimeout/2 && t.heartbeatAt[id].After(sent.Add(took/2)):
		t.backoff[id] = 2 * min(took, maxLatency)
	default:
		delete(t.backoff, id)
	}
	return err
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
	tick := time.NewTicker(electionTimeout)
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
