package membership

import (
	"strings"
	"time"
)

// This file implements cluster bootstrap as a pure function from BootstrapView to BootstrapStep.
//
// A sentinel without a cluster durably promises to join one candidate: the lowest ID among the mutually
// reachable sentinels. A candidate with enough promises bootstraps a Raft cluster and invites the
// others.
//
// Safety does not depend on promises. A new cluster makes no decisions until it has the required number
// of voters, and a sentinel belongs to only one cluster. Promises only speed up bootstrap, by keeping
// candidates from competing for members.

// Bootstrap timeouts, in hello periods.
const (
	// soloBootstrapPeriods is how long a sentinel with quorum 1 waits for peers before it bootstraps a
	// single-member cluster.
	soloBootstrapPeriods = 5
	// promiseExpiryPeriods is how long a bootstrap candidate may be unresponsive before a promise to
	// join its cluster expires.
	promiseExpiryPeriods = 10
)

// Promise names the bootstrap candidate whose cluster a sentinel will join. Round invalidates promises
// made for a candidacy that was since withdrawn.
type Promise struct {
	Candidate string `json:"candidate,omitempty"` // server id
	// Round counts the times that the candidate has offered to bootstrap a cluster.
	Round uint64 `json:"round,omitempty"`
}

// BootstrapView is the input of Bootstrap: the local view of a sentinel that has no cluster.
type BootstrapView struct {
	Self   string // myid
	Server string // our server id
	// Round counts the times that this sentinel has offered to bootstrap a cluster.
	Round   uint64
	Promise Promise

	Quorum int // highest quorum of any monitored master; 0 if there are none
	Expect int // bootstrap-expect, 0 if not set
	Period time.Duration
	// DataNodeUpFor is how long at least one data node has been reachable, or 0 if none is.
	DataNodeUpFor time.Duration
	// DiscoveringFor is the time since peer discovery started.
	DiscoveringFor time.Duration
	Peers          []BootstrapPeer // all known peers, including Redis Sentinels, sorted by ID
	// Excluded counts the sentinels with a different cluster-secret. They cannot join, but may fail
	// over the same masters.
	Excluded int
}

// BootstrapPeer describes another sentinel during bootstrap.
type BootstrapPeer struct {
	ID     string
	Server string // server ID; "" if it has never replied
	Fresh  bool   // it replied recently
	// Mutual is set if the peer replied recently and reports that it reaches this sentinel too.
	Mutual          bool
	UnresponsiveFor time.Duration
	Cluster         string  // "" if it is in no cluster
	Promise         Promise // whose cluster the peer will join; a candidate names itself
}

// BootstrapStep is the result of Bootstrap.
type BootstrapStep struct {
	Promise   Promise // whose cluster this sentinel will join; the caller must persist it
	Round     uint64
	Bootstrap bool // bootstrap a cluster now
	Need      int  // voters required before the cluster is ready
	Held      int  // sentinels that promised to join this one's cluster, including itself
	Wait      string
}

// Bootstrap returns the next step of a sentinel that belongs to no cluster.
func Bootstrap(v BootstrapView) BootstrapStep {
	s := BootstrapStep{Promise: v.Promise, Round: v.Round, Need: v.requiredVoters()}
	if p := v.clusteredPeer(); p != "" {
		s.Wait = "to be admitted to the cluster of " + p
		return s
	}
	s.updatePromise(v)
	if s.Promise.Candidate != v.Server {
		s.Wait = "for the sentinel " + s.Promise.Candidate + " to bootstrap the cluster"
		return s
	}
	s.Held = v.countPromises(s.Promise)
	switch {
	case v.Quorum == 0:
		s.Wait = "for a master to monitor"
	case len(v.Peers)+v.Excluded == 0 && v.Expect <= 1:
		s.Bootstrap = v.Quorum == 1 && v.DataNodeUpFor >= soloBootstrapPeriods*v.Period && v.DiscoveringFor >= soloBootstrapPeriods*v.Period
		s.Wait = "for other sentinels"
	default:
		s.Bootstrap = s.Held >= s.Need
		s.Wait = "for enough sentinels to agree to form a cluster"
	}
	return s
}

// requiredVoters returns the minimum initial cluster size: at least the quorum, bootstrap-expect, and a
// majority of all known sentinels, including dead ones and Redis Sentinels.
func (v BootstrapView) requiredVoters() int {
	return max(v.Quorum, (len(v.Peers)+v.Excluded+1)/2+1, v.Expect, 1)
}

// clusteredPeer returns the myid of a live peer that already belongs to a cluster, or "".
func (v BootstrapView) clusteredPeer() string {
	for _, p := range v.Peers {
		if p.Fresh && p.Cluster != "" {
			return p.ID
		}
	}
	return ""
}

// updatePromise makes, keeps or replaces this sentinel's promise to join a bootstrap candidate's
// cluster.
func (s *BootstrapStep) updatePromise(v BootstrapView) {
	best := v.candidate()
	switch {
	case s.Promise.Candidate == v.Server:
		// Let the peer with the lower ID bootstrap the cluster. This voids other sentinels' promises to
		// join ours.
		if best != nil {
			s.Promise = best.Promise
		}
	case s.Promise.Candidate != "" && !v.promiseExpired(s.Promise):
	case best != nil:
		s.Promise = best.Promise
	default:
		s.Round++
		s.Promise = Promise{v.Server, s.Round}
	}
}

// candidate returns the mutually reachable candidate with the lowest ID, or nil if none has a lower ID
// than this sentinel.
func (v BootstrapView) candidate() *BootstrapPeer {
	for i, p := range v.Peers {
		if p.ID > v.Self {
			return nil
		}
		if p.Mutual && p.Promise.Candidate == p.Server {
			return &v.Peers[i]
		}
	}
	return nil
}

// promiseExpired reports whether a promise to join a candidate's cluster is void, because the candidate
// withdrew, started a new bootstrap round or is unresponsive.
func (v BootstrapView) promiseExpired(given Promise) bool {
	for _, p := range v.Peers {
		if p.Server != given.Candidate {
			if p.Fresh && strings.HasPrefix(given.Candidate, p.ID) {
				return true // the candidate has a new server ID after losing its store or leaving a cluster
			}
			continue
		}
		withdrew := p.Fresh && p.Promise != given
		return withdrew || p.UnresponsiveFor >= promiseExpiryPeriods*v.Period
	}
	// The candidate has not been seen since startup.
	return v.DiscoveringFor >= promiseExpiryPeriods*v.Period
}

// countPromises counts the sentinels, including this one, that have promised to join the cluster it
// would bootstrap.
func (v BootstrapView) countPromises(own Promise) int {
	n := 1
	for _, p := range v.Peers {
		if p.Fresh && p.Cluster == "" && p.Promise == own {
			n++
		}
	}
	return n
}
