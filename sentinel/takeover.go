package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
)

// A takeover, in which this sentinel continues without its lost peers, is irreversible. All checks
// therefore run first, and no later failure is reported as an error reply.

const (
	takeoverTimeout = 8 * time.Second // how long to wait for the failover to start after a takeover
	takeoverPoll    = 20 * time.Millisecond
)

// noFailoverReplyPrefix begins the reply to a takeover that was not followed by a failover.
const noFailoverReplyPrefix = "OK This sentinel has taken over, but no failover has begun: "

// SENTINEL RAFT TAKEOVER
func (s *Sentinel) takeOver(ctx context.Context) error {
	if s.formedWithin(ctx, s.quorumWait(true)) {
		return nil
	}
	if err := s.quorum.TakeOver(ctx); err != nil {
		return err
	}
	s.formedWithin(ctx, bootstrapWait)
	return nil
}

// takeOverAndFailOver is SENTINEL FAILOVER with TAKEOVER. It returns the status to reply with.
func (s *Sentinel) takeOverAndFailOver(ctx context.Context, name string, request failover.FailoverRequest) (string, error) {
	if err := s.withMaster(ctx, name, func(lp *loop, m *failover.Master) { lp.step(failover.Look{At: time.Now(), Master: m.Name}) }); err != nil {
		return "", err
	}
	formed := s.formedWithin(ctx, s.quorumWait(true))
	if formed && !request.SiteStopped {
		return "OK", s.failOver(ctx, name, request)
	}
	if member := s.quorum.Status().LeaderElsewhere; member != "" && !formed && (!request.Force || request.SiteStopped) {
		return "", resp.Errorf("NOQUORUM The sentinel %s has a Raft leader, so a majority is alive. Send the command there, without TAKEOVER", member)
	}
	var old failover.Addr
	var refusal string
	if err := s.withMaster(ctx, name, func(lp *loop, m *failover.Master) { old, refusal = m.Addr, lp.m.TakeoverRefusal(m.Name, request) }); err != nil {
		return "", err
	}
	if refusal != "" {
		return "", resp.NewError(refusal)
	}
	if formed { // retry, because the sentinels keep attempting an automatic failover
		return "OK", s.replaceMaster(ctx, name, old, request)
	}
	if err := s.quorum.TakeOver(ctx); err != nil {
		return "", err
	}
	if err := s.replaceMaster(ctx, name, old, request); err != nil {
		return noFailoverReplyPrefix + err.Error(), nil
	}
	return "OK", nil
}

// replaceMaster returns nil once a failover away from old has begun, whether on request or automatically.
func (s *Sentinel) replaceMaster(ctx context.Context, name string, old failover.Addr, request failover.FailoverRequest) error {
	if !s.formedWithin(ctx, bootstrapWait) {
		return errNoQuorum
	}
	for deadline := time.Now().Add(takeoverTimeout); ; time.Sleep(takeoverPoll) {
		var begun, possible bool
		var abandon failover.Body
		if err := s.withMaster(ctx, name, func(lp *loop, m *failover.Master) {
			begun, possible = lp.m.Replacing(m.Name, old, request)
			abandon = failover.SitesOf(lp.m, m.Name).Abandon(request)
		}); err != nil || begun {
			return err
		}
		if abandon != nil {
			_ = s.commit(ctx, abandon) // repeated if it fails
		}
		if late := time.Now().After(deadline); possible || late {
			if err := s.failOver(ctx, name, request); err == nil || late {
				return err
			}
		}
	}
}
