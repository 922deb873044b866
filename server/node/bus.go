package node

import (
	"context"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/server/cluster"
	buswire "github.com/vedette-ha/vedette/server/cluster/wire"
)

// bus is how this node reaches the others, and they reach it.
type bus struct {
	listeners *frontend.Listeners                  // nil: it is alone
	place     frontend.Place                       // of these
	given     bool                                 // they are not those of the configuration
	serving   bool                                 // the data is there
	dials     map[*cluster.Link]context.CancelFunc // that go on
	in        []byte                               // lent to a link for one read
	toWrite   []*busLink                           // in this turn
	queued    int                                  // bytes, on all links together

	// The packet that was written last, and its bytes: a broadcast writes one to many links.
	packet *buswire.Packet
	bytes  []byte

	deaf   bool // to packets of the type deafTo, for tests
	deafTo int

	strangerAt time.Duration // when somebody without the secret was last reported
}

// Listen accepts other nodes: on the listeners that are given, or else where the configuration says. It is
// called before a long load of data, which a taken port would make useless. A node that is not told to
// listen stays alone.
func (n *Node) Listen(given []net.Listener) error {
	n.bus.given = given != nil
	l := frontend.NewListeners(n.log)
	l.Greet = n.host.Greet
	l.Arrive = func(nc net.Conn) {
		if !n.loop.Post(func() { n.accept(nc) }) {
			nc.Close()
		}
	}
	n.bus.place, n.bus.listeners = n.busPlace(), l
	if n.bus.given {
		l.Use(n.loop.Context(), given)
		return nil
	}
	if n.cfg.ClusterSecret == "" && !n.onlyLoopback() {
		n.log.Warn().Msgf("Whoever reaches port %d can take slots of this cluster. Set cluster-secret, if all nodes have it, or close the port to others", n.busPort())
	}
	return l.Open(n.loop.Context(), n.bus.place)
}

// busPlace is where other nodes are accepted.
func (n *Node) busPlace() frontend.Place {
	place := frontend.Place{Bind: n.cfg.Bind, Backlog: n.cfg.TCPBacklog, Kind: "cluster"}
	if n.cfg.TLS.Cluster {
		place.TLSPort = n.busPort()
	} else {
		place.Port = n.busPort()
	}
	return place
}

// moveBus follows a change of the configuration.
func (n *Node) moveBus() {
	place := n.busPlace()
	if n.bus.listeners == nil || n.bus.given || reflect.DeepEqual(place, n.bus.place) {
		return
	}
	rebind := !slices.Equal(place.Bind, n.bus.place.Bind)
	n.bus.place = place
	if err := n.bus.listeners.Move(n.loop.Context(), place, rebind); err != nil {
		n.log.Warn().Err(err).Msg("Other nodes of the cluster cannot reach this one")
	}
}

// onlyLoopback reports whether other machines cannot reach this server.
func (n *Node) onlyLoopback() bool {
	return !slices.ContainsFunc(n.cfg.Bind, func(host string) bool {
		ip := net.ParseIP(strings.TrimPrefix(host, "-"))
		return ip == nil || !ip.IsLoopback()
	})
}

// accept takes another node's connection. A node that still loads its data must not look alive, so
// it refuses all.
func (n *Node) accept(nc net.Conn) {
	if !n.bus.serving || n.Crowded() {
		nc.Close()
		return
	}
	if b := n.openLink(nc); b != nil {
		b.link = n.Accept(b, hostOf(b.conn.RemoteAddr()), hostOf(b.conn.LocalAddr()), n.now())
	}
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// openLink makes nc a link of the loop, nil if it cannot.
func (n *Node) openLink(nc net.Conn) *busLink {
	b := &busLink{node: n}
	conn, err := n.loop.Poller.Add(nc, b)
	if err != nil {
		n.log.Warn().Err(err).Msg("A connection of the cluster bus cannot be used")
		return nil
	}
	b.conn = conn
	return b
}

// dial connects to another node on a goroutine of its own.
func (n *Node) dial(a cluster.Dial) {
	ctx, cancel := context.WithTimeout(n.loop.Context(), max(time.Duration(n.cfg.ClusterNodeTimeout)*time.Millisecond, time.Second))
	n.bus.dials[a.Link] = cancel
	dial := n.host.Dialer(n.cfg.TLS.Cluster)
	n.loop.Go(func() {
		defer cancel()
		nc, err := dial(ctx, "tcp", net.JoinHostPort(a.Host, strconv.Itoa(a.Port)))
		if !n.loop.Post(func() { n.dialled(a.Link, nc, err) }) && err == nil {
			nc.Close()
		}
	})
}

func (n *Node) dialled(l *cluster.Link, nc net.Conn, err error) {
	_, wanted := n.bus.dials[l]
	delete(n.bus.dials, l)
	var b *busLink
	switch {
	case err == nil && !wanted:
		nc.Close()
		return
	case err == nil:
		b = n.openLink(nc)
	}
	if b == nil {
		n.Lost(l, n.now())
		return
	}
	b.link, l.Conn = l, b
	n.Connected(l, hostOf(b.conn.RemoteAddr()), hostOf(b.conn.LocalAddr()), n.now())
}

// hangUp ends a connection, or the try to get one.
func (n *Node) hangUp(l *cluster.Link) {
	if cancel := n.bus.dials[l]; cancel != nil {
		delete(n.bus.dials, l)
		cancel()
	}
	if b, ok := l.Conn.(*busLink); ok && !b.closed {
		b.flush() // the reason may be in it
		if !b.closed {
			b.close()
		}
	}
}

// send writes a packet to a link at the end of the turn.
func (n *Node) send(a cluster.Send) {
	if a.Packet != n.bus.packet {
		n.bus.packet, n.bus.bytes = a.Packet, a.Packet.Append(nil)
		if secret := n.cfg.ClusterSecret; secret != "" {
			buswire.Seal(n.bus.bytes, []byte(secret))
		}
	}
	t := a.Packet.Type
	a.Link.Conn.(*busLink).send(n.bus.bytes, t == buswire.Publish || t == buswire.PublishShard)
}

// flushLinks writes each link that has something to be written, once.
func (n *Node) flushLinks() {
	for i, b := range n.bus.toWrite {
		n.bus.toWrite[i] = nil
		if b.isQueued = false; !b.closed {
			b.flush()
		}
	}
	n.bus.toWrite = n.bus.toWrite[:0]
	n.bus.packet, n.bus.bytes = nil, nil
}

// warnStranger reports who does not know cluster-secret, now and then.
func (n *Node) warnStranger(b *busLink) {
	const pause = time.Minute
	if now := n.loop.Mono(); n.bus.strangerAt == 0 || now-n.bus.strangerAt > pause {
		n.bus.strangerAt = now
		n.log.Warn().Msgf("%s does not know the cluster-secret of this node, and is not let in", b.conn.RemoteAddr())
	}
}

// Close ends what the node has opened.
func (n *Node) Close() {
	if n.bus.listeners != nil {
		n.bus.listeners.Close()
	}
	n.DisconnectAll()
	for _, a := range n.Take() {
		if a, ok := a.(cluster.HangUp); ok {
			n.hangUp(a.Link)
		}
	}
	n.file.lock.Close()
}
