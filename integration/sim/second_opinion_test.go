package sim

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

// wantLosslessSwitch sends SENTINEL FAILOVER to the sentinel s while a client of the proxy writes, and cuts the link
// between s and the master at the given time relative to the request. Replication lags by 30 ms.
func (c *cluster) wantLosslessSwitch(s *sentinelNode, cutAt time.Duration) {
	c.injectAll("delay n1 n2 30ms; delay n1 n3 30ms")
	a, cut := newApplication(c, "a"), "cut n1 "+s.name
	if cutAt < 0 {
		c.inject(cut)
		a.longestPause(-cutAt)
	}
	switched := c.events.expect("+switch-master")
	done := make(chan struct{})
	go func() {
		defer close(done)
		a.longestPause(8 * time.Second) // it checks each reply of INCR
	}()
	c.command(s.addr(), "SENTINEL", "FAILOVER", "m")
	if cutAt >= 0 {
		time.Sleep(cutAt)
		c.inject(cut)
	}
	<-done
	c.awaitEvent("switch", time.Second, switched)
	a.checkData(true)
}

func TestPlannedFailoverWithoutALinkToTheMaster(t *testing.T) {
	for sentinel := range 2 {
		for _, cutAt := range []time.Duration{-1500 * time.Millisecond, -100 * time.Millisecond, 0, 20 * time.Millisecond} {
			t.Run(fmt.Sprint("s", sentinel+1, " ", cutAt), func(t *testing.T) {
				withProxy(t, 1, false, func(c *cluster, _ *proxyNode) { c.wantLosslessSwitch(c.sentinels[sentinel], cutAt) })
			})
		}
	}
}

func TestShardFailoverWithoutALinkToTheMaster(t *testing.T) {
	withSharded(t, 1, supervised, 1, func(s *sharded) {
		master, replica, blind := s.nodes[0], s.nodes[3], s.sentinels[0]
		s.net.Delay(master.host.IP(), replica.host.IP(), 30*time.Millisecond, 0)
		s.net.Cut(master.host.IP(), blind.host().IP())
		time.Sleep(1500 * time.Millisecond)
		acked, done := "", make(chan struct{})
		go func() {
			defer close(done)
			writer := &testClient{host: s.net.Host(observerIP)}
			defer writer.drop(master.addr())
			for end := time.Now().Add(3 * time.Second); time.Now().Before(end); time.Sleep(time.Millisecond) {
				reply, err := writer.do(context.Background(), master.addr(), "INCR", tagOf(0))
				if err != nil {
					return
				}
				acked = reply.Text()
			}
		}()
		time.Sleep(100 * time.Millisecond)
		s.command(blind.addr(), "SENTINEL", "FAILOVER", "m/1")
		<-done
		s.until("the promotion", func() bool { return s.role(replica) == "master" })
		if got := s.command(replica.addr(), "GET", tagOf(0)); got != acked {
			t.Errorf("the new master has %s of %s writes", got, acked)
		}
	})
}

// The standby site is not promoted on the word of the one sentinel that cannot reach the active site.
func TestSiteIsNotStoppedForOneSentinel(t *testing.T) {
	withDurableCluster(t, func(c *cluster) {
		s, blind := c.addWest(), c.sentinels[2]
		c.inject("cut s3 n1,n2,n3")
		time.Sleep(3 * time.Second)
		reply := c.replyText(blind.addr(), "SENTINEL FAILOVER m ZONE west ACCEPT-DATA-LOSS OLD-SITE-STOPPED")
		if !strings.Contains(reply, "does not report the master down") {
			t.Fatalf("the reply is %q", reply)
		}
		c.awaitReply(time.Second, blind.addr(), "SENTINEL FAILOVER m ZONE west", "OK")
		c.awaitWritable("new", s.west...)
	})
}
