package memnet

import "time"

// BufferBytes is the maximum amount of unread data in each direction of a connection.
const BufferBytes = 64 << 10

// link is a connection: two endpoints and the segments in flight between them. It is guarded by net.mu.
type link struct {
	net  *Network
	ends [2]end
	wake chan struct{} // closed to wake blocked readers and writers; nil if there are none

	forgotten bool // a firewall drops all segments
}

// end is one endpoint of a link, including its inbound data.
type end struct {
	link *link
	peer *end
	host *Host
	port int

	inFlight    []segment // inbound segments, in order
	arrived     []byte    // received and not read
	bytes       int       // total size of inFlight and arrived
	eof         bool      // the peer's FIN has arrived
	reset       bool      // the peer, or a fault, has reset the connection
	closed      bool      // closed locally, or by a host failure
	writeClosed bool

	readDeadline, writeDeadline time.Time // zero means no deadline
}

// segment is a unit of transmission: data, a FIN or an RST.
type segment struct {
	kind segmentKind
	data []byte
	due  time.Time // arrival time, unless the path is partitioned
}

type segmentKind int

const (
	dataSegment segmentKind = iota
	finSegment              // no more bytes
	rstSegment              // connection reset
)

// newLink connects two hosts and returns the ends.
func newLink(n *Network, a *Host, aPort int, b *Host, bPort int) (*end, *end) {
	l := &link{net: n}
	l.ends[0] = end{link: l, peer: &l.ends[1], host: a, port: aPort}
	l.ends[1] = end{link: l, peer: &l.ends[0], host: b, port: bPort}
	n.links = append(n.links, l)
	return &l.ends[0], &l.ends[1]
}

// deliverDue delivers all due segments in both directions, including any resets they trigger.
func (l *link) deliverDue(now time.Time) {
	for l.ends[0].receive(now) || l.ends[1].receive(now) {
		l.notify()
	}
}

// nextDue returns the next segment's arrival time, or zero if none can be delivered.
func (l *link) nextDue() (at time.Time) {
	for i := range l.ends {
		e := &l.ends[i]
		if !e.mayReceive() {
			continue
		}
		if due := e.inFlight[0].due; at.IsZero() || due.Before(at) {
			at = due
		}
	}
	return at
}

// notify wakes the goroutines blocked on either end.
func (l *link) notify() {
	if l.wake != nil {
		close(l.wake)
		l.wake = nil
	}
}

func (l *link) waiting() <-chan struct{} {
	if l.wake == nil {
		l.wake = make(chan struct{})
	}
	return l.wake
}

// send queues a segment for in-order delivery to the peer.
func (e *end) send(s segment, now time.Time) {
	p := e.peer
	if e.link.forgotten {
		p.bytes += len(s.data) // it stays in the send buffer
		return
	}
	s.due = now.Add(e.link.net.latency(e.host, p.host))
	if n := len(p.inFlight); n > 0 && s.due.Before(p.inFlight[n-1].due) {
		s.due = p.inFlight[n-1].due
	}
	if rate := e.link.net.path(e.host, p.host).BytesPerSecond; rate > 0 {
		s.due = s.due.Add(time.Duration(len(s.data)) * time.Second / time.Duration(rate))
	}
	p.inFlight = append(p.inFlight, s)
	p.bytes += len(s.data)
}

// mayReceive reports whether a segment is in flight, and the path lets it pass.
func (e *end) mayReceive() bool {
	if len(e.inFlight) == 0 || !e.link.net.reachable(e.peer.host, e.host) {
		return false
	}
	mtu := e.link.net.path(e.peer.host, e.host).MTU
	return mtu == 0 || len(e.inFlight[0].data) <= mtu
}

// receive processes the next segment if it is due and the path is not partitioned, and reports whether
// it did.
func (e *end) receive(now time.Time) bool {
	if !e.mayReceive() || now.Before(e.inFlight[0].due) {
		return false
	}
	s := e.inFlight[0]
	e.inFlight[0] = segment{}
	e.inFlight = e.inFlight[1:]
	switch {
	case s.kind == rstSegment:
		e.reset = true
	case s.kind == finSegment:
		e.eof = true
	case e.closed || e.reset:
		e.bytes -= len(s.data)
		e.send(segment{kind: rstSegment}, now) // data for a closed socket triggers an RST
	default:
		e.arrived = append(e.arrived, s.data...)
	}
	return true
}

// shut closes e and sends the peer a segment of kind last. As in Linux, a FIN becomes an RST if there
// is unread data.
func (e *end) shut(last segmentKind) {
	if e.closed {
		return
	}
	now := time.Now()
	if len(e.arrived) > 0 {
		last = rstSegment
	}
	if !e.writeClosed || last == rstSegment {
		e.send(segment{kind: last}, now)
	}
	e.closeSilently()
	e.link.deliverDue(now)
}

// closeSilently closes e without notifying the peer.
func (e *end) closeSilently() {
	e.closed, e.writeClosed = true, true
	e.bytes -= len(e.arrived)
	e.arrived = nil
	e.link.notify()
	if e.peer.closed {
		e.link.net.removeLink(e.link)
	}
}

// dropInFlight discards the segments in flight to e.
func (e *end) dropInFlight() {
	for _, s := range e.inFlight {
		e.bytes -= len(s.data)
	}
	e.inFlight = nil
}
