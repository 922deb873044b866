package server

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/internal/tunnel"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// A proxy sends many clients through one connection, a tunnel. Each stream in it is the connection of an
// ordinary session. The tunnel has a session too, which runs no commands: CLIENT LIST shows it, and it ends
// with CLIENT KILL or its user.

// tunnelBudget limits the input of one tunnel that its sessions have not read, in bytes.
const tunnelBudget = 256 << 20

// PROXY.TUNNEL version
//
// After the reply, the connection carries the frames of package tunnel. The permission for this command
// is the permission to state the addresses of clients.
func (s *Server) cmdProxyTunnel(ctx *command.Ctx) error {
	switch c := sessionOf(ctx); {
	case string(ctx.Args[1]) != tunnel.Version && string(ctx.Args[1]) != tunnel.VersionWithNames:
		return resp.Errorf("ERR unsupported tunnel version: this server supports version %s and %s", tunnel.Version, tunnel.VersionWithNames)
	case c.conn == nil || c.class != classNormal || c.isTunneled() || c.proxiedRemote || c.resumable != nil:
		return resp.Errorf("ERR only a direct client connection can become a tunnel")
	case c.reserved:
		return frontend.ErrTooMany
	default:
		c.wantsNames = string(ctx.Args[1]) == tunnel.VersionWithNames
		c.closeAfter(disconnect.Tunnel)
		ctx.Out.Status("OK")
		return nil
	}
}

// becomeTunnel ends c, whose replies have been sent, and passes its connection to a new session.
func (c *session) becomeTunnel() {
	s, conn := c.srv, c.conn
	c.conn = nil
	c.close(disconnect.Tunnel)
	t := s.newSession()
	mux := s.loop.Poller.Multiplex(conn, c, t, tunnel.Server, tunnelBudget)
	if t.conn = mux; c.wantsNames {
		mux.CarryNames()
	}
	t.user, t.authenticated, t.lastCmd, t.attrs.Name = c.user, true, c.lastCmd, "vedette-tunnel"
	s.addSession(t)
	s.proxies.TunnelOpened()
}

func (c *session) isTunnel() bool {
	_, ok := c.conn.(*netpoll.Tunnel)
	return ok
}

// isTunneled reports whether c's connection is a stream.
func (c *session) isTunneled() bool {
	_, ok := c.conn.(*netpoll.Stream)
	return ok
}

// serveTunnel creates sessions for the new streams of the tunnel c, or closes c if it has failed.
func (s *Server) serveTunnel(c *session) {
	t := c.conn.(*netpoll.Tunnel)
	for stream := t.Accept(); stream != nil; stream = t.Accept() {
		c.lastActive = s.loop.TurnWall
		s.connectStream(c, stream)
	}
	if violation, ok := errors.AsType[tunnel.ProtocolError](t.Err()); ok {
		s.log.Warn().Str("proxy", c.Addr()).Str("cause", string(violation)).Msg("Closing a tunnel after a protocol error; its clients will resume")
		c.close(disconnect.ProtocolError)
	} else if t.Err() != nil {
		c.close(disconnect.PeerHangup)
	}
}

// connectStream is like connect, for a stream of the tunnel t.
func (s *Server) connectStream(t *session, stream *netpoll.Stream) {
	reserved, err := s.admitConn(stream.RemoteAddr(), isLoopback(stream.RemoteAddr()))
	if err != nil {
		s.signals.ConnectionFrom(stream.RemoteAddr(), "", err)
		_, _ = stream.Write([]byte("-" + err.Error() + "\r\n")) // the proxy sees the close in any case
		stream.Close()
		return
	}
	c := s.newSession()
	stream.SetOwner(c)
	s.start(c, stream, reserved, tlsconfig.ClientNames(stream.Names()), t)
}

// appendTunnelInfo appends the fields of the tunnels to INFO replication.
func (s *Server) appendTunnelInfo(b []byte) []byte {
	tunnels, streams, bytes := s.loop.Poller.TunnelStats()
	if tunnels == 0 {
		return b
	}
	return info.Append(b, "proxy_tunnels", tunnels, "proxy_tunnel_streams", streams, "proxy_tunnel_bytes", bytes)
}
