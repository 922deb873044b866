package node

import (
	"errors"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/cluster"
	buswire "github.com/vedette-ha/vedette/server/cluster/wire"
)

// busLink is a connection of the cluster bus, as the loop drives it.
type busLink struct {
	node *Node
	link *cluster.Link
	conn netpoll.Conn

	in []byte // the beginning of a packet

	// What has to be written. Messages wait until everything else has gone, so that they never
	// make a node look dead.
	writing   []byte // was begun
	packets   [][]byte
	messages  [][]byte
	queued    int
	wantWrite bool
	isQueued  bool // in bus.toWrite
	closed    bool
}

// busWrite is how much goes to the socket at once, or is taken from it.
const busWrite = 64 << 10

// Handle handles an event of the poller whose owner is a connection of the bus.
func Handle(ev *netpoll.Event) {
	b := ev.Owner.(*busLink)
	if ev.Writable && !b.closed {
		b.flush()
	}
	if ev.Readable && !b.closed {
		b.read()
	}
}

// read takes what has arrived, once, and handles the whole packets in it.
func (b *busLink) read() {
	n := b.node
	size, err := b.conn.Read(n.bus.in)
	if err != nil {
		if !errors.Is(err, netpoll.ErrAgain) {
			b.lost()
		}
		return
	}
	buf := n.bus.in[:size]
	if len(b.in) > 0 {
		b.in = append(b.in, buf...)
		buf = b.in
	}
	used, err := b.handle(buf)
	switch {
	case b.closed:
	case err != nil:
		n.log.Warn().Err(err).Msgf("Bad message length or signature received on the cluster bus from %s", b.conn.RemoteAddr())
		b.lost()
	case used == len(buf):
		b.in = nil
	case len(b.in) > 0:
		b.in = append(b.in[:0], buf[used:]...)
	default:
		b.in = append([]byte(nil), buf[used:]...)
	}
}

// handle takes whole packets from buf and returns how many bytes they had. An error means that
// no more can be understood.
func (b *busLink) handle(buf []byte) (used int, err error) {
	for !b.closed && len(buf)-used >= buswire.HeadBytes {
		length, err := buswire.Length(buf[used:], b.messageMost())
		if err != nil {
			return used, err
		}
		if len(buf)-used < length {
			break
		}
		b.packet(buf[used : used+length])
		used += length
	}
	return used, nil
}

// messageMost is how long a message may be. Somebody who is no node that we know gets little memory.
func (b *busLink) messageMost() int {
	most := int(b.node.cfg.ProtoMaxBulkLen)
	if b.link.Node == nil {
		return min(most, 1<<20)
	}
	return most
}

// packet handles one. What cannot be understood is ignored, as other versions may know more.
func (b *busLink) packet(bytes []byte) {
	n := b.node
	if secret := n.cfg.ClusterSecret; secret != "" && !buswire.Sealed(bytes, []byte(secret)) {
		n.warnStranger(b)
		b.lost()
		return
	}
	p, err := buswire.Parse(bytes)
	if err != nil {
		if !errors.Is(err, buswire.ErrUnknown) {
			n.log.Warn().Err(err).Msgf("A packet of the cluster bus from %s makes no sense", b.conn.RemoteAddr())
		}
		return
	}
	if n.bus.deaf && int(p.Type) == n.bus.deafTo {
		return
	}
	n.Received(b.link, p, n.now())
	n.step() // p is only valid as long as the bytes are
}

// send queues a packet. The bytes may be shared with other links.
func (b *busLink) send(packet []byte, message bool) {
	if b.closed { // by an earlier packet of the same decision
		return
	}
	if message {
		b.messages = append(b.messages, packet)
	} else {
		b.packets = append(b.packets, packet)
	}
	b.count(len(packet))
	if limit := b.node.cfg.ClusterLinkSendbufLimit; limit > 0 && uint64(b.queued) > limit {
		b.node.log.Warn().Msgf("Freeing cluster link to %s: it exceeds cluster-link-sendbuf-limit", b.conn.RemoteAddr())
		b.close()
		b.node.Overrun(b.link, b.node.now())
		return
	}
	if !b.isQueued && !b.wantWrite {
		b.isQueued = true
		b.node.bus.toWrite = append(b.node.bus.toWrite, b)
	}
}

// count notes that more bytes wait, or fewer.
func (b *busLink) count(bytes int) {
	b.queued += bytes
	b.node.bus.queued += bytes
}

// flush writes what the socket takes, and asks to be told when it takes more.
func (b *busLink) flush() {
	for b.queued > 0 {
		if len(b.writing) == 0 {
			b.refill()
		}
		n, err := b.conn.Write(b.writing)
		if err != nil && !errors.Is(err, netpoll.ErrAgain) {
			b.lost()
			return
		}
		b.writing = b.writing[n:]
		b.count(-n)
		if err != nil || len(b.writing) > 0 {
			break
		}
	}
	if want := b.queued > 0; want != b.wantWrite {
		b.wantWrite = want
		b.conn.WantWrite(want)
	}
}

// refill takes the next packets, some at a time: a whole queue of messages would be in the way
// of what comes meanwhile.
func (b *busLink) refill() {
	queue := &b.packets
	if len(*queue) == 0 {
		queue = &b.messages
	}
	taken := 0
	b.writing = nil
	for taken < len(*queue) && (taken == 0 || len(b.writing)+len((*queue)[taken]) <= busWrite) {
		if taken == 0 {
			b.writing = (*queue)[0]
		} else {
			b.writing = append(b.writing[:len(b.writing):len(b.writing)], (*queue)[taken]...)
		}
		taken++
	}
	if *queue = (*queue)[taken:]; len(*queue) == 0 {
		*queue = nil
	}
}

// lost ends a connection that is of no use, and tells the State.
func (b *busLink) lost() {
	if !b.closed {
		b.close()
		b.node.Lost(b.link, b.node.now())
	}
}

func (b *busLink) close() {
	b.closed = true
	b.count(-b.queued)
	b.packets, b.messages, b.writing, b.in = nil, nil, nil, nil
	b.conn.Close()
}
