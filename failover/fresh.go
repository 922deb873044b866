package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

// An SDOWN caused by a partition says nothing about the master, and persists until the next PING gets
// through. ODOWN is therefore published as in Redis, but a failover starts only on fresh votes: those
// that no recent partition explains. The sentinel that starts it checks all votes itself, which also
// covers Redis Sentinels and older versions.

const (
	// minReprobe is the minimum time to probe the master after a partition heals. It lets a dial that
	// began during the partition time out, and the next one succeed.
	minReprobe = 1500 * time.Millisecond
	// healingTime is how much longer the network path to the master may take to recover than other
	// paths.
	healingTime = 5 * time.Second
	// maxReconnects is how often per outage a flapping link may postpone the failover.
	maxReconnects = 3
)

// contact tracks whether a part of the deployment is reachable.
type contact struct {
	lost       bool
	regainedAt time.Time
	reconnects int // times contact was regained since the master last replied
}

// update reports whether contact was regained just now.
func (c *contact) update(w *watch, lost bool, now time.Time) bool {
	if w.master.awaitingSince.IsZero() {
		c.reconnects = 0
	}
	regained := c.lost && !lost && c.reconnects < maxReconnects
	if c.lost = lost; regained {
		c.regainedAt = now
		c.reconnects++
	}
	return regained
}

// trackContact notes partitions, and probes the master on a new connection when one ends: the old
// connection may be in TCP retransmission backoff.
func (m *Machine) trackContact(w *watch) {
	reachable := 1
	for _, s := range w.peerViews {
		// Half of down-after, so that the partition is noticed before the master is SDOWN.
		since, timeout := s.peer.downTimer(w.settings())
		s.contact.update(w, !since.IsZero() && m.now.Sub(clock.Later(since, s.peer.lastReply)) >= timeout/2, m.now)
		if s.peer.voter && !s.contact.lost {
			reachable++
		}
	}
	majority := w.majorityContact.update(w, !m.isMajority(reachable), m.now)
	servers := w.serverContact.update(w, w.allDown(), m.now)
	w.leaderContact.update(w, m.quorum.Leader == "", m.now)
	if n := w.master; (majority || servers) && n.up && n.inFlight && m.now.Sub(n.lastPing) >= minReprobe/2 {
		n.reconnectBackoff, n.lastPing = 0, m.now
		m.emit(Reconnect{Node: n.id})
	}
}

func (m *Machine) isMajority(sentinels int) bool { return sentinels > len(m.quorum.Voters)/2 }

// freshODown reports whether the quorum is reached without votes that a partition may have caused.
// After a partition, votes from a majority count once the master has been probed again. Votes from a
// minority count only after a full down-after period.
func (m *Machine) freshODown(w *watch) bool {
	if w.majorityContact.lost {
		return false
	}
	s, n := w.settings(), w.master
	regained := clock.Later(w.majorityContact.regainedAt, w.serverContact.regainedAt)
	reprobe := max(minReprobe, min(s.DownAfter, healingTime))
	if n.refusedAt.After(regained) && !n.up && n.fault == FaultRefused {
		// A refused connection proves that the network works and the master is gone, so do not wait.
		reprobe = 0
	}
	if votes := m.freshVotes(w, regained, reprobe); votes >= s.Quorum && m.isMajority(votes) {
		return true
	}
	return m.freshVotes(w, clock.Later(regained, w.leaderContact.regainedAt), max(s.DownAfter, healingTime)) >= s.Quorum
}

// freshVotes counts the down votes of sentinels that have been connected throughout the master's
// outage, or for at least wait. It returns 0 if this sentinel, which reconnected at regained, does not
// qualify.
func (m *Machine) freshVotes(w *watch, regained time.Time, wait time.Duration) int {
	fresh := func(regained time.Time) bool {
		silent, due := w.master.awaitingSince, regained.Add(wait)
		if silent.IsZero() || !regained.After(silent) || !m.now.Before(due) {
			return true
		}
		w.wakeAt(due)
		return false
	}
	if !fresh(regained) {
		return 0
	}
	votes := 1
	for _, s := range w.peerViews {
		if _, down := m.reportsDown(w, s, m.now); down && !s.contact.lost && fresh(s.contact.regainedAt) && m.verifyReport(w, s) {
			votes++
		}
	}
	return votes
}

// verifyReport reports whether a peer's report is known to be current, and asks the peer otherwise. After
// a partition, an abandoned connection may deliver old reports at any time.
func (m *Machine) verifyReport(w *watch, s *peerView) bool {
	if s.contact.regainedAt.IsZero() || s.peer.foreign || m.now.Sub(s.verifiedAt) < m.timers.AskPeriod {
		return true
	}
	m.askMasterDown(w, s)
	return false
}
