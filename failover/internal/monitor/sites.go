package monitor

// IsAsyncStandby reports whether n is a replica in the standby site of distant-zones.
func (rs *ReplicaSet) IsAsyncStandby(n *Server) bool {
	return n != nil && n.IsReplica() && rs.Settings().ZoneRules().IsAsync(n.Zone())
}
