package proxyreg

import (
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/vedette-ha/vedette/internal/topology"
)

// A proxy's heartbeats and probes are outgoing, so they show neither that its port is filtered nor that it has
// died. The peers of a sentinel therefore connect to its proxy-port, and sentinels remember vanished proxies.

// portChecksToReport consecutive checks must fail.
const portChecksToReport = 2

// proxyPort is the state of the checks of one peer's proxy-port.
type proxyPort struct {
	addr     string
	clients  int
	failures int // consecutive
	lastErr  string
	opened   bool // a check has succeeded
}

// PortCheck is one attempt to connect. The caller reports a conclusive result on the goroutine that owns the
// registry.
type PortCheck struct {
	Addr string
	port *proxyPort
}

// Succeeded records that the port accepted the connection.
func (c PortCheck) Succeeded() { c.port.failures, c.port.opened = 0, true }

// Failed records that the port did not accept the connection.
func (c PortCheck) Failed(reason string) { c.port.failures, c.port.lastErr = c.port.failures+1, reason }

// EverSucceeded reports whether any check of the port has succeeded.
func (c PortCheck) EverSucceeded() bool { return c.port.opened }

// DuePortChecks returns a check for each proxy that runs in a responsive peer. A heartbeat chooses only the port.
func (reg *Registry) DuePortChecks() (checks []PortCheck) {
	for name, g := range reg.groups {
		due := map[string]bool{}
		for _, r := range reg.Live(name) {
			peer := reg.cfg.Peer(r.Sentinel)
			if !peer.Responsive || r.Leaving || due[r.Sentinel] {
				continue
			}
			host, _, _ := net.SplitHostPort(peer.Addr)
			if r.Local && !net.ParseIP(host).IsLoopback() {
				continue
			}
			addr := net.JoinHostPort(host, strconv.Itoa(r.Port))
			if port := g.ports[r.Sentinel]; port == nil || port.addr != addr {
				g.ports[r.Sentinel] = &proxyPort{addr: addr}
			}
			due[r.Sentinel], g.ports[r.Sentinel].clients = true, r.Clients
			checks = append(checks, PortCheck{port: g.ports[r.Sentinel], Addr: addr})
		}
		for id, port := range g.ports {
			if !due[id] {
				port.failures = 0
			}
		}
		maps.DeleteFunc(g.ports, func(id string, _ *proxyPort) bool { return !reg.cfg.Peer(id).Known })
	}
	return checks
}

// PortFaults returns the peers' proxy ports that this sentinel cannot connect to.
func (reg *Registry) PortFaults(name string) (faults []topology.PortFault) {
	g := reg.groups[name]
	if g == nil {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(g.ports)) {
		if port, peer := g.ports[id], reg.cfg.Peer(id); port.failures >= portChecksToReport && peer.Responsive {
			faults = append(faults, topology.PortFault{Addr: port.addr, Sentinel: peer.Addr, Text: port.lastErr, Intended: !port.opened && port.clients > 0})
		}
	}
	return faults
}
