package cluster

import "time"

// orphanedFor is how long a master must be without a working replica before one of another
// master moves to it.
const orphanedFor = 5 * time.Second

// migrate moves this replica to a master that has none, if its own has the most.
func (s *State) migrate() {
	if s.self.IsMaster() || !s.standing.up || !s.conf.ReplicaMigration {
		return
	}
	most := 0
	working := make(map[*Node]int)
	for _, n := range s.nodes {
		if n.Master != nil && n.Flags&(Suspect|Failed) == 0 {
			working[n.Master]++
			most = max(most, working[n.Master])
		}
	}
	orphan := s.orphan(working)
	own := working[s.self.Master]
	if orphan == nil || own < most || own < 2 || own <= s.conf.MigrationBarrier || s.since(orphan.orphanedAt) <= orphanedFor {
		return
	}
	for _, n := range s.nodes { // of all who could, the one with the lowest id goes
		if n == s.self {
			s.logf("Migrating to orphaned master %s", orphan)
			s.follow(orphan)
			return
		}
		if n.Master != nil && working[n.Master] == most && n.Flags&(Suspect|Failed) == 0 {
			return
		}
	}
}

// orphan finds the first master with slots that had replicas and has no working one. working
// counts these.
func (s *State) orphan(working map[*Node]int) (first *Node) {
	for _, n := range s.nodes {
		if !n.IsMaster() || n.Flags&Failed != 0 || n.Flags&MigrateTo == 0 || n.slots == 0 || working[n] > 0 {
			n.orphanedAt = time.Time{}
			continue
		}
		if n.orphanedAt.IsZero() {
			n.orphanedAt = s.now
		}
		if first == nil {
			first = n
		}
	}
	return first
}
