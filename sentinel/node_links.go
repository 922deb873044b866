package sentinel

import (
	"context"
	"net"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/sentinel/internal/healthcheck"
	"github.com/vedette-ha/vedette/sentinel/link"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// nodeLinks holds the connections to one node and the state observed over them. It is owned by the
// event loop.
type nodeLinks struct {
	command     *link.Link
	pubsub      *link.Link    // nil for a sentinel
	heartbeats  *subscription // nil unless fast-detection applies
	settings    *linkSettings
	stop        context.CancelFunc
	connections uint64 // Up reports of the command link so far
	released    bool   // the node was notified that it is no longer monitored
	responsive  bool   // the last PING had a valid reply and the link has been up since

	proof     string // a peer's cluster-secret authentication state; see [quorum.PeerInfo]
	certError string // last logged TLS certificate error

	info       string    // the last INFO, for INFO-CACHE
	infoAt     time.Time // when info was received
	parsedInfo info.Server
	lastError  string // last error reply or disconnect reason, if any
	infoError  string // error reply to the last INFO, if any
	// tlsMismatch is the connection error if only one side used TLS.
	tlsMismatch string
	service     healthcheck.Node
	history     diagnosis.TrendTracker
	// offsets samples a master's replication offset over time, to measure replication lag.
	offsets       overview.Offsets
	sampledID     string // replication ID and offset of the last sample
	sampledOffset int64
}

// linkSettings holds a node's connection settings from the state machine. It is safe for concurrent
// use.
type linkSettings struct {
	mu sync.Mutex // guards what follows
	failover.Connect
	accepted credentials // the credentials the node last accepted
}

func (s *linkSettings) get() failover.Connect {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Connect
}

// replace stores c and returns the previous settings.
func (s *linkSettings) replace(c failover.Connect) failover.Connect {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.Connect
	s.Connect = c
	return old
}

// connect opens the links to a node, or reconfigures the existing ones.
func (lp *loop) connect(a failover.Connect) {
	if n := lp.links[a.Node]; n != nil {
		old := n.settings.replace(a)
		for _, l := range n.all() {
			l.MoveTo(a.Addr.String())
			if old.Greeting != a.Greeting {
				l.Reset()
			}
		}
		n.expect(lp.s)
		lp.syncHeartbeats(n)
		return
	}
	set := &linkSettings{Connect: a}
	ctx, stop := context.WithCancel(lp.ctx)
	n := &nodeLinks{settings: set, stop: stop}
	env := link.Env{
		Dial:   lp.s.dialNode,
		Greet:  func(l *link.Link) []link.Opening { return lp.s.handshake(l, set) },
		Listen: func() string { return set.get().Subscribe },
		Quiet:  func() time.Duration { return link.QuietPeriods * max(link.HelloPeriod, lp.s.timers().PublishPeriod) },
		Retry:  func(*link.Link) time.Duration { return set.get().Every },
		Turns:  lp.s.opening,
		Echo:   lp.s.helloDedup.Is,
		Report: lp.s.enqueueReport,
	}
	if a.Node.IsSentinel() {
		env.Dial, env.Report = lp.s.quorum.Dialer(env.Dial), lp.s.enqueuePeerReport
	} else {
		env.Outages = &lp.outages
	}
	n.command = link.New(a.Node, link.Command, a.Addr.String(), env)
	if !a.Node.IsSentinel() {
		n.pubsub = link.New(a.Node, link.PubSub, a.Addr.String(), env)
		n.pubsub.Follow(n.command)
	}
	lp.links[a.Node] = n
	n.expect(lp.s)
	if a.Node.IsSentinel() {
		lp.sentinels[a.Node.Sentinel] = n
	} else {
		lp.startChecks(n)
	}
	for _, l := range n.all() {
		lp.s.wg.Go(func() { l.Run(ctx) })
	}
}

func (n *nodeLinks) all() []*link.Link {
	if n.pubsub == nil {
		return []*link.Link{n.command}
	}
	return []*link.Link{n.command, n.pubsub}
}

// yieldToFailover delays the redials of a replica that a no-loss failover disconnects. Clients wait until it has
// connected to the new master.
func (n *nodeLinks) yieldToFailover(m *failover.Master) {
	selected := m.Claim != nil && m.Claim.Step != failover.StepClaimed && m.NoLossActive()
	for _, l := range n.all() {
		l.SetYielding(selected && l.Node.Addr != m.Claim.Target)
	}
}

// releaseLinger is how long a removed node's links stay open so that the final command can be written.
const releaseLinger = 100 * time.Millisecond

// disconnect closes a node's links. Any later reports from them are ignored.
func (lp *loop) disconnect(node failover.Node) {
	n := lp.links[node]
	if n == nil {
		return
	}
	if n.released {
		time.AfterFunc(releaseLinger, n.stop)
	} else {
		n.stop()
	}
	n.unsubscribe()
	n.service.Timer.Stop()
	if lp.m.Agreed().Master(node.Master) == nil {
		delete(lp.services, node.Master)
		lp.histories.Forget(node.Master)
	}
	lp.setResponsive(node, false)
	delete(lp.links, node)
	delete(lp.sentinels, node.Sentinel)
	delete(lp.pendingPings, n.command)
}

func (lp *loop) reconnect(node failover.Node) {
	if n := lp.links[node]; n != nil {
		n.command.Reset()
	}
}

// isCurrent reports whether a link is still in use.
func (lp *loop) isCurrent(l *link.Link) bool {
	n := lp.links[l.Node]
	return n != nil && (n.command == l || n.pubsub == l)
}

// cacheInfo stores a node's raw and parsed INFO, and samples it for diagnosis and the dashboard.
func (lp *loop) cacheInfo(node failover.Node, at time.Time, text string, parsed info.Server) {
	n := lp.links[node]
	if n.parsedInfo.RunID != parsed.RunID && n.parsedInfo.RunID != "" {
		n.service.Restarted()
	}
	n.info, n.infoAt = text, at
	previous := n.parsedInfo
	n.parsedInfo = parsed
	if previous.RunID != parsed.RunID {
		n.expect(lp.s)
		announceMembers(lp, node.Master, nil)
	}
	lp.recordServerChanges(n, &previous)
	n.history.Add(at, &n.parsedInfo)
	n.sampleOffset(at, &parsed)
	lp.recordLoad(n)
}

// sampleOffset records a master's offset. Replies on different connections may arrive out of order, which
// must not look like a new replication history.
func (n *nodeLinks) sampleOffset(at time.Time, i *info.Server) {
	if i.Role != failover.RoleMaster || i.ReplID == n.sampledID && i.MasterOffset < n.sampledOffset {
		return
	}
	n.sampledID, n.sampledOffset = strings.Clone(i.ReplID), i.MasterOffset
	n.offsets.Add(at, i.MasterOffset)
}

// handshake returns the first commands for a new connection: AUTH and CLIENT SETNAME.
func (s *Sentinel) handshake(l *link.Link, set *linkSettings) []link.Opening {
	g := set.get().Greeting
	if l.Node.IsSentinel() {
		g.Auth, g.Client = "AUTH", "CLIENT"
	}
	name := s.clientName(string(l.Channel))
	return append(set.authCommands(s.credentialsFor(l.Node, g), g.Auth), link.Opening{Args: []any{g.Client, "SETNAME", name}})
}

// clientName returns the CLIENT SETNAME of a connection with the given purpose.
func (s *Sentinel) clientName(purpose string) string {
	return frontend.SentinelName + s.id[:8] + "-" + purpose
}

// resolved reports the new address of a host name.
type resolved struct{ host, ip string }

// usable reports whether a host received from the network is acceptable. Host names require
// resolve-hostnames.
func (s *Sentinel) usable(host string) bool {
	return net.ParseIP(host) != nil || s.settings().ResolveHostnames
}

// dialNode connects to a data node or a sentinel.
func (s *Sentinel) dialNode(ctx context.Context, network, addr string) (net.Conn, error) {
	return s.resolver.Dial(ctx, s.opts.Dial, network, addr)
}
