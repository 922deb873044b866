package failover

// replicasLostMaster reports whether a replica has lost its link to the master, and none has a link.
// It distinguishes a master whose host name has vanished with it, as a Kubernetes pod's does, from a
// name that only this sentinel cannot resolve.
func (m *Machine) replicasLostMaster(w *watch) (lost bool) {
	for _, n := range w.nodes {
		if n.hasLiveInfo() && n.info.MasterLinkUp {
			return false
		}
		lost = lost || m.replLinkDown(w, n) && m.followsMaster(w, n)
	}
	return lost
}
