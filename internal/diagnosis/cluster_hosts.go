package diagnosis

import (
	"fmt"
	"net"
	"slices"
)

// hostKey identifies the node's host. All loopback addresses map to the same key.
func (n *ClusterNode) hostKey() string {
	if net.ParseIP(n.Host()).IsLoopback() {
		return "localhost"
	}
	return n.Host()
}

// checkColocation reports replicas on their master's host, unless the cluster has only one host.
func (ck *clusterChecker) checkColocation() {
	hosts := map[string]bool{}
	for i := range ck.c.Nodes {
		if n := &ck.c.Nodes[i]; !n.Is("noaddr") && !n.Is("handshake") {
			hosts[n.hostKey()] = true
		}
	}
	if len(hosts) < 2 {
		return
	}
	for i := range ck.c.Nodes {
		master := &ck.c.Nodes[i]
		if len(master.Slots) == 0 || master.Is("noaddr") {
			continue
		}
		replicas := ck.candidates(master)
		elsewhere := slices.ContainsFunc(replicas, func(r *ClusterNode) bool { return r.hostKey() != master.hostKey() })
		for _, r := range replicas {
			if r.hostKey() != master.hostKey() {
				continue
			}
			f := ck.report(KindReplicaColocated, r.Addr, fmt.Sprintf("The replica %s is on the same host as its master %s.", r.Addr, master.Addr)).
				instruct("Replace it with a node on another host", "vedette cluster replace "+r.Addr+" NEW-HOST:PORT")
			if elsewhere {
				f.Health = Healthy
			} else {
				f.impact(fmt.Sprintf("If that host fails, no replica can take over its %d slots.", master.Count()))
			}
		}
	}
}
