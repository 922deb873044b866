package netpoll

import (
	"errors"
	"net"
	"net/netip"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/tunnel"
)

const (
	// tunnelReadSize is the size of one read from a tunnel, and maxTunnelReads their number per Wait.
	tunnelReadSize, maxTunnelReads = 128 << 10, 4
	// maxUnsentBytes limits what the kernel queues for a tunnel, beyond the bytes in flight. The streams take
	// turns only above the socket, so a long queue would let a large value delay all other clients.
	maxUnsentBytes = 128 << 10
	// maxStreamWrite limits one Write on a stream.
	maxStreamWrite = 256 << 10
)

// tunnelSet is the state of a poller's tunnels.
type tunnelSet struct {
	byOwner map[any]*Tunnel // by the owner with which the underlying connection was added
	dirty   []*Tunnel       // may have output, or are closing
	// candidates are the tunnels and streams that may have an event. Events are level-triggered, so they
	// stay until they have none.
	candidates []candidate
	readBuf    []byte
}

type candidate interface {
	// pending returns the current event. If there is none, the caller drops the candidate.
	pending() (ev Event, ok bool)
}

// Tunnel carries many [Stream] connections over one connection. The poller reads it, and writes it once
// before each Wait or Rest, so that all requests or replies of an iteration share a system call.
//
// As a [Conn], it has no data of its own. It is Readable when [Tunnel.Accept] has a stream or it has failed,
// and Read then returns the cause.
type Tunnel struct {
	Conn    // the underlying connection
	set     *tunnelSet
	mux     *tunnel.Mux
	key     any // in tunnelSet.byOwner
	owner   any
	heardAt time.Time

	blocked   bool // the underlying connection accepts no more output
	closing   bool
	dirty     bool
	candidate bool
}

// Multiplex turns c, which was added with the owner addedBy, into one end of a tunnel. The tunnel's own
// events carry owner. budget is explained at [tunnel.New].
func (p *Poller) Multiplex(c Conn, addedBy, owner any, side tunnel.Side, budget int) *Tunnel {
	set := &p.tunnels
	if set.byOwner == nil {
		set.byOwner, set.readBuf = map[any]*Tunnel{}, make([]byte, tunnelReadSize)
	}
	t := &Tunnel{Conn: c, set: set, mux: tunnel.New(side, budget), key: addedBy, owner: owner, heardAt: time.Now()}
	set.byOwner[addedBy] = t
	c.PauseRead(false)
	limitUnsent(c, maxUnsentBytes)
	return t
}

// TunnelStats returns the number of tunnels and of their streams, and the bytes that they buffer.
func (p *Poller) TunnelStats() (tunnels, streams, bytes int) {
	for _, t := range p.tunnels.byOwner {
		streams, bytes = streams+t.mux.Streams(), bytes+t.mux.Buffered()
	}
	return len(p.tunnels.byOwner), streams, bytes
}

// FlushTunnels writes the tunnels' output now, for an event loop that is about to block.
func (p *Poller) FlushTunnels() {
	for _, t := range p.tunnels.dirty {
		t.flush()
	}
}

// flush writes the output of all tunnels, and reports whether Wait has work without polling.
func (set *tunnelSet) flush() (busy bool) {
	set.dirty = slices.DeleteFunc(set.dirty, func(t *Tunnel) bool {
		if t.flush(); t.closing {
			t.fail(net.ErrClosed, Conn.Close)
		}
		t.mux.GiveTurns()
		t.dirty = t.mux.HasWaiters() && !t.mux.Congested()
		return !t.dirty
	})
	set.candidates = slices.DeleteFunc(set.candidates, func(c candidate) bool {
		_, ok := c.pending()
		return !ok
	})
	return len(set.dirty)+len(set.candidates) > 0
}

// demultiplex replaces the events of the tunnels' connections in evs[from:] with those of their streams.
func (set *tunnelSet) demultiplex(evs []Event, from int) []Event {
	if len(set.byOwner) > 0 {
		others := slices.DeleteFunc(evs[from:], func(ev Event) bool {
			t := set.byOwner[ev.Owner]
			if t != nil {
				t.handle(ev)
			}
			return t != nil
		})
		evs = evs[:from+len(others)]
	}
	set.candidates = slices.DeleteFunc(set.candidates, func(c candidate) bool {
		ev, ok := c.pending()
		if ok {
			evs = append(evs, ev)
		}
		return !ok
	})
	return evs
}

func (t *Tunnel) handle(ev Event) {
	if t.touch(); ev.Writable {
		t.blocked = false
		t.Conn.WantWrite(false)
		t.flush()
		t.mux.GiveTurns()
	}
	if ev.Readable {
		t.heardAt = time.Now()
		t.receive()
	}
	if t.mux.CanAccept() {
		t.nominate()
	}
}

func (t *Tunnel) receive() {
	for range maxTunnelReads {
		n, err := t.Conn.Read(t.set.readBuf)
		if err == nil {
			t.mux.Receive(t.set.readBuf[:n])
			err = t.mux.Err()
		}
		if err != nil && !errors.Is(err, ErrAgain) {
			t.fail(err, Reset)
		}
		if err != nil || n < tunnelReadSize/2 { // the poller reports any rest again
			return
		}
	}
}

// flush writes as much output as the connection accepts. After an error it discards the output: the next
// read reports the failure, after any data that the peer sent before.
func (t *Tunnel) flush() {
	for len(t.mux.Output()) > 0 && !t.blocked {
		n, err := t.Conn.Write(t.mux.Output())
		switch {
		case errors.Is(err, ErrAgain):
			t.blocked = true
			t.Conn.WantWrite(true)
		case err != nil:
			n = len(t.mux.Output())
		}
		t.mux.Sent(n)
	}
}

// fail ends all streams, and closes the underlying connection with end.
func (t *Tunnel) fail(cause error, end func(Conn)) {
	if t.set.byOwner[t.key] == t {
		delete(t.set.byOwner, t.key)
		t.nominate() // the owner hears of it before the owners of the streams
		t.mux.Fail(cause)
		end(t.Conn)
	}
}

func (t *Tunnel) touch() {
	if !t.dirty {
		t.dirty, t.set.dirty = true, append(t.set.dirty, t)
	}
}

func (t *Tunnel) nominate() {
	if !t.candidate {
		t.candidate, t.set.candidates = true, append(t.set.candidates, t)
	}
}

func (t *Tunnel) pending() (Event, bool) {
	t.candidate = !t.closing && (t.mux.CanAccept() || t.mux.Err() != nil)
	return Event{Owner: t.owner, Readable: true}, t.candidate
}

// CarryNames calls [tunnel.Mux.CarryNames].
func (t *Tunnel) CarryNames() { t.mux.CarryNames() }

// Open starts a stream for the given client, as [tunnel.Mux.OpenNamed] does. Its events carry owner.
func (t *Tunnel) Open(client netip.AddrPort, names string, owner any) *Stream {
	t.touch()
	s := t.wrap(t.mux.OpenNamed(client, names))
	s.SetOwner(owner)
	return s
}

// Accept returns the next stream that the peer has opened, or nil. The caller must set its owner or close it.
func (t *Tunnel) Accept() *Stream {
	s := t.mux.Accept()
	if s == nil {
		return nil
	}
	t.touch()
	return t.wrap(s)
}

func (t *Tunnel) wrap(s *tunnel.Stream) *Stream {
	w := &Stream{stream: s, tunnel: t}
	s.Observer = w
	return w
}

// Err returns why the tunnel has ended, or nil.
func (t *Tunnel) Err() error { return t.mux.Err() }

// Streams returns the number of open streams.
func (t *Tunnel) Streams() int { return t.mux.Streams() }

// HeardAt returns when input last arrived, or else when the tunnel was created.
func (t *Tunnel) HeardAt() time.Time { return t.heardAt }

// Ping makes the peer's event loop send something.
func (t *Tunnel) Ping() {
	t.mux.Ping()
	t.touch()
}

// Close ends the tunnel before the next Wait. Streams that are closed until then end in their own right, and
// the others fail.
func (t *Tunnel) Close() {
	t.closing = true
	t.touch()
}

func (t *Tunnel) reset() {
	t.closing = true
	t.fail(net.ErrClosed, Reset)
}

func (t *Tunnel) Read([]byte) (int, error) {
	if err := t.mux.Err(); err != nil {
		return 0, err
	}
	return 0, ErrAgain
}

func (t *Tunnel) Receive(p []byte) (int, error) { return t.Read(p) }
func (t *Tunnel) Write([]byte) (int, error)     { return 0, errors.ErrUnsupported }
func (t *Tunnel) Send(p []byte) (int, error)    { return t.Write(p) }
func (t *Tunnel) WantWrite(bool)                {}
func (t *Tunnel) PauseRead(bool)                {}
func (t *Tunnel) TryCloseWrite()                {}

// FD returns -1 once the tunnel has failed, because the number may have been reused.
func (t *Tunnel) FD() int {
	if t.mux.Err() != nil {
		return -1
	}
	return t.Conn.FD()
}
