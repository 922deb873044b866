package admin

import (
	"context"
	"time"
)

// ElectionLimit is how long a tool waits for sentinels that choose a leader, and electionPause the
// time between its looks.
const ElectionLimit, electionPause = 5 * time.Second, 250 * time.Millisecond

// AfterElection looks until electing is false of the picture, for ElectionLimit at most. An election
// takes less than a second and needs nobody's hand: a tool that looks once must not take it for the
// state of the set.
func AfterElection(ctx context.Context, look func(context.Context) *Picture, electing func(*Picture) bool) *Picture {
	for began := time.Now(); ; {
		p := look(ctx)
		if !electing(p) || time.Since(began) >= ElectionLimit {
			return p
		}
		select {
		case <-ctx.Done():
			return p
		case <-time.After(electionPause):
		}
	}
}

// Electing reports whether the sentinels have no leader, and are enough to choose one.
func (p *Picture) Electing() bool { return p.electing }

// Propose is [Deployment.Sentinel] for a change that all agree on. In an election, the answer to
// that comes when there is a leader.
func (d *Deployment) Propose(ctx context.Context, addr string, args ...any) error {
	ctx, cancel := context.WithTimeout(ctx, ElectionLimit+d.access.Patience)
	defer cancel()
	_, err := d.Sentinel(ctx, addr, args...)
	return err
}
