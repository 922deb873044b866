package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// This file sends commands to data nodes. Commands reserved for the Raft leader wait until leadership
// has been verified with a quorum. All commands queued during one verification share the next, so a
// thousand cost the same as one and none is dropped.

const (
	verifyTimeout = 500 * time.Millisecond // maximum time from queueing a command to verified leadership
	maxUnverified = 4096                   // queue limit; further commands fail and the state machine retries
)

// verifyQueue holds the commands that await the next leadership verification.
type verifyQueue struct {
	inFlight bool // a verification is in progress
	next     []pendingSend
}

type pendingSend struct {
	failover.Send
	queuedAt time.Time
	// connection is the only one that may carry a fenced role change, or 0. The state machine has confirmed no other.
	connection uint64
}

// send passes commands to a data node.
func (lp *loop) send(a failover.Send) {
	entry := lp.s.log.Info()
	// Some commands are sent routinely, so log them at debug level.
	switch a.Purpose {
	case failover.PurposeShard, failover.PurposeGuard, failover.PurposeQuarantine, failover.PurposeCheck:
		entry = lp.s.log.Debug()
	}
	entry.Stringer("node", a.Node).Str("purpose", string(a.Purpose)).Msg("sending command to data server")
	p := pendingSend{Send: a, queuedAt: time.Now()}
	if m, n := lp.m.Agreed().Master(a.Node.Master), lp.links[a.Node]; m != nil && m.Voting != nil && n != nil {
		p.connection = n.connections
	}
	switch {
	case !a.Verify:
		lp.sendNow(p)
	case len(lp.verifyQueue.next) == maxUnverified:
		lp.failSend(a, failover.ErrNotLeader)
	default:
		lp.verifyQueue.next = append(lp.verifyQueue.next, p)
		lp.verifyAndSend()
	}
}

// verifyAndSend verifies Raft leadership in the background and then sends the queued commands. It does
// nothing if a verification is in flight or the queue is empty.
func (lp *loop) verifyAndSend() {
	p := &lp.verifyQueue
	if p.inFlight || len(p.next) == 0 {
		return
	}
	batch := p.next
	p.next, p.inFlight = nil, true
	lp.s.wg.Go(func() {
		ctx, cancel := context.WithTimeout(lp.ctx, verifyTimeout)
		defer cancel()
		err := lp.s.quorum.Verify(ctx)
		_ = lp.s.do(lp.ctx, func(lp *loop) {
			for _, o := range batch {
				if err != nil || time.Since(o.queuedAt) > verifyTimeout {
					lp.failSend(o.Send, failover.ErrNotLeader)
					continue
				}
				lp.sendNow(o)
			}
			lp.verifyQueue.inFlight = false
			lp.verifyAndSend()
		})
	})
}

func (lp *loop) sendNow(a pendingSend) {
	n := lp.links[a.Node]
	if n != nil && a.Purpose == failover.PurposeRelease {
		n.released = true
	}
	cmds := make([][]any, len(a.Commands))
	for i, args := range a.Commands {
		for _, w := range args {
			cmds[i] = append(cmds[i], w)
		}
	}
	if n == nil || !n.command.SendOn(a.connection, sendTag{a.Seq, a.Commands}, cmds...) {
		lp.failSend(a.Send, failover.ErrLinkDown)
	}
}

func (lp *loop) failSend(a failover.Send, reason string) {
	lp.step(failover.SendReply{At: time.Now(), Node: a.Node, Seq: a.Seq, Err: reason})
}
