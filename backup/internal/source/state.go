package source

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/slot"
)

// State is what a data server reported at one time.
type State struct {
	Addr string
	info.Server
	// Fields holds the INFO fields by name, for those that [info.Server] lacks.
	Fields map[string]string

	// Layout is read before the replication offset, so the stream up to that offset includes every key
	// that was migrated to the slots.
	Layout Layout
	Nodes  []string // cluster node IDs of its shard
	// InMinority is set for a cluster node that cannot reach a majority of the masters.
	InMinority bool
}

// Layout is a cluster master's own view of its slots. If it is equal and not Open at two times, no slot
// has moved in between. It is the zero value outside Redis Cluster.
type Layout struct {
	catalog.Ownership
	Epoch int64
	Open  bool // keys are being migrated one by one
}

// Observe queries the server at addr.
func (s *Source) Observe(ctx context.Context, addr string) (*State, error) {
	state := &State{Addr: addr}
	if s.Cluster {
		nodes, err := s.clusterNodes(ctx, addr)
		if err != nil {
			return nil, err
		}
		state.readLayout(nodes)
		state.InMinority = diagnosis.InMinority(nodes)
	}
	v, err := s.deployment.Data(ctx, addr, "INFO")
	if err != nil {
		return nil, ServerError(addr, err)
	}
	state.Server, state.Fields = info.ParseServer(v.Text(), time.Now()), info.Map(v.Text())
	if state.Sentinel {
		return nil, fmt.Errorf("%s is a sentinel: pass it in --sentinel", addr)
	}
	if !lineage.IsID(state.ReplID) {
		return nil, fmt.Errorf("%s reports no replication ID", addr)
	}
	return state, nil
}

func (s *State) readLayout(nodes []diagnosis.ClusterNode) {
	var own slot.Set
	for i := range nodes {
		n := &nodes[i]
		if s.Layout.Assigned += n.Count(); !n.Is("myself") {
			continue
		}
		for _, r := range n.Slots {
			for i := r.First; i <= r.Last; i++ {
				own[i] = true
			}
		}
		s.Layout.Epoch, s.Layout.Open, s.Nodes = n.Epoch, len(n.Open) > 0, shardNodes(nodes, n.ID)
	}
	s.Layout.Slots = own.String()
}

// ObserveMaster is like Observe, but fails unless the server's data is authoritative. A replica
// qualifies only if the operator has named it.
func (s *Source) ObserveMaster(ctx context.Context, addr string) (*State, error) {
	state, err := s.Observe(ctx, addr)
	switch {
	case err != nil:
		return nil, err
	case state.Cluster && !s.Cluster && clusterOf(s.Name) == s.Name:
		return nil, unavailablef("%s belongs to a Redis Cluster that the sentinels do not supervise, or not yet: "+
			"to use the cluster without them, pass --cluster %[1]s", addr)
	case state.Cluster && !s.Cluster:
		return nil, fmt.Errorf("%s is one shard of a Redis Cluster, which is backed up and restored as a whole: "+
			"pass the cluster's name in --master, or use --cluster %s", s.Name, addr)
	case state.Loading:
		return nil, unavailablef("%s is loading its data", addr)
	case state.Fields["vedette_not_ready"] != "":
		return nil, unavailablef("%s is not ready: %s", addr, state.Fields["vedette_not_ready"])
	case !state.IsMaster() && (s.Name != "" || s.Cluster):
		return nil, unavailablef("%s is no longer the master", addr)
	case !state.IsMaster() && !state.MasterLinkUp:
		return nil, unavailablef("%s is a replica that is disconnected from its master", addr)
	}
	return state, nil
}

// IsMaster reports whether the server has the master role.
func (s *State) IsMaster() bool { return s.Role == info.RoleMaster }

// HasObservers reports whether the server can send its stream without counting the reader as a replica.
func (s *State) HasObservers() bool { return s.Fields["connected_observers"] != "" }

// retainedField is reported by the servers that also accept the replication ID of any ancestor.
const retainedField = "vedette_retained_bytes"

// History returns the replication IDs from which the server accepts a partial resync, and its offset.
func (s *State) History() lineage.Dataset {
	if s.Fields[retainedField] != "" && s.Dataset.Known() {
		return lineage.Dataset{Chain: s.Dataset.Chain.Continuous(), Offset: s.MasterOffset, Written: s.MasterOffset}
	}
	return lineage.FromInfo(s.ReplID, s.ReplID2, s.MasterOffset, s.SecondOffset)
}

// Lineage returns all replication IDs that the server remembers.
func (s *State) Lineage() lineage.Chain {
	if s.Dataset.Known() {
		return s.Dataset.Chain
	}
	return s.History().Chain
}

// HasBacklog reports whether the server's offset counts its writes.
func (s *State) HasBacklog() bool { return s.Fields["repl_backlog_active"] == "1" }

// BacklogStart returns the oldest offset from which the server can send its stream.
func (s *State) BacklogStart() int64 {
	return info.Int(s.Fields["repl_backlog_first_byte_offset"], 0) - 1 - info.Int(s.Fields[retainedField], 0)
}

// OnlineReplicas returns the addresses of the replicas that have synced, the most current first.
func (s *State) OnlineReplicas() (addrs []string) {
	acks := slices.Clone(s.Acks)
	slices.SortStableFunc(acks, func(a, b info.Ack) int { return cmp.Compare(b.Offset, a.Offset) })
	for _, a := range acks {
		if a.Addr.Port > 0 {
			addrs = append(addrs, a.Addr.String())
		}
	}
	return addrs
}

// Follows reports whether the server is a connected replica on master's branch that has applied every
// replicated command.
func (s *State) Follows(master *State) bool {
	return !s.IsMaster() && s.MasterLinkUp && !s.Loading && s.ReplID == master.ReplID && s.Skipped == 0
}

const (
	// catchUpTimeout is the replication lag above which a replica is not in sync.
	catchUpTimeout = time.Second
	catchUpPoll    = 10 * time.Millisecond
	// maxCandidates limits the time spent on replicas that do not respond.
	maxCandidates = 3
)

// InSyncReplica returns a replica that has reached master's offset and is acceptable, or nil.
func (s *Source) InSyncReplica(ctx context.Context, master *State, acceptable func(*State) bool) *State {
	if !master.IsMaster() {
		return nil
	}
	addrs := master.OnlineReplicas()
	for _, addr := range addrs[:min(len(addrs), maxCandidates)] {
		for began := time.Now(); time.Since(began) < catchUpTimeout; time.Sleep(catchUpPoll) {
			r, err := s.Observe(ctx, addr)
			if err != nil || !r.Follows(master) || !acceptable(r) {
				break
			}
			if r.MasterOffset >= master.MasterOffset {
				return r
			}
		}
	}
	return nil
}

// Masters locates and observes the master of every shard.
func (s *Source) Masters(ctx context.Context) ([]*State, error) {
	shards, err := s.Locate(ctx)
	if err != nil {
		return nil, err
	}
	masters := make([]*State, len(shards))
	for i, shard := range shards {
		if masters[i], err = s.ObserveMaster(ctx, shard.Master); err != nil {
			return nil, err
		}
	}
	return masters, nil
}

// Settled reports whether the masters own every assigned slot exactly once, and none is migrating keys
// one by one.
func Settled(masters []*State) bool {
	var owners []catalog.Ownership
	for _, m := range masters {
		if m.Layout.Open {
			return false
		}
		owners = append(owners, m.Layout.Ownership)
	}
	return catalog.Complete(owners)
}
