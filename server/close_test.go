package server

import "testing"

// INFO counts each disconnection once, under its reason.
func TestDisconnectionsAreCounted(t *testing.T) {
	withVirtualServer(t, defaultConfig, func(t *testing.T, v *virtualServer) {
		w := v.newClient()
		w.do("CONFIG RESETSTAT")
		killed, quit, malformed := v.newClient(), v.newClient(), v.newClient()
		killed.do("CLIENT SETNAME killed")
		w.do("CLIENT KILL ADDR %s", killed.conn.LocalAddr())
		killed.expectClosed()
		quit.send("QUIT\r\n")
		quit.expect("+OK\r\n")
		quit.expectClosed()
		malformed.send("*x\r\n")
		malformed.expect("-ERR Protocol error: invalid multibulk length\r\n")
		malformed.expectClosed()
		if got, want := w.info("client_disconnections"), "quit=1,killed=1,protocol_error=1"; got != want {
			t.Errorf("client_disconnections is %q, want %q", got, want)
		}
	})
}
