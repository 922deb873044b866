package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/cluster"
)

// How slots move while sentinels lead the cluster. The source asks them in INFO, and a message has them
// read it; their log gives the slots to the target, or leaves them where they are. Both hear of it by the
// next order to lead: until then the source holds the slots, and the target keeps the keys.

// question is what the source asks the log: to give slots to the target. Without slots the answer is a
// newer epoch for the source, and the target becomes a shard if it is none.
type question struct {
	target *cluster.Node
	epoch  uint64 // in which the target is led
	slots  []int
	move   *sentMove // that waits for the answer with the slots held; nil: none does
	// decided is closed when this server has heard of the decision.
	decided chan struct{}
}

const (
	// firstAnswerMost is how long the log may take for the question that begins a move.
	firstAnswerMost = 10 * time.Second
	// holdWithin is how long a move may wait for sentinels before it holds the slots.
	holdWithin = 30 * time.Second
)

var (
	errLogSilent  = errors.New("no sentinel answers. They have to be up, and all of them must know moves of slots")
	errLogRefuses = errors.New("the sentinels have left the slots here, since a master was replaced meanwhile, or other slots moved. Try again")
	errReplaced   = errors.New("this node is no master any more. CLUSTER NODES says who has the slots")
)

// wish is the question in INFO, empty if there is none.
func (n *Node) wish() string {
	q := n.moves.question
	switch {
	case !n.MayAskLog():
		return ""
	case n.MustRenew():
		return fmt.Sprint(n.Myself().ConfigEpoch)
	case q == nil:
		return "" // the source asks
	case q.target == nil:
		return fmt.Sprint(n.Myself().ConfigEpoch)
	}
	return strings.TrimSpace(fmt.Sprintf("%d %s %s %d %d %s", n.Myself().ConfigEpoch, q.target.ID, q.target.IP, q.target.Port, q.epoch,
		cluster.FormatSlots(q.slots)))
}

// callSentinels has them read the question.
func (n *Node) callSentinels() {
	if n.wish() != "" {
		n.alertSentinels()
	}
}

// alertSentinels has them read INFO at once.
func (n *Node) alertSentinels() {
	n.host.Publish([]byte(frontend.HelloChannel), []byte("noloss"), false)
}

// ask puts a question to the log, as soon as the disk knows that this server waits for the answer.
func (n *Node) ask(q *question) {
	n.moves.question = q
	n.step()
	n.callSentinels()
	n.file.wait(n.file.idle, func(error) { n.callSentinels() })
}

// askFirst finds out whether the log can decide, before anything moves, and has it know the target.
func (m *sentMove) askFirst(ctx context.Context) error {
	ctx, cancel := context.WithTimeoutCause(ctx, firstAnswerMost, errLogSilent)
	defer cancel()
	var q *question
	if err := m.whenPossible(ctx, func() error {
		n := m.node
		if n.AwaitsLog() {
			return errMoveLater
		}
		n.AskLog()
		q = &question{target: n.Node(m.to), decided: make(chan struct{})}
		n.ask(q)
		return nil
	}); err != nil {
		return err
	}
	select {
	case <-q.decided:
		return nil
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// announce has both ends note on disk that the log will decide, before clients have to wait. It returns the
// epoch in which the target is led.
func (m *sentMove) announce(ctx context.Context, t *moveTarget) (led uint64, err error) {
	var epoch uint64
	if err := m.whenPossible(ctx, func() error {
		n := m.node
		if n.AwaitsLog() || !n.HearsLog() {
			return errMoveLater
		}
		m.asks, epoch = true, n.Myself().ConfigEpoch
		n.AskLog()
		n.step()
		return nil
	}); err != nil {
		return 0, err
	}
	if led, err = t.await(ctx, epoch); err != nil {
		return 0, fmt.Errorf("the target answers: %w", err)
	}
	return led, nil
}

// await returns the epoch in which the target promises to keep the keys. An older version may reply with an epoch
// that it got after the promise, when it has dropped them, so the reply must match its epoch before the request.
func (t *moveTarget) await(ctx context.Context, sourceEpoch uint64) (uint64, error) {
	before, err := t.Do(ctx, "CLUSTER", "INFO")
	if err != nil && before.Err() == nil { // the ACL may deny it
		return 0, err
	}
	v, err := t.Do(ctx, "CLUSTER", "RECEIVESLOTS", "AWAIT", fmt.Sprint(sourceEpoch))
	if err == nil && info.Int(info.Map(before.Text())["cluster_my_epoch"], v.Int) != v.Int {
		err = errLogRefuses
	}
	return uint64(v.Int), err
}

// handOverByLog has the log give the slots, which are held, to the target, which is led in this epoch.
func (m *sentMove) handOverByLog(ctx context.Context, t *moveTarget, led uint64, replicas int) error {
	if err := t.copied(ctx, replicas, copiesWait); err != nil {
		return err
	}
	var q *question
	if err := m.whenPossible(ctx, func() error {
		n := m.node
		switch {
		case n.moves.late:
			return errMoveSlow
		case !n.AwaitsLog():
			return errLogRefuses // it has given this shard another epoch meanwhile
		}
		q = &question{target: n.Node(m.to), epoch: led, slots: m.slots, move: m, decided: make(chan struct{})}
		m.final = true
		n.ask(q)
		return nil
	}); err != nil {
		return err
	}
	select { // whatever happens: nobody else knows who has the slots
	case <-q.decided:
	case <-m.node.loop.Context().Done():
		return context.Canceled
	}
	return m.node.loop.Do(func() error {
		switch n := m.node; {
		case !n.Myself().IsMaster():
			return errReplaced
		case n.Owner(m.slots[0]) == n.Myself():
			return errLogRefuses
		}
		return nil
	})
}

// awaitSlots replies with this node's epoch, and promises to keep the keys as long as it has that epoch. The Raft
// log assigns the slots only in that epoch, which is the source's proof that it may delete its keys.
func (n *Node) awaitSlots(o *resp.Writer, c Client, epoch uint64) error {
	r := c.InCluster().Receives
	if err := n.CanReceive(r.slots, r.from); err != nil {
		return moveRefused(err)
	}
	if !n.LogDecides() {
		return resp.Errorf("ERR No sentinels lead this node")
	}
	r.asked = epoch
	n.mark(r.record, moveHandover, "")
	n.AskLog()
	n.step()
	promised := n.Myself().ConfigEpoch // another migration may change it before the reply is sent
	n.file.answerSource(c, func() { o.Int(int64(promised)) })
	return nil
}

// heedLog ends what has waited for the decision of the log.
func (n *Node) heedLog() {
	for _, r := range slices.Clone(n.moves.received) {
		switch {
		case r.asked == 0:
		case n.Owner(r.slots[0]) == n.Myself():
			r.taken = true
			n.endReceived(r)
			n.whenSaved(r)
		case n.AwaitsLog():
			if n.moves.question == nil && n.Overruled(r.slots[0], r.asked) { // only the log's own word may cost keys
				n.ask(&question{decided: make(chan struct{})})
			}
		default:
			n.discard(r, errLogRefuses)
		}
	}
	if n.moves.unsettled && !n.AwaitsLog() {
		n.moves.unsettled = false
		n.settleStaged(n.strayStaged())
	}
	switch q := n.moves.question; {
	case q != nil && !n.AwaitsLog():
		n.moves.question = nil
		close(q.decided)
		if q.move != nil {
			q.move.release()
		}
	case q == nil && n.AwaitsLog() && !n.MustRenew() && !slices.ContainsFunc(n.moves.received, func(r *Arrival) bool { return r.asked != 0 }) &&
		(len(n.moves.queue) == 0 || !n.moves.queue[0].asks):
		n.WithdrawQuestion()
	}
}

// strayStaged are slots whose keys have come with a move that this process does not know.
func (n *Node) strayStaged() []int {
	return slices.DeleteFunc(n.space.DB(0).StagedSlots(), func(slot int) bool {
		return slices.ContainsFunc(n.moves.received, func(r *Arrival) bool { return r.moving[slot] })
	})
}

// moveRefused is why no slots can move, as a reply.
func moveRefused(err error) error {
	if errors.Is(err, cluster.ErrNotYet) {
		return resp.Errorf("NOTYET %s", err)
	}
	return resp.NewError("ERR " + err.Error())
}
