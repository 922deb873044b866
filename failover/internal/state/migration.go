package state

import "github.com/vedette-ha/vedette/internal/cutover"

// Migrate replaces the record of the migration into a master, if the current one has the version From.
type Migrate struct {
	Name   string          `json:"name"`
	From   string          `json:"from,omitempty"`   // empty if there must be no record
	Record *cutover.Record `json:"record,omitempty"` // nil deletes it
}

func (Migrate) kind() string     { return "migrate" }
func (b Migrate) master() string { return b.Name }

func (b Migrate) apply(a *Agreed, _ Command) Result {
	switch m := a.Master(b.Name); {
	case !a.Formed():
		return Result{Reason: TooNew, Text: NotFormed}
	case m == nil:
		return Result{Reason: NoSuchMaster}
	case m.Migration.CurrentVersion() != b.From:
		return Result{Reason: Outdated}
	default:
		m.Migration = b.Record
		return Result{}
	}
}

// MigrationInto returns the record of the migration that concerns m, or nil. One shard holds that of its cluster.
func MigrationInto(a *Agreed, m *Master) *cutover.Record {
	for i := 0; m.Shard != nil && i < len(a.Masters); i++ {
		if other := &a.Masters[i]; other.Migration != nil && other.Group() == m.Group() {
			return other.Migration
		}
	}
	return m.Migration
}
