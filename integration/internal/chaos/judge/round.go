// Package judge checks the invariants of a chaos run against what clients and observers recorded.
// It is pure: it reads no clock and does no I/O. ../README.md states the invariants.
package judge

import "time"

// Round holds the observations from one round of faults. Processes are identified by name, not by
// address.
type Round struct {
	NoLoss          bool
	FailoverTimeout time.Duration

	Writes   []Write             // acknowledged in this round, or inherited from earlier ones
	Samples  map[string][]Sample // by server, oldest first
	Views    map[string][]View   // by sentinel, oldest first
	Outages  []Outage
	Restarts []Restart
	Deleted  []int // keys that all servers had deleted before the faults
	Forfeit  Forfeit
	// LossAccepted is set if the faults left too few voters, and an operator has accepted the loss of data.
	LossAccepted bool

	FirstFault, Healed time.Time
	Probes             []Probe // after healing, oldest first
	Final              *Set    // the master's keys after recovery; nil without recovery

	HistoryBefore, HistoryAfter []Record
}

// A Write is an acknowledged write of a unique key.
type Write struct {
	Key           int
	Sent          time.Time
	Server, RunID string // the process that acknowledged it
	Inherited     bool   // all servers held it when the round began
}

// A Sample lists the keys that a server held at some instant between Asked and At.
type Sample struct {
	Asked, At time.Time
	Keys      Set
}

// A View is one sentinel's view of the master. RunID is the master's run ID, or empty if the sentinel
// did not reply, considers the master down or knows of a failover.
type View struct {
	At    time.Time
	RunID string
}

// An Outage is a period in which some sentinel, or node of a cluster, may have been unable to reach Node.
type Outage struct {
	Node     string
	From, To time.Time
}

// A Restart records that a server process was stopped.
type Restart struct {
	Server  string
	At      time.Time
	Durable time.Time // data held by this time is guaranteed to be on disk
	// Replaced means that the next process has another disk or address.
	Replaced bool
}

// A Probe is one inspection of the deployment after healing. The fields were measured in this order.
type Probe struct {
	At        time.Time
	Healthy   bool   // vedette status reported HEALTHY
	Writable  bool   // a new client could write
	Converged bool   // all servers have the same digest
	Tilt      bool   // recovery is incomplete, and a sentinel is in TILT mode
	Pending   string // why recovery is incomplete; empty if it is complete
}

// A Record is an entry of SENTINEL HISTORY.
type Record struct{ ID, Started, Selected, Switched, Repeats, LostBytes int64 }

// Set is a set of small non-negative integers. The zero value is empty.
type Set struct{ words []uint64 }

// Add inserts key.
func (s *Set) Add(key int) {
	for len(s.words) <= key/64 {
		s.words = append(s.words, 0)
	}
	s.words[key/64] |= 1 << (key % 64)
}

// All returns the keys in ascending order.
func (s *Set) All() (keys []int) {
	for key := range 64 * len(s.words) {
		if s.Has(key) {
			keys = append(keys, key)
		}
	}
	return keys
}

// Has reports whether key is in the set.
func (s *Set) Has(key int) bool { return key/64 < len(s.words) && s.words[key/64]&(1<<(key%64)) != 0 }
