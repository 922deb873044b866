package console

import (
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/text/human"
	"github.com/vedette-ha/vedette/internal/topology"
)

const noBackup = "no backup reported"

func backupCell(now time.Time, b *topology.BackupStatus) cell {
	c := cell{"none yet", plain}
	if b.ID != "" {
		c.text = human.Duration(now.Sub(b.Taken)) + " ago"
	}
	if b.RecoveryPoint.After(b.Taken) {
		c.text += ", restorable to " + human.Duration(now.Sub(b.RecoveryPoint)) + " ago"
	}
	c.text += ", " + admin.Printable(b.Location)
	if b.Error != "" {
		c.text += "; the last attempt failed"
		if b.Stale == "" { // otherwise the finding has the error
			c.text += ": " + admin.Printable(b.Error)
		}
	}
	if b.Error != "" || b.Stale != "" {
		c.color = yellow
	}
	return c
}
