package backup

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/backup/catalog"
)

// auditPeriod is how often the store is compared with what is reported to the sentinels.
const auditPeriod = 20 * time.Second

// audit checks that the store still has the newest backup and what the recovery point rests on. If not, it
// replaces the runner's catalog with the store's. An error means that the store could not be read, which
// proves nothing. It must not run concurrently with the runner's own backups or pruning.
func (r *runner) audit(ctx context.Context) error {
	claimed := r.current()
	if claimed.Newest() == nil {
		return nil
	}
	backups, segments := recoveryObjects(claimed)
	absent, err := r.Archive.Absent(ctx, backups, segments)
	if err != nil || len(absent) == 0 {
		return err
	}
	// Merging and pruning also delete objects, but only those that others have superseded.
	stored, err := r.Archive.Load(ctx)
	if err != nil {
		return err
	}
	var missing error
	r.update(func() {
		r.backups = slices.Clone(stored.Backups)
		r.segments = append(addedSince(claimed, r.segments), stored.Segments...) // a catalog tolerates duplicates
		if fallsShort(catalog.New(r.backups, r.segments), claimed) {
			missing = fmt.Errorf("%s is missing from the store, or damaged", absent[0])
			r.missing = missing
		}
	})
	if missing != nil {
		r.Log.Error().Err(missing).Int("objects", len(absent)).Msg("The store has lost backup data, so a new backup is needed")
	}
	return nil
}

// recoveryObjects returns the newest backup of c, which must have one, and what a restore of its latest
// time reads.
func recoveryObjects(c *catalog.Catalog) (backups []*catalog.Backup, segments []*catalog.Segment) {
	backups = append(backups, c.Newest())
	latest, _ := c.Latest()
	plan, _ := c.PlanAt(latest)
	for _, shard := range plan.Shards {
		if !slices.Contains(backups, shard.Backup) {
			backups = append(backups, shard.Backup)
		}
		for _, step := range shard.Steps {
			segments = append(segments, step.Segment)
		}
	}
	return backups, segments
}

// addedSince returns those of segments that c lacks.
func addedSince(c *catalog.Catalog, segments []*catalog.Segment) []*catalog.Segment {
	known := make(map[*catalog.Segment]bool, len(c.Segments))
	for _, s := range c.Segments {
		known[s] = true
	}
	return slices.DeleteFunc(slices.Clone(segments), func(s *catalog.Segment) bool { return known[s] })
}

// fallsShort reports whether the newest backup or the latest restorable time of c is older than that of
// claimed, which must have a backup.
func fallsShort(c, claimed *catalog.Catalog) bool {
	latest, err := c.Latest()
	promised, _ := claimed.Latest()
	return err != nil || latest.Before(promised) || c.Newest().Time.Before(claimed.Newest().Time)
}
