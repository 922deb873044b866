package monitor

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

const maxHostnames = 4096 // size of the host name cache

// Hostnames matches host names with IP addresses, since a node may be known by either. The zero value is
// ready to use.
//
// What a name resolves to here is no fact about other hosts. Debian maps a host's own name to 127.0.1.1, while
// the others resolve it to its network address. A name with a loopback address therefore stands for this host's
// network address, in comparisons and in all that the sentinel tells others.
type Hostnames struct {
	Announce bool // announce-hostnames
	ips      map[string]string

	// The addresses of this host on the newest links to a data server and to a peer that do not use loopback.
	serverLinkIP, peerLinkIP string
	// nodeIPs holds distinct network addresses of nodes. Two suffice to show that there is another host.
	nodeIPs []string
	// sets has the replica set of each data server that is known by a name.
	sets map[info.Addr]*ReplicaSet
}

// Resolved caches the IP address of a host name.
func (h *Hostnames) Resolved(host, ip string) {
	if h.ips == nil {
		h.ips = map[string]string{}
	}
	if _, known := h.ips[host]; known || len(h.ips) < maxHostnames {
		h.ips[host] = ip
	}
	h.noteHost(ip)
}

// noteHost records the host of a node, which may be a name.
func (h *Hostnames) noteHost(host string) {
	if len(h.nodeIPs) < 2 && topology.IsNetworkIP(host) && !slices.Contains(h.nodeIPs, host) {
		h.nodeIPs = append(h.nodeIPs, host)
	}
}

// addServer records that a data server belongs to a replica set.
func (h *Hostnames) addServer(a info.Addr, rs *ReplicaSet) {
	h.noteHost(a.Host)
	if topology.IsNetworkIP(a.Host) {
		return
	}
	if h.sets == nil {
		h.sets = make(map[info.Addr]*ReplicaSet)
	}
	h.sets[a] = rs
}

func (h *Hostnames) removeServer(a info.Addr, rs *ReplicaSet) {
	if h.sets[a] == rs {
		delete(h.sets, a)
	}
}

// concernsOtherHosts reports whether a node on another host may need to reach a. For a data server, only the
// nodes of its replica set count. If none may, a loopback address stays as it is, since the server may listen on
// no other.
func (h *Hostnames) concernsOtherHosts(a info.Addr) bool {
	rs := h.sets[a]
	if rs == nil {
		return slices.ContainsFunc(h.nodeIPs, h.isOtherHost)
	}
	return slices.ContainsFunc(rs.Servers, func(n *Server) bool { return h.isOtherHost(n.ID.Addr.Host) }) ||
		slices.ContainsFunc(rs.PeerViews, func(s *PeerView) bool { return h.isOtherHost(s.Peer.Addr.Host) })
}

func (h *Hostnames) isOtherHost(host string) bool {
	ip := h.ip(host)
	return topology.IsNetworkIP(ip) && !h.isOwnIP(ip)
}

// LinkUp records this host's address on a new link.
func (h *Hostnames) LinkUp(to Node, localIP string) {
	switch {
	case !topology.IsNetworkIP(localIP):
	case to.Sentinel != "":
		h.peerLinkIP = localIP
	default:
		h.serverLinkIP = localIP
	}
}

// networkIP returns the address by which other hosts know this one, or "". Replication may have a network of
// its own, so links to data servers take precedence.
func (h *Hostnames) networkIP() string { return cmp.Or(h.serverLinkIP, h.peerLinkIP) }

func (h *Hostnames) isOwnIP(ip string) bool { return ip != "" && ip == h.networkIP() }

// ForOtherHosts returns the address to pass on in place of ip, which is what a resolves to here, or the local
// address of a connection to it. It returns "" if other hosts need this host's network address, and no link
// has shown that yet.
func (h *Hostnames) ForOtherHosts(a info.Addr, ip string) string {
	if isOwnName(a.Host, ip) && h.concernsOtherHosts(a) {
		return h.networkIP()
	}
	return ip
}

// Shown returns the address to announce to clients and data servers.
func (h *Hostnames) Shown(a info.Addr) info.Addr {
	if ip, ok := h.ips[a.Host]; ok && !h.Announce {
		a.Host = cmp.Or(h.ForOtherHosts(a, ip), a.Host)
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
	return a.Port == b.Port && !a.IsZero() && h.sameHost(a, b)
}

func (h *Hostnames) sameHost(a, b info.Addr) bool {
	ipA, ipB := h.ip(a.Host), h.ip(b.Host)
	if isOwnName(a.Host, ipA) == isOwnName(b.Host, ipB) {
		return ipA == ipB
	}
	named, otherIP := a, ipB
	if isOwnName(b.Host, ipB) {
		named, otherIP = b, ipA
	}
	if ipA == ipB { // this host's name, and the loopback address that it has only here
		return !h.concernsOtherHosts(named)
	}
	return h.isOwnIP(otherIP)
}

// isLoopback reports whether a is a loopback address on every host, and so leads to a different server on each.
func (h *Hostnames) isLoopback(a info.Addr) bool {
	return h.isLoopbackHere(a) && !isOwnName(a.Host, h.ip(a.Host))
}

// isLoopbackHere reports whether this sentinel reaches a over loopback.
func (h *Hostnames) isLoopbackHere(a info.Addr) bool { return topology.IsLoopback(h.ip(a.Host)) }

// ip returns the address of host here, or the name if it has not been resolved.
func (h *Hostnames) ip(host string) string {
	if ip, ok := h.ips[host]; ok {
		return ip
	}
	return strings.ToLower(host)
}

// isOwnName reports whether host, which has the address ip here, is a name of this host that other hosts may
// resolve to its network address.
func isOwnName(host, ip string) bool {
	return topology.IsLoopback(ip) && !topology.IsLoopback(host) && !isLocalhostName(host)
}

// isLocalhostName reports whether name is one that RFC 6761 or a distribution's /etc/hosts reserves for loopback.
func isLocalhostName(name string) bool {
	name = strings.TrimSuffix(strings.ToLower(name), ".")
	switch label, _, _ := strings.Cut(name, "."); label {
	case "localhost", "localhost4", "localhost6", "ip6-localhost", "ip6-loopback":
		return true
	}
	return strings.HasSuffix(name, ".localhost")
}
