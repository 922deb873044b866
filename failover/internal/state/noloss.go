package state

import (
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// In no-loss mode (synchronous replication), the Raft log records the in-sync set. Invariants:
//
//   - Every member has every acknowledged write: the master replies only after all members have the
//     writes that the reply depends on.
//   - Each term has one master, which is a member.
//   - Once Safety.Kept is set, only a member can become master, unless the operator accepts data loss
//     or prefers availability.

// Safety is the replicated no-loss state of a master: its term and in-sync set.
type Safety struct {
	Term    uint64 `json:"term"`            // no-loss term; increases with each master assignment
	Version uint64 `json:"version"`         // version of Set within the term
	Leader  Copy   `json:"leader,omitzero"` // master of this term; zero while no-loss mode is off
	Set     []Copy `json:"set,omitempty"`
	// Kept reports whether the no-loss guarantee is in effect. It is set when the in-sync set first
	// reaches the required size. Until then, the master does not require that many acknowledgments.
	Kept bool `json:"kept,omitempty"`
	// Why is the reason members were removed in the latest version, if any were.
	Why string `json:"why,omitempty"`
}

// Has reports whether the in-sync set has a member with the given ID.
func (s *Safety) Has(id string) bool {
	return id != "" && slices.ContainsFunc(s.Set, func(c Copy) bool { return c.ID == id })
}

// remove drops a replica from the in-sync set, unless fewer than minimum members would remain.
func (s *Safety) remove(id string, minimum int) {
	if s.Has(id) && s.Leader.ID != id && len(s.Set) > minimum {
		s.Set = slices.DeleteFunc(s.Set, func(c Copy) bool { return c.ID == id })
	}
}

const (
	maxInSync    = 16  // members of the in-sync set
	maxReasonLen = 100 // length of ChangeInSyncSet.Why in bytes
)

func (s *Safety) isAt(term, version uint64) bool { return s.Term == term && s.Version == version }

// NoLossEnforced reports whether the no-loss guarantee is in effect, which restricts promotion to the
// in-sync set.
func (m *Master) NoLossEnforced() bool { return m.Settings.NoLoss && m.Safety != nil && m.Safety.Kept }

// NoLossActive reports whether no-loss mode is enabled and its term has a master.
func (m *Master) NoLossActive() bool {
	return m.Settings.NoLoss && m.Safety != nil && m.Safety.Leader.ID != ""
}

// HasOneCopy reports whether no-loss-prefer consistency has left the master as the only in-sync server.
func (m *Master) HasOneCopy() bool {
	return m.NoLossEnforced() && m.Settings.PreferConsistency && len(m.Safety.Set) == 1
}

// NeedsPromptLeader reports whether the loss of a host must be handled within a second, even if the Raft
// leader is on it. In no-loss mode, writes wait for a Raft commit whichever server is lost.
func (m *Master) NeedsPromptLeader() bool { return m.Settings.NoLoss || m.Settings.UsesHeartbeats() }

// Term returns the latest no-loss term, or 0 if there was none.
func (m *Master) Term() uint64 {
	if m.Safety == nil {
		return 0
	}
	return m.Safety.Term
}

// NoLossState returns "" if no-loss mode is off, "starting" until the in-sync set is large enough,
// "blocked" if writes have stopped, "degraded" if one more failure would stop them, and "safe"
// otherwise. stuck means that the master is down or cannot acknowledge writes.
func (m *Master) NoLossState(stuck bool) string {
	switch s := m.Safety; {
	case !m.Settings.NoLoss:
		return ""
	case s == nil || !s.Kept:
		return "starting"
	case stuck || len(s.Set) < m.Settings.MinCopies():
		return "blocked"
	case len(s.Set) < m.Settings.Copies(), len(s.Set) == m.Settings.Copies() && !m.Settings.PreferConsistency:
		return "degraded"
	}
	return "safe"
}

// generationSpread bounds how many ranges of no-loss terms NewGeneration skips. The number skipped is
// derived from an ID, so that sentinel clusters that start concurrently pick different ranges.
const generationSpread = 1000

// NewGeneration picks a range of no-loss terms for this sentinel cluster's exclusive use, and returns
// its base. The range lies above the one that contains the term highestSeen. The first usable term is
// the base plus one.
func NewGeneration(id string, highestSeen uint64) uint64 {
	return (generation.Of(highestSeen) + 1 + Spread(id)) * generation.Size
}

// Spread hashes an ID to a number below generationSpread.
func Spread(id string) (n uint64) {
	for _, c := range []byte(id) {
		n = (n*31 + uint64(c)) % generationSpread
	}
	return n
}

// NoLossStart is the no-loss state of the sentinel that proposes to enable or disable no-loss mode. All
// sentinels adopt this state, because one that temporarily ran an older version has lost its own.
type NoLossStart struct {
	Heard    uint64 `json:"heard"`              // highest term on any server or in the Raft log, or 0
	Settings []Edit `json:"settings,omitempty"` // non-default no-loss options, except no-loss itself
	Members  []Addr `json:"members,omitempty"`  // set if the servers are Redis servers; see [Voting]
}

// For returns s as it applies to the given edits, or nil if s is nil. Only edits that enable the mode need the members.
func (s *NoLossStart) For(edits []Edit) *NoLossStart {
	enables := func(e Edit) bool {
		return strings.EqualFold(e.Option, "no-loss") && strings.EqualFold(e.Values[0], "yes")
	}
	if s == nil || slices.ContainsFunc(edits, enables) {
		return s
	}
	return &NoLossStart{Heard: s.Heard, Settings: s.Settings}
}

// applyNoLossEdit updates m.Safety after the edit e. from may be nil.
func (m *Master) applyNoLossEdit(e Edit, from *NoLossStart) {
	if !strings.EqualFold(e.Option, "no-loss") {
		// A new version of the in-sync set is sent to the master, and carries the changed option.
		if ConcernsNoLoss(e.Option) && m.NoLossActive() {
			next := *m.Safety
			next.Version++
			m.Safety = &next
		}
		return
	}
	m.applyVotingEdit(from)
	highestSeen := m.Term()
	if from != nil {
		highestSeen = from.Heard
	}
	wasEverOn := m.Safety != nil || highestSeen > 0
	superseded := generation.Of(highestSeen) > generation.Of(m.Term())
	ends := !m.Settings.NoLoss && wasEverOn
	begins := m.Settings.NoLoss && (!m.NoLossActive() || superseded)
	if ends || begins {
		m.Safety = &Safety{Term: highestSeen}
	}
}

// ConcernsNoLoss reports whether an option of [Settings.Set] configures no-loss mode.
func ConcernsNoLoss(option string) bool {
	switch strings.ToLower(option) {
	case "no-loss", "min-ack-replicas", "ack-patience-milliseconds", "no-loss-reads", "no-loss-prefer", "no-loss-other-zone":
		return true
	}
	return false
}

// resetNoLossOptions replaces the no-loss options, except no-loss itself, with from.Settings.
func (s *Settings) resetNoLossOptions(from *NoLossStart) {
	on := s.NoLoss
	*s = s.withoutNoLoss()
	for _, e := range from.Settings {
		_ = s.Set(e)
	}
	s.NoLoss = on
}

// withoutNoLoss returns s with no-loss mode disabled and its options reset. Every newly monitored
// master starts this way, because it has no in-sync set yet. This also keeps the state identical on
// sentinels of older versions, which ignore these options.
func (s Settings) withoutNoLoss() Settings { return s.withNoLossOf(&Settings{}) }

// withNoLossOf returns s with the no-loss options of o.
func (s Settings) withNoLossOf(o *Settings) Settings {
	s.NoLoss, s.MinAckReplicas, s.AckPatience = o.NoLoss, o.MinAckReplicas, o.AckPatience
	s.Reads, s.OtherZone = o.Reads, o.OtherZone
	s.PreferAvailability, s.PreferConsistency = o.PreferAvailability, o.PreferConsistency
	return s
}

// StartTerm starts a new no-loss term for the current master, either initially or after it has stepped down.
type StartTerm struct {
	Name string `json:"name"`
	Copy Copy   `json:"copy"`
	Term uint64 `json:"term"` // expected current term
	// Above is a term known to the data servers, which the new term must exceed.
	Above uint64 `json:"above,omitempty"`
}

func (StartTerm) kind() string     { return "lead" }
func (b StartTerm) master() string { return b.Name }

func (b StartTerm) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case !m.Settings.NoLoss || m.Addr != b.Copy.Addr || m.Term() != b.Term:
		return Result{Reason: Outdated}
	case m.Claim != nil && m.Claim.Step != StepSwitched:
		return Result{Reason: Claimed}
	case !info.IsCopyID(b.Copy.ID):
		return Result{Reason: BadValue, Text: "copy"}
	case m.NoLossEnforced() && !m.Safety.Has(b.Copy.ID) && !m.Settings.PreferAvailability:
		return Result{Reason: BadValue, Text: ReasonLacksWrites}
	}
	m.startTerm(b.Copy, max(b.Term, b.Above))
	return Result{}
}

// Reasons why a server cannot be promoted. They are stored in the Raft log.
const (
	ReasonLacksWrites       = "lacks answered writes"
	ReasonForeignSupervisor = "obeys other sentinels"
)

// startTerm makes c the master of no-loss term last+1. The in-sync set is kept if the no-loss guarantee
// is in effect and c is a member. Otherwise the set is reset to c alone.
func (m *Master) startTerm(c Copy, last uint64) {
	next := &Safety{Term: last + 1, Leader: c, Set: []Copy{c}}
	if m.NoLossEnforced() && m.Safety.Has(c.ID) {
		next.Set, next.Kept = slices.Clone(m.Safety.Set), true
	}
	m.Safety = next
}

// ChangeInSyncSet changes the in-sync set at the master's request. It is a compare-and-swap on Term and
// Version, so a delayed request has no effect.
type ChangeInSyncSet struct {
	Name    string `json:"name"`
	Term    uint64 `json:"term"`
	Version uint64 `json:"version"`
	Set     []Copy `json:"set"`
	Why     string `json:"why,omitempty"` // short reason for removing members
	// OneZone is set if Set lacks the second zone that no-loss-other-zone requires, so the guarantee
	// cannot take effect yet.
	OneZone bool `json:"one_zone,omitempty"`
}

func (ChangeInSyncSet) kind() string     { return "copy-set" }
func (b ChangeInSyncSet) master() string { return b.Name }

func (b ChangeInSyncSet) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	switch {
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case !m.NoLossActive(), !m.Safety.isAt(b.Term, b.Version) && !failpoint.Enabled(failpoint.OldRequest):
		return Result{Reason: Outdated}
	}
	s, minimum := m.Safety, m.Settings.MinCopies()
	if bad := validateInSyncSet(b.Set, s.Leader); bad != "" {
		return Result{Reason: BadValue, Text: bad}
	}
	if s.Kept && len(b.Set) < min(len(s.Set), minimum) {
		return Result{Reason: BadValue, Text: "too few copies"}
	}
	if len(b.Why) > maxReasonLen {
		return Result{Reason: BadValue, Text: "why"}
	}
	next := *s
	next.Set, next.Version, next.Why = slices.Clone(b.Set), s.Version+1, b.Why
	suffices := len(b.Set) >= m.Settings.Copies() && !b.OneZone
	next.Kept = s.Kept || suffices
	m.Safety = &next
	return Result{}
}

// validateInSyncSet returns why a requested in-sync set is invalid, or "" if it is valid.
func validateInSyncSet(set []Copy, leader Copy) string {
	if len(set) > maxInSync {
		return "too many copies"
	}
	hasMaster := false
	for i, c := range set {
		switch {
		case !info.IsCopyID(c.ID) || c.Addr.IsZero():
			return "copy"
		case slices.ContainsFunc(set[:i], func(o Copy) bool { return o.ID == c.ID }):
			return "a copy that is named twice"
		}
		hasMaster = hasMaster || c.ID == leader.ID
	}
	if !hasMaster {
		return "a set without its leader"
	}
	return ""
}
