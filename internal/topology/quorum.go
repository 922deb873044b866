package topology

// Voters returns the number of sentinels that are not known to lack a vote.
func (s *Set) Voters() (n int) {
	for i := range s.Sentinels {
		if !s.Sentinels[i].NonVoter {
			n++
		}
	}
	return n
}

// UsableSentinels returns the number of sentinels that can vote now.
func (s *Set) UsableSentinels() (n int) {
	for i := range s.Sentinels {
		if s.Sentinels[i].Usable() {
			n++
		}
	}
	return n
}

// VotersNeeded returns the number of sentinels that a failover needs: the quorum, and a majority.
func (s *Set) VotersNeeded() int { return max(s.Quorum, len(s.Sentinels)/2+1) }

// LacksVoters reports whether too few sentinels are usable to authorize a failover. They may still have
// a Raft leader.
func (s *Set) LacksVoters() bool {
	return len(s.Sentinels) > 0 && s.UsableSentinels() < s.VotersNeeded()
}

// QuorumBlocksBootstrap reports whether the sentinels cannot form a cluster because the quorum exceeds
// their number. A sentinel with no known peers is assumed to be still discovering them.
func (s *Set) QuorumBlocksBootstrap() bool {
	return s.Undecided.Code == Forming && len(s.Sentinels) > 1 && s.Quorum > len(s.Sentinels)
}

// Leaderless reports whether enough sentinels are available but they have yet to elect a Raft leader.
func (s *Set) Leaderless() bool {
	return s.Undecided.Code == NoMajority && s.UsableSentinels() >= max(len(s.Sentinels)/2+1, s.Quorum)
}

// MajorityStopped reports whether so many sentinels refuse connections that the rest are no majority.
func (s *Set) MajorityStopped() bool {
	stopped := 0
	for i := range s.Sentinels {
		if one := &s.Sentinels[i]; one.Refused && !one.Up {
			stopped++
		}
	}
	return 2*stopped >= len(s.Sentinels)
}

// Suppressed reports whether an operator or a setting prevents failovers from starting.
func (s *Set) Suppressed() bool {
	return s.Held.Code == Paused || s.Held.Code == Interval || s.Held.Code == Veto
}
