package topology

import "time"

// Attempt is a history record: a failover, or a restart or restore of the master.
type Attempt struct {
	ID       uint64
	Old, New string
	By       string // the sentinel that runs the failover
	Step     string // failover phase: claimed, selected or switched
	Manual   bool
	Outcome  string
	Since    time.Duration // time since the start, or since the end if finished
	Lost     int64         // lower bound on lost replication bytes; 0: proven lossless; -1: unknown
	Repeats  int
	EndedAt  time.Time
	// when the new master took over; zero if it did not
	SwitchedAt time.Time
	// what was wrong with the old master
	Trouble string  `json:",omitempty"`
	Verdict Verdict `json:",omitempty"`
}

// LossWindow is how long lost writes are reported after the loss was recorded or measured.
const LossWindow = time.Hour

// Outcomes of history records in which the master kept its role. They are not failovers.
const (
	Restarted = "restarted" // the master restarted, and lost writes or may have
	Restored  = "restored"  // an operator chose older data
	Discarded = "discarded" // another server discarded writes that the master lacks
	Unparked  = "unparked"  // a Redis server started without being parked, which voids the no-loss guarantee
)

// KeepsMaster reports whether outcome belongs to a history record that is not a failover.
func KeepsMaster(outcome string) bool {
	return outcome == Restarted || outcome == Restored || outcome == Discarded || outcome == Unparked
}

// LossTotal sums up the data loss of failovers and other history records that are not proven lossless.
type LossTotal struct {
	Bytes   int64 `json:"bytes"`   // lower bound, in bytes of the replication stream
	Unknown int   `json:"unknown"` // number of records whose loss is unknown
}

// Label returns the note shown next to the health status, or "" if nothing was lost.
func (t LossTotal) Label() string {
	switch {
	case t.Bytes > 0:
		return "writes lost"
	case t.Unknown > 0:
		return "writes possibly lost"
	}
	return ""
}

// RecentLoss sums up s.Losses.
func (s *Set) RecentLoss() (total LossTotal) {
	for i := range s.Losses {
		if lost := s.Losses[i].Lost; lost < 0 {
			total.Unknown++
		} else {
			total.Bytes += lost
		}
	}
	return total
}
