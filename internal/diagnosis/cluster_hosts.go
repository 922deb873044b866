package diagnosis

import (
	"fmt"
	"net"
	"slices"
)

// machine identifies the node's host. All loopback addresses are the same one.
func (n *ClusterNode) machine() string {
	if net.ParseIP(n.Host()).IsLoopback() {
		return "localhost"
	}
	return n.Host()
}

// colocation reports replicas on their master's host, unless the cluster has only one host.
func (j *clusterJudge) colocation() {
	hosts := map[string]bool{}
	for i := range j.c.Nodes {
		if n := &j.c.Nodes[i]; !n.Is("noaddr") && !n.Is("handshake") {
			hosts[n.machine()] = true
		}
	}
	if len(hosts) < 2 {
		return
	}
	for i := range j.c.Nodes {
		master := &j.c.Nodes[i]
		if len(master.Slots) == 0 || master.Is("noaddr") {
			continue
		}
		replicas := j.successors(master)
		elsewhere := slices.ContainsFunc(replicas, func(r *ClusterNode) bool { return r.machine() != master.machine() })
		for _, r := range replicas {
			if r.machine() != master.machine() {
				continue
			}
			f := j.say("replica-colocated", r.Addr, fmt.Sprintf("The replica %s is on the same host as its master %s.", r.Addr, master.Addr)).
				help("Replace it with a node on another host", "vedette cluster replace "+r.Addr+" NEW-HOST:PORT")
			if elsewhere {
				f.Health = Healthy
			} else {
				f.so(fmt.Sprintf("If that host fails, no replica can take over its %d slots.", master.Count()))
			}
		}
	}
}
