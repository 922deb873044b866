package netpoll

import "slices"

// A thread reads a large argument to where the session keeps it: the loop copies nothing, and does
// not touch the memory first. What the thread has read before it hears of that comes through the ring
// as always. Both sides count the bytes of the connection, so they agree on where each belongs.

// fetchMost is how much a thread reads at once in this way.
const fetchMost = 4 * readMost

// wanted is memory for the bytes of a connection that follow the first from.
type wanted struct {
	room []byte
	from uint64
}

// fetching is what the loop knows of it.
type fetching struct {
	room   []byte // for what the owner has not read yet
	there  int    // how many bytes a thread has put there
	behind int    // how many of line.in come before them, in room, too
}

// add notes that a thread has put n bytes into the room, after unread others.
func (f *fetching) add(n, unread int) {
	if f.there == 0 {
		f.behind = unread
	}
	f.there += n
}

// unread reports whether something has arrived that the owner has not read.
func (l *line) unread() bool { return len(l.in) > 0 || l.fetch.there > 0 }

// next moves the next bytes into p, where they may be already.
func (l *line) next(p []byte) (n int) {
	f := &l.fetch
	switch {
	case f.there == 0:
		n = copy(p, l.in)
		l.in = l.in[n:]
	case f.behind > 0:
		n = copy(p, l.in[:f.behind])
		l.in = l.in[n:]
		f.behind -= n
	default:
		n = min(len(p), f.there)
		if n > 0 && &p[0] != &f.room[0] { // the owner has changed its mind
			copy(p, f.room[:n])
		}
		f.there -= n
	}
	f.room = f.room[min(n, len(f.room)):]
	return n
}

// receive is read, and lets the thread read the rest of a large p.
func (l *line) receive(p []byte) (int, error) {
	n, err := l.read(p)
	rest := p[n:]
	if len(rest) >= ReceiveMin && len(l.fetch.room) == 0 && !l.unread() && !l.over && !l.leaving && !l.home && !l.closed {
		l.fetch.room = rest
		l.wanted.Store(&wanted{rest, l.heard})
		l.thread.orders.say(item{line: l, kind: fetch})
	}
	return n, err
}

// gather ends this, when the thread has given the socket back.
func (l *line) gather() {
	f := &l.fetch
	if f.there > 0 {
		there := f.room[f.behind : f.behind+f.there] // what came before belongs in front of it
		l.in, l.kept = slices.Concat(l.in[:f.behind], there, l.in[f.behind:]), true
	}
	l.fetch = fetching{}
}

// want begins to read into the memory of a session, unless its bytes have come otherwise.
func (t *thread) want(l *line) {
	if w := l.wanted.Swap(nil); w != nil {
		l.end.wanted = w.room[min(l.end.read-w.from, uint64(len(w.room))):]
	}
}
