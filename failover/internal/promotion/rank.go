package promotion

import (
	"cmp"
	"strings"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
)

// Best returns the replica to promote, or nil if none is eligible.
func (j *Judge) Best(r Request) *monitor.Server {
	var best *monitor.Server
	for _, n := range j.Servers {
		if !n.IsReplica() || j.Replica(n, r) != Eligible {
			continue
		}
		if best == nil || j.compare(r, n, best) < 0 {
			best = n
		}
	}
	return best
}

// compare orders two eligible replicas, best first. The first criterion that tells them apart decides.
func (j *Judge) compare(r Request, a, b *monitor.Server) int {
	return cmp.Or(
		trueFirst(!j.isOutdatedCache(a), !j.isOutdatedCache(b)),
		r.dataFirst(a, b),
		// A replica that has skipped commands has diverged.
		cmp.Compare(min(a.Info.Skipped, 1), min(b.Info.Skipped, 1)),
		j.newestFirst(a, b),
		// Without a working disk, a master soon rejects writes.
		trueFirst(!j.cannotWrite(a), !j.cannotWrite(b)),
		trueFirst(diskWorks(a), diskWorks(b)),
		j.preferredZoneFirst(a, b),
		cmp.Compare(a.Info.Priority, b.Info.Priority),
		cmp.Compare(b.Info.Offset, a.Info.Offset),
		trueFirst(!a.Info.Indexing, !b.Info.Indexing), // complete search indexes
		compareRunID(a.RunID, b.RunID),
		a.ID.Addr.Compare(b.ID.Addr),
	)
}

// dataFirst sorts replicas with data before empty ones, which are eligible only if loss is accepted.
func (r Request) dataFirst(a, b *monitor.Server) int {
	if !r.AcceptLoss {
		return 0
	}
	return cmp.Compare(min(b.Info.Keys, 1), min(a.Info.Keys, 1))
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func diskWorks(n *monitor.Server) bool {
	return !n.Info.DiskError && n.LastClass != monitor.ReplyMisconf
}

// newestFirst orders two candidates by their data. While the master is up they all catch up with it, and
// in no-loss mode all candidates have every acknowledged write.
func (j *Judge) newestFirst(a, b *monitor.Server) int {
	before := func(a, b *monitor.Server) bool {
		if back := j.Supersedes(a); back != j.Supersedes(b) {
			return back
		}
		return j.Newer(j.DataOf(a), j.DataOf(b))
	}
	switch {
	case !j.Master.SDown.Down, j.InSyncMember(a) && j.InSyncMember(b):
	case before(a, b):
		return -1
	case before(b, a):
		return 1
	}
	return 0
}

// preferredZoneFirst orders two candidates by the position of their zones in prefer-zones.
func (j *Judge) preferredZoneFirst(a, b *monitor.Server) int {
	rules := j.Settings().ZoneRules()
	return rules.Rank(a.Zone()) - rules.Rank(b.Zone())
}

// compareRunID orders run IDs case-insensitively, with a missing one last.
func compareRunID(a, b string) int {
	switch {
	case a == b:
		return 0
	case a == "":
		return 1
	case b == "":
		return -1
	}
	return strings.Compare(strings.ToLower(a), strings.ToLower(b))
}
