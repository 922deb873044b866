package netpoll

import (
	"fmt"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// crew is the threads that read and write a loop's sockets, and the loop's side of that. It
// belongs to the loop.
//
// A thread and the loop pass each other bytes and orders through rings. Under load both always
// find something there, and no system call is needed. Who finds nothing says that it sleeps,
// looks once more, and then does: see epoll.asleep.
type crew struct {
	poller  *Poller // the loop's
	threads []*thread
	size    int // the first of them are at work, the others give back what they have
	ending  []*thread

	sockets []*socket // by descriptor
	placed  int       // up to where all are with whom they should be
	others  []*socket // to be placed again, whatever placed says

	due      int     // how many connections have something that their owners did not read
	reported []*line // these, among others
	armed    []*line // those that wait for room for output
}

// Spread gives the reading and writing of the loop's sockets to n threads, or back to the loop
// if n is 0. That takes some turns; the loop's connections do not notice. Only the loop's
// goroutine may call it, between its turns.
func (p *Poller) Spread(n int) error {
	e, ok := p.w.(*epoll)
	if !ok || e.crew == nil {
		return nil
	}
	c := e.crew
	c.size, c.placed = min(n, len(c.threads)), 0
	for len(c.threads) < n {
		t, err := c.hire()
		if err != nil {
			return err
		}
		c.threads = append(c.threads, t)
		c.size++
	}
	e.mayRest = c.mayRest
	return nil
}

// Retain says whether the loop keeps a connection for itself, whatever Spread says. It reports whether
// the loop reads the socket now: a thread that has it gives it back within a few turns. A new connection
// belongs to the loop until the next Wait. Only the loop's goroutine may call Retain.
func (p *Poller) Retain(c Conn, on bool) bool {
	s, ok := c.(*socket)
	if !ok {
		return true
	}
	if s.retained != on {
		s.retained = on
		s.crew.reconsider(s)
	}
	return s.line == nil
}

// HungUp reports whether the peer has closed a connection. A wait may report that only after what others
// sent later: neither epoll nor the threads keep an order among sockets. With threads it costs a call of the system.
// Only the loop's goroutine may call it.
func (p *Poller) HungUp(c Conn) bool {
	s, ok := c.(*socket)
	if !ok || s.closed {
		return false
	}
	if s.line == nil && !s.crew.busy() { // the last wait has looked at all sockets at once
		joined := p.w.(*epoll).conns[s.fd]
		return joined != nil && joined.hungUp
	}
	asked := [1]unix.PollFd{{Fd: s.fd, Events: unix.POLLRDHUP}}
	n, err := unix.Poll(asked[:], 0)
	return err == nil && n > 0
}

// Loads returns what each thread does. Only the loop's goroutine may call it.
func (p *Poller) Loads() []Load {
	e, ok := p.w.(*epoll)
	if !ok || len(e.crew.threads) == 0 {
		return nil
	}
	loads := make([]Load, len(e.crew.threads))
	for i, t := range e.crew.threads {
		loads[i] = Load{t.lines, t.poller.w.(*epoll).worked()}
	}
	return loads
}

// hire starts a thread.
func (c *crew) hire() (*thread, error) {
	p, err := newPoller()
	if err != nil {
		return nil, fmt.Errorf("start a thread for sockets: %w", err)
	}
	loop, own := c.poller.w.(*epoll), p.w.(*epoll)
	t := &thread{crew: c, poller: p}
	t.orders.reader, t.orders.writer = own, loop
	t.news.reader, t.news.writer = loop, own
	own.mayRest = t.mayRest
	go t.run()
	return t, nil
}

// add takes a new socket. The loop drives it until the next wait, so that Retain can keep it there.
func (c *crew) add(s *socket, owner any) error {
	for int(s.fd) >= len(c.sockets) {
		c.sockets = append(c.sockets, make([]*socket, max(64, int(s.fd)+1-len(c.sockets)))...)
	}
	if err := s.native.join(c.poller, owner); err != nil {
		return err
	}
	c.sockets[s.fd] = s
	c.reconsider(s)
	return nil
}

// reconsider makes the next wait place a socket again.
func (c *crew) reconsider(s *socket) {
	if c.size > 0 {
		c.others = append(c.others, s)
	}
}

// place has a socket that nobody drives driven by the thread with the fewest, or by the loop
// if it retains it or there are no threads.
func (c *crew) place(s *socket, owner any, wantWrite, paused bool) error {
	before := s.line
	if c.size == 0 || s.retained {
		s.native.PauseRead(paused)
		s.native.WantWrite(wantWrite)
		if err := s.native.join(c.poller, owner); err != nil {
			return err
		}
		if before != nil && len(before.in) > 0 {
			before.home = true
		} else {
			s.line = nil
		}
		return nil
	}
	t := slices.MinFunc(c.threads[:c.size], func(a, b *thread) int { return a.lines - b.lines })
	l := &line{socket: s, thread: t, owner: owner, wantWrite: wantWrite, paused: paused, deaf: paused}
	l.end.conn, l.end.paused = s.native, paused
	if before != nil && len(before.in) > 0 {
		before.keep()
		before.settled()
		l.in, l.kept = before.in, true
		c.owe(l)
	}
	s.line = l
	t.lines++
	t.orders.say(item{line: l, kind: take})
	l.arm()
	return nil
}

// placeMost is how many sockets move in one turn, so that clients do not wait.
const placeMost = 64

// placeAll goes on with giving sockets to those who should have them.
func (c *crew) placeAll() {
	for _, s := range c.others {
		c.move(s)
	}
	clear(c.others)
	c.others = c.others[:0]
	for moved := 0; c.placed < len(c.sockets) && moved < placeMost; c.placed++ {
		if s := c.sockets[c.placed]; s != nil && c.move(s) {
			moved++
		}
	}
}

// move gives a socket to the thread or the loop that should drive it, and reports whether that changed.
func (c *crew) move(s *socket) bool {
	l := s.line
	switch {
	case s.closed:
		return false
	case l != nil && !l.home: // a thread has it
		if l.leaving || !s.retained && c.keeps(l.thread) {
			return false
		}
		l.leaving = true
		l.thread.orders.say(item{line: l, kind: leave})
		return true
	case c.size == 0 || s.retained:
		return false
	}
	owner, write, paused := s.native.state()
	s.native.leave()
	_ = c.place(s, owner, write, paused) // that it goes to a thread cannot fail
	return true
}

// keeps reports whether a thread should have as many sockets as it has.
func (c *crew) keeps(t *thread) bool {
	at := slices.Index(c.threads, t)
	if at >= c.size {
		return false
	}
	all := 0
	for _, t := range c.threads[:c.size] {
		all += t.lines
	}
	return t.lines <= all/c.size+1
}

// collect begins a wait: the threads get what is new for them, and the memory of what was
// read. It appends what they have brought to evs.
func (c *crew) collect(evs []Event) []Event {
	evs = c.remind(evs)
	c.placeAll()
	for i, t := range slices.Backward(c.threads) {
		t.news.release()
		t.orders.relieved()
		if i >= c.size && t.lines == 0 {
			t.orders.say(item{kind: quit})
			c.threads = slices.Delete(c.threads, i, i+1)
			c.ending = append(c.ending, t)
		}
		t.orders.publish()
	}
	c.bury()
	return c.hear(evs)
}

// remind reports again what owners have not read, and keeps it from being written over.
func (c *crew) remind(evs []Event) []Event {
	if c.due == 0 {
		clear(c.reported)
		c.reported = c.reported[:0]
		return evs
	}
	unread := slices.DeleteFunc(c.reported, func(l *line) bool {
		was := l.due
		l.due = false // some are there twice
		return !was
	})
	c.reported, c.due = nil, 0
	for _, l := range unread {
		l.keep()
		if !l.paused {
			evs = c.report(l, evs)
		}
	}
	return evs
}

func (c *crew) report(l *line, evs []Event) []Event {
	c.owe(l)
	return append(evs, Event{Owner: l.owner, Readable: true})
}

// owe has l reported by the next wait, unless its owner reads before.
func (c *crew) owe(l *line) {
	if !l.due {
		l.due = true
		c.due++
		c.reported = append(c.reported, l)
	}
}

// offer reports those that have room for output and whose owners want to know.
func (c *crew) offer(evs []Event) []Event {
	if len(c.armed) == 0 {
		return evs
	}
	before := c.armed
	c.armed = nil
	for _, l := range before {
		l.armed = false
		if l.wantWrite && !l.closed && l.thread.orders.awaits == 0 && l.room() > 0 {
			evs = append(evs, Event{Owner: l.owner, Writable: true})
		}
		l.arm()
	}
	return evs
}

// copyMost is how much is copied to join what a thread read of a connection in two goes. More
// waits in the ring for one turn; if its owner still does not read, it must not be in the way.
const copyMost = 16 << 10

// hear appends what the threads have brought.
func (c *crew) hear(evs []Event) []Event {
	for _, t := range c.threads {
		for most := len(evs) + maxEvents; len(evs) < most; {
			it := t.news.next()
			if it == nil {
				break
			}
			l := it.line
			if l.closed {
				continue
			}
			if it.kind == arrived && !l.kept && min(len(l.in), int(it.n)) >= copyMost {
				t.news.back() // first its owner reads what came before
				break
			}
			evs = c.learn(l, it, evs)
		}
	}
	return c.offer(evs)
}

func (c *crew) learn(l *line, it *item, evs []Event) []Event {
	switch it.kind {
	case fetched:
		l.heard += uint64(it.n)
		l.fetch.add(int(it.n), len(l.in))
		if !l.paused && !l.due {
			return c.report(l, evs)
		}
	case arrived:
		l.heard += uint64(it.n)
		p := l.thread.news.data(it)
		if l.paused || len(l.in) > 0 {
			l.keep()
			l.in = append(l.in, p...)
			l.listen()
		} else {
			l.in, l.kept = p, false
		}
		if !l.paused && !l.due {
			return c.report(l, evs)
		}
	case ended:
		l.over = true
		if !l.unread() && !l.paused {
			return c.report(l, evs)
		}
	case drained:
		l.arm()
	case left:
		l.left = true
		l.gather()
		l.thread.lines--
		l.socket.repaid += l.lent
		l.lent = 0
		if l.over {
			break // its owner will hear of it, and close it
		}
		if err := c.place(l.socket, l.owner, l.wantWrite, l.paused); err != nil {
			l.over, l.why = true, err
			c.owe(l)
		}
	}
	return evs
}

// busy reports whether a wait has to look after threads, or after what they have read: that may
// wait for a paused owner when the last of them has long ended.
func (c *crew) busy() bool { return len(c.threads)+len(c.ending) > 0 || c.due > 0 }

// publish tells the threads what is new for them.
func (c *crew) publish() {
	for _, t := range c.threads {
		t.orders.publish()
	}
}

// mayRest is asked when the loop is about to sleep.
func (c *crew) mayRest() bool {
	if c.busy() && c.placed < len(c.sockets) {
		return false
	}
	for _, t := range c.threads {
		if t.news.waiting() || !t.orders.mayRest() {
			return false
		}
	}
	return true
}

// bury frees what threads had that have ended.
func (c *crew) bury() {
	if len(c.ending) == 0 {
		return
	}
	c.ending = slices.DeleteFunc(c.ending, func(t *thread) bool {
		t.orders.relieved()
		t.orders.publish()
		if !t.ended.Load() {
			return false
		}
		t.poller.Close()
		return true
	})
}

// close ends all threads, once what they were given is sent.
func (c *crew) close() {
	c.size = 0
	for len(c.threads)+len(c.ending) > 0 {
		for _, t := range c.threads {
			t.lines = 0
		}
		if _, err := c.poller.Wait(nil, 10*time.Millisecond); err != nil {
			return
		}
	}
}
