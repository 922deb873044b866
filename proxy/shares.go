package proxy

import (
	"cmp"
	"net/netip"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/proxy/internal/session"
)

// This file makes the limits of a port fall on the client that has used them up. Package fairshare has the rules.

// hostCounts is a [fairshare.Hosts] that is safe for concurrent use.
type hostCounts struct {
	mu    sync.Mutex // guards hosts
	hosts fairshare.Hosts
}

func (h *hostCounts) with(use func(*fairshare.Hosts)) {
	h.mu.Lock()
	defer h.mu.Unlock()
	use(&h.hosts)
}

// findSlot reports whether a new client of host is admitted. free does not count it yet. It may close another client.
func (l *eventLoop) findSlot(host netip.Addr, free int) bool {
	var refused, displaces bool
	var donor netip.Addr
	l.port.hosts.with(func(h *fairshare.Hosts) {
		refused = h.Exceeds(host, free)
		if free <= 0 {
			donor, displaces = h.Donor(host)
		}
	})
	return !refused && (free > 0 || (displaces && l.displace(donor)))
}

// displace closes the client of host that has been idle longest, and reports whether this event loop had one.
func (l *eventLoop) displace(host netip.Addr) bool {
	var victim *conn
	for c := range l.conns.All() {
		if c.host != host {
			continue
		}
		if victim == nil || cmp.Or(bit.Of(victim.session.Dormant())-bit.Of(c.session.Dormant()), cmp.Compare(c.updatedAt, victim.updatedAt)) < 0 {
			victim = c
		}
	}
	if victim != nil {
		l.abort(victim, session.ClientLimit)
	}
	return victim != nil
}

// abort closes c without sending its output.
func (l *eventLoop) abort(c *conn, reason session.Reason) {
	c.session.Close(reason)
	c.client.close()
	l.update(c)
}

// rank returns the connections with a positive amount, in the order in which they bear a limit.
func (l *eventLoop) rank(amount func(*conn) int) (all []fairshare.Usage[*conn]) {
	for c := range l.conns.All() {
		if n := amount(c); n > 0 {
			user, name := c.session.Login()
			all = append(all, fairshare.Usage[*conn]{Conn: c, Client: fairshare.Client{Host: c.host, User: user, Name: name}, Amount: int64(n)})
		}
	}
	fairshare.Rank(all)
	return all
}

func (l *eventLoop) rankByMemory() []fairshare.Usage[*conn] {
	return l.rank(func(c *conn) int { return c.buffered })
}

func exampleOf(u fairshare.Usage[*conn]) info.Example {
	return info.Example{Client: u.Conn.clientAddr, User: u.User, ClientName: u.Name}
}

// reportMemory names the first of the ranked clients.
func (l *eventLoop) reportMemory(ranked []fairshare.Usage[*conn]) {
	if len(ranked) > 0 {
		connections, size := fairshare.TotalOf(ranked, ranked[0].Host)
		signals.Of(&l.opts.Log).ClientMemory(exampleOf(ranked[0]), connections, size, int64(l.maxMemory))
	}
}

// reportShares names the clients that are using up a limit, once a second.
func (l *eventLoop) reportShares() {
	if l.now()/time.Second == l.sweptAt/time.Second {
		return
	}
	if l.shared.LowOnMemory {
		l.reportMemory(l.rankByMemory())
	}
	var host netip.Addr
	var connections int
	var found bool
	l.port.hosts.with(func(h *fairshare.Hosts) {
		host, connections, found = h.Culprit(l.opts.MaxClients, l.opts.MaxClients-int(l.port.clients.Load()))
	})
	if !found {
		return
	}
	if ranked := l.rank(func(c *conn) int { return bit.Of(c.host == host) }); len(ranked) > 0 {
		signals.Of(&l.opts.Log).ClientConnections(exampleOf(ranked[0]), connections, l.opts.MaxClients)
	}
}
