package shards

import (
	"fmt"
	"testing"
)

// For every mix of local and remote nodes, the meetings connect all of them, and use a loopback address only if
// there is no other host.
func TestMeetingsKeepLoopbackAddressesLocal(t *testing.T) {
	const nodes, allLocal = 4, 0b1111
	for local := range allLocal + 1 {
		var ips []string
		for i := range nodes {
			if local&(1<<i) != 0 {
				ips = append(ips, "127.0.1.1")
			} else {
				ips = append(ips, fmt.Sprint("10.0.0.", i+1))
			}
		}
		plan := planMeetings(ips)
		connected := map[int]bool{plan[0].from: true}
		for _, m := range plan {
			if local != allLocal && ips[m.to] == "127.0.1.1" {
				t.Errorf("%v: node %d is told to meet a loopback address", ips, m.from)
			}
			if connected[m.from] || connected[m.to] {
				connected[m.from], connected[m.to] = true, true
			}
		}
		if len(connected) != nodes {
			t.Errorf("%v: the meetings %v leave a node out", ips, plan)
		}
	}
}

func TestLocalNodeJoinsThroughAnotherHost(t *testing.T) {
	local, remote := &member{ip: "127.0.1.1"}, &member{ip: "10.0.0.2"}
	dead := &member{err: errDisplaced}
	if got := (topology{local, dead, remote}).entryFor(&member{ip: "127.0.1.1"}); got != remote {
		t.Errorf("the entry is at %q, want %s", got.ip, remote.ip)
	}
	if got := (topology{local, dead}).entryFor(&member{ip: "127.0.1.1"}); got != local {
		t.Errorf("on a single host, the entry is at %q", got.ip)
	}
}
