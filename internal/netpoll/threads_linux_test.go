package netpoll

import (
	"bytes"
	"crypto/tls"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/testsupport/hang"
)

// echoSession is a test session that writes back its input.
type echoSession struct {
	conn   Conn
	out    []byte
	paused bool
	eof    bool   // the session ends once its client has read the echo
	large  []byte // destination of the current Receive, or nil
	got    int    // bytes of large filled so far
}

// read randomly chooses between a Read into buf and a Receive into a large buffer.
func (r *echoSession) read(buf []byte) error {
	if r.large == nil && rand.IntN(4) == 0 {
		r.large = make([]byte, ReceiveMin+rand.IntN(300_000))
	}
	if r.large == nil {
		n, err := r.conn.Read(buf)
		r.out = append(r.out, buf[:max(n, 0)]...)
		return err
	}
	n, err := r.conn.Receive(r.large[r.got:])
	n = max(n, 0)
	r.out = append(r.out, r.large[r.got:r.got+n]...)
	if r.got += n; r.got == len(r.large) || rand.IntN(50) == 0 { // occasionally abandon the buffer early
		r.large, r.got = nil, 0
	}
	return err
}

const maxEchoOutput = 256 << 10 // pending output bytes above which reading pauses

// serve handles one event. An error ends the session.
func (r *echoSession) serve(ev Event, buf []byte) error {
	if ev.Readable && !r.paused {
		err := r.read(buf)
		if r.eof = errors.Is(err, io.EOF); err != nil && !r.eof && !errors.Is(err, ErrAgain) {
			return err
		}
	}
	for len(r.out) > 0 {
		n, err := r.conn.Send(r.out)
		if r.out = r.out[n:]; err != nil || n == 0 {
			if !errors.Is(err, ErrAgain) {
				return err
			}
			break
		}
	}
	r.conn.WantWrite(len(r.out) > 0)
	if paused := len(r.out) > maxEchoOutput || r.eof; paused != r.paused {
		r.paused = paused
		r.conn.PauseRead(paused)
	}
	return nil
}

// runEchoLoop serves echo sessions until stop is set. It calls beforeWait in every iteration. It closes a session
// after EOF, but only once echoed has the client's address, because Close flushes for at most closeLinger.
func runEchoLoop(t *testing.T, accepted <-chan net.Conn, beforeWait func(*Poller), echoed *sync.Map, stop *atomic.Bool) {
	p, err := NewPoller()
	if err != nil {
		t.Error(err)
		return
	}
	defer p.Close()
	buf := make([]byte, 10_000) // deliberately not aligned with any buffer size
	var evs []Event
	sessions := map[string]*echoSession{} // by the client's address
	for !stop.Load() {
		for addr, r := range sessions {
			if _, ok := echoed.Load(addr); ok && r.eof && r.conn != nil {
				r.conn.Close()
				r.conn = nil
			}
		}
		beforeWait(p)
		if evs, err = p.Wait(evs[:0], time.Millisecond); err != nil {
			t.Error(err)
			return
		}
		for _, ev := range evs {
			r, ok := ev.Owner.(*echoSession)
			if !ok || r.conn == nil {
				continue
			}
			p.Retain(r.conn, rand.IntN(8) == 0)
			if r.serve(ev, buf) != nil {
				r.conn.Close()
				r.conn = nil
			}
		}
		for more := true; more; {
			select {
			case nc := <-accepted:
				r := new(echoSession)
				sessions[nc.RemoteAddr().String()] = r
				if r.conn, err = p.Add(nc, r); err != nil {
					t.Error(err)
				}
			default:
				more = false
			}
		}
	}
}

// expectEcho sends size random bytes in chunks, half-closes, and checks that they are echoed, followed by EOF.
func expectEcho(t *testing.T, nc net.Conn, size int, echoed *sync.Map) {
	defer nc.Close()
	sent := make([]byte, size)
	for i := range sent {
		sent[i] = byte(rand.Uint32())
	}
	go func() {
		for rest := sent; len(rest) > 0; {
			n, err := nc.Write(rest[:min(rand.IntN(100_000)+1, len(rest))])
			if err != nil {
				t.Error(err)
				return
			}
			rest = rest[n:]
		}
		if err := nc.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
			t.Error(err)
		}
	}()
	_ = nc.SetReadDeadline(time.Now().Add(hang.Timeout))
	got := make([]byte, size)
	if n, err := io.ReadFull(nc, got); err != nil {
		t.Errorf("after %d of %d bytes: %v", n, size, err)
		return
	}
	if !bytes.Equal(got, sent) {
		t.Error("echoed data differs from sent data")
	}
	echoed.Store(nc.LocalAddr().String(), true)
	if n, err := nc.Read(got); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("final Read = %d, %v, want EOF", n, err)
	}
}

// No data is lost or reordered while sockets migrate between the event loop and I/O threads.
func TestSocketMigration(t *testing.T) {
	for _, useTLS := range []bool{false, true} {
		name := "plain"
		if useTLS {
			name = "TLS"
		}
		t.Run(name, func(t *testing.T) { testSocketMigration(t, useTLS) })
	}
}

func testSocketMigration(t *testing.T, useTLS bool) {
	var (
		accepted = make(chan net.Conn, 32)
		dial     = startListener(t, accepted, useTLS)
		echoed   sync.Map
		stop     atomic.Bool
		loop     sync.WaitGroup
		moved    time.Time
		served   atomic.Int32
	)
	loop.Go(func() {
		runEchoLoop(t, accepted, func(p *Poller) {
			// Stop resizing the pool toward the end, because another migration could mask a lost event.
			if time.Since(moved) < 3*time.Millisecond || served.Load() >= 10 {
				return
			}
			moved = time.Now()
			if err := p.Spread(rand.IntN(4)); err != nil {
				t.Error(err)
			}
		}, &echoed, &stop)
	})
	var clients sync.WaitGroup
	for range 20 {
		clients.Go(func() {
			nc, err := dial()
			if err != nil {
				t.Error(err)
				return
			}
			expectEcho(t, nc, rand.IntN(2<<20)+1, &echoed)
			served.Add(1)
		})
	}
	clients.Wait()
	stop.Store(true)
	loop.Wait()
}

// startListener sends incoming connections to accepted, and returns a function that dials the listener.
func startListener(t *testing.T, accepted chan<- net.Conn, useTLS bool) (dial func() (net.Conn, error)) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	dial = func() (net.Conn, error) { return net.Dial("tcp", ln.Addr().String()) }
	handshake := func(nc net.Conn) (net.Conn, error) { return nc, nil }
	if useTLS {
		dial = func() (net.Conn, error) {
			return tls.Dial("tcp", ln.Addr().String(), &tls.Config{InsecureSkipVerify: true})
		}
		handshake = newServerHandshake(t)
	}
	go func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				if nc, err := handshake(nc); err != nil {
					t.Error(err)
				} else {
					accepted <- nc
				}
			}()
		}
	}()
	return dial
}

// An I/O thread sends large output directly from the caller's buffer, so Send counts bytes only after
// they are sent.
func TestLargeOutputIsNotCopied(t *testing.T) {
	accepted := make(chan net.Conn, 1)
	client, err := startListener(t, accepted, false)()
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	p, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if err := p.Spread(1); err != nil {
		t.Fatal(err)
	}
	conn, err := p.Add(<-accepted, "owner")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := p.Wait(nil, 0); err != nil { // moves the socket to the thread
		t.Fatal(err)
	}
	out := bytes.Repeat([]byte("0123456789"), 100_000)
	if n, err := conn.Send(out); n != 0 || !errors.Is(err, ErrAgain) {
		t.Fatalf("first Send = %d, %v, want 0, ErrAgain", n, err)
	}
	conn.WantWrite(true)
	got := make(chan []byte)
	go func() {
		all := make([]byte, len(out))
		_, _ = io.ReadFull(client, all)
		got <- all
	}()
	for sent := 0; sent < len(out); {
		evs, err := p.Wait(nil, -1)
		if err != nil {
			t.Fatal(err)
		}
		for range evs {
			n, err := conn.Send(out[sent:])
			if sent += n; err != nil && !errors.Is(err, ErrAgain) {
				t.Fatal(err)
			}
		}
	}
	if !bytes.Equal(<-got, out) {
		t.Error("received data differs from sent data")
	}
	conn.Close()
}

// The event loop reads a pinned socket directly, so input is available without a Wait. Pinning takes a
// socket back from its I/O thread.
func TestRetain(t *testing.T) {
	accepted := make(chan net.Conn, 1)
	dial := startListener(t, accepted, false)
	p, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if err := p.Spread(2); err != nil {
		t.Fatal(err)
	}
	for _, onThread := range []bool{false, true} {
		client, err := dial()
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		conn, err := p.Add(<-accepted, "owner")
		if err != nil {
			t.Fatal(err)
		}
		if onThread {
			if _, err := p.Wait(nil, 0); err != nil {
				t.Fatal(err)
			}
		}
		if p.Retain(conn, true) == onThread {
			t.Errorf("Retain = %v, want the opposite", onThread)
		}
		for !p.Retain(conn, true) {
			if _, err := p.Wait(nil, time.Millisecond); err != nil {
				t.Fatal(err)
			}
		}
		if _, err := p.Wait(nil, 0); err != nil {
			t.Fatal(err)
		}
		if _, err := client.Write([]byte("x")); err != nil {
			t.Fatal(err)
		}
		for b := make([]byte, 10); ; time.Sleep(time.Millisecond) {
			if n, err := conn.Read(b); n == 1 {
				break
			} else if !errors.Is(err, ErrAgain) {
				t.Fatal(n, err)
			}
		}
		conn.Close()
	}
}

// detachedConn returns a paused connection with the unread input "ab". The I/O thread that read it has
// handed back the socket and exited.
func detachedConn(t *testing.T, useTLS bool) (p *Poller, conn *socket, client net.Conn) {
	accepted := make(chan net.Conn, 1)
	client, err := startListener(t, accepted, useTLS)()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	if p, err = NewPoller(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(p.Close)
	added, err := p.Add(<-accepted, "owner")
	if err != nil {
		t.Fatal(err)
	}
	conn = added.(*socket)
	t.Cleanup(conn.Close)
	setThreads := func(threads int, until func() bool) {
		for err = p.Spread(threads); err == nil && !until(); {
			_, err = p.Wait(nil, time.Millisecond)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	setThreads(1, func() bool { return conn.threaded != nil })
	if _, err := client.Write([]byte("ab")); err != nil {
		t.Fatal(err)
	}
	setThreads(1, conn.threaded.hasUnread)
	conn.PauseRead(true)
	setThreads(0, func() bool { return len(conn.pool.threads)+len(conn.pool.stopping) == 0 })
	return p, conn, client
}

// readByEvents reads one byte per Readable event until Wait returns no events.
func readByEvents(t *testing.T, p *Poller, conn Conn) string {
	var got []byte
	for {
		evs, err := p.Wait(nil, 0)
		if err != nil {
			t.Fatal(err)
		}
		if len(evs) == 0 {
			return string(got)
		}
		for _, ev := range evs {
			if b := make([]byte, 1); ev.Readable {
				n, _ := conn.Read(b)
				got = append(got, b[:n]...)
			}
		}
	}
}

// Input read by an I/O thread is still reported after the last thread has exited, although the socket
// is empty.
func TestInputSurvivesThreadExit(t *testing.T) {
	p, conn, _ := detachedConn(t, false)
	conn.PauseRead(false)
	if got := readByEvents(t, p, conn); got != "ab" {
		t.Errorf("read %q, want ab", got)
	}
}

// Input buffered in the TLS layer is delivered after the input that an I/O thread read earlier.
func TestTLSInputOrderAfterDetach(t *testing.T) {
	p, conn, client := detachedConn(t, true)
	if _, err := client.Write([]byte("-cd")); err != nil {
		t.Fatal(err)
	}
	for n, err := 0, ErrAgain; n == 0; n, err = conn.native.Read(make([]byte, 1)) { // simulate a short read by the thread
		if !errors.Is(err, ErrAgain) {
			t.Fatal(err)
		}
	}
	conn.PauseRead(false)
	if got := readByEvents(t, p, conn); got != "abcd" {
		t.Errorf("read %q, want abcd", got)
	}
}
