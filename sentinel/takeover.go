package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
)

// A takeover cannot be undone. So everything that could refuse the command is checked before it, and
// nothing after it is reported as an error.

const (
	takeoverPatience = 8 * time.Second // for the failover to begin, after a takeover
	takeoverPoll     = 20 * time.Millisecond
)

// tookOver begins the reply to a takeover that was not followed by a failover.
const tookOver = "OK This sentinel has taken over, but no failover has begun: "

// SENTINEL RAFT TAKEOVER
func (s *Sentinel) takeOver(ctx context.Context) error {
	if s.formedWithin(ctx, s.quorumPatience(true)) {
		return nil
	}
	if err := s.quorum.TakeOver(ctx); err != nil {
		return err
	}
	s.formedWithin(ctx, formingPatience)
	return nil
}

// takeOverAndFailOver is SENTINEL FAILOVER with TAKEOVER. It returns the status to reply with.
func (s *Sentinel) takeOverAndFailOver(ctx context.Context, name string, request failover.FailoverRequest) (string, error) {
	if err := s.look(ctx, name, func(lp *loop, m *failover.Master) { lp.step(failover.Look{At: time.Now(), Master: m.Name}) }); err != nil {
		return "", err
	}
	if s.formedWithin(ctx, s.quorumPatience(true)) {
		return "OK", s.failOver(ctx, name, request)
	}
	if member := s.quorum.Status().LeaderElsewhere; member != "" && !request.Force {
		return "", resp.Errorf("NOQUORUM The sentinel %s has a Raft leader, so a majority is alive. Send the command there, without TAKEOVER", member)
	}
	var old failover.Addr
	var refusal string
	if err := s.look(ctx, name, func(lp *loop, m *failover.Master) { old, refusal = m.Addr, lp.m.TakeoverRefusal(m.Name, request) }); err != nil {
		return "", err
	}
	if refusal != "" {
		return "", resp.NewError(refusal)
	}
	if err := s.quorum.TakeOver(ctx); err != nil {
		return "", err
	}
	if err := s.replaceMaster(ctx, name, old, request); err != nil {
		return tookOver + err.Error(), nil
	}
	return "OK", nil
}

// replaceMaster returns nil once a failover away from old has begun, whether on request or automatically.
func (s *Sentinel) replaceMaster(ctx context.Context, name string, old failover.Addr, request failover.FailoverRequest) error {
	if !s.formedWithin(ctx, formingPatience) {
		return errNotAgreed
	}
	for deadline := time.Now().Add(takeoverPatience); ; time.Sleep(takeoverPoll) {
		var begun, possible bool
		if err := s.look(ctx, name, func(lp *loop, m *failover.Master) { begun, possible = lp.m.Replacing(m.Name, old, request) }); err != nil || begun {
			return err
		}
		if late := time.Now().After(deadline); possible || late {
			if err := s.failOver(ctx, name, request); err == nil || late {
				return err
			}
		}
	}
}
