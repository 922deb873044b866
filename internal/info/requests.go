package info

import (
	"fmt"
	"strconv"
	"time"
)

// RequestKind classifies client requests.
type RequestKind int

// The kinds of requests. A script or transaction is a write if it changed data.
const (
	Read RequestKind = iota
	Write
	OtherRequest // accesses no key, such as PING
	NumRequestKinds
)

func (k RequestKind) String() string { return [...]string{"read", "write", "other"}[k] }

// Terms split the time from a request's arrival to its reply.
type Terms struct {
	Queue     time.Duration // waiting for the event loop, before and after execution
	Execution time.Duration
	Disk      time.Duration // waiting for the local AOF
	Replica   time.Duration // waiting for the slowest replica, beyond Disk
}

// Total returns the sum of the terms.
func (t Terms) Total() time.Duration { return t.Queue + t.Execution + t.Disk + t.Replica }

// Add adds u, scaled by factor, to t.
func (t *Terms) Add(u Terms, factor float64) {
	scale := func(d time.Duration) time.Duration { return time.Duration(float64(d) * factor) }
	*t = Terms{t.Queue + scale(u.Queue), t.Execution + scale(u.Execution), t.Disk + scale(u.Disk), t.Replica + scale(u.Replica)}
}

// String returns t as part of an INFO field.
func (t Terms) String() string {
	return fmt.Sprintf("queue_usec=%d,execution_usec=%d,disk_usec=%d,replica_usec=%d",
		t.Queue.Microseconds(), t.Execution.Microseconds(), t.Disk.Microseconds(), t.Replica.Microseconds())
}

// Requests describes the requests of one kind in the last few seconds. The durations are 0 without samples.
type Requests struct {
	PerSecond, ErrorsPerSecond float64
	P50, P99                   time.Duration
	Mean                       Terms
}

// String returns r as the value of an INFO field.
func (r Requests) String() string {
	return fmt.Sprintf("per_sec=%.1f,errors_per_sec=%.1f,p50_usec=%d,p99_usec=%d,%v",
		r.PerSecond, r.ErrorsPerSecond, r.P50.Microseconds(), r.P99.Microseconds(), r.Mean)
}

func parseRequests(p map[string]string) Requests {
	return Requests{rate(p["per_sec"]), rate(p["errors_per_sec"]), micros(p["p50_usec"]), micros(p["p99_usec"]),
		Terms{micros(p["queue_usec"]), micros(p["execution_usec"]), micros(p["disk_usec"]), micros(p["replica_usec"])}}
}

// maxRate keeps a rate finite, which JSON requires.
const maxRate = 1e12

func rate(text string) float64 {
	if n, _ := strconv.ParseFloat(text, 64); n > 0 {
		return min(n, maxRate)
	}
	return 0
}

// Causes of slow requests, besides [StallCommand] and [StallDisk].
const (
	// CauseReplica is followed by the replica's address, unless several are equally slow.
	CauseReplica = "replica_"
	CauseQueue   = "queue" // more work than the event loop can do, with no slow command in it
)

// SlowRequests is a server's verdict that its clients have been slow for a while. It is zero otherwise.
type SlowRequests struct {
	Cause string
	Kind  RequestKind // the slowest kind
	For   time.Duration
	Requests
}

// String returns s as the value of an INFO field.
func (s SlowRequests) String() string {
	return fmt.Sprintf("cause=%s,kind=%v,for_usec=%d,%v", s.Cause, s.Kind, s.For.Microseconds(), s.Requests)
}

// maxAddrBytes fits a host name and a port.
const maxAddrBytes = 300

func parseSlowRequests(p map[string]string) SlowRequests {
	for kind := range NumRequestKinds {
		if cause := p["cause"]; kind.String() == p["kind"] && len(cause) <= maxAddrBytes && IsToken(cause) {
			return SlowRequests{cause, kind, micros(p["for_usec"]), parseRequests(p)}
		}
	}
	return SlowRequests{}
}

// Traffic is a Vedette server's measurement of its clients' requests.
type Traffic struct {
	Measured      bool // false for Redis and older versions
	Reads, Writes Requests
	Slow          SlowRequests `json:",omitzero"`
	ThrottledBy   string       `json:",omitzero"` // the replica for which repl-flow-control slows writers down
}

func (t *Traffic) parse(f Field) {
	switch f.Name {
	case "recent_requests_read":
		t.Measured, t.Reads = true, parseRequests(Pairs(f.Value))
	case "recent_requests_write":
		t.Writes = parseRequests(Pairs(f.Value))
	case "repl_throttled_by":
		t.ThrottledBy = f.Value
	case "slow_requests":
		t.Slow = parseSlowRequests(Pairs(f.Value))
	}
}
