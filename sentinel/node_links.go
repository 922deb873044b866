package sentinel

import (
	"context"
	"net"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/sentinel/link"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// nodeLinks are the links to one node, and what was learned over them. Only the loop uses it.
type nodeLinks struct {
	command  *link.Link
	pubsub   *link.Link // nil for a sentinel
	set      *linkSettings
	stop     context.CancelFunc
	released bool // it was told that it is not monitored any more
	answers  bool // the last PING had a valid reply and the link has been up since

	proof       string // of a sentinel, see [quorum.PeerInfo]
	certificate string // the last problem with a TLS certificate that was logged

	info   string    // the last INFO, for INFO-CACHE
	infoAt time.Time // when it came
	said   info.Server
	reason string // the error that the node answered last, or ended the connection with; empty: none
	noInfo string // the error of the last INFO; empty: none
	// tlsMismatch is the error of a connection on which only one side spoke TLS; empty: none.
	tlsMismatch string
	lockedOut   string // the error that a new connection got, see [Sentinel.checkLogins]; empty: none
	past        diagnosis.TrendTracker
	// stream is how the replication stream of a master has grown, for the dashboard and metrics.
	stream overview.Offsets
}

// linkSettings are the settings of a node's links, as the machine gave them. Safe for concurrent use.
type linkSettings struct {
	mu sync.Mutex // guards what follows
	failover.Connect
	taken login // the last login that the node accepted
}

func (s *linkSettings) get() failover.Connect {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.Connect
}

// replace sets c and returns the settings before.
func (s *linkSettings) replace(c failover.Connect) failover.Connect {
	s.mu.Lock()
	defer s.mu.Unlock()
	old := s.Connect
	s.Connect = c
	return old
}

// connect opens the links of a node, or changes those it has.
func (lp *loop) connect(a failover.Connect) {
	if n := lp.links[a.Node]; n != nil {
		old := n.set.replace(a)
		for _, l := range n.all() {
			l.MoveTo(a.Addr.String())
			if old.Greeting != a.Greeting {
				n.lockedOut = ""
				l.Reset()
			}
		}
		return
	}
	set := &linkSettings{Connect: a}
	ctx, stop := context.WithCancel(lp.ctx)
	n := &nodeLinks{set: set, stop: stop}
	env := link.Env{
		Dial:   lp.s.dialNode,
		Greet:  func(l *link.Link) []link.Opening { return lp.s.greeting(l, set) },
		Listen: func() string { return set.get().Subscribe },
		Quiet:  func() time.Duration { return link.QuietPeriods * max(link.HelloPeriod, lp.s.timers().PublishPeriod) },
		Retry:  func(*link.Link) time.Duration { return set.get().Every },
		Turns:  lp.s.opening,
		Echo:   lp.s.echoes.Is,
		Report: lp.s.reported,
	}
	if a.Node.IsSentinel() {
		env.Dial = lp.s.quorum.Dialer(env.Dial)
	}
	n.command = link.New(a.Node, link.Command, a.Addr.String(), env)
	if !a.Node.IsSentinel() {
		n.pubsub = link.New(a.Node, link.PubSub, a.Addr.String(), env)
		n.pubsub.Follow(n.command)
	}
	lp.links[a.Node] = n
	if a.Node.IsSentinel() {
		lp.sentinels[a.Node.Sentinel] = n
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

// releaseLinger is how long the links of a removed node stay open for its last order to be written.
const releaseLinger = 100 * time.Millisecond

// disconnect closes the links of a node; later reports of theirs are ignored.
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
	lp.noteAnswers(node, false)
	delete(lp.links, node)
	delete(lp.sentinels, node.Sentinel)
	delete(lp.waiting, n.command)
}

func (lp *loop) reconnect(node failover.Node) {
	if n := lp.links[node]; n != nil {
		n.command.Reset()
	}
}

// current reports whether a link is still in use.
func (lp *loop) current(l *link.Link) bool {
	n := lp.links[l.Node]
	return n != nil && (n.command == l || n.pubsub == l)
}

// keepInfo stores the INFO of a node: the text, and what diagnosis and the dashboard need of it.
func (lp *loop) keepInfo(node failover.Node, at time.Time, text string, said info.Server) {
	n := lp.links[node]
	n.info, n.infoAt = text, at
	n.said = said
	n.past.Add(at, &n.said)
	if said.Role == failover.RoleMaster && lp.s.settings().HTTPPort != 0 {
		n.stream.Add(at, said.MasterOffset)
	}
}

// greeting returns the first commands of a new connection: the login, and the name of this client.
func (s *Sentinel) greeting(l *link.Link, set *linkSettings) []link.Opening {
	g := set.get().Greeting
	if l.Node.IsSentinel() {
		g.Auth, g.Client = "AUTH", "CLIENT"
	}
	name := frontend.SentinelName + s.id[:8] + "-" + string(l.Channel)
	return append(set.logins(s.loginOf(l.Node, g), g.Auth), link.Opening{Args: []any{g.Client, "SETNAME", name}})
}

// resolved reports the new address of a host name.
type resolved struct{ host, ip string }

// usable reports whether a host that others have sent may be used: an IP address or, with
// resolve-hostnames, a name.
func (s *Sentinel) usable(host string) bool {
	return net.ParseIP(host) != nil || s.settings().ResolveHostnames
}

// dialNode connects to a data node or a sentinel.
func (s *Sentinel) dialNode(ctx context.Context, network, addr string) (net.Conn, error) {
	return s.names.Dial(ctx, s.opts.Dial, network, addr)
}
