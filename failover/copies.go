package failover

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// No-loss operation: the log names the copies of the data that hold every answered write. Only one
// of them may lead, and the leader answers a client only when all of them have the writes that the
// answer depends on.

// Safety is what the log says of a master in no-loss operation.
type Safety struct {
	Term    uint64 `json:"term"`            // one up with each choice of a leader
	Version uint64 `json:"version"`         // of Set, in this term
	Leader  Copy   `json:"leader,omitzero"` // chosen in this term; zero while no-loss operation is off
	Set     []Copy `json:"set,omitempty"`
	// Kept: the promise is in force. It begins when enough copies are in the set for the first
	// time; until then the master answers without waiting for them.
	Kept bool `json:"kept,omitempty"`
	// Why says why copies left the set in its newest version, empty if none did.
	Why string `json:"why,omitempty"`
}

const (
	copiesMax = 16  // copies in the set
	whyMax    = 100 // bytes of the reason why a copy leaves it
)

// has reports whether the copy of that id is in the set.
func (s *Safety) has(id string) bool {
	return id != "" && slices.ContainsFunc(s.Set, func(c Copy) bool { return c.ID == id })
}

// keeps reports whether answered writes of m may not be lost: only a copy of the set may lead.
func (m *Master) keeps() bool { return m.Settings.NoLoss && m.Safety != nil && m.Safety.Kept }

// led reports whether a leader was chosen for m in no-loss operation.
func (m *Master) led() bool { return m.Settings.NoLoss && m.Safety != nil && m.Safety.Leader.ID != "" }

// term is the newest term of m, 0 if there was none.
func (m *Master) term() uint64 {
	if m.Safety == nil {
		return 0
	}
	return m.Safety.Term
}

// reignsApart is how many reigns newReign may skip. Two clusters that begin at the same time skip
// different numbers, so their reigns differ.
const reignsApart = 1000

// newReign returns the last term before a new reign, which is later than that of the term heard.
func newReign(id string, heard uint64) uint64 {
	return (generation.Of(heard) + 1 + spread(id)) * generation.Size
}

// spread maps an ID to a number below reignsApart.
func spread(id string) (n uint64) {
	for _, c := range []byte(id) {
		n = (n*31 + uint64(c)) % reignsApart
	}
	return n
}

// Beginning is what is known of no-loss operation by the sentinel that switches it on or off. All
// members take it over: one that ran an older version for a while does not have it in its state.
type Beginning struct {
	Heard    uint64 `json:"heard"`              // the highest term of a server or the log; 0: there was none
	Settings []Edit `json:"settings,omitempty"` // of no-loss operation, besides no-loss, if not at their defaults
}

// followNoLoss brings m.Safety in line with the settings after the edit e. from may be nil.
func (m *Master) followNoLoss(e Edit, from *Beginning) {
	if !strings.EqualFold(e.Option, "no-loss") {
		if ConcernsNoLoss(e.Option) && m.led() { // the leader must be told of the other settings, too
			next := *m.Safety
			next.Version++
			m.Safety = &next
		}
		return
	}
	heard := m.term()
	if from != nil {
		heard = from.Heard
	}
	switch {
	case !m.Settings.NoLoss && (m.Safety != nil || heard > 0),
		m.Settings.NoLoss && (!m.led() || generation.Of(heard) > generation.Of(m.term())):
		m.Safety = &Safety{Term: heard}
	}
}

// ConcernsNoLoss reports whether an option of [Settings.Set] belongs to no-loss operation.
func ConcernsNoLoss(option string) bool {
	switch strings.ToLower(option) {
	case "no-loss", "min-ack-replicas", "ack-patience-milliseconds", "no-loss-reads", "no-loss-prefer":
		return true
	}
	return false
}

// beginFrom replaces the settings of no-loss operation, except no-loss itself, by those of from.
func (s *Settings) beginFrom(from *Beginning) {
	on := s.NoLoss
	*s = s.withoutNoLoss()
	for _, e := range from.Settings {
		_ = s.Set(e)
	}
	s.NoLoss = on
}

// withoutNoLoss returns s with no-loss operation off and its settings at their defaults. So a
// master begins in a cluster, whose log knows no copies of its data yet. Members of an older
// version, which ignore these settings, have the same state then.
func (s Settings) withoutNoLoss() Settings { return s.withNoLossOf(&Settings{}) }

// withNoLossOf returns s with the settings of no-loss mode that o has.
func (s Settings) withNoLossOf(o *Settings) Settings {
	s.NoLoss, s.MinAckReplicas, s.AckPatience = o.NoLoss, o.MinAckReplicas, o.AckPatience
	s.Reads, s.PreferAvailability = o.Reads, o.PreferAvailability
	return s
}

// followSafety announces what has changed in the set.
func (m *Machine) followSafety(w *watch, old *Master) {
	was, is := old.Safety, w.agreed.Safety
	if was == is {
		return
	}
	w.safetyAt = m.now
	if was == nil {
		was = &Safety{}
	}
	if is == nil {
		is = &Safety{}
	}
	if is.Kept != was.Kept {
		event := "+no-loss"
		if was.Kept {
			event = "-no-loss"
		}
		m.onMaster(Warning, event, w)
	}
	for _, c := range is.Set {
		if !was.has(c.ID) {
			m.onMaster(Notice, "+copy-in", w, "#"+m.Shown(c.Addr).String()+" has everything that was answered")
		}
	}
	for _, c := range was.Set {
		if !is.has(c.ID) {
			m.onMaster(Notice, "-copy-out", w, "#"+m.Shown(c.Addr).String()+" "+whyOut(is, c))
		}
	}
	m.followGivingUp(w, was, is)
}

// whyOut says why a copy is in the set no more.
func whyOut(is *Safety, c Copy) string {
	switch {
	case is.Leader.ID == "":
		return "no-loss operation is off"
	case slices.ContainsFunc(is.Set, func(o Copy) bool { return o.Addr == c.Addr }):
		return "has another copy now"
	case is.Why != "":
		return is.Why
	}
	return "is down"
}

// followGivingUp announces that the promise was given up for availability.
func (m *Machine) followGivingUp(w *watch, was, is *Safety) {
	s := w.settings()
	switch {
	case !s.PreferAvailability || !was.Kept || is.Leader.ID == "":
	case !was.has(is.Leader.ID):
		lost := "an unknown number of bytes"
		if c := w.agreed.Claim; c != nil {
			if n := lossOf(c.Candidates, c.Target); n >= 0 {
				lost = strconv.FormatInt(n, 10) + " bytes or more"
			}
		}
		m.onMaster(Warning, "+no-loss-gave-up", w, "#"+lost+" may be lost: no copy was left that had every answered write")
	case len(is.Set) < s.Copies() && len(is.Set) < len(was.Set):
		m.onMaster(Warning, "+no-loss-gave-up", w, fmt.Sprintf("#0 bytes are lost yet: answers wait for %d of %d copies", len(is.Set), s.Copies()))
	}
}

// noLossState returns the state of no-loss operation: "superseded" if the master obeys other
// sentinels, else see [Master.noLossState].
func (m *Machine) noLossState(w *watch) string {
	if w.settings().NoLoss && m.obeysOthers(w, w.master) {
		return "superseded"
	}
	return w.agreed.noLossState(w.master.info.NoLoss.Stuck || w.master.sdown.down || m.unconfirmed(w))
}

// noLossState returns the state of no-loss operation: "" if it is off, "starting" until enough
// copies are in the set, "safe", "degraded" if one more failure would stop writes, or "blocked" if
// writes have stopped. stuck says that the master is down or can answer nothing.
func (m *Master) noLossState(stuck bool) string {
	switch s := m.Safety; {
	case !m.Settings.NoLoss:
		return ""
	case s == nil || !s.Kept:
		return "starting"
	case stuck || len(s.Set) < m.Settings.minCopies():
		return "blocked"
	case len(s.Set) <= m.Settings.Copies():
		return "degraded"
	}
	return "safe"
}

// concern is the state of no-loss operation that was last announced.
type concern struct {
	degraded, blocked bool
	since             time.Time // when the state became worse than that; zero: it has not
}

// concernDelay is how long a worse state must last before it is announced: a copy that joins, or
// changes its name, does so within milliseconds.
const concernDelay = time.Second

// noticeConcern announces when one more failure would stop writes, when they have stopped, and
// the end of both.
func (m *Machine) noticeConcern(w *watch) {
	state, c := m.noLossState(w), &w.concern
	blocked := state == "blocked"
	degraded := blocked || state == "degraded"
	if blocked && !c.blocked || degraded && !c.degraded {
		if c.since.IsZero() {
			c.since = m.now
		}
		if due := c.since.Add(concernDelay); m.now.Before(due) {
			w.wake(due)
			return
		}
	}
	c.since = time.Time{}
	m.announceConcern(w, &c.degraded, degraded, "no-loss-degraded")
	m.announceConcern(w, &c.blocked, blocked, "no-loss-blocked")
}

func (m *Machine) announceConcern(w *watch, was *bool, is bool, event string) {
	if *was == is {
		return
	}
	*was = is
	sign := "-"
	if is {
		sign = "+"
	}
	m.onMaster(Warning, sign+event, w)
}

// Lead makes the current master lead in a new term: the first one, or one after it has stopped
// leading.
type Lead struct {
	Name string `json:"name"`
	Copy Copy   `json:"copy"`
	Term uint64 `json:"term"` // the newest as the proposer sees it
	// Above is a term that data servers have heard of: the new one is higher.
	Above uint64 `json:"above,omitempty"`
}

func (Lead) kind() string     { return "lead" }
func (b Lead) master() string { return b.Name }

func (b Lead) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case !m.Settings.NoLoss || m.Addr != b.Copy.Addr || m.term() != b.Term:
		return Result{Reason: Outdated}
	case m.Claim != nil && m.Claim.Step != StepSwitched:
		return Result{Reason: Claimed}
	case !IsCopyID(b.Copy.ID):
		return Result{Reason: BadValue, Text: "copy"}
	case m.keeps() && !m.Safety.has(b.Copy.ID) && !m.Settings.PreferAvailability:
		return Result{Reason: BadValue, Text: lacksWrites}
	}
	m.chooseLeader(b.Copy, max(b.Term, b.Above))
	return Result{}
}

// Why a copy may not lead.
const (
	lacksWrites = "lacks answered writes"
	obeysOthers = "obeys other sentinels"
)

// chooseLeader makes c the leader of the term after last. The set stays as it is if c is in it and
// the promise is in force. Otherwise c is alone in a new set.
func (m *Master) chooseLeader(c Copy, last uint64) {
	next := &Safety{Term: last + 1, Leader: c, Set: []Copy{c}}
	if m.keeps() && m.Safety.has(c.ID) {
		next.Set, next.Kept = slices.Clone(m.Safety.Set), true
	}
	m.Safety = next
}

// leave takes a copy out of the set, if enough remain.
func (s *Safety) leave(id string, least int) {
	if s.has(id) && s.Leader.ID != id && len(s.Set) > least {
		s.Set = slices.DeleteFunc(s.Set, func(c Copy) bool { return c.ID == id })
	}
}

// CopySet changes the set at its leader's request. It names the term and version that the leader
// knows: a late request changes nothing.
type CopySet struct {
	Name    string `json:"name"`
	Term    uint64 `json:"term"`
	Version uint64 `json:"version"`
	Set     []Copy `json:"set"`
	Why     string `json:"why,omitempty"` // why copies leave, in a few words
}

func (CopySet) kind() string     { return "copy-set" }
func (b CopySet) master() string { return b.Name }

func (b CopySet) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case !m.led() || (m.Safety.Term != b.Term || m.Safety.Version != b.Version) && !failpoint.Enabled(failpoint.OldRequest):
		return Result{Reason: Outdated}
	}
	s, least := m.Safety, m.Settings.minCopies()
	if bad := badSet(b.Set, s.Leader); bad != "" {
		return Result{Reason: BadValue, Text: bad}
	}
	if s.Kept && len(b.Set) < min(len(s.Set), least) {
		return Result{Reason: BadValue, Text: "too few copies"}
	}
	if len(b.Why) > whyMax {
		return Result{Reason: BadValue, Text: "why"}
	}
	next := *s
	next.Set, next.Version, next.Why = slices.Clone(b.Set), s.Version+1, b.Why
	next.Kept = s.Kept || len(b.Set) >= m.Settings.Copies()
	m.Safety = &next
	return Result{}
}

// badSet says what is wrong with a set that leader asks for, empty if it is valid.
func badSet(set []Copy, leader Copy) string {
	if len(set) > copiesMax {
		return "too many copies"
	}
	led := false
	for i, c := range set {
		switch {
		case !IsCopyID(c.ID) || c.Addr.IsZero():
			return "copy"
		case slices.ContainsFunc(set[:i], func(o Copy) bool { return o.ID == c.ID }):
			return "a copy that is named twice"
		}
		led = led || c.ID == leader.ID
	}
	if !led {
		return "a set without its leader"
	}
	return ""
}
