package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/parse"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// failoverTimeout is how long the answer to SENTINEL FAILOVER may take: the wait for its turn, and the
// proposal. The failover itself may take longer.
const failoverTimeout = failover.TurnLimit + 2*time.Second

// How long SENTINEL FAILOVER waits for the other sentinels before it is refused.
const (
	electionPatience = 2 * time.Second
	// formingPatience is for a sentinel that has just started, or belongs to no cluster. One that is alone
	// looks for others for ten seconds, and only then founds its own.
	formingPatience = 15 * time.Second
	youngProcess    = 30 * time.Second
)

// errMajorityLost is the answer when nothing can be decided.
var errMajorityLost = resp.NewError("NOQUORUM No majority of sentinels can be reached. Start the others; " +
	"if most of them are lost for good, add TAKEOVER and this sentinel goes on without them")

// parseFailover reads what may follow the name of the master. With takeover the sentinel
// goes on alone if there is no majority.
func parseFailover(words [][]byte) (r failover.FailoverRequest, takeover bool, err error) {
	for len(words) > 0 {
		used := 1
		switch {
		case resp.Is(words[0], "takeover"):
			takeover = true
		case resp.Is(words[0], "coordinated"):
			r.Coordinated = true
		case resp.Is(words[0], "force"):
			r.Force = true
		case resp.Is(words[0], "accept-data-loss"):
			r.AcceptLoss = true
		case resp.Is(words[0], "to") && len(words) > 2:
			port, err := parse.Port(string(words[2]))
			if err != nil || !parse.IsWord(string(words[1])) {
				return r, false, resp.NewError("ERR Invalid address after TO")
			}
			r.To, used = failover.Addr{Host: string(words[1]), Port: port}, 3
		case resp.Is(words[0], "timeout") && len(words) > 1:
			ms, ok := resp.ParseInt(words[1])
			if !ok || ms < 1 || ms > int64(time.Hour/time.Millisecond) {
				return r, false, resp.NewError("ERR Invalid timeout, it takes 1 to 3600000 milliseconds")
			}
			r.Timeout, used = time.Duration(ms)*time.Millisecond, 2
		default:
			return r, false, resp.NewError("ERR Unknown failover option specified")
		}
		words = words[used:]
	}
	return r, takeover, nil
}

// awaitQuorum returns nil when the sentinels can decide. It waits for an election, and for sentinels
// that are about to find each other.
func (s *Sentinel) awaitQuorum(ctx context.Context) error {
	if !s.formedWithin(ctx, s.quorumPatience(false)) {
		return errMajorityLost
	}
	return nil
}

func (s *Sentinel) quorumPatience(takeover bool) time.Duration {
	if st := s.quorum.Status(); !st.Formed && !st.Behind || !takeover && time.Since(s.started) < youngProcess {
		return formingPatience
	}
	return electionPatience
}

// formedWithin waits until the sentinels can decide and the loop knows it. It returns false if that
// takes longer than limit.
func (s *Sentinel) formedWithin(ctx context.Context, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if !s.quorum.Await(ctx) {
		return false
	}
	return s.do(ctx, func(lp *loop) { lp.pollQuorum(time.Now()) }) == nil
}

// SENTINEL FAILOVER name [TO ip port] [TIMEOUT ms] [COORDINATED] [FORCE] [ACCEPT-DATA-LOSS] [TAKEOVER]
func sentinelFailover(ctx context.Context, c *session, args [][]byte) error {
	request, takeover, err := parseFailover(args[3:])
	if err != nil {
		return err
	}
	var refusal string
	if err := c.s.do(ctx, func(lp *loop) { refusal = lp.m.Standby(string(args[2])) }); err != nil {
		return err
	}
	if refusal != "" {
		return resp.NewError(refusal)
	}
	if !takeover {
		return c.ok(c.s.failOver(ctx, string(args[2]), request))
	}
	status, err := c.s.takeOverAndFailOver(ctx, string(args[2]), request)
	if err == nil {
		c.w.Status(status)
	}
	return err
}

// failOver starts a manual failover, and returns when it has begun or was refused.
func (s *Sentinel) failOver(ctx context.Context, name string, request failover.FailoverRequest) error {
	if err := s.look(ctx, name, func(*loop, *failover.Master) {}); err != nil {
		return err
	}
	if err := s.awaitQuorum(ctx); err != nil {
		return err
	}
	caller := ctx
	ctx, cancel := context.WithTimeoutCause(ctx, failoverTimeout+2*s.quorum.Slack(), quorum.ErrNoQuorum)
	defer cancel()
	answer, token := make(chan string, 1), uint64(0)
	if err := s.look(ctx, name, func(lp *loop, m *failover.Master) {
		lp.token++
		token = lp.token
		lp.answer[token] = func(text string) { answer <- text }
		request.At, request.Master, request.Token = time.Now(), m.Name, token
		lp.step(request)
	}); err != nil {
		return err
	}
	select {
	case text := <-answer:
		if text != "" {
			return resp.NewError(text)
		}
		return nil
	case <-ctx.Done():
		_ = s.do(caller, func(lp *loop) { delete(lp.answer, token) })
		return errNotAgreed
	}
}

// SENTINEL ACCEPT-DATA name ip port: the data of that server win, even if others have newer ones.
func sentinelAcceptData(ctx context.Context, c *session, args [][]byte) error {
	port, err := parse.Port(string(args[4]))
	if err != nil || !parse.IsWord(string(args[3])) {
		return resp.NewError("ERR Invalid address")
	}
	name, addr := string(args[2]), failover.Addr{Host: string(args[3]), Port: port}
	if err := c.s.awaitQuorum(ctx); err != nil {
		return err
	}
	var confirm failover.Body
	var refused error
	for deadline := time.Now().Add(acceptPatience); ; time.Sleep(acceptPatience / 20) {
		if err := c.s.look(ctx, name, func(lp *loop, m *failover.Master) { confirm, refused = lp.m.AcceptData(m.Name, addr) }); err != nil {
			return err
		}
		if refused == nil || time.Now().After(deadline) {
			break
		}
	}
	switch {
	case refused != nil:
		return resp.Errorf("ERR The data of %s cannot be accepted: %s", addr, refused)
	case confirm != nil:
		return c.ok(c.change(ctx, confirm))
	}
	wanted := failover.Wanted{To: addr, AcceptLoss: true, Restore: true}
	return c.ok(c.s.failOver(ctx, name, failover.FailoverRequest{Force: true, Wanted: wanted}))
}

// acceptPatience is how long ACCEPT-DATA waits for a master that has only just started.
const acceptPatience = time.Second

// longestPause is ten years in seconds. More is an error.
const longestPause = 10 * 365 * 86400

// SENTINEL PAUSE name [FOR seconds]; name may be that of a cluster
func sentinelPause(ctx context.Context, c *session, args [][]byte) error {
	pause := failover.Pause{}
	switch {
	case len(args) == 3:
	case len(args) == 5 && resp.Is(args[3], "for"):
		seconds, ok := resp.ParseInt(args[4])
		if !ok || seconds < 1 || seconds > longestPause {
			return resp.NewError("ERR Invalid number of seconds")
		}
		pause.For = time.Duration(seconds) * time.Second
	default:
		return resp.ErrSyntax
	}
	return c.ok(c.eachOf(ctx, args[2], func(name string) error {
		pause.Name = name
		return c.change(ctx, pause)
	}))
}

// SENTINEL RESUME name
func sentinelResume(ctx context.Context, c *session, args [][]byte) error {
	return c.ok(c.eachOf(ctx, args[2], func(name string) error { return c.change(ctx, failover.Resume{Name: name}) }))
}
