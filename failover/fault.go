package failover

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
)

const (
	wrongRoleGrace      = 2 * time.Second // time allowed for a role change to complete
	unresponsiveDivisor = 2               // a node is unresponsive after down-after divided by this
)

// classifyFault returns the current fault of n, or TroubleNone.
func (m *Machine) classifyFault(w *watch, n *node) Trouble {
	responsive := m.repliedRecently(w, n)
	switch {
	case n.certificate != "":
		return TroubleCert
	case !n.up && n.unresolved:
		return TroubleName
	case !n.up && n.fault == FaultRefused:
		return TroubleRefused
	case responsive && (n.denied || n.infoClass.isAuthError()):
		return TroubleDenied
	case responsive && (n.lastClass == ReplyUnknown || n.infoClass == ReplyUnknown):
		return TroubleRenamed
	}
	if due := n.unresponsiveAt(w.settings()); !due.IsZero() && !m.now.Before(due) {
		return TroubleSilent
	}
	switch {
	case m.identify(w, n) == identityForeign:
		return TroubleStranger
	case n == w.master && m.masterStale(w):
		if n.info.Keys == 0 {
			return TroubleEmpty
		}
		return TroubleStale
	case n.lastClass == ReplyLoading:
		return TroubleLoading
	case n.lastClass == ReplyBusy:
		return TroubleBusy
	case n.lastClass == ReplyMisconf || n.info.DiskError:
		return TroubleDisk
	case n.checks.failing && n.up:
		return TroubleNoConnections
	case !n.infoAt.IsZero() && n.reported != n.role && n.reported != RoleUnknown &&
		m.now.Sub(n.reportedAt) >= wrongRoleGrace:
		return TroubleRole
	}
	return TroubleNone
}

// repliedRecently reports whether n sent any reply, even an error, within down-after.
func (m *Machine) repliedRecently(w *watch, n *node) bool {
	return m.now.Before(n.lastReply.Add(w.settings().DownAfter))
}

// unresponsiveAt returns when n becomes unresponsive, or zero if no reply is outstanding. Any reply
// restarts the timer. A new connection does too, unless n is already unresponsive: accepting a
// connection does not prove liveness.
func (n *node) unresponsiveAt(s *Settings) time.Time {
	if n.awaitingSince.IsZero() {
		return time.Time{}
	}
	since := clock.Later(n.awaitingSince, n.lastReply)
	if n.up && n.lastTrouble != TroubleSilent {
		since = clock.Later(since, n.changed)
	}
	return since.Add(s.DownAfter / unresponsiveDivisor)
}

// announceFaults publishes +trouble and -trouble when a node's fault changes.
func (m *Machine) announceFaults(w *watch) {
	for _, n := range w.nodes {
		if n.probe {
			continue
		}
		fault := m.classifyFault(w, n)
		if due := n.unresponsiveAt(w.settings()); !due.IsZero() && m.now.Before(due) {
			w.wakeAt(due)
		}
		if fault == n.lastTrouble {
			continue
		}
		if fault == TroubleSilent {
			if ok, retryAt := m.mayTimeOut(m.now); !ok {
				w.wakeAt(retryAt)
				continue
			}
		}
		if n.lastTrouble != TroubleNone {
			m.nodeEvent(Notice, "-trouble", w, n, "#"+string(n.lastTrouble))
		}
		if fault != TroubleNone {
			m.nodeEvent(Notice, "+trouble", w, n, "#"+string(fault))
		}
		if fault == TroubleSilent && w.settings().DownAfter > stallMinDownAfter {
			n.stalls.note(m.now)
		}
		n.lastTrouble = fault
	}
}

// stallHistory holds the last times at which a node became unresponsive, newest first.
type stallHistory [maxStalls]time.Time

const (
	maxStalls   = 16
	stallWindow = 10 * time.Minute // older stalls are ignored
	// Stalls are tracked only if down-after exceeds stallMinDownAfter. With shorter timeouts, host load
	// alone causes them.
	stallMinDownAfter = 2 * time.Second
)

func (s *stallHistory) note(now time.Time) {
	copy(s[1:], s[:])
	s[0] = now
}

// count returns the number of stalls within stallWindow, or 0 if there was none in the last minute.
func (s *stallHistory) count(now time.Time) (n int) {
	if now.Sub(s[0]) > time.Minute {
		return 0
	}
	for _, at := range s {
		if !at.IsZero() && now.Sub(at) < stallWindow {
			n++
		}
	}
	return n
}
