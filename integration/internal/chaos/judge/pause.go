package judge

import (
	"fmt"
	"time"
)

// LongPause is the violation of a limit on the pause after a single fault.
const LongPause = "long-pause"

// A Guarantee is a row of the table of single faults in docs/concepts/guarantees.md. Its value is the row's first cell.
type Guarantee string

// The guarantees that chaos checks.
const (
	PlannedFailover Guarantee = "Planned failover, or SIGTERM to the master"
	MasterExits     Guarantee = "The master's process exits"
	MasterSilent    Guarantee = "The master's host freezes, loses power or is partitioned"
	OtherFails      Guarantee = "A replica, a sentinel or their host fails"
	MasterDiskHangs Guarantee = "The master's disk hangs"
	MasterDiskFails Guarantee = "The master's disk is full or returns errors"
	ReplicaDisk     Guarantee = "A replica's disk hangs or is slow"
	Forgotten       Guarantee = "A firewall forgets established connections"
	LinkFails       Guarantee = "The link between the master and a replica's host fails"
	ProxyLinkFails  Guarantee = "The link between the master and an application's host fails"
	ReplicaLink     Guarantee = "A replica's link is slow or loses packets"
	MasterLink      Guarantee = "The master's link loses so many packets, or all large ones, that replication stops"
	SentinelsStall  Guarantee = "All sentinels stall for seconds, then a replica fails"
	RequestBlocks   Guarantee = "A client's script or command never ends"
	ClientExhausts  Guarantee = "A client stops reading, or leaks connections"
)

// PauseLimits returns the longest pause that each guarantee allows. A test compares it with the manual.
func PauseLimits() map[Guarantee]time.Duration {
	return map[Guarantee]time.Duration{
		PlannedFailover: 500 * time.Millisecond, MasterExits: 500 * time.Millisecond, MasterSilent: time.Second,
		ReplicaLink: 2 * time.Second, MasterLink: 3 * time.Second,
		OtherFails: time.Second, MasterDiskHangs: 3 * time.Second, ReplicaDisk: 2 * time.Second,
		Forgotten: time.Second, LinkFails: time.Second, SentinelsStall: time.Second,
		MasterDiskFails: 2 * time.Second, ProxyLinkFails: time.Second,
		RequestBlocks: 6 * time.Second, ClientExhausts: time.Second,
	}
}

// maxChainDelay limits how much more than one sleeping thread a failover may suffer from a busy machine. It
// wakes a chain of threads in several processes, but a short one. Without a limit, a steady load would
// excuse any pause.
const maxChainDelay = 2 * time.Second

// A Pause is the longest wait of a client for a reply, from a single fault until the deployment had recovered.
type Pause struct {
	Guarantee Guarantee
	From, To  time.Time
	// Backoff is how much longer than configured the sentinels wait for a silent master, after false verdicts.
	Backoff time.Duration
	// Leased is set with no-loss-reads lease, which the reference deployment does not use.
	Leased bool
	// Stalled is how long the machine itself was unable to run a thread between From and To.
	Stalled time.Duration
}

// Took returns the duration of the pause.
func (p Pause) Took() time.Duration { return p.To.Sub(p.From) }

// leasePromise is how long a replica that has granted a read lease refuses to become master.
const leasePromise = 480 * time.Millisecond

// Extension returns how much the manual's exceptions add to the limit.
func (p Pause) Extension() time.Duration {
	switch g := p.Guarantee; {
	case g == MasterSilent, g == MasterLink:
		return p.Backoff
	case p.Leased && (g == PlannedFailover || g == MasterExits):
		return leasePromise
	}
	return 0
}

func (p Pause) limit() time.Duration { return PauseLimits()[p.Guarantee] + p.Extension() }

// Excused reports whether the pause exceeded its limit, but by no more than the machine's stalls explain.
func (p Pause) Excused() bool {
	return p.Took() > p.limit() && p.Took() <= p.limit()+p.Stalled+min(2*p.Stalled, maxChainDelay)
}

// Check returns a violation if the pause was too long.
func (p Pause) Check() []Violation {
	if p.Took() <= p.limit() || p.Excused() {
		return nil
	}
	return []Violation{{LongPause, fmt.Sprintf("%s: a request sent at %s waited for %v; the limit is %v, and the machine stalled for %v",
		p.Guarantee, p.From.Format(TimeFormat), p.Took().Round(time.Millisecond), p.limit(), p.Stalled.Round(time.Millisecond))}}
}
