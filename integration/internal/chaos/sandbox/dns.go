//go:build linux

package sandbox

import (
	"errors"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"golang.org/x/net/dns/dnsmessage"
)

const domain = ".sandbox.test"

// NameOf returns the host name that [DNS] resolves to an IPv4 address.
func NameOf(ip string) string { return strings.ReplaceAll(ip, ".", "-") + domain }

// numeric reverses NameOf, for a host or host:port. It returns other addresses unchanged.
func numeric(addr string) string {
	if label, port, named := strings.Cut(addr, domain); named {
		return strings.ReplaceAll(label, "-", ".") + port
	}
	return addr
}

// DNSState is how [DNS] treats queries.
type DNSState int32

// The states of DNS.
const (
	DNSAnswers DNSState = iota
	DNSFails            // SERVFAIL
	DNSHangs
)

// DNS is the name service of a Network. It is safe for concurrent use.
type DNS struct {
	state   atomic.Int32
	conns   []net.PacketConn
	serving sync.WaitGroup
}

// ServeDNS starts a name server in each namespace. It takes the addresses that resolv.conf lists on the
// namespace's loopback interface, so no file changes and no query leaves its host. A private resolv.conf would
// need a mount namespace, which would keep other networks' disks mounted.
func (n *Network) ServeDNS() (*DNS, error) {
	addrs, err := nameServers()
	if err != nil {
		return nil, err
	}
	d := &DNS{}
	for _, h := range append([]*Host{n.Hub}, n.Hosts...) {
		for _, addr := range addrs {
			if err := d.listen(h, addr); err != nil {
				d.Close()
				return nil, err
			}
		}
	}
	return d, nil
}

func nameServers() ([]netip.Addr, error) {
	text, err := os.ReadFile("/etc/resolv.conf")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	addrs := []netip.Addr{netip.MustParseAddr("127.0.0.1")} // the default
	for line := range strings.Lines(string(text)) {
		if f := strings.Fields(line); len(f) >= 2 && f[0] == "nameserver" {
			if addr, err := netip.ParseAddr(f[1]); err == nil && addr.Zone() == "" && !slices.Contains(addrs, addr) {
				addrs = append(addrs, addr)
			}
		}
	}
	return addrs, nil
}

func (d *DNS) listen(h *Host, addr netip.Addr) error {
	lines := []string{"link set lo up"}
	if !addr.IsLoopback() {
		lines = append(lines, "addr add "+addr.String()+" dev lo scope host")
	}
	if err := h.ip(lines...); err != nil {
		return err
	}
	return h.Do(func() error {
		pc, err := net.ListenPacket("udp", netip.AddrPortFrom(addr, 53).String())
		if err == nil {
			d.conns = append(d.conns, pc)
			d.serving.Go(func() { d.serve(pc) })
		}
		return err
	})
}

// Set begins or ends an outage on all hosts.
func (d *DNS) Set(s DNSState) { d.state.Store(int32(s)) }

// Close stops the name servers.
func (d *DNS) Close() {
	for _, pc := range d.conns {
		pc.Close()
	}
	d.serving.Wait()
}

func (d *DNS) serve(pc net.PacketConn) {
	for buf := make([]byte, 1500); ; {
		n, from, err := pc.ReadFrom(buf)
		if err != nil {
			return
		}
		var query dnsmessage.Message
		if state := DNSState(d.state.Load()); state != DNSHangs && query.Unpack(buf[:n]) == nil && len(query.Questions) == 1 {
			if reply, err := respond(query, state).Pack(); err == nil {
				_, _ = pc.WriteTo(reply, from) // the client may have given up
			}
		}
	}
}

func respond(query dnsmessage.Message, state DNSState) *dnsmessage.Message {
	m := &dnsmessage.Message{Header: dnsmessage.Header{ID: query.ID, Response: true, RecursionAvailable: true}, Questions: query.Questions}
	q := query.Questions[0]
	switch ip, _ := netip.ParseAddr(numeric(strings.TrimSuffix(q.Name.String(), "."))); {
	case state == DNSFails:
		m.RCode = dnsmessage.RCodeServerFailure
	case !ip.Is4():
		m.RCode = dnsmessage.RCodeNameError
	case q.Type == dnsmessage.TypeA:
		m.Answers = []dnsmessage.Resource{{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: ip.As4()}}}
	}
	return m
}
