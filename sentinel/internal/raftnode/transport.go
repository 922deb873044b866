package raftnode

import (
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// addressBook resolves a Raft server ID to its last announced address.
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

// rpcConn is a connection that adds slack to the Raft library's fixed RPC deadline, to allow for slow
// disks.
type rpcConn struct {
	net.Conn
	slack func() time.Duration
}

func (c rpcConn) SetDeadline(t time.Time) error { return c.Conn.SetDeadline(t.Add(c.slack())) }

func (s streamLayer) Addr() net.Addr { return raftAddr(target(s.self, s.addr())) }

type raftAddr string

func (raftAddr) Network() string { return "sentinel" }

func (a raftAddr) String() string { return string(a) }

// raftTransport extends raft.NetworkTransport in five ways:
//
//   - it withholds heartbeats while the local store is stalled;
//   - it staggers elections (election.go);
//   - it resumes replication as soon as a peer is reachable again, bypassing Raft's backoff of up to
//     ten seconds;
//   - it replaces connections that a firewall has forgotten (reconnect.go);
//   - it caps the commit index of an AppendEntries RPC at the RPC's last entry.
type raftTransport struct {
	redialingTransport
	stream *peerStream
	peers  Peers
	timing Timing
	// prompt reports whether a silent leader must be replaced early; see election_early.go.
	prompt   func() bool
	election election
	requests chan raft.RPC // incoming and self-injected RPCs; see Consumer
	// race compares the Raft leader's disk write in progress with the followers' writes of the same
	// entries. It is nil if there is no such write.
	race atomic.Pointer[writeRace]
	// OnMissedHeartbeat is called when a server misses a heartbeat. It must not block.
	onMissedHeartbeat func(server string)
	onBrokenConns     func(server string)
	server            atomic.Pointer[raft.Raft] // nil until Raft has started
	campaignRank      atomic.Int64              // number of voters that campaign before this one

	mu          sync.Mutex                      // guards the fields below
	reachable   map[raft.ServerID]chan struct{} // closed on the peer's next heartbeat reply
	backoff     map[raft.ServerID]time.Duration // extra RPC timeout; see rpcSlack
	heartbeatAt map[raft.ServerID]time.Time     // time of the last heartbeat reply
	stopped     bool
}

var errStalled = errors.New("the local Raft store is stalled")

// AppendEntries sends log entries or a heartbeat. A failed append is retried once the peer replies to a
// heartbeat.
func (t *raftTransport) AppendEntries(id raft.ServerID, to raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	if t.shouldYieldLeadership() {
		return errStalled
	}
	// Cap the commit index. The library's leader reads it after selecting the entries, so it may exceed
	// them. The follower would then commit up to its own last entry, which may be an uncommitted one
	// from a former leader.
	req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	if isHeartbeat(req) {
		return t.heartbeat(id, to, req, resp)
	}
	err := t.timedAppend(id, to, req, resp)
	if err == nil || !t.awaitReachable(id) {
		return err
	}
	return t.timedAppend(id, to, req, resp)
}

func (t *raftTransport) heartbeat(id raft.ServerID, to raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	defer t.watchHeartbeat(string(id))()
	if err := t.timedAppend(id, to, req, resp); err != nil {
		t.onMissedHeartbeat(string(id))
		return err
	}
	t.markReachable(id)
	return nil
}

// rpcSlack returns the extra timeout for an RPC to id. It allows for a disk as slow as the local one,
// or for a follower whose heartbeats succeed but whose appends are slow.
func (t *raftTransport) rpcSlack(id raft.ServerID) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return max(t.timing.WithDisk(0), t.backoff[id])
}

// timedAppend sends AppendEntries and adapts the peer's timeout. After a slow append, the next one gets
// rpcTimeout plus twice the observed latency.
func (t *raftTransport) timedAppend(id raft.ServerID, to raft.ServerAddress,
	req *raft.AppendEntriesRequest, resp *raft.AppendEntriesResponse) error {
	sent := time.Now()
	err := t.redialingTransport.AppendEntries(id, to, req, resp)
	t.mu.Lock()
	defer t.mu.Unlock()
	switch took := time.Since(sent); {
	case isHeartbeat(req) && err == nil:
		t.heartbeatAt[id] = time.Now()
	case isHeartbeat(req):
		delete(t.heartbeatAt, id)
		delete(t.backoff, id)
	case took > rpcTimeout/2 && t.heartbeatAt[id].After(sent.Add(took/2)):
		t.backoff[id] = 2 * min(took, raftstore.MaxLatency)
	default:
		delete(t.backoff, id)
	}
	return err
}

func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.PrevLogEntry == 0 && req.LeaderCommitIndex == 0 && len(req.Entries) == 0
}

// markReachable wakes the awaitReachable calls for id.
func (t *raftTransport) markReachable(id raft.ServerID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if c := t.reachable[id]; c != nil {
		close(c)
		delete(t.reachable, id)
	}
}

// awaitReachable blocks until id replies to a heartbeat. It returns false if the transport stops,
// leadership is lost, or id is removed first.
func (t *raftTransport) awaitReachable(id raft.ServerID) bool {
	reachable := t.reachableChan(id)
	tick := time.NewTicker(ElectionTimeout)
	defer tick.Stop()
	for {
		select {
		case <-reachable:
			return t.isLeader()
		case <-tick.C:
			if t.isStopped() || !t.isLeader() || !t.inConfiguration(id) {
				return false
			}
		}
	}
}

func (t *raftTransport) reachableChan(id raft.ServerID) chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	c := t.reachable[id]
	if c == nil {
		c = make(chan struct{})
		if t.reachable == nil {
			t.reachable = map[raft.ServerID]chan struct{}{}
		}
		t.reachable[id] = c
	}
	return c
}

func (t *raftTransport) isLeader() bool {
	r := t.server.Load()
	return r != nil && r.State() == raft.Leader
}

// inConfiguration reports whether id is in the Raft configuration.
func (t *raftTransport) inConfiguration(id raft.ServerID) bool {
	servers := t.server.Load().GetConfiguration().Configuration().Servers
	return slices.ContainsFunc(servers, func(s raft.Server) bool { return s.ID == id })
}

func (t *raftTransport) isStopped() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.stopped
}

// stop unblocks all awaitReachable calls.
func (t *raftTransport) stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	for id, c := range t.reachable {
		close(c)
		delete(t.reachable, id)
	}
}
