package sim

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel"
)

// extraSentinels starts sentinels at 10.0.subnet.1 and up. The caller stops them with killSentinels.
func (c *cluster) extraSentinels(subnet, count int, conf string) (extra []*sentinelNode) {
	for i := range count {
		s := &sentinelNode{c: c, name: fmt.Sprintf("x%d.%d", subnet, i+1), disk: sentinel.NewMemoryDisk()}
		s.currentHost.Store(c.net.Host(fmt.Sprintf("10.0.%d.%d", subnet, i+1)))
		s.path, s.log.start = filepath.Join(c.t.TempDir(), "sentinel.conf"), c.start
		c.must(os.WriteFile(s.path, []byte(conf), 0o644))
		s.start()
		extra = append(extra, s)
	}
	return extra
}

func killSentinels(some []*sentinelNode) {
	for _, s := range some {
		if s.kill(); s.c.t.Failed() {
			s.c.t.Logf("%s logged:\n%s", s.name, &s.log)
		}
	}
}

// replyText returns the reply to a command, or its error, as text.
func (c *cluster) replyText(addr, command string) string {
	var args []any
	for word := range strings.FieldsSeq(command) {
		args = append(args, word)
	}
	v, err := c.client.doWithin(c.ctx, 3*time.Second, addr, args...)
	if err != nil {
		return err.Error()
	}
	return nestedText(v)
}

// nestedText returns the text of a reply and of all its elements.
func nestedText(v resp.Value) string {
	text := v.Text()
	for _, e := range v.Array {
		text += " " + nestedText(e)
	}
	return text
}

// awaitReply repeats a command until its reply contains want.
func (c *cluster) awaitReply(limit time.Duration, addr, command, want string) {
	c.t.Helper()
	c.await(limit, fmt.Sprintf("%q from %s", want, addr), func() string {
		if got := c.replyText(addr, command); !strings.Contains(got, want) {
			return command + ": " + got
		}
		return ""
	})
}

type sentinelOutage struct {
	how         string
	quorum, out int           // out: how many of the five sentinels are partitioned
	length, lag time.Duration // lag: extra time until the path to the master heals
}

func (o sentinelOutage) inject(c *cluster, all []*sentinelNode) {
	out, rest := all[5-o.out:], all[:5-o.out]
	if len(rest) == 0 && o.how != "servers" {
		rest = all
	}
	ips := []string{"10.0.1.1", "10.0.1.2", "10.0.1.3"}
	if o.how == "with-replica" {
		ips = ips[:2]
	}
	for _, s := range rest {
		ips = append(ips, s.host().IP())
	}
	each := func(ips []string, f func(a, b string)) {
		for _, s := range out {
			for _, ip := range ips {
				f(s.host().IP(), ip)
			}
		}
	}
	switch o.how {
	case "outbound":
		each(ips, c.net.CutOneWay)
	case "inbound":
		each(ips, func(a, b string) { c.net.CutOneWay(b, a) })
	default:
		each(ips, c.net.Cut)
	}
	time.Sleep(o.length)
	if o.how == "stopped" {
		out[0].proc.pause()
		time.AfterFunc(500*time.Millisecond, out[0].proc.resume)
	}
	each(ips[1:], c.net.Heal)
	time.Sleep(o.lag)
	c.net.HealAll()
}

func TestStaleSDownDeposesNoMaster(t *testing.T) {
	const s = time.Second
	for i, o := range []sentinelOutage{
		{"both", 2, 2, 14 * s, 3 * s}, {"both", 1, 1, 3 * s / 2, 3 * s}, {"outbound", 2, 2, 4 * s, 3 * s},
		{"inbound", 1, 2, 4 * s, 3 * s}, {"with-replica", 2, 2, 4 * s, s}, {"stopped", 2, 2, 4 * s, 3 * s},
		{"both", 2, 5, 4 * s, s}, {"servers", 2, 5, 6 * s, s},
	} {
		runParallel(t, fmt.Sprint(o.how, i), func(t *testing.T) {
			withUncheckedCluster(t, uint64(i), func(c *cluster) {
				c.throttle(s)
				// The extra sentinels are configured with a replica's address, under the same master
				// name.
				extra := c.extraSentinels(4, 2, fmt.Sprintf(sentinelConf, "10.0.1.2"))
				defer killSentinels(extra)
				c.awaitReply(settleTime, extra[1].addr(), "INFO raft", "raft_voters:5")
				c.awaitReply(s, c.sentinels[0].addr(), fmt.Sprint("SENTINEL SET m quorum ", o.quorum), "OK")
				time.Sleep(s)
				o.inject(c, append(c.sentinels[:3:3], extra...))
				if time.Sleep(6 * s); c.events.count(0, "+switch-master") > 0 {
					c.t.Fatal("a healthy master was deposed")
				}
				// A real master failure must still cause a prompt failover. The "servers" outage is
				// exempt, because its aborted failover attempts delay the next one.
				if o.how != "servers" {
					c.net.Isolate("10.0.1.1")
					c.awaitEvent("failover", 3*s/2, c.events.expect("+switch-master"))
				}
			})
		})
	}
}

// A stale SDOWN report reaches the only sentinel that cannot reach the master. It must not count toward
// the quorum.
func TestDelayedReportIsNoVote(t *testing.T) {
	withCluster(t, 1, func(c *cluster) {
		c.net.Isolate("10.0.2.2")
		time.Sleep(3 * time.Second)
		c.net.HealAll()
		c.net.Cut("10.0.2.1", "10.0.1.1")
		time.Sleep(8 * time.Second)
		id := c.replyText(c.sentinels[1].addr(), "SENTINEL MYID")
		c.awaitReply(0, c.sentinels[0].addr(), "SENTINEL RAFT REPORT "+id+" m 10.0.1.1 6379 0 1", "OK")
		if time.Sleep(6 * time.Second); c.events.count(0, "+switch-master") > 0 {
			c.t.Fatal("a healthy master was deposed")
		}
		c.net.HealAll()
	})
}
