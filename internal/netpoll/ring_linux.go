package netpoll

import "sync/atomic"

const (
	ringItems = 4 << 10
	ringBytes = 512 << 10
	// The writer publishes at least every ringBatch items. It wakes a sleeping reader only every
	// ringWake items, because a wakeup costs as much as several requests.
	ringBatch, ringWake = 32, 128
)

// ring is a lock-free single-producer, single-consumer queue of items with optional payloads. It never
// blocks: when it is full, reserve fails and the writer is woken once space is available.
type ring struct {
	reader, writer *epoll // used to wake each side

	_       [64]byte      // padding against false sharing
	filled  atomic.Uint64 // total items visible to the reader
	starved atomic.Bool   // the writer is waiting for space

	_     [64]byte
	freed atomic.Uint64 // total items released by the reader, with their payloads

	_ [64]byte
	// Fields owned by the writer.
	written     uint64 // total items written
	published   uint64 // last value stored in filled
	notified    uint64 // value of written at the last wakeup check
	end         uint64 // end offset of the payloads written
	cachedFreed uint64 // last loaded value of freed
	freeEnd     uint64 // end offset of the payloads released as of cachedFreed
	waitFreed   uint64 // the writer resumes when freed reaches this; 0 if not waiting
	overflow    []item // control items that did not fit

	_ [64]byte
	// Fields owned by the reader.
	consumed     uint64 // total items read
	cachedFilled uint64 // last loaded value of filled

	items [ringItems]item
	bytes [ringBytes]byte
}

// item is a message about a connection.
type item struct {
	conn *threadConn
	end  uint64 // end offset of the payload; increases without wrapping
	n    uint32 // payload length in bytes
	kind msgKind
}

// msgKind is the message type of an item.
type msgKind uint8

const (
	// Requests from the event loop to an I/O thread.
	msgAttach      msgKind = iota // take over the socket
	msgWrite                      // write the payload
	msgDirectWrite                // write threadConn.directBuf without copying
	msgDirectRead                 // start the direct read in threadConn.readRequest
	msgPause                      // stop reading
	msgResume                     // resume reading
	msgDetach                     // flush output, then hand back the socket
	msgClose                      // flush output, then close the socket
	msgQuit                       // exit once pending closes have finished
	// Results from an I/O thread to the event loop.
	msgData       // the payload was read from the socket
	msgDirectData // n bytes were read directly into the session's buffer
	msgEOF        // the connection ended or failed; see threadConn.err
	msgDrained    // the thread can accept more output
	msgDetached   // the socket was handed back
)

// reserve returns at least minBytes of free space for the next item's payload, or nil if the ring is
// full.
func (r *ring) reserve(minBytes int) []byte {
	if len(r.overflow) > 0 {
		return nil
	}
	if buf := r.freeSpace(minBytes); buf != nil {
		return buf
	}
	r.refresh()
	buf := r.freeSpace(minBytes)
	if buf == nil {
		r.awaitHalf()
	}
	return buf
}

// await arranges for the writer to resume once freed reaches n.
func (r *ring) await(n uint64) {
	if r.waitFreed == 0 || n < r.waitFreed {
		r.waitFreed = n
	}
}

// awaitHalf makes the writer wait until half the outstanding items are released, so the two sides do
// not wake each other for every item.
func (r *ring) awaitHalf() { r.await(r.cachedFreed + (r.written-r.cachedFreed+1)/2) }

func (r *ring) freeSpace(minBytes int) []byte {
	if r.written-r.cachedFreed == ringItems {
		return nil
	}
	free, at := ringBytes-int(r.end-r.freeEnd), int(r.end%ringBytes)
	toEnd := ringBytes - at
	switch {
	case min(free, toEnd) >= minBytes:
		return r.bytes[at : at+min(free, toEnd)]
	case free-toEnd >= minBytes:
		r.end += uint64(toEnd) // the tail is too short: wrap around
		return r.bytes[:free-toEnd]
	}
	return nil
}

// refresh reloads the writer's cached view of the released space.
func (r *ring) refresh() {
	free := r.freed.Load()
	switch {
	case free == r.written:
		r.freeEnd = r.end
	case free != r.cachedFreed:
		r.freeEnd = r.items[(free-1)%ringItems].end
	}
	r.cachedFreed = free
}

// commit appends an item whose payload is the first n bytes of the last reservation.
func (r *ring) commit(l *threadConn, k msgKind, n int) {
	r.end += uint64(n)
	r.push(item{conn: l, kind: k, end: r.end, n: uint32(n)})
}

// pushControl appends an item without a payload. It never fails or reorders: if the ring is full, the
// item waits in overflow.
func (r *ring) pushControl(it item) {
	if r.freeSpace(0) == nil {
		r.refresh()
	}
	if len(r.overflow) > 0 || r.freeSpace(0) == nil {
		r.overflow = append(r.overflow, it)
		r.awaitHalf()
		return
	}
	it.end = r.end
	r.push(it)
}

func (r *ring) push(it item) {
	r.items[r.written%ringItems] = it
	r.written++
	switch {
	case r.written-r.notified >= ringWake:
		r.publish()
	case r.written-r.published >= ringBatch:
		r.published = r.written
		r.filled.Store(r.written)
	}
}

// publish makes all written items visible and wakes the reader if it is asleep.
func (r *ring) publish() {
	if r.written == r.notified {
		return
	}
	r.published, r.notified = r.written, r.written
	r.filled.Store(r.written)
	if r.reader.asleep.Load() {
		r.reader.wake()
	}
}

// tryUnblock reports whether the space that the writer was waiting for is now free. If so, it retries
// the overflow items.
func (r *ring) tryUnblock() bool {
	if r.waitFreed == 0 || r.freed.Load() < r.waitFreed {
		return false
	}
	r.refresh()
	waiting := r.overflow
	r.overflow, r.waitFreed = nil, 0
	for _, it := range waiting {
		r.pushControl(it)
	}
	return true
}

// canSleep reports whether the writer may sleep, which is false if the space it waits for is already
// free. A waiting writer is registered for a wakeup.
func (r *ring) canSleep() bool {
	r.starved.Store(r.waitFreed != 0)
	return r.waitFreed == 0 || r.freed.Load() < r.waitFreed
}

// next returns the next item, or nil. The item and its payload are valid until release.
func (r *ring) next() *item {
	if r.consumed == r.cachedFilled {
		if r.cachedFilled = r.filled.Load(); r.consumed == r.cachedFilled {
			return nil
		}
	}
	r.consumed++
	return &r.items[(r.consumed-1)%ringItems]
}

// unread makes next return the last item again.
func (r *ring) unread() { r.consumed-- }

// data returns an item's payload, which aliases the ring.
func (r *ring) data(it *item) []byte {
	start := (it.end - uint64(it.n)) % ringBytes
	return r.bytes[start : start+uint64(it.n) : start+uint64(it.n)]
}

// hasItems reports whether there are items to read.
func (r *ring) hasItems() bool { return r.consumed != r.filled.Load() }

// release returns the space of all consumed items to the writer.
func (r *ring) release() {
	if r.freed.Load() == r.consumed {
		return
	}
	r.freed.Store(r.consumed)
	if r.starved.Load() && r.writer.asleep.Load() {
		r.writer.wake()
	}
}
