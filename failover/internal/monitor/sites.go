package monitor

import "github.com/vedette-ha/vedette/failover/internal/state"

// IsAsyncStandby reports whether n is a replica in the standby site of distant-zones. n may be nil.
func (n *Server) IsAsyncStandby(s *state.Settings) bool {
	return n != nil && n.IsReplica() && s.ZoneRules().IsAsync(n.Zone())
}
