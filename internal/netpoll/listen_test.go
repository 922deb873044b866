package netpoll

import (
	"net"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// flakyListener returns each of errs from Accept before accepting normally.
type flakyListener struct {
	net.Listener
	errs []syscall.Errno
}

func (f *flakyListener) Accept() (net.Conn, error) {
	if len(f.errs) > 0 {
		err := f.errs[0]
		f.errs = f.errs[1:]
		return nil, &net.OpError{Op: "accept", Err: err}
	}
	return f.Listener.Accept()
}

// Serve keeps accepting after any error. The accept(2) man page says to retry on network errors.
func TestAcceptRetriesAfterErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		ln, err := network.Host("10.0.0.1").Listen("10.0.0.1:6379")
		if err != nil {
			t.Fatal(err)
		}
		f := &flakyListener{ln, []syscall.Errno{syscall.ENETDOWN, syscall.EPROTO, syscall.EHOSTUNREACH, syscall.ENOMEM,
			syscall.EPERM, syscall.EMFILE, syscall.ETIMEDOUT}}
		accepted, reported := make(chan net.Conn, 1), 0
		done := make(chan struct{})
		go func() {
			defer close(done)
			Serve(f, func(c net.Conn) { accepted <- c }, func(error) { reported++ })
		}()
		c, err := network.Host("10.0.0.2").Dial(t.Context(), "tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		(<-accepted).Close()
		c.Close()
		ln.Close()
		<-done
		if reported != 1 {
			t.Errorf("%d errors reported within a second, want 1", reported)
		}
	})
}
