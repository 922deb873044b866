package runner

import (
	"context"
	"errors"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/drill/probe"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/shards"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/drill"
)

// NoProxy as [Options.Proxy] makes a drill ignore the registered proxies.
const NoProxy = "none"

const (
	maxProxyCandidates = 8 // proxies to try; each unreachable one delays the preflight by a timeout
	// proxyTimeoutMargin plus the maximum allowed outage is the request timeout of writers behind the
	// proxy, so that they keep waiting through a slow failover.
	proxyTimeoutMargin = time.Minute
)

// chooseProxy returns the operator's proxy, or else the first trusted one that works.
func (s *Session) chooseProxy(ctx context.Context, m *admin.Master) (c drill.ProxyChoice) {
	if s.o.Proxy == NoProxy {
		return c
	}
	s.toProxy = s.o.Access
	if s.o.Proxy != "" {
		_, err := s.d.Data(ctx, s.o.Proxy, "PING")
		s.toProxy, _ = s.toProxy.ForLocalProxy(s.o.Proxy, err)
		return drill.ProxyChoice{Addr: s.o.Proxy, Explicit: true, Err: s.tryProxy(ctx, s.o.Proxy, m.Addr)}
	}
	proxies := s.d.Proxies(ctx, s.name)
	c.Untrusted = proxies.Untrusted
	for _, addr := range proxies.Trusted[:min(len(proxies.Trusted), maxProxyCandidates)] {
		if c.Addr, c.Err = addr, s.tryProxy(ctx, addr, m.Addr); c.Usable() {
			break
		}
	}
	return c
}

// tryProxy checks that writes to addr reach the master: it creates a key on the master, and deletes it
// through the proxy. A server of another deployment is left unchanged.
func (s *Session) tryProxy(ctx context.Context, addr, master string) error {
	if addr == master {
		return errors.New("that is the master's address")
	}
	key := s.trialKey() // if the DEL below fails, Session.facts deletes the key
	if _, err := s.d.Data(ctx, master, "SET", key, "1", "EX", 60); err != nil {
		return errors.New("the test write to the master failed")
	}
	proxy := admin.Open(s.toProxy)
	defer proxy.Close()
	v, err := proxy.Data(ctx, addr, "DEL", key)
	switch to, kind := shards.Redirection(addr, v); {
	case kind != "MOVED":
	case nodeID(ctx, proxy, to) == nodeID(ctx, s.d, master):
		return errors.New("that is a node of the cluster")
	default: // the proxy's port for the shard
		v, err = proxy.Data(ctx, to, "DEL", key)
	}
	if err != nil {
		return errors.New(client.Reason(err))
	}
	if n, _ := v.Int64(); n != 1 {
		return errors.New("it does not forward to " + master)
	}
	return nil
}

// nodeID returns the ID of a cluster node, or the error. A proxy has other IDs than the nodes behind it.
func nodeID(ctx context.Context, d *admin.Deployment, addr string) string {
	v, err := d.Data(ctx, addr, "CLUSTER", "MYID")
	if err != nil {
		return addr + ": " + err.Error()
	}
	return v.Text()
}

// newProxyProbe returns a traffic generator that writes through the proxy, or nil if there is no proxy.
func (s *Session) newProxyProbe() *probe.Probe {
	if !s.proxy.Usable() {
		return nil
	}
	var outage drill.Millis
	for _, sc := range s.scenarios {
		outage = max(outage, s.objectives(sc).MaxOutage)
	}
	return probe.New(probe.Config{FixedAddr: s.proxy.Addr, Plain: true, DetectDuplicates: true, Node: s.toProxy.Node, Writers: s.o.Writers,
		Every: s.o.Every, Timeout: time.Duration(outage) + proxyTimeoutMargin, Prefix: s.prefix + "proxy:", Slots: s.slots, TTL: probeKeyTTL})
}

func clientStats(rec *probe.Record, w drill.Writes, zero, ended time.Time) drill.ClientStats {
	pause, _ := rec.Outage(zero, ended)
	return drill.ClientStats{Errors: rec.Failed(), Disconnects: rec.Disconnects, Duplicates: rec.Duplicates(), Pause: drill.Millis(pause), Writes: w}
}
