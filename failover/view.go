package failover

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// MasterView is SENTINEL MASTER: fields of the same names, in its order. Durations
// are ages at the time asked for, printed in milliseconds.
type MasterView struct {
	InstanceView
	ConfigEpoch uint64
	NumSlaves   int
	NumOthers   int // num-other-sentinels
	Settings    Settings
	Claim       *Attempt // nil if no failover runs; a copy
	// Paused: no automatic failover is started for PausedFor, or until Resume if that is negative.
	Paused    bool
	PausedFor time.Duration
	// CutOff: this sentinel reaches no majority of the others, so what it says may be old.
	CutOff bool
	// NoLoss is the state of no-loss operation, empty if it is off. Copies have every answered
	// write.
	NoLoss string
	Copies []Copy
	// NotInForce says which settings in sentinel.conf are not in force yet, and why; empty if all are.
	NotInForce string
	// Ignored are lines of sentinel.conf about the master that do not count.
	Ignored []diagnosis.Line
}

// ReplicaView is one map of SENTINEL REPLICAS.
type ReplicaView struct {
	InstanceView
	MasterLinkDown   time.Duration // master-link-down-time
	MasterLinkUp     bool          // master-link-status ok|err
	MasterHost       string        // "?" if unknown
	MasterPort       int
	Priority         int
	Offset           int64
	ReplicaAnnounced bool
}

// SentinelView is one map of SENTINEL SENTINELS.
type SentinelView struct {
	InstanceView
	LastHello        time.Duration // last-hello-message
	VotedLeader      string        // "?" if none
	VotedLeaderEpoch uint64
	Foreign          bool
	Voter            bool
}

// InstanceView is what all instance maps have in common.
type InstanceView struct {
	Node          Node // what its link goes to
	Name          string
	Addr          Addr   // as it is shown
	RunID         string // empty if unknown
	Flags         string // comma-joined, in Redis's order
	Pending       int    // link-pending-commands
	LinkRefcount  int
	FailoverState string        // empty: not printed
	LastPingSent  time.Duration // 0 if no ping is unanswered
	LastOKPing    time.Duration // since the last valid reply
	LastPingReply time.Duration // since the last reply
	SDown         bool
	SDownTime     time.Duration
	ODown         bool
	ODownTime     time.Duration
	DownAfter     time.Duration
	InfoRefresh   time.Duration // age of the last INFO; 0 if there was none
	RoleReported  Role
	RoleTime      time.Duration // role-reported-time
	Trouble       Trouble       // none: not printed
}

// Names returns the names of the monitored masters, sorted.
func (m *Machine) Names() []string {
	names := make([]string, 0, len(m.watches))
	for _, w := range m.watches {
		names = append(names, w.name)
	}
	return names
}

// Master returns what SENTINEL MASTER says at now.
func (m *Machine) Master(now time.Time, name string) (MasterView, bool) {
	w := m.watch(name)
	if w == nil {
		return MasterView{}, false
	}
	v := MasterView{
		InstanceView: m.instanceView(w, now, w.master),
		ConfigEpoch:  w.agreed.ConfigEpoch,
		NumOthers:    len(w.sights),
		Settings:     w.agreed.Settings.Clone(),
		Claim:        w.agreed.clone().Claim,
	}
	v.NotInForce, v.Ignored = m.NotInForce(name), m.Ignored(now, name)
	if v.NoLoss = m.noLossState(w); v.NoLoss == "" && m.asksNoLoss(w) {
		v.NoLoss = "starting"
	}
	if v.NoLoss != "" && w.agreed.Safety != nil {
		v.Copies = slices.Clone(w.agreed.Safety.Set)
	}
	v.Settings.SetScripts(m.scripts[w.name])
	v.Name = w.name
	v.PausedFor, v.Paused = m.pausedFor(now, w)
	v.Flags, v.CutOff = w.masterFlags(), m.cutOff(now)
	v.FailoverState = w.failoverState()
	v.ODown = w.odown
	if w.odown {
		v.ODownTime = now.Sub(w.odownSince)
	}
	for _, n := range w.nodes {
		if n.isReplica() && !w.alias(n) {
			v.NumSlaves++
		}
	}
	return v, true
}

// CutOffAfter is how long no leader may be known before a sentinel calls itself cut off:
// longer than an election takes.
const CutOffAfter = 2 * time.Second

// cutOff reports whether this sentinel belongs to a cluster whose quorum it cannot reach,
// or has not reached since it started.
func (m *Machine) cutOff(now time.Time) bool {
	if m.quorum.Behind {
		return now.Sub(m.behindSince) > CutOffAfter
	}
	return m.state.Formed() && m.quorum.Leader == "" && !m.leaderSince.IsZero() && now.Sub(m.leaderSince) > CutOffAfter
}

// noticeCutOff announces that the quorum cannot be reached, or can again.
func (m *Machine) noticeCutOff() {
	is := m.cutOff(m.now)
	if is == m.shownCutOff {
		return
	}
	m.shownCutOff = is
	if is {
		m.publish(Warning, "+no-quorum", "#no majority of the sentinels can be reached", nil)
		return
	}
	m.publish(Warning, "-no-quorum", "#a majority of the sentinels can be reached", nil)
}

// The flags are Redis's and no others, since tools compare the whole field. Whatever else we know has
// fields of its own.
// masterFlags shows the running failover only until the switch: clients reject a
// master with failover_in_progress.
func (w *watch) masterFlags() string {
	n := w.master
	f := flags{}
	f.add(n.sdown.down, "s_down")
	f.add(w.odown, "o_down")
	f.add(true, "master")
	f.add(!n.up, "disconnected")
	f.add(w.undecided() != nil, "failover_in_progress")
	c := w.undecided()
	f.add(c != nil && c.Manual && !c.Coordinated, "force_failover")
	f.add(c != nil && c.Coordinated, "coordinated_failover")
	f.add(n.killed, "script_kill_sent")
	f.add(n.rebooted, "master_reboot")
	return f.String()
}

// failoverState returns the state Redis would be in, empty if no failover runs.
func (w *watch) failoverState() string {
	c := w.agreed.Claim
	switch {
	case c == nil:
		return ""
	case c.Step == StepClaimed:
		return "select_slave"
	case c.Step == StepSwitched:
		return "reconf_slaves"
	case w.run != nil && w.run.told:
		return "wait_promotion"
	}
	return "send_slaveof_noone"
}

// Replicas returns what SENTINEL REPLICAS says, with the replicas that are not announced.
func (m *Machine) Replicas(now time.Time, name string) []ReplicaView {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	var views []ReplicaView
	for _, n := range w.nodes {
		if !n.isReplica() || w.alias(n) {
			continue
		}
		v := ReplicaView{
			InstanceView:     m.instanceView(w, now, n),
			MasterLinkDown:   n.info.MasterLinkDown,
			MasterLinkUp:     n.info.MasterLinkUp,
			MasterHost:       n.info.MasterAddr.Host,
			MasterPort:       n.info.MasterAddr.Port,
			Priority:         n.info.Priority,
			Offset:           n.info.Offset,
			ReplicaAnnounced: n.info.Announced,
		}
		if v.MasterHost == "" {
			v.MasterHost = "?"
		}
		v.Flags = w.replicaFlags(n)
		views = append(views, v)
	}
	return views
}

func (w *watch) replicaFlags(n *node) string {
	c := w.undecided()
	f := flags{}
	f.add(n.sdown.down, "s_down")
	f.add(true, "slave")
	f.add(!n.up, "disconnected")
	f.add(c != nil && c.Target == n.id.Addr, "promoted")
	f.add(n.reconf == reconfSent, "reconf_sent")
	f.add(n.reconf == reconfInprog, "reconf_inprog")
	f.add(n.reconf == reconfDone, "reconf_done")
	f.add(n.killed, "script_kill_sent")
	return f.String()
}

// Sentinels returns what SENTINEL SENTINELS says: all but this one.
func (m *Machine) Sentinels(now time.Time, name string) []SentinelView {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	views := make([]SentinelView, 0, len(w.sights))
	for _, s := range w.sights {
		v := SentinelView{
			InstanceView:     m.peerView(now, w, s),
			LastHello:        now.Sub(s.lastHello),
			VotedLeader:      w.voted,
			VotedLeaderEpoch: w.votedIn,
			Foreign:          s.peer.foreign,
			Voter:            s.peer.voter,
		}
		if w.voted == "" || s.peer.foreign {
			v.VotedLeader, v.VotedLeaderEpoch = "?", 0
		}
		views = append(views, v)
	}
	return views
}

// EachSentinel calls f for each other sentinel that watches the master, with its address as it is
// shown.
func (m *Machine) EachSentinel(name string, f func(id string, addr Addr)) {
	if w := m.watch(name); w != nil {
		for _, s := range w.sights {
			f(s.peer.id, m.Shown(s.peer.addr))
		}
	}
}

func (m *Machine) peerView(now time.Time, w *watch, s *sight) InstanceView {
	v := healthView(now, &s.peer.health, s.sdown)
	v.Node, v.Name, v.RunID, v.Addr = s.peer.node(), s.peer.id, s.peer.id, m.Shown(s.peer.addr)
	v.DownAfter = w.settings().DownAfter
	v.LinkRefcount = 0
	for _, x := range m.watches {
		if x.sight(s.peer.id) != nil {
			v.LinkRefcount++
		}
	}
	f := flags{}
	f.add(s.sdown.down, "s_down")
	f.add(true, "sentinel")
	f.add(!s.peer.up, "disconnected")
	_, down := m.reportsDown(w, s, now)
	f.add(down, "master_down")
	v.Flags = f.String()
	return v
}

func (m *Machine) instanceView(w *watch, now time.Time, n *node) InstanceView {
	v := healthView(now, &n.health, n.sdown)
	v.Node, v.Addr, v.RunID = n.id, m.Shown(n.id.Addr), n.runID
	v.Name = v.Addr.String()
	v.Pending += len(n.asks)
	v.LinkRefcount = 1
	v.DownAfter = w.settings().DownAfter
	v.RoleReported = n.reported
	v.RoleTime = now.Sub(n.reportedAt)
	v.Trouble = n.troubled
	if !n.infoAt.IsZero() {
		v.InfoRefresh = now.Sub(n.infoAt)
	}
	return v
}

func healthView(now time.Time, h *health, d verdict) InstanceView {
	v := InstanceView{
		LastOKPing:    now.Sub(h.lastValid),
		LastPingReply: now.Sub(h.lastReply),
		SDown:         d.down,
	}
	if !h.unanswered.IsZero() {
		v.LastPingSent = now.Sub(h.unanswered)
	}
	if d.down {
		v.SDownTime = now.Sub(d.since)
	}
	if h.inFlight {
		v.Pending = 1
	}
	return v
}

// KnowsSentinel reports whether another sentinel of that id is known to watch a master.
func (m *Machine) KnowsSentinel(id string) bool {
	p := m.peer(id)
	return p != nil && m.watched(p)
}

// Usable returns the number of sentinels, this one included, that answer and can write to
// their disks, and the number of all known: what CKQUORUM counts.
func (m *Machine) Usable(name string) (usable, known int) {
	w := m.watch(name)
	if w == nil {
		return 0, 0
	}
	if known = 1; !slices.Contains(m.quorum.Full, m.id) {
		usable = 1
	}
	// A wiped sentinel has a new ID, and also replies to the PINGs for its predecessor. That one still counts
	// toward the majority as long as it is a voter.
	taken := map[Addr]bool{}
	for _, s := range w.sights {
		p := s.peer
		replaced := p.atOurAddr || taken[p.addr]
		if !replaced || p.voter {
			known++
		}
		if !replaced && !s.sdown.down && (p.up || !p.addr.IsZero()) && !slices.Contains(m.quorum.Full, p.id) {
			usable++
			taken[p.addr] = !p.addr.IsZero()
		}
	}
	return usable, known
}

// MasterDown answers SENTINEL IS-MASTER-DOWN-BY-ADDR: whether a master at addr is
// subjectively down here. It is false in tilt and while this sentinel abstains.
func (m *Machine) MasterDown(addr Addr) bool {
	if !m.tiltSince.IsZero() {
		return false
	}
	for _, w := range m.watches {
		if m.same(w.agreed.Addr, addr) && w.master.sdown.down && !m.abstains(w) {
			return true
		}
	}
	return false
}

// flags builds a flags field.
type flags struct{ words []string }

func (f *flags) add(set bool, word string) {
	if set {
		f.words = append(f.words, word)
	}
}

func (f *flags) String() string { return strings.Join(f.words, ",") }
