package catalog

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/lineage"
)

// Loss is evidence that a deployment has lost its data, as when all its hosts were replaced: its current
// replication history began with under half of the keys of the backup before it.
//
// Backups continue after a loss, and soon the latest data is of little value. So until an operator has
// decided (see [Backup.Accepted]), a restore does not choose by itself, and pruning keeps what came before.
type Loss struct {
	Before     time.Time `json:"before"` // the last restorable time before the loss
	KeysBefore int64     `json:"keys_before"`
	KeysAfter  int64     `json:"keys_after"`

	backup *Backup // the last one before the loss
	// empty is set if nothing has been written since.
	empty bool
}

// Loss returns the undecided loss that the newest backup follows, or nil.
func (c *Catalog) Loss() *Loss {
	if len(c.Backups) == 0 {
		return nil
	}
	current, l := history{}, &Loss{empty: true}
	current.addBackup(c.Newest())
	var began time.Time
	for _, b := range slices.Backward(c.Backups) {
		// The stream knows the replication IDs between two backups.
		for _, r := range slices.Backward(c.runs) {
			if current.shares(r.first().Lineage) {
				current.add(r.first().Lineage)
			}
		}
		if !slices.ContainsFunc(b.Shards, func(s Snapshot) bool { return current.shares(s.Lineage) }) {
			l.backup, l.KeysBefore = b, b.Keys()
			break
		}
		if b.Accepted {
			return nil
		}
		current.addBackup(b)
		began, l.KeysAfter, l.empty = b.Time, b.Keys(), l.empty && b.Keys() == 0
	}
	if l.backup == nil {
		return nil
	}
	began = l.examineStream(c.runs, current, began)
	if l.KeysAfter < 0 || 2*l.KeysAfter >= l.KeysBefore {
		return nil
	}
	l.Before, _ = c.LatestUpTo(later(began.Add(-Resolution), l.backup.Time))
	return l
}

// examineStream adds what the runs of the current history tell, and returns when that began. Its first
// backup, at firstBackup, may have been taken after applications had written many new keys.
func (l *Loss) examineStream(runs []*run, current history, firstBackup time.Time) (began time.Time) {
	began, seen := firstBackup, history{}
	var keys int64
	for _, r := range runs {
		s := r.first()
		if !current.shares(s.Lineage) {
			continue
		}
		if s.From.Before(firstBackup) && s.Gap != "" && !seen.shares(s.Lineage) { // the first run of a shard
			if keys += s.StartKeys; s.From.Before(began) {
				began = s.From
			}
		}
		seen.add(s.Lineage)
		l.empty = l.empty && r.written() == 0
	}
	if began.Before(firstBackup) {
		l.KeysAfter = min(l.KeysAfter, keys)
	}
	return began
}

// history is a set of replication IDs.
type history map[string]bool

func (h history) shares(chain lineage.Chain) bool {
	return slices.ContainsFunc(chain, func(b lineage.Branch) bool { return h[b.ID] })
}

func (h history) add(chain lineage.Chain) {
	for _, b := range chain {
		h[b.ID] = true
	}
}

func (h history) addBackup(b *Backup) {
	for i := range b.Shards {
		h.add(b.Shards[i].Lineage)
	}
}
