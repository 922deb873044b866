package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// Commands for data nodes. Some may only be sent by the leader: they wait for a proof that this sentinel
// leads. All that come up during one proof share the next, so a thousand orders cost as much as one, and
// none is left out.

const (
	proofTimeout = 500 * time.Millisecond // from the decision to send an order until it is proven
	unprovenMax  = 4096                   // orders that wait; further ones fail, and the machine repeats them
)

// proofs holds the orders that wait for the next proof.
type proofs struct {
	proving bool // one is being made
	next    []order
}

type order struct {
	failover.Send
	decided time.Time
}

// send passes commands to a data node.
func (lp *loop) send(a failover.Send) {
	note := lp.s.log.Info()
	if a.Purpose == failover.PurposeShard || a.Purpose == failover.PurposeGuard { // these are routine
		note = lp.s.log.Debug()
	}
	note.Stringer("node", a.Node).Str("purpose", string(a.Purpose)).Msg("a command is sent to a data server")
	switch {
	case !a.Verify:
		lp.sendNow(a)
	case len(lp.proofs.next) == unprovenMax:
		lp.notSent(a, failover.ErrNotLeader)
	default:
		lp.proofs.next = append(lp.proofs.next, order{a, time.Now()})
		lp.prove()
	}
}

// prove makes the next proof, unless one is being made or nothing waits for it.
func (lp *loop) prove() {
	p := &lp.proofs
	if p.proving || len(p.next) == 0 {
		return
	}
	orders := p.next
	p.next, p.proving = nil, true
	lp.s.wg.Go(func() {
		ctx, cancel := context.WithTimeout(lp.ctx, proofTimeout)
		defer cancel()
		err := lp.s.quorum.Verify(ctx)
		_ = lp.s.do(lp.ctx, func(lp *loop) {
			for _, o := range orders {
				if err != nil || time.Since(o.decided) > proofTimeout {
					lp.notSent(o.Send, failover.ErrNotLeader)
					continue
				}
				lp.sendNow(o.Send)
			}
			lp.proofs.proving = false
			lp.prove()
		})
	})
}

func (lp *loop) sendNow(a failover.Send) {
	if n := lp.links[a.Node]; n != nil && a.Purpose == failover.PurposeRelease {
		n.released = true
	}
	cmds := make([][]any, len(a.Commands))
	for i, words := range a.Commands {
		for _, w := range words {
			cmds[i] = append(cmds[i], w)
		}
	}
	if !lp.sendTo(a.Node, sendTag{a.Seq, a.Commands}, cmds...) {
		lp.notSent(a, failover.ErrLinkDown)
	}
}

func (lp *loop) notSent(a failover.Send, why string) {
	lp.step(failover.SendReply{At: time.Now(), Node: a.Node, Seq: a.Seq, Err: why})
}
