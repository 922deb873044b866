package tunnel

import (
	"encoding/binary"
	"io"
	"net/netip"
)

// Observer is told when [Stream.Readable], [Stream.Writable] or [Stream.Aborted] may have become true.
type Observer interface{ StreamChanged() }

type streamState uint8

const (
	accepted streamState = iota // or opened by this side
	awaitingAddress
	awaitingAccept
)

// Stream is one client's connection within a tunnel.
type Stream struct {
	Observer Observer

	mux    *Mux
	id     uint32
	state  streamState
	client netip.AddrPort
	names  string
	err    error // why the stream has left the tunnel; nil while it is open

	in            queue
	receiveWindow int  // bytes that the peer may still send
	window        int  // what receiveWindow and the unread input are topped up to
	growth        int  // how much more than initialWindow may be in flight or unread
	bulk          bool // a full frame has arrived since the last window update
	peerClosed    bool

	sendWindow  int
	wanted      int // bytes for which the stream is in Mux.waiting, or 0
	turn        int // bytes that it may write despite congestion
	writeClosed bool
}

// Client returns the address with which the stream was opened.
func (s *Stream) Client() netip.AddrPort { return s.client }

// Names returns the names with which the peer has opened the stream.
func (s *Stream) Names() string { return s.names }

// Readable reports whether [Stream.Read] would return input or an error.
func (s *Stream) Readable() bool { return s.in.len() > 0 || s.HungUp() }

// HungUp reports whether no more input will arrive, although some may be unread.
func (s *Stream) HungUp() bool { return s.peerClosed || s.err != nil }

// Aborted reports whether the stream has ended in both directions.
func (s *Stream) Aborted() bool { return s.err != nil }

// Writable reports whether [Stream.Write] should be tried.
func (s *Stream) Writable() bool { return s.err != nil || s.sendWindow > 0 && s.wanted == 0 }

// Read copies input into p. It returns 0 and nil if there is none yet.
func (s *Stream) Read(p []byte) (int, error) {
	switch {
	case s.in.len() > 0:
	case s.peerClosed:
		return 0, io.EOF
	default:
		return 0, s.err
	}
	n := copy(p, s.in.bytes())
	s.in.discard(n)
	if s.mux.unread -= n; s.in.len() == 0 {
		s.discardInput()
	}
	if s.receiveWindow+s.in.len() <= s.window/2 && !s.HungUp() {
		s.updateWindow()
	}
	return n, nil
}

// updateWindow lets the peer send more. Growth is limited for the whole tunnel, so that readers that stall
// together get backpressure and do not exceed the budget.
func (s *Stream) updateWindow() {
	m := s.mux
	if !s.bulk {
		s.window = initialWindow
	} else if s.in.len() == 0 {
		s.window = min(2*s.window, maxWindow, s.window+m.budget/2-m.growth)
	}
	s.bulk = false
	if increment := s.window - s.receiveWindow - s.in.len(); increment > 0 {
		s.receiveWindow += increment
		m.send(header{frameWindowUpdate, 0, s.id, uint32(increment)})
	}
	s.setGrowth(s.receiveWindow + s.in.len() - initialWindow)
}

func (s *Stream) setGrowth(n int) { s.mux.growth, s.growth = s.mux.growth+n-s.growth, n }

func (s *Stream) discardInput() {
	s.mux.unread -= s.in.len()
	s.mux.spares.put(s.in.buf, s.mux.side.maxSpareBytes())
	s.in = queue{}
}

// Write sends the start of p as one frame. It returns 0 and nil if the stream must wait for the peer to
// read, or for its turn.
func (s *Stream) Write(p []byte) (int, error) {
	m, n := s.mux, min(len(p), s.sendWindow, maxFrameBytes)
	switch {
	case s.err != nil:
		return 0, s.err
	case s.writeClosed:
		return 0, errClosed
	case n == 0 || s.wanted > 0:
		return 0, nil
	case !m.Congested():
	case s.turn == 0:
		s.wanted, m.waiting = n, append(m.waiting, s)
		return 0, nil
	default:
		n = min(n, s.turn)
	}
	s.sendWindow, s.turn = s.sendWindow-n, 0
	m.send(header{frameData, 0, s.id, uint32(n)})
	m.out.append(p[:n])
	return n, nil
}

// CloseWrite tells the peer that no more input follows.
func (s *Stream) CloseWrite() {
	if s.err == nil && !s.writeClosed {
		s.writeClosed = true
		s.mux.send(header{frameWindowUpdate, flagFIN, s.id, 0})
	}
}

// Close ends the stream. As in TCP, the peer gets a reset if input is unread or more arrives.
func (s *Stream) Close() {
	if s.CloseWrite(); s.in.len() > 0 {
		s.Reset()
		return
	}
	s.Observer = nil
	s.end(errClosed)
}

// Reset aborts the stream. The peer notices that even while it does not read.
func (s *Stream) Reset() {
	if s.err == nil {
		s.mux.send(header{frameWindowUpdate, flagRST, s.id, 0})
	}
	s.Observer = nil
	s.discardInput()
	s.end(errClosed)
}

// end removes the stream from its tunnel.
func (s *Stream) end(err error) {
	if s.err != nil {
		return
	}
	s.err = err
	delete(s.mux.streams, s.id)
	s.setGrowth(0)
	if s.state == awaitingAddress {
		s.mux.backlog--
	}
	if s.state != accepted { // it has no owner to read it
		s.discardInput()
	}
	s.changed()
}

func (s *Stream) changed() {
	if s.Observer != nil {
		s.Observer.StreamChanged()
	}
}

func (s *Stream) receive(p []byte) {
	m := s.mux
	if s.in.buf == nil {
		s.in.buf = m.spares.take()
	}
	s.in.append(p)
	s.receiveWindow, m.unread = s.receiveWindow-len(p), m.unread+len(p)
	if s.state == awaitingAddress {
		s.receivePreamble()
	}
}

// receivePreamble makes s ready for [Mux.Accept] once the client's address and names have arrived.
func (s *Stream) receivePreamble() {
	m, namesAt := s.mux, addressSize
	if m.hasNames {
		namesAt += 2
	}
	size := namesAt
	if m.hasNames && s.in.len() >= namesAt {
		size += int(binary.BigEndian.Uint16(s.in.bytes()[addressSize:]))
	}
	if s.in.len() < size {
		return
	}
	preamble := make([]byte, size)
	_, _ = s.Read(preamble)
	s.client, s.names = parseAddress((*[addressSize]byte)(preamble)), string(preamble[namesAt:])
	s.state, m.opened = awaitingAccept, append(m.opened, s)
}

// receiveFlags runs at the end of each frame.
func (s *Stream) receiveFlags(f flags) {
	switch s.peerClosed = s.peerClosed || f&flagFIN != 0; {
	case f&flagRST != 0:
		s.end(ErrReset)
	case s.peerClosed && s.state == awaitingAddress:
		s.Reset()
	default:
		s.changed()
	}
}
