package failover

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/promotion"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/topology"
)

// Facts returns this sentinel's description of a replica set, or nil if the name is unknown. The
// caller adds the sentinel's own address and INFO.
func (m *Machine) Facts(now time.Time, name string) *topology.Set {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	f := &topology.Set{
		At: m.wall(now), Name: w.Name, Epoch: w.Agreed.ConfigEpoch, Quorum: w.Settings().Quorum, Votes: w.Votes(),
		Master: m.serverFacts(now, w, w.Master), Undecided: m.decisionBlocker(now, w), Held: m.suppressionFacts(now, w),
		Contested: slices.Contains(m.quorum.Contested, name), Foreign: m.quorum.Strangers,
		NotInForce: m.NotInForce(name), Copies: m.noLossFacts(w), Sentinels: m.sentinelFacts(now, w),
		Zones: w.Settings().ZoneRules(), Detection: w.Detection(), Migration: state.MigrationInto(m.state, &w.Agreed).Status(),
		Quarantine: w.Quarantine().Status(m.agreedTime(now)),
	}
	f.ColdStart, f.Voting = w.coldStartFacts(), w.voters.Describe()
	if w.Agreed.Shard != nil {
		f.Cluster = w.Agreed.Shard.Cluster
	}
	for _, n := range w.Servers {
		if w.IsAdvertised(n) {
			f.Replicas = append(f.Replicas, m.serverFacts(now, w, n))
		} else if why := w.WrongAddress(n); why != "" && n.IsReplica() && n.Listed {
			f.WrongAddresses = append(f.WrongAddresses, topology.WrongAddress{Addr: m.displayAddr(n.ID.Addr), Why: why})
		}
	}
	if best := w.judge.Best(promotion.Request{}); best != nil {
		f.Next = m.displayAddr(best.ID.Addr)
	} else if best := w.judge.Best(promotion.Request{Wanted: Wanted{AcceptLoss: true}}); w.Master.SDown.Down && best != nil {
		f.Careless, f.ReplicaNewer = true, w.Newer(w.DataOf(best), w.DataOf(w.Master))
		due := w.judge.DataDue(w.judge.MissingServerTimeout(), nil)
		if !w.Agreed.NoLossEnforced() && w.Agreed.Voting == nil && !w.judge.Ambiguous() {
			f.CarelessIn = max(0, due.Sub(now))
		}
	}
	if c := w.Claim(); c != nil {
		f.Running = m.attemptFacts(c)
		f.Running.Since = m.since(now, time.Time{}, c.Started)
	}
	if f.Next == "" && f.Voting == nil {
		m.awaitedFacts(now, f, w)
	}
	m.historyFacts(f, w)
	f.OverRedis = w.overRedis()
	return f
}

// overRedis reports whether all servers whose version is known are Redis or Valkey servers, and there is one.
func (w *watch) overRedis() bool {
	return slices.ContainsFunc(w.Servers, func(n *monitor.Server) bool { return n.Info.Version != "" }) &&
		!slices.ContainsFunc(w.Servers, func(n *monitor.Server) bool { return n.Info.Vedette })
}

// awaitedFacts lists the servers with possibly newer data that delay the best candidate's promotion.
func (m *Machine) awaitedFacts(now time.Time, f *topology.Set, w *watch) {
	n := w.judge.Best(promotion.Request{Wanted: Wanted{AcceptLoss: true}})
	if w.Unconfirmed() && w.HasCurrentInfo(w.Master) && !w.judge.LacksAckedWrites(w.Master) && (n == nil || !w.Newer(w.DataOf(n), w.DataOf(w.Master))) {
		n = w.Master
	}
	if n == nil {
		return
	}
	limited := true
	for _, r := range w.judge.AwaitedRivals(n) {
		f.Awaited = append(f.Awaited, m.displayAddr(r.Server.ID.Addr))
		f.AwaitedFor, limited = max(f.AwaitedFor, r.Until.Sub(now)), limited && !r.Until.IsZero()
	}
	if !limited {
		f.AwaitedFor = 0
	}
}

func (m *Machine) displayAddr(a Addr) string {
	if a.IsZero() {
		return ""
	}
	return m.Shown(a).String()
}

func (m *Machine) attemptFacts(c *Attempt) *topology.Attempt {
	return &topology.Attempt{ID: c.ID, Old: m.displayAddr(c.Old), New: m.displayAddr(c.Target), By: m.sentinelName(c.Claimant),
		Step: string(c.Step), Manual: c.Manual, Lost: c.Loss, SwitchedAt: c.Switched, Trouble: string(c.Evidence.Trouble), Verdict: c.Evidence.Verdict}
}

func (m *Machine) serverFacts(now time.Time, w *watch, n *monitor.Server) topology.Server {
	s := topology.NewServer(m.entry(now, w, n))
	s.Trouble, s.Text = string(w.ClassifyFault(n)), n.Certificate // the entry has the last fault that was published
	s.LinkUp = s.LinkUp || n.InfoAt.IsZero()                      // without INFO, the link is not known to be down
	s.Syncing, s.Follows, s.Silences = n.Info.Syncing, m.displayAddr(n.Info.MasterAddr), n.Stalls.Count(now)
	if m.names.SameAddr(n.Info.MasterAddr, w.Agreed.Addr) {
		s.Follows = m.displayAddr(w.Agreed.Addr) // n may know the master by another name
	}
	if since := n.AwaitingSince; !since.IsZero() {
		s.Silent, s.CountsIn = now.Sub(clock.Later(since, n.LastReply)), max(0, w.Suspect(n).Due().Sub(now))
		if n.SDown.Down {
			s.Silent = now.Sub(since)
		}
	}
	if set := w.ServesOtherSet(n); set != "" && set != w.Name {
		s.OtherSet, s.Newer = set, m.newerName(w.Name, set)
	}
	s.JoinedSet, s.NeverReached = w.JoinedOtherDeployment(n), n.Listed && !n.EverReplied
	if n.Info.NoLoss.On && n.HasLiveInfo() {
		s.CopyID = n.Info.NoLoss.Copy
	}
	start, _ := w.Agreed.StartOf(n.ID.Addr)
	s.StartsParked = start.Parked
	s.Stuck = w.containment.Describe(n)
	if n == w.Master {
		if n.Up && w.judge.LacksAckedWrites(n) {
			s.Copy = topology.CopyLost
		}
		return s
	}
	s.MovedTo, s.Async = w.MovedTo(n), n.IsAsyncStandby(w.Settings())
	s.Unfit, s.Copy = string(w.judge.Replica(n, promotion.Request{})), m.outOfSyncCode(w, n)
	if c := w.Claim(); c != nil && c.Target == n.ID.Addr { // n is being promoted by the running failover
		if s.Trouble == string(TroubleRole) {
			s.Trouble = ""
		}
	} else if w.Identify(n) == monitor.ManuallyPromoted && n.Info.Role == RoleMaster {
		s.Raised = max(time.Millisecond, n.IdentityChangedAt().Add(monitor.RoleGrace).Sub(now))
	}
	if n.Info.Role == RoleSlave && !n.FollowsAt.IsZero() && !w.FollowsMaster(n) && w.Identify(n) != monitor.Foreign {
		s.BackIn = max(time.Second, n.FollowsAt.Add(w.repairs.delay(n)).Sub(now))
	}
	s.HadAll = w.Agreed.NoLossEnforced() && slices.ContainsFunc(w.Agreed.Safety.Set, func(c Copy) bool { return m.names.SameAddr(c.Addr, n.ID.Addr) })
	return s
}

// newerName guesses which of two master names for the same servers was added later: the one with the
// lower config epoch.
func (m *Machine) newerName(a, b string) string {
	one, two := m.state.Master(a), m.state.Master(b)
	if two == nil || one != nil && cmp.Or(cmp.Compare(one.ConfigEpoch, two.ConfigEpoch), strings.Compare(b, a)) < 0 {
		return a
	}
	return b
}

// decisionBlocker returns why this sentinel could not commit a failover now, or the zero Reason if it
// could.
func (m *Machine) decisionBlocker(now time.Time, w *watch) (reason topology.Reason) {
	since, _ := m.Tilt()
	_, known := m.Usable(w.Name)
	switch {
	case w.OnStandby(), w.ObserveOnly() && m.state.Formed():
		return topology.Reason{Code: topology.Standby, Text: w.Supervisor()}
	case w.Tilted():
		return topology.Reason{Code: topology.Tilt, For: m.clock.Timers.TiltPeriod - now.Sub(since)}
	case m.quorum.Behind:
		reason.Code = topology.Behind
	case !m.state.Formed() && known == 1 && w.Settings().Quorum == 1: // a single sentinel is about to bootstrap
	case !m.state.Formed():
		return topology.Reason{Code: topology.Forming, Text: m.withAddresses(m.quorum.Waits)}
	case m.quorum.Leader == "":
		reason.Code = topology.NoMajority
	case !w.OutnumbersForeign():
		reason.Code = topology.Outvoted
	case w.Settings().Quorum > known:
		reason.Code = topology.HighQuorum
	}
	return reason
}

// suppressionFacts returns why an automatic failover is suppressed or delayed, or the zero Reason if it
// is not.
func (m *Machine) suppressionFacts(now time.Time, w *watch) topology.Reason {
	if w.Master.SDown.Down {
		switch {
		case !w.Reached:
			return topology.Reason{Code: topology.NeverReached}
		case w.Abstains():
			return topology.Reason{Code: topology.Rejected}
		}
	}
	reason, until := m.suppression(w)
	r := topology.Reason{}
	if !until.IsZero() {
		r.For = max(0, until.Sub(now))
	}
	veto, vetoed := strings.CutPrefix(reason, vetoPrefix)
	switch {
	case vetoed:
		r.Code, r.Text = topology.Veto, veto
	case reason == "paused":
		r.Code = topology.Paused
	case reason != "":
		r.Code = topology.Interval
	case !w.ODown:
	case w.check.token != 0:
		r.Code = topology.ScriptPending
	case now.Before(w.seq.BackoffEnd()) && w.judge.Best(promotion.Request{}) != nil:
		r = topology.Reason{Code: topology.Retry, For: w.seq.BackoffEnd().Sub(now)}
	}
	return r
}

// lacksVote reports whether the Raft cluster exists, and the sentinel is not one of its voters.
func (m *Machine) lacksVote(id string) bool {
	return m.quorum.Formed && !slices.Contains(m.quorum.Voters, id)
}

// storeFault returns the fault of a sentinel's Raft store, or "".
func (m *Machine) storeFault(id string) string {
	if !slices.Contains(m.quorum.Full, id) {
		return ""
	}
	return cmp.Or(m.quorum.StoreFaults[id], "full")
}

func (m *Machine) sentinelFacts(now time.Time, w *watch) []topology.Sentinel {
	self := topology.Sentinel{Self: true, Up: true, SaysDown: w.Master.SDown.Down, ClockOff: m.quorum.Clocks[m.id],
		Ignored: m.Ignored(now, w.Name), NonVoter: m.lacksVote(m.id), Store: m.storeFault(m.id)}
	all := []topology.Sentinel{self}
	for _, s := range w.PeerViews {
		p := s.Peer
		one := topology.Sentinel{Addr: m.sentinelName(p.ID), ID: p.ID, Up: p.Up, Down: s.SDown.Down, Refusal: p.Refusal, Text: p.Certificate,
			Refused: !p.Up && p.Fault == FaultRefused, ClockOff: m.quorum.Clocks[p.ID],
			Unproven: p.Up && slices.Contains(m.quorum.Lacking, p.ID), NonVoter: !p.Foreign && m.lacksVote(p.ID), Redis: p.Foreign}
		if !p.AwaitingSince.IsZero() {
			one.Silent = now.Sub(p.AwaitingSince)
		}
		one.Store = m.storeFault(p.ID)
		_, one.SaysDown = w.ReportsDown(s, now)
		all = append(all, one)
	}
	return all
}

func (m *Machine) noLossFacts(w *watch) *topology.Copies {
	state := w.noLoss.State()
	if w.ForeignSupervised(w.Master) {
		state = "superseded"
	}
	if state == "" {
		return nil
	}
	c := &topology.Copies{State: state, Need: w.Settings().Copies(), Prefer: w.Settings().PreferAvailability,
		NeverLed: w.noLoss.HighestTerm() == 0, Led: w.Agreed.NoLossActive(), OtherZone: w.Settings().OtherZone, Consistency: w.Settings().PreferConsistency}
	if v := w.voters.Describe(); v != nil {
		c.Have = len(v.Voters())
	} else if w.Agreed.Safety != nil {
		c.Have = len(w.Agreed.Safety.Set)
	}
	if noLoss := &w.Master.Info.NoLoss; noLoss.Copy != "" && !noLoss.On {
		c.Pending = true
	}
	return c
}

// outOfSyncCode returns the diagnosis code for why a replica is not in the in-sync set, or "" if it is.
func (m *Machine) outOfSyncCode(w *watch, n *monitor.Server) string {
	if !w.Settings().NoLoss || w.Agreed.Voting != nil {
		return ""
	}
	if w.Agreed.NoLossEnforced() && n.Up && !n.InfoAt.IsZero() && w.Master.SDown.Down {
		if i := slices.IndexFunc(w.Agreed.Safety.Set, func(c Copy) bool { return m.names.SameAddr(c.Addr, n.ID.Addr) }); i >= 0 && w.Agreed.Safety.Set[i].ID != n.Info.NoLoss.Copy {
			return topology.CopyLost
		}
	}
	if n.IsAsyncStandby(w.Settings()) && !w.judge.InSyncMember(n) {
		return topology.CopyStandby
	}
	if code := w.noLoss.CannotSyncCode(n); code != "" {
		return code
	}
	switch {
	case !n.Info.NoLoss.On:
		return topology.CopyPending
	case w.Agreed.Safety != nil && w.Agreed.Safety.Has(n.Info.NoLoss.Copy):
		return ""
	case slices.ContainsFunc(w.Master.Info.NoLoss.Slow, func(c Copy) bool { return c.ID == n.Info.NoLoss.Copy }):
		return topology.CopySlow
	}
	return topology.CopyBehind
}
