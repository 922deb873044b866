package server

import (
	"cmp"
	"net/netip"

	"github.com/vedette-ha/vedette/internal/fairshare"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// This file shares maxclients among the hosts of the clients (fair-client-limits). A connection that is refused
// enters the reserve, so sentinels, replicas and the administrator can connect from any host.

// countConnection is called when c gets a regular slot.
func (c *session) countConnection() {
	c.share.counted = true
	c.srv.sessions.Hosts.Add(c.share.host)
}

// attributeTo counts c toward the host of a proxy's client. Without a tunnel, the server learns that only from
// PROXY.ATTACH, after it has admitted the connection.
func (c *session) attributeTo(host netip.Addr) {
	if host.IsLoopback() || c.isTunneled() { // a client on the proxy's own host, or one that is already known
		return
	}
	if c.share.counted {
		c.srv.sessions.Hosts.Remove(c.share.host)
		c.srv.sessions.Hosts.Add(host)
	}
	c.share.host = host
}

// asCulprit is like example, but has the host that c counts toward.
func (c *session) asCulprit() info.Example {
	e := c.example()
	if c.share.host != fairshare.HostOf(e.Client) {
		e.Client = netip.AddrPortFrom(c.share.host, 0).String()
	}
	return e
}

func (s *Server) freeSlots() int { return s.cfg.MaxClients - s.regularSessions() }

// exceedsShare reports whether host must leave the remaining slots to other hosts.
func (s *Server) exceedsShare(host netip.Addr) bool {
	return s.cfg.FairClientLimits && s.sessions.Hosts.Exceeds(host, s.freeSlots())
}

// findSlot reports whether a new connection of host gets a regular slot. It may close other sessions. denied
// means that protected mode will refuse it in any case.
func (s *Server) findSlot(host netip.Addr, denied bool) bool {
	if !s.cfg.FairClientLimits || denied {
		return s.canAcceptClient()
	}
	if s.exceedsShare(host) {
		s.closeUnused(host)
	}
	if s.exceedsShare(host) {
		return false
	}
	// Connections that never authenticate must not displace more than a few that have.
	fewUnauthenticated := s.unauthenticated.Len() < max(s.cfg.MaxClients/10, frontend.ReserveSize)
	if s.freeSlots() <= 0 && fewUnauthenticated {
		s.displaceFor(host)
	}
	return s.canAcceptClient()
}

// closeUnused closes the sessions that would otherwise be closed only at maxclients, which host cannot reach.
func (s *Server) closeUnused(host netip.Addr) {
	for c := range s.halfClosed.All() {
		if c.share.host == host {
			c.close(disconnect.PeerHangup)
			return
		}
	}
	s.unauthenticated.Trim(s.cfg.MaxClients, s.loop.TurnMono, (*session).evictUnauthenticated)
}

// displaceFor closes the connection that has been idle longest on a host with far more of them than newcomer.
func (s *Server) displaceFor(newcomer netip.Addr) {
	donor, ok := s.sessions.Hosts.Donor(newcomer)
	if !ok {
		return
	}
	var victim *session
	for _, c := range s.sessions.All() {
		if !c.share.counted || c.share.host != donor || !c.bearsLimits() || c == s.scripts.run.client {
			continue
		}
		if victim == nil || cmp.Or(bit.Of(c.expectsOutput())-bit.Of(victim.expectsOutput()), cmp.Compare(c.lastActive, victim.lastActive)) < 0 {
			victim = c
		}
	}
	if victim != nil {
		victim.close(disconnect.MaxClients)
	}
}

// expectsOutput reports whether c may be in use although it is silent.
func (c *session) expectsOutput() bool {
	return c.isBlocked() || c.class == classPubSub || c.monitor || c.pendingBytes() > 0
}

// reportConnections names the client of a host that has used up its share.
func (s *Server) reportConnections() {
	host, connections, ok := s.sessions.Hosts.Culprit(s.cfg.MaxClients, s.freeSlots())
	if !ok || !s.cfg.FairClientLimits {
		return
	}
	var all []fairshare.Usage[*session]
	for _, c := range s.sessions.All() {
		if c.share.counted && c.share.host == host {
			all = append(all, c.usage(1))
		}
	}
	fairshare.Rank(all)
	s.signals.ClientConnections(all[0].Conn.asCulprit(), connections, s.cfg.MaxClients)
}
