package proxyproto

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"syscall"
	"time"
	"unicode"
)

// Senders are the networks of the load balancers that must send the header. No other peer may.
type Senders []netip.Prefix

// ParseSenders parses IP addresses and CIDR networks, separated by commas or spaces.
func ParseSenders(list ...string) (senders Senders, err error) {
	for _, word := range strings.FieldsFunc(strings.Join(list, ","), func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		network, err := netip.ParsePrefix(word)
		if ip, ipErr := netip.ParseAddr(word); ipErr == nil && ip.Zone() == "" {
			network, err = netip.PrefixFrom(ip, ip.BitLen()), nil
		}
		if err != nil || network.Addr().Is4In6() { // the latter would match no peer
			return nil, fmt.Errorf("%q is not an IP address or a network such as 10.0.0.0/24", word)
		}
		senders = append(senders, network)
	}
	return senders, nil
}

// Include reports whether the peer of nc is one of the senders.
func (s Senders) Include(nc net.Conn) bool {
	return slices.ContainsFunc(s, func(network netip.Prefix) bool { return network.Contains(peer(nc).Addr().Unmap().WithZone("")) })
}

// peer returns the zero value unless nc is a TCP connection.
func peer(nc net.Conn) netip.AddrPort {
	tcp, _ := nc.RemoteAddr().(*net.TCPAddr)
	return tcp.AddrPort()
}

const (
	// firstByteTimeout limits the wait for a header to begin. AWS NLB may send it only with its client's first
	// bytes, and keeps an idle connection for up to 6000 seconds.
	firstByteTimeout = 2 * time.Hour
	// headerTimeout limits the wait for the rest. It allows for a few TCP retransmissions.
	headerTimeout = 5 * time.Second
)

// ErrUnused means that a connection ended or timed out before its first byte, as that of a TCP health check does.
var ErrUnused = errors.New("it sent nothing")

// receiveHeader reads a header from nc within the timeouts. It also returns the bytes that it has consumed.
func receiveHeader(nc net.Conn) (client netip.AddrPort, consumed *bytes.Buffer, err error) {
	first, consumed := make([]byte, 1), new(bytes.Buffer)
	// Setting a deadline fails only on a closed connection, which the next read reports.
	_ = nc.SetReadDeadline(time.Now().Add(firstByteTimeout))
	if _, err := io.ReadFull(nc, first); err != nil {
		return client, consumed, fmt.Errorf("%w: %w", ErrUnused, err)
	}
	_ = nc.SetReadDeadline(time.Now().Add(headerTimeout))
	client, err = readHeader(io.TeeReader(io.MultiReader(bytes.NewReader(first), nc), consumed))
	_ = nc.SetReadDeadline(time.Time{})
	return client, consumed, err
}

// Accept reads the header from nc, and returns a connection whose RemoteAddr is the client's, or the load
// balancer's if the header names none.
//
// The address is never a loopback address: 0.0.0.0 replaces those. The load balancer may be on another host,
// so its clients must not count as local, neither here nor on a server to which a proxy passes the address.
func Accept(nc net.Conn) (net.Conn, error) {
	client, _, err := receiveHeader(nc)
	if err != nil {
		return nil, err
	}
	if !client.IsValid() {
		client = peer(nc)
	}
	return forwarded(nc, client), nil
}

// Skip discards a header, if nc begins with one. It ignores the address in it: behind a load balancer that sends
// no header, a client could send its own. As with [Accept], a connection with a header is never local.
func Skip(nc net.Conn) (net.Conn, error) {
	switch _, consumed, err := receiveHeader(nc); {
	case errors.Is(err, errNoHeader):
		return &replayConn{nc, consumed}, nil
	case err != nil:
		return nil, err
	}
	return forwarded(nc, peer(nc)), nil
}

// replayConn is a connection whose first bytes were read, but were no header.
type replayConn struct {
	net.Conn
	consumed *bytes.Buffer
}

func (c *replayConn) Read(b []byte) (int, error) {
	if c.consumed.Len() > 0 {
		return c.consumed.Read(b)
	}
	return c.Conn.Read(b)
}

func forwarded(nc net.Conn, client netip.AddrPort) net.Conn {
	ip := client.Addr().Unmap()
	if ip.IsLoopback() {
		ip = netip.IPv4Unspecified()
	}
	c := &conn{nc, net.TCPAddrFromAddrPort(netip.AddrPortFrom(ip, client.Port()))}
	if socket, ok := nc.(syscall.Conn); ok {
		return socketConn{c, socket}
	}
	return c
}

// conn is a load balancer's connection, with the address of its client.
type conn struct {
	net.Conn
	client *net.TCPAddr
}

func (c *conn) RemoteAddr() net.Addr { return c.client }

// NetConn returns the underlying connection, like tls.Conn.NetConn.
func (c *conn) NetConn() net.Conn { return c.Conn }

// socketConn is a conn whose socket a poller can take over.
type socketConn struct {
	*conn
	socket syscall.Conn
}

func (c socketConn) SyscallConn() (syscall.RawConn, error) { return c.socket.SyscallConn() }
