package snapshot

import "github.com/vedette-ha/vedette/replication"

// maxPacedSyncStream is the amount of new writes, in bytes, after which a full sync is no longer paced. They
// count toward the replica's output buffer limit.
const maxPacedSyncStream = 16 << 20

// yieldToWrites permits the snapshot to pause, if clients have written since the last call.
func (j *job) yieldToWrites() {
	if j.m.Changes == j.pacedChanges {
		return
	}
	j.pacedChanges = j.m.Changes
	if incoming := int64(j.m.repl.Stream().Offset() - j.offset); j.mayYield(incoming) {
		j.pacer.Permit(incoming)
	}
}

// mayYield reports whether the server is monitored, and neither writes nor another snapshot wait for this one.
func (j *job) mayYield(incoming int64) bool {
	m := j.m
	if !m.repl.RecordsLineage() {
		return false
	}
	for _, r := range m.repl.Consumers() {
		if r.State() == replication.WaitStart {
			return false
		}
	}
	switch {
	case j.aof != nil:
		return m.aof.Complete() && !m.aof.Lost() && m.aof.Err() == nil
	case j.done != nil || j.beforeRename != nil: // a rescue, restore, migration or repair
		return false
	case j.sync == nil:
		return true
	}
	for _, r := range m.repl.Replicas() {
		if r.State() == replication.Online {
			return incoming < maxPacedSyncStream && m.repl.Obstacle(m.loop.Now()) == ""
		}
	}
	return false // the data has no second copy
}
