package sim

import (
	"testing"
	"time"
)

// After a firewall has forgotten connections, the proxy's clients pause for less than a second, each write
// is executed once, and no replica needs a full sync.
func TestForgottenConnections(t *testing.T) {
	for name, pairs := range map[string][][2]string{
		"proxy":    {{"c", "n1"}, {"c", "s1"}, {"c", "s2"}, {"c", "s3"}},
		"replicas": {{"n1", "n2"}, {"n1", "n3"}},
		"both":     {{"c", "n1"}, {"n1", "n2"}, {"n1", "n3"}},
	} {
		t.Run(name, func(t *testing.T) {
			withProxy(t, 1, true, func(c *cluster, _ *proxyNode) {
				active, idle := newApplication(c, "a"), newApplication(c, "b")
				c.inject("delay n1 c 5ms")
				for range 3 {
					active.send("GIPT")
					time.Sleep(time.Millisecond) // executed, and the replies are on their way
					for _, pair := range pairs {
						c.net.Forget(c.host(pair[0]).IP(), c.host(pair[1]).IP())
					}
					began := time.Now()
					for _, a := range []*application{active, idle} {
						a.send("IS")
						c.must(a.receive(true))
					}
					if pause := time.Since(began); pause >= time.Second {
						t.Errorf("paused for %v", pause)
					}
					time.Sleep(2030 * time.Millisecond)
				}
				c.client.drop(c.currentMaster())
				active.checkData(true)
				idle.checkData(true)
			})
		})
	}
}

// The firewall has also forgotten the unused tunnels to the replicas.
func TestFailoverAfterForgottenConnections(t *testing.T) {
	withProxy(t, 1, true, func(c *cluster, _ *proxyNode) {
		a := newApplication(c, "a")
		time.Sleep(2 * time.Second)
		for _, n := range c.nodes {
			c.net.Forget(clientIP, n.host.IP())
		}
		time.Sleep(time.Second)
		c.command(c.sentinels[0].addr(), "SENTINEL", "FAILOVER", "m")
		c.await(settleTime, "switch", c.switchedFrom(c.nodes[0].addr(), c.sentinels...))
		began := time.Now()
		a.send("I")
		c.must(a.receive(true))
		if pause := time.Since(began); pause >= 300*time.Millisecond {
			t.Errorf("paused for %v", pause)
		}
	})
}

// Neither a busy master nor a distant one makes the proxy reconnect.
func TestProxyKeepsSlowConnections(t *testing.T) {
	withProxy(t, 1, true, func(c *cluster, p *proxyNode) {
		a := newApplication(c, "a")
		attaches := p.attaches.Load()
		c.inject("delay n1 c 100ms")
		c.inject("delay c n1 100ms")
		for range 5 {
			gate := &c.nodes[0].proc.gate
			gate.shut()
			a.send("IL")
			time.Sleep(700 * time.Millisecond)
			gate.open()
			c.must(a.receive(true))
		}
		if n := p.attaches.Load() - attaches; n > 0 {
			t.Errorf("%d reconnects", n)
		}
	})
}

// After a failover, a client with a request does not wait for the connections of idle ones.
func TestProxyReconnectsActiveClientsFirst(t *testing.T) {
	withProxy(t, 1, true, func(c *cluster, p *proxyNode) {
		var last *application
		for range 200 {
			last = newApplication(c, "a")
		}
		c.inject("delay c n2 5ms")
		c.inject("delay c n3 5ms")
		c.inject("pause n1")
		defer c.inject("resume n1")
		attaches := p.attaches.Load()
		last.send("I")
		c.must(last.receive(true))
		if n := p.attaches.Load() - attaches; n > 50 {
			t.Errorf("%d sessions reconnected before the reply", n)
		}
		time.Sleep(2 * time.Second)
		if n := p.attaches.Load() - attaches; n < 200 {
			t.Errorf("only %d sessions have reconnected", n)
		}
	})
}
