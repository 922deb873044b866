package sentinel

import (
	"context"
	"encoding/json"
	"time"

	"github.com/vedette-ha/vedette/failover"
)

// A sentinel's failover claim, its exclusive right to run a failover, is renewed like a lease, by an
// RPC to the Raft leader that bypasses the Raft log. Renewals are batched with one request in flight,
// so a hundred concurrent failovers cost the same as one.

const (
	renewTimeout = 400 * time.Millisecond // per request
	renewKind    = "renew"                // RPC type; see handlePeerRequest
	maxRenewals  = 4096                   // failover claims per request
)

// renewals batches the requests that extend this sentinel's right to run its failovers (failover
// claims).
type renewals struct {
	inFlight bool             // a request is awaiting its reply
	next     []failover.Renew // batch for the next request
}

// renewal is the wire format of one failover claim in a request. The reply has one byte per claim, '1'
// if renewed.
type renewal struct {
	From   string `json:"from"`
	Master string `json:"master"`
	Epoch  uint64 `json:"epoch"`
}

func (lp *loop) queueRenewal(a failover.Renew) {
	if len(lp.renewals.next) < maxRenewals {
		lp.renewals.next = append(lp.renewals.next, a)
	}
	lp.sendRenewals()
}

// sendRenewals sends the next batch to the Raft leader, unless a request is in flight.
func (lp *loop) sendRenewals() {
	r := &lp.renewals
	if r.inFlight || len(r.next) == 0 {
		return
	}
	batch, sent := r.next, time.Now()
	r.next = nil
	r.inFlight = lp.s.background(lp.ctx, func(ctx context.Context) {
		reply, err := lp.s.renew(ctx, batch)
		_ = lp.s.doForPeer(ctx, func(lp *loop) {
			lp.renewals.inFlight = false
			if err == nil { // without a reply, nothing is renewed
				lp.renewed(batch, sent, reply)
			}
			lp.sendRenewals()
		})
	})
}

func (lp *loop) renewed(batch []failover.Renew, sent time.Time, reply []byte) {
	for i, a := range batch {
		lp.step(failover.Renewed{
			At: time.Now(), Sent: sent, Master: a.Master, Epoch: a.Epoch, OK: i < len(reply) && reply[i] == '1',
		})
	}
}

// renew asks the Raft leader, which may be this sentinel, to extend this sentinel's right to run the
// failovers in batch.
func (s *Sentinel) renew(ctx context.Context, batch []failover.Renew) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, renewTimeout)
	defer cancel()
	requests := make([]renewal, len(batch))
	reply := make([]byte, len(batch))
	for i, a := range batch {
		requests[i] = renewal{s.id, a.Master, a.Epoch}
		reply[i] = '1'
	}
	if batch[len(batch)-1].To == s.id {
		return reply, s.quorum.Verify(ctx)
	}
	body, err := json.Marshal(requests)
	if err != nil {
		return nil, err
	}
	return s.quorum.Ask(ctx, renewKind, body)
}

// handlePeerRequest serves RPCs that followers send to the Raft leader.
func (s *Sentinel) handlePeerRequest(kind string, body []byte) ([]byte, error) {
	switch kind {
	case renewKind:
		return s.handleRenewals(body)
	case progressKind:
		return s.handleProgressRequest(string(body))
	}
	return nil, errUnknownRequest
}

// handleRenewals extends a sentinel's right to run failovers (its failover claims), as far as the state
// machine accepts. It fails unless this sentinel can verify its Raft leadership.
func (s *Sentinel) handleRenewals(body []byte) ([]byte, error) {
	var requests []renewal
	if err := json.Unmarshal(body, &requests); err != nil {
		return nil, err
	}
	if len(requests) > maxRenewals {
		return nil, errUnknownRequest
	}
	ctx, cancel := context.WithTimeout(context.Background(), renewTimeout)
	defer cancel()
	var reply []byte
	err := s.doForPeer(ctx, func(lp *loop) { reply = lp.grant(requests) })
	if err != nil {
		return nil, err
	}
	return reply, s.quorum.Verify(ctx)
}

// grant submits each renewal to the state machine. The callbacks run synchronously, so the reply is
// complete on return.
func (lp *loop) grant(requests []renewal) []byte {
	reply := make([]byte, len(requests))
	for i, q := range requests {
		reply[i] = '0'
		lp.token++
		lp.onRenew[lp.token] = func(ok bool) {
			if ok {
				reply[i] = '1'
			}
		}
		lp.step(failover.RenewRequest{At: time.Now(), From: q.From, Master: q.Master, Epoch: q.Epoch, Token: lp.token})
	}
	return reply
}

func (lp *loop) answerRenew(a failover.AnswerRenew) {
	if f := lp.onRenew[a.Token]; f != nil {
		delete(lp.onRenew, a.Token)
		f(a.OK)
	}
}
