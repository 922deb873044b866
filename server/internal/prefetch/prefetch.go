// Package prefetch loads the entries that the next commands will probably access into the CPU cache, so that
// their cache misses overlap. It guesses from unparsed input, and a wrong guess only costs time.
package prefetch

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/extensions"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Prefetcher holds scratch space. The zero value is ready for use.
type Prefetcher struct {
	sink     byte // keeps the loads from being optimized away
	elements [keyspace.WarmMax][]byte
}

// Batch collects the first key of up to keyspace.WarmMax clients.
type Batch struct {
	keys [keyspace.WarmMax][]byte
	db   *keyspace.DB
	n    int
}

// Add adds the key of the first command in input, unless it is in another database than the earlier ones.
func (b *Batch) Add(db *keyspace.DB, input []byte) {
	if args, used := resp.Peek(input); used > 0 && (b.db == nil || b.db == db) {
		key := likelyKey(args)
		b.db, b.keys[b.n] = db, key[:min(len(key), maxPrefetchKeyLen)]
		b.n++
	}
}

// Load loads the entries of a batch.
func (p *Prefetcher) Load(b *Batch) {
	if b.n > 1 && b.db.Len() >= minPrefetchKeys {
		p.sink ^= b.db.Warm(b.keys[:b.n])
	}
}

// Pipeline loads the entries needed by the next pipelined commands into the CPU cache. It returns the
// number of commands covered, after which it should be called again.
func (p *Prefetcher) Pipeline(space *keyspace.Space, db *keyspace.DB, buf []byte) (n int) {
	args, used := resp.Peek(buf)
	if used == 0 {
		return 1
	}
	first := args[0]
	many, sameKey := db.Len() >= minPrefetchKeys, nextHasKey(buf[used:], first)
	n = keyspace.WarmMax
	if many && !sameKey {
		n = p.prefetchKeys(db, buf) // before the lookup below, so that the cache misses overlap
	}
	large, isLarge := db.Warmer(first[:min(len(first), maxPrefetchKeyLen)])
	switch {
	case isLarge:
		n = p.prefetchElements(space, large, buf)
	// A small collection needs no element prefetch: the first command brings it into the CPU cache.
	case many && sameKey && large == nil:
		n = p.prefetchKeys(db, buf)
	}
	return n
}

// nextHasKey reports whether the first argument of the next command in buf is key.
func nextHasKey(buf, key []byte) bool {
	args, used := resp.Peek(buf)
	return used > 0 && string(args[0]) == string(key)
}

// prefetchKeys prefetches the keys of the next commands in buf and returns their number.
func (p *Prefetcher) prefetchKeys(db *keyspace.DB, buf []byte) (n int) {
	var keys [keyspace.WarmMax][]byte
	for n < len(keys) {
		args, used := resp.Peek(buf)
		if used == 0 {
			break
		}
		key := likelyKey(args)
		keys[n] = key[:min(len(key), maxPrefetchKeyLen)]
		n++
		buf = buf[used:]
	}
	p.sink ^= db.Warm(keys[:n])
	return n
}

// prefetchElements prefetches collection elements for the commands in buf that use the same large
// collection as the first.
func (p *Prefetcher) prefetchElements(space *keyspace.Space, large keyspace.Warmer, buf []byte) (n int) {
	elements := p.elements[:0]
	var first []byte
	for ; n < keyspace.WarmMax; n++ {
		args, used := resp.Peek(buf)
		if used == 0 {
			break
		}
		if n == 0 {
			first = args[0]
		}
		if string(args[0]) == string(first) {
			e := element(large.Kind(), args)
			elements = append(elements, e[:min(len(e), maxPrefetchKeyLen)])
		}
		buf = buf[used:]
	}
	if drawn, ok := large.(keyspace.DrawWarmer); ok && elements[0] == nil { // random access, as in SPOP
		p.sink ^= drawn.WarmDraws(space.Draws(), len(elements))
	} else {
		p.sink ^= large.Warm(elements)
	}
	clear(elements)
	return n
}

// likelyKey guesses which argument is the key: the third for EVALSHA, otherwise the first.
func likelyKey(args [3][]byte) []byte {
	if len(args[0]) == extensions.SHALength && len(args[1]) == 1 && args[2] != nil {
		return args[2]
	}
	return args[0]
}

// element guesses which argument names a collection element. In ZADD, a score precedes it.
func element(k keyspace.Kind, args [3][]byte) []byte {
	if k == keyspace.ZSet && args[2] != nil {
		return args[2]
	}
	return args[1]
}

// minPrefetchKeys is the smallest database worth prefetching. Smaller ones stay in the CPU cache
// anyway.
const minPrefetchKeys = 1 << 10

// maxPrefetchKeyLen bounds the cost of hashing a key for prefetching. Longer keys do not benefit.
const maxPrefetchKeyLen = 256
