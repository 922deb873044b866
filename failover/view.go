package failover

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/topology"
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
	// CatchingUp is set until this sentinel has the Raft log, if it has had one or expects no-loss mode. It cannot
	// tell until then whether that mode is enabled.
	CatchingUp bool
	// NoLoss is the state of no-loss mode, or empty if it is off. Copies is the in-sync set.
	NoLoss string
	Copies []Copy
	// Voting is the state of that mode over Redis servers, or nil.
	Voting *topology.Voting
	// NotInForce describes any settings from sentinel.conf that are not in effect yet.
	NotInForce string
	// Ignored lists the sentinel.conf directives that the replicated state overrides.
	Ignored []topology.Line
	// Detection describes how a failure of the master is detected.
	Detection topology.Detection
	// Migration is the record of a migration into this master, or nil.
	Migration *cutover.Record
	// SlotMap lists the slots of all shards of this master's Redis Cluster, if it is a shard.
	SlotMap string
}

// ReplicaView is one entry of SENTINEL REPLICAS.
type ReplicaView = topology.Entry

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
type InstanceView = topology.InstanceView

// Names returns the names of the monitored masters, sorted.
func (m *Machine) Names() []string {
	names := make([]string, 0, len(m.watches))
	for _, w := range m.watches {
		names = append(names, w.Name)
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
		InstanceView: m.entry(now, w, w.Master).InstanceView,
		ConfigEpoch:  w.Agreed.ConfigEpoch,
		NumOthers:    len(w.PeerViews),
		Settings:     w.Agreed.Settings.Clone(),
		Claim:        w.Agreed.Clone().Claim,
		Detection:    w.Detection(),
		SlotMap:      m.state.SlotMap(m.state.Master(name)),
	}
	v.NotInForce, v.Ignored = m.NotInForce(name), m.Ignored(now, name)
	if v.NoLoss = w.noLoss.State(); v.NoLoss == "" && m.noLossPending(w) {
		v.NoLoss = "starting"
	}
	if v.NoLoss != "" && w.Agreed.Safety != nil {
		v.Copies = slices.Clone(w.Agreed.Safety.Set)
	}
	if v.Voting = w.voters.Describe(); v.Voting != nil {
		v.Copies = slices.DeleteFunc(slices.Clone(w.Agreed.Voting.Voters), func(c Copy) bool {
			n := w.Server(c.Addr)
			return n == nil || !w.MayVote(n)
		})
	}
	v.CatchingUp = m.quorum.Behind || (!m.quorum.Formed && v.NoLoss != "")
	v.Settings.SetScripts(m.scripts[w.Name])
	v.PausedFor, v.Paused = m.pausedFor(now, w)
	v.CutOff, v.Migration = m.quorumLost(now), w.Agreed.Migration
	for _, n := range w.Servers {
		if w.IsAdvertised(n) {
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
	lost := m.quorumLost(m.now())
	if lost == m.noQuorumAnnounced {
		return
	}
	m.noQuorumAnnounced = lost
	if lost {
		m.publish(Warning, "+no-quorum", "#no majority of the sentinels can be reached", "")
		return
	}
	m.publish(Warning, "-no-quorum", "#a majority of the sentinels can be reached", "")
}

// masterFlags returns the flags field. It contains only Redis flags, because tools compare the whole
// field. failover_in_progress is cleared as soon as the new master is committed, because clients reject
// a master with that flag.
func (w *watch) masterFlags() string {
	n := w.Master
	f := flags{}
	f.add(n.SDown.Down, "s_down")
	f.add(w.ODown, "o_down")
	f.add(true, "master")
	f.add(!n.Up, "disconnected")
	f.add(w.ClaimBeforeSwitch() != nil, "failover_in_progress")
	c := w.ClaimBeforeSwitch()
	f.add(c != nil && c.Manual && !c.Coordinated, "force_failover")
	f.add(c != nil && c.Coordinated, "coordinated_failover")
	f.add(n.ScriptKillSent, "script_kill_sent")
	f.add(n.Rebooted, "master_reboot")
	return f.String()
}

// Replicas returns the data for SENTINEL REPLICAS, including unannounced replicas.
func (m *Machine) Replicas(now time.Time, name string) []ReplicaView {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	var views []ReplicaView
	for _, n := range w.Servers {
		if w.IsAdvertised(n) {
			views = append(views, m.entry(now, w, n))
		}
	}
	return views
}

func (w *watch) replicaFlags(n *monitor.Server) string {
	c := w.ClaimBeforeSwitch()
	f := flags{}
	f.add(n.SDown.Down, "s_down")
	f.add(true, "slave")
	f.add(!n.Up, "disconnected")
	f.add(c != nil && c.Target == n.ID.Addr, "promoted")
	reconf := w.seq.ReplicaFlag(n)
	f.add(reconf != "", reconf)
	f.add(n.ScriptKillSent, "script_kill_sent")
	return f.String()
}

// Sentinels returns the data for SENTINEL SENTINELS, which excludes this sentinel.
func (m *Machine) Sentinels(now time.Time, name string) []SentinelView {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	leader, epoch := w.seq.LastElection()
	views := make([]SentinelView, 0, len(w.PeerViews))
	for _, s := range w.PeerViews {
		v := SentinelView{
			InstanceView:     m.peerInstanceView(now, w, s),
			LastHello:        now.Sub(s.LastHello),
			VotedLeader:      leader,
			VotedLeaderEpoch: epoch,
			Foreign:          s.Peer.Foreign,
			Voter:            s.Peer.Voter,
		}
		if leader == "" || s.Peer.Foreign {
			v.VotedLeader, v.VotedLeaderEpoch = "?", 0
		}
		views = append(views, v)
	}
	return views
}

// EachSentinel calls f with the ID and announced address of every peer that monitors the master.
func (m *Machine) EachSentinel(name string, f func(id string, addr Addr)) {
	if w := m.watch(name); w != nil {
		for _, s := range w.PeerViews {
			f(s.Peer.ID, m.Shown(s.Peer.Addr))
		}
	}
}

func (m *Machine) peerInstanceView(now time.Time, w *watch, s *monitor.PeerView) InstanceView {
	v := healthView(now, &s.Peer.Link, s.SDown)
	v.Node, v.Name, v.RunID, v.Addr = s.Peer.LinkID(), s.Peer.ID, s.Peer.ID, m.Shown(s.Peer.Addr)
	v.DownAfter = w.Settings().DownAfter
	v.LinkRefcount = 0
	for _, x := range m.watches {
		if x.PeerView(s.Peer.ID) != nil {
			v.LinkRefcount++
		}
	}
	f := flags{}
	f.add(s.SDown.Down, "s_down")
	f.add(true, "sentinel")
	f.add(!s.Peer.Up, "disconnected")
	_, down := w.ReportsDown(s, now)
	f.add(down, "master_down")
	v.Flags = f.String()
	return v
}

// entry returns the part of a server's description that SENTINEL MASTER and REPLICAS show. Clients poll
// those, so it involves no promotion verdict; see serverFacts for the rest.
func (m *Machine) entry(now time.Time, w *watch, n *monitor.Server) topology.Entry {
	e := topology.Entry{InstanceView: healthView(now, &n.Link, n.SDown),
		MasterLinkDown: n.Info.MasterLinkDown, MasterLinkUp: n.Info.MasterLinkUp,
		MasterHost: cmp.Or(n.Info.MasterAddr.Host, "?"), MasterPort: n.Info.MasterAddr.Port,
		Priority: n.Info.Priority, Offset: n.Info.Offset, ReplicaAnnounced: n.Info.Announced}
	e.Node, e.Addr, e.RunID = n.ID, m.Shown(n.ID.Addr), n.RunID
	e.Pending += len(n.PendingInfos)
	e.LinkRefcount = 1
	e.DownAfter = w.Settings().DownAfter
	e.RoleReported, e.RoleTime = n.ReportedRole, now.Sub(n.ReportedAt)
	e.Trouble = n.LastTrouble
	if !n.InfoAt.IsZero() {
		e.InfoRefresh = now.Sub(n.InfoAt)
	}
	if n != w.Master {
		e.Name, e.Flags = e.Addr.String(), w.replicaFlags(n)
		return e
	}
	e.Name, e.Flags, e.FailoverState = w.Name, w.masterFlags(), w.seq.RedisState()
	if e.ODown = w.ODown; e.ODown {
		e.ODownTime = now.Sub(w.ODownSince)
	}
	return e
}

func healthView(now time.Time, h *monitor.Link, d monitor.SDown) InstanceView {
	v := InstanceView{
		LastOKPing:    now.Sub(h.LastValid),
		LastPingReply: now.Sub(h.LastReply),
		SDown:         d.Down,
	}
	if !h.AwaitingSince.IsZero() {
		v.LastPingSent = now.Sub(h.AwaitingSince)
	}
	if d.Down {
		v.SDownTime = now.Sub(d.Since)
	}
	if h.InFlight {
		v.Pending = 1
	}
	return v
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
	for _, s := range w.PeerViews {
		p := s.Peer
		replaced := p.AtOurAddr || taken[p.Addr]
		if !replaced || p.Voter {
			known++
		}
		if !replaced && !s.SDown.Down && (p.Up || !p.Addr.IsZero()) && !slices.Contains(m.quorum.Full, p.ID) {
			usable++
			taken[p.Addr] = !p.Addr.IsZero()
		}
	}
	return usable, known
}

// MasterDown implements SENTINEL IS-MASTER-DOWN-BY-ADDR: it reports whether the master at addr is
// SDOWN. It is false while tilt mode suspends failovers, and while this sentinel cannot judge, for example because its
// password is wrong (see Abstains).
func (m *Machine) MasterDown(addr Addr) bool {
	for _, w := range m.watches {
		if m.names.SameAddr(w.Agreed.Addr, addr) && w.Master.SDown.Down && !w.Abstains() && !w.Tilted() {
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
