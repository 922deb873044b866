// Package blocking tracks the clients that wait for keys ([Keys]) or for acknowledgements ([Acks]), and
// decides when they continue. Suspending a connection and executing commands are up to the server.
//
// A command that blocks on keys, such as BLPOP, joins a queue for each key. Modifying the key marks it as
// ready. After the modifying command or transaction completes, the blocked commands are re-executed in
// FIFO order.
package blocking

import (
	"container/list"
	"time"

	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
)

// KeyClient is a client that is blocked on keys.
type KeyClient interface {
	// Paused reports whether a client pause postpones the blocked command.
	Paused() bool
	// Retry removes the client's [Wait] and re-executes its command, which may block again. args, if not
	// nil, replaces the command's arguments.
	Retry(args [][]byte)
}

// Keys indexes the blocked clients by database and key. It is owned by the event loop.
type Keys struct {
	loop    *loop.Loop
	space   *keyspace.Space
	loading func() bool

	queues         []map[string]*queue
	deleteWaitKeys int        // number of queues with deleteWaiters > 0
	ready          []readyKey // served after the current command finishes
	suspended      bool       // Serve does nothing
}

type readyKey struct {
	db  int
	key string
}

// queue is the FIFO queue of the clients blocked on one key.
type queue struct {
	waits         list.List // elements are *Wait
	deleteWaiters int       // number of waits with WakeOnDelete set
	ready         bool      // the key is in Keys.ready
}

// Wait is the state of one client that is blocked on keys.
type Wait struct {
	Client       KeyClient
	DB           int
	Kind         keyspace.Kind
	WakeOnDelete bool
	FinalArgs    [][]byte // arguments to use if the key is deleted; nil keeps the original

	keys     []string
	elements []*list.Element // position in each key's queue
	retry    *loop.Timer
}

// NewKeys returns an empty index. No client is served while loading returns true.
func NewKeys(l *loop.Loop, space *keyspace.Space, loading func() bool) *Keys {
	return &Keys{loop: l, space: space, loading: loading, queues: make([]map[string]*queue, space.Databases())}
}

// Add appends w to the queue of each key, ignoring duplicate keys. If retry is positive, the keys are
// signaled after that delay even if they do not change.
func (k *Keys) Add(w *Wait, keys [][]byte, retry time.Duration) {
	if k.queues[w.DB] == nil {
		k.queues[w.DB] = make(map[string]*queue)
	}
	for _, key := range keys {
		q := k.queues[w.DB][string(key)]
		if q == nil {
			q = new(queue)
			k.queues[w.DB][string(key)] = q
		} else if q.waits.Back().Value == w {
			continue
		}
		w.keys = append(w.keys, string(key))
		w.elements = append(w.elements, q.waits.PushBack(w))
		if w.WakeOnDelete {
			if q.deleteWaiters++; q.deleteWaiters == 1 {
				k.deleteWaitKeys++
			}
		}
	}
	if retry > 0 {
		w.retry = k.loop.After(retry, func() {
			for _, key := range w.keys {
				k.signal(w.DB, []byte(key))
			}
			k.Serve()
		})
	}
}

// Remove deletes w from all its queues.
func (k *Keys) Remove(w *Wait) {
	k.loop.Cancel(w.retry)
	for i, key := range w.keys {
		q := k.queues[w.DB][key]
		q.waits.Remove(w.elements[i])
		if w.WakeOnDelete {
			if q.deleteWaiters--; q.deleteWaiters == 0 {
				k.deleteWaitKeys--
			}
		}
		if q.waits.Len() == 0 {
			delete(k.queues[w.DB], key)
		}
	}
	w.keys, w.elements = nil, nil
}

// Len returns the number of keys with blocked clients.
func (k *Keys) Len() (n int) {
	for _, keys := range k.queues {
		n += len(keys)
	}
	return n
}

// LenWakeOnDelete returns the number of keys whose deletion unblocks a client.
func (k *Keys) LenWakeOnDelete() int { return k.deleteWaitKeys }

// Signal marks a modified key as ready if its new state could unblock a client.
func (k *Keys) Signal(db int, key []byte) {
	if len(k.queues[db]) > 0 { // inlined into every write
		k.signal(db, key)
	}
}

func (k *Keys) signal(db int, key []byte) {
	q := k.queues[db][string(key)]
	if q == nil || q.ready {
		return
	}
	e, ok := k.space.DB(db).Stored(key)
	switch {
	case ok && waitable(e.Kind()):
	case q.deleteWaiters > 0: // the key was deleted or changed type
	default:
		return
	}
	k.markReady(q, db, key)
}

// SignalDeleted is like Signal, for a key that is about to be deleted. It does not access the keyspace.
func (k *Keys) SignalDeleted(db int, key []byte) {
	if q := k.queues[db][string(key)]; q != nil && q.deleteWaiters > 0 && !q.ready {
		k.markReady(q, db, key)
	}
}

// SignalAll signals every key with blocked clients after a database is flushed or replaced.
func (k *Keys) SignalAll(db int) {
	for key := range k.queues[db] {
		k.signal(db, []byte(key))
	}
}

func (k *Keys) markReady(q *queue, db int, key []byte) {
	q.ready = true
	k.ready = append(k.ready, readyKey{db, string(key)})
}

// waitable reports whether blocking commands exist for values of kind k.
func waitable(k keyspace.Kind) bool {
	return k == keyspace.List || k == keyspace.ZSet || k == keyspace.Stream || k == keyspace.Series
}

// Suspend makes Serve do nothing until Resume is called. Keys still become ready.
func (k *Keys) Suspend() { k.suspended = true }

// Resume undoes Suspend.
func (k *Keys) Resume() { k.suspended = false }

// Serve retries the commands blocked on ready keys, including keys that those commands make ready. It is
// called between commands.
func (k *Keys) Serve() {
	if len(k.ready) > 0 { // inlined after every command
		k.serve()
	}
}

func (k *Keys) serve() {
	if k.suspended || k.loading() {
		return
	}
	k.suspended = true
	var paused []readyKey
	for len(k.ready) > 0 {
		ready := k.ready
		k.ready = nil
		for _, r := range ready {
			if k.serveKey(r) {
				paused = append(paused, r)
			}
		}
	}
	k.ready = paused // these keys are retried when the client pause ends
	k.suspended = false
}

// serveKey retries the commands blocked on one key in FIFO order. It reports whether any was skipped
// because of a client pause.
func (k *Keys) serveKey(r readyKey) (paused bool) {
	q := k.queues[r.db][r.key]
	if q == nil {
		return false
	}
	q.ready = false
	key := []byte(r.key)
	el := q.waits.Front()
	for left := q.waits.Len(); left > 0 && el != nil; left-- {
		w := el.Value.(*Wait)
		el = el.Next()
		e, ok := k.space.DB(r.db).Peek(key)
		if !ok && q.deleteWaiters == 0 {
			return paused
		}
		switch {
		case !w.WakeOnDelete && !(ok && e.Kind() == w.Kind):
		case w.Client.Paused():
			paused = true
		case ok:
			w.Client.Retry(nil)
		default:
			w.Client.Retry(w.FinalArgs)
		}
	}
	if paused {
		q.ready = true
	}
	return paused
}
