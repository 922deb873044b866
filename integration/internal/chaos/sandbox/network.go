//go:build linux

package sandbox

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// A Network is a set of hosts on one bridge. It is safe for concurrent use.
type Network struct {
	Hub   *Host // holds the bridge; reaches all hosts regardless of partitions
	Hosts []*Host

	// flushing serializes ARP flushes: ip(8) fails if an entry that it flushes disappears concurrently.
	flushing          sync.Mutex
	lastIP, lastTable atomic.Int32
}

// A Link is one direction between two hosts, given as indexes into Network.Hosts.
type Link struct{ From, To int }

// New creates a network. Its hosts have no address until [Network.SetIP].
func New(hosts int) (*Network, error) {
	for _, program := range []string{"ip", "nft"} {
		if _, err := exec.LookPath(program); err != nil {
			return nil, fmt.Errorf("root and the packages iproute2 and nftables are required: %w", err)
		}
	}
	hub, err := newHost()
	if err != nil {
		return nil, err
	}
	n := &Network{Hub: hub}
	lines := []string{"link set lo up", "link add br0 address 02:00:00:00:00:01 type bridge", "addr add 10.77.0.254/24 dev br0", "link set br0 up"}
	for i := range hosts {
		h, err := newHost()
		if err != nil {
			n.Close()
			return nil, err
		}
		n.Hosts = append(n.Hosts, h)
		lines = append(lines,
			fmt.Sprintf("link add p%d type veth peer name eth0 netns /proc/%d/fd/%d", i, os.Getpid(), h.namespace.Fd()),
			fmt.Sprintf("link set p%d master br0 up", i))
	}
	if err := hub.ip(lines...); err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// Close releases the namespaces. No other call may be in progress.
func (n *Network) Close() {
	for _, h := range n.Hosts {
		h.close()
	}
	n.Hub.close()
}

// NewIP returns an address that has not been used in this network.
func (n *Network) NewIP() string { return fmt.Sprint("10.77.0.", n.lastIP.Add(1)) }

// SetIP replaces the address of a host.
func (n *Network) SetIP(host int, ip string) error {
	n.flushing.Lock()
	defer n.flushing.Unlock()
	return n.Hosts[host].ip("link set lo up", "addr flush dev eth0", "addr add "+ip+"/24 dev eth0", "link set eth0 up")
}

// FlushARP makes all hosts notice changed addresses immediately.
func (n *Network) FlushARP() error {
	n.flushing.Lock()
	defer n.flushing.Unlock()
	err := n.Hub.ip("neigh flush dev br0")
	for _, h := range n.Hosts {
		err = errors.Join(err, h.ip("neigh flush dev eth0"))
	}
	return err
}

// Drop silently discards the IP packets on links until heal is called. Calls may overlap.
func (n *Network) Drop(links []Link) (heal func() error, err error) {
	var rules []string
	for _, l := range links {
		rules = append(rules, fmt.Sprintf("iifname p%d oifname p%d ether type ip drop", l.From, l.To))
	}
	return n.filter(rules)
}

// Lose discards a random share of the IP packets between all hosts until heal is called.
func (n *Network) Lose(percent int) (heal func() error, err error) {
	return n.filter([]string{fmt.Sprintf("ether type ip numgen random mod 100 < %d drop", percent)})
}

// LoseOn is like Lose for the given links.
func (n *Network) LoseOn(links []Link, percent int) (heal func() error, err error) {
	var rules []string
	for _, l := range links {
		rules = append(rules, fmt.Sprintf("iifname p%d oifname p%d ether type ip numgen random mod 100 < %d drop", l.From, l.To, percent))
	}
	return n.filter(rules)
}

// Forget acts like a stateful firewall that has lost its table. It silently discards the packets of the
// TCP connections that are now open on links, in both directions, until heal is called. New connections
// work.
func (n *Network) Forget(links []Link) (heal func() error, err error) {
	open := make([][]connection, len(n.Hosts))
	owner := map[netip.Addr]int{}
	for i, h := range n.Hosts {
		if open[i], err = h.connections(); err != nil {
			return nil, err
		}
		for _, c := range open[i] {
			owner[c.local.Addr()] = i
		}
	}
	flow := func(from, to netip.AddrPort) string {
		return fmt.Sprintf("%v . %d . %v . %d", from.Addr(), from.Port(), to.Addr(), to.Port())
	}
	var elements []string
	for from, list := range open {
		for _, c := range list {
			to, known := owner[c.remote.Addr()]
			if known && !c.remote.Addr().IsLoopback() && (slices.Contains(links, Link{from, to}) || slices.Contains(links, Link{to, from})) {
				// A connection that opened during the listing appears at only one of its ends.
				elements = append(elements, flow(c.local, c.remote), flow(c.remote, c.local))
			}
		}
	}
	if elements == nil {
		return n.filter(nil)
	}
	slices.Sort(elements)
	return n.filter([]string{"ip saddr . tcp sport . ip daddr . tcp dport { " + strings.Join(slices.Compact(elements), ", ") + " } drop"})
}

// filter applies nftables rules to the traffic between hosts until heal is called.
func (n *Network) filter(rules []string) (heal func() error, err error) {
	table := fmt.Sprint("table bridge fault", n.lastTable.Add(1))
	nft := func(script string) error {
		_, err := n.Hub.Run(context.Background(), script+"\n", "nft", "-f", "-")
		return err
	}
	return func() error { return nft("delete " + table) },
		nft(table + " {\nchain links {\ntype filter hook forward priority 0;\n" + strings.Join(rules, "\n") + "\n}\n}")
}

// Between returns the links from each host in a to each host in b, and back.
func Between(a, b []int) (links []Link) {
	for _, i := range a {
		for _, j := range b {
			if i != j {
				links = append(links, Link{i, j}, Link{j, i})
			}
		}
	}
	return links
}
