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
)

// relay is a session of a test's loop: it sends back what it reads.
type relay struct {
	conn   Conn
	out    []byte
	paused bool
	large  []byte // what it reads next belongs here
	got    int    // of that
}

// read reads into buf, or now and then a large argument to its place.
func (r *relay) read(buf []byte) error {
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
	if r.got += n; r.got == len(r.large) || rand.IntN(50) == 0 { // or it is given up
		r.large, r.got = nil, 0
	}
	return err
}

const relayMost = 256 << 10 // of output, before it reads no more

// serve does what an event calls for; an error ends the relay.
func (r *relay) serve(ev Event, buf []byte) error {
	if ev.Readable && !r.paused {
		if err := r.read(buf); err != nil && !errors.Is(err, ErrAgain) {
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
	if paused := len(r.out) > relayMost; paused != r.paused {
		r.paused = paused
		r.conn.PauseRead(paused)
	}
	return nil
}

// relays runs a loop of them until stop; between calls between its turns.
func relays(t *testing.T, accepted <-chan net.Conn, between func(*Poller), stop *atomic.Bool) {
	p, err := NewPoller()
	if err != nil {
		t.Error(err)
		return
	}
	defer p.Close()
	buf := make([]byte, 10_000) // not a multiple of anything
	var evs []Event
	for !stop.Load() {
		between(p)
		if evs, err = p.Wait(evs[:0], time.Millisecond); err != nil {
			t.Error(err)
			return
		}
		for _, ev := range evs {
			r, ok := ev.Owner.(*relay)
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
				r := new(relay)
				if r.conn, err = p.Add(nc, r); err != nil {
					t.Error(err)
				}
			default:
				more = false
			}
		}
	}
}

// expectEcho sends bytes in pieces while it reads them back, and then hears of the end.
func expectEcho(t *testing.T, nc net.Conn, size int) {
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
	}()
	_ = nc.SetReadDeadline(time.Now().Add(time.Minute))
	got := make([]byte, size)
	if n, err := io.ReadFull(nc, got); err != nil {
		t.Errorf("after %d of %d bytes: %v", n, size, err)
		return
	}
	if !bytes.Equal(got, sent) {
		t.Error("something else came back")
	}
	if err := nc.(interface{ CloseWrite() error }).CloseWrite(); err != nil {
		t.Error(err)
	}
	if n, err := nc.Read(got); n != 0 || !errors.Is(err, io.EOF) {
		t.Errorf("at the end %d bytes and %v come", n, err)
	}
}

// Clients notice nothing while their sockets move between the loop and its threads, whatever
// they send, and however slowly they read.
func TestSocketsMove(t *testing.T) {
	for _, secured := range []bool{false, true} {
		name := "plain"
		if secured {
			name = "TLS"
		}
		t.Run(name, func(t *testing.T) { socketsMove(t, secured) })
	}
}

func socketsMove(t *testing.T, secured bool) {
	var (
		accepted = make(chan net.Conn, 32)
		dial     = listenFor(t, accepted, secured)
		stop     atomic.Bool
		loop     sync.WaitGroup
		moved    time.Time
		served   atomic.Int32
	)
	loop.Go(func() {
		relays(t, accepted, func(p *Poller) {
			// In the end they stay where they are: a further move would make up for an event that was lost.
			if time.Since(moved) < 3*time.Millisecond || served.Load() >= 10 {
				return
			}
			moved = time.Now()
			if err := p.Spread(rand.IntN(4)); err != nil {
				t.Error(err)
			}
		}, &stop)
	})
	var clients sync.WaitGroup
	for range 20 {
		clients.Go(func() {
			nc, err := dial()
			if err != nil {
				t.Error(err)
				return
			}
			expectEcho(t, nc, rand.IntN(2<<20)+1)
			served.Add(1)
		})
	}
	clients.Wait()
	stop.Store(true)
	loop.Wait()
}

// listenFor hands on what connects through dial.
func listenFor(t *testing.T, accepted chan<- net.Conn, secured bool) (dial func() (net.Conn, error)) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { ln.Close() })
	dial = func() (net.Conn, error) { return net.Dial("tcp", ln.Addr().String()) }
	greet := func(nc net.Conn) (net.Conn, error) { return nc, nil }
	if secured {
		dial = func() (net.Conn, error) {
			return tls.Dial("tcp", ln.Addr().String(), &tls.Config{InsecureSkipVerify: true})
		}
		greet = greeterFor(t)
	}
	go func() {
		for {
			nc, err := ln.Accept()
			if err != nil {
				return
			}
			go func() {
				if nc, err := greet(nc); err != nil {
					t.Error(err)
				} else {
					accepted <- nc
				}
			}()
		}
	}()
	return dial
}

// A thread sends large output from where it is: Send tells of it once it is sent.
func TestLargeOutputIsLent(t *testing.T) {
	accepted := make(chan net.Conn, 1)
	client, err := listenFor(t, accepted, false)()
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
	if _, err := p.Wait(nil, 0); err != nil { // until then it is the loop's
		t.Fatal(err)
	}
	out := bytes.Repeat([]byte("0123456789"), 100_000)
	if n, err := conn.Send(out); n != 0 || !errors.Is(err, ErrAgain) {
		t.Fatalf("at once %d bytes are sent, and %v", n, err)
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
		t.Error("something else came")
	}
	conn.Close()
}

// The loop reads what it retains itself: what has come is there without a Wait. A thread gives
// back what it has.
func TestRetain(t *testing.T) {
	accepted := make(chan net.Conn, 1)
	dial := listenFor(t, accepted, false)
	p, err := NewPoller()
	if err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	if err := p.Spread(2); err != nil {
		t.Fatal(err)
	}
	for _, spread := range []bool{false, true} {
		client, err := dial()
		if err != nil {
			t.Fatal(err)
		}
		defer client.Close()
		conn, err := p.Add(<-accepted, "owner")
		if err != nil {
			t.Fatal(err)
		}
		if spread {
			if _, err := p.Wait(nil, 0); err != nil {
				t.Fatal(err)
			}
		}
		if p.Retain(conn, true) == spread {
			t.Errorf("whether a thread has it: not %v", spread)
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

// givenBack returns a connection of which a thread has read "ab", and which it has given back to the loop
// before it ended. The owner has paused, and read nothing.
func givenBack(t *testing.T, secured bool) (p *Poller, conn *socket, client net.Conn) {
	accepted := make(chan net.Conn, 1)
	client, err := listenFor(t, accepted, secured)()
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
	spread := func(threads int, until func() bool) {
		for err = p.Spread(threads); err == nil && !until(); {
			_, err = p.Wait(nil, time.Millisecond)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	spread(1, func() bool { return conn.line != nil })
	if _, err := client.Write([]byte("ab")); err != nil {
		t.Fatal(err)
	}
	spread(1, conn.line.unread)
	conn.PauseRead(true)
	spread(0, func() bool { return len(conn.crew.threads)+len(conn.crew.ending) == 0 })
	return p, conn, client
}

// readByEvents reads a byte for each event, until a wait brings none.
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

// What a thread has read is reported when no thread is left, though the socket has nothing.
func TestInputOutlastsItsThread(t *testing.T) {
	p, conn, _ := givenBack(t, false)
	conn.PauseRead(false)
	if got := readByEvents(t, p, conn); got != "ab" {
		t.Errorf("the owner gets %q", got)
	}
}

// What TLS has taken from the socket is reported after what a thread has read before it.
func TestDecryptedInputFollowsThatOfAThread(t *testing.T) {
	p, conn, client := givenBack(t, true)
	if _, err := client.Write([]byte("-cd")); err != nil {
		t.Fatal(err)
	}
	for n, err := 0, ErrAgain; n == 0; n, err = conn.native.Read(make([]byte, 1)) { // as if the thread had no room for more
		if !errors.Is(err, ErrAgain) {
			t.Fatal(err)
		}
	}
	conn.PauseRead(false)
	if got := readByEvents(t, p, conn); got != "abcd" {
		t.Errorf("the owner gets %q", got)
	}
}
