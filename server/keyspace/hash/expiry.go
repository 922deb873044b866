package hash

import (
	"encoding/binary"
	"math"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/dict"
)

// times holds the expiry times of a hash's fields.
type times struct {
	at *dict.Dict // field -> 8-byte Unix milliseconds; allocated on first use
	// next is a lower bound on the earliest expiry, or math.MaxInt64 if there is none. Each complete
	// scan by Reap recomputes it: cursor is the scan position, and scanMin the earliest expiry seen so
	// far.
	next    int64
	cursor  uint64
	scanMin int64
}

func noExpiries() times { return times{next: math.MaxInt64, scanMin: math.MaxInt64} }

const timeBytes = 8

func (t *times) drop(field []byte) bool {
	return t.at != nil && t.at.Len() > 0 && t.at.Delete(field)
}

func (t *times) freeze() times {
	f := *t
	if t.at != nil {
		f.at = t.at.Freeze()
	}
	return f
}

// Expiring returns how many fields have a time to live.
func (h *Hash) Expiring() int {
	if h.expiries.at == nil {
		return 0
	}
	return h.expiries.at.Len()
}

// ExpireAt returns when a field expires, in Unix milliseconds, or
// [keyspace.NoExpire].
func (h *Hash) ExpireAt(field []byte) int64 {
	if h.expiries.at == nil {
		return keyspace.NoExpire
	}
	b, ok := h.expiries.at.Get(field)
	if !ok {
		return keyspace.NoExpire
	}
	return int64(binary.LittleEndian.Uint64(b))
}

// SetExpire sets the expiry of an existing field, in Unix milliseconds.
func (h *Hash) SetExpire(field []byte, ms int64) {
	t := &h.expiries
	if t.at == nil {
		t.at = dict.New()
	}
	var b [timeBytes]byte
	binary.LittleEndian.PutUint64(b[:], uint64(ms))
	t.at.Set(field, b[:])
	t.next, t.scanMin = min(t.next, ms), min(t.scanMin, ms)
}

// Persist removes the time to live of a field and returns whether it had one.
func (h *Hash) Persist(field []byte) bool { return h.expiries.drop(field) }

// NextExpire returns a lower bound on the earliest field expiry in Unix milliseconds, or
// [keyspace.NoExpire] if no field has a TTL.
func (h *Hash) NextExpire() int64 {
	if h.Expiring() == 0 {
		return keyspace.NoExpire
	}
	return h.expiries.next
}

// Due reports whether there may be fields that have expired by now.
func (h *Hash) Due(now int64) bool { return h.expiries.next < now && h.Expiring() > 0 }

// Expired reports whether field has expired at time now. A field is still valid during the millisecond
// of its expiry.
func (h *Hash) Expired(field []byte, now int64) bool {
	if !h.Due(now) {
		return false
	}
	at := h.ExpireAt(field)
	return at != keyspace.NoExpire && at < now
}

// Live returns the number of unexpired fields at time now.
func (h *Hash) Live(now int64) int {
	n := h.Len()
	if !h.Due(now) {
		return n
	}
	for _, b := range h.expiries.at.All() {
		if int64(binary.LittleEndian.Uint64(b)) < now {
			n--
		}
	}
	return n
}

// Reap scans about limit fields that have a TTL, resuming where the previous call stopped. It deletes
// each expired field and then calls onDelete with it. It returns the number of fields scanned and
// whether the scan is complete.
func (h *Hash) Reap(now int64, limit int, onDelete func(field []byte)) (scanned int, done bool) {
	t := &h.expiries
	if !h.Due(now) {
		return 0, true
	}
	var expired [][]byte
	for scanned < limit {
		expired = expired[:0]
		t.cursor = t.at.Scan(t.cursor, func(field, b []byte) {
			scanned++
			ms := int64(binary.LittleEndian.Uint64(b))
			if ms >= now {
				t.scanMin = min(t.scanMin, ms)
				return
			}
			expired = append(expired, append([]byte(nil), field...))
		})
		for _, field := range expired {
			h.Delete(field)
			onDelete(field)
		}
		if t.cursor == 0 {
			t.next, t.scanMin = t.scanMin, math.MaxInt64
			return scanned, true
		}
	}
	return scanned, false
}

// RDBVersion returns the oldest RDB version that can hold the hash, 0 if all can.
func (h *Hash) RDBVersion() int {
	if h.Expiring() > 0 {
		return 12
	}
	return 0
}
