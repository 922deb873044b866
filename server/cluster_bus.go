package server

import (
	"context"
	"net"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/port"
	"github.com/vedette-ha/vedette/server/cluster"
	buswire "github.com/vedette-ha/vedette/server/cluster/wire"
)

// bus is how this node reaches the others, and they reach it.
type bus struct {
	listeners *port.Listeners                      // nil: it is alone
	place     port.Place                           // of these
	serving   bool                                 // the data is there
	dials     map[*cluster.Link]context.CancelFunc // that go on
	toWrite   []*busLink                           // in this turn

	// The packet that was written last, and its bytes: a broadcast writes one to many links.
	packet *buswire.Packet
	bytes  []byte

	deaf   bool // to packets of the type deafTo, for tests
	deafTo int

	strangerAt time.Duration // when somebody without the secret was last reported
}

// openBus listens for other nodes, before a long load of data that a taken port would make useless.
func (n *clusterNode) openBus() error {
	s := n.srv
	n.bus.dials = make(map[*cluster.Link]context.CancelFunc)
	if s.alone() {
		return nil
	}
	l := port.NewListeners(&s.log)
	l.Greet = s.greet
	l.Arrive = func(nc net.Conn) {
		if !s.loop.Post(func() { n.accept(nc) }) {
			nc.Close()
		}
	}
	n.bus.place, n.bus.listeners = s.busPlace(), l
	if s.givenBus != nil {
		l.Use(s.loop.Context(), s.givenBus)
		return nil
	}
	if s.cfg.ClusterSecret == "" && !s.onlyLoopback() {
		s.log.Warn().Msgf("Whoever reaches port %d can take slots of this cluster. Set cluster-secret, if all nodes have it, or close the port to others", s.busPort())
	}
	return l.Open(s.loop.Context(), n.bus.place)
}

// alone reports whether other nodes cannot reach this server, which somebody's program or test runs.
func (s *Server) alone() bool { return s.given != nil && s.givenBus == nil }

// busPlace is where other nodes are accepted.
func (s *Server) busPlace() port.Place {
	place := port.Place{Bind: s.cfg.Bind, Backlog: s.cfg.TCPBacklog, Kind: "cluster"}
	if s.cfg.TLS.Cluster {
		place.TLSPort = s.busPort()
	} else {
		place.Port = s.busPort()
	}
	return place
}

// moveBus follows a change of the configuration.
func (n *clusterNode) moveBus() {
	place := n.srv.busPlace()
	if n.bus.listeners == nil || n.srv.givenBus != nil || reflect.DeepEqual(place, n.bus.place) {
		return
	}
	rebind := !slices.Equal(place.Bind, n.bus.place.Bind)
	n.bus.place = place
	if err := n.bus.listeners.Move(n.srv.loop.Context(), place, rebind); err != nil {
		n.srv.log.Warn().Err(err).Msg("Other nodes of the cluster cannot reach this one")
	}
}

// onlyLoopback reports whether other machines cannot reach this server.
func (s *Server) onlyLoopback() bool {
	return !slices.ContainsFunc(s.cfg.Bind, func(host string) bool {
		ip := net.ParseIP(strings.TrimPrefix(host, "-"))
		return ip == nil || !ip.IsLoopback()
	})
}

// accept takes another node's connection. A node that still loads its data must not look alive, so
// it refuses all.
func (n *clusterNode) accept(nc net.Conn) {
	if !n.bus.serving || n.Crowded() {
		nc.Close()
		return
	}
	if b := n.openLink(nc); b != nil {
		b.link = n.Accept(b, hostOf(b.conn.RemoteAddr()), hostOf(b.conn.LocalAddr()), n.srv.now())
	}
}

func hostOf(addr string) string {
	host, _, _ := net.SplitHostPort(addr)
	return host
}

// openLink makes nc a link of the loop, nil if it cannot.
func (n *clusterNode) openLink(nc net.Conn) *busLink {
	b := &busLink{node: n}
	conn, err := n.srv.loop.Poller.Add(nc, b)
	if err != nil {
		n.srv.log.Warn().Err(err).Msg("A connection of the cluster bus cannot be used")
		return nil
	}
	b.conn = conn
	return b
}

// dial connects to another node on a goroutine of its own.
func (n *clusterNode) dial(a cluster.Dial) {
	s := n.srv
	ctx, cancel := context.WithTimeout(s.loop.Context(), max(time.Duration(s.cfg.ClusterNodeTimeout)*time.Millisecond, time.Second))
	n.bus.dials[a.Link] = cancel
	dial := s.dialerFor(s.cfg.TLS.Cluster, s.dialsMaster)
	s.loop.Go(func() {
		defer cancel()
		nc, err := dial(ctx, "tcp", net.JoinHostPort(a.Host, strconv.Itoa(a.Port)))
		if !s.loop.Post(func() { n.dialled(a.Link, nc, err) }) && err == nil {
			nc.Close()
		}
	})
}

func (n *clusterNode) dialled(l *cluster.Link, nc net.Conn, err error) {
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
		n.Lost(l, n.srv.now())
		return
	}
	b.link, l.Conn = l, b
	n.Connected(l, hostOf(b.conn.RemoteAddr()), hostOf(b.conn.LocalAddr()), n.srv.now())
}

// hangUp ends a connection, or the try to get one.
func (n *clusterNode) hangUp(l *cluster.Link) {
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
func (n *clusterNode) send(a cluster.Send) {
	if a.Packet != n.bus.packet {
		n.bus.packet, n.bus.bytes = a.Packet, a.Packet.Append(nil)
		if secret := n.srv.cfg.ClusterSecret; secret != "" {
			buswire.Seal(n.bus.bytes, []byte(secret))
		}
	}
	t := a.Packet.Type
	a.Link.Conn.(*busLink).send(n.bus.bytes, t == buswire.Publish || t == buswire.PublishShard)
}

// flushLinks writes each link that has something to be written, once.
func (n *clusterNode) flushLinks() {
	for i, b := range n.bus.toWrite {
		n.bus.toWrite[i] = nil
		if b.isQueued = false; !b.closed {
			b.flush()
		}
	}
	n.bus.toWrite = n.bus.toWrite[:0]
	n.bus.packet, n.bus.bytes = nil, nil
}

// clusterTurn ends a turn of the loop.
func (s *Server) clusterTurn() {
	if s.cluster != nil {
		s.cluster.step()
		s.cluster.flushLinks()
	}
}

// warnStranger reports who does not know cluster-secret, now and then.
func (n *clusterNode) warnStranger(b *busLink) {
	const pause = time.Minute
	if now := n.srv.loop.Mono(); n.bus.strangerAt == 0 || now-n.bus.strangerAt > pause {
		n.bus.strangerAt = now
		n.srv.log.Warn().Msgf("%s does not know the cluster-secret of this node, and is not let in", b.conn.RemoteAddr())
	}
}

// close ends what the cluster has opened.
func (n *clusterNode) close() {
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
