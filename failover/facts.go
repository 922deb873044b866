package failover

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// Facts returns this sentinel's view of a replica set as input for package diagnosis, or nil if the
// name is unknown. The caller adds the sentinel's own address and INFO.
func (m *Machine) Facts(now time.Time, name string) *diagnosis.Facts {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	f := &diagnosis.Facts{
		At: m.wall(now), Name: w.name, Epoch: w.agreed.ConfigEpoch, Quorum: w.settings().Quorum, Votes: m.votes(w),
		Master: m.serverFacts(now, w, w.master), Undecided: m.decisionBlocker(now, w), Held: m.suppressionFacts(now, w),
		Contested: slices.Contains(m.quorum.Contested, name), Foreign: m.quorum.Strangers,
		NotInForce: m.NotInForce(name), Copies: m.noLossFacts(w), Sentinels: m.sentinelFacts(now, w),
		Zones: w.settings().ZoneRules(),
	}
	if w.agreed.Shard != nil {
		f.Cluster = w.agreed.Shard.Cluster
	}
	for _, n := range w.nodes {
		if m.isAdvertised(w, n) {
			f.Replicas = append(f.Replicas, m.serverFacts(now, w, n))
		} else if why := m.wrongAddress(w, n); why != "" && n.isReplica() && n.listed {
			f.WrongAddresses = append(f.WrongAddresses, diagnosis.WrongAddress{Addr: m.displayAddr(n.id.Addr), Why: why})
		}
	}
	if best := m.bestReplica(w, nil); best != nil {
		f.Next = m.displayAddr(best.id.Addr)
	} else if best := m.bestReplica(w, &Attempt{Wanted: Wanted{AcceptLoss: true}}); w.master.sdown.down && best != nil {
		f.Careless, f.ReplicaNewer = true, w.newer(w.dataOf(best), w.dataOf(w.master))
		if due := m.dataDue(w, w.missingServerTimeout(), nil); !w.agreed.NoLossEnforced() && !m.ambiguous(w) {
			f.CarelessIn = max(0, due.Sub(now))
		}
	}
	if c := w.claim(); c != nil {
		f.Running = m.attemptFacts(c)
		f.Running.Since = m.since(now, time.Time{}, c.Started)
	}
	if f.Next == "" {
		m.awaitedFacts(now, f, w)
	}
	m.historyFacts(f, w)
	return f
}

// awaitedFacts lists the servers with possibly newer data that delay the best candidate's promotion.
func (m *Machine) awaitedFacts(now time.Time, f *diagnosis.Facts, w *watch) {
	n := m.bestReplica(w, &Attempt{Wanted: Wanted{AcceptLoss: true}})
	if m.unconfirmed(w) && m.hasCurrentInfo(w, w.master) && !m.lacksAckedWrites(w, w.master) && (n == nil || !w.newer(w.dataOf(n), w.dataOf(w.master))) {
		n = w.master
	}
	if n == nil {
		return
	}
	limited := true
	for _, r := range m.awaitedRivals(w, n) {
		f.Awaited = append(f.Awaited, m.displayAddr(r.id.Addr))
		f.AwaitedFor, limited = max(f.AwaitedFor, r.until.Sub(now)), limited && !r.until.IsZero()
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

func (m *Machine) attemptFacts(c *Attempt) *diagnosis.Attempt {
	return &diagnosis.Attempt{ID: c.ID, Old: m.displayAddr(c.Old), New: m.displayAddr(c.Target), By: m.sentinelName(c.Claimant),
		Step: string(c.Step), Manual: c.Manual, Lost: c.Loss, SwitchedAt: c.Switched}
}

func (m *Machine) serverFacts(now time.Time, w *watch, n *node) diagnosis.Server {
	s := diagnosis.Server{
		Addr: m.displayAddr(n.id.Addr), Up: n.up, Down: n.sdown.down, Trouble: string(m.classifyFault(w, n)), Text: n.certificate,
		Role: n.reported.String(), LinkUp: n.info.MasterLinkUp || n.infoAt.IsZero(), LinkDown: n.info.MasterLinkDown,
		Syncing: n.info.Syncing, Follows: m.displayAddr(n.info.MasterAddr), Silences: n.stalls.count(now),
	}
	if m.sameAddr(n.info.MasterAddr, w.agreed.Addr) {
		s.Follows = m.displayAddr(w.agreed.Addr) // n may know the master by another name
	}
	if since, timeout := n.downTimer(w.settings()); !since.IsZero() {
		s.Silent, s.CountsIn = now.Sub(clock.Later(since, n.lastReply)), max(0, since.Add(timeout).Sub(now))
		if n.sdown.down {
			s.Silent = now.Sub(since)
		}
	}
	if set := m.servesOtherSet(w, n); set != "" && set != w.name {
		s.OtherSet, s.Newer = set, m.newerName(w.name, set)
	}
	s.JoinedSet, s.NeverReached = m.joinedOtherDeployment(w, n), n.listed && !n.everReplied
	if n.info.NoLoss.On && n.hasLiveInfo() {
		s.CopyID = n.info.NoLoss.Copy
	}
	if n == w.master {
		if n.up && m.lacksAckedWrites(w, n) {
			s.Copy = diagnosis.CopyLost
		}
		return s
	}
	s.MovedTo = m.movedTo(w, n)
	s.Unfit, s.Copy = m.exclusionReason(w, n, nil), m.outOfSyncCode(w, n)
	if c := w.claim(); c != nil && c.Target == n.id.Addr { // n is being promoted by the running failover
		if s.Trouble == string(TroubleRole) {
			s.Trouble = ""
		}
	} else if m.identify(w, n) == identityManuallyPromoted && n.info.Role == RoleMaster {
		s.Raised = max(time.Millisecond, n.identityChangedAt().Add(roleGrace).Sub(now))
	}
	if n.info.Role == RoleSlave && !n.followsAt.IsZero() && !m.followsMaster(w, n) && m.identify(w, n) != identityForeign {
		s.BackIn = max(time.Second, n.followsAt.Add(m.repairDelay(w, n)).Sub(now))
	}
	s.HadAll = w.agreed.NoLossEnforced() && slices.ContainsFunc(w.agreed.Safety.Set, func(c Copy) bool { return m.sameAddr(c.Addr, n.id.Addr) })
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

// movedTo returns the name of another monitored master that n replicates from, or "".
func (m *Machine) movedTo(w *watch, n *node) string {
	if n.info.Role != RoleSlave || n.infoAt.IsZero() || m.sameAddr(n.info.MasterAddr, w.agreed.Addr) {
		return ""
	}
	for _, other := range m.watches {
		if other != w && m.sameAddr(other.agreed.Addr, n.info.MasterAddr) {
			return other.name
		}
	}
	return ""
}

// decisionBlocker returns why this sentinel could not commit a failover now, or the zero Reason if it
// could.
func (m *Machine) decisionBlocker(now time.Time, w *watch) (reason diagnosis.Reason) {
	since, tilt := m.Tilt()
	_, known := m.Usable(w.name)
	switch {
	case w.supervision.standby, w.observeOnly() && m.state.Formed():
		return diagnosis.Reason{Code: diagnosis.Standby, Text: w.supervisor()}
	case tilt:
		return diagnosis.Reason{Code: diagnosis.Tilt, For: m.timers.TiltPeriod - now.Sub(since)}
	case m.quorum.Behind:
		reason.Code = diagnosis.Behind
	case !m.state.Formed() && known == 1 && w.settings().Quorum == 1: // a single sentinel is about to bootstrap
	case !m.state.Formed():
		return diagnosis.Reason{Code: diagnosis.Forming, Text: m.withAddresses(m.quorum.Waits)}
	case m.quorum.Leader == "":
		reason.Code = diagnosis.NoMajority
	case !m.outnumbersForeign(w):
		reason.Code = diagnosis.Outvoted
	case w.settings().Quorum > known:
		reason.Code = diagnosis.HighQuorum
	}
	return reason
}

// suppressionFacts returns why an automatic failover is suppressed or delayed, or the zero Reason if it
// is not.
func (m *Machine) suppressionFacts(now time.Time, w *watch) diagnosis.Reason {
	if w.master.sdown.down {
		switch {
		case !w.reached:
			return diagnosis.Reason{Code: diagnosis.NeverReached}
		case m.abstains(w):
			return diagnosis.Reason{Code: diagnosis.Rejected}
		}
	}
	reason, until := m.suppression(w)
	r := diagnosis.Reason{}
	if !until.IsZero() {
		r.For = max(0, until.Sub(now))
	}
	veto, vetoed := strings.CutPrefix(reason, vetoPrefix)
	switch {
	case vetoed:
		r.Code, r.Text = diagnosis.Veto, veto
	case reason == "paused":
		r.Code = diagnosis.Paused
	case reason != "":
		r.Code = diagnosis.Interval
	case !w.odown:
	case w.check.token != 0:
		r.Code = diagnosis.ScriptPending
	case now.Before(w.notBefore) && m.bestReplica(w, nil) != nil:
		r = diagnosis.Reason{Code: diagnosis.Retry, For: w.notBefore.Sub(now)}
	}
	return r
}

// lacksVote reports whether the Raft cluster exists, and the sentinel is not one of its voters.
func (m *Machine) lacksVote(id string) bool {
	return m.quorum.Formed && !slices.Contains(m.quorum.Voters, id)
}

func (m *Machine) sentinelFacts(now time.Time, w *watch) []diagnosis.Sentinel {
	self := diagnosis.Sentinel{Self: true, Up: true, SaysDown: w.master.sdown.down, ClockOff: m.quorum.Clocks[m.id],
		Ignored: m.Ignored(now, w.name), NonVoter: m.lacksVote(m.id)}
	if slices.Contains(m.quorum.Full, m.id) {
		self.Store = "full"
	}
	all := []diagnosis.Sentinel{self}
	for _, s := range w.peerViews {
		p := s.peer
		one := diagnosis.Sentinel{Addr: m.sentinelName(p.id), ID: p.id, Up: p.up, Down: s.sdown.down, Refusal: p.refusal, Text: p.certificate,
			Refused: !p.up && p.fault == FaultRefused, ClockOff: m.quorum.Clocks[p.id],
			Unproven: p.up && slices.Contains(m.quorum.Lacking, p.id), NonVoter: !p.foreign && m.lacksVote(p.id)}
		if !p.awaitingSince.IsZero() {
			one.Silent = now.Sub(p.awaitingSince)
		}
		if slices.Contains(m.quorum.Full, p.id) {
			one.Store = "full"
		}
		_, one.SaysDown = m.reportsDown(w, s, now)
		all = append(all, one)
	}
	return all
}

func (m *Machine) noLossFacts(w *watch) *diagnosis.Copies {
	state := m.noLossState(w)
	if m.foreignSupervised(w, w.master) {
		state = "superseded"
	}
	if state == "" {
		return nil
	}
	c := &diagnosis.Copies{State: state, Need: w.settings().Copies(), Prefer: w.settings().PreferAvailability,
		NeverLed: w.highestTerm() == 0, Led: w.agreed.NoLossActive(), OtherZone: w.settings().OtherZone}
	if w.agreed.Safety != nil {
		c.Have = len(w.agreed.Safety.Set)
	}
	if noLoss := &w.master.info.NoLoss; noLoss.Copy != "" && !noLoss.On {
		c.Pending = true
	}
	return c
}

// outOfSyncCode returns the diagnosis code for why a replica is not in the in-sync set, or "" if it is.
func (m *Machine) outOfSyncCode(w *watch, n *node) string {
	if !w.settings().NoLoss {
		return ""
	}
	if w.agreed.NoLossEnforced() && n.up && !n.infoAt.IsZero() && w.master.sdown.down {
		if i := slices.IndexFunc(w.agreed.Safety.Set, func(c Copy) bool { return m.sameAddr(c.Addr, n.id.Addr) }); i >= 0 && w.agreed.Safety.Set[i].ID != n.info.NoLoss.Copy {
			return diagnosis.CopyLost
		}
	}
	if code := m.cannotSyncCode(w, n); code != "" {
		return code
	}
	switch {
	case !n.info.NoLoss.On:
		return diagnosis.CopyPending
	case w.agreed.Safety == nil || !w.agreed.Safety.Has(n.info.NoLoss.Copy):
		return diagnosis.CopyBehind
	}
	return ""
}

// cannotSyncReason describes why a replica cannot join the in-sync set. It returns "" if it can.
func (m *Machine) cannotSyncReason(w *watch, n *node) string {
	s := diagnosis.Server{Trouble: string(m.classifyFault(w, n)), Text: n.certificate, Copy: m.cannotSyncCode(w, n)}
	return s.WhyNoCopy()
}

// cannotSyncCode returns the diagnosis code for why a replica cannot join the in-sync set, or "" if it
// can.
func (m *Machine) cannotSyncCode(w *watch, n *node) string {
	switch {
	case m.classifyFault(w, n) != TroubleNone, !n.up, n.sdown.down, n.infoAt.IsZero():
		return diagnosis.CopyUnavailable
	case n.info.NoLoss.Copy == "":
		return diagnosis.CopyUnsupported
	case n.info.Syncing:
		return diagnosis.CopySyncing
	case !n.info.MasterLinkUp || !m.followsMaster(w, n):
		return diagnosis.CopyDisconnected
	}
	return ""
}
