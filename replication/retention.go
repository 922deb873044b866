package replication

import (
	"errors"
	"math"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/replication/internal/spool"
)

const (
	// minRetainedBytes is how much may be retained however small the dataset is.
	minRetainedBytes = 64 << 20
	// maxInFlightBytes is how much is kept of what a consumer was sent but has not acknowledged. It exceeds the
	// socket buffers of both ends.
	maxInFlightBytes = 16 << 20
	// maxSpillLag is how many bytes the disk may fall behind.
	maxSpillLag = 64 << 20
	// diskReserve is the free space that retention leaves in addition to the dataset's size.
	diskReserve = 64 << 20
	// absentAfter is the silence after which a connected consumer counts as absent.
	absentAfter = 3 * time.Second
	maxSlots    = 64
)

var (
	errSpillLag  = errors.New("the disk cannot keep up")
	errDiskSpace = errors.New("the disk has too little free space")
)

// retention keeps the part of a monitored master's stream that has left the backlog, but that an absent consumer
// needs for a partial resync. It never delays a write: at any limit it gives up, and the consumer needs a full sync.
type retention struct {
	options spool.Options
	space   func() (dataset, free int64) // Options.Space
	log     Log

	enabled   bool
	hasRoom   bool // the disk had enough free space at the last tick
	slots     []slot
	shared    bool       // the last announcement in the stream listed slots
	spool     *spool.Log // ends where the backlog starts; nil if nothing is retained
	maxMemory int64      // limits the spool while the disk is behind; otherwise 0
}

// slot is the position of an absent consumer.
type slot struct {
	name   string // Replica.Name, or unknownConsumers
	copyID string // recognizes a replica at a new address; may be ""
	from   Offset
	since  time.Time // set by the next tick
}

// unknownConsumers names the slot for the replicas and backup streams of a new master's predecessor. It expires
// after reconnectWindow.
const unknownConsumers = "the previous master's consumers"

func (s slot) isFor(r *Replica) bool {
	return r.resumes() && (s.name == r.Name() || s.copyID != "" && s.copyID == r.peer.copyID)
}

// resumes reports whether r is a consumer that requests a partial resync after an interruption.
func (r *Replica) resumes() bool {
	return !r.legacySync && !r.peer.RDBOnly && (r.peer.Port != 0 || r.peer.Observer)
}

// open adds a slot, unless its consumer has one.
func (t *retention) open(s slot) {
	if t.enabled && len(t.slots) < maxSlots && !slices.ContainsFunc(t.slots, func(o slot) bool { return o.name == s.name }) {
		t.slots = append(t.slots, s)
	}
}

func (t *retention) close(name string) {
	t.slots = slices.DeleteFunc(t.slots, func(s slot) bool { return s.name == name })
}

// onConnect closes the slot of r, whose cursor takes over.
func (t *retention) onConnect(r *Replica) {
	t.slots = slices.DeleteFunc(t.slots, func(s slot) bool { return s.isFor(r) })
}

// onDisconnect opens a slot for r, unless it has already reconnected as one of the others.
func (t *retention) onDisconnect(r *Replica, others []*Replica) {
	if r.state != Online || !r.resumes() {
		return
	}
	s := slot{name: r.Name(), copyID: r.copyID, from: max(r.cursor.neededFrom(), r.cursor.s.oldest())}
	if !slices.ContainsFunc(others, s.isFor) {
		t.open(s)
	}
}

// neededFrom returns the lowest offset of any slot.
func (t *retention) neededFrom() Offset {
	from := Offset(math.MaxInt64)
	for _, s := range t.slots {
		from = min(from, s.from)
	}
	return from
}

// clear discards all slots and retained bytes. No cursor may be reading them.
func (t *retention) clear() {
	t.slots = nil
	t.closeSpool()
}

func (t *retention) closeSpool() {
	if t.spool != nil {
		t.spool.Close()
		t.spool, t.maxMemory = nil, 0
	}
}

func (t *retention) memory() int64 {
	if t.spool == nil {
		return 0
	}
	return t.spool.Memory()
}

// trim trims the backlog to keep, and retains what leaves it from the offset from on.
func (t *retention) trim(backlog *ring, keep, from Offset) {
	switch {
	case from >= keep && (t.spool == nil || from >= backlog.first):
		t.closeSpool()
		backlog.trim(keep)
		return
	case t.spool == nil:
		t.spool = spool.New(int64(backlog.first), t.options)
	}
	backlog.trimInto(keep, t.spool.Append)
	t.spool.Trim(int64(from))
}

// fault returns the reason why the retained bytes must be discarded, or nil.
func (t *retention) fault(retained int64) error {
	switch memory := t.memory(); {
	case t.spool == nil:
		return nil
	case !t.hasRoom && retained > spool.MemoryBudget:
		return errDiskSpace
	case memory <= maxSpillLag:
		t.maxMemory = 0
	case t.maxMemory == 0: // a large command or a whole output buffer arrives in one piece
		t.maxMemory = memory + maxSpillLag
	case memory > t.maxMemory:
		return errSpillLag
	}
	return t.spool.Err()
}

// expire closes the slots that are older than ttl, or begin before the offset floor.
func (t *retention) expire(floor Offset, ttl time.Duration, now time.Time) {
	kept := t.slots[:0]
	for _, s := range t.slots {
		if s.since.IsZero() {
			s.since = now
		}
		switch age := now.Sub(s.since); {
		case s.name == unknownConsumers && age > reconnectWindow:
		case s.from < floor:
			t.log.printf(Notice, "No longer retaining the replication stream for %s: it is larger than the dataset", s.name)
		case ttl > 0 && age > ttl:
			t.log.printf(Notice, "No longer retaining the replication stream for %s: repl-backlog-ttl has passed", s.name)
		default:
			kept = append(kept, s)
		}
	}
	t.slots = kept
}

// retainFor opens a slot at the start of the backlog, for a server that a new master expects.
func (s *Stream) retainFor(c Copy) {
	s.retention.open(slot{name: c.Addr, copyID: c.ID, from: s.ring.first})
}

// setRetaining says whether this server is a monitored master.
func (s *Stream) setRetaining(on bool) {
	t := &s.retention
	was := t.enabled
	if t.enabled = on && t.space != nil; was && !t.enabled {
		t.slots = nil
	} else if !was && t.enabled && s.id2 != "" {
		s.retainFor(Copy{Addr: unknownConsumers})
	}
}

// limitRetention runs on every tick. It calls drop for each consumer whose position is no longer retained.
func (s *Stream) limitRetention(conf *Config, consumers []*Replica, now time.Time, drop func(*Replica)) {
	t := &s.retention
	if !t.enabled && t.spool == nil {
		return
	}
	dataset, free := t.space()
	t.hasRoom = free < 0 || free >= dataset+diskReserve
	limit, err := max(dataset, minRetainedBytes), t.fault(s.retained())
	for _, r := range slices.Clone(consumers) {
		if r.cursor == nil {
			continue
		}
		behind := int64(s.ring.first - r.cursor.pos)
		if behind-s.large.largestAfter(r.cursor.pos) > max(limit, conf.Output.Hard) || behind > 0 && err != nil {
			t.log.printf(Warning, "Disconnecting replica %s: the stream that it lacks cannot be retained", r.Name())
			drop(r)
		} else if r.streaming && conf.Output.Hard > 0 && r.isAbsent(now) {
			t.takeOver(r)
		}
	}
	if err != nil {
		t.log.printf(Warning, "Discarding the retained replication stream, so absent replicas will need a full sync: %s", err)
		t.clear()
	}
	t.expire(s.ring.first-Offset(limit), conf.BacklogTTL, now)
	s.trim()
}

// takeOver retains the output of the connected consumer r, if it can, so that the output limit no longer applies.
func (t *retention) takeOver(r *Replica) {
	if t.enabled && t.hasRoom && r.cursor != nil && r.resumes() {
		r.cursor.beginCatchUp()
	}
}

// isAbsent reports whether output is piling up for a consumer that is silent, and not because of a large command.
func (r *Replica) isAbsent(now time.Time) bool {
	c := r.cursor
	return r.resumes() && r.lag(now) > absentAfter && c.Lag() > c.s.size+spool.MemoryBudget && len(c.s.large.after(r.ackOffset)) == 0
}

// oldest returns the lowest offset from which the stream can be read.
func (s *Stream) oldest() Offset {
	if l := s.retention.spool; l != nil {
		return Offset(l.Start())
	}
	return s.ring.first
}

// retained returns the number of bytes that are available before the backlog.
func (s *Stream) retained() int64 { return int64(s.ring.first - s.oldest()) }

// beginCatchUp lets the bytes that c has not read leave the backlog, until its lag fits the backlog again.
func (c *Cursor) beginCatchUp() {
	if c.catchUp == nil {
		c.catchUp = new(spool.Reader)
	}
}

// neededFrom returns the lowest offset that c's consumer may request after an interruption. That precedes its
// last ACK, because it may restart from a file.
func (c *Cursor) neededFrom() Offset {
	if !c.remote || !c.s.retention.enabled {
		return c.pos
	}
	return min(c.pos, max(c.acked, c.pos-maxInFlightBytes)-Offset(c.s.size))
}
