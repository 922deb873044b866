package harness

import (
	"slices"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// Network is a group of hosts on one bridge, each a network namespace. Host i has the address 10.77.0.i+1.
// The test's own connections come from the hub, which partitions do not affect.
type Network struct {
	*sandbox.Network
	IPs []string

	t        *testing.T
	isolated []int
	heal     func() error
}

// NewNetwork returns a network that lasts until the test ends. It skips the test unless it runs as root.
func NewNetwork(t *testing.T, hosts int) *Network {
	t.Helper()
	network, err := sandbox.New(hosts)
	if err != nil {
		skip.Unsupported(t, err)
	}
	t.Cleanup(network.Close)
	n := &Network{Network: network, t: t}
	for i := range hosts {
		n.IPs = append(n.IPs, n.NewIP())
		Must(t, n.SetIP(i, n.IPs[i]))
	}
	return n
}

// On runs server i and sentinel i on host i of a network, with the standard ports. Further hosts are free
// for clients.
func On(n *Network) Variation {
	return func(s *spec) {
		s.hub = n.Hub
		for i, host := range n.Hosts {
			s.hosts = append(s.hosts, site{host, n.IPs[i]})
		}
	}
}

// Partition drops all packets between the given hosts and the others, until [Network.Heal].
func (n *Network) Partition(hosts ...int) {
	n.t.Helper()
	var links []sandbox.Link
	for _, inside := range hosts {
		for outside := range n.Hosts {
			if !slices.Contains(hosts, outside) {
				links = append(links, sandbox.Link{From: inside, To: outside}, sandbox.Link{From: outside, To: inside})
			}
		}
	}
	heal, err := n.Drop(links)
	Must(n.t, err)
	n.isolated, n.heal = hosts, heal
}

// Heal ends the partition.
func (n *Network) Heal() {
	n.t.Helper()
	Must(n.t, n.heal())
	n.isolated = nil
}

// IsIsolated reports whether a host is among those of the current [Network.Partition].
func (n *Network) IsIsolated(host int) bool { return slices.Contains(n.isolated, host) }
