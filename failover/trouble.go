package failover

import "time"

// Trouble is what is wrong with an instance, in more detail than s_down. It has a field of its own and
// the events +trouble and -trouble, besides everything that Redis shows.
type Trouble string

// The kinds of trouble. Wrong credentials, names or certificates alone never lead to a failover: see
// abstains.
const (
	TroubleNone     Trouble = ""
	TroubleRefused  Trouble = "refused"         // nobody listens at its address
	TroubleSilent   Trouble = "silent"          // it does not answer, nor refuse connections
	TroubleLoading  Trouble = "loading"         // it loads its data set
	TroubleBusy     Trouble = "busy"            // a script runs
	TroubleDisk     Trouble = "disk_error"      // it cannot write to its disk
	TroubleDenied   Trouble = "denied"          // wrong password or missing permission
	TroubleRenamed  Trouble = "renamed_command" // PING or INFO are unknown to it
	TroubleName     Trouble = "unresolved"      // it is away and its host name does not resolve
	TroubleCert     Trouble = "certificate"     // its TLS certificate, or ours, is not accepted
	TroubleRole     Trouble = "wrong_role"      // it says that it has another role than it should
	TroubleEmpty    Trouble = "empty"           // a master that came back without data
	TroubleStale    Trouble = "stale"           // a master that came back with older data
	TroubleStranger Trouble = "stranger"        // a server that is not of this set has its address
	troubleGrace            = 2 * time.Second   // how long a role may differ: it may be changing
	troubleSilentAt         = 2                 // silent after down-after divided by this
)

// trouble returns what is wrong with n now, or nothing.
func (m *Machine) trouble(w *watch, n *node) Trouble {
	speaks := m.speaks(w, n)
	switch {
	case n.certificate != "":
		return TroubleCert
	case !n.up && n.unnamed:
		return TroubleName
	case !n.up && n.fault == FaultRefused:
		return TroubleRefused
	case speaks && (n.denied || n.infoClass.denies()):
		return TroubleDenied
	case speaks && (n.lastClass == ReplyUnknown || n.infoClass == ReplyUnknown):
		return TroubleRenamed
	}
	if due := n.silentFrom(w.settings()); !due.IsZero() && !m.now.Before(due) {
		return TroubleSilent
	}
	switch {
	case m.identify(w, n) == identityStranger:
		return TroubleStranger
	case n == w.master && m.stale(w):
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
	case !n.infoAt.IsZero() && n.reported != n.role && n.reported != RoleUnknown &&
		m.now.Sub(n.reportedAt) >= troubleGrace:
		return TroubleRole
	}
	return TroubleNone
}

// speaks reports whether n has answered lately, be it with an error.
func (m *Machine) speaks(w *watch, n *node) bool {
	return m.now.Before(n.lastReply.Add(w.settings().DownAfter))
}

// silentFrom returns when the instance counts as silent unless it answers, zero if no answer is
// missing. An error is an answer, too. The time begins again with a new connection, unless the instance
// was silent before: accepting a connection is no answer.
func (n *node) silentFrom(s *Settings) time.Time {
	if n.unanswered.IsZero() {
		return time.Time{}
	}
	since := later(n.unanswered, n.lastReply)
	if n.up && n.troubled != TroubleSilent {
		since = later(since, n.changed)
	}
	return since.Add(s.DownAfter / troubleSilentAt)
}

// noticeTrouble announces trouble that begins, ends or changes its kind.
func (m *Machine) noticeTrouble(w *watch) {
	for _, n := range w.nodes {
		if n.probe {
			continue
		}
		now := m.trouble(w, n)
		if due := n.silentFrom(w.settings()); !due.IsZero() && m.now.Before(due) {
			w.wake(due)
		}
		if now == n.troubled {
			continue
		}
		if now == TroubleSilent {
			if ok, again := m.mayJudge(m.now); !ok {
				w.wake(again)
				continue
			}
		}
		if n.troubled != TroubleNone {
			m.onNode(Notice, "-trouble", w, n, "#"+string(n.troubled))
		}
		if now != TroubleNone {
			m.onNode(Notice, "+trouble", w, n, "#"+string(now))
		}
		if now == TroubleSilent && w.settings().DownAfter > silencesLeast {
			n.silences.note(m.now)
		}
		n.troubled = now
	}
}

// silences are the last times at which a node fell silent, the newest first.
type silences [silencesMost]time.Time

const (
	silencesMost = 16
	silencesFor  = 10 * time.Minute // older ones do not count
	// silencesLeast is a down-after-milliseconds with which the load of a machine alone has nodes fall
	// silent for moments.
	silencesLeast = 2 * time.Second
)

func (s *silences) note(now time.Time) {
	copy(s[1:], s[:])
	s[0] = now
}

// count returns how many there were lately; 0 if that has ended.
func (s *silences) count(now time.Time) (n int) {
	if now.Sub(s[0]) > time.Minute {
		return 0
	}
	for _, at := range s {
		if !at.IsZero() && now.Sub(at) < silencesFor {
			n++
		}
	}
	return n
}
