package replication

import "time"

// A link that loses many packets, or all large ones, may still carry heartbeats. A replica therefore tells the
// sentinels for how long replication has been stuck in the network. Unlike linkCheck, that spans reconnections.

// minRepeatedProgress is the size from which an incomplete command counts as progress when it arrives again, after a
// reconnection. It exceeds a jumbo frame.
const minRepeatedProgress = 16 << 10

// linkStall is a replica's record of its link's progress.
type linkStall struct {
	checkedAt     time.Time
	healthyAt     time.Time // when the link last made progress, had nothing to carry, or was not to blame
	read, maxRead Offset    // link.readOffset at checkedAt, and its maximum
}

// noteBeat restarts the stall if b shows that nothing is under way, or that the master itself causes the delay.
func (l *link) noteBeat(b *MasterBeat, copyID string, now time.Time) {
	acked, awaited := b.Awaits.Of(copyID)
	missing := Offset(b.Offset) > l.readOffset || awaited && Offset(acked) < l.sentAck
	if a := l.attempt; a != nil {
		sent, listed := b.Syncs.Of(a.linkID)
		missing = !listed || !a.verified.Load() || sent > a.received.Load()
	}
	if !missing || b.Busy >= maxMasterBusy || b.Loading {
		l.stall.healthyAt = now
	}
}

// SampleLinkStall returns for how long this replica has received nothing new, although its master has sent more,
// lacks its ACK, or cannot be heard. Call it on every tick. readPaused is set while the server does not read the link.
func (n *Node) SampleLinkStall(readPaused bool, now time.Time) time.Duration {
	l, s := &n.link, &n.link.stall
	progressed := l.readOffset > s.maxRead || l.readOffset != s.read && l.readOffset-n.stream.Offset() >= minRepeatedProgress
	if progressed || readPaused || now.Sub(s.checkedAt) >= stallThreshold || !n.noLoss.enabled || !l.dependsOnNetwork() {
		s.healthyAt = now
	}
	if s.checkedAt, s.read, s.maxRead = now, l.readOffset, max(s.maxRead, l.readOffset); n.LinkState() == LinkTransfer {
		s.maxRead = 0 // the offset may decrease
	}
	if stalled := now.Sub(s.healthyAt); stalled >= linkPatience {
		return stalled
	}
	return 0
}

// dependsOnNetwork reports whether the link is up, or is being reopened without an error or a full sync.
func (l *link) dependsOnNetwork() bool {
	if a := l.attempt; a != nil {
		return !l.downSince.IsZero() && l.failedAttempts+l.failedSyncs == 0 && !a.refused.Load() && a.State() != LinkTransfer
	}
	return l.state == LinkConnected
}
