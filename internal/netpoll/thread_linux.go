package netpoll

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"
)

const (
	// ringLeast is the least room in a ring for which a thread reads a socket.
	ringLeast = 16 << 10
	// readMost is what it reads from one before it looks at the others.
	readMost = 64 << 10
	// ordersMost is how many orders it carries out before it reads again.
	ordersMost = 512
	// flowMost is after how much of a connection it waits until the loop has seen that, so that
	// others come in between.
	flowMost = readMost + 1
)

// thread reads and writes sockets for a loop. It knows nothing of them but their bytes: these
// come and go through two rings.
type thread struct {
	crew   *crew
	poller *Poller // its own
	orders ring    // from the loop
	news   ring    // to the loop

	// The loop's.
	lines int // that it has, but for those it was asked to close

	// Its own.
	parked  []*line // not read from while news has no room
	closing []*line // with output that the socket has not taken yet
	quits   bool
	ended   atomic.Bool
}

// farEnd is what a thread keeps of a connection.
type farEnd struct {
	conn    native
	out     []byte    // output that the socket has not taken
	lent    bool      // it is the session's memory
	until   time.Time // for how long a closed connection may take for that
	read    uint64    // bytes so far
	wanted  []byte    // memory of the session, to read into
	flow    int       // bytes that were read since the loop was seen to have caught up
	last    uint64    // how many items news had with the last of them
	paused  bool      // by the loop
	parked  bool
	leaving bool
	closing bool
	gone    bool // closed, or given back
	over    bool // there is nothing more to read, or to write
}

// run drives the thread until it is told to quit.
func (t *thread) run() {
	defer t.ended.Store(true)
	var evs []Event
	for !t.quits || len(t.closing) > 0 {
		var err error
		if evs, err = t.poller.Wait(evs[:0], t.patience()); err != nil {
			panic("endpoint: a thread cannot wait: " + err.Error())
		}
		for _, ev := range evs {
			l, ok := ev.Owner.(*line)
			if !ok || l.end.gone {
				continue
			}
			if ev.Writable {
				t.flush(l)
			}
			if ev.Readable && !l.end.gone {
				t.receive(l)
			}
		}
		t.obey()
		if t.news.relieved() {
			t.unpark()
		}
		t.news.publish()
		t.endClosing()
	}
}

// patience is how long the thread may sleep: until the next closed connection has had its time.
func (t *thread) patience() time.Duration {
	if len(t.closing) == 0 {
		return -1
	}
	return max(time.Until(t.closing[0].end.until), 0)
}

// mayRest is asked when the thread is about to sleep.
func (t *thread) mayRest() bool { return !t.orders.waiting() && t.news.mayRest() }

// receive reads a socket once.
func (t *thread) receive(l *line) {
	if l.end.closing || l.end.over {
		t.deaf(l)
		return
	}
	room := t.roomFor(l)
	if room == nil {
		l.end.parked = true
		t.parked = append(t.parked, l)
		t.listen(l)
		return
	}
	n, err := l.end.conn.Read(room)
	l.end.read += uint64(max(n, 0))
	switch {
	case err != nil:
		if !errors.Is(err, ErrAgain) {
			t.end(l, err)
		}
	case len(l.end.wanted) > 0:
		l.end.wanted = l.end.wanted[n:]
		t.news.say(item{line: l, kind: fetched, n: uint32(n)})
	default:
		t.news.add(l, arrived, n)
		l.end.flow += n
		l.end.last = t.news.put
	}
}

// roomFor returns memory to read into, or nil if the loop has to catch up first.
func (t *thread) roomFor(l *line) []byte {
	if wanted := l.end.wanted; len(wanted) > 0 {
		if t.news.room(0) == nil {
			return nil
		}
		return wanted[:min(len(wanted), fetchMost)]
	}
	if l.end.flow >= flowMost {
		if l.end.last > t.news.freed.Load() {
			t.news.await(l.end.last)
			return nil
		}
		l.end.flow = 0
	}
	room := t.news.room(ringLeast)
	return room[:min(len(room), readMost)]
}

// deaf is called when a connection has something to read that nobody wants: as it is
// watched for nothing but room, it has broken.
func (t *thread) deaf(l *line) {
	if l.end.closing {
		t.close(l)
		return
	}
	l.end.conn.leave() // or each wait would report it
}

// end tells the loop that a connection is over.
func (t *thread) end(l *line, why error) {
	l.taken.Add(uint64(len(l.end.out)))
	l.end.out = nil
	if l.end.over {
		return
	}
	l.end.over = true
	t.listen(l)
	if !l.end.closing {
		l.why = why
		t.news.say(item{line: l, kind: ended})
	}
}

// listen has the socket read, or not.
func (t *thread) listen(l *line) {
	e := &l.end
	l.end.conn.PauseRead(e.paused || e.parked || e.closing || e.over)
}

// unpark reads again from those for whose bytes there was no room.
func (t *thread) unpark() {
	for _, l := range t.parked {
		l.end.parked = false
		if !l.end.gone {
			t.listen(l)
		}
	}
	clear(t.parked)
	t.parked = t.parked[:0]
}

// obey does what the loop has asked for.
func (t *thread) obey() {
	for range ordersMost {
		it := t.orders.next()
		if it == nil {
			break
		}
		l := it.line
		switch it.kind {
		case take:
			l.end.conn.WantWrite(false)
			t.listen(l)
			if err := l.end.conn.join(t.poller, l); err != nil {
				t.end(l, err)
			}
		case send:
			t.send(l, t.orders.data(it), false)
		case lend:
			p := l.loan
			l.loan = nil
			t.send(l, p, true)
		case fetch:
			t.want(l)
		case pause, resume:
			l.end.paused = it.kind == pause
			if !l.end.gone {
				t.listen(l)
			}
		case leave:
			l.end.leaving = true
			t.flush(l)
		case shut:
			t.shut(l)
		case quit:
			t.quits = true
		}
	}
	t.orders.release()
}

// send writes p, and keeps what the socket does not take: a copy, unless p is lent.
func (t *thread) send(l *line, p []byte, lent bool) {
	if l.end.over {
		l.taken.Add(uint64(len(p)))
		return
	}
	if len(l.end.out) > 0 {
		l.end.out = append(l.end.out, p...)
		return
	}
	if p = t.write(l, p); len(p) == 0 {
		return
	}
	if !lent {
		p = slices.Clone(p)
	}
	l.end.out, l.end.lent = p, lent
	l.end.conn.WantWrite(true)
}

// write returns what the socket does not take of p.
func (t *thread) write(l *line, p []byte) []byte {
	for len(p) > 0 {
		n, err := l.end.conn.Write(p)
		l.taken.Add(uint64(n))
		p = p[n:]
		if err != nil && !errors.Is(err, ErrAgain) {
			l.taken.Add(uint64(len(p)))
			t.end(l, err)
			return nil
		}
		if err != nil || n == 0 {
			return p
		}
	}
	if l.tell.Load() {
		l.tell.Store(false)
		t.news.say(item{line: l, kind: drained})
	}
	return nil
}

// flush goes on with what the socket did not take, and then with what waits for that.
func (t *thread) flush(l *line) {
	e := &l.end
	if len(e.out) > 0 {
		out := e.out
		e.out = nil // or a broken connection would count it twice
		if e.out = t.write(l, out); len(e.out) > 0 {
			return
		}
		l.end.conn.WantWrite(false)
	}
	switch {
	case e.gone:
	case e.closing:
		t.close(l)
	case e.leaving:
		e.gone = true
		l.end.conn.leave()
		t.news.say(item{line: l, kind: left})
	}
}

// shut closes a connection once its output is sent, but for what is lent: its session has not
// given that away.
func (t *thread) shut(l *line) {
	e := &l.end
	e.closing = true
	if e.gone || len(e.out) == 0 || e.lent {
		t.close(l)
		return
	}
	e.until = time.Now().Add(closeLinger)
	t.closing = append(t.closing, l)
	t.listen(l)
}

func (t *thread) close(l *line) {
	l.end.gone, l.end.out = true, nil
	l.end.conn.Close()
}

// endClosing forgets closed connections, and closes those that have had their time.
func (t *thread) endClosing() {
	if len(t.closing) == 0 {
		return
	}
	now := time.Now()
	t.closing = slices.DeleteFunc(t.closing, func(l *line) bool {
		if !l.end.gone && !now.Before(l.end.until) {
			t.close(l)
		}
		return l.end.gone
	})
}
