package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/backup/internal/archive"
	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/internal/platform/cgroup"
)

// Verification adds the results of real restores to those of reading the objects.
type Verification struct {
	*archive.Verification
	// Replayed counts the snapshots that were loaded, each with the stream that depends on it.
	Replayed int `json:"replayed"`
	// TooLarge counts those that were not, because this host lacks the memory.
	TooLarge int `json:"too_large_to_replay"`
}

// Rehearse restores everything that has passed v into a scratch server, one shard at a time, and adds the
// failures to v. It skips what it has no key for. An error means that this host could not finish.
func (v *Verification) Rehearse(ctx context.Context, a *archive.Archive) error {
	memory := availableMemory()
	for _, plan := range v.Catalog.Rehearsals() {
		if s := plan.Shards[0].Snapshot; max(s.Memory, s.RDBSize) > memory/3*2 {
			v.TooLarge++
		} else if err := v.rehearse(ctx, a, plan); err != nil {
			return err
		}
	}
	return nil
}

func (v *Verification) rehearse(ctx context.Context, a *archive.Archive, plan catalog.Plan) error {
	shards, err := a.Fetch(ctx, plan)
	for reloads := 0; isMissing(err) && reloads < maxReloads; reloads++ { // a writer has merged or pruned it
		x, loadErr := a.Load(ctx)
		if loadErr != nil {
			return loadErr
		}
		current, planErr := x.PlanAt(plan.At)
		i := slices.IndexFunc(current.Shards, func(s catalog.ShardPlan) bool { return s.Snapshot.Object == plan.Shards[0].Snapshot.Object })
		if planErr != nil || i < 0 {
			return nil
		}
		shards, err = a.Fetch(ctx, catalog.Plan{At: current.At, Shards: current.Shards[i : i+1]})
	}
	var damage *archive.Damage
	switch {
	case errors.Is(err, archive.ErrNoIdentity):
		return nil
	case errors.As(err, &damage):
		v.Damaged = append(v.Damaged, damage)
		return nil
	case err != nil:
		return err
	}
	data := newData(a, shards)
	defer data.Close()
	v.Replayed++
	object := plan.Shards[0].Snapshot.Object
	err = data.EachScratch(ctx, func(Scratch) error { return nil })
	switch {
	case err == nil, ctx.Err() != nil:
		return context.Cause(ctx)
	case !rejectsData(err):
		return fmt.Errorf("cannot replay %s in a scratch server (--work-dir selects another directory, and --no-replay skips this): %w", object, err)
	case slices.ContainsFunc(v.Unrestorable, func(d *archive.Damage) bool { return d.Object == object }):
		return nil
	}
	v.Catalog = v.Catalog.Without(object)
	v.Unrestorable = append(v.Unrestorable, &archive.Damage{Object: object,
		Reason: fmt.Sprintf("a restore from it to %s fails: %v", catalog.FormatTime(plan.At), err)})
	return nil
}

func isMissing(err error) bool {
	var d *archive.Damage
	return errors.As(err, &d) && d.IsMissing()
}

// availableMemory returns the bytes that the host and the container have free, as far as they tell.
func availableMemory() int64 {
	limit := cmp.Or(cgroup.Memory(os.DirFS("/")).Bytes, math.MaxInt64)
	text, _ := os.ReadFile("/proc/meminfo")
	_, value, _ := strings.Cut(string(text), "MemAvailable:")
	if kb, err := strconv.ParseInt(append(strings.Fields(value), "")[0], 10, 64); err == nil {
		return min(kb<<10, limit)
	}
	return limit
}
