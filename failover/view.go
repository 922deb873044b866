package failover

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// MasterView holds the fields of SENTINEL MASTER, in reply order. Durations are relative to the query
// time and are printed in milliseconds.
type MasterView struct {
	InstanceView
	ConfigEpoch uint64
	NumSlaves   int
	NumOthers   int // num-other-sentinels
	Settings    Settings
	Claim       *Attempt // copy of the running failover, or nil
	// Paused is set while automatic failovers are suspended. PausedFor is the remaining time; a
	// negative value means until Resume.
	Paused    bool
	PausedFor time.Duration
	// CutOff is set if this sentinel cannot reach a Raft quorum, so the view may be stale.
	CutOff bool
	// NoLoss is the state of no-loss mode, or empty if it is off. Copies is the in-sync set.
	NoLoss string
	Copies []Copy
	// NotInForce describes any settings from sentinel.conf that are not in effect yet.
	NotInForce string
	// Ignored lists the sentinel.conf directives that the replicated state overrides.
	Ignored []diagnosis.Line
}

// ReplicaView is one entry of SENTINEL REPLICAS.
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

// SentinelView is one entry of SENTINEL SENTINELS.
type SentinelView struct {
	InstanceView
	LastHello        time.Duration // last-hello-message
	VotedLeader      string        // "?" if none
	VotedLeaderEpoch uint64
	Foreign          bool
	Voter            bool
}

// InstanceView holds the fields common to masters, replicas and sentinels.
type InstanceView struct {
	Node          Node // identifies the link
	Name          string
	Addr          Addr   // announced address
	RunID         string // empty if unknown
	Flags         string // comma-joined, in Redis's order
	Pending       int    // link-pending-commands
	LinkRefcount  int
	FailoverState string        // omitted if empty
	LastPingSent  time.Duration // 0 if no PING is outstanding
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
	Trouble       Trouble       // omitted if TroubleNone
}

// Names returns the names of the monitored masters, sorted.
func (m *Machine) Names() []string {
	names := make([]string, 0, len(m.watches))
	for _, w := range m.watches {
		names = append(names, w.name)
	}
	return names
}

// Master returns the data for SENTINEL MASTER.
func (m *Machine) Master(now time.Time, name string) (MasterView, bool) {
	w := m.watch(name)
	if w == nil {
		return MasterView{}, false
	}
	v := MasterView{
		InstanceView: m.instanceView(w, now, w.master),
		ConfigEpoch:  w.agreed.ConfigEpoch,
		NumOthers:    len(w.peerViews),
		Settings:     w.agreed.Settings.Clone(),
		Claim:        w.agreed.Clone().Claim,
	}
	v.NotInForce, v.Ignored = m.NotInForce(name), m.Ignored(now, name)
	if v.NoLoss = m.noLossState(w); v.NoLoss == "" && m.noLossPending(w) {
		v.NoLoss = "starting"
	}
	if v.NoLoss != "" && w.agreed.Safety != nil {
		v.Copies = slices.Clone(w.agreed.Safety.Set)
	}
	v.Settings.SetScripts(m.scripts[w.name])
	v.Name = w.name
	v.PausedFor, v.Paused = m.pausedFor(now, w)
	v.Flags, v.CutOff = w.masterFlags(), m.quorumLost(now)
	v.FailoverState = w.failoverState()
	v.ODown = w.odown
	if w.odown {
		v.ODownTime = now.Sub(w.odownSince)
	}
	for _, n := range w.nodes {
		if m.isAdvertised(w, n) {
			v.NumSlaves++
		}
	}
	return v, true
}

// CutOffAfter is how long a sentinel may be without a Raft leader before it considers itself
// partitioned. It is longer than an election.
const CutOffAfter = 2 * time.Second

// quorumLost reports whether this member cannot reach its Raft quorum, or has not reached it since
// startup.
func (m *Machine) quorumLost(now time.Time) bool {
	if m.quorum.Behind {
		return now.Sub(m.behindSince) > CutOffAfter
	}
	return m.state.Formed() && m.quorum.Leader == "" && !m.leaderSince.IsZero() && now.Sub(m.leaderSince) > CutOffAfter
}

// announceQuorum publishes the loss or recovery of the Raft quorum.
func (m *Machine) announceQuorum() {
	lost := m.quorumLost(m.now)
	if lost == m.noQuorumAnnounced {
		return
	}
	m.noQuorumAnnounced = lost
	if lost {
		m.publish(Warning, "+no-quorum", "#no majority of the sentinels can be reached", nil)
		return
	}
	m.publish(Warning, "-no-quorum", "#a majority of the sentinels can be reached", nil)
}

// masterFlags returns the flags field. It contains only Redis flags, because tools compare the whole
// field. failover_in_progress is cleared as soon as the new master is committed, because clients reject
// a master with that flag.
func (w *watch) masterFlags() string {
	n := w.master
	f := flags{}
	f.add(n.sdown.down, "s_down")
	f.add(w.odown, "o_down")
	f.add(true, "master")
	f.add(!n.up, "disconnected")
	f.add(w.claimBeforeSwitch() != nil, "failover_in_progress")
	c := w.claimBeforeSwitch()
	f.add(c != nil && c.Manual && !c.Coordinated, "force_failover")
	f.add(c != nil && c.Coordinated, "coordinated_failover")
	f.add(n.scriptKillSent, "script_kill_sent")
	f.add(n.rebooted, "master_reboot")
	return f.String()
}

// failoverState returns the equivalent Redis failover-state, or "" if no failover is running.
func (w *watch) failoverState() string {
	c := w.agreed.Claim
	switch {
	case c == nil:
		return ""
	case c.Step == StepClaimed:
		return "select_slave"
	case c.Step == StepSwitched:
		return "reconf_slaves"
	case w.run != nil && w.run.promotionSent:
		return "wait_promotion"
	}
	return "send_slaveof_noone"
}

// Replicas returns the data for SENTINEL REPLICAS, including unannounced replicas.
func (m *Machine) Replicas(now time.Time, name string) []ReplicaView {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	var views []ReplicaView
	for _, n := range w.nodes {
		if !m.isAdvertised(w, n) {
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
	c := w.claimBeforeSwitch()
	f := flags{}
	f.add(n.sdown.down, "s_down")
	f.add(true, "slave")
	f.add(!n.up, "disconnected")
	f.add(c != nil && c.Target == n.id.Addr, "promoted")
	f.add(n.reconf == reconfSent, "reconf_sent")
	f.add(n.reconf == reconfInprog, "reconf_inprog")
	f.add(n.reconf == reconfDone, "reconf_done")
	f.add(n.scriptKillSent, "script_kill_sent")
	return f.String()
}

// Sentinels returns the data for SENTINEL SENTINELS, which excludes this sentinel.
func (m *Machine) Sentinels(now time.Time, name string) []SentinelView {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	views := make([]SentinelView, 0, len(w.peerViews))
	for _, s := range w.peerViews {
		v := SentinelView{
			InstanceView:     m.peerInstanceView(now, w, s),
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

// EachSentinel calls f with the ID and announced address of every peer that monitors the master.
func (m *Machine) EachSentinel(name string, f func(id string, addr Addr)) {
	if w := m.watch(name); w != nil {
		for _, s := range w.peerViews {
			f(s.peer.id, m.Shown(s.peer.addr))
		}
	}
}

func (m *Machine) peerInstanceView(now time.Time, w *watch, s *peerView) InstanceView {
	v := healthView(now, &s.peer.health, s.sdown)
	v.Node, v.Name, v.RunID, v.Addr = s.peer.node(), s.peer.id, s.peer.id, m.Shown(s.peer.addr)
	v.DownAfter = w.settings().DownAfter
	v.LinkRefcount = 0
	for _, x := range m.watches {
		if x.peerView(s.peer.id) != nil {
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
	v.Pending += len(n.pendingInfos)
	v.LinkRefcount = 1
	v.DownAfter = w.settings().DownAfter
	v.RoleReported = n.reported
	v.RoleTime = now.Sub(n.reportedAt)
	v.Trouble = n.lastTrouble
	if !n.infoAt.IsZero() {
		v.InfoRefresh = now.Sub(n.infoAt)
	}
	return v
}

func healthView(now time.Time, h *health, d sdownState) InstanceView {
	v := InstanceView{
		LastOKPing:    now.Sub(h.lastValid),
		LastPingReply: now.Sub(h.lastReply),
		SDown:         d.down,
	}
	if !h.awaitingSince.IsZero() {
		v.LastPingSent = now.Sub(h.awaitingSince)
	}
	if d.down {
		v.SDownTime = now.Sub(d.since)
	}
	if h.inFlight {
		v.Pending = 1
	}
	return v
}

// KnowsSentinel reports whether id is a peer that monitors any of our masters.
func (m *Machine) KnowsSentinel(id string) bool {
	p := m.peer(id)
	return p != nil && m.sharesMaster(p)
}

// Usable returns the counts for SENTINEL CKQUORUM: responsive sentinels with a writable disk, and all
// known sentinels. Both include this one.
func (m *Machine) Usable(name string) (usable, known int) {
	w := m.watch(name)
	if w == nil {
		return 0, 0
	}
	if known = 1; !slices.Contains(m.quorum.Full, m.id) {
		usable = 1
	}
	// A wiped sentinel has a new ID, but also replies to PINGs sent to its old ID. The old ID counts
	// toward the cluster size as long as it is a voter.
	taken := map[Addr]bool{}
	for _, s := range w.peerViews {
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

// MasterDown implements SENTINEL IS-MASTER-DOWN-BY-ADDR: it reports whether the master at addr is
// SDOWN. It is false in tilt mode and while this sentinel cannot judge, for example because its
// password is wrong (see abstains).
func (m *Machine) MasterDown(addr Addr) bool {
	if !m.tiltSince.IsZero() {
		return false
	}
	for _, w := range m.watches {
		if m.sameAddr(w.agreed.Addr, addr) && w.master.sdown.down && !m.abstains(w) {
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
