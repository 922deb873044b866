package diagnosis

import (
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/topology"
)

// checkMigration reports a migration that leaves applications without a writable side. A target that is closed
// while the source takes writes is intended.
func checkMigration(ck *checker) {
	switch m, master := ck.f.Migration, &ck.f.Master; {
	case ck.hasKind(KindPartitioned):
	case m == nil:
		if master.Info.Importing && slices.ContainsFunc(ck.f.Proxies, findsClosed) { // either alone may be stale
			ck.report(KindWritesFail, master.Addr, "A migration that the sentinels do not record has closed the master "+master.Addr+" to writes.").
				instruct("Unless its source is in use, reopen it", ck.managementCommand("migrate abort"))
		}
	case m.Outage(ck.f.At) != "":
		ck.report(KindMigrationStalled, "", fmt.Sprintf("The migration from %s has stalled: %s.", m.Source, m.Outage(ck.f.At))).
			impact("Applications may be unable to write to either side.").advise("Make one side writable", repairs(ck.managementCommand(m.WayOut())))
	}
}

// findsClosed reports whether a proxy's probe was refused because of a migration.
func findsClosed(p topology.Proxy) bool {
	return p.Probe.Result == proxymsg.ResultClosed || proxymsg.IsClosed(p.Probe.Detail) // older proxies report a failure
}

// migrationVerdict is the [WriteVerdict] for the closed target of a migration.
func migrationVerdict(f *topology.Set) Verdict {
	switch m := f.Migration; {
	case m.Outage(f.At) != "":
		return Verdict{Down, "Not served", "a migration has stalled"}
	case m.Phase.Rule().Writable == cutover.Source:
		return Verdict{Healthy, "On the source", "a migration keeps this replica set closed"}
	}
	return Verdict{Healthy, "Switching", "a migration is changing sides"}
}
