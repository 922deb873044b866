package info

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"
)

// Servers that use 1.5 times the result exceed no cgroup, and leave part of each host to other processes.
func TestSafeMaxmemoryFitsEveryLimit(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	size := func() int64 { return (100 + rng.Int64N(100)) << (20 + rng.IntN(12)) }
	for range 2000 {
		hosts, onHost := []int64{size(), size(), size()}, map[string]int64{}
		var servers []*Server
		for range 1 + rng.IntN(5) {
			h := rng.IntN(len(hosts))
			s := ParseServer(fmt.Sprintf("total_system_memory:%d\nvedette_cgroup_memory_limit:%d\nvedette_cgroup_memory_shared:%d\n", hosts[h], size()*rng.Int64N(2), rng.IntN(2)), time.Time{})
			s.Placement.HostID = fmt.Sprint(h)
			onHost[s.Placement.HostID]++
			servers = append(servers, &s)
		}
		safe, smallest := SafeMaxmemory(servers)
		for i, s := range servers {
			n, peak := onHost[s.Placement.HostID], safe/2*3
			if peak > s.MemoryLimit() || n*peak > s.MemorySystem/8*7 || s.CgroupShared && n*peak > s.MemoryLimit()/8*7 || i == smallest && n*safe < s.MemoryLimit()/10 {
				t.Fatalf("%d for %d servers with %d of %d", safe, n, s.CgroupLimit, s.MemorySystem)
			}
		}
	}
}
