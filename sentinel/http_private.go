package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/topology"
	"github.com/vedette-ha/vedette/sentinel/dashboard"
	"github.com/vedette-ha/vedette/sentinel/overview"
)

// The dashboard calls the methods in this file, and Busiest, only for a reader who has logged in. All other
// HTTP responses derive from publicFacts.

// PrivateMaster is like Master, but its findings name keys and clients.
func (o *dashboardSource) PrivateMaster(ctx context.Context, name string) (overview.Master, error) {
	var m overview.Master
	w := o.s.ownFacts()
	if err := o.withSet(ctx, name, func(lp *loop, _ *failover.Master) {
		v := lp.view(w)
		v.Facts = func(name string) *topology.Set { return lp.facts(w, name) }
		if found, ok := v.Master(name); ok {
			m = found
			m.Why = diagnosis.Lines(m.Facts)
		}
	}); err != nil {
		return overview.Master{}, err
	}
	return m, nil
}

// Inventory reads the settings and users of a replica set's servers.
func (o *dashboardSource) Inventory(ctx context.Context, name string) (desired.Inventory, error) {
	sets := o.s.replicaSets(ctx, func(set, _ string, _ *desired.State) bool { return set == name })
	if len(sets) == 0 {
		return desired.Inventory{}, dashboard.ErrNoMaster{Name: name}
	}
	return o.s.reconciler.Inventory(ctx, sets[0])
}

// PrivateTimeline is like Timeline, but names users and authors.
func (o *dashboardSource) PrivateTimeline(ctx context.Context, name string) ([]topology.Change, error) {
	var changes []topology.Change
	if err := o.withSet(ctx, name, func(lp *loop, _ *failover.Master) { changes = lp.histories.Of(name).Timeline().Recent(time.Time{}) }); err != nil {
		return nil, err
	}
	return changes, nil
}
