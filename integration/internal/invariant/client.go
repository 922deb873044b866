package invariant

import (
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/slot"
)

// NodeTimeout is the cluster-node-timeout that the checks assume.
const NodeTimeout = 3 * time.Second

// NoSize is the size in a reply that reveals none.
const NoSize = -1

// Request is a client's request on one key, with the state of the deployment when it was sent.
type Request struct {
	c         *Checker
	addr, key string
	sent      time.Time
	server    server
	acked     *lineage.Dataset // see replicaSet
	shard     *failover.Shard
	floor     int64 // the key's acknowledged size
}

// Send notes that a client is about to send a request to the server at addr.
func (c *Checker) Send(now time.Time, addr, key string) *Request {
	c.mu.Lock()
	defer c.mu.Unlock()
	r := &Request{c: c, addr: addr, key: key, sent: now, floor: c.acked[key]}
	if s := c.servers[addr]; s != nil {
		if r.server = *s; s.term != nil {
			r.acked = s.term.acked
		}
		if s.owns != nil {
			r.shard = s.owns.set.Shard
		}
	}
	return r
}

// Succeeded checks a reply that is not an error. size is the value of a counter or the length of a list
// that only grows, or [NoSize].
func (r *Request) Succeeded(wrote bool, size int64) {
	c := r.c
	c.mu.Lock()
	defer c.mu.Unlock()
	// If the server's term or epoch has changed, either one may have served the request.
	current := c.servers[r.addr]
	if r.shard != nil && current.owns == r.server.owns {
		r.checkOwnership()
	}
	if r.acked == nil {
		return
	}
	if wrote && current.term == r.server.term {
		r.extendHistory()
	}
	if size == NoSize {
		return
	}
	if wrote {
		c.acked[r.key] = max(c.acked[r.key], size)
		size--
	}
	const stale = "%s served %s at size %d, but %d was acknowledged"
	if c.require(FreshReads, size >= r.floor, stale, r.addr, r.key, size, r.floor); r.shard != nil {
		c.require(OwnerHasAckedWrites, size >= r.floor, stale, r.addr, r.key, size, r.floor)
	}
}

// extendHistory records an acknowledged write. It ends beyond the offset that the master had when it was sent.
func (r *Request) extendHistory() {
	end := r.server.dataset.Offset + 1
	write := lineage.Dataset{Chain: r.server.dataset.Chain, Offset: end, Written: end}
	relation := lineage.Compare(write, *r.acked)
	r.c.require(SingleHistory, relation != lineage.Diverged, "%s acknowledged %v, which diverges from %v", r.addr, write, r.acked)
	if relation != lineage.Behind {
		*r.acked = write
	}
}

func (r *Request) checkOwnership() {
	a := r.server.owns
	r.c.require(OnlyAssignedMastersServe, a.replaced.IsZero() || r.sent.Sub(a.replaced) <= NodeTimeout,
		"%s serves %v after it was replaced", r.addr, r.sent.Sub(a.replaced))
	if a.set.Shard == r.shard && (a.replaced.IsZero() || r.acked != nil) { // only no-loss mode stops a replaced master immediately
		r.c.require(OnlyOwnerServes, hasSlot(r.shard.Slots, slot.Of([]byte(r.key))), "%s serves %s, but its shard owns %s", r.addr, r.key, r.shard.Slots)
	}
}

func hasSlot(ranges string, number int) bool {
	for r := range strings.SplitSeq(ranges, ",") {
		from, to, _ := strings.Cut(r, "-")
		first, err := strconv.Atoi(from)
		last, _ := strconv.Atoi(to)
		if err == nil && first <= number && number <= max(first, last) {
			return true
		}
	}
	return false
}

// ProxyReply checks what a client of the proxy received in no-loss mode, against the reply of a fault-free
// server. The reply to a write must count its executions, as that of INCR does. closed is the error that
// ended the connection instead, if any. The client must stay within the limits of the session table.
func (c *Checker) ProxyReply(client string, write bool, got, want string, closed error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.require(ClosesOnlyAfterEviction, closed == nil, "%s: %v", client, closed); closed != nil {
		return
	}
	name := RepliesAreFaultFree
	if write {
		name = ExactlyOnce
	}
	c.require(name, got == want, "%s got %.100q, want %.20q", client, got, want)
}
