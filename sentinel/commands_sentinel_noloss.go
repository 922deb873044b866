package sentinel

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/resp"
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
	reason, stops, consistency := "", "", false
	err := c.withMaster(ctx, name, func(lp *loop, m *failover.Master) {
		s := m.Settings.Clone()
		for _, e := range edits {
			_ = s.Set(e) // already validated by parseEdits
		}
		if enables {
			reason = lp.m.NoLossObjection(m.Name, &s)
		} else if s.NoLoss {
			stops, consistency = lp.m.StopsWrites(m.Name, &s), s.PreferConsistency
		}
	})
	switch {
	case err != nil:
		return err
	case reason != "":
		return resp.Errorf("ERR Cannot enable no-loss mode: %s", reason)
	case stops != "" && consistency:
		return resp.Errorf("ERR %s", stops)
	case stops != "":
		return resp.Errorf("ERR All writes would stop: %s", stops)
	}
	return nil
}

// validateSites returns an error if distant-zones cannot work with these edits.
func (c *session) validateSites(ctx context.Context, name []byte, edits []failover.Edit) error {
	var why string
	if err := c.withMaster(ctx, name, func(lp *loop, m *failover.Master) { why = failover.SitesOf(lp.m, m.Name).Objection(edits) }); err != nil || why == "" {
		return err
	}
	return resp.Errorf("ERR %s", why)
}

// noLossBeginning returns the value for [failover.Set.NoLoss], or nil if no edit enables or disables
// no-loss mode.
func (c *session) noLossBeginning(ctx context.Context, name []byte, edits []failover.Edit) (from *failover.Beginning, err error) {
	if slices.ContainsFunc(edits, func(e failover.Edit) bool { return strings.EqualFold(e.Option, "no-loss") }) {
		err = c.withMaster(ctx, name, func(lp *loop, m *failover.Master) { from = lp.m.NoLossBeginning(m.Name) })
	}
	return from, err
}

// awaitNoLoss waits up to noLossTimeout for no-loss mode to take effect.
func (c *session) awaitNoLoss(ctx context.Context, name []byte) error {
	for began := time.Now(); time.Since(began) < noLossTimeout; {
		active := false
		if err := c.withMaster(ctx, name, func(_ *loop, m *failover.Master) { active = m.Safety != nil && m.Safety.Kept }); err != nil {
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
