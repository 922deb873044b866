package sentinel

import (
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/sentinel/internal/proxyreg"
)

// SENTINEL SET name no-loss yes replies OK only once synchronous replication is in effect.

const (
	// noLossTimeout is how long SENTINEL SET waits for no-loss mode to take effect.
	noLossTimeout = 3 * time.Second
	noLossPoll    = 10 * time.Millisecond
)

var errNoLossPending = resp.NewError("NOTYET No-loss mode is enabled but not yet in effect: too few replicas " +
	"are in sync. Run SENTINEL WHY name for details, or SENTINEL SET name no-loss no to disable it")

// enablesNoLoss reports whether edits enable no-loss mode.
func enablesNoLoss(edits []failover.Edit) bool {
	return slices.ContainsFunc(edits, func(e failover.Edit) bool {
		return strings.EqualFold(e.Option, "no-loss") && strings.EqualFold(e.Values[0], "yes")
	})
}

// validateNoLoss returns an error if, with these edits, the no-loss guarantee could not be met or all
// writes would block.
func (c *session) validateNoLoss(ctx context.Context, name []byte, edits []failover.Edit, enables bool) error {
	if !slices.ContainsFunc(edits, func(e failover.Edit) bool { return failover.ConcernsNoLoss(e.Option) }) {
		return nil
	}
	reason, stops, isSentence := "", "", false
	var markers *markerCheck
	err := c.withMaster(ctx, name, func(lp *loop, m *failover.Master) {
		s := m.Settings.Clone()
		for _, e := range edits {
			_ = s.Set(e) // already validated by parseEdits
		}
		if enables {
			reason = lp.m.NoLossObjection(m.Name, &s)
			if members := lp.m.NoLossBeginning(m.Name).Members; reason == "" && len(members) > 0 {
				reason, markers = proxyObjection(lp.proxies.Live(m.Name)), lp.newMarkerCheck(m.Name, members, &s)
			}
		} else if s.NoLoss {
			stops, isSentence = lp.m.StopsWrites(m.Name, &s), s.PreferConsistency || m.Voting != nil
			if m.Voting != nil && m.Settings.Reads == failover.ReadsLocal && s.Reads != failover.ReadsLocal {
				markers = lp.newMarkerCheck(m.Name, m.Voting.Members, &s)
			}
		}
	})
	if err == nil && reason+stops == "" {
		if reason = c.s.markerObjection(ctx, markers); reason != "" && !enables {
			return resp.Errorf("ERR Cannot confirm reads: %s", reason)
		}
	}
	switch {
	case err != nil:
		return err
	case reason != "":
		return resp.Errorf("ERR Cannot enable no-loss mode: %s", reason)
	case stops != "" && isSentence:
		return resp.Errorf("ERR %s", stops)
	case stops != "":
		return resp.Errorf("ERR All writes would stop: %s", stops)
	}
	return nil
}

// proxyObjection returns why the proxies could not provide no-loss mode over Redis servers, or "".
func proxyObjection(proxies map[string]*proxyreg.Registration) string {
	if len(proxies) == 0 {
		return "over Redis it protects only writes through vedette proxy, and no proxy has registered with this sentinel"
	}
	for _, p := range proxies {
		if p.Markers == "" {
			return "the proxy at " + net.JoinHostPort(p.Host, strconv.Itoa(p.Port)) + " does not support it over Redis. Upgrade all proxies first"
		}
	}
	return ""
}

// validateSites returns an error if distant-zones cannot work with these edits.
func (c *session) validateSites(ctx context.Context, name []byte, edits []failover.Edit) error {
	var why string
	if err := c.withMaster(ctx, name, func(lp *loop, m *failover.Master) { why = failover.SitesOf(lp.m, m.Name).Objection(edits) }); err != nil || why == "" {
		return err
	}
	return resp.Errorf("ERR %s", why)
}

// commitSet commits edits of the settings old. A new standby site gets confirm-cold-start, if all members support it.
func (s *Sentinel) commitSet(ctx context.Context, b failover.Set, old *failover.Settings) error {
	added := old.ColdStartDefault(b.Edits)
	if added == nil {
		return s.commit(ctx, b)
	}
	withDefault := b
	withDefault.Edits = slices.Concat(b.Edits, added)
	r, err := s.quorum.Propose(ctx, failover.Command{From: s.id, At: time.Now(), Body: withDefault})
	if err != nil {
		return proposalError(err)
	}
	if r.Reason != failover.TooNew {
		return resultError(r)
	}
	s.log.Warn().Str("master", b.Name).Msg("confirm-cold-start is not enabled: " + r.Text)
	return s.commit(ctx, b)
}

// confirmSite handles SENTINEL RESUME name STANDBY-NOT-PROMOTED.
func (c *session) confirmSite(ctx context.Context, name []byte) error {
	if err := c.s.awaitQuorum(ctx); err != nil {
		return err
	}
	var confirm failover.Body
	var refused error
	err := c.withMaster(ctx, name, func(lp *loop, m *failover.Master) { confirm, refused = failover.SitesOf(lp.m, m.Name).Confirm() })
	switch {
	case err != nil:
		return err
	case refused != nil:
		return resp.Errorf("ERR The site cannot be confirmed: %s", refused)
	case confirm == nil:
		return nil
	}
	c.s.log.Warn().Bytes("master", name).Msg("An operator has stated that the standby site was not promoted")
	return c.commit(ctx, confirm)
}

// noLossBeginning returns the value for [failover.Set.NoLoss], or nil if no edit enables or disables
// no-loss mode.
func (c *session) noLossBeginning(ctx context.Context, name []byte, edits []failover.Edit) (from *failover.Beginning, err error) {
	if slices.ContainsFunc(edits, func(e failover.Edit) bool { return strings.EqualFold(e.Option, "no-loss") }) {
		err = c.withMaster(ctx, name, func(lp *loop, m *failover.Master) { from = lp.m.NoLossBeginning(m.Name).For(edits) })
	}
	return from, err
}

// awaitNoLoss waits up to noLossTimeout for no-loss mode to take effect.
func (c *session) awaitNoLoss(ctx context.Context, name []byte) error {
	for began := time.Now(); time.Since(began) < noLossTimeout; {
		active := false
		if err := c.withMaster(ctx, name, func(lp *loop, m *failover.Master) { active = noLossInEffect(m, lp.proxies.Live(m.Name)) }); err != nil {
			return err
		}
		if active {
			return nil
		}
		select {
		case <-time.After(noLossPoll):
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
	return errNoLossPending
}

func noLossInEffect(m *failover.Master, proxies map[string]*proxyreg.Registration) bool {
	if m.Voting == nil {
		return m.Safety != nil && m.Safety.Kept
	}
	for _, p := range proxies {
		if p.Markers != proxymsg.MarkersOn {
			return false
		}
	}
	return m.Voting.Kept
}
