package netpoll

import "sync/atomic"

const (
	ringItems = 4 << 10
	ringBytes = 512 << 10
	// ringBatch is after how many items a reader who is awake hears of them at the latest, and
	// ringWake after how many one who sleeps is woken, which takes as long as some requests.
	ringBatch, ringWake = 32, 128
)

// ring carries items, and bytes that belong to them, from one goroutine to another, in order.
// One writes and the other reads, so it needs no lock. Neither waits: the writer of a full
// ring is told that there is no room, and woken when there is.
type ring struct {
	reader, writer *epoll // what they sleep in

	_       [64]byte      // what one side writes often is not next to what the other does
	filled  atomic.Uint64 // how many items the reader may look at
	starved atomic.Bool   // the writer sleeps until there is room

	_     [64]byte
	freed atomic.Uint64 // how many items, and their bytes, the writer may write over

	_ [64]byte
	// The writer's own.
	put      uint64 // items so far
	told     uint64 // which the reader may look at
	called   uint64 // for which it would have been woken
	end      uint64 // bytes so far
	free     uint64 // freed, when it was last looked at
	freeEnd  uint64 // up to where the bytes were free then
	awaits   uint64 // goes on once the reader has freed this number of items; 0: waits for none
	unplaced []item // items without bytes that found no room

	_ [64]byte
	// The reader's own.
	got  uint64 // items so far
	seen uint64 // filled, when it was last looked at

	items [ringItems]item
	bytes [ringBytes]byte
}

// item is a message about a connection.
type item struct {
	line *line
	end  uint64 // where its bytes end, counted from the first that the ring had
	n    uint32 // how many they are
	kind kind
}

// kind is what an item says.
type kind uint8

const (
	// To a thread.
	take   kind = iota // read and write this socket from now on
	send               // its bytes
	lend               // line.loan, from where it is
	fetch              // bytes to where line.wanted says
	pause              // do not read
	resume             // read again
	leave              // send what you have, and give it back
	shut               // send what you have, and close it
	quit               // end, once all that are to be closed are
	// From a thread.
	arrived // these bytes
	fetched // a number of bytes are where they were wanted
	ended   // it has ended, or broken: see line.why
	drained // there is room for more output
	left    // given back
)

// room returns free memory for the bytes of the next item, at least as many as asked for, or
// nil.
func (r *ring) room(least int) []byte {
	if len(r.unplaced) > 0 {
		return nil
	}
	if room := r.look(least); room != nil {
		return room
	}
	r.refresh()
	room := r.look(least)
	if room == nil {
		r.awaitHalf()
	}
	return room
}

// await has the writer go on once the reader has freed n items.
func (r *ring) await(n uint64) {
	if r.awaits == 0 || n < r.awaits {
		r.awaits = n
	}
}

// awaitHalf leaves some distance to full, so that both sides do not wake each other for every
// item.
func (r *ring) awaitHalf() { r.await(r.free + (r.put-r.free+1)/2) }

func (r *ring) look(least int) []byte {
	if r.put-r.free == ringItems {
		return nil
	}
	free, at := ringBytes-int(r.end-r.freeEnd), int(r.end%ringBytes)
	toEnd := ringBytes - at
	switch {
	case min(free, toEnd) >= least:
		return r.bytes[at : at+min(free, toEnd)]
	case free-toEnd >= least:
		r.end += uint64(toEnd) // the rest is too short
		return r.bytes[:free-toEnd]
	}
	return nil
}

// refresh looks how much the reader has freed.
func (r *ring) refresh() {
	free := r.freed.Load()
	switch {
	case free == r.put:
		r.freeEnd = r.end
	case free != r.free:
		r.freeEnd = r.items[(free-1)%ringItems].end
	}
	r.free = free
}

// add writes an item with the first n bytes of the memory that room returned last.
func (r *ring) add(l *line, k kind, n int) {
	r.end += uint64(n)
	r.place(item{line: l, kind: k, end: r.end, n: uint32(n)})
}

// say writes an item without bytes: sooner or later it arrives, and in order.
func (r *ring) say(it item) {
	if r.look(0) == nil {
		r.refresh()
	}
	if len(r.unplaced) > 0 || r.look(0) == nil {
		r.unplaced = append(r.unplaced, it)
		r.awaitHalf()
		return
	}
	it.end = r.end
	r.place(it)
}

func (r *ring) place(it item) {
	r.items[r.put%ringItems] = it
	r.put++
	switch {
	case r.put-r.called >= ringWake:
		r.publish()
	case r.put-r.told >= ringBatch:
		r.told = r.put
		r.filled.Store(r.put)
	}
}

// publish tells the reader of all items.
func (r *ring) publish() {
	if r.put == r.called {
		return
	}
	r.told, r.called = r.put, r.put
	r.filled.Store(r.put)
	if r.reader.asleep.Load() {
		r.reader.wake()
	}
}

// relieved reports whether what the writer waits for has happened.
func (r *ring) relieved() bool {
	if r.awaits == 0 || r.freed.Load() < r.awaits {
		return false
	}
	r.refresh()
	waiting := r.unplaced
	r.unplaced, r.awaits = nil, 0
	for _, it := range waiting {
		r.say(it)
	}
	return true
}

// mayRest is asked by a writer who is about to sleep: not if what it waits for has happened.
func (r *ring) mayRest() bool {
	r.starved.Store(r.awaits != 0)
	return r.awaits == 0 || r.freed.Load() < r.awaits
}

// next returns an item, or nil. It and its bytes stay until release.
func (r *ring) next() *item {
	if r.got == r.seen {
		if r.seen = r.filled.Load(); r.got == r.seen {
			return nil
		}
	}
	r.got++
	return &r.items[(r.got-1)%ringItems]
}

// back makes next return the last item again.
func (r *ring) back() { r.got-- }

// data is the memory of an item's bytes.
func (r *ring) data(it *item) []byte {
	start := (it.end - uint64(it.n)) % ringBytes
	return r.bytes[start : start+uint64(it.n) : start+uint64(it.n)]
}

// waiting reports whether there are items to read.
func (r *ring) waiting() bool { return r.got != r.filled.Load() }

// release lets the writer use the memory of all that was read.
func (r *ring) release() {
	if r.freed.Load() == r.got {
		return
	}
	r.freed.Store(r.got)
	if r.starved.Load() && r.writer.asleep.Load() {
		r.writer.wake()
	}
}
