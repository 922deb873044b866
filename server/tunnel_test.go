package server_test

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/yamux"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
	"github.com/vedette-ha/vedette/internal/testsupport/redistest"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/servertest"
)

// testTunnel is the proxy's end of a tunnel. The yamux library plays it, as an independent implementation.
// It pools timers, so it cannot run in a synctest bubble.
type testTunnel struct {
	*yamux.Session
	t      *testing.T
	server *servertest.Server
	conn   net.Conn
}

// openTunnel turns the connection of c into a tunnel.
func openTunnel(t *testing.T, c *servertest.Server) *testTunnel {
	t.Helper()
	c.Want("PROXY.TUNNEL 1", "OK")
	cfg := yamux.DefaultConfig()
	cfg.LogOutput, cfg.EnableKeepAlive = io.Discard, false
	session, err := yamux.Client(c.Conn.NetConn(), cfg)
	noError(t, err)
	t.Cleanup(func() { session.Close() })
	return &testTunnel{session, t, c, c.Conn.NetConn()}
}

// client returns a client that has a stream with the given address.
func (tt *testTunnel) client(addr string) *servertest.Server {
	tt.t.Helper()
	stream, err := tt.OpenStream()
	noError(tt.t, err)
	from := netip.MustParseAddrPort(addr)
	ip := from.Addr().As16()
	_, err = stream.Write(binary.BigEndian.AppendUint16(ip[:], from.Port()))
	noError(tt.t, err)
	c := *tt.server
	c.Conn = client.New(stream, resp.ReaderLimits{})
	return &c
}

func wantText(t *testing.T, got string, wants ...string) {
	t.Helper()
	for _, want := range wants {
		if !strings.Contains(got, want) {
			t.Errorf("got %.300q, want %q in it", got, want)
		}
	}
}

func wantClosed(t *testing.T, c *servertest.Server) {
	t.Helper()
	if v, err := c.Conn.Do(t.Context(), "PING"); err == nil || v.Err() != nil {
		t.Errorf("the connection is open: %v", err)
	}
}

func TestStreamsAreOrdinarySessions(t *testing.T) {
	for _, threads := range []int{1, 3} {
		n := servertest.Start(t, func(c *config.Config) { c.ProtectedMode, c.IOThreads = false, threads })
		tt := openTunnel(t, n.NewClient())
		a, b := tt.client("192.0.2.1:1001"), tt.client("[2001:db8::2]:1002")
		wantText(t, a.Do("CLIENT INFO"), "addr=192.0.2.1:1001 ")
		a.Want("MULTI", "OK")
		a.Want("SET k 1", "QUEUED")
		b.Want("EXISTS k", "0")
		a.Do("EXEC")
		large := strings.Repeat("0123456789", 1<<19)
		a.Want("SELECT 1", "OK")
		if a.Do("SET large", large); a.Do("GET large") != large || b.Do("EXISTS large") != "0" {
			t.Error("the large value has changed, or is in the wrong database")
		}
		// A client that does not read holds up no other.
		noError(t, a.Conn.Send("GET", "large"))
		noError(t, a.Conn.Flush(t.Context()))
		b.Want("GET k", "1")
		n.Want("CLIENT KILL ADDR [2001:db8::2]:1002", "1")
		wantClosed(t, b)

		// A blocked client that has left takes no element.
		c := tt.client("192.0.2.3:1003")
		noError(t, c.Conn.Send("BLPOP", "jobs", 0))
		noError(t, c.Conn.Flush(t.Context()))
		redistest.Eventually(t, "BLPOP blocks", func() bool { return n.Info("blocked_clients") == "1" })
		c.Conn.Close()
		d := tt.client("192.0.2.4:1004")
		d.Want("RPUSH jobs job", "1")
		d.Want("LLEN jobs", "1")
		wantText(t, d.Do("PROXY.TUNNEL 1"), "only a direct")
		tt.client("192.0.2.5:1005").Want("PING __vedette__:heartbeats", "__vedette__:heartbeats")
	}
}

func TestOnlyAPermittedUserOpensATunnel(t *testing.T) {
	n := servertest.Start(t, func(c *config.Config) { c.RequirePass = "secret" })
	wantText(t, n.Do("PROXY.TUNNEL 1"), "NOAUTH")
	n.Want("AUTH secret", "OK")
	wantText(t, n.Do("PROXY.TUNNEL 3"), "version 1")
	n.Want("ACL SETUSER app on >pw ~* +@all -@admin", "OK")
	n.Want("ACL SETUSER proxy on >pw +proxy.tunnel", "OK")
	c := n.NewClient()
	c.Want("AUTH app pw", "OK")
	wantText(t, c.Do("PROXY.TUNNEL 1"), "NOPERM")
	c.Want("AUTH proxy pw", "OK")
	stream := openTunnel(t, c).client("192.0.2.1:1001")
	wantText(t, stream.Do("GET k"), "NOAUTH")
	wantText(t, stream.Do("AUTH app wrong"), "WRONGPASS")
	wantText(t, n.Do("ACL LOG"), "addr=192.0.2.1:1001 ")
	stream.Want("AUTH app pw", "OK")
	n.Want("ACL DELUSER proxy", "1")
	redistest.Eventually(t, "the tunnel closes", func() bool { return n.Info("connected_clients") == "1" })
	wantClosed(t, stream)
}

// The address of a stream can make it remote, but never local.
func TestAStreamIsLocalOnlyIfItsTunnelIs(t *testing.T) {
	n := servertest.Start(t, nil)
	tt := openTunnel(t, n.NewClient())
	tt.client("127.0.0.1:1001").Want("PING", "PONG")
	v, _ := tt.client("192.0.2.1:1001").Conn.Receive(t.Context())
	wantText(t, v.Text(), "DENIED")

	n = servertest.StartOn(t, memnet.New(1).Host("10.0.0.1"), nil)
	tt = openTunnel(t, n.NewClient())
	wantText(t, tt.client("127.0.0.1:1001").Do("CLIENT INFO"), " addr=10.0.0.1:1001 ")
	n.Want("CONFIG SET protected-mode yes", "OK")
	v, _ = tt.client("127.0.0.1:1002").Conn.Receive(t.Context())
	wantText(t, v.Text(), "DENIED")
}

func TestATunnelOutlivesItsStreams(t *testing.T) {
	n := servertest.StartOn(t, memnet.New(1).Host("10.0.0.1"), func(c *config.Config) { c.MaxClients = 3 })
	tt := openTunnel(t, n.NewClient())
	c := tt.client("192.0.2.1:1001")
	c.Want("PING", "PONG")
	wantText(t, tt.client("192.0.2.1:1002").Do("PROXY.ATTACH 192.0.2.1:1002"), "max number of clients")
	n.Want("CLIENT KILL TYPE normal", "1")
	wantClosed(t, c)
	n.Want("CLIENT KILL LADDR 10.0.0.1:6379", "0")
	n.Want("CONFIG SET timeout 1", "OK")
	if _, err := tt.client("192.0.2.1:1003").Conn.Receive(t.Context()); err == nil {
		t.Error("an idle stream was not closed")
	}
	c = tt.client("192.0.2.1:1004")
	c.Do("CLIENT KILL USER default")
	wantText(t, c.Do("CLIENT LIST"), "name=vedette-tunnel ", "cmd=proxy.tunnel ")
}

func TestAMalformedFrameClosesOnlyItsTunnel(t *testing.T) {
	n := servertest.Start(t, func(c *config.Config) { c.ProtectedMode = false })
	bad, good := openTunnel(t, n.NewClient()), openTunnel(t, n.NewClient())
	c := bad.client("192.0.2.1:1001")
	c.Want("SET k v", "OK")
	_, err := io.WriteString(bad.conn, "this is no frame")
	noError(t, err)
	<-bad.CloseChan()
	good.client("192.0.2.1:1002").Want("GET k", "v")
	wantText(t, n.Do("INFO everything"), "protocol_error=1", "proxy_tunnels:1\r")
}

func TestATunnelSurvivesTheEndOfATerm(t *testing.T) {
	n := servertest.StartOn(t, memnet.New(1).Host("10.0.0.1"), nil)
	own := n.Info("noloss_copy")
	n.Want("NOLOSS LEAD 1 "+own+" 1 0 500 confirm 10.0.0.1:6379="+own, "OK")
	tt := openTunnel(t, n.NewClient())
	c := tt.client("192.0.2.1:1001")
	c.Want("SET k v", "OK")
	n.Want("NOLOSS FOLLOW 2 10.0.0.2 6379", "OK")
	wantClosed(t, c)
	tt.client("192.0.2.1:1002").Want("PING", "PONG")
}

// A stream is logged in only by the names that a privileged tunnel states for it.
func TestOnlyAPrivilegedTunnelVouches(t *testing.T) {
	n := servertest.Start(t, func(c *config.Config) { c.RequirePass, c.TLS.AuthClientsUser = "secret", "URI" })
	n.Want("AUTH secret", "OK")
	for _, user := range []string{"urn:off off", "urn:shop on", "proxy on >pw"} {
		n.Want("ACL SETUSER "+user+" +acl|whoami +proxy.tunnel", "OK")
	}
	proxy := n.NewClient()
	proxy.Want("AUTH proxy pw", "OK")
	proxy.Want("PROXY.TUNNEL 2", "OK")
	cfg := yamux.DefaultConfig()
	cfg.LogOutput, cfg.EnableKeepAlive = io.Discard, false
	mux, err := yamux.Client(proxy.Conn.NetConn(), cfg)
	noError(t, err)
	defer mux.Close()
	whoAmI := func(names string) string {
		stream, err := mux.OpenStream()
		noError(t, err)
		address := append(make([]byte, 15), 1, 0, 1) // [::1]:1
		for _, b := range append(binary.BigEndian.AppendUint16(address, uint16(len(names))), names...) {
			_, err = stream.Write([]byte{b}) // one frame each
			noError(t, err)
		}
		c := *proxy
		c.Conn = client.New(stream, resp.ReaderLimits{})
		return c.Do("ACL WHOAMI")
	}
	const names = "proxy\x00urn:none\x00urn:off\x00urn:shop"
	wantText(t, whoAmI(names), "NOAUTH")
	wantText(t, n.Do("ACL LOG 1"), "acl|setuser", "proxy")
	n.Want("ACL SETUSER proxy +acl|setuser", "OK")
	wantText(t, whoAmI(names), "urn:shop")
	wantText(t, whoAmI(""), "NOAUTH")
	wantText(t, whoAmI("urn:shop"), "NOAUTH") // a common name
	n.Want("ACL SETUSER proxy off", "OK")
	wantText(t, whoAmI(names), "NOAUTH")
}

// The share of maxclients is that of the client's host, not of its proxy's.
func TestStreamsCountTowardTheirOwnHost(t *testing.T) {
	n := servertest.Start(t, func(c *config.Config) { c.ProtectedMode, c.FairClientLimits, c.MaxClients = false, true, 30 })
	tt := openTunnel(t, n.NewClient())
	for range 26 {
		tt.client("10.0.0.7:1000").Want("SET k v", "OK")
	}
	tt.client("10.0.0.7:1000").Want("SET k v", "ERR max number of clients reached")
	for range 5 {
		tt.client("10.0.0.8:1000").Want("SET k v", "OK")
	}
}

// Backpressure on real sockets, with I/O threads and in tunnels: a client may send a pipeline that exceeds all socket
// buffers before it reads.
func TestBackpressureOnSockets(t *testing.T) {
	const rounds = 150
	value := strings.Repeat("v", 400<<10)
	bulk := fmt.Sprintf("$%d\r\n%s\r\n", len(value), value)
	for _, threads := range []int{1, 3} {
		n := servertest.Start(t, func(c *config.Config) {
			c.ProtectedMode, c.IOThreads, c.FairClientLimits, c.MaxMemory = false, threads, true, 40<<20
		})
		n.Do("SET value", value)
		for _, c := range []*servertest.Server{n.NewClient(), openTunnel(t, n.NewClient()).client("10.0.0.7:1000")} {
			conn := c.Conn.NetConn()
			noError(t, conn.SetDeadline(time.Now().Add(hang.Timeout)))
			_, err := io.WriteString(conn, strings.Repeat("GET value\r\n*2\r\n$6\r\nEXISTS\r\n$81920\r\n"+value[:80<<10]+"\r\n", rounds))
			noError(t, err)
			n.Want("SET k v", "OK")
			got := make([]byte, len(bulk+":0\r\n"))
			for i := range rounds {
				if _, err := io.ReadFull(conn, got); err != nil || string(got) != bulk+":0\r\n" {
					t.Fatalf("%d threads, reply %d: %.20q, %v", threads, i, got, err)
				}
			}
		}
		wantText(t, n.Do("INFO"), "name=client-memory")
	}
}
