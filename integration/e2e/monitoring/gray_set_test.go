//go:build linux

package monitoring

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/admin"
	wire "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// graySet is a deployment on three sandboxed hosts, each with a server and a sentinel. Host 0 has the
// master, which the sentinels monitor by name. Clients, tools and the name server run on the hub.
type graySet struct {
	*harness.Set
	net *harness.Network

	masterIP atomic.Value // string: what the master's name resolves to
	dnsDelay atomic.Int64 // negative: no reply
	acked    atomic.Int64 // the counter's value in the writer's last reply

	ctx  context.Context // ends with the fault
	stop context.CancelFunc
	wg   sync.WaitGroup
	undo []func()
}

const hubIP = "10.77.0.254"

// newGraySet starts a healthy deployment with a writing client. program runs the servers.
func newGraySet(t *testing.T, program string) *graySet {
	unshare := harness.Need(t, "unshare")
	g := &graySet{net: harness.NewNetwork(t, 3)}
	g.ctx, g.stop = context.WithCancel(t.Context())
	t.Cleanup(g.wg.Wait)
	g.masterIP.Store(g.net.IPs[0])
	g.serveDNS(t)
	resolvConf := filepath.Join(t.TempDir(), "resolv.conf")
	harness.Must(t, os.WriteFile(resolvConf, []byte("nameserver "+hubIP+"\n"), 0o600))

	g.Set = harness.StartSet(t, harness.Only(0), harness.BareSentinels, harness.DefaultAddressing, harness.NoSyncDelay,
		harness.Timeouts(8*time.Second, 3*time.Minute),
		harness.Servers(program, program, program), harness.On(g.net), harness.MasterHostname("master.test"),
		harness.Launcher(unshare, "--mount", "sh", "-c", `mount --bind "$0" /etc/resolv.conf && exec "$@"`, resolvConf),
		// The sentinels get the permissions that docs/how-to/without-bundles.md lists.
		harness.ServerLines("appendonly yes", "enable-debug-command yes",
			"user sentinel on >secret +subscribe +publish +failover +script|kill +ping +info +multi +exec +slaveof "+
				"+config|rewrite +client|kill +client|setname +client|pause +client|unpause &__sentinel__:hello"),
		harness.SentinelLines("sentinel auth-user "+harness.MasterName+" sentinel", "sentinel auth-pass "+harness.MasterName+" secret"))
	harness.Eventually(t, g.checkHealthy)
	g.writeForever()
	return g
}

func (g *graySet) must(err error) {
	g.T.Helper()
	if err != nil {
		g.T.Fatal(err)
	}
}

// restartSentinel restarts the sentinel of a host with one more directive.
func (g *graySet) restartSentinel(host int, line string) {
	p := g.Sentinels[host]
	p.Kill()
	p.AppendConf(line)
	p.Start()
}

// serveDNS replies to every query for an A record with masterIP, and to others with no record.
func (g *graySet) serveDNS(t *testing.T) {
	var pc net.PacketConn
	harness.Must(t, g.net.Hub.Do(func() (err error) { pc, err = net.ListenPacket("udp4", hubIP+":53"); return err }))
	t.Cleanup(func() { pc.Close() })
	go func() {
		for {
			const headerBytes = 12
			b := make([]byte, 512)
			_, from, err := pc.ReadFrom(b)
			if err != nil {
				return
			}
			end := headerBytes + strings.IndexByte(string(b[headerBytes:]), 0) + 5 // of the question
			b = b[:end]
			copy(b[2:], "\x81\x80\x00\x01\x00\x00\x00\x00\x00\x00")
			if b[end-3] == 1 {
				b[7] = 1
				b = append(append(b, "\xc0\x0c\x00\x01\x00\x01\x00\x00\x00\x00\x00\x04"...), net.ParseIP(g.masterIP.Load().(string)).To4()...)
			}
			if delay := time.Duration(g.dnsDelay.Load()); delay >= 0 {
				time.AfterFunc(delay, func() { _, _ = pc.WriteTo(b, from) })
			}
		}
	}()
}

func (g *graySet) dial(host, port int) (*wire.Conn, error) {
	ctx, cancel := context.WithTimeout(g.T.Context(), hang.Timeout)
	defer cancel()
	return wire.Dial(ctx, "tcp", fmt.Sprint(g.net.IPs[host], ":", port), wire.Options{Dial: g.net.Hub.Dial, Hurry: true})
}

// connect returns a function that sends commands to a host's server on one connection.
func (g *graySet) connect(host int) func(args ...any) error {
	c, err := g.dial(host, 6379)
	g.must(err)
	context.AfterFunc(g.T.Context(), func() { c.Close() })
	return func(args ...any) error {
		_, err := c.Do(g.T.Context(), args...)
		return err
	}
}

// writeForever increments a counter on the first master until the connection is closed.
func (g *graySet) writeForever() {
	c, err := g.dial(0, 6379)
	g.must(err)
	_, _ = c.Do(g.T.Context(), "PING") // the server must have accepted the connection before a fault begins
	go func() {
		defer c.Close()
		for {
			v, err := c.Do(g.T.Context(), "INCR", "counter")
			if err == nil {
				g.acked.Store(v.Int)
			} else if v.Err() == nil {
				return
			}
			time.Sleep(5 * time.Millisecond)
		}
	}()
}

// repeat calls f until the fault ends, with a pause after each call.
func (g *graySet) repeat(pause time.Duration, f func()) {
	g.wg.Go(func() {
		for g.ctx.Err() == nil {
			f()
			select {
			case <-time.After(pause):
			case <-g.ctx.Done():
			}
		}
	})
}

// run runs a command line on a host.
func (g *graySet) run(host int, line string) {
	g.T.Helper()
	words := strings.Fields(line)
	if _, err := g.net.Hosts[host].Run(g.T.Context(), "", harness.Need(g.T, words[0]), words[1:]...); err != nil {
		skip.Unsupported(g.T, "the kernel lacks a feature: ", err)
	}
}

// filter adds a firewall rule to a host until the fault ends.
func (g *graySet) filter(host int, rule string) {
	g.run(host, "iptables -A "+rule)
	g.undo = append(g.undo, func() { g.run(host, "iptables -D "+rule) })
}

// configure changes a setting of a host's server until the fault ends.
func (g *graySet) configure(host int, name, value, normal string) {
	do := g.connect(host)
	g.must(do("CONFIG", "SET", name, value))
	g.undo = append(g.undo, func() { g.must(do("CONFIG", "SET", name, normal)) })
}

// heal ends the fault.
func (g *graySet) heal() {
	g.stop()
	for _, undo := range g.undo {
		undo()
	}
	g.wg.Wait()
}

// status runs vedette status on the hub.
func (g *graySet) status() (p admin.Snapshot) {
	out, _ := g.net.Hub.Run(g.T.Context(), "", harness.Vedette, "status", "--json", "--sentinel", strings.Join(g.net.IPs, ":26379,")+":26379")
	if err := json.NewDecoder(strings.NewReader(out)).Decode(&p); err != nil {
		g.T.Fatalf("%v: %s", err, out)
	}
	return p
}

// why returns the first line of SENTINEL WHY on a host's sentinel.
func (g *graySet) why(host int) string {
	c, err := g.dial(host, 26379)
	if err != nil {
		return err.Error()
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(g.T.Context(), hang.Timeout)
	defer cancel()
	v, err := c.Do(ctx, "SENTINEL", "WHY", harness.MasterName)
	if err != nil {
		return err.Error()
	}
	return v.Array[0].Text()
}

func (g *graySet) checkHealthy() error {
	time.Sleep(500 * time.Millisecond)
	if p := g.status(); p.Health != admin.Healthy || len(p.Masters[0].Replicas) != 2 || len(p.Sentinels) != 3 {
		return fmt.Errorf("not healthy with all members: %+v", p.Warnings)
	}
	return nil
}
