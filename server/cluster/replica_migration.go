package cluster

import "time"

// replicaMigrationDelay is how long a master must lack a healthy replica before another shard's replica
// migrates to it.
const replicaMigrationDelay = 5 * time.Second

// migrateReplica moves this replica to an orphaned master, if its current master has the most healthy
// replicas.
func (s *State) migrateReplica() {
	if s.self.IsMaster() || !s.health.up || !s.conf.ReplicaMigration {
		return
	}
	maxReplicas := 0
	working := make(map[*Node]int)
	for _, n := range s.nodes {
		if n.Master != nil && n.Flags&(Suspect|Failed) == 0 {
			working[n.Master]++
			maxReplicas = max(maxReplicas, working[n.Master])
		}
	}
	orphan := s.findOrphanedMaster(working)
	own := working[s.self.Master]
	if orphan == nil || own < maxReplicas || own < 2 || own <= s.conf.MigrationBarrier || s.since(orphan.orphanedAt) <= replicaMigrationDelay {
		return
	}
	for _, n := range s.nodes { // the candidate with the lowest node ID migrates
		if n == s.self {
			s.logf("Migrating to orphaned master %s", orphan)
			s.becomeReplicaOf(orphan)
			return
		}
		if n.Master != nil && working[n.Master] == maxReplicas && n.Flags&(Suspect|Failed) == 0 {
			return
		}
	}
}

// findOrphanedMaster returns the first master with slots that once had replicas but now has no healthy
// one. working is the number of healthy replicas per master.
func (s *State) findOrphanedMaster(working map[*Node]int) (first *Node) {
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
