package rdb

import (
	"encoding/binary"
	"strconv"

	"github.com/vedette-ha/vedette/internal/encoding/listpack"
)

// Stream entry flags.
//
// Entries are stored in nodes, each a listpack keyed by the ID of its first entry. The listpack starts
// with a master entry: the live count, the deleted count, the first entry's field count and field
// names, and 0. Each entry holds its flags, its ID as a delta from the node's, its field count, its
// fields and values, and the number of listpack elements it used. With entrySameFields, the field count
// and names are omitted.
const (
	entryDeleted    = 1
	entrySameFields = 2
)

// less reports whether a comes before b.
func (a StreamID) less(b StreamID) bool {
	return a.MS < b.MS || a.MS == b.MS && a.Seq < b.Seq
}

// stream reads a stream of any of its types.
func (in *input) stream(t Type) *Stream {
	s := &Stream{}
	var w nodeValidator
	for n := in.count(); n > 0 && in.err == nil; n-- {
		in.streamNode(s, &w)
	}
	at := in.offset()
	s.Length = in.count()
	s.LastID = in.streamID()
	s.EntriesAdded = s.Length
	if t >= TypeStreamListpacks2 {
		in.streamID() // skip the stream's first ID, which is recomputed from the nodes
		s.MaxDeletedID = in.streamID()
		s.EntriesAdded = in.count()
	}
	s.FirstID = w.oldest
	if in.err == nil && s.Length != w.valid {
		in.failf(at, "a stream has %d entries but declares %d", w.valid, s.Length)
	}
	if in.err == nil && s.LastID.less(w.last) {
		in.fail(at, "a stream's last id is before its last entry")
	}
	for n := in.count(); n > 0 && in.err == nil; n-- {
		s.Groups = append(s.Groups, in.streamGroup(t))
	}
	if t >= TypeStreamIdempotent {
		s.Idempotence = in.idempotence()
	}
	return s
}

func (in *input) idempotence() *StreamIdempotence {
	i := &StreamIdempotence{Seconds: in.count(), MaxSize: in.count()}
	for n := in.count(); n > 0 && in.err == nil; n-- {
		p := StreamProducer{Name: in.string(nil)}
		for n := in.count(); n > 0 && in.err == nil; n-- {
			p.Records = append(p.Records, StreamRecord{IID: in.string(nil), Entry: in.streamID()})
		}
		i.Producers = append(i.Producers, p)
	}
	i.Added, i.Duplicates = in.count(), in.count()
	return i
}

// streamID reads an ID stored as two length-encoded integers.
func (in *input) streamID() StreamID {
	return StreamID{MS: in.count(), Seq: in.count()}
}

// rawStreamID reads an id as 16 bytes, big endian so that they sort.
func (in *input) rawStreamID() StreamID {
	p := in.take(16)
	if p == nil {
		return StreamID{}
	}
	return StreamID{MS: binary.BigEndian.Uint64(p), Seq: binary.BigEndian.Uint64(p[8:])}
}

// streamNode reads a node of s.
func (in *input) streamNode(s *Stream, w *nodeValidator) {
	at := in.offset()
	key := in.string(nil)
	if in.err == nil && len(key) != 16 {
		in.failf(at, "a stream node has a key of %d bytes, expected 16", len(key))
	}
	lp := in.listpack(nil)
	if in.err != nil {
		return
	}
	node := StreamNode{
		ID:       StreamID{MS: binary.BigEndian.Uint64(key), Seq: binary.BigEndian.Uint64(key[8:])},
		Listpack: lp,
	}
	if !w.node(node) {
		in.fail(at, "a node of a stream is corrupt")
	}
	s.Nodes = append(s.Nodes, node)
}

// nodeValidator validates the nodes of a stream, entry by entry.
type nodeValidator struct {
	valid        uint64 // live entries so far
	seen         bool   // whether any entry was seen, live or deleted
	last, oldest StreamID

	lp   []byte
	at   int // offset of the next element in lp, or -1
	left int // elements remaining in lp
	bad  bool
}

func (w *nodeValidator) next() listpack.Element {
	if w.at < 0 {
		w.bad = true
		return listpack.Element{}
	}
	e := listpack.Get(w.lp, w.at)
	w.at = listpack.Next(w.lp, w.at)
	w.left--
	return e
}

func (w *nodeValidator) int() int64 {
	e := w.next()
	if e.IsInt {
		return e.Int
	}
	n, err := strconv.ParseInt(string(e.Str), 10, 64)
	w.bad = w.bad || err != nil
	return n
}

// count reads an element count and checks it against the remaining elements.
func (w *nodeValidator) count() int {
	n := w.int()
	if n < 0 || n > int64(w.left) {
		w.bad = true
		return 0
	}
	return int(n)
}

func (w *nodeValidator) skip(n int) {
	for ; n > 0 && !w.bad; n-- {
		w.next()
	}
}

// node validates a node and counts its entries. The listpack itself must already be validated.
func (w *nodeValidator) node(n StreamNode) bool {
	w.lp, w.at, w.left, w.bad = n.Listpack, listpack.First(n.Listpack), listpack.Len(n.Listpack), false
	valid, deleted := w.int(), w.int()
	fields := w.count()
	w.skip(fields)
	if w.int() != 0 || w.bad {
		return false
	}
	for w.at >= 0 {
		id, isDeleted := w.entry(n.ID, fields)
		if w.bad || id.less(n.ID) || w.seen && !w.last.less(id) {
			return false
		}
		w.seen, w.last = true, id
		if isDeleted {
			deleted--
			continue
		}
		if valid--; w.valid == 0 {
			w.oldest = id
		}
		w.valid++
	}
	return valid == 0 && deleted == 0
}

// entry consumes one entry and returns its ID and deleted flag. first is the node's ID, and fields is
// the master entry's field count.
func (w *nodeValidator) entry(first StreamID, fields int) (id StreamID, isDeleted bool) {
	before := w.left
	flags := w.int()
	id = StreamID{MS: first.MS + uint64(w.int()), Seq: first.Seq + uint64(w.int())}
	if flags&entrySameFields != 0 {
		w.skip(fields)
	} else {
		w.skip(2 * w.count())
	}
	took := before - w.left
	w.bad = w.bad || w.int() != int64(took)
	return id, flags&entryDeleted != 0
}

// streamGroup reads a consumer group.
func (in *input) streamGroup(t Type) StreamGroup {
	g := StreamGroup{Name: in.string(nil), LastID: in.streamID(), EntriesRead: -1}
	if t >= TypeStreamListpacks2 {
		g.EntriesRead = int64(in.count())
	}
	pending := make(map[StreamID]bool) // true once the entry is listed under a consumer, or as having none
	n := in.count()
	g.Pending = preallocIfTrusted[StreamPending](in, n)
	for ; n > 0 && in.err == nil; n-- {
		at := in.offset()
		p := StreamPending{ID: in.rawStreamID(), DeliveredAt: int64(in.uint64()), Deliveries: in.count()}
		if _, duplicate := pending[p.ID]; duplicate {
			in.fail(at, "a stream group has the same entry pending twice")
		}
		pending[p.ID] = false
		g.Pending = append(g.Pending, p)
	}
	for n := in.count(); n > 0 && in.err == nil; n-- {
		g.Consumers = append(g.Consumers, in.streamConsumer(t, pending))
	}
	if t >= TypeStreamReleased {
		g.Released = in.claimPending(pending)
	}
	return g
}

// preallocIfTrusted returns a slice with capacity n if ReaderOptions.Own is set, and nil otherwise.
func preallocIfTrusted[T any](in *input, n uint64) []T {
	if !in.trustLengths || n == 0 || in.err != nil {
		return nil
	}
	return make([]T, 0, n)
}

// streamConsumer reads a consumer. Its pending entries must not belong to another consumer.
func (in *input) streamConsumer(t Type, pending map[StreamID]bool) StreamConsumer {
	c := StreamConsumer{Name: in.string(nil), SeenAt: int64(in.uint64())}
	c.ActiveAt = c.SeenAt
	if t >= TypeStreamListpacks3 {
		c.ActiveAt = int64(in.uint64())
	}
	c.Pending = in.claimPending(pending)
	return c
}

// claimPending reads a list of IDs (a consumer's PEL, or the pending entries without a consumer) and
// marks them as assigned in the group's pending map.
func (in *input) claimPending(pending map[StreamID]bool) []StreamID {
	n := in.count()
	ids := preallocIfTrusted[StreamID](in, n)
	for ; n > 0 && in.err == nil; n-- {
		at := in.offset()
		id := in.rawStreamID()
		if taken, known := pending[id]; in.err == nil && (!known || taken) {
			in.fail(at, "a stream consumer's pending entry is missing from the group's PEL or belongs to another consumer")
		}
		pending[id] = true
		ids = append(ids, id)
	}
	return ids
}
