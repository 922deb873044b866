package replication

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// A firewall that forgets a connection drops its packets without telling either end. The master's
// heartbeats, which arrive on another connection, reveal that: they say what the master has sent and what
// it has received. Silence alone never closes the link, so an idle, busy or unreachable master causes no
// reconnect.

const (
	// linkPatience is how long data may be missing before the link is reopened. The time that it takes to
	// connect is added, and each reopening that does not help doubles the sum.
	linkPatience = 200 * time.Millisecond
	// handshakePatience replaces linkPatience during the handshake, where AUTH may be throttled.
	handshakePatience = time.Second
	// fullSyncPatience is added if a full sync has just ended, or if reopening the link might cause one.
	fullSyncPatience = 2 * time.Second
	maxDoublings     = 6
	// slowAttempt is the age from which a replica's first attempt needs heartbeats.
	slowAttempt = 500 * time.Millisecond
	// maxMasterBusy is the age of an iteration from which the master may be withholding data itself.
	maxMasterBusy = 100 * time.Millisecond
	// maxBeatGap is the time between two heartbeats above which one of the servers may have stalled.
	maxBeatGap = 220 * time.Millisecond
)

// MasterBeat is a heartbeat of this replica's master.
type MasterBeat struct {
	info.Beat
	Setup    time.Duration // how long the heartbeat connection took to establish
	Reopened bool          // that connection has just replaced a silent one
}

// linkCheck is a replica's evidence that its link is dead.
type linkCheck struct {
	lastBeat     time.Time
	stream, acks stall
	attempt      stall
	listed       *Attempt // the last attempt that the master has listed in Syncs
	doublings    int
	missing      Offset // the master's offset when the link was last reopened
}

// stall measures for how long a position has not advanced although it should.
type stall struct {
	position int64
	since    time.Time // zero if nothing is missing
}

// observe returns the duration of the stall. A new stall is assumed to have lasted for head.
func (s *stall) observe(missing bool, position int64, now time.Time, head time.Duration) time.Duration {
	switch {
	case !missing:
		*s = stall{}
		return 0
	case s.since.IsZero() || s.position != position:
		*s = stall{position, now.Add(-head)}
	}
	return now.Sub(s.since)
}

// WantsHeartbeats reports whether this replica should listen to its master's heartbeats.
func (n *Node) WantsHeartbeats(now time.Time) bool {
	if a := n.link.attempt; a != nil {
		return a.State() != LinkConnecting && now.Sub(a.began) >= slowAttempt
	}
	return n.link.state == LinkConnected || n.link.state == LinkTransfer
}

// CheckLink reopens the link to the master if the heartbeat b shows that it no longer carries data.
func (n *Node) CheckLink(b MasterBeat, now time.Time) {
	n.link.noteBeat(&b, n.noLoss.copyID, now)
	c := &n.link.check
	if b.Busy >= maxMasterBusy || b.Loading || now.Sub(c.lastBeat) > maxBeatGap {
		c.stream, c.acks, c.attempt = stall{}, stall{}, stall{}
	}
	if c.lastBeat = now; b.Busy >= maxMasterBusy || b.Loading {
		return
	}
	if n.link.state == LinkConnected {
		n.checkStream(b, now)
	} else {
		n.checkAttempt(b, now)
	}
}

func (n *Node) checkStream(b MasterBeat, now time.Time) {
	l, c := &n.link, &n.link.check
	if l.legacySync {
		return // the offsets are not comparable
	}
	acked, awaited := b.Awaits.Of(n.noLoss.copyID)
	if l.readOffset >= c.missing && (!awaited || Offset(acked) >= c.missing) {
		c.doublings = 0
	}
	var head time.Duration
	if b.Reopened {
		head = linkPatience * 3 / 4 // the link has probably been dead for as long as the heartbeats
	}
	streamStall := c.stream.observe(Offset(b.Offset) > l.readOffset, int64(l.readOffset), now, head)
	_, syncing := b.Syncs.Of(l.id)
	ackStall := c.acks.observe(awaited && Offset(acked) < l.sentAck || syncing && l.awaitingStream, acked, now, head)
	patience := (linkPatience + b.Setup) << c.doublings
	unapplied := b.Offset - int64(n.stream.Offset()) // a partial resync starts at the applied offset
	if l.awaitingStream || unapplied > n.conf.BacklogSize {
		patience += fullSyncPatience
	}
	switch {
	case streamStall >= patience:
		n.logf(Warning, "The master has sent data that does not arrive, although its heartbeats do: reopening the link")
	case ackStall >= patience:
		n.logf(Warning, "The master does not receive this replica's acknowledgements, although its heartbeats arrive: reopening the link")
	default:
		return
	}
	*c = linkCheck{doublings: min(c.doublings+1, maxDoublings), missing: Offset(b.Offset)}
	n.emit(CloseMaster{})
	n.MasterLost(false, now)
}

// checkAttempt restarts an attempt that waits for data which the master has sent, or should have sent.
func (n *Node) checkAttempt(b MasterBeat, now time.Time) {
	a, c := n.link.attempt, &n.link.check
	if a == nil || a.failover || a.fenced || a.refused.Load() {
		c.attempt = stall{}
		return
	}
	missing, patience, what := true, handshakePatience, "The master does not reply to the handshake"
	if a.verified.Load() {
		missing, patience, what = c.syncIsMissing(a, b), linkPatience+fullSyncPatience, "The master's sync data does not arrive"
	}
	if c.attempt.observe(missing, a.lastIO.Load(), now, 0) < (patience+b.Setup)<<c.doublings {
		return
	}
	n.logf(Warning, "%s, although its heartbeats arrive: reconnecting", what)
	c.attempt, c.doublings = stall{}, min(c.doublings+1, maxDoublings)
	n.cancelAttempt()
	n.connect(now)
}

// syncIsMissing reports whether a, which has sent PSYNC, waits in vain. A slow snapshot can cause long silences.
func (c *linkCheck) syncIsMissing(a *Attempt, b MasterBeat) bool {
	sent, listed := b.Syncs.Of(a.linkID)
	if listed {
		c.listed = a
	}
	switch received := a.received.Load(); {
	case !a.reading.Load():
		return false
	case listed:
		return sent > received
	default: // PSYNC was lost, or the master has closed the connection. Otherwise its list is full.
		return received == 0 || c.listed == a
	}
}

// Syncs returns, for the master's heartbeats, the bytes sent to each replica whose sync is not complete.
func (n *Node) Syncs() (sent info.Acks) {
	for _, r := range n.replicas {
		if !r.streaming || !r.hasAcked {
			sent = sent.With(r.peer.linkID, r.written)
		}
	}
	return sent
}

// AwaitedAcks returns the connected members of the in-sync set that have not acknowledged the whole
// stream, for the master's heartbeats.
func (n *Node) AwaitedAcks() (acks info.Acks) {
	for _, m := range n.noLoss.members {
		if r := n.replicaByCopyID(m.ID); r != nil && r.ackOffset < n.stream.Offset() {
			acks = acks.With(m.ID, int64(r.ackOffset))
		}
	}
	return acks
}
