package archive

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/vedette-ha/vedette/internal/backup/catalog"
)

// abandonedAfter is the age at which an unfinished upload is taken to have no writer.
const abandonedAfter = 24 * time.Hour

// Pruned reports what Prune has deleted, or would delete.
type Pruned struct {
	Backups  []string `json:"backups"` // IDs
	Segments int      `json:"segments"`
	// Leftovers counts old objects that are damaged, or whose backup was never completed.
	Leftovers int      `json:"leftovers"`
	Bytes     int64    `json:"bytes"`
	Kept      []string `json:"kept"` // IDs
	// Loss, if not nil, has kept the backups from before it.
	Loss *catalog.Loss `json:"loss,omitempty"`
	// Damaged lists the backups that failed verification, and so did not count as kept.
	Damaged []*Damage `json:"damaged"`

	manifests, objects []string // sorted
}

// Deleted reports whether the snapshot or segment object is among those deleted.
func (p *Pruned) Deleted(object string) bool {
	_, found := slices.BinarySearch(p.objects, object)
	return found
}

// Prune deletes what the retention policy does not keep. It first verifies the oldest and the newest
// backup that remain. It can be interrupted at any point, and may run alongside writers.
func (a *Archive) Prune(ctx context.Context, keep catalog.Retention, now time.Time, dryRun bool) (*Pruned, error) {
	x, err := a.Load(ctx)
	if err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(x.Damaged, func(d *Damage) bool { return d.newerFormat }); i >= 0 {
		return nil, fmt.Errorf("nothing was deleted: %w", x.Damaged[i])
	}
	p, err := a.planPruning(ctx, x, keep, now)
	if err != nil || dryRun {
		return p, err
	}
	// Manifests go first, so that an interruption leaves no backup that is listed but incomplete.
	if err := a.Delete(ctx, p.manifests); err != nil {
		return nil, err
	}
	if err := a.Delete(ctx, p.objects); err != nil {
		return nil, err
	}
	before := now.Add(-abandonedAfter)
	return p, errors.Join(a.Store.Clean(ctx, backupsDir, before), a.Store.Clean(ctx, streamDir, before))
}

// planPruning applies the policy to the backups that pass verification.
func (a *Archive) planPruning(ctx context.Context, x *Index, keep catalog.Retention, now time.Time) (*Pruned, error) {
	c, failed := x.Catalog, []*Damage{}
	for {
		if len(c.Backups) == 0 {
			return nil, fmt.Errorf("nothing was deleted: %s has no intact backup", a.Store)
		}
		plan := c.Prune(keep, now)
		p := x.deletions(c, plan, now.Add(-keep.For))
		var err error
		if len(p.Backups) > 0 || p.Leftovers > 0 {
			if err = a.CheckBackup(ctx, c.Newest()); err == nil && len(plan.Kept) > 1 {
				err = a.CheckBackup(ctx, plan.Kept[0])
			}
		}
		var d *Damage
		if !errors.As(err, &d) {
			p.Damaged, p.Loss = failed, c.Loss()
			return p, err
		}
		c, failed = c.Without(d.Object), append(failed, d)
	}
}

// deletions lists the objects of a plan for c, and those outside c that are older than both the cutoff
// and everything that is kept.
func (x *Index) deletions(c *catalog.Catalog, plan catalog.Pruning, cutoff time.Time) *Pruned {
	p := &Pruned{Backups: []string{}, Segments: len(plan.Segments)}
	obsolete := map[string]bool{} // has an entry for every object in c
	mark := func(backups []*catalog.Backup, segments []*catalog.Segment, value bool) {
		for _, b := range backups {
			obsolete[manifestName(b.ID)] = value
			for i := range b.Shards {
				obsolete[b.Shards[i].Object] = value
			}
		}
		for _, s := range segments {
			obsolete[s.Object] = value
		}
	}
	mark(c.Backups, c.Segments, false)
	mark(plan.Backups, plan.Segments, true)
	for _, b := range plan.Backups {
		p.Backups = append(p.Backups, b.ID)
	}
	for _, b := range plan.Kept {
		p.Kept = append(p.Kept, b.ID)
	}
	oldestKept, _ := timeOf(plan.Kept[0].ID)
	for _, o := range x.objects {
		remove, known := obsolete[o.Name]
		t, ours := timeOf(o.Name)
		if dir := path.Dir(o.Name); !known && ours && (dir == backupsDir || dir == streamDir) && t.Before(oldestKept) && t.Before(cutoff) {
			remove, p.Leftovers = true, p.Leftovers+1
		}
		switch {
		case !remove:
			continue
		case isManifest(o.Name):
			p.manifests = append(p.manifests, o.Name)
		default:
			p.objects = append(p.objects, o.Name)
		}
		p.Bytes += o.Size
	}
	return p
}

// Delete removes objects, several at a time.
func (a *Archive) Delete(ctx context.Context, names []string) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(concurrentDownloads)
	for _, name := range names {
		group.Go(func() error {
			if err := context.Cause(ctx); err != nil {
				return err
			}
			return a.Store.Delete(ctx, name)
		})
	}
	return group.Wait()
}
