package replication

import "time"

// controlCommands is the state of a master's PINGs and GETACKs. They change no data, but advance the offset.
type controlCommands struct {
	frozen       func() bool // Options.Frozen
	lastPing     time.Time
	noPingUntil  time.Time // see Hush
	acksDeferred bool      // RequestAcks was called while the offset was frozen
}

// append adds a command to s unless the offset is frozen, and reports whether it did.
func (c *controlCommands) append(s *Stream, frame string) bool {
	if c.frozen != nil && c.frozen() {
		return false
	}
	s.appendControl(frame)
	return true
}

// RequestAcks sends REPLCONF GETACK to all replicas. Call it at most once per event-loop iteration,
// regardless of how many clients issued WAIT. While the offset is frozen, the request is deferred.
func (n *Node) RequestAcks() { n.requestAcks(getAckFrame) }

// RequestProbeAcks is like RequestAcks for a reply that waits for the disks anyway. Replicas take the usual argument
// as a sign of reads, and then move their fsyncs off the event loop.
func (n *Node) RequestProbeAcks() { n.requestAcks(probeFrame) }

func (n *Node) requestAcks(frame string) {
	wanted := n.IsMaster() && len(n.replicas) > 0
	n.control.acksDeferred = wanted && !n.control.append(n.stream, frame)
}

// Hush suppresses PINGs until the given time so that the replication offset stays fixed. In a Redis
// Cluster manual failover, the replica waits until its offset equals the one that the master announced.
func (n *Node) Hush(until time.Time) { n.control.noPingUntil = until }

// ping appends a periodic PING to the stream so that replicas do not time out.
func (n *Node) ping(now time.Time) {
	if len(n.consumers) == 0 || n.control.lastPing.IsZero() {
		n.control.lastPing = now
	}
	due := now.Sub(n.control.lastPing) >= n.conf.PingPeriod ||
		n.conf.PingFirst && n.stream.Offset() == 0 && n.AckedBy(0) > 0
	if due && n.mayAppendPeriodic(now) && n.control.append(n.stream, pingFrame) {
		n.control.lastPing = now
	}
}

// mayAppendPeriodic reports whether this server may add a PING or GETACK that no reply waits for.
func (n *Node) mayAppendPeriodic(now time.Time) bool {
	return n.IsMaster() && n.failover.state == NoFailover && !now.Before(n.control.noPingUntil) && !n.Gated()
}
