package failover

import "strings"

// This file matches host names with IP addresses, since a node may be known by either.

// resolved caches the IP address of a host name.
func (m *Machine) resolved(ev Resolved) {
	if _, known := m.names[ev.Host]; known || len(m.names) < maxHostnames {
		m.names[ev.Host] = ev.IP
	}
}

// Shown returns the address to announce to clients and data nodes. A resolved host name is replaced
// with its IP address, unless announce-hostnames is set.
func (m *Machine) Shown(a Addr) Addr {
	if ip, ok := m.names[a.Host]; ok && !m.announceHostnames {
		a.Host = ip
	}
	return a
}

// canonicalAddr returns the form of addr, host name or IP address, under which w knows the node.
func (m *Machine) canonicalAddr(w *watch, addr Addr) Addr {
	for _, n := range w.nodes {
		if m.sameAddr(n.id.Addr, addr) {
			return n.id.Addr
		}
	}
	return addr
}

// sameAddr reports whether two addresses are equal after host name resolution.
func (m *Machine) sameAddr(a, b Addr) bool {
	if a == b {
		return true
	}
	return a.Port == b.Port && !a.IsZero() && m.ip(a.Host) == m.ip(b.Host)
}

func (m *Machine) ip(host string) string {
	if ip, ok := m.names[host]; ok {
		return ip
	}
	return strings.ToLower(host)
}
