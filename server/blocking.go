package server

import (
	"container/list"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loop"
)

// Reasons for which a session is blocked.
const (
	blockedPaused     = "pause"  // the command is postponed and has not run yet
	blockedAcks       = "wait"   // waiting for replica ACKs
	blockedKeys       = "keys"   // waiting for keys, as in BLPOP
	blockedDeferred   = "later"  // waiting for a deferred reply; see Later
	blockedBackground = "aside"  // a background goroutine is building the reply
	blockedSliced     = "search" // waiting for time-sliced work
)

// Errors sent to forcibly unblocked clients. The texts match Redis.
var (
	errUnblocked     = resp.Errorf("UNBLOCKED client unblocked via CLIENT UNBLOCK")
	errUnblockedRole = resp.Errorf("UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)")
)

// blocked is the state of a blocked session. Further input accumulates in session.in.
type blocked struct {
	kind     string
	timer    *loop.Timer
	onCancel func() // unregisters the wait; may be nil
	timedOut func() // writes the timeout reply; nil if CLIENT UNBLOCK does not apply

	cmd   *command.Command
	args  [][]byte      // a copy made by command.CopyArgs
	spent time.Duration // execution time so far
	wait  *keyWait      // set if kind is blockedKeys
}

func (c *session) isBlocked() bool { return c.blocked != nil }

// awaitsReply reports whether the session is blocked in a command that has started but not yet replied.
func (c *session) awaitsReply() bool { return c.blocked != nil && c.blocked.kind != blockedPaused }

// MayWait implements command.Client. It reports whether the current command may defer its reply.
func (c *session) MayWait() bool {
	return !c.inExec && !c.deniesBlocking() && c.class != classMaster && c.class != classReplica
}

// Wrote implements command.Client. It records the current replication offset as the client's last
// write, for WAIT.
func (c *session) Wrote() { c.written.At = c.srv.repl.Stream().Offset() }

// block suspends command execution for this session until unblock is called.
func (c *session) block(b *blocked) {
	c.blocked = b
	c.srv.blockedCount++
}

// blockFor blocks the session in the current command. When timeout expires, b.timedOut writes the
// reply. Zero means no timeout.
func (c *session) blockFor(b *blocked, timeout time.Duration) {
	b.cmd, b.args = c.ctx.Cmd, command.CopyArgs(c.ctx.Args)
	if timeout > 0 {
		b.timer = c.srv.loop.After(timeout, func() { c.endWait(b.timedOut) })
	}
	c.block(b)
}

// unblock resumes the session. Buffered input is executed in this event-loop iteration or the next.
func (c *session) unblock() {
	if c.endBlock() != nil {
		c.resume()
	}
}

// endBlock clears and returns the blocked state. It returns nil if the session was not blocked.
func (c *session) endBlock() *blocked {
	b := c.blocked
	if b != nil {
		c.blocked = nil
		c.srv.blockedCount--
		c.srv.loop.Cancel(b.timer)
	}
	return b
}

// resume queues the session's output and schedules its buffered input for execution.
func (c *session) resume() {
	c.queueOutput()
	if len(c.in) > 0 && !c.resuming {
		c.resuming = true
		c.srv.resumed = append(c.srv.resumed, c)
	}
}

// cancelBlock clears the blocked state and unregisters the wait, without replying.
func (c *session) cancelBlock() {
	if b := c.endBlock(); b != nil && b.onCancel != nil {
		b.onCancel()
	}
}

// Later implements command.Client. It blocks the client until the returned function is called.
func (c *session) Later(onDone func()) command.Answer {
	b := &blocked{kind: blockedDeferred, onCancel: onDone}
	c.blockFor(b, 0)
	return func(reply func() error) {
		if c.blocked == b {
			c.completeWait(reply)
		}
	}
}

// runPostponed re-executes the blocked command from the start, unless the wait b has already ended.
func (c *session) runPostponed(b *blocked) {
	if c.blocked != b {
		return
	}
	s := c.srv
	c.endBlock()
	cmd, err := s.find(c, b.args)
	if err == nil {
		err = s.checkCommand(c, cmd, b.args)
	}
	if c.runOnce(cmd, b.args, err); c.blocked == nil {
		c.resume()
	}
	s.serveReady()
}

// endWait writes the reply to the blocked command and unblocks the session.
func (c *session) endWait(reply func()) {
	c.completeWait(func() error {
		reply()
		return nil
	})
}

// failWait unblocks the session with an error reply.
func (c *session) failWait(err error) { c.completeWait(func() error { return err }) }

func (c *session) completeWait(reply func() error) {
	b := c.blocked
	if b.onCancel != nil {
		b.onCancel()
	}
	mark := c.startReply()
	if err := c.contain(b.cmd, func(*command.Ctx) error { return reply() }); err != nil {
		c.srv.replyError(c, err)
		b.cmd.Stats.Failed++
	}
	c.srv.account(c, b.cmd, b.args, b.spent, len(c.out.Buf)-mark)
	if c.srv.noLoss.isMaster {
		c.srv.noLoss.executed(c, b.cmd, false)
	}
	c.afterReply(b.cmd, mark)
	c.unblock()
}

// failWaits unblocks and disconnects blocked clients after this server is demoted. During a failover
// they get no error reply: a disconnected client reconnects and finds the new master, but some clients,
// such as Celery workers, exit on an error.
func (s *Server) failWaits() {
	isFailover := s.repl.FailoverState() != replication.NoFailover
	s.eachSession(func(c *session) {
		switch {
		case !c.awaitsReply(), c.blocked.kind == blockedShutdown && s.shutdown.wantsSuccessor():
		case c.attrs.Redirect && s.cluster == nil && c.blocked.kind == blockedKeys:
			// During a failover, clients are redirected only after the target replica is promoted.
			if !isFailover {
				c.failWait(s.errRedirect())
			}
		case isFailover:
			c.close(closeDemoted)
		default:
			c.closeAfter(closeDemoted)
			c.failWait(errUnblockedRole)
		}
	})
}

// keyWaits indexes the sessions blocked on keys, by database and key.
type keyWaits struct {
	keys           []map[string]*keyQueue
	deleteWaitKeys int        // number of queues with deleteWaiters > 0
	ready          []readyKey // served after the current command finishes
	serving        bool
}

type readyKey struct {
	db  int
	key string
}

// keyQueue is the FIFO queue of sessions blocked on one key.
type keyQueue struct {
	waits         list.List // elements are *keyWait
	deleteWaiters int       // number of waits with wakeOnDelete set
	ready         bool      // the key is in keyWaits.ready
}

// keyWait is the state of one session that is blocked on keys.
type keyWait struct {
	c            *session
	db           int
	kind         keyspace.Kind
	wakeOnDelete bool
	finalArgs    [][]byte // arguments to use if the key is deleted; nil keeps the original
	keys         []string
	elements     []*list.Element // position in each key's queue
	retry        *loop.Timer     // re-executes the command after command.Wait.Retry
}

// add appends w to the queue of each key, ignoring duplicate keys.
func (k *keyWaits) add(w *keyWait, keys [][]byte) {
	if k.keys[w.db] == nil {
		k.keys[w.db] = make(map[string]*keyQueue)
	}
	for _, key := range keys {
		q := k.keys[w.db][string(key)]
		if q == nil {
			q = new(keyQueue)
			k.keys[w.db][string(key)] = q
		} else if q.waits.Back().Value == w {
			continue
		}
		w.keys = append(w.keys, string(key))
		w.elements = append(w.elements, q.waits.PushBack(w))
		if w.wakeOnDelete {
			if q.deleteWaiters++; q.deleteWaiters == 1 {
				k.deleteWaitKeys++
			}
		}
	}
}

// remove deletes w from all its queues.
func (k *keyWaits) remove(w *keyWait) {
	for i, key := range w.keys {
		q := k.keys[w.db][key]
		q.waits.Remove(w.elements[i])
		if w.wakeOnDelete {
			if q.deleteWaiters--; q.deleteWaiters == 0 {
				k.deleteWaitKeys--
			}
		}
		if q.waits.Len() == 0 {
			delete(k.keys[w.db], key)
		}
	}
	w.keys, w.elements = nil, nil
}

// retryAfter signals w's keys after delay, so that the command is retried.
func (s *Server) retryAfter(w *keyWait, delay time.Duration) {
	w.retry = s.loop.After(delay, func() {
		for _, key := range w.keys {
			s.signal(w.db, []byte(key))
		}
		s.serveReady()
	})
}

func (s *Server) endKeyWait(w *keyWait) {
	s.loop.Cancel(w.retry)
	s.keyWaits.remove(w)
}

// count returns the number of keys with blocked clients.
func (k *keyWaits) count() (n int) {
	for _, keys := range k.keys {
		n += len(keys)
	}
	return n
}

// signal marks a modified key as ready if its new state could unblock a client.
func (s *Server) signal(db int, key []byte) {
	q := s.keyWaits.keys[db][string(key)]
	if q == nil || q.ready {
		return
	}
	e, ok := s.space.DB(db).Stored(key)
	switch {
	case ok && waitable(e.Kind()):
	case q.deleteWaiters > 0: // the key was deleted or changed type
	default:
		return
	}
	s.keyWaits.markReady(q, db, key)
}

// signalDeleted is like signal, for a key that is about to be deleted.
func (s *Server) signalDeleted(db int, key []byte) {
	if q := s.keyWaits.keys[db][string(key)]; q != nil && q.deleteWaiters > 0 && !q.ready {
		s.keyWaits.markReady(q, db, key)
	}
}

// signalAll signals every key with blocked clients after a database is flushed or replaced.
func (s *Server) signalAll(db int) {
	for key := range s.keyWaits.keys[db] {
		s.signal(db, []byte(key))
	}
}

func (k *keyWaits) markReady(q *keyQueue, db int, key []byte) {
	q.ready = true
	k.ready = append(k.ready, readyKey{db, string(key)})
}

// waitable reports whether blocking commands exist for values of kind k.
func waitable(k keyspace.Kind) bool {
	return k == keyspace.List || k == keyspace.ZSet || k == keyspace.Stream || k == keyspace.Series
}

// serveReady retries the commands blocked on ready keys, including keys that those commands make ready.
// It is called between commands.
func (s *Server) serveReady() {
	k := &s.keyWaits
	if len(k.ready) == 0 || k.serving || s.loading != nil {
		return
	}
	k.serving = true
	var held []readyKey
	for len(k.ready) > 0 {
		ready := k.ready
		k.ready = nil
		for _, r := range ready {
			if s.serveKey(r) {
				held = append(held, r)
			}
		}
	}
	k.ready = held // these keys are retried when the client pause ends
	k.serving = false
}

// serveKey retries the commands blocked on one key in FIFO order. It reports whether any was skipped
// because of a client pause.
func (s *Server) serveKey(r readyKey) (held bool) {
	q := s.keyWaits.keys[r.db][r.key]
	if q == nil {
		return false
	}
	q.ready = false
	key := []byte(r.key)
	el := q.waits.Front()
	for left := q.waits.Len(); left > 0 && el != nil; left-- {
		w := el.Value.(*keyWait)
		el = el.Next()
		e, ok := s.space.DB(r.db).Peek(key)
		if !ok && q.deleteWaiters == 0 {
			return held
		}
		switch {
		case !w.wakeOnDelete && !(ok && e.Kind() == w.kind):
		case s.pausedFor(w.c, w.c.blocked.cmd):
			held = true
		case s.loop.Poller.HungUp(w.c.conn):
			w.c.scheduleClose(closePeerHangup) // an element popped for a dead client would be lost
		default:
			if !ok && w.finalArgs != nil {
				w.c.blocked.args = w.finalArgs
			}
			w.c.retryBlocked()
		}
	}
	if held {
		q.ready = true
	}
	return held
}

// retryBlocked re-executes a command that is blocked on keys. The command either replies or blocks
// again.
func (c *session) retryBlocked() {
	s, b := c.srv, c.blocked
	s.endKeyWait(b.wait)
	c.blocked = nil
	s.blockedCount--
	c.retrying = b
	c.runOnce(b.cmd, b.args, s.checkCommand(c, b.cmd, b.args))
	c.retrying = nil
	if c.blocked == b {
		return
	}
	s.loop.Cancel(b.timer)
	c.resume()
}

// callOnTimeout produces the reply to a timed-out command by running it with args, which must make it
// read-only.
func (c *session) callOnTimeout(b *blocked, args [][]byte) {
	c.retrying = b
	c.srv.call(c, b.cmd, args)
	c.retrying = nil
}
