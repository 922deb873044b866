package netpoll

import (
	"io"
	"slices"
	"sync/atomic"
)

// socket is a connection that epoll drives: the loop's, or that of a thread. The loop's
// sessions hold it and do not notice.
type socket struct {
	native // belongs to whoever drives it
	crew   *crew
	line   *line // to the thread that drives it, or did; nil: the loop does
	fd     int32 // stays when the native one is closed
	repaid int   // bytes that a thread has sent from their place, of which Send has not told yet
	closed bool

	retained bool // by the loop, whatever Spread says
}

// native is a connection that can go from one epoll to another.
type native interface {
	Conn
	// join makes p report the connection's events as owner's. A connection that cannot join
	// is still to be closed.
	join(p *Poller, owner any) error
	// leave ends that.
	leave()
	// state returns its owner, and what WantWrite and PauseRead said last.
	state() (owner any, write, paused bool)
}

func (s *socket) Read(p []byte) (int, error) {
	if l := s.line; l != nil {
		return l.read(p)
	}
	return s.native.Read(p)
}

func (s *socket) Receive(p []byte) (int, error) {
	if l := s.line; l != nil {
		return l.receive(p)
	}
	return s.native.Read(p)
}

func (s *socket) Write(p []byte) (int, error) {
	if l := s.line; l != nil && !l.home {
		return l.write(p)
	}
	return s.native.Write(p)
}

func (s *socket) Send(p []byte) (int, error) {
	if n := s.repaid; n > 0 {
		s.repaid = 0
		return n, nil
	}
	if l := s.line; l != nil && !l.home {
		return l.send(p)
	}
	return s.native.Write(p)
}

func (s *socket) WantWrite(on bool) {
	if l := s.line; l != nil && !l.home {
		l.wantWrite = on
		l.arm()
		return
	}
	s.native.WantWrite(on)
}

func (s *socket) PauseRead(on bool) {
	l := s.line
	if l != nil {
		l.pauseRead(on)
	}
	if l == nil || l.home {
		s.native.PauseRead(on)
	}
}

func (s *socket) FD() int { return int(s.fd) }

// lineMost is how much output a thread holds for a connection whose socket takes no more.
// The rest stays with the session, where it is counted.
const lineMost = 64 << 10

// lendLeast is from how many bytes on output is sent from where it is, without a copy, and
// lendMost how much at once: the session counts all of it until its thread has sent it.
const lendLeast, lendMost = lineMost, 4 << 20

// line is a connection that a thread drives: the loop's end of it and the thread's.
type line struct {
	socket *socket
	thread *thread
	owner  any

	// The loop's end.
	in        []byte // what has arrived and was not read
	kept      bool   // in is not the ring's memory
	heard     uint64 // bytes that have arrived so far
	fetch     fetching
	due       bool // the owner was told of something to read, and has not read it all
	over      bool // it has ended, once in is read
	leaving   bool // the thread was asked to give it back
	left      bool // and has done so
	home      bool // the loop drives the socket, and first reads what is still here
	closed    bool
	paused    bool // by the owner
	deaf      bool // the thread was told not to read
	wantWrite bool
	armed     bool   // the next wait looks whether there is room for output
	given     uint64 // bytes of output so far, without what is lent
	lent      int    // bytes that the thread sends from where they are, of which Send has not told yet
	takenThen uint64 // taken, when it was last looked at

	_     [64]byte
	taken atomic.Uint64 // bytes of output that the socket took, or that nobody will
	tell  atomic.Bool   // the loop wants to hear when that is all
	loan  []byte        // what was lent last; the thread's, once it has the order
	end   farEnd
	why   error // that it has ended; not written again once the loop knows

	wanted atomic.Pointer[wanted] // by the loop; the thread takes it
}

func (l *line) read(p []byte) (int, error) {
	if !l.unread() {
		if !l.over {
			return 0, ErrAgain
		}
		l.settled()
		return 0, l.why
	}
	n := l.next(p)
	if l.unread() || l.over {
		return n, nil // the next wait reports it again, as epoll does
	}
	l.in = nil
	l.settled()
	if l.deaf {
		l.listen()
	}
	if l.home {
		l.socket.line = nil
		l.socket.native.PauseRead(l.paused) // TLS reports its own input again: that event may have been spent on ours
	}
	return n, nil
}

// settled notes that the owner has read what it was told of.
func (l *line) settled() {
	if l.due {
		l.due = false
		l.thread.crew.due--
	}
}

// room is how much output the thread still takes.
func (l *line) room() int {
	if l.leaving || l.lent > 0 && !l.idle() {
		return 0
	}
	room := lineMost - int(l.given-l.takenThen)
	if room < lineMost/2 {
		l.takenThen = l.taken.Load()
		room = lineMost - int(l.given-l.takenThen)
	}
	return room
}

func (l *line) write(p []byte) (int, error) {
	if l.closed {
		return 0, io.ErrClosedPipe
	}
	n := min(len(p), l.room())
	if n == 0 {
		l.arm()
		return 0, ErrAgain
	}
	room := l.thread.orders.room(min(n, ringLeast))
	if room == nil {
		l.arm()
		return 0, ErrAgain
	}
	n = copy(room, p[:n])
	l.thread.orders.add(l, send, n)
	l.given += uint64(n)
	return n, nil
}

// idle reports whether the thread has sent all that it was given and lent.
func (l *line) idle() bool { return l.taken.Load() == l.given+uint64(l.lent) }

// send is write for large output that stays where it is.
func (l *line) send(p []byte) (int, error) {
	if l.lent == 0 && len(p) < lendLeast {
		return l.write(p)
	}
	if n := l.repay(); n > 0 {
		return n, nil
	}
	if l.lent == 0 && l.room() > 0 && l.idle() {
		l.lent = min(len(p), lendMost)
		l.loan = p[:l.lent:l.lent]
		l.thread.orders.say(item{line: l, kind: lend})
	}
	l.arm()
	return 0, ErrAgain
}

// repay returns how much of what was lent has been sent since it was called last.
func (l *line) repay() int {
	if l.lent == 0 {
		return 0
	}
	n := int(l.taken.Load() - l.given)
	l.given += uint64(n)
	l.lent -= n
	return n
}

// arm has the owner told of room for output, if it wants to know: by the next wait, or once
// the thread says so.
func (l *line) arm() {
	if !l.wantWrite || l.armed || l.leaving || l.closed {
		return
	}
	if l.room() == 0 {
		l.tell.Store(true)
		if l.takenThen = l.taken.Load(); l.takenThen != l.given+uint64(l.lent) {
			return // the thread will see it
		}
	}
	l.armed = true
	l.thread.crew.armed = append(l.thread.crew.armed, l)
}

func (l *line) pauseRead(on bool) {
	if l.paused == on {
		return
	}
	l.paused = on
	l.listen()
	if !on && !l.due && (l.unread() || l.over) {
		l.thread.crew.owe(l)
	}
}

// unreadMost is how much of a connection is kept for an owner who does not read.
const unreadMost = 256 << 10

// listen tells the thread to read, or not.
func (l *line) listen() {
	deaf := l.paused || len(l.in) > unreadMost || l.deaf && len(l.in) > 0
	if deaf == l.deaf || l.left {
		return
	}
	l.deaf = deaf
	order := resume
	if deaf {
		order = pause
	}
	l.thread.orders.say(item{line: l, kind: order})
}

// keep copies what was not read, before its memory is used again.
func (l *line) keep() {
	if !l.kept {
		l.in, l.kept = slices.Clone(l.in), true
	}
}

// Close of a socket that a thread drives leaves it to the thread, which sends first what it
// was given.
func (s *socket) Close() {
	l := s.line
	switch {
	case s.closed:
		return
	case l == nil:
		s.native.Close()
	default:
		l.settled()
		l.closed, l.in = true, nil
		if l.left {
			s.native.Close()
			break
		}
		l.thread.lines--
		l.thread.orders.say(item{line: l, kind: shut})
	}
	s.closed = true
	s.crew.sockets[s.fd] = nil // before another one can have the number: the thread may have closed it
}
