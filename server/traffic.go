package server

import (
	"fmt"
	"net"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/symptoms"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/outcomes"
	"github.com/vedette-ha/vedette/server/internal/traffic"
	"github.com/vedette-ha/vedette/server/loop"
)

// This file follows the requests that package traffic selects, from their arrival until their replies are
// released. Commands that block, such as BLPOP, are counted but not timed.

// requestTimer holds the state of request timing.
type requestTimer struct {
	traffic.Tracker
	loop *loop.Loop
	repl *replication.Node
	aof  *appendonly.File

	pending  []timedRequest
	failures outcomes.Failures
	misses   outcomes.Misses
	symptoms symptoms.Tracker

	// pollDelay estimates how long this iteration's new input has waited in the kernel, and previousTurn is
	// when the last iteration began.
	pollDelay, previousTurn time.Duration
	diskTime                time.Duration // spent on the event loop in this iteration

	rotatedAt    time.Duration
	rotatedBytes uint64
	baselineAt   time.Duration
	probedAt     time.Duration // when a probe last appended to the replication stream
}

// timedRequest is a sampled request whose reply has not been released.
type timedRequest struct {
	traffic.Sample
	c        *session
	replyEnd uint64        // output position
	at       time.Duration // Terms covers the time until then
	awaits   waitState
	offset   replication.Offset // end of the replication stream after its first iteration
	probe    bool
}

// waitState is what a held reply waited for at the end of an iteration.
type waitState struct {
	held, disk bool
	replica    *replication.Replica // the slowest, if one is
}

// maxTimedRequests bounds the work per iteration while replies are held for long.
const maxTimedRequests = 256

// beginIteration estimates when the input of this iteration arrived. If the poller did not have to wait, that
// was at some point during the previous iteration, which ended at end.
func (t *requestTimer) beginIteration(now, end, previousLength time.Duration) {
	t.pollDelay, t.previousTurn, t.diskTime = 0, end-previousLength, 0
	if now-end < previousLength/8 {
		t.pollDelay = previousLength / 2
	}
}

// noteArrival is called when c has new input. A client that was served in the previous iteration has only just
// received its replies.
func (c *session) noteArrival() {
	s := c.srv
	if c.arrivedAt = s.loop.TurnMono; c.readAt < s.requests.previousTurn {
		c.arrivedAt -= s.requests.pollDelay
	}
}

func requestKind(cmd *command.Command, wrote bool) info.RequestKind {
	switch {
	case wrote || cmd.Has(command.Write):
		return info.Write
	case cmd.Has(command.ReadOnly) || cmd.Script || cmd.Name == "EXEC":
		return info.Read
	}
	return info.OtherRequest
}

// timeRequest starts to follow the request that c has just executed, beginning at start.
func (c *session) timeRequest(kind info.RequestKind, start time.Duration) {
	s := c.srv
	weight := s.requests.Weight(kind)
	if c.awaitsReply() || c.retrying != nil || c.arrivedAt == 0 {
		return
	}
	terms := info.Terms{Queue: max(start-c.arrivedAt, 0), Execution: s.cmdMono - start}
	if w := s.throttle.admitted; w.c == c && !w.forIndexes {
		terms.Queue, terms.Replica = 0, terms.Queue
	}
	s.requests.follow(timedRequest{Sample: traffic.Sample{Kind: kind, Weight: weight, Terms: terms}, c: c, replyEnd: c.outputPosition(), at: s.cmdMono})
}

func (t *requestTimer) follow(r timedRequest) {
	if len(t.pending) < maxTimedRequests {
		t.pending = append(t.pending, r)
	}
}

// advance runs at the end of an iteration, at now.
func (t *requestTimer) advance(now time.Duration) {
	kept := 0
	for i := range t.pending {
		r := &t.pending[i]
		released := r.isReleased()
		if t.charge(r, now, released); !r.awaits.held {
			r.offset = t.repl.Stream().Offset()
		}
		switch c := r.c; {
		case !released:
			r.awaits = waitState{held: true, disk: t.aof.Safe().Before(c.hold.Await().Place), replica: r.awaits.replica}
			if !r.awaits.disk {
				r.awaits.replica = t.repl.SlowestMember()
			}
			t.pending[kept], kept = *r, kept+1
			continue
		case !c.closed && r.Kind == info.Write && now-t.baselineAt >= baselineInterval:
			t.baselineAt = now
			t.noteBaselines(r)
		}
		if !r.probe {
			r.Replica = replicaAddr(r.awaits.replica)
			t.Add(&r.Sample)
		}
	}
	clear(t.pending[kept:])
	t.pending = t.pending[:kept]
}

// baselineInterval limits the cost of noteBaselines.
const baselineInterval = 500 * time.Millisecond

// noteBaselines learns from a finished write or probe how fast the disk and the replicas can be.
func (t *requestTimer) noteBaselines(r *timedRequest) {
	if r.Terms.Disk > 0 {
		t.Baseline(info.StallDisk, r.Terms.Disk)
	}
	if !r.awaits.held {
		return
	}
	t.Baseline(info.CauseReplica, r.Terms.Total())
	for _, replica := range t.repl.Replicas() {
		if replica.AckOffset() >= r.offset {
			t.Baseline(info.CauseReplica+replicaAddr(replica), r.Terms.Total())
		}
	}
}

// isReleased reports whether the reply may be sent, or its client has given up.
func (r *timedRequest) isReleased() bool {
	c := r.c
	return c.closed || !c.hold.Held() || c.netOut+uint64(c.hold.ReleasedEnd()-c.sent) >= r.replyEnd
}

// charge adds the time since r.at to the term that r has waited for. The event loop ends a wait only after
// its other work, so that part of the last iteration is queueing.
func (t *requestTimer) charge(r *timedRequest, now time.Duration, released bool) {
	rest := now - r.at
	r.at = now
	take := func(term *time.Duration, d time.Duration) {
		d = min(d, rest)
		*term, rest = *term+d, rest-d
	}
	if !r.awaits.held || r.awaits.disk {
		take(&r.Terms.Disk, t.diskTime)
	}
	switch {
	case !r.awaits.held:
		take(&r.Terms.Queue, rest)
	case released:
		take(&r.Terms.Queue, now-t.loop.TurnMono-t.diskTime)
	}
	if r.awaits.disk {
		take(&r.Terms.Disk, rest)
	}
	take(&r.Terms.Replica, rest)
}

func replicaAddr(r *replication.Replica) string {
	if r == nil {
		return ""
	}
	ip, port := r.Addr()
	return net.JoinHostPort(ip, strconv.Itoa(port))
}

// countError counts an error reply to c's request, but not one inside its transaction or script.
func (c *session) countError() {
	if s := c.srv; c.isApplication() && s.effects.depth <= 1 {
		kind := info.OtherRequest
		if c.lastCmd != nil {
			kind = requestKind(c.lastCmd, false)
		}
		s.requests.Failed(kind, s.effects.depth == 1 || c.awaitsReply())
	}
}

// profileCall records a command for INFO busiest. A script stands for the commands that it calls, and the
// commands of a transaction for their EXEC.
func (s *Server) profileCall(c *session, cmd *command.Command, args [][]byte, took time.Duration) {
	if c == s.scripts.caller || cmd.Name == "EXEC" || c.control && c.class != classMaster {
		s.requests.Profile(nil)
		return
	}
	s.requests.Profile(&traffic.Call{Command: cmd.Full, Key: firstKey(cmd, args), Client: c.Application(), Took: took})
}

// maxShownKey is the length in bytes to which key names are truncated.
const maxShownKey = 128

func firstKey(cmd *command.Command, args [][]byte) string {
	if keys, _ := cmd.Keys(args); len(keys) > 0 {
		return resp.Shorten(args[keys[0].Pos], maxShownKey)
	}
	return ""
}

// Application describes c by what its connection pool has in common.
func (c *session) Application() string {
	if c.class == classMaster {
		return "the master"
	}
	host, _, _ := net.SplitHostPort(c.Addr())
	if c.attrs.Name != "" {
		return fmt.Sprintf("%.64s at %s (user %s)", c.attrs.Name, host, c.user.Name())
	}
	return host + " (user " + c.user.Name() + ")"
}

func (s *Server) rotateTraffic() {
	t, bytes := &s.requests, s.stats.NetIn+s.stats.NetOut
	t.Rotate(s.loop.TurnMono-t.rotatedAt, bytes-min(t.rotatedBytes, bytes))
	t.rotatedAt, t.rotatedBytes = s.loop.TurnMono, bytes
	t.failures.Rotate(s.signals, s.table, s.changeLog.HasRemoval())
	t.misses.Rotate(s.signals, s.stats.Lookups, s.stats.Evicted)
	s.recordSymptoms()
	s.recordFanOut()
}
