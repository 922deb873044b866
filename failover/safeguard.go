package failover

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/failpoint"
	"github.com/vedette-ha/vedette/internal/lineage/generation"
)

// freshWish is how old a leader's wish may be when it is put into the log. The leader may have died
// since, and an old wish could remove the only copies that are left.
const freshWish = time.Second

// safeguard tells the data servers what the log says of their copies, and puts the wishes of the
// leading one into the log. An order that arrives late or twice is harmless: it names a term and a
// version. Only the Raft leader does this, and never while a failover is undecided.
func (m *Machine) safeguard(w *watch) {
	if !m.state.Formed() || !m.leads() || w.undecided() != nil {
		return
	}
	if m.obeysOthers(w, w.master) {
		if w.agreed.Former == nil {
			m.announceNoLoss(w, "-no-loss-impossible", "#the master is in no-loss operation, but not by the word of these sentinels")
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
	m.askForWish(w, n)
	if !n.heard() || n.infoAsked.Before(w.changedAt) {
		return
	}
	s, is := w.agreed.Safety, &n.info.NoLoss
	switch {
	case is.Copy == "":
		m.announceNoLoss(w, "-no-loss-impossible", "#the master does not know no-loss operation")
	case m.unconfirmed(w), n.info.Loading: // see confirm
	case !m.quorum.PreInherit && slices.ContainsFunc(w.nodes, w.aheadOfLog): // see reclaim
	case failpoint.Enabled(failpoint.ResumeTerm) && s.Leader.ID == is.Copy && is.Term == s.Term && !is.Leads:
		m.instruct(w, n, true)
	case !w.agreed.led() || s.Leader.ID != is.Copy || is.Term > s.Term || is.Term == s.Term && !is.Leads,
		is.Recovered && s.Term <= n.spentTerm: // its disk may have forgotten that it led
		m.appoint(w, n)
	case is.Term < s.Term:
		m.instruct(w, n, true)
	case is.Version < s.Version:
		m.instruct(w, n, false)
		m.bind(w)
	default:
		if is.Wish != nil && (is.Version == s.Version && m.now.Sub(n.standingAt) < freshWish || failpoint.Enabled(failpoint.OldRequest)) {
			m.propose(w, CopySet{Name: w.name, Term: s.Term, Version: s.Version, Set: is.Wish, Why: is.Why})
		}
		m.bind(w)
	}
}

// A new master is asked often which set of copies it wishes. Usually a master sends a message when it
// wishes another one, but the failover has closed the connection for that, and its replicas may have
// to join as new copies.
const (
	askWishFor   = 5 * time.Second
	askWishEvery = 100 * time.Millisecond
)

func (m *Machine) askForWish(w *watch, n *node) {
	if !n.up || m.now.Sub(w.changedAt) >= askWishFor {
		return
	}
	if due := w.wishAsked.Add(askWishEvery); m.now.Before(due) {
		w.wake(due)
		return
	}
	w.wishAsked = m.now
	w.wake(m.now.Add(askWishEvery))
	m.do(CallRoll{Node: n.id, Command: w.settings().Command("INFO")})
}

// appoint makes the master lead in a new term, if it has every answered write. If it has not, it
// counts as down: see unfit.
func (m *Machine) appoint(w *watch, n *node) {
	if m.lacks(w, n) && (!m.givesUp(w) || m.best(w, nil) != nil) {
		return
	}
	above := w.highestTerm()
	if !w.agreed.led() {
		above = newReign(m.state.Cluster, above)
	}
	m.propose(w, Lead{Name: w.name, Copy: Copy{Addr: w.agreed.Addr, ID: n.info.NoLoss.Copy}, Term: w.agreed.term(), Above: above})
}

// highestTerm returns the highest term that the log or a server of the set knows. While the log has a
// leader, terms of other reigns do not count.
func (w *watch) highestTerm() uint64 {
	is := w.agreed.term()
	for _, n := range w.nodes {
		if term := n.info.NoLoss.Term; !w.agreed.led() || generation.Of(term) == generation.Of(w.agreed.term()) {
			is = max(is, term)
		}
	}
	return is
}

// obeysOthers reports whether other sentinels have put n into no-loss operation: those of another
// cluster, or of this one before it lost its stores. Such a server refuses to change its role for
// these sentinels, until an operator switches no-loss operation on or off here.
func (m *Machine) obeysOthers(w *watch, n *node) bool {
	switch is := &n.info.NoLoss; {
	case !is.On:
		return false
	case w.agreed.led():
		return generation.Of(is.Term) > generation.Of(w.agreed.term())
	case w.settings().NoLoss:
		return false // a new reign is about to begin, and n will obey it
	default:
		return w.agreed.Safety == nil || is.Term > w.agreed.term()
	}
}

// leadsForOthers returns a server, other than the master, that leads in a later term than the master
// has heard of, so that other sentinels must have told it to; nil if there is none.
func (m *Machine) leadsForOthers(w *watch) *node {
	for _, n := range w.nodes {
		if n != w.master && n.up && !n.sdown.down && n.info.NoLoss.Leads && n.info.NoLoss.Term > w.master.info.NoLoss.Term {
			return n
		}
	}
	return nil
}

// NoLossBeginning returns the value for [Set.NoLoss] with an edit that switches no-loss operation of a
// master on or off; nil if there is no such master.
func (m *Machine) NoLossBeginning(name string) *Beginning {
	w := m.watch(name)
	if w == nil {
		return nil
	}
	from := &Beginning{Heard: w.agreed.term()}
	for _, n := range w.nodes {
		if is := &n.info.NoLoss; is.On {
			from.Heard = max(from.Heard, is.Term, 1)
		}
	}
	for _, e := range w.settings().Directives() {
		if ConcernsNoLoss(e.Option) && e.Option != "no-loss" {
			from.Settings = append(from.Settings, e)
		}
	}
	return from
}

// lacks reports whether n is known to lack answered writes.
func (m *Machine) lacks(w *watch, n *node) bool {
	return w.agreed.keeps() && !m.obeysOthers(w, n) && !n.infoAt.IsZero() && !m.complete(w, n) && !failpoint.Enabled(failpoint.AnyTarget)
}

// givesUp reports whether a copy that lacks answered writes may lead: availability is preferred, and
// all servers that had every answered write are down or have lost their data.
func (m *Machine) givesUp(w *watch) bool {
	return w.settings().PreferAvailability && !slices.ContainsFunc(w.agreed.Safety.Set, func(c Copy) bool {
		return slices.ContainsFunc(w.nodes, func(n *node) bool {
			return m.same(n.id.Addr, c.Addr) && !n.sdown.down && (n.infoAt.IsZero() || n.info.NoLoss.Copy == c.ID)
		})
	})
}

// complete reports whether n holds a copy of the in-sync set. A recovered one has to be verified, too.
func (m *Machine) complete(w *watch, n *node) bool {
	return w.agreed.keeps() && w.agreed.Safety.has(n.info.NoLoss.Copy) && !m.rolledBack(w, n)
}

// instruct tells n, the leader of the newest term by the log, that it leads or which set it has.
func (m *Machine) instruct(w *watch, n *node, lead bool) {
	s := w.agreed.Safety
	if due := w.told.at.Add(repairRetry); w.told.term == s.Term && w.told.version == s.Version && m.now.Before(due) {
		w.wake(due)
		return
	}
	w.told = told{term: s.Term, version: s.Version, at: m.now}
	w.wake(m.now.Add(repairRetry))
	if lead {
		m.send(n, PurposeCopies, false, m.leadOrder(w, n))
	} else {
		m.send(n, PurposeCopies, false, m.setOrder(w))
	}
	m.askInfo(w, n)
}

// told is the last order to the leader.
type told struct {
	term, version uint64
	at            time.Time
}

// bind tells the replicas of the master to follow it in its newest term.
func (m *Machine) bind(w *watch) {
	for _, n := range w.nodes {
		is := &n.info.NoLoss
		if !n.isReplica() || !n.up || is.Copy == "" || is.On && is.Term >= w.agreed.term() || !m.follows(w, n) || n.info.Loading {
			continue
		}
		if is.Fenced && w.master.lastValid.Before(n.metAt) {
			continue // the master may be dead: see copyRivals
		}
		if w.agreed.Shard != nil && n.info.Shard.Log == "" {
			continue // until it obeys us, the other nodes may tell it to follow another master
		}
		if m.mayRepeat(w, &n.bindDue) {
			m.send(n, PurposeCopies, is.Fenced, m.roleOrder(w, n, w.agreed.Addr)...)
			m.askInfo(w, n)
		}
	}
}

// endNoLoss tells the servers that no-loss operation is switched off.
func (m *Machine) endNoLoss(w *watch) {
	for _, n := range w.nodes {
		if n.probe || !n.up || !n.info.NoLoss.On {
			continue
		}
		if m.mayRepeat(w, &n.bindDue) {
			m.send(n, PurposeCopies, false, m.offOrder(w))
			m.askInfo(w, n)
		}
	}
}

// order returns an order of no-loss operation with the newest term. All are subcommands of NOLOSS, so
// that the ACL of a data server has to allow only one command.

func (m *Machine) order(w *watch, word string, args ...string) []string {
	return append([]string{w.settings().Command("NOLOSS"), word, strconv.FormatUint(w.agreed.term(), 10)}, args...)
}

// leadOrder makes n lead in the newest term.
func (m *Machine) leadOrder(w *watch, n *node) []string {
	return append(m.order(w, "LEAD", n.info.NoLoss.Copy), m.leaderArgs(w)...)
}

// setOrder tells the leader its set.
func (m *Machine) setOrder(w *watch) []string { return append(m.order(w, "SET"), m.leaderArgs(w)...) }

func (m *Machine) offOrder(w *watch) []string { return m.order(w, "OFF") }

// leaderArgs returns the arguments for a leader: the version of the set, how many replicas must have a
// write before it is answered, how long a replica may delay that, how reads are confirmed, and the set.
func (m *Machine) leaderArgs(w *watch) []string {
	s, set := w.agreed.Safety, w.settings()
	least := 0
	if s.Kept {
		least = set.minCopies() - 1
	}
	words := []string{strconv.FormatUint(s.Version, 10), strconv.Itoa(least), milliseconds(set.Patience()), cmp.Or(set.Reads, ReadsConfirm)}
	for _, c := range s.Set {
		words = append(words, Copy{Addr: m.Shown(c.Addr), ID: c.ID}.String())
	}
	return words
}

// roleOrder returns the commands that make n a replica of addr, or a master if addr is zero.
func (m *Machine) roleOrder(w *watch, n *node, addr Addr) [][]string {
	addr = m.Shown(addr)
	s, knows := w.settings(), n.info.NoLoss.Copy != ""
	switch {
	case w.agreed.led() && knows && addr.IsZero():
		return [][]string{m.leadOrder(w, n)}
	case w.agreed.led() && knows:
		return [][]string{m.order(w, "FOLLOW", addr.Host, strconv.Itoa(addr.Port))}
	}
	host, port := addr.Host, strconv.Itoa(addr.Port)
	if addr.IsZero() {
		host, port = "NO", "ONE"
	}
	slaveof := []string{s.Command("SLAVEOF"), host, port}
	if n.info.NoLoss.On && !s.NoLoss && w.agreed.Safety != nil { // it was away when that was switched off
		return [][]string{m.offOrder(w), slaveof}
	}
	if master := &w.master.info; !addr.IsZero() && master.Skipped > 0 && !master.Dataset.Known() && n.info.ReplID != master.ReplID {
		// A diverged Redis replica was promoted. A new replication ID makes n copy all its data.
		return [][]string{slaveof, {s.Command("SLAVEOF"), "NO", "ONE"}, slaveof}
	}
	return [][]string{slaveof}
}

// leadsAsChosen reports whether n leads in the term it was selected for.
func (m *Machine) leadsAsChosen(w *watch, n *node) bool {
	if w.agreed.Shard != nil && n.info.Shard.Epoch != w.claim().ShardEpoch {
		return false
	}
	return !w.agreed.led() || n.info.NoLoss.Copy == "" || n.info.NoLoss.Leads && n.info.NoLoss.Term == w.agreed.term()
}

// oldCopy returns the id of the copy in the set whose server is the master, empty if there is none.
func (m *Machine) oldCopy(w *watch) string {
	if !w.agreed.keeps() {
		return ""
	}
	for _, c := range w.agreed.Safety.Set {
		if m.same(c.Addr, w.agreed.Addr) {
			return c.ID
		}
	}
	return ""
}

// wished is called when a leader says that it wishes another set, or a node of a shard has news: it is
// asked which.
func (m *Machine) wished(ev Wished) {
	w, n := m.dataNode(ev.Node)
	if n == nil || w.agreed.Shard == nil && (n != w.master || !w.settings().NoLoss) || !m.leads() || !n.up {
		return
	}
	m.do(CallRoll{Node: n.id, Command: w.settings().Command("INFO")})
}

// announceNoLoss publishes an event about no-loss operation, unless it was the last one here.
func (m *Machine) announceNoLoss(w *watch, event, text string) {
	if w.noLossSaid != event+text {
		w.noLossSaid = event + text
		m.onMaster(Warning, event, w, text)
	}
}

const notFormed = "the sentinels have not found each other yet"

// NoLossObjection returns why no-loss operation with the settings s could not keep its promise
// for a master now, empty if nothing speaks against it.
func (m *Machine) NoLossObjection(name string, s *Settings) string {
	w := m.watch(name)
	switch {
	case w == nil || !m.state.Formed():
		return notFormed
	case w.agreed.led() && !m.obeysOthers(w, w.master):
		return ""
	case w.agreed.Claim != nil:
		return "a failover is running"
	case !w.master.up || w.master.infoAt.IsZero() || w.master.sdown.down:
		return fmt.Sprintf("the master %s does not answer this sentinel", m.Shown(w.agreed.Addr))
	case w.agreed.Shard == nil && w.master.info.Shard.ID != "":
		return "the sentinels have not taken over its cluster yet"
	case w.master.info.NoLoss.Copy == "":
		return fmt.Sprintf("the master %s is not a Vedette that knows it", m.Shown(w.agreed.Addr))
	}
	if n := m.leadsForOthers(w); n != nil {
		return fmt.Sprintf("other sentinels made %s the master. SENTINEL REMOVE and SENTINEL MONITOR tell these", m.Shown(n.id.Addr))
	}
	if w.master.info.NoLoss.On && w.highestTerm() == 0 {
		return "" // its own configuration switched it on: until a sentinel makes it lead, no replica can connect
	}
	able, unable := 0, ""
	for _, n := range w.nodes {
		if !n.isReplica() {
			continue
		}
		if why := m.copyAbsent(w, n); why != "" {
			unable += fmt.Sprintf(". %s: %s", m.Shown(n.id.Addr), why)
			continue
		}
		able++
	}
	if able < s.Copies()-1 {
		return fmt.Sprintf("it takes %d replicas in sync that know it (min-ack-replicas), and there are %d%s", s.Copies()-1, able, unable)
	}
	return ""
}

// StopsWrites returns why the settings s would stop the writes of a master in no-loss operation
// at once, empty if they would not.
func (m *Machine) StopsWrites(name string, s *Settings) string {
	w := m.watch(name)
	if w == nil || !w.agreed.keeps() || s.minCopies() <= max(len(w.agreed.Safety.Set), w.settings().minCopies()) {
		return ""
	}
	return fmt.Sprintf("it takes %d copies of the data, the master's included, and there are %d", s.minCopies(), len(w.agreed.Safety.Set))
}
