//go:build !race

package netpoll

import (
	"net"
	"testing"
)

// The transport of a TLS connection uses raw system calls, and socket options still reach its socket.
func TestTLSTransportUsesRawCalls(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer ln.Close()
	nc, err := net.Dial("tcp", ln.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	w, _ := NewHandshakeLimiter().Handshake(nc, func(w net.Conn) (net.Conn, error) { return w, nil })
	if under := w.(*TLSTransport).Conn; under == nc || tcpOf(w) != nc {
		t.Errorf("the transport uses a %T, with the socket %v", under, tcpOf(w))
	}
}
