package failover

import (
	"cmp"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// Which server has the newest data. One rule decides whether a replica may be promoted and whether a
// restarted master may keep its role: not while another server has, or may have, newer data.

// holding is what a server has, by its own report or by the Raft log.
type holding struct {
	lineage.Dataset
	keys int64
	// anonymous: it has data but cannot name their history, as Redis after loading an AOF.
	anonymous bool
	member    bool // the data belong to this set, even if the recorded lineage does not show it
	served    bool // a master that has accepted writes without confirmation
}

// datasetOf returns the lineage that an INFO reply describes.
func datasetOf(i *Info) lineage.Dataset {
	d := i.Dataset
	if !d.Known() {
		d = lineage.FromInfo(i.ReplID, i.ReplID2, max(i.MasterOffset, i.Offset), i.SecondOffset)
		if i.Written >= 0 {
			d.Written = min(i.Written, d.Offset)
		}
	}
	d.Empty = i.Keys == 0 && !i.HasData
	return d
}

func (w *watch) holding(n *node) holding {
	h := holding{Dataset: datasetOf(&n.info), keys: n.info.Keys,
		member: n.inSync || n.info.Guard == lineage.GuardRefusing, served: n.info.Guard == lineage.GuardUnconfirmed}
	if l := w.agreed.Lineage; l != nil {
		h.Chain, h.member = h.Chain.Graft(l.Chain), h.member || n.info.Role == RoleSlave && n.served
		h.anonymous = n.info.Forgetful && !n.info.Dataset.Known() && !h.Empty && !w.recorded(h.Dataset)
	}
	return h
}

// recordedAt returns the holding of a server that has the recorded history up to an offset.
func (w *watch) recordedAt(offset int64) holding {
	return holding{Dataset: w.agreed.Lineage.at(offset), keys: w.agreed.Lineage.Keys}
}

// recorded reports whether d shares a branch with the lineage in the Raft log.
func (w *watch) recorded(d lineage.Dataset) bool {
	if w.agreed.Lineage == nil {
		return false
	}
	_, related := lineage.Shared(d, w.agreed.Lineage.at(0))
	return related
}

// valid returns d without the writes that a failover or a restore has abandoned.
func (l *Lineage) valid(d lineage.Dataset) lineage.Dataset {
	if d.Chain.Has(l.Chain.ID()) {
		return d
	}
	return d.Clip(l.Chain)
}

// newer reports whether the set should rather continue with a than with b.
func (w *watch) newer(a, b holding) bool {
	l := w.agreed.Lineage
	switch {
	case a.anonymous || b.anonymous: // key counts are all there is to go by
		if w.recorded(a.Dataset) {
			return 10*b.keys < 9*a.keys || w.settings().EmptyMasterGuard && b.keys < a.keys
		}
		return !w.recorded(b.Dataset) && farMore(a.keys, b.keys)
	case !w.recorded(a.Dataset) && !w.recorded(b.Dataset):
		_, related := lineage.Shared(a.Dataset, b.Dataset)
		r := lineage.Compare(a.Dataset, b.Dataset)
		return r == lineage.Ahead && (related || a.member) || r == lineage.Unrelated && a.member && farMore(a.keys, b.keys)
	}
	x, y := l.valid(a.Dataset), l.valid(b.Dataset)
	r := lineage.Compare(x, y)
	switch {
	case r != lineage.Diverged:
		return r == lineage.Ahead
	case a.served || b.served: // either choice loses acknowledged writes: lose fewer
		return y.Lacks(x) > x.Lacks(y)
	}
	return lineage.Compare(x.Clip(l.Chain), y.Clip(l.Chain)) == lineage.Ahead
}

// farMore reports whether a is at least ten times b.
func farMore(a, b int64) bool { return a > 0 && 10*b <= a }

// newestFirst orders two candidates by their data. While the master is up they all catch up with it, and
// in no-loss mode all candidates have every acknowledged write.
func (m *Machine) newestFirst(w *watch, a, b *node) int {
	before := func(a, b *node) bool {
		if back := m.supersedes(w, a); back != m.supersedes(w, b) {
			return back
		}
		return w.newer(w.holding(a), w.holding(b))
	}
	switch {
	case !w.master.sdown.down || m.complete(w, a) && m.complete(w, b):
	case before(a, b):
		return -1
	case before(b, a):
		return 1
	}
	return 0
}

// doubtSince returns when the master was last found dead or restarted. Offsets that were reported
// earlier may have grown since.
func (w *watch) doubtSince() time.Time {
	if n := w.master; n.sdown.down && !n.heard() {
		return n.sdown.since
	}
	return w.master.metAt
}

// reporting reports whether n is reachable and has said what it holds now.
func (m *Machine) reporting(w *watch, n *node) bool {
	if !n.heard() || n.info.Loading || n.lastClass == ReplyLoading || !m.speaks(w, n) {
		return false
	}
	if n == w.master {
		return m.unconfirmed(w) || !n.sdown.down || n.info.Role == RoleSlave
	}
	return !n.infoAsked.Before(w.doubtSince())
}

// continuous reports whether n is a replica that has not restarted since it got its data. Its disk may hold
// anything; its memory cannot have gone back in time.
func (w *watch) continuous(n *node) bool {
	if n == w.master {
		return false
	}
	at, _ := w.position(n)
	l := w.agreed.Lineage
	return n.inSync || at.RunID == n.runID ||
		l != nil && n.info.Role == RoleSlave && n.info.MasterLinkDown >= 0 && n.info.ReplID == l.Chain.ID()
}

// final reports whether n has loaded everything that the confirmed master had when it stopped gracefully.
// No server can have more.
func (w *watch) final(n *node) bool {
	l := w.agreed.Lineage
	return l != nil && n.info.LastStop == lineage.StopClean && n.info.LastRunID == l.RunID && w.holding(n).Chain.Has(l.Chain.ID())
}

// rival is a server that has, or may have, newer data than a candidate for master.
type rival struct {
	*node
	known bool      // there is evidence; otherwise nothing rules it out
	until time.Time // the candidate waits for it until then; zero: without limit
}

// absentGrace is how long a restarted candidate waits for a server that nothing shows to be newer. The
// last second of writes is not in the Raft log, and after a full stop the servers come back one by one.
const absentGrace = 10 * time.Second

// rivals returns the servers that speak against n as master, the most promising first.
func (m *Machine) rivals(w *watch, n *node) (rivals []rival) {
	if w.agreed.keeps() && !w.settings().PreferAvailability || m.complete(w, n) {
		return m.copyRivals(w, n)
	}
	for _, other := range w.nodes {
		if other == n || other.probe || w.alias(other) {
			continue
		}
		if r, is := m.rivalry(w, n, other); is {
			rivals = append(rivals, r)
		}
	}
	slices.SortStableFunc(rivals, func(a, b rival) int {
		x, _ := w.position(a.node)
		y, _ := w.position(b.node)
		return cmp.Compare(y.Acked, x.Acked)
	})
	return rivals
}

// rivalry judges one other server for rivals.
func (m *Machine) rivalry(w *watch, n, other *node) (r rival, is bool) {
	l, has := w.agreed.Lineage, w.holding(n)
	if l != nil && w.continuous(n) && has.Contains(l.at(l.Settled)) {
		return r, false // replication lag does not delay a failover; best prefers the newest replica
	}
	since, timeout := n.metAt, w.settings().FailoverTimeout
	if w.master.sdown.down {
		since = later(since, w.master.sdown.since)
	}
	r = rival{node: other, known: true}
	if m.reporting(w, other) {
		if n != w.master || other.info.Priority == 0 { // a replica that can be promoted is never given up
			r.until = later(since, other.metAt).Add(timeout)
		}
		return r, w.newer(w.holding(other), has) && !(n == w.master && m.fedByMaster(w, other)) && m.identify(w, other) != identityStranger
	}
	at, known := w.position(other)
	switch {
	case !known || !has.Known() || w.final(n):
		return r, false
	case w.newer(w.recordedAt(at.Sent), has):
		if !other.heard() || !other.info.Loading || !m.speaks(w, other) { // a load is worth waiting for
			r.until = since.Add(timeout)
		}
		return r, true
	}
	r.known, r.until = false, n.metAt.Add(min(absentGrace, timeout))
	missing := w.newer(w.recordedAt(l.Written), has) // the server with those writes may return at any address
	return r, (missing || at.Sent >= l.Written) && !slices.ContainsFunc(w.nodes, func(x *node) bool { return m.witness(w, x) })
}

// fedByMaster reports whether n has its data from the process that is master now. It can seem ahead only
// because it reported later.
func (m *Machine) fedByMaster(w *watch, n *node) bool {
	has, master := datasetOf(&n.info), &w.master.info
	return master.Role == RoleMaster && (has.Chain.Has(master.ReplID) || m.follows(w, n) && n.info.MasterLinkUp && !w.recorded(has))
}

// witness reports whether n followed the master until its end, as far as the Raft log can tell.
func (m *Machine) witness(w *watch, n *node) bool {
	l := w.agreed.Lineage
	return l != nil && m.reporting(w, n) && w.continuous(n) && w.holding(n).Contains(l.at(l.Written))
}

// awaited returns the rivals of n that it still has to wait for. While failovers are paused, the master
// waits without limit for those with evidence: an operator is at work.
func (m *Machine) awaited(w *watch, n *node) []rival {
	if !w.master.sdown.down && !m.unconfirmed(w) && !m.complete(w, n) || m.supersedes(w, n) {
		return nil
	}
	if n != w.master && w.presumedServing() && !w.agreed.keeps() {
		return nil
	}
	var awaited []rival
	for _, r := range m.rivals(w, n) {
		switch {
		case r.until.IsZero(), r.known && w.paused && n == w.master:
			r.until = time.Time{}
		case m.now.Before(r.until):
			w.wake(r.until)
		default:
			continue
		}
		awaited = append(awaited, r)
	}
	return awaited
}

// secondBest reports whether newer data than those of n may exist, even on a server that was forgotten.
func (m *Machine) secondBest(w *watch, n *node) bool {
	l := w.agreed.Lineage
	return len(m.rivals(w, n)) > 0 || l != nil && !m.complete(w, n) && w.newer(w.recordedAt(l.Settled), w.holding(n))
}

// supersedes reports whether n is back with data that should replace those of a master that was chosen as
// a last resort: it has every write of that master and more, or the master began empty and still has little.
func (m *Machine) supersedes(w *watch, n *node) bool {
	if !m.challenges(w, n) || w.master.infoAsked.Before(n.changed) {
		return false
	}
	has, master := w.holding(n), w.holding(w.master)
	r := lineage.Compare(has.Dataset, master.Dataset)
	if l := w.agreed.Lineage; r == lineage.Unrelated && l != nil && l.Presumed && !has.member {
		return false // a new replica with data from elsewhere
	}
	return r == lineage.Ahead || r == lineage.Unrelated && farMore(has.keys, master.keys)
}

// challenges reports whether n has to be compared with such a master before it may be overwritten.
func (m *Machine) challenges(w *watch, n *node) bool {
	return w.lastResort && !w.agreed.keeps() && n.isReplica() && n.heard() && !n.info.Loading && !n.info.MasterLinkUp &&
		n.info.Priority != 0 && !m.unconfirmed(w) && !w.holding(n).Chain.Has(w.master.info.ReplID) &&
		m.identify(w, n) != identityStranger
}

// betterIsBack reports whether some server supersedes the master.
func (m *Machine) betterIsBack(w *watch) bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return m.supersedes(w, n) })
}
