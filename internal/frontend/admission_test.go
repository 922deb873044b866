package frontend

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// starved is a connection of a process that gets the processor late.
type starved struct{ net.Conn }

func (c starved) Write(b []byte) (int, error) {
	time.Sleep(2 * time.Second)
	return c.Conn.Write(b)
}

// A server that refuses clients is often a busy one. They hear the reason all the same.
func TestRefusalOnABusyMachine(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		Refuse(starved{ours}, ErrTooMany)
		if heard, err := io.ReadAll(theirs); string(heard) != "-ERR max number of clients reached\r\n" {
			t.Errorf("the client hears %q, %v", heard, err)
		}
	})
}

func TestRefusalThatIsNotRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ours, theirs := net.Pipe()
		Refuse(ours, ErrTooMany)
		time.Sleep(time.Minute)
		if heard, err := io.ReadAll(theirs); len(heard) > 0 || err != nil {
			t.Errorf("the connection is still open after a minute: %q, %v", heard, err)
		}
	})
}
