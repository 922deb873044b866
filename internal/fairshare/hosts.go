// Package fairshare decides which client bears a limit that all clients share: the one that has used it up. Data
// servers, proxies and sentinels apply the same rules. It performs no I/O.
package fairshare

import (
	"cmp"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
)

// usedPerFree is how many connections a host may have for each one that is still free. One host can therefore use
// nine tenths of a limit, and no host is refused below that.
const usedPerFree = 9

// HostOf returns the host of a client's ip:port. All other clients, such as those of a Unix socket, share the zero
// address.
func HostOf(addr string) netip.Addr {
	parsed, _ := netip.ParseAddrPort(addr)
	return parsed.Addr().Unmap()
}

// Hosts counts the connections of each host. The zero value is empty. It is not safe for concurrent use.
type Hosts struct{ counts map[netip.Addr]int }

// Add counts a connection.
func (h *Hosts) Add(host netip.Addr) {
	if h.counts == nil {
		h.counts = map[netip.Addr]int{}
	}
	h.counts[host]++
}

// Remove undoes [Hosts.Add].
func (h *Hosts) Remove(host netip.Addr) {
	if h.counts[host] > 1 {
		h.counts[host]--
	} else {
		delete(h.counts, host)
	}
}

// Top returns the host with the most connections, and their number.
func (h *Hosts) Top() (top netip.Addr, connections int) {
	for host, n := range h.counts {
		if n > connections || (n == connections && host.Less(top)) {
			top, connections = host, n
		}
	}
	return top, connections
}

// Exceeds reports whether host must leave the free connections to others. That never applies to a host with at most
// half as many as another.
func (h *Hosts) Exceeds(host netip.Addr, free int) bool {
	n := h.counts[host]
	if n <= usedPerFree*free {
		return false
	}
	_, most := h.Top()
	return 2*n > most
}

// Donor returns the host that must give up a connection for one of newcomer, when none is free. It has at least twice
// as many, so that hosts of similar size never displace each other.
func (h *Hosts) Donor(newcomer netip.Addr) (donor netip.Addr, ok bool) {
	donor, most := h.Top()
	return donor, most >= 2*(h.counts[newcomer]+1)
}

// Culprit returns the host that has most of limit and is refused more, if there is one.
func (h *Hosts) Culprit(limit, free int) (host netip.Addr, connections int, ok bool) {
	if usedPerFree*free >= limit {
		return host, 0, false
	}
	host, connections = h.Top()
	return host, connections, 2*connections > limit && h.Exceeds(host, free)
}

// Summary lists up to n hosts with their numbers of connections, the largest first. It leaves out those with less than
// a tenth of the first.
func (h *Hosts) Summary(n int) string {
	hosts := slices.SortedFunc(maps.Keys(h.counts), func(a, b netip.Addr) int { return cmp.Or(h.counts[b]-h.counts[a], a.Compare(b)) })
	var parts []string
	for _, host := range hosts[:min(n, len(hosts))] {
		if 10*h.counts[host] < h.counts[hosts[0]] {
			break
		}
		name := "the Unix socket"
		if host.IsValid() {
			name = host.String()
		}
		parts = append(parts, fmt.Sprintf("%s (%d)", name, h.counts[host]))
	}
	return strings.Join(parts, ", ")
}
