package proxy

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// balancerIP is the loopback address from which the load balancers of these tests connect.
const balancerIP = "127.0.0.2"

// dialFrom connects from a loopback address, and sends header.
func dialFrom(t *testing.T, ip, addr, header string) *harness.Client {
	t.Helper()
	nc, err := (&net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(ip)}}).Dial("tcp", addr)
	harness.Must(t, err)
	t.Cleanup(func() { nc.Close() })
	harness.Must(t, nc.SetDeadline(time.Now().Add(harness.WaitTimeout)))
	_, err = io.WriteString(nc, header)
	harness.Must(t, err)
	return harness.NewClient(t, nc)
}

func headerFor(ip string) string { return "PROXY TCP4 " + ip + " 192.0.2.100 40000 6379\r\n" }

// startBalanced returns a master, and the addresses of all kinds of ports that accept the PROXY protocol.
func startBalanced(t *testing.T) (master *harness.Process, entries map[string]string) {
	embedded := harness.FreePort(t)
	s := harness.StartSet(t, harness.Plain, harness.Replicas(0), harness.Sentinels(harness.Vedette, 2),
		harness.ServerLines("proxy-protocol-from "+balancerIP, "protected-mode no", "enable-debug-command local"),
		harness.SentinelLines("proxy-protocol-from 192.0.2.0/24 "+balancerIP, fmt.Sprint("sentinel proxy-port ", harness.MasterName, " ", embedded)))
	readPort := strconv.Itoa(harness.FreePort(t))
	x := s.AddProxy("--proxy-protocol-from", balancerIP+"/32", "--read-port", readPort)
	return s.Servers[0], map[string]string{"server": s.Servers[0].Addr(), "sentinel": s.Sentinels[0].Addr(),
		"proxy": x.Addr(), "read port": "127.0.0.1:" + readPort, "embedded proxy": fmt.Sprint("127.0.0.1:", embedded)}
}

func expectReply(t *testing.T, name string, r harness.Reply, want string) {
	t.Helper()
	if !strings.Contains(r.Text, want) {
		t.Errorf("%s: got %q, want %q", name, r.Text, want)
	}
}

// Only a load balancer names the client, it must, and its clients are never local.
func TestLoadBalancersNameTheClient(t *testing.T) {
	harness.Parallel(t)
	master, entries := startBalanced(t)
	for name, addr := range entries {
		c := dialFrom(t, balancerIP, addr, headerFor("192.0.2.7")+"PING\r\n")
		expectReply(t, name, harness.ReadOrEOF(c), "PONG")
		expectReply(t, name, c.Do("CLIENT", "INFO"), " addr=192.0.2.7:40000 ")
		expectReply(t, name, dialFrom(t, balancerIP, addr, "PROXY UNKNOWN\r\n").Do("PING"), "PONG")
		expectReply(t, name, harness.ReadOrEOF(dialFrom(t, balancerIP, addr, "PING\r\n")), "must begin with a PROXY protocol header")

		other := dialFrom(t, "127.0.0.1", addr, headerFor("192.0.2.7"))
		expectReply(t, name, harness.ReadOrEOF(other), "ERR")
		expectReply(t, name, other.Do("CLIENT", "INFO"), " addr=127.0.0.1:")
	}
	admin := harness.Dial(t, master)
	writable := []string{"server", "proxy", "embedded proxy"}
	for i, name := range writable {
		ip := fmt.Sprint("192.0.2.", 10+i)
		dialFrom(t, balancerIP, entries[name], headerFor(ip)).Do("AUTH", ip, "wrong")
		expectReply(t, name, harness.Reply{Text: fmt.Sprint(admin.Do("ACL", "LOG", "1"))}, " addr="+ip+":40000 ")
		expectReply(t, name, dialFrom(t, balancerIP, entries[name], headerFor("127.0.0.1")).Do("DEBUG", "SLEEP", "0"), "not allowed")
	}
	admin.Do("CONFIG", "SET", "protected-mode", "yes")
	for _, name := range writable {
		for _, header := range []string{headerFor("127.0.0.1"), "PROXY UNKNOWN\r\n"} {
			expectReply(t, name, harness.ReadOrEOF(dialFrom(t, balancerIP, entries[name], header+"PING\r\n")), "DENIED")
		}
		expectReply(t, name, dialFrom(t, "127.0.0.1", entries[name], "").Do("PING"), "PONG")
	}
}

// Every role's health checks accept a header from a load balancer, and from no other peer.
func TestHealthChecksAcceptProxyHeader(t *testing.T) {
	harness.Parallel(t)
	server, sentinel := strconv.Itoa(harness.FreePort(t)), strconv.Itoa(harness.FreePort(t))
	s := harness.StartSet(t, harness.Plain, harness.Replicas(0), harness.Sentinels(harness.Vedette, 2),
		harness.ServerLines("proxy-protocol-from "+balancerIP, "protected-mode no", "http-port "+server),
		harness.SentinelLines("proxy-protocol-from "+balancerIP))
	s.SentinelCommand(0, "CONFIG", "SET", "http-port", sentinel)
	x := s.AddProxy("--proxy-protocol-from", balancerIP)
	proxy := x.Args[slices.Index(x.Args, "--http-port")+1]
	const localV2 = "\r\n\r\n\x00\r\nQUIT\n\x20\x00\x00\x00"
	for port, path := range map[string]string{server: "/primary", sentinel: "/primary/" + harness.MasterName + "?addr=" + s.Servers[0].Addr(), proxy: "/readyz"} {
		for _, c := range []struct{ from, header, status string }{
			{balancerIP, "", " 200 "}, {balancerIP, localV2, " 200 "}, {balancerIP, headerFor("192.0.2.7"), " 200 "}, {"127.0.0.1", localV2, " 400 "},
		} {
			harness.Eventually(t, func() error {
				client := dialFrom(t, c.from, "127.0.0.1:"+port, c.header+"GET "+path+" HTTP/1.0\r\n\r\n")
				defer client.Conn.Close()
				if got, _ := io.ReadAll(client.Conn); !strings.Contains(string(got), c.status) {
					return fmt.Errorf("%s, %q: got %q", path, c, got)
				}
				return nil
			})
		}
	}
}

// HAProxy takes the client's address from a header, since all real ones are loopback addresses here. It is
// ready once its own health check has passed.
const haproxySection = `listen %s
  mode tcp
  timeout connect 10s
  timeout client 1m
  timeout server 1m
  option redis-check
  bind %s accept-proxy
  server one %s source ` + balancerIP + ` %s check inter 10s
`

func TestHAProxySendsBothVersions(t *testing.T) {
	haproxy := harness.Need(t, "haproxy")
	harness.Parallel(t)
	_, entries := startBalanced(t)
	dir, conf, fronts := t.TempDir(), "global\n  maxconn 100\n  nbthread 1\n  max-spread-checks 1\n  stats socket unix@stats\n", map[string]string{}
	for _, entry := range []string{"server", "proxy"} {
		for _, option := range []string{"send-proxy", "send-proxy-v2"} {
			name := entry + "-" + option
			fronts[name] = fmt.Sprint("127.0.0.1:", harness.FreePort(t))
			conf += fmt.Sprintf(haproxySection, name, fronts[name], entries[entry], option)
		}
	}
	harness.Must(t, os.WriteFile(filepath.Join(dir, "haproxy.cfg"), []byte(conf), 0o600))
	harness.Launch(t, haproxy, 0, dir, "-db", "-f", "haproxy.cfg")
	harness.Eventually(t, func() error {
		nc, err := net.Dial("unix", filepath.Join(dir, "stats"))
		if err != nil {
			return err
		}
		defer nc.Close()
		fmt.Fprintln(nc, "show stat")
		if stats, _ := io.ReadAll(nc); strings.Count(string(stats), "L7OK") < len(fronts) {
			return errors.New("not all health checks pass: " + string(stats))
		}
		return nil
	})
	for name, addr := range fronts {
		expectReply(t, name, dialFrom(t, "127.0.0.1", addr, headerFor("192.0.2.7")).Do("CLIENT", "INFO"), " addr=192.0.2.7:40000 ")
		expectReply(t, name, dialFrom(t, "127.0.0.1", addr, "PROXY TCP6 2001:db8::7 2001:db8::1 40000 6379\r\n").Do("CLIENT", "INFO"), " addr=[2001:db8::7]:40000 ")
	}
}
