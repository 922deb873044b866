package failover

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// maxNoLossInfoAge is the maximum age of a master's in-sync set request when it is proposed. The master
// may have failed since, and a stale request could remove the only surviving members.
const maxNoLossInfoAge = time.Second

// reconcileNoLoss sends the committed no-loss state to the servers and proposes the master's requested
// in-sync set. Commands are fenced by term and version, so late or duplicate ones are harmless. It runs
// only on the Raft leader, and never while a failover has yet to commit its new master.
func (m *Machine) reconcileNoLoss(w *watch) {
	if !m.state.Formed() || !m.isLeader() || w.claimBeforeSwitch() != nil {
		return
	}
	if m.foreignSupervised(w, w.master) {
		if w.agreed.Former == nil {
			m.announceNoLoss(w, "-no-loss-impossible", "#no-loss mode is enabled on the master, but not by this sentinel cluster")
		}
		return
	}
	if w.agreed.Safety == nil {
		return
	}
	if !w.settings().NoLoss {
		m.endNoLoss(w)
		return
	}
	n := w.master
	m.pollInSyncRequest(w, n)
	if !n.hasLiveInfo() || n.infoSentAt.Before(w.changedAt) {
		return
	}
	s, noLoss := w.agreed.Safety, &n.info.NoLoss
	switch {
	case noLoss.Copy == "":
		m.announceNoLoss(w, "-no-loss-impossible", "#the master does not support no-loss mode")
	case m.unconfirmed(w), n.info.Loading: // wait for confirmMaster to accept the master's data
	// A server has no-loss state that the Raft log has lost. Wait for reclaim to recover it.
	case !m.quorum.PreInherit && slices.ContainsFunc(w.nodes, w.aheadOfLog):
	case failpoint.Enabled(failpoint.ResumeTerm) && s.Leader.ID == noLoss.Copy && noLoss.Term == s.Term && !noLoss.Leads:
		m.sendAssignment(w, n, true)
	case !w.agreed.NoLossActive() || s.Leader.ID != noLoss.Copy || noLoss.Term > s.Term || noLoss.Term == s.Term && !noLoss.Leads,
		// The master restarted from disk, which may not record that it was already master in this term.
		// It needs a new term.
		noLoss.Recovered && s.Term <= n.termAtStart:
		m.proposeTerm(w, n)
	case noLoss.Term < s.Term:
		m.sendAssignment(w, n, true)
	case noLoss.Version < s.Version:
		m.sendAssignment(w, n, false)
		m.sendTermToReplicas(w)
	default:
		if noLoss.Wish != nil && (noLoss.Version == s.Version && m.now.Sub(n.noLossInfoAt) < maxNoLossInfoAge || failpoint.Enabled(failpoint.OldRequest)) {
			m.proposeInSyncSet(w, noLoss.Wish, noLoss.Why)
		} else if m.zonesNowSuffice(w) {
			m.proposeInSyncSet(w, s.Set, "")
		}
		m.sendTermToReplicas(w)
	}
}

// A new master is polled frequently for requests to change the in-sync set, because its replicas may
// have to rejoin the set under new IDs. The master normally sends a notification, but the failover has
// closed that connection.
const (
	inSyncPollWindow   = 5 * time.Second
	inSyncPollInterval = 100 * time.Millisecond
)

func (m *Machine) pollInSyncRequest(w *watch, n *node) {
	if !n.up || m.now.Sub(w.changedAt) >= inSyncPollWindow {
		return
	}
	if due := w.inSyncPolledAt.Add(inSyncPollInterval); m.now.Before(due) {
		w.wakeAt(due)
		return
	}
	w.inSyncPolledAt = m.now
	w.wakeAt(m.now.Add(inSyncPollInterval))
	m.emit(CallRoll{Node: n.id, Command: w.settings().Command("INFO")})
}

// proposeTerm proposes a new no-loss term for the master if it has every acknowledged write. Otherwise
// masterUnusable treats it as down.
func (m *Machine) proposeTerm(w *watch, n *node) {
	if m.lacksAckedWrites(w, n) && (!m.mayWaiveGuarantee(w) || m.bestReplica(w, nil) != nil) {
		return
	}
	above := w.highestTerm()
	if !w.agreed.NoLossActive() {
		above = state.NewGeneration(m.state.Cluster, above)
	}
	m.propose(w, state.StartTerm{Name: w.name, Copy: Copy{Addr: w.agreed.Addr, ID: n.info.NoLoss.Copy}, Term: w.agreed.Term(), Above: above})
}

// highestTerm returns the highest no-loss term in the Raft log or on any server. Each sentinel cluster
// draws its terms from its own range. While no-loss mode is active, terms outside our range are
// ignored.
func (w *watch) highestTerm() uint64 {
	highest := w.agreed.Term()
	for _, n := range w.nodes {
		if term := n.info.NoLoss.Term; !w.agreed.NoLossActive() || generation.Of(term) == generation.Of(w.agreed.Term()) {
			highest = max(highest, term)
		}
	}
	return highest
}

// foreignSupervised reports whether no-loss mode was enabled on n by another sentinel cluster, or by
// this one before it lost its Raft stores. Such a server rejects our role changes until an operator
// sets no-loss here.
func (m *Machine) foreignSupervised(w *watch, n *node) bool {
	switch noLoss := &n.info.NoLoss; {
	case !noLoss.On:
		return false
	case w.agreed.NoLossActive():
		return generation.Of(noLoss.Term) > generation.Of(w.agreed.Term())
	case w.settings().NoLoss:
		return false // n will accept the range of terms that we are about to start
	default:
		return w.agreed.Safety == nil || noLoss.Term > w.agreed.Term()
	}
}

// foreignActiveMaster returns a server that acts as master in a later no-loss term than our master's,
// or nil. Only another sentinel cluster can have promoted it.
func (m *Machine) foreignActiveMaster(w *watch) *node {
	for _, n := range w.nodes {
		if n != w.master && n.up && !n.sdown.down && n.info.NoLoss.Leads && n.info.NoLoss.Term > w.master.info.NoLoss.Term {
			return n
		}
	}
	return nil
}

// NoLossBeginning returns the [Set.NoLoss] value for an edit that enables or disables no-loss mode, or
// nil if the master is unknown.
func (m *Machine) NoLossBeginning(name string) *Beginning {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	from := &state.NoLossStart{Heard: w.agreed.Term()}
	for _, n := range w.nodes {
		if noLoss := &n.info.NoLoss; noLoss.On {
			from.Heard = max(from.Heard, noLoss.Term, 1)
		}
	}
	for _, e := range w.settings().Directives() {
		if ConcernsNoLoss(e.Option) && e.Option != "no-loss" {
			from.Settings = append(from.Settings, e)
		}
	}
	return from
}

// lacksAckedWrites reports whether the no-loss guarantee is in effect and n is known not to be a valid
// in-sync member.
func (m *Machine) lacksAckedWrites(w *watch, n *node) bool {
	return w.agreed.NoLossEnforced() && !m.foreignSupervised(w, n) && !n.infoAt.IsZero() && !m.inSyncMember(w, n) && !failpoint.Enabled(failpoint.AnyTarget)
}

// mayWaiveGuarantee reports whether a server outside the in-sync set may become master: availability is
// preferred, and every member is down or has lost its data.
func (m *Machine) mayWaiveGuarantee(w *watch) bool {
	return w.settings().PreferAvailability && !slices.ContainsFunc(w.agreed.Safety.Set, func(c Copy) bool {
		return slices.ContainsFunc(w.nodes, func(n *node) bool {
			return m.sameAddr(n.id.Addr, c.Addr) && !n.sdown.down && (n.infoAt.IsZero() || n.info.NoLoss.Copy == c.ID)
		})
	})
}

// inSyncMember reports whether n is in the in-sync set and its data is not known to be rolled back. If
// n loaded its data from disk, inSyncRivals must also find no server with newer data.
func (m *Machine) inSyncMember(w *watch, n *node) bool {
	return w.agreed.NoLossEnforced() && w.agreed.Safety.Has(n.info.NoLoss.Copy) && !m.rolledBack(w, n)
}

// sendAssignment sends the committed in-sync set to the master n. If lead is set, it uses NOLOSS LEAD,
// which also makes n the master of the current no-loss term. Otherwise it uses NOLOSS SET.
func (m *Machine) sendAssignment(w *watch, n *node, lead bool) {
	s := w.agreed.Safety
	if due := w.lastAssignment.at.Add(repairRetry); w.lastAssignment.term == s.Term && w.lastAssignment.version == s.Version && m.now.Before(due) {
		w.wakeAt(due)
		return
	}
	w.lastAssignment = assignment{term: s.Term, version: s.Version, at: m.now}
	w.wakeAt(m.now.Add(repairRetry))
	if lead {
		m.send(n, PurposeCopies, false, m.leadCommand(w, n))
	} else {
		m.send(n, PurposeCopies, false, m.setCommand(w))
	}
	m.requestInfo(w, n)
}

// assignment is the term and in-sync set version last sent to the master.
type assignment struct {
	term, version uint64
	at            time.Time
}

// sendTermToReplicas sends NOLOSS FOLLOW to the replicas that lack the current term.
func (m *Machine) sendTermToReplicas(w *watch) {
	for _, n := range w.nodes {
		noLoss := &n.info.NoLoss
		if !n.isReplica() || !n.up || noLoss.Copy == "" || noLoss.On && noLoss.Term >= w.agreed.Term() || !m.followsMaster(w, n) || n.info.Loading {
			continue
		}
		if noLoss.Fenced && w.master.lastValid.Before(n.firstSeenAt) {
			// Keep n from replicating while the master may be down, so that the offset of n stays
			// final; see inSyncRivals.
			continue
		}
		if w.agreed.Shard != nil && n.info.Shard.Log == "" {
			// Until the sentinels control the role of n, other Redis Cluster nodes may reassign it.
			continue
		}
		if m.retryDue(w, &n.noLossRetryAt) {
			m.send(n, PurposeCopies, noLoss.Fenced, m.replicationCommands(w, n, w.agreed.Addr)...)
			m.requestInfo(w, n)
		}
	}
}

// endNoLoss disables no-loss mode on the servers.
func (m *Machine) endNoLoss(w *watch) {
	for _, n := range w.nodes {
		if n.probe || !n.up || !n.info.NoLoss.On {
			continue
		}
		if m.retryDue(w, &n.noLossRetryAt) {
			m.send(n, PurposeCopies, false, m.offCommand(w))
			m.requestInfo(w, n)
		}
	}
}

// noLossCommand builds a NOLOSS subcommand for the current term. Using subcommands lets a server's ACL
// allow them all with one rule.
func (m *Machine) noLossCommand(w *watch, subcommand string, args ...string) []string {
	return append([]string{w.settings().Command("NOLOSS"), subcommand, strconv.FormatUint(w.agreed.Term(), 10)}, args...)
}

// leadCommand returns the command that makes n the active master of the current term.
func (m *Machine) leadCommand(w *watch, n *node) []string {
	return append(m.noLossCommand(w, "LEAD", n.info.NoLoss.Copy), m.assignmentArgs(w)...)
}

// setCommand returns the command that updates the master's in-sync set.
func (m *Machine) setCommand(w *watch) []string {
	return append(m.noLossCommand(w, "SET"), m.assignmentArgs(w)...)
}

func (m *Machine) offCommand(w *watch) []string { return m.noLossCommand(w, "OFF") }

// assignmentArgs returns the arguments of NOLOSS LEAD and SET: the set version, the required replica
// acknowledgments, the acknowledgment timeout, the read mode and the members.
func (m *Machine) assignmentArgs(w *watch) []string {
	s, set := w.agreed.Safety, w.settings()
	minimum := 0
	if s.Kept {
		minimum = set.MinCopies() - 1
	}
	args := []string{strconv.FormatUint(s.Version, 10), strconv.Itoa(minimum), state.Milliseconds(set.Patience()), cmp.Or(set.Reads, ReadsConfirm)}
	for _, c := range s.Set {
		args = append(args, Copy{Addr: m.Shown(c.Addr), ID: c.ID}.String())
	}
	return args
}

// replicationCommands returns the commands that make n a replica of addr, or a master if addr is zero.
func (m *Machine) replicationCommands(w *watch, n *node, addr Addr) [][]string {
	addr = m.Shown(addr)
	s, supported := w.settings(), n.info.NoLoss.Copy != ""
	switch {
	case w.agreed.NoLossActive() && supported && addr.IsZero():
		return [][]string{m.leadCommand(w, n)}
	case w.agreed.NoLossActive() && supported:
		return [][]string{m.noLossCommand(w, "FOLLOW", addr.Host, strconv.Itoa(addr.Port))}
	}
	host, port := addr.Host, strconv.Itoa(addr.Port)
	if addr.IsZero() {
		host, port = "NO", "ONE"
	}
	slaveof := []string{s.Command("SLAVEOF"), host, port}
	if n.info.NoLoss.On && !s.NoLoss && w.agreed.Safety != nil { // n was unreachable when no-loss mode was disabled
		return [][]string{m.offCommand(w), slaveof}
	}
	if master := &w.master.info; !addr.IsZero() && master.Skipped > 0 && !master.Dataset.Known() && n.info.ReplID != master.ReplID {
		// A diverged Redis replica was promoted. Give n a new replication ID to force a full sync.
		return [][]string{slaveof, {s.Command("SLAVEOF"), "NO", "ONE"}, slaveof}
	}
	return [][]string{slaveof}
}

// activeInSelectedTerm reports whether the target n is master in the no-loss term and shard epoch it
// was selected for.
func (m *Machine) activeInSelectedTerm(w *watch, n *node) bool {
	if w.agreed.Shard != nil && n.info.Shard.Epoch != w.claim().ShardEpoch {
		return false
	}
	return !w.agreed.NoLossActive() || n.info.NoLoss.Copy == "" || n.info.NoLoss.Leads && n.info.NoLoss.Term == w.agreed.Term()
}

// masterCopyID returns the ID under which the in-sync set lists the master, or "".
func (m *Machine) masterCopyID(w *watch) string {
	if !w.agreed.NoLossEnforced() {
		return ""
	}
	for _, c := range w.agreed.Safety.Set {
		if m.sameAddr(c.Addr, w.agreed.Addr) {
			return c.ID
		}
	}
	return ""
}

// handleChangeRequest polls a node that has announced a request to change its in-sync set, or a change
// in its Redis Cluster shard.
func (m *Machine) handleChangeRequest(ev Wished) {
	w, n := m.dataNode(ev.Node)
	if n != nil && n.up && ev.Files {
		if len(n.pendingInfos) < 2 { // any client can publish the note
			m.requestInfo(w, n)
		}
		return
	}
	if n == nil || w.agreed.Shard == nil && (n != w.master || !w.settings().NoLoss) || !m.isLeader() || !n.up {
		return
	}
	m.emit(CallRoll{Node: n.id, Command: w.settings().Command("INFO")})
}

// announceNoLoss publishes a no-loss event, suppressing consecutive duplicates.
func (m *Machine) announceNoLoss(w *watch, event, text string) {
	if w.lastNoLossEvent != event+text {
		w.lastNoLossEvent = event + text
		m.masterEvent(Warning, event, w, text)
	}
}

// NoLossObjection returns why no-loss mode cannot be enabled now with the settings s, or "" if it can.
func (m *Machine) NoLossObjection(name string, s *Settings) string {
	w := m.watch(name)
	switch {
	case w == nil || !m.state.Formed():
		return state.NotFormed
	case w.agreed.NoLossActive() && !m.foreignSupervised(w, w.master):
		return ""
	case w.agreed.Claim != nil:
		return "a failover is running"
	case !w.master.up || w.master.infoAt.IsZero() || w.master.sdown.down:
		return fmt.Sprintf("the master %s does not respond to this sentinel", m.Shown(w.agreed.Addr))
	case w.agreed.Shard == nil && w.master.info.Shard.ID != "":
		return "the sentinels do not supervise its Redis Cluster yet"
	case w.master.info.NoLoss.Copy == "":
		return fmt.Sprintf("the master %s is not a Vedette server that supports no-loss mode", m.Shown(w.agreed.Addr))
	}
	if n := m.foreignActiveMaster(w); n != nil {
		return fmt.Sprintf("another sentinel cluster promoted %s. Use SENTINEL REMOVE and SENTINEL MONITOR to monitor that master", m.Shown(n.id.Addr))
	}
	if w.master.info.NoLoss.On && w.highestTerm() == 0 {
		// The server's own config enables no-loss mode, so replicas cannot connect until the sentinels
		// assign the master a term.
		return ""
	}
	eligible, details := 0, ""
	for _, n := range w.nodes {
		if !n.isReplica() {
			continue
		}
		if reason := m.cannotSyncReason(w, n); reason != "" {
			details += fmt.Sprintf(". %s: %s", m.Shown(n.id.Addr), reason)
			continue
		}
		eligible++
	}
	if eligible < s.Copies()-1 {
		return fmt.Sprintf("min-ack-replicas requires %d in-sync replicas that support no-loss mode, found %d%s", s.Copies()-1, eligible, details)
	}
	return m.otherZoneObjection(w, s, func(n *node) bool { return m.cannotSyncCode(w, n) == "" })
}

// StopsWrites returns why the settings s would immediately block writes in no-loss mode, or "" if they
// would not.
func (m *Machine) StopsWrites(name string, s *Settings) string {
	w := m.watch(name)
	switch {
	case w == nil || !w.agreed.NoLossEnforced():
		return ""
	case s.MinCopies() > max(len(w.agreed.Safety.Set), w.settings().MinCopies()):
		return fmt.Sprintf("the in-sync set needs %d members, including the master, but has %d", s.MinCopies(), len(w.agreed.Safety.Set))
	case s.RequiresOtherZone() && !w.settings().RequiresOtherZone():
		return m.otherZoneObjection(w, s, func(n *node) bool { return w.agreed.Safety.Has(n.info.NoLoss.Copy) })
	}
	return ""
}
