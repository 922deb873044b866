package session

import (
	"crypto/sha1"
	"maps"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/resume"
)

const (
	maxServers = 1000
	// probeInterval is how long new sessions assume that a server still does not support session
	// resumption (PROXY.ATTACH), after it was found not to.
	probeInterval = 10 * time.Second
)

// Shared is the state that the sessions of one event loop have in common.
type Shared struct {
	// The caller keeps these fields current.
	Now         time.Duration // a monotonic clock reading
	Draining    bool          // a planned failover is running
	LowOnMemory bool          // the sessions must buffer as little as possible
	// ReplacedWithin is the time within which the sentinels would replace the master if its disk failed, or
	// 0 if they would not.
	ReplacedWithin time.Duration
	DownAfter      time.Duration // how long the sentinels let a request block a server; 0 if unknown
	MasterFailing  bool          // a sentinel has had no valid reply from the master for a while
	Master         Master
	Shard          *Shard // nil unless the port belongs to a cluster
	Markers        MarkerMode
	Members        []Member // those that can deliver markers now

	// Requests counts the requests that got a reply. Recovered counts those whose reply came from the
	// server's stored replies after a reconnect.
	Requests, Recovered uint64

	classes classTable
	limits  resp.Limits
	parser  resp.Parser
	tokens  tokenTable

	port *portState

	probedAt      cache[string, time.Duration] // when each server was found to lack PROXY.ATTACH
	servers       []string                     // see SetServers
	running       map[string]naming            // by server address; see NoteRunning
	settlingUntil time.Duration                // see settleTime
}

// portState is what the sessions of all event loops of a port have in common. A connection pool may load a
// script or start a scan on one connection, and continue on another.
type portState struct {
	sync.Mutex // guards the fields below, and the scripts in the cache
	scripts    cache[[sha1.Size]byte, *script]
	pool       *ScriptPool                    // nil unless the port belongs to a cluster
	issuers    cache[identifierKey, issuance] // of cursors
	clients    clientTable
	redirects  cache[clientKey, struct{}]
	fetched    cache[string, struct{}] // scripts for which SCRIPT SHOW has been sent

	connections uint64 // the last [scriptHost.connection]

	processes processTable
	accepted  process // the last one that acceptMaster accepted

	cursorServer string        // an [Upstream.Server]
	switchedAt   time.Duration // when the cursor server last changed or restarted
}

// origin identifies a server process.
type origin struct{ server, runID string }

type clientKey struct {
	server string // an [Upstream.Server]
	id     int64
}

// NewShared returns the shared state for a new port.
func NewShared() *Shared {
	port := &portState{switchedAt: -foreignCursorTime}
	port.scripts.limit, port.issuers.limit, port.redirects.limit, port.fetched.limit = maxScriptBytes, maxCursors, maxCursors, maxCursors
	port.clients.held = map[identifierKey]issuance{}
	port.clients.past.limit = maxCursors
	port.processes = processTable{restarts: map[string]int{}, runIDs: map[string]string{}}
	port.processes.infoDenied.limit = maxServers
	return newShared(port, newClassTable())
}

// Sibling returns the shared state for another event loop of the same port. The loops must use the same clock.
func (sh *Shared) Sibling() *Shared { return newShared(sh.port, sh.classes) }

func newShared(port *portState, classes classTable) *Shared {
	sh := &Shared{classes: classes, limits: resp.DefaultLimits(), port: port, tokens: newTokenTable()}
	sh.probedAt.limit = maxServers
	return sh
}

// lock returns the port's state. The caller must unlock it.
func (sh *Shared) lock() *portState {
	sh.port.Lock()
	return sh.port
}

// NoteNewMaster records that the master has just been replaced or restarted.
func (sh *Shared) NoteNewMaster() { sh.settlingUntil = sh.Now + settleTime }

// window returns the number of bytes in one direction above which a session applies backpressure.
func (sh *Shared) window() int {
	if sh.LowOnMemory {
		return lowMemoryWindow
	}
	return window
}

// maxUnstreamed returns the size above which an incomplete reply is forwarded as it arrives.
func (sh *Shared) maxUnstreamed() int {
	if sh.LowOnMemory {
		return lowMemoryWindow
	}
	return resume.MaxReplyBytes
}

// maxRetained returns how many bytes a session may keep for resending. One that cannot be passed through needs
// room for the largest value.
func (sh *Shared) maxRetained() int {
	if sh.Shard != nil || sh.Markers.On {
		return 512<<20 + maxRetainedBytes
	}
	return maxRetainedBytes
}

// parse returns the arguments of a request that has been framed before. They are valid until the next call.
func (sh *Shared) parse(encoded []byte) [][]byte {
	args, _, _ := sh.parser.Next(encoded, &sh.limits)
	return args
}

func (sh *Shared) noteLacksSessions(server string) {
	sh.probedAt.put(server, sh.Now, 1)
	sh.lock().processes.sawPlain = true
	sh.port.Unlock()
}

func (sh *Shared) lacksSessions(server string) bool {
	at, ok := sh.probedAt.get(server)
	return ok && sh.Now-at < probeInterval
}

func (sh *Shared) isRedirectTarget(server string, id int64) bool {
	port := sh.lock()
	defer port.Unlock()
	_, ok := port.redirects.get(clientKey{server, id})
	return ok
}

func (sh *Shared) noteRedirectTarget(server string, id int64) {
	port := sh.lock()
	defer port.Unlock()
	port.redirects.put(clientKey{server, id}, struct{}{}, 1)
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

func (c *cache[K, V]) all() map[K]V {
	entries := map[K]V{}
	maps.Copy(entries, c.old)
	maps.Copy(entries, c.recent)
	return entries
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
