package server

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/pace"
)

// receivedMove is a move of slots to here. The source is a client that writes keys of slots which are
// not ours yet: nobody sees them, and replicas know that, too. If its connection ends before the slots
// are ours, the keys are deleted.
type receivedMove struct {
	srv    *Server
	record *moveRecord
	slots  []int
	moving [cluster.Slots]bool // the same
	from   string              // id of the source
	told   time.Duration       // when the source last heard of us, since the server started
	err    error               // why the keys here are not those of the source
	taken  bool
	asked  uint64 // the epoch in which the source asks the log to give us the slots; 0: it does not
}

// moveSlice is how many bytes of a move are executed at once, unless a command has more: to add that
// much to a large collection takes about half a millisecond.
const moveSlice = 16 << 10

// readMove reads and executes one slice of a move, and more of them if turns take long anyway.
func (s *Server) readMove(c *session) {
	more := s.loop.Within(pace.Slice(s.lastTurn))
	for s.readFrom(c) && !c.closed && !c.isBlocked() && more() {
	}
}

// CLUSTER RECEIVESLOTS BEGIN name source-id slots | STATE | FLUSH milliseconds | PROMISE epoch | TAKE epoch | AWAIT epoch
//
// FLUSH answers when the append-only file has on disk what has come, or the time is up.
// Where votes decide, the replicas hear PROMISE, and then TAKE makes the slots ours. Where a log decides
// AWAIT says that it is asked.
func (s *Server) cmdReceiveSlots(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	switch word := ctx.Args[2]; {
	case !c.mayWait():
		return resp.Errorf("ERR A move of slots needs a connection of its own")
	case resp.Is(word, "BEGIN") && len(ctx.Args) == 6:
		return s.beginReceiving(ctx, c)
	case c.receives == nil:
		return resp.Errorf("ERR No slots are moving here on this connection")
	case resp.Is(word, "STATE") && len(ctx.Args) == 3:
		if err := c.receives.err; err != nil {
			return keysMissing(err)
		}
		c.receives.told = s.loop.Mono()
		if s.noLoss.leads {
			c.touched = true // all copies must have the keys before they can be ours
		}
		ctx.Out.Array(2)
		ctx.Out.Int(int64(s.cluster.HighestEpoch()))
		ctx.Out.Int(int64(s.repl.AckedBy(0)))
		return nil
	case resp.Is(word, "FLUSH") && len(ctx.Args) == 4:
		timeout, err := ctx.TimeoutMillis(ctx.Args[3])
		if err != nil {
			return err
		}
		return s.flushReceived(ctx, c, timeout)
	case len(ctx.Args) == 4:
		epoch, err := epochArg(ctx.Args[3])
		switch {
		case err != nil:
			return err
		case c.receives.err != nil:
			return keysMissing(c.receives.err)
		case resp.Is(word, "PROMISE"):
			s.cluster.tellPromise(c, epoch)
			ctx.Out.Status("OK")
			return nil
		case resp.Is(word, "TAKE"):
			return s.takeSlots(c, epoch)
		case resp.Is(word, "AWAIT"):
			return s.awaitSlots(c, epoch)
		}
	}
	return resp.ErrSyntax
}

func (s *Server) flushReceived(ctx *command.Ctx, c *session, timeout time.Duration) error {
	if s.aof.tail == nil || !s.aof.flushes() {
		ctx.Out.Status("OK") // the user does without
		return nil
	}
	w := &waiter{c: c, offset: c.written.at, aof: true, local: 1}
	s.aof.hasten(w.offset)
	return s.wait(ctx, w, timeout)
}

func (s *Server) beginReceiving(ctx *command.Ctx, c *session) error {
	n, db := s.cluster, s.space.DB(0)
	from := string(ctx.Args[4])
	slots, err := cluster.ParseSlots(string(ctx.Args[5]))
	if err != nil {
		return errBadSlot
	}
	if c.receives != nil {
		return resp.Errorf("ERR Slots are moving here on this connection already")
	}
	if err := n.CanReceive(slots, from); err != nil {
		return moveRefused(err)
	}
	r := &receivedMove{srv: s, slots: slots, from: from}
	for _, slot := range slots {
		if db.SlotLen(slot) > 0 || db.IsStaged(slot) {
			return resp.Errorf("ERR There are keys of slot %d already", slot)
		}
		r.moving[slot] = true
	}
	for _, slot := range slots {
		db.StageSlot(slot)
	}
	n.tellSlots(stagedMark, slots)
	r.record = n.newMove(moveRecord{name: string(ctx.Args[3]), slots: moveRanges(slots), source: from, target: n.Myself().ID})
	n.mark(r.record, moveSnapshot, "")
	n.moves.received = append(n.moves.received, r)
	c.receives = r
	ctx.Out.Status("OK")
	return nil
}

// fail remembers why the keys here are not those of the source: it hears of it with its next question.
func (r *receivedMove) fail(err error) {
	if r.err == nil {
		r.err = err
	}
}

// receivesOwn reports whether a command changes a value of an own type that comes with a move: what
// clients may do with modules does not matter then.
func (c *session) receivesOwn(cmd *command.Command) bool {
	return c.receives != nil && cmd == c.srv.scripts.own.apply
}

// keysMissing is what the source hears when it asks how the keys are.
func keysMissing(err error) error {
	return resp.Errorf("ERR The keys did not arrive: %s", strings.TrimPrefix(err.Error(), "ERR "))
}

// refusedBy is an error as a reply, which it may be already.
func refusedBy(err error) error {
	if reply := (*resp.Error)(nil); errors.As(err, &reply) {
		return reply
	}
	return resp.Errorf("ERR %s", err)
}

// refusal is why the source may not run a command.
func (r *receivedMove) refusal(q *slotted) error {
	if r.err != nil {
		return refusedBy(r.err)
	}
	for _, key := range q.words {
		if !r.moving[slot.Of(key)] {
			return resp.Errorf("ERR A key of slot %d comes with a move of other slots", slot.Of(key))
		}
	}
	return nil
}

// takeSlots makes the slots ours. The source hears of it when nodes.conf has it.
func (s *Server) takeSlots(c *session, epoch uint64) error {
	n, r := s.cluster, c.receives
	switch {
	case r.taken:
		return resp.Errorf("ERR The slots have been taken")
	case s.loop.Mono()-r.told > takeWithin:
		return resp.Errorf("ERR It is too late to take the slots: %v since the last question", s.loop.Mono()-r.told)
	}
	if err := n.ReceiveSlots(r.slots, r.from, epoch); err != nil {
		return moveRefused(err)
	}
	r.taken = true
	n.mark(r.record, moveHandover, "")
	n.step()
	n.releaseSlots()
	n.whenSaved(r)
	n.file.answer(c, n.file.idle, func(err error) {
		if err != nil {
			c.close(byItself) // nobody knows who has the slots until the disk works again
			return
		}
		c.out.Status("OK")
	})
	return nil
}

// whenSaved shows the keys once nodes.conf says whose the slots are. After a crash before that, they are
// still the source's.
func (n *clusterNode) whenSaved(r *receivedMove) {
	n.file.wait(n.file.idle, func(err error) {
		if err != nil {
			n.whenSaved(r)
			return
		}
		n.mark(r.record, moveSuccess, "")
		n.settleStaged(r.slots)
		n.srv.log.Info().Str("slots", r.record.slots).Str("source", r.from).Msg("Slots have moved here from another master")
	})
}

// endReceiving follows the end of the source's connection.
func (c *session) endReceiving() {
	r := c.receives
	if r == nil {
		return
	}
	n := c.srv.cluster
	c.receives = nil
	if r.asked != 0 {
		return // the log decides, not the source
	}
	n.endReceived(r)
	if r.taken || c.srv.loop.Stopped {
		return
	}
	r.fail(errors.New("the source has ended the move"))
	n.mark(r.record, moveFailed, r.err.Error())
	c.srv.loop.After(0, func() { n.settleStaged(r.slots) })
}

func (n *clusterNode) endReceived(r *receivedMove) {
	n.moves.received = slices.DeleteFunc(n.moves.received, func(other *receivedMove) bool { return other == r })
}

// settleStaged says what becomes of keys that have come for slots: they are ours with the slots, or they
// are deleted. A replica leaves that to its master.
func (n *clusterNode) settleStaged(slots []int) {
	db := n.srv.space.DB(0)
	var ours, others []int
	for _, slot := range slots {
		switch {
		case !db.IsStaged(slot):
		case n.Owner(slot) == n.Myself():
			ours = append(ours, slot)
			db.ShowSlot(slot)
		default:
			others = append(others, slot)
		}
	}
	if n.Myself().IsMaster() {
		n.tellSlots(shownMark, ours)
		n.Outdate(others)
		n.deleteSlots(others)
	}
}

// stagedCommand is what a snapshot has of staged slots: nil if there are none.
func (s *Server) stagedCommand() []byte {
	if s.cluster == nil {
		return nil
	}
	slots := s.space.DB(0).StagedSlots()
	if len(slots) == 0 {
		return nil
	}
	return resp.AppendCommandString(nil, "PING", fmt.Sprint(stagedMark, cluster.FormatSlots(slots)))
}
