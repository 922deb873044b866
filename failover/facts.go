package failover

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// Facts returns what this sentinel sees of a master and its set, for package diagnosis to judge and
// describe; nil if there is no such master. The caller adds the sentinel's own address, and INFO.
func (m *Machine) Facts(now time.Time, name string) *diagnosis.Facts {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	f := &diagnosis.Facts{
		At: m.wall(now), Name: w.name, Epoch: w.agreed.ConfigEpoch, Quorum: w.settings().Quorum, Votes: m.votes(w),
		Master: m.serverFacts(now, w, w.master), Undecided: m.undecided(now, w), Held: m.held(now, w),
		Contested: slices.Contains(m.quorum.Contested, name), Foreign: m.quorum.Strangers,
		NotInForce: m.NotInForce(name), Copies: m.copyFacts(w), Sentinels: m.sentinelFacts(now, w),
	}
	if w.agreed.Shard != nil {
		f.Cluster = w.agreed.Shard.Cluster
	}
	for _, n := range w.nodes {
		if n.isReplica() && !w.alias(n) {
			f.Replicas = append(f.Replicas, m.serverFacts(now, w, n))
		}
	}
	if best := m.best(w, nil); best != nil {
		f.Next = m.shownText(best.id.Addr)
	} else if w.master.sdown.down && m.best(w, &Attempt{Wanted: Wanted{AcceptLoss: true}}) != nil {
		f.Careless = true
		if due := m.dataDue(w, w.lateData(), nil); !w.agreed.keeps() && !m.ambiguous(w) {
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

// awaitedFacts names the servers that the best available one is waiting for.
func (m *Machine) awaitedFacts(now time.Time, f *diagnosis.Facts, w *watch) {
	n := m.best(w, &Attempt{Wanted: Wanted{AcceptLoss: true}})
	if m.unconfirmed(w) && m.reporting(w, w.master) && !m.lacks(w, w.master) && (n == nil || !w.newer(w.holding(n), w.holding(w.master))) {
		n = w.master
	}
	if n == nil {
		return
	}
	limited := true
	for _, r := range m.awaited(w, n) {
		f.Awaited = append(f.Awaited, m.shownText(r.id.Addr))
		f.AwaitedFor, limited = max(f.AwaitedFor, r.until.Sub(now)), limited && !r.until.IsZero()
	}
	if !limited {
		f.AwaitedFor = 0
	}
}

func (m *Machine) shownText(a Addr) string {
	if a.IsZero() {
		return ""
	}
	return m.Shown(a).String()
}

func (m *Machine) attemptFacts(c *Attempt) *diagnosis.Attempt {
	return &diagnosis.Attempt{ID: c.ID, Old: m.shownText(c.Old), New: m.shownText(c.Target), By: m.sentinelName(c.Claimant),
		Step: string(c.Step), Manual: c.Manual, Lost: c.Loss, SwitchedAt: c.Switched}
}

func (m *Machine) serverFacts(now time.Time, w *watch, n *node) diagnosis.Server {
	s := diagnosis.Server{
		Addr: m.shownText(n.id.Addr), Up: n.up, Down: n.sdown.down, Trouble: string(m.trouble(w, n)), Text: n.certificate,
		Role: n.reported.String(), LinkUp: n.info.MasterLinkUp || n.infoAt.IsZero(), LinkDown: n.info.MasterLinkDown,
		Syncing: n.info.Syncing, Follows: m.shownText(n.info.MasterAddr), Silences: n.silences.count(now),
	}
	if m.same(n.info.MasterAddr, w.agreed.Addr) {
		s.Follows = m.shownText(w.agreed.Addr) // it may know the master by another name
	}
	if since, tolerated := n.silence(w.settings()); !since.IsZero() {
		s.Silent, s.CountsIn = now.Sub(later(since, n.lastReply)), max(0, since.Add(tolerated).Sub(now))
		if n.sdown.down {
			s.Silent = now.Sub(since)
		}
	}
	if set := m.servesOtherSet(w, n); set != "" && set != w.name {
		s.OtherSet, s.Newer = set, m.newer(w.name, set)
	}
	if n == w.master {
		return s
	}
	s.MovedTo = m.movedTo(w, n)
	s.Unfit, s.Copy = m.excluded(w, n, nil), m.copyState(w, n)
	if c := w.claim(); c != nil && c.Target == n.id.Addr { // the failover that runs makes it a master
		if s.Trouble == string(TroubleRole) {
			s.Trouble = ""
		}
	} else if m.identify(w, n) == identityRaised && n.info.Role == RoleMaster {
		s.Raised = max(time.Millisecond, n.doubtedSince().Add(roleGrace).Sub(now))
	}
	if n.info.Role == RoleSlave && !n.followsAt.IsZero() && !m.follows(w, n) && m.identify(w, n) != identityStranger {
		s.BackIn = max(time.Second, n.followsAt.Add(m.patience(w, n)).Sub(now))
	}
	s.HadAll = w.agreed.keeps() && slices.ContainsFunc(w.agreed.Safety.Set, func(c Copy) bool { return m.same(c.Addr, n.id.Addr) })
	return s
}

// newer returns which of two names for the same servers was probably given later: the one with the
// lower config-epoch.
func (m *Machine) newer(a, b string) string {
	one, two := m.state.Master(a), m.state.Master(b)
	if two == nil || one != nil && cmp.Or(cmp.Compare(one.ConfigEpoch, two.ConfigEpoch), strings.Compare(b, a)) < 0 {
		return a
	}
	return b
}

// movedTo returns the name of the other set whose master n follows, empty if it follows ours or one
// that we do not know.
func (m *Machine) movedTo(w *watch, n *node) string {
	if n.info.Role != RoleSlave || n.infoAt.IsZero() || m.same(n.info.MasterAddr, w.agreed.Addr) {
		return ""
	}
	for _, other := range m.watches {
		if other != w && m.same(other.agreed.Addr, n.info.MasterAddr) {
			return other.name
		}
	}
	return ""
}

// undecided says why this sentinel could not decide a failover now; the zero Reason if it could.
func (m *Machine) undecided(now time.Time, w *watch) (why diagnosis.Reason) {
	since, tilt := m.Tilt()
	_, known := m.Usable(w.name)
	switch {
	case w.supervision.standby, w.passive() && m.state.Formed():
		return diagnosis.Reason{Code: diagnosis.Standby, Text: w.supervisor()}
	case tilt:
		return diagnosis.Reason{Code: diagnosis.Tilt, For: m.timers.TiltPeriod - now.Sub(since)}
	case m.quorum.Behind:
		why.Code = diagnosis.Behind
	case !m.state.Formed() && known == 1 && w.settings().Quorum == 1: // a single sentinel is about to form its cluster
	case !m.state.Formed():
		return diagnosis.Reason{Code: diagnosis.Forming, Text: m.withAddresses(m.quorum.Waits)}
	case m.quorum.Leader == "":
		why.Code = diagnosis.NoMajority
	case !m.outnumbers(w):
		why.Code = diagnosis.Outvoted
	case w.settings().Quorum > known:
		why.Code = diagnosis.HighQuorum
	}
	return why
}

// held says what keeps back an automatic failover that could be decided; the zero Reason if nothing
// does.
func (m *Machine) held(now time.Time, w *watch) diagnosis.Reason {
	if w.master.sdown.down {
		switch {
		case !w.reached:
			return diagnosis.Reason{Code: diagnosis.NeverReached}
		case m.abstains(w):
			return diagnosis.Reason{Code: diagnosis.Rejected}
		}
	}
	why, until := m.hold(w)
	r := diagnosis.Reason{}
	if !until.IsZero() {
		r.For = max(0, until.Sub(now))
	}
	veto, vetoed := strings.CutPrefix(why, vetoed)
	switch {
	case vetoed:
		r.Code, r.Text = diagnosis.Veto, veto
	case why == "paused":
		r.Code = diagnosis.Paused
	case why != "":
		r.Code = diagnosis.Interval
	case !w.odown:
	case w.check.token != 0:
		r.Code = diagnosis.ScriptPending
	case now.Before(w.notBefore) && m.best(w, nil) != nil:
		r = diagnosis.Reason{Code: diagnosis.Retry, For: w.notBefore.Sub(now)}
	}
	return r
}

func (m *Machine) sentinelFacts(now time.Time, w *watch) []diagnosis.Sentinel {
	self := diagnosis.Sentinel{Self: true, Up: true, SaysDown: w.master.sdown.down, ClockOff: m.quorum.Clocks[m.id],
		Ignored: m.Ignored(now, w.name)}
	if slices.Contains(m.quorum.Full, m.id) {
		self.Store = "full"
	}
	all := []diagnosis.Sentinel{self}
	for _, s := range w.sights {
		p := s.peer
		one := diagnosis.Sentinel{Addr: m.sentinelName(p.id), ID: p.id, Up: p.up, Down: s.sdown.down, Refusal: p.refusal, Text: p.certificate,
			Refused: !p.up && p.fault == FaultRefused, ClockOff: m.quorum.Clocks[p.id],
			Unproven: p.up && slices.Contains(m.quorum.Lacking, p.id)}
		if !p.unanswered.IsZero() {
			one.Silent = now.Sub(p.unanswered)
		}
		if slices.Contains(m.quorum.Full, p.id) {
			one.Store = "full"
		}
		_, one.SaysDown = m.reportsDown(w, s, now)
		all = append(all, one)
	}
	return all
}

func (m *Machine) copyFacts(w *watch) *diagnosis.Copies {
	state := m.noLossState(w)
	if m.obeysOthers(w, w.master) {
		state = "superseded"
	}
	if state == "" {
		return nil
	}
	c := &diagnosis.Copies{State: state, Need: w.settings().Copies(), Prefer: w.settings().PreferAvailability,
		NeverLed: w.highestTerm() == 0, Led: w.agreed.led()}
	if w.agreed.Safety != nil {
		c.Have = len(w.agreed.Safety.Set)
	}
	if is := &w.master.info.NoLoss; is.Copy != "" && !is.On {
		c.Pending = true
	}
	return c
}

// copyState returns the code of the reason why the data of a replica do not count in no-loss
// operation, empty if they do.
func (m *Machine) copyState(w *watch, n *node) string {
	if !w.settings().NoLoss {
		return ""
	}
	if w.agreed.keeps() && n.up && !n.infoAt.IsZero() && w.master.sdown.down {
		if i := slices.IndexFunc(w.agreed.Safety.Set, func(c Copy) bool { return m.same(c.Addr, n.id.Addr) }); i >= 0 && w.agreed.Safety.Set[i].ID != n.info.NoLoss.Copy {
			return diagnosis.CopyLost
		}
	}
	if code := m.copyGap(w, n); code != "" {
		return code
	}
	switch {
	case !n.info.NoLoss.On:
		return diagnosis.CopyPending
	case w.agreed.Safety == nil || !w.agreed.Safety.has(n.info.NoLoss.Copy):
		return diagnosis.CopyBehind
	}
	return ""
}

// copyAbsent says in words why a replica holds no copy that could count, empty if it does.
func (m *Machine) copyAbsent(w *watch, n *node) string {
	s := diagnosis.Server{Trouble: string(m.trouble(w, n)), Text: n.certificate, Copy: m.copyGap(w, n)}
	return s.WhyNoCopy()
}

// copyGap returns the code of the reason why a replica holds no copy that could count, empty if it
// does.
func (m *Machine) copyGap(w *watch, n *node) string {
	switch {
	case m.trouble(w, n) != TroubleNone, !n.up, n.sdown.down, n.infoAt.IsZero():
		return diagnosis.CopyUnavailable
	case n.info.NoLoss.Copy == "":
		return diagnosis.CopyUnsupported
	case n.info.Syncing:
		return diagnosis.CopySyncing
	case !n.info.MasterLinkUp || !m.follows(w, n):
		return diagnosis.CopyDisconnected
	}
	return ""
}
