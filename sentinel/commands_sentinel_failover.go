package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/parse"
	"github.com/vedette-ha/vedette/sentinel/quorum"
)

// failoverTimeout bounds the time to reply to SENTINEL FAILOVER, covering queueing and the Raft
// proposal. The failover itself may take longer.
const failoverTimeout = failover.TurnLimit + 2*time.Second

// How long SENTINEL FAILOVER waits for the other sentinels before it is refused.
const (
	electionWait = 2 * time.Second
	// bootstrapWait applies to a sentinel that has just started or has no cluster. A lone sentinel
	// spends ten seconds on peer discovery before it bootstraps a cluster.
	bootstrapWait = 15 * time.Second
	startupWindow = 30 * time.Second
)

// errMajorityLost is the reply when the Raft cluster has no quorum.
var errMajorityLost = resp.NewError("NOQUORUM No majority of sentinels can be reached. Start the others; " +
	"if a majority is permanently lost, add TAKEOVER to continue with this sentinel alone")

// parseFailover parses the options of SENTINEL FAILOVER. takeover means that the sentinel should
// continue alone if no majority is reachable.
func parseFailover(args [][]byte) (r failover.FailoverRequest, takeover bool, err error) {
	for len(args) > 0 {
		used := 1
		switch {
		case resp.Is(args[0], "takeover"):
			takeover = true
		case resp.Is(args[0], "coordinated"):
			r.Coordinated = true
		case resp.Is(args[0], "force"):
			r.Force = true
		case resp.Is(args[0], "accept-data-loss"):
			r.AcceptLoss = true
		case resp.Is(args[0], "old-site-stopped"):
			r.SiteStopped, r.Force, takeover = true, true, true
		case resp.Is(args[0], "to") && len(args) > 2:
			port, err := parse.Port(string(args[2]))
			if err != nil || !parse.IsWord(string(args[1])) {
				return r, false, resp.NewError("ERR Invalid address after TO")
			}
			r.To, used = failover.Addr{Host: string(args[1]), Port: port}, 3
		case resp.Is(args[0], "zone") && len(args) > 1:
			if !failover.IsZone(string(args[1])) {
				return r, false, resp.NewError("ERR Invalid zone name")
			}
			r.Zone, used = string(args[1]), 2
		case resp.Is(args[0], "timeout") && len(args) > 1:
			ms, ok := resp.ParseInt(args[1])
			if !ok || ms < 1 || ms > int64(time.Hour/time.Millisecond) {
				return r, false, resp.NewError("ERR Invalid timeout, expected 1 to 3600000 milliseconds")
			}
			r.Timeout, used = time.Duration(ms)*time.Millisecond, 2
		default:
			return r, false, resp.NewError("ERR Unknown failover option specified")
		}
		args = args[used:]
	}
	return r, takeover, nil
}

// awaitQuorum waits for a Raft quorum, allowing time for an election or for bootstrap. It returns
// errMajorityLost on timeout.
func (s *Sentinel) awaitQuorum(ctx context.Context) error {
	if !s.formedWithin(ctx, s.quorumWait(false)) {
		return errMajorityLost
	}
	return nil
}

func (s *Sentinel) quorumWait(takeover bool) time.Duration {
	if st := s.quorum.Status(); !st.Formed && !st.Behind || !takeover && time.Since(s.started) < startupWindow {
		return bootstrapWait
	}
	return electionWait
}

// formedWithin waits up to limit for a Raft quorum and passes the new status to the state machine. It
// returns false on timeout.
func (s *Sentinel) formedWithin(ctx context.Context, limit time.Duration) bool {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	if !s.quorum.Await(ctx) {
		return false
	}
	return s.do(ctx, func(lp *loop) { lp.pollQuorum(time.Now()) }) == nil
}

// SENTINEL FAILOVER name [TO ip port] [ZONE zone] [TIMEOUT ms] [COORDINATED] [FORCE] [ACCEPT-DATA-LOSS] [TAKEOVER]
// [OLD-SITE-STOPPED]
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
	if request.Zone != "" {
		if done, err := c.activateZone(ctx, args[2], request.Zone); done || err != nil {
			return c.ok(err)
		}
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

// activateZone checks a failover to a zone. If the master already serves there, no failover is needed:
// it only makes that site the active one, and done is true.
func (c *session) activateZone(ctx context.Context, name []byte, zone string) (done bool, err error) {
	var edits []failover.Edit
	possible := false
	err = c.withMaster(ctx, name, func(lp *loop, m *failover.Master) {
		edits, possible = m.Settings.ActivateZone(zone)
		done = lp.m.ServesFromZone(m.Name, zone)
	})
	switch {
	case err != nil:
		return false, err
	case !possible:
		return false, resp.NewError("ERR Cannot switch sites while both exclude-zones and only-zones are set")
	case done && len(edits) > 0:
		return true, c.commit(ctx, failover.Set{Name: string(name), Edits: edits})
	}
	return done, nil
}

// failOver starts a manual failover, and returns when it has begun or was refused.
func (s *Sentinel) failOver(ctx context.Context, name string, request failover.FailoverRequest) error {
	if err := s.withMaster(ctx, name, func(*loop, *failover.Master) {}); err != nil {
		return err
	}
	if err := s.awaitQuorum(ctx); err != nil {
		return err
	}
	return s.withDrainedProxies(ctx, name, max(request.Timeout, failover.SiteCatchUp), func(drain bool) error {
		request.Drain = drain
		return s.requestFailover(ctx, name, request)
	})
}

// requestFailover passes a request to the state machine and waits for its reply.
func (s *Sentinel) requestFailover(ctx context.Context, name string, request failover.FailoverRequest) error {
	caller := ctx
	ctx, cancel := context.WithTimeoutCause(ctx, failoverTimeout+2*s.quorum.Slack(), quorum.ErrNoQuorum)
	defer cancel()
	answer, token := make(chan string, 1), uint64(0)
	if err := s.withMaster(ctx, name, func(lp *loop, m *failover.Master) {
		lp.token++
		token = lp.token
		lp.onAnswer[token] = func(text string) { answer <- text }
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
		_ = s.do(caller, func(lp *loop) { delete(lp.onAnswer, token) })
		return errNoQuorum
	}
}

// SENTINEL ACCEPT-DATA name ip port. It makes that server's dataset authoritative, even if other
// servers have newer data.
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
	for deadline := time.Now().Add(acceptDataTimeout); ; time.Sleep(acceptDataTimeout / 20) {
		if err := c.s.withMaster(ctx, name, func(lp *loop, m *failover.Master) { confirm, refused = lp.m.AcceptData(m.Name, addr) }); err != nil {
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
		return c.ok(c.commit(ctx, confirm))
	}
	wanted := failover.Wanted{To: addr, AcceptLoss: true, Restore: true}
	return c.ok(c.s.failOver(ctx, name, failover.FailoverRequest{Force: true, Wanted: wanted}))
}

// acceptDataTimeout is how long ACCEPT-DATA waits for a master that has only just started.
const acceptDataTimeout = time.Second

// maxPauseSeconds (ten years) is the longest duration that SENTINEL PAUSE accepts.
const maxPauseSeconds = 10 * 365 * 86400

// SENTINEL PAUSE name [FOR seconds]. name may be a supervised Redis Cluster.
func sentinelPause(ctx context.Context, c *session, args [][]byte) error {
	pause := failover.Pause{}
	switch {
	case len(args) == 3:
	case len(args) == 5 && resp.Is(args[3], "for"):
		seconds, ok := resp.ParseInt(args[4])
		if !ok || seconds < 1 || seconds > maxPauseSeconds {
			return resp.NewError("ERR Invalid number of seconds")
		}
		pause.For = time.Duration(seconds) * time.Second
	default:
		return resp.ErrSyntax
	}
	return c.ok(c.forEachMaster(ctx, args[2], func(name string) error {
		pause.Name = name
		return c.commit(ctx, pause)
	}))
}

// SENTINEL ACKNOWLEDGE name
func sentinelAcknowledge(ctx context.Context, c *session, args [][]byte) error {
	return c.ok(c.forEachMaster(ctx, args[2], func(name string) error { return c.commit(ctx, failover.Acknowledge{Name: name}) }))
}

// SENTINEL RESUME name [STANDBY-NOT-PROMOTED]
func sentinelResume(ctx context.Context, c *session, args [][]byte) error {
	if len(args) == 4 && resp.Is(args[3], "standby-not-promoted") {
		return c.ok(c.confirmSite(ctx, args[2]))
	}
	if len(args) > 3 {
		return resp.BadArity("sentinel|resume")
	}
	return c.ok(c.forEachMaster(ctx, args[2], func(name string) error { return c.commit(ctx, failover.Resume{Name: name}) }))
}
