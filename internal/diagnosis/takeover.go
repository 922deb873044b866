package diagnosis

import (
	"github.com/vedette-ha/vedette/internal/topology"
)

// takeoverCommand returns the shell command with which the reporting sentinel replaces the master without a
// majority. If target is nil, it prefers a replica that an operator has already promoted.
func takeoverCommand(ck *checker, target *topology.Server) string {
	options, silent := []string{"--takeover"}, 0
	for i := range ck.f.Sentinels {
		if s := &ck.f.Sentinels[i]; !s.Self && !s.Answers() && !s.Refused {
			silent++
		}
	}
	if 2*silent >= len(ck.f.Sentinels) { // the sentinel cannot rule out a partition
		options = append(options, "--force")
	}
	for i := range ck.f.Replicas {
		if r := &ck.f.Replicas[i]; target == nil && promotedWithoutMajority(ck.f, r) {
			target = r
		}
	}
	if target != nil {
		options = append(options, "--to", target.Addr)
	}
	return ck.toolCommand("failover", options...)
}

// promotedWithoutMajority reports whether s is a replica that accepts writes as a master, while the reporting
// sentinel can neither demote it nor fail over to it.
func promotedWithoutMajority(f *topology.Set, s *topology.Server) bool {
	serves := s.Up && !s.Down && s.Role == "master" && !s.Info.NoLoss.On && s.Info.Guard != GuardWaiting
	ours := s.Addr != f.Master.Addr && s.OtherSet == "" && s.Trouble != "stranger"
	return serves && ours && f.Undecided.Code == topology.NoMajority && f.Running == nil && !f.Leaderless()
}

// reportPromotedWithoutMajority warns that the sentinels will discard the writes to s once they have a majority.
func reportPromotedWithoutMajority(ck *checker, s *topology.Server, subject string) *Finding {
	return ck.report(KindManuallyPromoted, s.Addr, subject+" acts as a master, but this sentinel knows of no failover to it.").
		impact("If it was promoted manually, its new writes will be discarded when the other sentinels return.").
		instruct("In that case, stop writing to it. Only if the other sentinels are down and will stay down, make it the master instead", takeoverCommand(ck, s))
}
