package sentinel

import (
	"bytes"
	"errors"
	"io"
	"net"
	"testing"
	"testing/synctest"
)

// run writes everything appended before finish, in order, and then returns.
func TestOutboxWritesEverythingInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, r, w := newOutbox(), new(bytes.Buffer), make(chan struct{})
		go func() { o.run(r); close(w) }()
		for range 1000 {
			if err := o.reply([]byte("ab")); err != nil {
				t.Fatal(err)
			}
			if err := o.push([]byte("c")); err != nil {
				t.Fatal(err)
			}
		}
		o.finish()
		<-w
		if want := bytes.Repeat([]byte("abc"), 1000); !bytes.Equal(r.Bytes(), want) {
			t.Errorf("%d bytes written, want %d in order", r.Len(), len(want))
		}
		if err := o.reply([]byte("x")); err == nil {
			t.Error("reply after finish returned no error")
		}
	})
}

// When a client stops reading, reply blocks (backpressure), whereas push never blocks and returns
// errSlowClient.
func TestOutboxWithStalledClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, stalled := newOutbox(), make(chan struct{})
		go o.run(writerFunc(func([]byte) (int, error) { <-stalled; return 0, io.ErrClosedPipe }))
		replied := make(chan error)
		go func() {
			var err error
			for err == nil {
				err = o.reply(make([]byte, maxPendingReplyBytes/2))
			}
			replied <- err
		}()
		synctest.Wait() // reply is now blocked on the full buffer
		var err error
		for range maxPendingEventBytes/readChunk + 1 {
			err = errors.Join(err, o.push(make([]byte, readChunk)))
		}
		if !errors.Is(err, errSlowClient) {
			t.Errorf("push = %v, want %v", err, errSlowClient)
		}
		o.close(net.ErrClosed)
		if err := <-replied; !errors.Is(err, net.ErrClosed) {
			t.Errorf("reply = %v, want %v", err, net.ErrClosed)
		}
		close(stalled)
	})
}

// The replies buffered per client are bounded, so that many stalled clients cannot exhaust memory.
func TestPendingRepliesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o, stalled, held := newOutbox(), make(chan struct{}), 0
		go o.run(writerFunc(func([]byte) (int, error) { <-stalled; return 0, io.ErrClosedPipe }))
		go func() {
			for o.reply(make([]byte, readChunk)) == nil {
				held += readChunk
			}
		}()
		synctest.Wait()
		if held > 256<<10 {
			t.Errorf("%d bytes buffered for one client", held)
		}
		o.close(net.ErrClosed)
		close(stalled)
	})
}

type writerFunc func([]byte) (int, error)

func (f writerFunc) Write(b []byte) (int, error) { return f(b) }
