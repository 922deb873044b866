// Package lease is an executable specification of no-loss-reads lease, the only part of no-loss mode that
// depends on clocks. See replication/DESIGN.md and replication/lease.go. Only its tests use it.
//
// Master A has the replicas B and C. Each clock ticks in steps of its own, so a process may stall, and a
// message may be delayed, for any time between any two steps. The sentinels may try to promote any
// member of the in-sync set at any time.
package lease

import "github.com/vedette-ha/vedette/internal/testsupport/modelcheck"

// spec sets the durations, in ticks, and may seed a bug.
type spec struct {
	Lease uint8
	// Drift is how far a replica's clock may be ahead of the master's, or behind it. During one lease
	// it can gain twice as much, so a promise lasts Lease + 2*Drift.
	Drift int8
	Bug   bug
}

// In a state, each time is the number of ticks that remain on its owner's clock.
type state struct {
	lease     uint8 // the master may serve reads until this ends
	requested uint8 // the lease that the latest marker will grant; it started when that was sent
	replicas  [2]replica
	read      readPhase
	leased    bool // the result of the master's clock check for this read

	// History variables.
	overwritten bool // a promoted replica has acknowledged a write
	missesWrite bool // that happened before the client sent the current read
	staleRead   bool
}

type replica struct {
	member   bool // the master waits for its ACKs
	marker   markerPhase
	promise  uint8 // it refuses NOLOSS LEAD until this ends
	ahead    int8  // ticks by which its clock is ahead of the master's
	promoted bool
}

// markerPhase is the progress of the latest REPLCONF GETACK LEASE to one replica.
type markerPhase uint8

const (
	noMarker markerPhase = iota
	sent
	acked // the master may see the ACK at any later time
)

type readPhase uint8

const (
	noRead readPhase = iota
	received
	executed
)

// bug is a deliberate departure from the protocol. The tests require that each causes a stale read.
type bug string

const (
	ignoreDrift      bug = "make the promise too short for the drift"
	countFromAck     bug = "start the lease when the ACKs arrive"
	checkClockFirst  bug = "check the clock before executing the read"
	forgetPromise    bug = "forget the promise in a restart"
	keepLeaseOnJoin  bug = "keep the lease when a replica joins"
	countSnapshotAck bug = "count the ACK of a snapshot as a promise"
)

func (c spec) model() modelcheck.Model[state] {
	return modelcheck.Model[state]{
		Init:       state{replicas: [2]replica{{member: true}, {member: false}}},
		Steps:      c.steps,
		Invariants: []modelcheck.Property[state]{{Name: "FreshReads", Holds: func(s state) bool { return !s.staleRead }}},
	}
}

type successors = modelcheck.Next[state]

func (c spec) steps(s state, next *successors) {
	c.clockSteps(s, next)
	c.masterSteps(s, next)
	c.readSteps(s, next)
	for i := range s.replicas {
		c.replicaSteps(s, i, next)
	}
}

func (c spec) clockSteps(s state, next *successors) {
	if min(s.replicas[0].ahead, s.replicas[1].ahead) > -c.Drift {
		t := s
		t.lease, t.requested = tick(s.lease), tick(s.requested)
		t.replicas[0].ahead--
		t.replicas[1].ahead--
		next.Step(t, "A's clock ticks")
	}
	for i, r := range s.replicas {
		if r.ahead < c.Drift {
			r.ahead, r.promise = r.ahead+1, tick(r.promise)
			next.Step(s.with(i, r), "%c's clock ticks", 'B'+i)
		}
	}
}

// masterSteps are replication.Node.RenewLease, Leased and admitReplicas. Only the latest marker counts.
func (c spec) masterSteps(s state, next *successors) {
	t := s.withMarkers(sent)
	t.requested = c.Lease
	next.Step(t, "A sends a lease marker")

	if s.ackedByMembers() {
		t := s.withMarkers(noMarker)
		if t.lease, t.requested = s.requested, 0; c.Bug == countFromAck {
			t.lease = c.Lease
		}
		next.Step(t, "A has the ACKs of all members, and extends its lease")
	}
	if !s.replicas[1].member {
		t := s
		if c.Bug != keepLeaseOnJoin {
			t = s.withMarkers(noMarker)
			t.lease, t.requested = 0, 0
		}
		t.replicas[1].member = true
		next.Step(t, "C joins the in-sync set")
	}
}

// readSteps are server.noLoss.useLease.
func (c spec) readSteps(s state, next *successors) {
	t := s
	switch s.read {
	case noRead:
		t.read, t.missesWrite = received, s.overwritten
		next.Step(t, "a client sends a read to A")
	case received:
		t.read = executed
		next.Step(t, "A executes the read")
	case executed:
		t.read, t.missesWrite, t.leased = noRead, false, false
		next.Step(t, "A holds the reply, as with no-loss-reads confirm")
		if s.leased {
			t.staleRead = s.missesWrite
			next.Step(t, "A replies under its lease")
		}
	}
	if s.lease > 0 && (s.read == executed || c.Bug == checkClockFirst) {
		s.leased = true
		next.Step(s, "A finds that its lease is valid")
	}
}

// replicaSteps are replication.Node.Promise, RestoreNoLoss and becomeActiveMaster.
func (c spec) replicaSteps(s state, i int, next *successors) {
	r, name := s.replicas[i], 'B'+i
	if r.promoted {
		s.overwritten = true
		next.Step(s, "%c acknowledges a write", name)
		return
	}
	if r.marker == sent {
		t := r
		t.marker, t.promise = acked, c.promise()
		next.Step(s.with(i, t), "%c promises, and acknowledges the marker", name)
	}
	if r.marker == sent {
		// A full sync that keeps the copy ID skips the marker, so Node.putOnline discards the request.
		t := s.withMarkers(noMarker)
		if t.requested = 0; c.Bug == countSnapshotAck {
			t = s
			t.replicas[i].marker = acked
		}
		next.Step(t, "%c loads a snapshot taken after the marker, and acknowledges its offset", name)
	}
	if r.promise > 0 {
		t := r
		if t.promise = c.promise(); c.Bug == forgetPromise {
			t.promise = 0
		}
		next.Step(s.with(i, t), "%c restarts with its data and copy ID", name)
	}
	if r.member && r.promise == 0 {
		r.promoted = true
		next.Step(s.with(i, r), "%c executes NOLOSS LEAD", name)
	}
}

func (c spec) promise() uint8 {
	if c.Bug == ignoreDrift {
		return c.Lease + uint8(2*c.Drift) - 1
	}
	return c.Lease + uint8(2*c.Drift)
}

func (s state) ackedByMembers() bool {
	for _, r := range s.replicas {
		if r.member && r.marker != acked {
			return false
		}
	}
	return true
}

func (s state) with(i int, r replica) state {
	s.replicas[i] = r
	return s
}

func (s state) withMarkers(p markerPhase) state {
	s.replicas[0].marker, s.replicas[1].marker = p, p
	return s
}

func tick(remaining uint8) uint8 { return max(remaining, 1) - 1 }
