package failover

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// chooseTarget runs the first phase of a failover: it waits briefly for the replicas' current offsets
// and proposes the best replica for promotion.
func (m *Machine) chooseTarget(w *watch, c *Attempt) {
	if !m.offsetsFresh(w, c) {
		return
	}
	best := m.bestReplica(w, c)
	if best == nil {
		m.propose(w, Abort{Stand: c.Precondition(w.name), Why: "no-good-slave", Candidates: m.candidates(w, c)})
		return
	}
	w.run.mayLackData, w.run.failback = w.master.sdown.down && m.newerDataMayExist(w, best), m.supersedes(w, best)
	pick := Select{Stand: c.Precondition(w.name), Pick: best.id.Addr, RunID: best.runID, Candidates: m.candidates(w, c)}
	if w.agreed.NoLossActive() {
		pick.Copy = best.info.NoLoss.Copy
		if dead := m.masterCopyID(w); w.master.sdown.down && !m.neededForZones(w, dead) {
			pick.Dead = dead
		}
	}
	m.propose(w, pick)
}

// offsetsFresh reports whether every reachable replica has reported its offset since the master went
// down, or the wait has timed out. Older offsets would favor the replica that was polled last.
func (m *Machine) offsetsFresh(w *watch, c *Attempt) bool {
	r := w.run
	since := r.began
	if w.master.sdown.down && !c.Manual {
		since = clock.Earlier(since, w.master.sdown.since)
	}
	limit := r.began.Add(freshInfoWait)
	missing := false
	for _, n := range w.nodes {
		if !n.isReplica() || !n.up || n.sdown.down || slices.Contains(c.Lost, n.id.Addr) {
			continue
		}
		if !n.infoAt.IsZero() && !n.infoSentAt.Before(since) {
			continue
		}
		missing = true
		if n.lastInfoRequest.Before(since) {
			m.requestInfo(w, n)
		}
	}
	if !missing || !m.now.Before(limit) {
		return true
	}
	w.wakeAt(limit)
	return false
}

// proposeAbort aborts a failover that has not committed a new master yet. reason is the suffix of the
// -failover-abort-… event.
func (m *Machine) proposeAbort(w *watch, c *Attempt, reason string) {
	m.propose(w, Abort{Stand: c.Precondition(w.name), Why: reason})
}

// bestReplica returns the replica to promote, or nil if none is eligible. c may be nil.
func (m *Machine) bestReplica(w *watch, c *Attempt) *node {
	var best *node
	for _, n := range w.nodes {
		if !n.isReplica() || m.exclusionReason(w, n, c) != "" {
			continue
		}
		if best == nil || m.compareCandidates(w, c, n, best) < 0 {
			best = n
		}
	}
	return best
}

// compareCandidates orders two eligible replicas, best first. A preferred zone never outranks newer data
// or a working disk. c may be nil.
func (m *Machine) compareCandidates(w *watch, c *Attempt, a, b *node) int {
	return cmp.Or(dataFirst(c, a, b), intactFirst(a, b), m.newestFirst(w, a, b),
		cmp.Compare(a.diskFails(), b.diskFails()), w.preferredZoneFirst(a, b), compareReplicas(a, b))
}

// dataFirst sorts replicas with data before empty ones if the failover accepts data loss (AcceptLoss).
// Such a failover admits replicas that are otherwise ineligible.
func dataFirst(c *Attempt, a, b *node) int {
	if c == nil || !c.AcceptLoss {
		return 0
	}
	return -cmp.Compare(min(a.info.Keys, 1), min(b.info.Keys, 1))
}

// exclusionReason returns why a replica is ineligible for promotion, or "". c may be nil. It applies
// the rules of Redis, in the same order, plus our own. The strings are stored in the Raft log.
func (m *Machine) exclusionReason(w *watch, n *node, c *Attempt) string {
	ping := 5 * m.timers.PingPeriod
	info := 3 * m.timers.InfoPeriod
	if w.master.sdown.down {
		info = ping
	}
	switch {
	case w.isAlias(n) && n.runID == w.master.runID:
		return "the master itself"
	case w.isAlias(n):
		return "known by another address"
	case w.agreed.Shard != nil && !n.infoAt.IsZero() && n.info.Shard.ID == "":
		return "no Vedette"
	case w.agreed.Shard != nil && n.info.Shard.Log != m.state.Cluster:
		return "does not obey the sentinels"
	case c != nil && slices.Contains(c.Lost, n.id.Addr):
		return "failed as target"
	case c != nil && (!c.To.IsZero() && !m.sameAddr(c.To, n.id.Addr) || c.Zone != "" && c.Zone != n.zone()):
		return "not the one asked for"
	case m.wrongAddress(w, n) != "":
		return diagnosis.UnfitAddress
	case m.identify(w, n) == identityForeign:
		return "another server has its address"
	case n.sdown.down:
		return "s_down"
	case !n.up:
		return "disconnected"
	case m.now.Sub(n.lastValid) > ping:
		return "no valid ping reply"
	case n.info.Priority == 0:
		return "priority 0"
	case n.infoAt.IsZero() || m.now.Sub(n.infoAt) > info:
		return "info too old"
	case !w.mayPromote(n) && (c == nil || c.To.IsZero() && c.Zone == ""):
		return diagnosis.UnfitZone
	case m.foreignSupervised(w, n), m.foreignEpoch(w, n), w.agreed.AwaitsShard():
		return state.ReasonForeignSupervisor
	case c != nil && c.AcceptLoss:
		return ""
	}
	return m.dataExclusionReason(w, n)
}

// dataExclusionReason returns why a replica's dataset makes it ineligible, or "".
func (m *Machine) dataExclusionReason(w *watch, n *node) string {
	awaited, recorded := m.awaitedRivals(w, n), w.inLineage(datasetOf(&n.info))
	switch {
	case m.isLeader() && !m.quorum.PreInherit && slices.ContainsFunc(w.nodes, w.aheadOfLog):
		return diagnosis.UnfitUnverified
	case m.lacksAckedWrites(w, n) && !m.mayWaiveGuarantee(w):
		return state.ReasonLacksWrites
	case m.inSyncMember(w, n) && len(awaited) == 0, m.supersedes(w, n):
		return ""
	case !recorded && n.neverSynced() && !w.movedMaster(n):
		return "never in sync"
	case m.otherHistory(w, n) && !w.movedMaster(n):
		return "follows another history"
	case slices.ContainsFunc(awaited, func(r rival) bool { return r.known }):
		return diagnosis.UnfitBehind
	case len(awaited) > 0:
		return diagnosis.UnfitUnverified
	case n.info.Skipped > 0 && !w.master.sdown.down:
		return diagnosis.UnfitDiverged
	case m.unconfirmed(w) && !w.presumedServing() && m.hasCurrentInfo(w, w.master) && !m.lacksAckedWrites(w, w.master) && w.newer(w.dataOf(w.master), w.dataOf(n)):
		return diagnosis.UnfitNoNewer
	// Link downtime is ignored if the master is down and the Raft log has an offset to judge n by.
	case (!recorded || !w.master.sdown.down) && m.linkDownTooLong(w, n):
		return "master link down too long"
	}
	return ""
}

// neverSynced reports whether a replica started without replicated data and has not synced since.
func (n *node) neverSynced() bool {
	return n.info.MasterLinkDown < 0 && !n.info.MasterLinkUp && n.info.Offset <= 1
}

// otherHistory reports whether a replica has another master's replication history, for example because
// an operator repointed it. It is false if the master's history is unknown or the replica was seen in
// sync.
func (m *Machine) otherHistory(w *watch, n *node) bool {
	return w.knowsHistory() && !n.inSync && n.info.ReplID != "" && !w.sharesHistory(n)
}

// linkDownTooLong reports whether a replica's link failed more than ten down-after periods before the
// master did. If the master is down because it returned as a replica, the time is measured from its
// return, and a replica that has reached its offset always passes.
func (m *Machine) linkDownTooLong(w *watch, n *node) bool {
	master := w.master
	down := time.Duration(0)
	if master.sdown.down {
		since := master.sdown.since
		if master.reported == RoleSlave {
			if n.info.Offset >= master.info.Offset && master.up {
				return false
			}
			since = clock.Earlier(since, master.reportedAt)
		}
		if !w.lostAt.IsZero() {
			since = clock.Earlier(since, w.lostAt)
		}
		down = m.now.Sub(since)
		if !master.everUp {
			down = max(down, w.minLinkDownTime())
		}
	}
	return n.info.MasterLinkDown > down+10*w.settings().DownAfter
}

// minLinkDownTime returns the replicas' shortest link downtime, which estimates when a master failed
// before this sentinel started. It returns 0 for a single replica, whose link may have failed earlier.
func (w *watch) minLinkDownTime() time.Duration {
	minimum, replicas := time.Duration(0), 0
	for _, n := range w.nodes {
		if !n.isReplica() || !n.up || n.infoAt.IsZero() || n.info.MasterLinkDown < 0 {
			continue
		}
		if replicas++; replicas == 1 || n.info.MasterLinkDown < minimum {
			minimum = n.info.MasterLinkDown
		}
	}
	if replicas < 2 {
		return 0
	}
	return minimum
}

// compareReplicas orders eligible replicas, best first. The criteria are: no skipped commands; a
// working disk, without which a master soon rejects writes; lower priority; higher offset; complete
// search indexes; lower run ID (case-insensitive, missing last).
func compareReplicas(a, b *node) int {
	return cmp.Or(
		intactFirst(a, b),
		cmp.Compare(a.diskFails(), b.diskFails()),
		cmp.Compare(a.info.Priority, b.info.Priority),
		-cmp.Compare(a.info.Offset, b.info.Offset),
		cmp.Compare(a.indexing(), b.indexing()),
		compareRunID(a.runID, b.runID),
		a.id.Addr.Compare(b.id.Addr), // unique tiebreaker
	)
}

// intactFirst puts a replica that has executed every command before one that has diverged.
func intactFirst(a, b *node) int { return cmp.Compare(min(a.info.Skipped, 1), min(b.info.Skipped, 1)) }

// diskFails is 1 for a server that cannot write to its disk, else 0.
func (n *node) diskFails() int {
	if n.info.DiskError || n.lastClass == ReplyMisconf {
		return 1
	}
	return 0
}

// indexing is 1 for a server with an incomplete search index, else 0.
func (n *node) indexing() int {
	if n.info.Indexing {
		return 1
	}
	return 0
}

func compareRunID(a, b string) int {
	switch {
	case a == b:
		return 0
	case a == "":
		return 1
	case b == "":
		return -1
	}
	return strings.Compare(strings.ToLower(a), strings.ToLower(b))
}
