package adopt

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/adopt/plan"
	"github.com/vedette-ha/vedette/internal/admin"
)

const (
	handoverInterval = 100 * time.Millisecond
	// maxFailovers limits the failovers of one handover, because each pauses writes.
	maxFailovers = 2
	// quorumPatience lets the sentinels elect a leader.
	quorumPatience = admin.ElectionTimeout
)

var errNoQuorum = errors.New("no sentinel has a quorum")

// Handover prepares the stop of the server at addr: it moves the master away and, in no-loss mode, waits until two
// other servers are voters. It returns when ctx is done, or as soon as waiting cannot help.
func Handover(ctx context.Context, d *admin.Deployment, name, addr string, progress func(string)) error {
	for failovers, lastQuorum := 0, time.Now(); ; {
		set, sentinel, err := currentSet(ctx, d, name)
		move := plan.Stop
		switch {
		case err == nil:
			lastQuorum = time.Now()
			move, err = set.Handover(addr)
		case errors.Is(err, errNoQuorum) && time.Since(lastQuorum) < quorumPatience:
			move = plan.Wait
		}
		switch {
		case move == plan.Stop:
			return err
		case move == plan.FailOver && failovers == maxFailovers:
			return fmt.Errorf("it is still the master after %d failovers; see vedette why", failovers)
		case move == plan.FailOver:
			var f *admin.Failover
			if f, err = d.Switch(ctx, admin.SwitchRequest{Name: name, Sentinel: sentinel, Force: true}, nil); f != nil {
				failovers++
				if f.Succeeded() {
					progress(fmt.Sprintf("%s is now the master, %s.", f.New, f.LossText()))
				}
			}
		}
		select {
		case <-ctx.Done():
			return errors.Join(err, context.Cause(ctx))
		case <-time.After(handoverInterval):
		}
	}
}

// currentSet returns the view of the most up-to-date sentinel, and its address.
func currentSet(ctx context.Context, d *admin.Deployment, name string) (set plan.Set, sentinel string, err error) {
	// Without a deadline, each request has the timeout of d, so a lost host does not use up the caller's.
	ctx = context.WithoutCancel(ctx)
	found := d.Find(ctx, name)
	report := found.Members.Newest()
	switch {
	case report == nil:
		first := d.Access().Sentinels[0]
		return set, "", fmt.Errorf("no sentinel replies (%s: %w)", first, explain(found.Errors[first], sentinelOptions))
	case report.Fields.Err() != nil:
		return set, "", explain(report.Fields.Err(), sentinelOptions)
	case report.Field("no-quorum") == "yes":
		return set, "", errNoQuorum
	}
	set, err = readSet(ctx, d, report.Sentinel, toFields(report.Fields))
	return set, report.Sentinel, err
}
