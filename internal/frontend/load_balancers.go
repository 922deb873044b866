package frontend

import (
	"context"
	"errors"
	"net"
	"syscall"

	"github.com/vedette-ha/vedette/internal/proxyproto"
	"github.com/vedette-ha/vedette/internal/resp"
)

var errProxyHeader = resp.NewError("ERR connections from this address must begin with a PROXY protocol header")

// handleForwarded handles a connection from a load balancer. Its header precedes any TLS handshake, and
// waiting for it counts as one.
func (l *Listeners) handleForwarded(ctx context.Context, port int, nc net.Conn) {
	stop, end := context.AfterFunc(ctx, func() { nc.Close() }), l.handshakes.Track(nc)
	client, err := proxyproto.Accept(nc)
	switch end(); {
	case !stop(): // ctx was canceled and nc is closed
	case err == nil:
		l.handleConn(ctx, port, client)
	case errors.Is(err, proxyproto.ErrUnused) || errors.Is(err, syscall.ECONNRESET): // a TCP health check, or an idle client
		nc.Close()
	default:
		log := l.log.Sample(l.headerFailures)
		log.Warn().Str("peer", nc.RemoteAddr().String()).Str("why", err.Error()).Msg("Error accepting a connection from a load balancer: no valid PROXY protocol header")
		Refuse(nc, errProxyHeader)
	}
}
