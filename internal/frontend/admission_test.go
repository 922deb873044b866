package frontend

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// slowWriteConn delays writes to simulate a CPU-starved process.
type slowWriteConn struct{ net.Conn }

func (c slowWriteConn) Write(b []byte) (int, error) {
	time.Sleep(2 * time.Second)
	return c.Conn.Write(b)
}

// A rejected client still receives the error when the server is overloaded.
func TestRefuseOnOverloadedHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		Refuse(slowWriteConn{ours}, ErrTooMany)
		if got, err := io.ReadAll(theirs); string(got) != "-ERR max number of clients reached\r\n" {
			t.Errorf("client received %q, %v", got, err)
		}
	})
}

func TestRefuseTimesOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		Refuse(ours, ErrTooMany)
		time.Sleep(time.Minute)
		if got, err := io.ReadAll(theirs); len(got) > 0 || err != nil {
			t.Errorf("the connection is still open after a minute: %q, %v", got, err)
		}
	})
}
