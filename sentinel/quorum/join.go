package quorum

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/sentinel/internal/peers"
	"github.com/vedette-ha/vedette/sentinel/internal/raftstore"
)

// joinRequest invites a sentinel that is in no cluster yet to join one. Without a cluster-secret, any
// client with access to the port can send the request.
type joinRequest struct {
	Cluster string `json:"cluster"`
	Key     []byte `json:"key"`
	Founder string `json:"founder"` // myid of the sentinel that bootstrapped the cluster
	Need    int    `json:"need"`
	Ready   bool   `json:"ready"`
	Server  string `json:"server"` // server ID of the intended recipient

	Supersedes []string `json:"supersedes,omitempty"`
}

// joinReply carries the local state of the joining sentinel.
type joinReply struct {
	Greeting peers.Handshake   `json:"greeting"`
	Epoch    uint64            `json:"epoch,omitempty"`
	Masters  []failover.Master `json:"masters,omitempty"`
	// Survivor is set if the state comes from a Raft cluster that the sentinel has left, rather than
	// from sentinel.conf.
	Survivor bool `json:"survivor,omitempty"`
}

// handleJoin serves SENTINEL RAFT JOIN, a Raft leader's invitation into its cluster.
func (l *lifecycle) handleJoin(_ context.Context, b []byte) ([]byte, error) {
	var r joinRequest
	if len(b) > peers.MaxHandshakeBytes {
		return nil, peers.ErrBadHandshake
	}
	if err := json.Unmarshal(b, &r); err != nil {
		return nil, fmt.Errorf("%w: %w", peers.ErrBadHandshake, err)
	}
	if r.Cluster == "" || len(r.Cluster) > 128 || len(r.Key) < 32 || len(r.Key) > 128 || r.Need < 1 || !IsSentinelID(r.Founder) {
		return nil, peers.ErrBadHandshake
	}
	if !l.peers.Recognizes(r.Cluster, r.Founder) {
		return nil, errors.New("no member of that cluster has been heard on this sentinel's servers")
	}
	if !l.local.Lock() {
		return nil, ErrStopping
	}
	defer l.local.Unlock()
	if err := l.enterCluster(r); err != nil {
		return nil, err
	}
	reply := newJoinReply(l.local.State())
	reply.Greeting = l.prober.LocalHandshake()
	return json.Marshal(reply)
}

// enterCluster persists the membership and starts Raft. It is idempotent. The caller holds the store lock.
func (l *lifecycle) enterCluster(r joinRequest) error {
	err := l.local.Update(func(m *raftstore.Meta) error {
		switch {
		case r.Server != m.ServerID():
			return errors.New("the join request is for another server ID")
		case m.Cluster == r.Cluster:
			return errStateChanged
		case m.Cluster != "":
			return errors.New("already a member of another cluster")
		}
		m.Cluster, m.Key, m.Founder, m.Need, m.Ready = r.Cluster, r.Key, r.Founder, r.Need, r.Ready
		m.Joined, m.Merged, m.Supersedes = true, false, raftstore.AppendSuperseded(nil, r.Supersedes...)
		return nil
	})
	if errors.Is(err, errStateChanged) {
		return nil
	}
	if err != nil {
		return err
	}
	l.log.Info().Str("cluster", r.Cluster).Str("founder", r.Founder).Msg("joining a sentinel cluster")
	if err := l.raft.open(); err != nil {
		return err
	}
	l.peers.ScheduleHandshakes() // the cached handshakes may predate this cluster
	return nil
}
