package failover

import "strings"

// publish emits an event unless events are suppressed. master may be empty. A warning about a master also
// runs its notification script.
func (m *Machine) publish(level Level, event, payload, master string) {
	if m.quiet {
		return
	}
	m.emit(Publish{Level: level, Event: event, Payload: payload, Master: master})
	if path := m.scripts[master].Notification; path != "" && level == Warning {
		m.emit(RunScript{Master: master, Path: path, Args: []string{event, payload}})
	}
}

// sentinelName returns a sentinel's display name: its address or, if that is unknown, its abbreviated
// ID.
func (m *Machine) sentinelName(id string) string {
	if id == m.id {
		return "this sentinel"
	}
	if p := m.mon.Peer(id); p != nil && !p.Addr.IsZero() {
		return m.Shown(p.Addr).String()
	}
	return "sentinel " + id[:min(len(id), 8)]
}

// withAddresses replaces the sentinel IDs in text with display names.
func (m *Machine) withAddresses(text string) string {
	for _, p := range m.mon.Peers {
		text = strings.ReplaceAll(text, p.ID, m.sentinelName(p.ID))
	}
	return strings.ReplaceAll(text, m.id, m.sentinelName(m.id))
}

// Shown returns the address to announce to clients and data nodes. A resolved host name is replaced
// with its IP address, unless announce-hostnames is set.
func (m *Machine) Shown(a Addr) Addr { return m.names.Shown(a) }

// ForOtherHosts returns the address to pass on in place of ip, which is what a resolves to here, or the local
// address of a connection to it. They differ if this host resolves its own name to a loopback address. It returns
// "" while the address is unknown.
func (m *Machine) ForOtherHosts(a Addr, ip string) string { return m.names.ForOtherHosts(a, ip) }
