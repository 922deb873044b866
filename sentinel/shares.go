package sentinel

import (
	"net/netip"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
)

// This file keeps a host that leaks connections from locking the others out. Below maxclients, it does nothing.

// findSlot reports whether a new connection of host gets a regular slot. It may close other sessions. at is the
// process uptime. cs.mu must be held.
func (cs *clients) findSlot(host netip.Addr, at time.Duration) bool {
	if cs.regular() >= cs.max && cs.unauthenticated.Len() < max(cs.max/10, frontend.ReserveSize) {
		if donor, ok := cs.hosts.Donor(host); ok {
			cs.displace(donor)
		} else if next, ok := cs.unauthenticated.Oldest(); ok {
			if donor, ok := cs.hosts.Donor(next.host); ok && donor == host {
				return false // it would evict a client of a lighter host, which is about to authenticate
			}
		}
	}
	return cs.unauthenticated.MakeRoom(cs.regular, cs.max, at, cs.evict)
}

// displace closes the application's connection from host that has been idle longest. cs.mu must be held.
func (cs *clients) displace(host netip.Addr) {
	var victim *session
	var oldest time.Time
	for _, c := range cs.byID {
		if _, reserved := cs.reserve.Standing(c); c.host != host || reserved {
			continue
		}
		active, isApplication := c.activity()
		if isApplication && (victim == nil || active.Before(oldest) || (active.Equal(oldest) && c.id < victim.id)) {
			victim, oldest = c, active
		}
	}
	if victim != nil {
		cs.evict(victim)
	}
}

// activity returns the time of c's last command, and whether it may be an application's connection.
func (c *session) activity() (last time.Time, isApplication bool) {
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	_, embedded := c.conn.(embeddedConn)
	hijacked := c.stats.last == "sentinel|raft" || c.stats.last == "sentinel|relay"
	privileged := c.stats.user != nil && frontend.RoleSentinel.StandingOf(c.stats.user) > frontend.Unidentified
	return c.stats.active, !embedded && !hijacked && !privileged && !frontend.IsSentinelName(c.stats.attrs.Name)
}
