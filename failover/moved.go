package failover

import (
	"slices"
	"strconv"
	"time"
)

// All servers and sentinels may be stopped and come back with new addresses. Then nothing answers at
// the addresses that the sentinels remember, and only sentinel.conf has the new one. So as long as no
// node of the set has answered, the server that the file names is asked: sentinels whose addresses
// have changed find each other through it. If it is a master, and no sentinel reaches a data node
// elsewhere, the leader makes it the master.

// seekAfter is how long the set may take to answer at the known addresses.
const seekAfter = time.Second

// seek looks for the set of w where sentinel.conf names it.
func (m *Machine) seek(w *watch) {
	addr, filed := m.filed[w.name]
	switch {
	case !filed:
		return
	case m.same(addr, w.agreed.Addr):
		m.found(w)
		return
	case w.answered():
		m.ignoreFile(w, addr)
		return
	case m.now.Before(m.born.Add(seekAfter)):
		w.wake(m.born.Add(seekAfter))
		return
	}
	n := w.node(m.asKnown(w, addr))
	if n == nil {
		n = m.addNode(w, addr, RoleMaster)
		n.probe, n.filed = true, true
	}
	if !n.up || n.infoAt.IsZero() || n.info.Role != RoleMaster {
		return
	}
	adopt := Adopt{Name: w.name, Old: w.agreed.Addr, Addr: n.id.Addr, ConfigEpoch: m.state.Epoch + 1, Why: "moved", Source: m.id}
	switch {
	case !m.state.Formed():
		m.applyLocally(adopt)
	case !m.leads() || !w.allDown():
	case w.undecided() != nil: // the log would refuse, and each try take the place of that failover's next step
	case m.sightedElsewhere():
		w.wake(m.now.Add(sightPeriod))
	default:
		w.relocated = m.propose(w, adopt) || w.relocated
	}
}

// seekAgain looks for the set at the address of former, too, which the file alone named as the master until
// the log was known. A server that never answered there is no replica.
func (m *Machine) seekAgain(w *watch, former *node) {
	addr := former.id.Addr
	if former == w.master || former.everUp || w.agreed.replica(addr) != nil || m.wasMaster(w, addr) {
		return
	}
	m.drop(w, former)
	if m.filed == nil {
		m.filed = map[string]Addr{}
	}
	m.filed[w.name] = addr
}

// answered reports whether a node that is known to belong to the set has answered since the
// start.
func (w *watch) answered() bool {
	return slices.ContainsFunc(w.nodes, func(n *node) bool { return !n.probe && n.everUp })
}

// sightedElsewhere reports whether another voter reaches data nodes, or has not said lately.
func (m *Machine) sightedElsewhere() bool {
	return slices.ContainsFunc(m.peers, func(p *peer) bool {
		return p.voter && p.up && (p.reaches > 0 || m.now.Sub(p.reachesAt) > sightValid)
	})
}

// found ends the search: the master is where the file says. If it was moved there, a Reset forgets
// the old addresses of the other nodes, since these have new ones, too.
func (m *Machine) found(w *watch) {
	switch {
	case !w.relocated:
	case !m.leads() || w.master.infoAt.IsZero() || !m.propose(w, Reset{Name: w.name}):
		return // not yet
	}
	delete(m.filed, w.name)
}

// ignoreFile ends the search since the set answers at its known addresses. If the master was never
// at the address in the file, an operator has written it there: an event says what to do instead.
func (m *Machine) ignoreFile(w *watch, addr Addr) {
	delete(m.filed, w.name)
	n := w.node(m.asKnown(w, addr))
	if n != nil && n.filed && n.probe {
		m.drop(w, n)
		n = nil
	}
	if n == nil && !m.wasMaster(w, addr) {
		m.ignore(w, addressLine(addr))
		m.onMaster(Warning, "-address-ignored", w, addr.Host, strconv.Itoa(addr.Port),
			"#sentinel.conf names another address, but the set answers where it was: SENTINEL REMOVE and MONITOR change it")
	}
}

// Sought returns the address that sentinel.conf names for a master, as long as it is not known
// whether it is right: until then it must stay in the file.
func (m *Machine) Sought(name string) (Addr, bool) {
	addr, sought := m.filed[name]
	return addr, sought
}
