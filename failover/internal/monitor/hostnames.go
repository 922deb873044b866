package monitor

import (
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

const maxHostnames = 4096 // size of the host name cache

// Hostnames matches host names with IP addresses, since a node may be known by either. The zero value is
// ready to use.
type Hostnames struct {
	Announce bool // announce-hostnames
	ips      map[string]string
}

// Resolved caches the IP address of a host name.
func (h *Hostnames) Resolved(host, ip string) {
	if h.ips == nil {
		h.ips = map[string]string{}
	}
	if _, known := h.ips[host]; known || len(h.ips) < maxHostnames {
		h.ips[host] = ip
	}
}

// Shown returns the address to announce to clients and data servers.
func (h *Hostnames) Shown(a info.Addr) info.Addr {
	if ip, ok := h.ips[a.Host]; ok && !h.Announce {
		a.Host = ip
	}
	return a
}

// HostPort formats an address for an event, as "host port".
func (h *Hostnames) HostPort(a info.Addr) string {
	a = h.Shown(a)
	return a.Host + " " + strconv.Itoa(a.Port)
}

// SameAddr reports whether two addresses are equal after host name resolution.
func (h *Hostnames) SameAddr(a, b info.Addr) bool {
	if a == b {
		return true
	}
	return a.Port == b.Port && !a.IsZero() && h.ip(a.Host) == h.ip(b.Host)
}

func (h *Hostnames) isLoopback(a info.Addr) bool { return topology.IsLoopback(h.ip(a.Host)) }

func (h *Hostnames) ip(host string) string {
	if ip, ok := h.ips[host]; ok {
		return ip
	}
	return strings.ToLower(host)
}
