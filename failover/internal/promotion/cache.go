package promotion

import "github.com/vedette-ha/vedette/failover/internal/monitor"

// A cache may lose keys, but must not serve those that were deleted or overwritten. So an empty dataset is better
// than an outdated one.

// isOutdatedCache reports whether n is a cache with outdated keys, and cannot catch up with its master.
func (j *Judge) isOutdatedCache(n *monitor.Server) bool {
	hasMaster := !j.Master.SDown.Down && !j.Unconfirmed()
	return n.Info.Cache && n.Info.Keys > 0 && !hasMaster && j.HasCurrentInfo(n) && j.isOutdated(j.DataOf(n))
}

// isOutdated reports whether d lacks more of the recorded writes than ordinary replication lag explains.
func (j *Judge) isOutdated(d monitor.Data) bool {
	l := j.Agreed.Lineage
	return l != nil && j.Newer(j.RecordedAt(l.Settled), d)
}
