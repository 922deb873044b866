package sentinel

import (
	"cmp"
	"context"
	"encoding/json"
	"net"
	"slices"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/internal/proxyreg"
	"github.com/vedette-ha/vedette/sentinel/internal/relay"
)

// proxies is the event loop's state of the proxies.
type proxies struct {
	*proxyreg.Registry
	feeds proxyFeeds
}

func (lp *loop) newProxyRegistry() *proxyreg.Registry {
	return proxyreg.New(proxyreg.Config{
		Connected: func(session int64) bool { _, ok := lp.s.clients.get(session); return ok },
		Monitored: func(name string) bool { return lp.m.Agreed().Master(name) != nil },
		Peer: func(id string) proxyreg.Peer {
			if n := lp.sentinels[id]; n != nil {
				return proxyreg.Peer{Addr: n.command.Address(), Known: true, Responsive: n.responsive}
			}
			return proxyreg.Peer{}
		},
		Wall: lp.s.opts.Wall,
	})
}

// SENTINEL PROXY name json
func sentinelProxy(ctx context.Context, c *session, args [][]byte) error {
	if resp.Is(args[3], "findings") {
		return replyPublicFindings(ctx, c)
	}
	h, err := proxyreg.ParseHeartbeat(args[3])
	if err != nil {
		return err
	}
	from, _, _ := net.SplitHostPort(c.s.announcedAddr())
	if ip := c.remoteIP(); ip.IsValid() && (!ip.IsLoopback() || from == "") {
		from = ip.String()
	}
	h.Host = cmp.Or(h.Host, from)
	_, embedded := c.conn.(embeddedConn)
	mayFollow := c.mayFollow()
	if h.Follows && !mayFollow {
		return errMayNotFollow
	} else if h.Follows && cmp.Or(c.flush(), c.out.reply(nil)) != nil { // the event loop writes the reply, without backpressure
		return errSessionDone
	}
	var reply proxymsg.Reply
	var refusal error
	register := func(lp *loop, m *failover.Master) {
		var order proxymsg.DrainOrder
		order, refusal = lp.proxies.Register(m.Name, &proxyreg.Registration{Heartbeat: h, Session: c.id, Embedded: embedded})
		if !h.Follows {
			reply = lp.heartbeatReply(m.Name)
		} else if refusal == nil {
			lp.follow(c, m, order.Active && h.Drain == order.ID)
		}
	}
	if err := c.s.clients.proxyTurns.take(ctx, func() error { return c.s.withMaster(ctx, string(args[2]), register) }); err != nil {
		return err
	}
	if refusal != nil || h.Follows {
		return refusal
	}
	reply.Pushes = mayFollow
	text, err := json.Marshal(reply)
	if err == nil {
		c.w.Bulk(text)
	}
	return err
}

var errMayNotFollow = resp.NewError("NOPERM This user may not run all the SENTINEL subcommands that a snapshot replaces")

// plannedEpoch returns the value of [proxymsg.DrainOrder.PlannedEpoch].
func plannedEpoch(state *failover.Agreed, name string) uint64 {
	m := state.Master(name)
	latest := m.Claim
	for i := len(state.History) - 1; i >= 0 && latest == nil; i-- {
		if r := &state.History[i]; r.Name == name && r.Epoch == m.ConfigEpoch {
			latest = &r.Attempt
		}
	}
	if latest == nil || !latest.Manual {
		return 0
	}
	return latest.Epoch
}

// SENTINEL PROXIES name
func sentinelProxies(ctx context.Context, c *session, args [][]byte) error {
	var list []topology.Proxy
	if err := c.withMaster(ctx, args[2], func(lp *loop, m *failover.Master) { list = lp.proxies.List(m.Name) }); err != nil {
		return err
	}
	c.w.Array(len(list))
	for _, p := range list {
		host, port, _ := net.SplitHostPort(p.Addr)
		f := fields{"id", p.ID, "ip", host, "port", port}
		f.num("read-port", int64(p.ReadPort))
		f.text("version", p.Version)
		f.text("master-addr", p.Master)
		f.num("connected-clients", int64(p.Clients))
		f.num("waiting-clients", int64(p.Waiting))
		f.num("local", int64(bit.Of(p.Local)))
		f.num("embedded", int64(bit.Of(p.Embedded)))
		if p.Sentinel != "" {
			f.text("sentinel", p.Sentinel)
		}
		if p.BundleSerial != 0 {
			f.num("bundle-serial", int64(p.BundleSerial))
		}
		if p.LinkFault.Cause != "" {
			f.text("link-fault", p.LinkFault.Cause)
			f.text("relay", p.LinkFault.Relay)
		}
		f.write(&c.w)
	}
	return nil
}

// TRYAGAIN tells a proxy that the refusal may end without an operator.
var (
	errRelayTarget   = resp.NewError("TRYAGAIN That address is not a responsive data server of this master")
	errRelayOwnProxy = resp.NewError("ERR This Sentinel runs the proxy, and has no other link to the data server")
)

// SENTINEL RELAY name host:port
func sentinelRelay(ctx context.Context, c *session, args [][]byte) error {
	if _, own := c.conn.(embeddedConn); own {
		return errRelayOwnProxy
	}
	var addr string
	if err := c.withMaster(ctx, args[2], func(lp *loop, m *failover.Master) { addr = lp.relayTarget(m, string(args[3])) }); err != nil {
		return err
	}
	if addr == "" {
		return errRelayTarget
	}
	if c.reserved {
		return relay.ErrTooMany
	}
	server, err := c.s.relays.Open(ctx, addr)
	if err != nil {
		return err
	}
	// The session stays registered, so CLIENT KILL and ACL DELUSER end the relay.
	c.hijack = func(conn net.Conn, first []byte) net.Conn {
		server.Serve(ctx, conn, first)
		return nil
	}
	c.w.Status("OK")
	return errSessionDone
}

// relayTarget returns the address to dial for the server of m that clients know as addr, or "". The server
// must have responded as a data server does. Otherwise SENTINEL MONITOR could open a relay to any service.
func (lp *loop) relayTarget(m *failover.Master, addr string) string {
	for _, node := range lp.nodesOf(m) {
		n := lp.links[node]
		if n != nil && n.responsive && n.parsedInfo.Known() && (addr == node.Addr.String() || addr == lp.m.Shown(node.Addr).String()) {
			return n.settings.get().Addr.String()
		}
	}
	return ""
}

// dialPlain is like dialNode, but never uses TLS.
func (s *Sentinel) dialPlain(ctx context.Context, network, addr string) (net.Conn, error) {
	if !s.opts.Config.TLSLinks {
		return s.dialNode(ctx, network, addr)
	}
	return s.resolver.Dial(ctx, (&net.Dialer{}).DialContext, network, addr)
}

// replyPublicFindings serves vedette status on an application host. It shows what the dashboard shows without a login.
func replyPublicFindings(ctx context.Context, c *session) error {
	var sets []*topology.Set
	var names []string
	if err := c.s.do(ctx, func(lp *loop) { names = slices.Clone(lp.m.Names()) }); err != nil {
		return err
	} else if len(names) == 0 { // no findings would mean healthy
		return errNoSuchMaster
	}
	w := c.s.ownFacts()
	for _, name := range names { // one at a time, so that the event loop does not stall
		if err := c.s.do(ctx, func(lp *loop) {
			if f := lp.publicFacts(w, name); f != nil {
				sets = append(sets, f)
			}
		}); err != nil {
			return err
		}
	}
	var found []diagnosis.Finding
	hosts := diagnosis.HostsOf(sets...)
	for _, f := range sets {
		found = append(found, hosts.Diagnose(f)...)
	}
	text, err := json.Marshal(diagnosis.Fold(diagnosis.Merge(found)))
	if err == nil {
		c.w.Bulk(text)
	}
	return err
}
