package stream

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"iter"
)

// Defaults and limits of [Idempotence].
const (
	DefaultIdempotenceSeconds = 100
	DefaultIdempotenceSize    = 100
	MaxIdempotenceSeconds     = 86400
	MaxIdempotenceSize        = 10000
)

// Idempotence holds the settings and counters of XADD IDMP.
type Idempotence struct {
	Seconds    uint64 // lifetime of an idempotency ID, from its entry's timestamp
	MaxSize    uint64 // maximum number of ids for each producer
	Added      uint64 // idempotency IDs ever recorded
	Duplicates uint64 // duplicates ever detected
}

func defaultIdempotence() Idempotence {
	return Idempotence{Seconds: DefaultIdempotenceSeconds, MaxSize: DefaultIdempotenceSize}
}

// Record maps an idempotency id of a producer to the entry that it added.
type Record struct {
	IID   string
	Entry ID
}

// Producer holds the idempotency ids of one producer. It has at least one.
type Producer struct {
	Name    string
	records tree[Record] // keyed by ID{Seq: serial number}
	byIID   tree[uint64] // nameKey of the idempotency id → serial number
}

// Len returns the number of the producer's idempotency IDs.
func (p *Producer) Len() int { return p.records.count }

// Records returns the producer's idempotency IDs, oldest first.
func (p *Producer) Records() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for _, r := range p.records.from(ID{}) {
			if !yield(*r) {
				return
			}
		}
	}
}

// producerTable holds the idempotency IDs of a stream. It uses copy-on-write trees to support
// snapshots.
type producerTable struct {
	producers tree[Producer] // keyed by nameKey of the producer name
	byAge     tree[ID]       // {time of the entry, serial number} → key of the producer
	serial    uint64         // serial number of the newest record
	bytes     int64          // total length of names and ids
}

// nameKey maps a name to a tree key. 128 bits of SHA-256 are treated as collision-free.
func nameKey[T string | []byte](name T) ID {
	sum := sha256.Sum256([]byte(name))
	return ID{binary.BigEndian.Uint64(sum[:]), binary.BigEndian.Uint64(sum[8:])}
}

func (t *producerTable) memory() int64 {
	const perProducer, perRecord = 2 * 96, 80 // bytes for a producer's root pages and a record's tree items
	return t.bytes + t.producers.memory() + t.byAge.memory() +
		int64(t.producers.count)*perProducer + int64(t.byAge.count)*perRecord
}

// remove deletes a record, and its producer if it was the last.
func (t *producerTable) remove(o *token, key ID, serial uint64) {
	p, _ := t.producers.edit(o, key)
	r, _ := p.records.get(ID{Seq: serial})
	t.bytes -= int64(len(r.IID))
	t.byAge.remove(o, ID{r.Entry.MS, serial})
	p.byIID.remove(o, nameKey(r.IID))
	if p.records.remove(o, ID{Seq: serial}); p.Len() == 0 {
		t.bytes -= int64(len(p.Name))
		t.producers.remove(o, key)
	}
}

// Idempotence returns the stream's XADD IDMP settings and counters.
func (s *Stream) Idempotence() Idempotence { return s.idempotence }

// UsesIdempotence reports whether the stream has any non-default XADD IDMP state.
func (s *Stream) UsesIdempotence() bool {
	return s.idempotence != defaultIdempotence() || s.ProducerCount() > 0
}

// IdempotenceConfigured reports whether XADD IDMP was explicitly configured for the stream or has
// non-default state.
func (s *Stream) IdempotenceConfigured() bool { return s.configured || s.UsesIdempotence() }

// ConfigureIdempotence sets the XADD IDMP limits. If they differ from the current ones, it drops all
// idempotency IDs and returns true.
func (s *Stream) ConfigureIdempotence(seconds, maxSize uint64) bool {
	s.configured = true
	if s.idempotence.Seconds == seconds && s.idempotence.MaxSize == maxSize {
		return false
	}
	s.idempotence.Seconds, s.idempotence.MaxSize, s.iids = seconds, maxSize, producerTable{}
	return true
}

// CountDuplicate counts an XADD that was deduplicated.
func (s *Stream) CountDuplicate() { s.idempotence.Duplicates++ }

// ProducerCount returns the number of producers, including those whose ids have expired.
func (s *Stream) ProducerCount() int { return s.iids.producers.count }

// Producers iterates over the producers in an order that depends only on their names. They must not be
// modified.
func (s *Stream) Producers() iter.Seq[*Producer] {
	return func(yield func(*Producer) bool) {
		for _, p := range s.iids.producers.from(ID{}) {
			if !yield(p) {
				return
			}
		}
	}
}

// expired reports whether the idempotency ID of an entry with timestamp ms has expired at now. Both are
// Unix milliseconds.
func (s *Stream) expired(ms, now uint64) bool {
	return ms <= now && now-ms >= s.idempotence.Seconds*1000
}

// Tracked returns the number of producers and ids that have not expired at now.
func (s *Stream) Tracked(now uint64) (producers, ids int) {
	producers, ids = s.iids.producers.count, s.iids.byAge.count
	expired := map[ID]int{}
	for age, key := range s.iids.byAge.from(ID{}) {
		if !s.expired(age.MS, now) {
			break
		}
		ids--
		expired[*key]++
		if p, _ := s.iids.producers.get(*key); p.Len() == expired[*key] {
			producers--
		}
	}
	return producers, ids
}

// Recorded returns the ID of the entry that producer added with idempotency ID iid, unless iid has
// expired at now.
func (s *Stream) Recorded(producer, iid []byte, now uint64) (ID, bool) {
	p, ok := s.iids.producers.get(nameKey(producer))
	if !ok {
		return ID{}, false
	}
	serial, ok := p.byIID.get(nameKey(iid))
	if !ok {
		return ID{}, false
	}
	r, _ := p.records.get(ID{Seq: *serial})
	return r.Entry, !s.expired(r.Entry.MS, now)
}

// Record makes iid the newest id of a producer, and drops the oldest if there are too many.
func (s *Stream) Record(producer, iid []byte, entry ID) {
	s.idempotence.Added++
	s.record(producer, iid, entry)
}

// record stores an idempotency ID without updating the counters, and reports whether it is new.
func (s *Stream) record(producer, iid []byte, entry ID) bool {
	t, key, iidKey := &s.iids, nameKey(producer), nameKey(iid)
	isNew := true
	if p, ok := t.producers.get(key); ok {
		if serial, ok := p.byIID.get(iidKey); ok {
			isNew = false
			t.remove(s.owner, key, *serial)
		} else if oldest := p.records.first(); uint64(p.Len()) >= s.idempotence.MaxSize {
			t.remove(s.owner, key, oldest.id().Seq)
		}
	}
	if _, ok := t.producers.get(key); !ok {
		t.producers.put(s.owner, key, Producer{Name: string(producer)})
		t.bytes += int64(len(producer))
	}
	t.serial++
	t.bytes += int64(len(iid))
	p, _ := t.producers.edit(s.owner, key)
	p.records.put(s.owner, ID{Seq: t.serial}, Record{string(iid), entry})
	p.byIID.put(s.owner, iidKey, t.serial)
	t.byAge.put(s.owner, ID{entry.MS, t.serial}, key)
	return isNew
}

// expireBatch limits the idempotency IDs that one ExpireRecords call frees. An XADD records only one,
// so expiry keeps up.
const expireBatch = 64

// ExpireRecords frees some of the ids that have expired at now.
func (s *Stream) ExpireRecords(now uint64) {
	for n := 0; n < expireBatch && s.iids.byAge.count > 0; n++ {
		c := s.iids.byAge.first()
		if !s.expired(c.id().MS, now) {
			return
		}
		s.iids.remove(s.owner, *c.val(), c.id().Seq)
	}
}

var errIdempotence = errors.New("the idempotency settings of a stream are out of range")

// LoadIdempotence restores the XADD IDMP settings and counters. Call it before LoadRecord.
func (s *Stream) LoadIdempotence(i Idempotence) error {
	if i.Seconds < 1 || i.Seconds > MaxIdempotenceSeconds || i.MaxSize < 1 || i.MaxSize > MaxIdempotenceSize {
		return errIdempotence
	}
	s.idempotence = i
	return nil
}

// LoadRecord adds the next id of a producer, oldest first. It changes no counter.
func (s *Stream) LoadRecord(producer, iid []byte, entry ID) error {
	if !s.record(producer, iid, entry) {
		return errDuplicate
	}
	return nil
}
