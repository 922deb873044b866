package clients

import (
	"fmt"
	"math/bits"

	"github.com/vedette-ha/vedette/internal/ordered"
	"github.com/vedette-ha/vedette/server/config"
)

// Evictable sessions are grouped by power-of-two size, so that the largest can be found without a scan. The first
// bucket holds sizes below 1<<firstBucketBits bytes.
const (
	firstBucketBits = 15
	numBuckets      = 19
)

// minLimit is the minimum effective maxmemory-clients, in bytes. With less, no client could connect.
const minLimit = 128 << 10

// Pool says which limit a session's memory counts toward.
type Pool uint8

// The pools.
const (
	Exempt    Pool = iota // maxmemory only
	Evictable             // also maxmemory-clients
	Replicas              // neither
	numPools
)

// Charge is the memory of one session. The zero value is that of a closed one.
type Charge struct {
	Pool  Pool
	Bytes int
}

func (c Charge) bucket() int { return min(bits.Len(uint(c.Bytes)>>firstBucketBits), numBuckets-1) }

// Memory adds up the memory of sessions. The zero value is ready for use.
type Memory[C comparable] struct {
	bytes   [numPools]int64
	buckets [numBuckets]ordered.Map[C, *Charge]
	// shared counts the sessions that are charged for each immutable buffer, and duplicates is the size of all but
	// the first charge.
	shared     map[bufferID]int
	duplicates int64
}

type bufferID struct {
	start *byte
	size  int
}

// Share records that one more session is charged for buf, which is not empty. The totals count it once.
func (m *Memory[C]) Share(buf []byte) {
	if m.shared == nil {
		m.shared = map[bufferID]int{}
	}
	id := bufferID{&buf[0], len(buf)}
	m.shared[id]++
	if m.shared[id] > 1 {
		m.duplicates += int64(len(buf))
	}
}

// Unshare undoes [Memory.Share]. It ignores other buffers.
func (m *Memory[C]) Unshare(buf []byte) {
	if len(m.shared) == 0 || len(buf) == 0 {
		return
	}
	id := bufferID{&buf[0], len(buf)}
	if m.shared[id] <= 1 {
		delete(m.shared, id)
		return
	}
	m.shared[id]--
	m.duplicates -= int64(len(buf))
}

// Exempt returns the bytes of the pool of that name.
func (m *Memory[C]) Exempt() int64 { return m.bytes[Exempt] }

// Evictable returns the bytes of the pool of that name.
func (m *Memory[C]) Evictable() int64 { return m.bytes[Evictable] - m.duplicates }

// Update replaces c's charge, which the session stores and only Update changes.
func (m *Memory[C]) Update(c C, charge *Charge, now Charge) {
	was := *charge
	*charge = now
	m.bytes[was.Pool] -= int64(was.Bytes)
	m.bytes[now.Pool] += int64(now.Bytes)
	if was.Pool == now.Pool && was.bucket() == now.bucket() {
		return
	}
	if was.Pool == Evictable {
		m.buckets[was.bucket()].Delete(c)
	}
	if now.Pool == Evictable {
		m.buckets[now.bucket()].Set(c, charge)
	}
}

// Clients returns the bytes of normal clients, subscribers and the master link.
func (m *Memory[C]) Clients() int64 { return m.bytes[Exempt] + m.Evictable() }

// Replicas returns the bytes of replicas' sessions.
func (m *Memory[C]) Replicas() int64 { return m.bytes[Replicas] }

// Total returns the bytes of all sessions.
func (m *Memory[C]) Total() int64 { return m.Clients() + m.Replicas() }

// configuredLimit returns maxmemory-clients in bytes, or 0.
func configuredLimit(cfg *config.Config) int64 {
	limit := cfg.MaxMemoryClients
	if limit < 0 {
		limit = int64(float64(cfg.MaxMemory) / 100 * float64(-limit))
	}
	if limit == 0 {
		return 0
	}
	return max(limit, minLimit)
}

// Evict calls evict for sessions, largest bucket first, until their total is within maxmemory-clients.
func (m *Memory[C]) Evict(cfg *config.Config, evict func(C)) {
	limit := configuredLimit(cfg)
	over := func() bool { return limit != 0 && m.Evictable() > limit }
	for i := numBuckets - 1; i >= 0 && over(); i-- {
		for c := range m.buckets[i].All() {
			if evict(c); !over() {
				return
			}
		}
	}
}

// Report returns the reply to DEBUG CLIENT-EVICTION.
func (m *Memory[C]) Report() string {
	var b []byte
	for i := range m.buckets {
		total, from, to := 0, 0, fmt.Sprintf(" - %10d", 1<<(firstBucketBits+i)-1)
		for _, charge := range m.buckets[i].All() {
			total += charge.Bytes
		}
		if i > 0 {
			from = 1 << (firstBucketBits + i - 1)
		}
		if i == numBuckets-1 {
			to = "+           "
		}
		b = fmt.Appendf(b, "bucket %10d%s: tot-mem: %10d, clients: %d\n", from, to, total, m.buckets[i].Len())
	}
	return string(b)
}
