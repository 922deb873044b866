package failover

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// chooseTarget is StepClaimed: it waits a moment for new offsets of the replicas, picks the best
// one and proposes it.
func (m *Machine) chooseTarget(w *watch, c *Attempt) {
	if !m.upToDate(w, c) {
		return
	}
	best := m.best(w, c)
	if best == nil {
		m.propose(w, Abort{Stand: c.Stand(w.name), Why: "no-good-slave", Candidates: m.candidates(w, c)})
		return
	}
	w.run.rivalled, w.run.failback = w.master.sdown.down && m.secondBest(w, best), m.supersedes(w, best)
	pick := Select{Stand: c.Stand(w.name), Pick: best.id.Addr, RunID: best.runID, Candidates: m.candidates(w, c)}
	if w.agreed.led() {
		pick.Copy = best.info.NoLoss.Copy
		if w.master.sdown.down {
			pick.Dead = m.oldCopy(w)
		}
	}
	m.propose(w, pick)
}

// upToDate reports whether all replicas that can answer have told their offset since the master fell
// silent, or had the time to. Older offsets only show which replica was asked last.
func (m *Machine) upToDate(w *watch, c *Attempt) bool {
	r := w.run
	since := r.began
	if w.master.sdown.down && !c.Manual {
		since = earlier(since, w.master.sdown.since)
	}
	limit := r.began.Add(freshInfoWait)
	missing := false
	for _, n := range w.nodes {
		if !n.isReplica() || !n.up || n.sdown.down || slices.Contains(c.Lost, n.id.Addr) {
			continue
		}
		if !n.infoAt.IsZero() && !n.infoAsked.Before(since) {
			continue
		}
		missing = true
		if n.lastAsk.Before(since) {
			m.askInfo(w, n)
		}
	}
	if !missing || !m.now.Before(limit) {
		return true
	}
	w.wake(limit)
	return false
}

// giveUp proposes to abort before the switch. why completes the event
// -failover-abort-….
func (m *Machine) giveUp(w *watch, c *Attempt, why string) {
	m.propose(w, Abort{Stand: c.Stand(w.name), Why: why})
}

// best returns the replica to promote, nil if none is eligible. c may be nil.
func (m *Machine) best(w *watch, c *Attempt) *node {
	var best *node
	for _, n := range w.nodes {
		if !n.isReplica() || m.excluded(w, n, c) != "" {
			continue
		}
		if best == nil || cmp.Or(c.dataFirst(n, best), intactFirst(n, best), m.newestFirst(w, n, best), better(n, best)) < 0 {
			best = n
		}
	}
	return best
}

// dataFirst puts replicas with data before empty ones when a loss is accepted, since then unfit ones
// are compared, too.
func (c *Attempt) dataFirst(a, b *node) int {
	if c == nil || !c.AcceptLoss {
		return 0
	}
	return -cmp.Compare(min(a.info.Keys, 1), min(b.info.Keys, 1))
}

// excluded returns why a replica must not be promoted, empty if it may be. c may be nil. Besides
// Redis's rules, which are in Redis's order, there are our own.
func (m *Machine) excluded(w *watch, n *node, c *Attempt) string {
	ping := 5 * m.timers.PingPeriod
	info := 3 * m.timers.InfoPeriod
	if w.master.sdown.down {
		info = ping
	}
	switch {
	case w.alias(n) && n.runID == w.master.runID:
		return "the master itself"
	case w.alias(n):
		return "known by another address"
	case w.agreed.Shard != nil && !n.infoAt.IsZero() && n.info.Shard.ID == "":
		return "no Vedette"
	case w.agreed.Shard != nil && n.info.Shard.Log != m.state.Cluster:
		return "does not obey the sentinels"
	case c != nil && slices.Contains(c.Lost, n.id.Addr):
		return "failed as target"
	case c != nil && !c.To.IsZero() && !m.same(c.To, n.id.Addr):
		return "not the one asked for"
	case m.identify(w, n) == identityStranger:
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
	case m.obeysOthers(w, n), m.foreignEpoch(w, n), w.agreed.awaitsShard():
		return obeysOthers
	case c != nil && c.AcceptLoss:
		return ""
	}
	return m.excludedForData(w, n)
}

// excludedForData returns what is wrong with the data of a replica, empty if nothing is.
func (m *Machine) excludedForData(w *watch, n *node) string {
	awaited, recorded := m.awaited(w, n), w.recorded(datasetOf(&n.info))
	switch {
	case m.leads() && !m.quorum.PreInherit && slices.ContainsFunc(w.nodes, w.aheadOfLog):
		return diagnosis.UnfitUnverified
	case m.lacks(w, n) && !m.givesUp(w):
		return lacksWrites
	case m.complete(w, n) && len(awaited) == 0, m.supersedes(w, n):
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
	case m.unconfirmed(w) && !w.presumedServing() && m.reporting(w, w.master) && !m.lacks(w, w.master) && w.newer(w.holding(w.master), w.holding(n)):
		return diagnosis.UnfitNoNewer
	case (!recorded || !w.master.sdown.down) && m.outdated(w, n): // otherwise its position decides
		return "master link down too long"
	}
	return ""
}

// neverSynced reports whether a replica has had no master's data since it started, and had none when
// it started.
func (n *node) neverSynced() bool {
	return n.info.MasterLinkDown < 0 && !n.info.MasterLinkUp && n.info.Offset <= 1
}

// otherHistory reports whether a replica has the history of another master than the one it
// must replace, as after an operator pointed it elsewhere. Where little is known of
// the master's histories, or the replica was seen in sync, it is not.
func (m *Machine) otherHistory(w *watch, n *node) bool {
	return w.knowsHistory() && !n.inSync && n.info.ReplID != "" && !w.sharesHistory(n)
}

// outdated reports whether the link of a replica to the master had been down for long when the master
// went down. A master may count as down because it came back as a replica, perhaps of its own
// replica. Then the time counts from its return, and a replica that has as much of the stream as the
// master is never outdated.
func (m *Machine) outdated(w *watch, n *node) bool {
	master := w.master
	down := time.Duration(0)
	if master.sdown.down {
		since := master.sdown.since
		if master.reported == RoleSlave {
			if n.info.Offset >= master.info.Offset && master.up {
				return false
			}
			since = earlier(since, master.reportedAt)
		}
		if !w.lostAt.IsZero() {
			since = earlier(since, w.lostAt)
		}
		down = m.now.Sub(since)
		if !master.everUp {
			down = max(down, w.lostByAll())
		}
	}
	return n.info.MasterLinkDown > down+10*w.settings().DownAfter
}

// lostByAll returns how long ago the last replica lost the master; 0 if there is only one, whose link
// may have failed before. It estimates when the master died if that was before this sentinel started.
func (w *watch) lostByAll() time.Duration {
	least, replicas := time.Duration(0), 0
	for _, n := range w.nodes {
		if !n.isReplica() || !n.up || n.infoAt.IsZero() || n.info.MasterLinkDown < 0 {
			continue
		}
		if replicas++; replicas == 1 || n.info.MasterLinkDown < least {
			least = n.info.MasterLinkDown
		}
	}
	if replicas < 2 {
		return 0
	}
	return least
}

// better orders eligible replicas, the best first: those that have executed every command of their
// master; those that can write to their disks, since others would soon refuse writes as a master; the
// lower priority; the larger offset; those whose search indexes are complete; the smaller run id,
// without case, a missing one last.
func better(a, b *node) int {
	return cmp.Or(
		intactFirst(a, b),
		cmp.Compare(a.diskFails(), b.diskFails()),
		cmp.Compare(a.info.Priority, b.info.Priority),
		-cmp.Compare(a.info.Offset, b.info.Offset),
		cmp.Compare(a.indexing(), b.indexing()),
		compareRunID(a.runID, b.runID),
		a.id.Addr.Compare(b.id.Addr), // never equal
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
