package cluster

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// authority records what chooses each shard's master: elections among the masters, as in Redis, or the
// Raft log of a supervising sentinel cluster. Each switch between the two has a change number, which is
// odd for supervision and even for elections. The number is a fencing token: a node rejects commands
// that do not match the last change it accepted, so delayed or duplicated commands are harmless.
//
// The high bits of an epoch hold the change number, so every claim of a later change beats all earlier
// claims. Sentinels assign only multiples of 65536, which leaves the epochs in between to unsupervised
// nodes.
type authority struct {
	// supervisor is the ID of the sentinel cluster that runs this node's failovers. It is empty if
	// there is none.
	supervisor string
	// change is the sequence number of the last accepted switch between failover by election and
	// failover by sentinels, or 0 if there was no switch.
	change uint64

	// A supervised master holds a lease that sentinels must renew, because they may have promoted
	// another node in the meantime.
	// confirmedAt is the start of the lease: the latest timestamp from [State.Question] that a sentinel
	// echoed, or zero.
	confirmedAt time.Time
	rivalEpoch  uint64 // highest epoch in which another master claimed our slots; 0 if none
	contested   wire.Slots
	rivalSeenAt time.Time // when the claim in rivalEpoch was received

	// decisionEpoch is the config epoch in which this node began waiting for the sentinels to commit or
	// abort a slot migration, or 0 if it is not waiting. A restart loses the migration state, so the
	// node then serves only after it is assigned a newer epoch, which implies that the migration was
	// decided.
	decisionEpoch uint64
	// restarted is true if the node restarted while it waited for the sentinels to commit or abort a
	// slot migration.
	restarted bool
}

const (
	epochsPerAssignment = 1 << 16 // spacing of the epochs that sentinels assign
	// epochsPerChange is the number of epochs reserved for each period between two switches of failover
	// mode (by election or by sentinels).
	epochsPerChange = 1 << 40
	maxChange       = maxEpoch/epochsPerChange - 2
)

// isSupervisedEpoch reports whether epoch belongs to a period in which sentinels, rather than
// elections, choose the masters.
func isSupervisedEpoch(epoch uint64) bool { return epoch/epochsPerChange%2 == 1 }

// VotesDecide reports whether this node may take part in elections and bump its own epoch. It may not
// while sentinels supervise it. Nor may it after seeing an epoch that sentinels assigned, which means
// that they supervise the cluster and have yet to contact this node.
func (s *State) VotesDecide() bool {
	return s.authority.supervisor == "" && (!isSupervisedEpoch(s.currentEpoch) || failpoint.Enabled(failpoint.CountOn))
}

// Led returns the error for commands that are unavailable under sentinel supervision, or nil if the
// cluster is unsupervised.
func (s *State) Led() error {
	if s.VotesDecide() {
		return nil
	}
	// Keep the words "Sentinels lead": released versions of the "vedette cluster remove" command match
	// on them.
	return errors.New("Sentinels lead this cluster. Use SENTINEL FAILOVER to change a master, or SENTINEL REMOVE to end supervision")
}

// Authority returns the ID of the supervising sentinel cluster (empty if none) and the number of the
// last accepted switch between elections and supervision.
func (s *State) Authority() (supervisor string, change uint64) {
	return s.authority.supervisor, s.authority.change
}

// hasAssignment reports whether the sentinels have assigned slots and an epoch to this node's shard
// since they last took control of its failovers.
func (s *State) hasAssignment() bool {
	return s.authority.supervisor != "" && s.self.shardMaster().ConfigEpoch/epochsPerChange == s.authority.change
}

// mayServe reports whether this node may serve clients. It is false for a supervised master that the
// sentinels may have replaced.
func (s *State) mayServe() bool {
	a := &s.authority
	switch {
	case a.supervisor == "" || !s.self.IsMaster():
		return true
	case a.rivalEpoch > s.self.ConfigEpoch:
		return false
	case !s.hasAssignment():
		// The sentinels cannot have replaced this node: they assign no master until all masters have
		// accepted supervision.
		return true
	case a.confirmedAt.IsZero(), s.MustRenew():
		return false
	}
	return s.since(a.confirmedAt) <= s.leaseDuration() || s.confirmedByReplicas()
}

// minLease is the minimum time for which a master may serve after a sentinel confirms its role. It
// spans more than two polls by the sentinels.
const minLease = 3 * time.Second

// leaseDuration returns how long a master may serve after a sentinel confirms its role. It counts from
// the timestamp that [State.Question] issued and the sentinel echoed.
func (s *State) leaseDuration() time.Duration { return max(s.conf.NodeTimeout, minLease) }

// Question returns a timestamp that a sentinel must echo to [State.LeadBy] to renew this master's
// lease, its time-limited permission to serve clients. wanted is false for a master whose lease was
// renewed recently.
func (s *State) Question() (asked time.Time, wanted bool) {
	a := &s.authority
	return s.now, !s.self.IsMaster() || !s.hasAssignment() || a.decisionEpoch != 0 || a.rivalEpoch > s.self.ConfigEpoch || s.since(a.confirmedAt) > s.leaseDuration()/3
}

// confirmedByReplicas reports whether every replica confirmed within the lease duration that it still
// replicates from this node. Sentinels promote only replicas, so this rules out a failover.
func (s *State) confirmedByReplicas() bool {
	for _, r := range s.Replicas(s.self) {
		if s.since(r.replicaConfirmedAt) > s.leaseDuration() {
			return false
		}
	}
	return true
}

// fenceForRival stops serving clients because another master claims our slots with a higher epoch. No
// keys are deleted. The fence lasts until a sentinel demotes this master, assigns the contested slots
// to the other master, or grants this master a lease that starts after the claim arrived.
func (s *State) fenceForRival(rival uint64, claims *wire.Slots) {
	if rival > s.authority.rivalEpoch {
		s.authority.rivalEpoch, s.authority.contested, s.authority.rivalSeenAt, s.health.dirty = rival, *claims, s.now, true
		s.logf("Another master has a newer claim to this node's slots. Waiting for confirmation from a sentinel")
	}
}

// text formats a for nodes.conf. It must be a single token, because Redis parses the vars line as
// name-value pairs and skips unknown names.
func (a *authority) text() string {
	supervisor := a.supervisor
	if supervisor == "" {
		supervisor = "-"
	}
	return supervisor + ":" + strconv.FormatUint(a.change, 10)
}

func parseAuthority(text string) (a authority, err error) {
	supervisor, change, _ := strings.Cut(text, ":")
	if a.change, err = strconv.ParseUint(change, 10, 64); err != nil || a.change > maxChange {
		return a, errors.New("expected ID:NUMBER")
	}
	if a.supervisor = supervisor; supervisor == "-" {
		a.supervisor = ""
	} else if !isSupervisorID(supervisor) {
		return a, fmt.Errorf("%q is not a valid sentinel cluster ID", supervisor)
	}
	return a, nil
}

// isSupervisorID reports whether id is a well-formed sentinel cluster ID.
func isSupervisorID(id string) bool {
	return id != "" && len(id) <= 64 && strings.Trim(id, "0123456789abcdefghijklmnopqrstuvwxyz") == ""
}
