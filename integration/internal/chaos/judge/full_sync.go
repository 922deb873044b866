package judge

import (
	"fmt"
	"slices"
)

// UnexpectedFullSync names a full sync that the design does not predict.
const UnexpectedFullSync = "unexpected-full-sync"

// A Recovery is the time from the first of some overlapping faults until redundancy is restored.
type Recovery struct {
	Servers []RecoveringServer
	// Damaged is set if a fault has cost a server its data or its position in the stream.
	Damaged bool
	// Orderly is set if every change of master was planned, and so has left no write behind.
	Orderly bool
}

// A RecoveringServer is what a server did during a [Recovery].
type RecoveringServer struct {
	Name          string
	FullSyncs     int  // that it received
	Restarted     bool // so it has lost the stream that it retained
	HadOwnWrites  bool // it discarded writes that its master lacked
	LackedBacklog bool // as a master, it no longer had the stream that a replica asked for
	SyncedBefore  bool // it had a full sync before that, at which its stream begins
}

// Check returns a violation for each server whose full syncs have no cause.
func (r Recovery) Check() (violations []Violation) {
	streamLost := slices.ContainsFunc(r.Servers, func(s RecoveringServer) bool {
		return s.LackedBacklog && (s.Restarted || s.SyncedBefore && s.HadOwnWrites && !r.Orderly)
	})
	for _, s := range r.Servers {
		if s.FullSyncs > 0 && !r.Damaged && !streamLost && (r.Orderly || !s.HadOwnWrites) {
			violations = append(violations, Violation{Name: UnexpectedFullSync, Detail: fmt.Sprintf("%s needed %d, although it had kept its data", s.Name, s.FullSyncs)})
		}
	}
	return violations
}
