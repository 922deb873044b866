package session

import (
	"bytes"
	"crypto/sha1"
	"encoding/hex"
	"hash/maphash"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	maxScriptBytes = 16 << 20
	maxCursors     = 100_000
	maxServers     = 1000
	// probeInterval is how long new sessions assume that a server still does not support session
	// resumption (PROXY.ATTACH), after it was found not to.
	probeInterval = 10 * time.Second
	// foreignCursorTime is how long after a change of server an unknown SCAN cursor, such as one
	// obtained through another proxy, is assumed to come from the old server.
	foreignCursorTime = 10 * time.Second
)

// Shared is the state that the sessions of one port have in common. A connection pool may load a
// script or start a scan on one connection, and continue on another.
type Shared struct {
	// Now is a monotonic clock reading, which the caller keeps current.
	Now time.Duration
	// Requests counts the requests that got a reply. Recovered counts those whose reply came from the
	// server's stored replies after a reconnect.
	Requests, Recovered uint64

	classes classTable
	limits  resp.Limits
	parser  resp.Parser
	seed    maphash.Seed

	scripts    cache[[sha1.Size]byte, *script]
	cursors    cache[cursorKey, origin]
	redirects  cache[clientKey, struct{}]
	probedAt   cache[string, time.Duration] // when each server was found to lack PROXY.ATTACH
	fetched    cache[string, struct{}]      // scripts for which SCRIPT SHOW has been sent
	origins    cache[origin, struct{}]
	switchedAt time.Duration // when sessions last switched to a previously unseen server process
}

// origin identifies the server process on which cursors, scripts and client IDs are valid.
type origin struct{ server, runID string }

type clientKey struct {
	origin
	id int64
}

// cursorKey is the hash of a scan request.
type cursorKey uint64

type script struct {
	body     string
	loadedOn origin
}

// NewShared returns the shared state for a new port.
func NewShared() *Shared {
	sh := &Shared{classes: newClassTable(), limits: resp.DefaultLimits(), seed: maphash.MakeSeed(), switchedAt: -foreignCursorTime}
	sh.scripts.limit, sh.cursors.limit, sh.redirects.limit = maxScriptBytes, maxCursors, maxCursors
	sh.probedAt.limit, sh.origins.limit = maxServers, maxServers
	sh.fetched.limit = maxCursors
	return sh
}

// parse returns the arguments of a request that has been framed before. They are valid until the next call.
func (sh *Shared) parse(encoded []byte) [][]byte {
	args, _, _ := sh.parser.Next(encoded, &sh.limits)
	return args
}

func (sh *Shared) noteLacksSessions(server string) { sh.probedAt.put(server, sh.Now, 1) }

func (sh *Shared) lacksSessions(server string) bool {
	at, ok := sh.probedAt.get(server)
	return ok && sh.Now-at < probeInterval
}

func (sh *Shared) noteOrigin(o origin) {
	if _, ok := sh.origins.get(o); !ok && sh.origins.recent != nil {
		sh.switchedAt = sh.Now
	}
	sh.origins.put(o, struct{}{}, 1)
}

func (sh *Shared) isRedirectTarget(o origin, id int64) bool {
	_, ok := sh.redirects.get(clientKey{o, id})
	return ok
}

// trackScript updates the script cache after a successful request.
func (sh *Shared) trackScript(k kind, args [][]byte, o origin) {
	if k == kindScriptFlush {
		sh.scripts = cache[[sha1.Size]byte, *script]{limit: maxScriptBytes}
		sh.fetched = cache[string, struct{}]{limit: sh.fetched.limit}
	}
	if k == kindScriptFlush || len(args) < 3 {
		return
	}
	text := args[1]
	if k == kindScriptLoad {
		text = args[2]
	}
	sum := decodeSum(text)
	if k != kindEvalSHA {
		sum = sha1.Sum(text)
	}
	sc, ok := sh.scripts.get(sum)
	if !ok {
		if k == kindEvalSHA {
			return
		}
		sc = &script{body: string(text)}
	}
	const overheadBytes = 128
	sc.loadedOn = o
	sh.scripts.put(sum, sc, len(sc.body)+overheadBytes)
}

func (sh *Shared) hasScript(sha []byte) bool {
	_, ok := sh.scripts.get(decodeSum(sha))
	return ok
}

// missingScript returns the body of a cached script that the server may not have.
func (sh *Shared) missingScript(sha []byte, o origin) (body string, missing bool) {
	if sc, ok := sh.scripts.get(decodeSum(sha)); ok && sc.loadedOn != o {
		return sc.body, true
	}
	return "", false
}

// decodeSum decodes a script's hexadecimal SHA-1 digest. It returns all zeros for invalid text.
func decodeSum(text []byte) (sum [sha1.Size]byte) {
	if len(text) == hex.EncodedLen(sha1.Size) {
		if _, err := hex.Decode(sum[:], text); err == nil {
			return sum
		}
	}
	return [sha1.Size]byte{}
}

func cursorIndex(args [][]byte) int {
	if resp.Is(args[0], "SCAN") {
		return 1
	}
	return 2
}

// cursorKey hashes a scan's key, pattern and the given cursor.
func (sh *Shared) cursorKey(args [][]byte, cursor []byte) cursorKey {
	at := cursorIndex(args)
	parts := append([][]byte{cursor}, args[1:at]...)
	for i := at + 1; i+1 < len(args); i++ {
		if resp.Is(args[i], "MATCH") {
			parts = append(parts, args[i+1])
		}
	}
	return cursorKey(maphash.Bytes(sh.seed, bytes.Join(parts, crlf)))
}

// scanned records that server o replied to the scan request args with the cursor in next, and forgets
// the request's own cursor. It returns the cache key of the new cursor.
func (sh *Shared) scanned(args [][]byte, next []byte, o origin) cursorKey {
	if cursorIndex(args) >= len(args) {
		return 0
	}
	sh.cursors.delete(sh.cursorKey(args, args[cursorIndex(args)]))
	key := sh.cursorKey(args, next)
	// Just after a change of server, keep an existing entry. An identical scan may hold the same cursor
	// value from the previous server, and must still be restarted.
	if _, taken := sh.cursors.get(key); string(next) != "0" && !(taken && sh.switchedRecently()) {
		sh.cursors.put(key, o, 1)
	}
	return key
}

func (sh *Shared) switchedRecently() bool { return sh.Now-sh.switchedAt < foreignCursorTime }

func (sh *Shared) staleCursor(key cursorKey, o origin) bool {
	if issuer, ok := sh.cursors.get(key); ok {
		return issuer != o
	}
	return sh.switchedRecently()
}

// cache is a bounded map that approximates LRU eviction with two generations.
type cache[K comparable, V any] struct {
	recent, old map[K]V
	// cost is the total weight of the entries in the recent map. limit bounds the weight of both maps
	// together.
	cost, limit int
}

func (c *cache[K, V]) get(key K) (v V, ok bool) {
	if v, ok = c.recent[key]; !ok {
		v, ok = c.old[key]
	}
	return v, ok
}

func (c *cache[K, V]) put(key K, v V, cost int) {
	if cost > c.limit/2 {
		return
	}
	if _, ok := c.recent[key]; !ok {
		if c.cost += cost; c.recent == nil || c.cost > c.limit/2 {
			c.old, c.recent, c.cost = c.recent, map[K]V{}, cost
		}
	}
	c.recent[key] = v
}

// delete removes key, which must have been added with a cost of 1.
func (c *cache[K, V]) delete(key K) {
	if _, ok := c.recent[key]; ok {
		c.cost--
	}
	delete(c.recent, key)
	delete(c.old, key)
}
