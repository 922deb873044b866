//go:build linux

package monitoring

import (
	"fmt"
	"net"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// grayFailure is a fault that degrades service while every process keeps running.
type grayFailure struct {
	name   string
	inject func(g *graySet)
	// want matches "kind: text" of the first finding if it names the cause. It is empty if the
	// deployment must stay healthy, and wantFailover if the master must be replaced.
	want  string
	redis bool // the servers are redis-server
	quick bool // also part of the long tests
}

const wantFailover = "failover"

// Verdicts on one grayFailure.
const (
	causeNamed   = "cause named"
	degradedOnly = "degraded only"
	staysHealthy = "stays HEALTHY"
)

// Each gray failure is diagnosed by vedette status and by every sentinel, and the diagnosis clears when
// the fault ends. To score another version, pass -binary.
func TestGrayFailures(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	var mu sync.Mutex
	score := map[string]int{}
	t.Cleanup(func() { t.Log("score: ", score) })
	for _, f := range grayFailures() {
		t.Run(f.name, func(t *testing.T) {
			if !f.quick {
				tier.Need(t, tier.Full)
			}
			harness.Parallel(t)
			f.test(t, func(verdict string) {
				mu.Lock()
				defer mu.Unlock()
				score[verdict]++
			})
		})
	}
}

func (f *grayFailure) test(t *testing.T, record func(verdict string)) {
	program := harness.Vedette
	if f.redis {
		program = harness.Need(t, "redis-server")
	}
	g := newGraySet(t, program)
	f.inject(g)
	began := time.Now()
	verdict, first := f.judge(g)
	t.Logf("%s after %.0f s: %s", verdict, time.Since(began).Seconds(), first)
	if f.want == "" {
		if verdict != staysHealthy {
			t.Error("false alarm")
		}
		return
	}
	if record(verdict); verdict != causeNamed {
		t.Fatalf("want a first finding that matches %q", f.want)
	}
	if f.want == wantFailover {
		g.checkLosslessFailover()
		return
	}
	for host := range g.net.IPs {
		harness.Eventually(t, func() error {
			if line := g.why(host); strings.HasPrefix(line, harness.MasterName+" is healthy") {
				time.Sleep(time.Second)
				return fmt.Errorf("sentinel %d: %s", host, line)
			}
			return nil
		})
	}
	g.heal()
	began = time.Now()
	harness.Eventually(t, g.checkHealthy)
	t.Logf("healthy again after %.0f s", time.Since(began).Seconds())
}

// judge polls the status until the cause has come first in three polls in a row, or for a minute.
func (f *grayFailure) judge(g *graySet) (verdict, first string) {
	want, named, degraded := regexp.MustCompile(f.want), 0, 0
	// Not a limit: this is the observation period of a measurement.
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Second) {
		p := g.status()
		if f.want == wantFailover && len(p.Masters) > 0 && p.Masters[0].Last != nil {
			return causeNamed, "failover, fault " + p.Masters[0].Last.Trouble
		}
		if p.Health == admin.Healthy {
			named, degraded = 0, 0
			continue
		}
		first, degraded = p.Warnings[0].Kind+": "+p.Warnings[0].Text, degraded+1
		if named++; !want.MatchString(first) || f.want == wantFailover {
			named = 0
		}
		switch {
		case f.want == "" && degraded >= 5:
			return degradedOnly, first
		case f.want != "" && named == 3:
			return causeNamed, first
		}
	}
	if degraded >= 5 {
		return degradedOnly, first
	}
	return staysHealthy, first
}

// checkLosslessFailover checks that the new master has every write that the old one acknowledged on its
// existing connection.
func (g *graySet) checkLosslessFailover() {
	time.Sleep(2 * time.Second) // an old master that still acknowledges writes would do so now
	m := g.status().Masters[0]
	host := 1
	if strings.HasPrefix(m.Addr, g.net.IPs[2]+":") {
		host = 2
	}
	c, err := g.dial(host, 6379)
	g.must(err)
	defer c.Close()
	v, err := c.Do(g.T.Context(), "INCRBY", "counter", 0)
	if acked := g.acked.Load(); err != nil || v.Int < acked || acked == 0 || m.Last.Lost != 0 || m.Last.Trouble != "no_connections" {
		g.T.Errorf("the new master has %d of %d acknowledged writes, %v; %+v", v.Int, acked, err, m.Last)
	}
}

func grayFailures() []grayFailure {
	return append(append(connectionFailures(), serverFailures()...), pathFailures()...)
}

const dropSYN = "INPUT -p tcp --dport 6379 --syn -j DROP"

func connectionFailures() []grayFailure {
	return []grayFailure{
		{name: "master drops SYNs", want: wantFailover, inject: func(g *graySet) { g.filter(0, dropSYN) }},
		{name: "Redis master drops SYNs", want: wantFailover, redis: true, inject: func(g *graySet) { g.filter(0, dropSYN) }},
		{name: "master's listener is gone", want: wantFailover, quick: true, inject: func(g *graySet) { g.configure(0, "bind", "127.0.0.1", "*") }},
		{name: "master is out of file descriptors", want: wantFailover, inject: func(g *graySet) { g.limitFiles(g.Servers[0]) }},
		{name: "replica drops SYNs", want: "^no-connections: The replica", inject: func(g *graySet) { g.filter(2, dropSYN) }},
		{name: "one host cannot connect to the master", want: "^no-connections: The master.*10.77.0.3", inject: func(g *graySet) {
			g.filter(0, "INPUT -s "+g.net.IPs[2]+strings.TrimPrefix(dropSYN, "INPUT"))
		}},
		{name: "master drops a third of SYNs", want: "^slow-connections", inject: func(g *graySet) {
			g.filter(0, "INPUT -p tcp --dport 6379 --syn -m statistic --mode nth --every 3 --packet 0 -j DROP")
		}},
		{name: "maxclients is reached", want: "^clients-full", inject: func(g *graySet) { g.configure(0, "maxclients", "3", "1000") }},
		{name: "sentinel is out of file descriptors", want: "^sentinel-(connections|disk)", inject: func(g *graySet) { g.limitFiles(g.Sentinels[2]) }},
		{name: "master's name resolves to a replica", want: "^wrong-server: .*the replica 10.77.0.2", inject: func(g *graySet) {
			g.masterIP.Store(g.net.IPs[1])
			g.undo = append(g.undo, func() { g.masterIP.Store(g.net.IPs[0]) })
		}},
		{name: "slow DNS", want: "^dns", inject: func(g *graySet) { g.delayDNS(1500 * time.Millisecond) }},
		{name: "DNS outage", want: "^dns", inject: func(g *graySet) { g.delayDNS(-1) }},
		{name: "proxy port is taken", want: "^proxy", inject: func(g *graySet) {
			var ln net.Listener
			g.must(g.net.Hosts[2].Do(func() (err error) { ln, err = net.Listen("tcp4", ":6390"); return err }))
			g.restartSentinel(2, "sentinel proxy-port "+harness.MasterName+" 6390")
			g.undo = append(g.undo, func() { ln.Close(); g.restartSentinel(2, "") })
		}},
	}
}

func serverFailures() []grayFailure {
	sleeps := func(host int) func(g *graySet) {
		return func(g *graySet) {
			do := g.connect(host)
			g.repeat(0, func() { _ = do("DEBUG", "SLEEP", "0.4") })
		}
	}
	return []grayFailure{
		{name: "continuous 0.4 s commands", want: "^slow-commands: The master.*DEBUG", quick: true, inject: sleeps(0)},
		{name: "continuous 0.4 s commands on Redis", want: "^slow-commands: The master.*DEBUG", redis: true, inject: sleeps(0)},
		{name: "slow commands on a replica", want: "^slow-commands: The replica", inject: sleeps(1)},
		{name: "master gets a tenth of a CPU", want: "^stalls", inject: func(g *graySet) { g.freeze(g.Servers[0], 450*time.Millisecond, 50*time.Millisecond) }},
		{name: "master freezes periodically", want: "^stalls", inject: func(g *graySet) { g.freeze(g.Servers[0], 2*time.Second, 5*time.Second) }},
		{name: "sentinel is starved", want: "^sentinel-slow", inject: func(g *graySet) { g.freeze(g.Sentinels[2], 400*time.Millisecond, 100*time.Millisecond) }},
		{name: "master's disk hangs", want: "^disk-hung: The disk of the master", inject: func(g *graySet) { g.delayFsync(0, 40*time.Second) }},
		{name: "replica's disk hangs", want: "^disk-hung: The disk of the replica", inject: func(g *graySet) { g.delayFsync(1, 40*time.Second) }},
		{name: "slow fsync with appendfsync always", want: "^disk-slow", inject: func(g *graySet) {
			g.configure(0, "appendfsync", "always", "everysec")
			g.delayFsync(0, 300*time.Millisecond)
		}},
		{name: "CLIENT PAUSE WRITE", want: "^client-pause", inject: func(g *graySet) { g.pause("WRITE") }},
		{name: "CLIENT PAUSE ALL", want: "^client-pause", inject: func(g *graySet) { g.pause("ALL") }},
		{name: "CLIENT PAUSE WRITE on Redis", want: "^client-pause", redis: true, inject: func(g *graySet) { g.pause("WRITE") }},
		{name: "min-replicas-to-write", want: "^few-replicas", inject: func(g *graySet) { g.configure(0, "min-replicas-to-write", "3", "0") }},
		{name: "OOM despite an eviction policy", want: "^memory-full", inject: func(g *graySet) {
			g.configure(0, "maxmemory-policy", "allkeys-lru", "noeviction")
			g.configure(0, "maxmemory", "1000", "0")
		}},
		{name: "busy but healthy", inject: func(g *graySet) {
			for range 4 {
				do, value := g.connect(0), strings.Repeat("x", 20_000)
				g.repeat(4*time.Millisecond, func() { _ = do("SET", "k", value) })
			}
		}},
		{name: "one hiccup", inject: func(g *graySet) { g.must(g.connect(0)("DEBUG", "SLEEP", "3")) }},
	}
}

func pathFailures() []grayFailure {
	lose := func(chain, share string) string {
		return chain + " eth0 -m statistic --mode random --probability " + share + " -j DROP"
	}
	return []grayFailure{
		{name: "30 % packet loss at the master", want: "^network: .*host 10.77.0.1 is losing", inject: func(g *graySet) { g.filter(0, lose("INPUT -i", "0.3")) }},
		{name: "30 % loss of a replica's output", want: "^network: .*10.77.0.3[:0-9]* is losing", inject: func(g *graySet) { g.filter(2, lose("OUTPUT -o", "0.3")) }},
		{name: "firewall between the replicas", want: "^(partial-partition|silent): The replica", inject: func(g *graySet) {
			g.filter(1, "INPUT -s "+g.net.IPs[2]+" -p tcp --dport 6379 -j DROP")
			g.filter(2, "INPUT -s "+g.net.IPs[1]+" -p tcp --dport 6379 -j DROP")
		}},
		{name: "replication stream is dropped one way", want: "^(lags|unheard): .*10.77.0.3", inject: func(g *graySet) {
			g.filter(2, "INPUT -s "+g.net.IPs[0]+" -p tcp --sport 6379 -m string --algo bm --string counter -j DROP")
		}},
		{name: "replica applies nothing", want: "^(lags|client-pause): .*10.77.0.3", redis: true, inject: func(g *graySet) {
			do := g.connect(2)
			g.must(do("CLIENT", "PAUSE", 600_000, "WRITE"))
			g.undo = append(g.undo, func() { g.must(do("CLIENT", "UNPAUSE")) })
		}},
		{name: "master's bandwidth is too low", want: "^(network|lags)", inject: func(g *graySet) {
			g.run(0, "tc qdisc add dev eth0 root tbf rate 1mbit burst 16k latency 400ms")
			g.undo = append(g.undo, func() { g.run(0, "tc qdisc del dev eth0 root") })
			do, value := g.connect(0), strings.Repeat("x", 10_000)
			g.repeat(0, func() { _ = do("SET", "k", strings.Repeat(value, 10)) })
		}},
		{name: "resync loop", want: "^sync-again: .*client-output-buffer-limit", inject: func(g *graySet) {
			g.configure(0, "repl-backlog-size", "16kb", "1mb")
			g.configure(0, "client-output-buffer-limit", "replica 64kb 0 0", "replica 256mb 64mb 60")
			for range 8 { // one large command or transaction is exempt from the limit
				do, value := g.connect(0), strings.Repeat("x", 4<<20)
				g.repeat(0, func() {
					time.Sleep(time.Until(time.Now().Truncate(time.Second).Add(time.Second))) // all write together
					_ = do("SET", "k", value)
				})
			}
		}},
	}
}

// limitFiles keeps a process from opening files until the fault ends.
func (g *graySet) limitFiles(p *harness.Process) {
	var normal unix.Rlimit
	g.must(unix.Prlimit(p.PID(), unix.RLIMIT_NOFILE, nil, &normal))
	g.must(unix.Prlimit(p.PID(), unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: 3, Max: normal.Max}, nil))
	g.undo = append(g.undo, func() { g.must(unix.Prlimit(p.PID(), unix.RLIMIT_NOFILE, &normal, nil)) })
}

func (g *graySet) delayDNS(d time.Duration) {
	g.dnsDelay.Store(int64(d))
	g.undo = append(g.undo, func() { g.dnsDelay.Store(0) })
}

func (g *graySet) delayFsync(host int, d time.Duration) {
	h := g.net.Hosts[host]
	if err := h.FsyncError(); err != nil {
		skip.Unsupported(g.T, err)
	}
	h.AddFsyncDelay(d)
	g.undo = append(g.undo, func() { h.AddFsyncDelay(-d) })
}

// freeze alternately stops a process and lets it run.
func (g *graySet) freeze(p *harness.Process, stopped, running time.Duration) {
	g.repeat(running, func() {
		_ = p.Process.Signal(syscall.SIGSTOP)
		time.Sleep(stopped)
		_ = p.Process.Signal(syscall.SIGCONT)
	})
}

func (g *graySet) pause(mode string) {
	do := g.connect(0)
	g.must(do("CLIENT", "PAUSE", 600_000, mode))
	g.undo = append(g.undo, func() { _ = do("CLIENT", "UNPAUSE") }) // a failover may have closed the connection
}
