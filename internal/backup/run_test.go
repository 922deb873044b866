package backup

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/backup/catalog"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// Recurring gaps delay the next backup, but a restore never does: an operator is making repairs then.
func TestOnlyUnplannedGapsDelayABackup(t *testing.T) {
	now, id := time.Now(), strings.Repeat("a", 40)
	var backups []*catalog.Backup
	for i := range 20 {
		backups = append(backups, &catalog.Backup{ID: fmt.Sprint(i), Time: now.Add(-time.Second),
			Shards: []catalog.Snapshot{{Lineage: lineage.Root(strings.Repeat("b", 40))}}})
	}
	for gap, want := range map[string]bool{catalog.GapRestored: true, "the backlog was too small": false} {
		c := catalog.New(backups, []*catalog.Segment{{Lineage: lineage.Root(id), From: now, To: now, Gap: gap}})
		if got := gapNeedsBackup(c, id, now); got != want {
			t.Errorf("after %q: %t, want %t", gap, got, want)
		}
		if !gapNeedsBackup(c, id, now.Add(maxRetryDelay)) {
			t.Errorf("after %q, the backup is never due", gap)
		}
	}
}
