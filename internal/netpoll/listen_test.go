package netpoll

import (
	"net"
	"syscall"
	"testing"
	"testing/synctest"

	"github.com/vedette-ha/vedette/internal/testsupport/memnet"
)

// failing is a listener whose accept(2) fails now and then.
type failing struct {
	net.Listener
	errs []syscall.Errno
}

func (f *failing) Accept() (net.Conn, error) {
	if len(f.errs) > 0 {
		err := f.errs[0]
		f.errs = f.errs[1:]
		return nil, &net.OpError{Op: "accept", Err: err}
	}
	return f.Listener.Accept()
}

// Whatever accept(2) answers, the next connection is taken: the manual page wants network
// errors to be tried again.
func TestAcceptGoesOnAfterErrors(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network := memnet.New(1)
		ln, err := network.Host("10.0.0.1").Listen("10.0.0.1:6379")
		if err != nil {
			t.Fatal(err)
		}
		f := &failing{ln, []syscall.Errno{syscall.ENETDOWN, syscall.EPROTO, syscall.EHOSTUNREACH, syscall.ENOMEM,
			syscall.EPERM, syscall.EMFILE, syscall.ETIMEDOUT}}
		accepted, told := make(chan net.Conn, 1), 0
		done := make(chan struct{})
		go func() {
			defer close(done)
			Serve(f, func(c net.Conn) { accepted <- c }, func(error) { told++ })
		}()
		c, err := network.Host("10.0.0.2").Dial(t.Context(), "tcp", ln.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		(<-accepted).Close()
		c.Close()
		ln.Close()
		<-done
		if told != 1 {
			t.Errorf("%d failures were told within a second, want the first", told)
		}
	})
}
