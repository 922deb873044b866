package report

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/backup/internal/catalog"
)

func TestUndoNamesItsSet(t *testing.T) {
	const at = " --at 2026-03-01T14:05:00.000Z"
	for want, l := range map[string]Listing{
		"vedette restore /b" + at:                     {Location: "/b", Backups: []*catalog.Backup{{}}},
		"vedette restore /b --master orders" + at:     {Location: "/b", Backups: []*catalog.Backup{{Source: "former"}, {Source: "orders"}}},
		"vedette restore /b --master 'a;b'" + at:      {Location: "/b", Backups: []*catalog.Backup{{Source: "a;b"}}},
		"vedette restore orders --master orders" + at: {Location: "db1:/b", Set: "orders", Backups: []*catalog.Backup{{Source: "orders", Encrypted: true}}},
	} {
		if got := l.restoreAt(time.Date(2026, 3, 1, 14, 5, 0, 0, time.UTC)); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
