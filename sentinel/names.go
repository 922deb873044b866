package sentinel

import (
	"cmp"
	"net"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resolver"
	"github.com/vedette-ha/vedette/sentinel/link"
)

// This file handles host names. It prepares the sentinel and its data servers for a failover during a DNS outage.

// localIPForOthers returns this sentinel's address on l, or "" if it is unknown. A link to this host's own name
// may use loopback, and then yields the host's network address.
func (lp *loop) localIPForOthers(l *link.Link) string {
	host, _, _ := net.SplitHostPort(l.Address())
	return lp.m.ForOtherHosts(failover.Addr{Host: host}, l.LocalIP()) // without a port, since it serves all sets
}

// expect tells the sentinel's resolver how to recognize the node.
func (n *nodeLinks) expect(s *Sentinel) {
	node := n.command.Node
	login := func(pin resolver.Pin) client.Options {
		c := n.settings.acceptedOr(s.credentialsFor(node, n.settings.get().Greeting))
		o := client.Options{Dial: pin(s.opts.Dial), Username: c.user, Password: c.pass}
		if node.IsSentinel() {
			o.Dial = s.quorum.Dialer(o.Dial)
		}
		return o
	}
	s.resolver.Expect(resolver.Member{Addr: n.command.Address(), ID: cmp.Or(node.Sentinel, n.parsedInfo.RunID), Sentinel: node.IsSentinel(), Login: login})
}

// announceMembers tells the servers of a replica set which host names REPLICAOF may give them. If only is
// set, it tells just that server.
func announceMembers(lp *loop, set string, only *nodeLinks) {
	m := lp.m.Agreed().Master(set)
	if m == nil || !lp.s.settings().AnnounceHostnames {
		return
	}
	var named []resolver.Member
	var recipients []*nodeLinks
	for _, node := range lp.nodesOf(m) {
		n := lp.links[node]
		if n == nil {
			continue
		}
		if resolver.IsName(node.Addr.Host) {
			ip := lp.m.ForOtherHosts(node.Addr, lp.s.resolver.Last(node.Addr.Host))
			named = append(named, resolver.Member{Addr: node.Addr.String(), ID: n.parsedInfo.RunID, IP: ip})
		}
		if n.parsedInfo.Vedette && n.responsive && (only == nil || n == only) {
			recipients = append(recipients, n)
		}
	}
	if len(named) == 0 {
		return
	}
	for _, n := range recipients {
		n.command.Send(nil, []any{m.Settings.Command("PING"), resolver.Announcement(named)})
	}
}
