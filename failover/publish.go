package failover

import (
	"strconv"
	"strings"
)

// publish emits an event unless events are suppressed. w may be nil. A warning about a master also runs
// its notification script.
func (m *Machine) publish(level Level, event, payload string, w *watch) {
	if m.quiet {
		return
	}
	p := Publish{Level: level, Event: event, Payload: payload}
	if w != nil {
		p.Master = w.name
	}
	m.emit(p)
	if w == nil || level != Warning {
		return
	}
	if path := m.scripts[w.name].Notification; path != "" {
		m.emit(RunScript{Master: w.name, Path: path, Args: []string{event, payload}})
	}
}

// masterEvent publishes an event about the master itself.
func (m *Machine) masterEvent(level Level, event string, w *watch, more ...string) {
	m.publish(level, event, joinPayload(m.masterText(w.name, w.agreed.Addr), more), w)
}

// replicaEvent publishes an event about a replica of the current master.
func (m *Machine) replicaEvent(level Level, event string, w *watch, addr Addr, more ...string) {
	m.publish(level, event, joinPayload(m.slaveText(w.name, addr, w.agreed.Addr), more), w)
}

// nodeEvent publishes an event about a data node, under its assigned role.
func (m *Machine) nodeEvent(level Level, event string, w *watch, n *node, more ...string) {
	if n == w.master {
		m.masterEvent(level, event, w, more...)
		return
	}
	m.replicaEvent(level, event, w, n.id.Addr, more...)
}

// sentinelEvent publishes an event about another sentinel.
func (m *Machine) sentinelEvent(level Level, event string, w *watch, p *peer) {
	m.publish(level, event, m.sentinelText(p, w.name, w.agreed.Addr), w)
}

func (m *Machine) masterText(name string, addr Addr) string {
	return "master " + name + " " + m.hostPort(addr)
}

func (m *Machine) slaveText(name string, addr, master Addr) string {
	return "slave " + m.Shown(addr).String() + " " + m.hostPort(addr) + " @ " + name + " " + m.hostPort(master)
}

func (m *Machine) sentinelText(p *peer, name string, master Addr) string {
	return "sentinel " + p.id + " " + m.hostPort(p.addr) + " @ " + name + " " + m.hostPort(master)
}

// hostPort formats an address as "host port".
func (m *Machine) hostPort(a Addr) string {
	a = m.Shown(a)
	return a.Host + " " + strconv.Itoa(a.Port)
}

func joinPayload(first string, more []string) string {
	if len(more) == 0 {
		return first
	}
	return first + " " + strings.Join(more, " ")
}

// sentinelName returns a sentinel's display name: its address or, if that is unknown, its abbreviated
// ID.
func (m *Machine) sentinelName(id string) string {
	if id == m.id {
		return "this sentinel"
	}
	if p := m.peer(id); p != nil && !p.addr.IsZero() {
		return m.Shown(p.addr).String()
	}
	return "sentinel " + id[:min(len(id), 8)]
}

// withAddresses replaces the sentinel IDs in text with display names.
func (m *Machine) withAddresses(text string) string {
	for _, p := range m.peers {
		text = strings.ReplaceAll(text, p.id, m.sentinelName(p.id))
	}
	return strings.ReplaceAll(text, m.id, m.sentinelName(m.id))
}
