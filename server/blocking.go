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

// The reasons for which a session executes nothing for now.
const (
	blockedPaused = "pause"  // its command is held back
	blockedAcks   = "wait"   // for replicas
	blockedKeys   = "keys"   // for keys to be ready
	blockedLater  = "later"  // for its answer: see Later
	blockedAside  = "aside"  // for its reply, which is made beside the loop
	blockedSliced = "search" // for work that is done in slices
)

// Errors that end a wait; the texts are Redis's.
var (
	errUnblocked     = resp.Errorf("UNBLOCKED client unblocked via CLIENT UNBLOCK")
	errUnblockedRole = resp.Errorf("UNBLOCKED force unblock from blocking operation, instance state changed (master -> replica?)")
)

// blocked is why a session executes nothing for now. Its bytes pile up in session.in.
type blocked struct {
	kind     string
	timer    *loop.Timer
	onCancel func() // undoes what waiting registered; may be nil
	timedOut func() // writes the reply for a time that is up; nil if no client ends the wait

	cmd   *command.Command
	args  [][]byte      // copied: see command.CopyArgs
	spent time.Duration // executing so far
	wait  *keyWait      // of blockedKeys
}

// isBlocked reports whether the session executes nothing for now.
func (c *session) isBlocked() bool { return c.blocked != nil }

// waits reports whether a command of the session has not been answered yet.
func (c *session) waits() bool { return c.blocked != nil && c.blocked.kind != blockedPaused }

// MayWait implements command.Client.
func (c *session) MayWait() bool {
	return !c.inExec && !c.deniesBlocking() && c.class != classMaster && c.class != classReplica
}

// Wrote implements command.Client.
func (c *session) Wrote() { c.written.At = c.srv.repl.Stream().Offset() }

// block stops executing for this session until unblock.
func (c *session) block(b *blocked) {
	c.blocked = b
	c.srv.blockedCount++
}

// blockFor is block for the command that runs, which is answered when time is up,
// after timeout, at the latest; zero is for ever.
func (c *session) blockFor(b *blocked, timeout time.Duration) {
	b.cmd, b.args = c.ctx.Cmd, command.CopyArgs(c.ctx.Args)
	if timeout > 0 {
		b.timer = c.srv.loop.After(timeout, func() { c.endWait(b.timedOut) })
	}
	c.block(b)
}

// unblock lets the session go on; bytes that waited are executed in this turn or
// the next.
func (c *session) unblock() {
	if c.endBlock() != nil {
		c.resume()
	}
}

// endBlock forgets why the session was blocked, and returns that; nil if it was not.
func (c *session) endBlock() *blocked {
	b := c.blocked
	if b != nil {
		c.blocked = nil
		c.srv.blockedCount--
		c.srv.loop.Cancel(b.timer)
	}
	return b
}

// resume goes on with what has come from the session meanwhile.
func (c *session) resume() {
	c.queueOutput()
	if len(c.in) > 0 && !c.resuming {
		c.resuming = true
		c.srv.resumed = append(c.srv.resumed, c)
	}
}

// cancelBlock forgets why a session that ends was blocked.
func (c *session) cancelBlock() {
	if b := c.endBlock(); b != nil && b.onCancel != nil {
		b.onCancel()
	}
}

// Later implements command.Client.
func (c *session) Later(over func()) command.Answer {
	b := &blocked{kind: blockedLater, onCancel: over}
	c.blockFor(b, 0)
	return func(reply func() error) {
		if c.blocked == b {
			c.answer(reply)
		}
	}
}

// runPostponed runs the command of a wait again from its start, unless the wait has ended.
func (c *session) runPostponed(b *blocked) {
	if c.blocked != b {
		return
	}
	s := c.srv
	c.endBlock()
	cmd, err := s.find(c, b.args)
	if err == nil {
		err = s.refusal(c, cmd, b.args)
	}
	if c.runOnce(cmd, b.args, err); c.blocked == nil {
		c.resume()
	}
	s.serveReady()
}

// endWait answers a command that waits, and lets the session go on.
func (c *session) endWait(reply func()) {
	c.answer(func() error {
		reply()
		return nil
	})
}

// failWait is endWait with an error.
func (c *session) failWait(err error) { c.answer(func() error { return err }) }

func (c *session) answer(reply func() error) {
	b := c.blocked
	if b.onCancel != nil {
		b.onCancel()
	}
	c.borrowOutput()
	mark := len(c.out.Buf)
	if err := c.contain(b.cmd, func(*command.Ctx) error { return reply() }); err != nil {
		c.srv.replyError(c, err)
		b.cmd.Stats.Failed++
	}
	c.srv.account(c, b.cmd, b.args, b.spent, len(c.out.Buf)-mark)
	if c.srv.noLoss.leads {
		c.srv.noLoss.executed(c, b.cmd, false)
	}
	c.afterReply(b.cmd, mark)
	c.unblock()
}

// failWaits ends all waits and their connections, since this server is no master any more. In a
// failover the clients get no error reply: a client whose connection ends connects again and finds
// the new master, but some, such as Celery's workers, stop at an error.
func (s *Server) failWaits() {
	isFailover := s.repl.FailoverState() != replication.NoFailover
	s.eachSession(func(c *session) {
		switch {
		case !c.waits(), c.blocked.kind == blockedShutdown && s.shutdown.wantsSuccessor():
		case c.said.Redirect && s.cluster == nil && c.blocked.kind == blockedKeys:
			if !isFailover { // otherwise when the target has taken over
				c.failWait(s.errRedirect())
			}
		case isFailover:
			c.close(byDemotion)
		default:
			c.closeAfter(byDemotion)
			c.failWait(errUnblockedRole)
		}
	})
}

// keyWaits are the sessions that wait for keys, database by database.
type keyWaits struct {
	keys     []map[string]*keyQueue
	goneKeys int        // queues in which somebody waits for the key to go
	ready    []readyKey // to be served once no command runs
	serving  bool
}

type readyKey struct {
	db  int
	key string
}

// keyQueue has the sessions that wait for one key, longest first.
type keyQueue struct {
	waits list.List // of *keyWait
	gone  int       // how many wait for the key to go, too
	ready bool      // the key is among keyWaits.ready
}

// keyWait is one session's wait for keys.
type keyWait struct {
	c      *session
	db     int
	kind   keyspace.Kind
	orGone bool
	atEnd  [][]byte // the command for when the key is gone; nil: the one that waits
	keys   []string
	at     []*list.Element // in their queues
	retry  *loop.Timer     // see command.Wait.Retry
}

// add puts a wait at the end of its keys' queues. A key may be named twice.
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
		w.at = append(w.at, q.waits.PushBack(w))
		if w.orGone {
			if q.gone++; q.gone == 1 {
				k.goneKeys++
			}
		}
	}
}

// remove takes a wait out of its queues.
func (k *keyWaits) remove(w *keyWait) {
	for i, key := range w.keys {
		q := k.keys[w.db][key]
		q.waits.Remove(w.at[i])
		if w.orGone {
			if q.gone--; q.gone == 0 {
				k.goneKeys--
			}
		}
		if q.waits.Len() == 0 {
			delete(k.keys[w.db], key)
		}
	}
	w.keys, w.at = nil, nil
}

// retryAfter makes the keys of a wait ready after a delay.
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

// count is how many keys somebody waits for.
func (k *keyWaits) count() (n int) {
	for _, keys := range k.keys {
		n += len(keys)
	}
	return n
}

// signal notes that a key has changed, if somebody waits for what it is now.
func (s *Server) signal(db int, key []byte) {
	q := s.keyWaits.keys[db][string(key)]
	if q == nil || q.ready {
		return
	}
	e, there := s.space.DB(db).Stored(key)
	switch {
	case there && waitable(e.Kind()):
	case q.gone > 0: // deleted, or something else by now
	default:
		return
	}
	s.keyWaits.markReady(q, db, key)
}

// signalGone is signal for a key that is deleted next.
func (s *Server) signalGone(db int, key []byte) {
	if q := s.keyWaits.keys[db][string(key)]; q != nil && q.gone > 0 && !q.ready {
		s.keyWaits.markReady(q, db, key)
	}
}

// signalAll is signal for all keys of a database, whose data set was exchanged.
func (s *Server) signalAll(db int) {
	for key := range s.keyWaits.keys[db] {
		s.signal(db, []byte(key))
	}
}

func (k *keyWaits) markReady(q *keyQueue, db int, key []byte) {
	q.ready = true
	k.ready = append(k.ready, readyKey{db, string(key)})
}

// waitable reports whether commands can wait for values of a kind.
func waitable(k keyspace.Kind) bool {
	return k == keyspace.List || k == keyspace.ZSet || k == keyspace.Stream || k == keyspace.Series
}

// serveReady runs the commands of those who wait for keys that are ready now, and for
// those that become ready by it. It is called between commands.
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
	k.ready = held // until the pause ends
	k.serving = false
}

// serveKey runs the commands of those who wait for one key, longest first. It reports
// whether a pause held one of them back.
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
		e, there := s.space.DB(r.db).Peek(key)
		if !there && q.gone == 0 {
			return held
		}
		switch {
		case !w.orGone && !(there && e.Kind() == w.kind):
		case s.pausedFor(w.c, w.c.blocked.cmd):
			held = true
		case s.loop.Poller.HungUp(w.c.conn):
			w.c.doom(byItself) // what it took from the key would be lost
		default:
			if !there && w.atEnd != nil {
				w.c.blocked.args = w.atEnd
			}
			w.c.runAgain()
		}
	}
	if held {
		q.ready = true
	}
	return held
}

// runAgain runs the command of a session that waits for keys: either it is answered, or it
// goes on waiting.
func (c *session) runAgain() {
	s, b := c.srv, c.blocked
	s.endKeyWait(b.wait)
	c.blocked = nil
	s.blockedCount--
	c.again = b
	c.runOnce(b.cmd, b.args, s.refusal(c, b.cmd, b.args))
	c.again = nil
	if c.blocked == b {
		return
	}
	s.loop.Cancel(b.timer)
	c.resume()
}

// callAtEnd has a command that only reads write the reply of one that has waited long enough.
func (c *session) callAtEnd(b *blocked, args [][]byte) {
	c.again = b
	c.srv.call(c, b.cmd, args)
	c.again = nil
}
