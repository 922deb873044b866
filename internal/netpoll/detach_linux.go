package netpoll

import (
	"net"
	"os"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/rawsock"
)

func (s *socket) detach() func() (net.Conn, error) {
	s.native.unregister()
	s.closed, s.pool.sockets[s.fd] = true, nil
	return s.native.(detacher).detach()
}

func (c *fdConn) detach() func() (net.Conn, error) {
	f := os.NewFile(uintptr(c.fd), "")
	c.fd = -1
	return func() (net.Conn, error) {
		defer f.Close()
		nc, err := net.FileConn(f)
		return rawsock.Wrap(nc), err
	}
}

func (c *tlsConn) detach() func() (net.Conn, error) {
	open, secured, unsent := c.fdConn.detach(), c.tls, c.out
	return func() (net.Conn, error) {
		nc, err := open()
		if err != nil {
			return nil, err
		}
		w := secured.NetConn().(*TLSTransport)
		w.Conn, w.loop = nc, nil
		_ = nc.SetWriteDeadline(time.Now().Add(closeLinger))
		_, _ = nc.Write(unsent) // the next write reports a broken connection
		_ = nc.SetWriteDeadline(time.Time{})
		return secured, nil
	}
}
