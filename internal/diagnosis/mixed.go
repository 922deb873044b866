package diagnosis

import (
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/topology"
)

// adoptionGuide is the page that leads from Redis Sentinel to no-loss mode.
const adoptionGuide = "docs/how-to/sentinels-only.md"

// withoutPassiveStates returns f without the Raft states that are normal while a Redis Sentinel would lead the
// failover. A minority of Vedette sentinels has no Raft cluster, or no leader, and needs neither to vote.
func withoutPassiveStates(f *topology.Set) *topology.Set {
	if !f.RedisFailsOver() {
		return f
	}
	g := *f
	if slices.Contains([]string{topology.Forming, topology.NoMajority, topology.Behind, topology.Outvoted}, g.Undecided.Code) {
		g.Undecided = topology.Reason{}
	}
	g.Sentinels = slices.Clone(f.Sentinels)
	for i := range g.Sentinels {
		s := &g.Sentinels[i]
		s.State, s.Joining, s.NonVoter = "", false, false
	}
	return &g
}

// checkMixed says what a mix of Redis Sentinels and Vedette sentinels tolerates.
func (ck *checker) checkMixed() {
	f := ck.f
	if !f.Mixed() {
		return
	}
	const gap = "Losing a host with a Vedette sentinel can therefore prevent a failover."
	found := ck.report(KindMixedSentinels, "", fmt.Sprintf("The sentinels of %s are mixed: %d of %d still run Redis Sentinel.", f.Name, f.RedisSentinels(), len(f.Sentinels))).
		advise("Switch the remaining ones, or go back; see " + adoptionGuide + ".")
	switch {
	case f.Copies != nil || f.Voting != nil || f.Cluster != "":
		found.impact("In no-loss mode and for a Redis Cluster, Vedette sentinels never vote for a Redis Sentinel. " + gap)
	case !f.VotesForRedis():
		found.impact("A Vedette sentinel runs an older version, which never votes for a Redis Sentinel. " + gap).
			advise("Upgrade the Vedette sentinels, or switch the remaining ones; see " + adoptionGuide + ".")
	case f.RedisFailsOver():
		found.impact("A Redis Sentinel would lead the next failover, with the votes of the Vedette sentinels but without their checks.")
	default:
		found.impact("If too few Vedette sentinels survive a fault, a Redis Sentinel leads the failover, without their checks.")
	}
}
