package invariant

import (
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// The layout of a shard epoch.
const (
	epochsPerAssignment = 1 << 16
	epochsPerChange     = 1 << 40
)

// server is the state of a data server after its last step.
type server struct {
	runID   string
	dataset lineage.Dataset
	term    *term       // of which it is the master, or nil
	owns    *assignment // under which it is a supervised master, or nil
}

// ServerStep checks the data server at addr after an iteration of its event loop. state needs the run ID
// and the fields of INFO replication.
func (c *Checker) ServerStep(addr string, state *info.Server) {
	c.mu.Lock()
	defer c.mu.Unlock()
	next := &server{runID: state.RunID, dataset: state.Dataset}
	if state.NoLoss.Leads {
		next.term = c.checkMaster(addr, state)
	}
	if state.Role == info.RoleMaster && state.Shard.Log != "" {
		next.owns = c.checkOwner(addr, &state.Shard)
	}
	c.servers[addr] = next
	for _, set := range c.sets {
		if set.acked == nil || !hasCopy(set.Safety.Set, state.NoLoss.Copy) {
			continue
		}
		// A server reports no history while it loads its data, and only the recent part of a long one.
		if shared, related := lineage.Shared(state.Dataset, *set.acked); related {
			c.require(MembersHaveAckedWrites, shared >= set.acked.Offset, "%s has %v, but %v was acknowledged", addr, &next.dataset, set.acked)
		}
	}
}

func (c *Checker) checkMaster(addr string, state *info.Server) *term {
	own := &state.NoLoss
	t := c.terms[termID{own.Term, own.Copy}]
	if c.require(OneMasterPerTerm, t != nil, "%s is the master of term %d, which the Raft log has not given it", addr, own.Term); t == nil {
		return nil
	}
	last := c.servers[addr]
	c.require(OneMasterPerTerm, !t.begun || last != nil && last.term == t && last.runID == state.RunID, "%s resumes term %d", addr, own.Term)
	t.begun = true
	if safety := t.set.Safety; safety != nil && safety.Term == own.Term {
		for _, member := range safety.Set {
			c.require(MasterAwaitsMembers, hasCopy(own.Set, member.ID) || hasCopy(own.Joining, member.ID),
				"%s waits for %v and %v, but the in-sync set is %v", addr, own.Set, own.Joining, safety.Set)
		}
	}
	return t
}

func (c *Checker) checkOwner(addr string, shard *info.ShardStanding) *assignment {
	if shard.Epoch/epochsPerChange != shard.Change { // it has accepted supervision, but has no assignment yet
		return nil
	}
	if c.supervisors[shard.Change] == "" {
		c.supervisors[shard.Change] = shard.Log
	}
	c.require(OneSupervisor, c.supervisors[shard.Change] == shard.Log, "%s is supervised by %s, and another master by %s", addr, shard.Log, c.supervisors[shard.Change])
	// Increments by nodes stay below the next assignment, so only an epoch that was never issued can outrank it.
	c.require(AssignmentWins, c.assignments[shard.Epoch-shard.Epoch%epochsPerAssignment] != nil, "%s claims epoch %d, which the Raft log has not issued", addr, shard.Epoch)
	a := c.assignments[shard.Epoch]
	if a != nil {
		c.require(OneOwnerPerEpoch, a.owner == "" || a.owner == shard.ID, "nodes %s and %s both own epoch %d", a.owner, shard.ID, shard.Epoch)
		a.owner = shard.ID
	}
	return a
}
