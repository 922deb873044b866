package desired

import (
	"testing"

	"github.com/vedette-ha/vedette/internal/info"
)

func TestInitialMaxmemory(t *testing.T) {
	const derived = "33554432" // for the limit of 150 MB
	for name, c := range map[string]struct {
		edit func(s []*Server, state *State)
		want string
	}{
		"new":                  {func([]*Server, *State) {}, derived},
		"a host is missing":    {func(s []*Server, _ *State) { s[2] = nil }, ""},
		"INFO is refused":      {func(s []*Server, _ *State) { s[1].Info = info.Server{} }, ""},
		"the master is down":   {func(s []*Server, _ *State) { s[0], s[1].Info.MaxmemoryAuto = nil, 0 }, ""},
		"loading":              {func(s []*Server, _ *State) { s[1].Info.Loading = true }, ""},
		"an upgrade":           {func(s []*Server, _ *State) { s[2].Info.MaxmemoryAuto = 0 }, "0"},
		"a smaller host joins": {func(s []*Server, _ *State) { s[0].Info.MaxmemoryAuto, s[0].Info.MemoryMax = 0, 1e9 }, "1000000000"},
		"managed":              {func(_ []*Server, state *State) { state.Settings = map[string]string{"maxmemory": "0"} }, "0"},
		"already full":         {func(s []*Server, _ *State) { s[0].Info.MemoryCounted = 1e8 }, "0"},
		"it would evict":       {func(s []*Server, _ *State) { s[0].Info.MemoryCounted, s[0].Info.Policy = 1e8, "allkeys-lru" }, "0"},
	} {
		var servers []*Server
		for _, limit := range []int64{0, 1 << 30, 150 << 20} {
			servers = append(servers, &Server{Info: info.Server{Role: info.RoleMaster, MaxmemoryAuto: 3, Policy: "noeviction", ReportsCgroup: true, MemorySystem: 8 << 30, CgroupLimit: limit}})
		}
		var state State
		c.edit(servers, &state)
		if got := state.InitialMaxmemory(servers); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestInitialMaxmemoryFitsTheDisks(t *testing.T) {
	const mb, byMemory = 1 << 20, "4741660672" // for hosts with 8 GB
	for name, c := range map[string]struct {
		edit func(s []*Server)
		want string
	}{
		"large disks":    {func([]*Server) {}, byMemory},
		"a small disk":   {func(s []*Server) { s[1].Info.DiskLimit = info.DatasetLimit(500*mb, true, false) }, "131072000"},
		"a tiny disk":    {func(s []*Server) { s[1].Info.DiskLimit = 1 }, "33554432"},
		"older servers":  {func(s []*Server) { s[1].Info.DiskLimit = 0 }, byMemory},
		"data is loaded": {func(s []*Server) { s[1].Info.DiskLimit, s[1].Info.MemoryCounted = 100*mb, 200*mb }, byMemory},
		"a shared disk": {func(s []*Server) {
			s[0].Info.Placement.HostID = "h"
			s[0].Info.DiskLimit = 200 * mb
			s[1].Info = s[0].Info
		}, "104857600"},
		"a small disk joins": {func(s []*Server) {
			s[0].Info.MaxmemoryAuto, s[0].Info.MemoryMax = 0, 1e9
			s[1].Info.DiskLimit = 1
		}, "1000000000"},
	} {
		var servers []*Server
		for range 3 {
			servers = append(servers, &Server{Info: info.Server{Role: info.RoleMaster, MaxmemoryAuto: 3, ReportsCgroup: true, MemorySystem: 8 << 30, DiskLimit: 1 << 40}})
		}
		c.edit(servers)
		if got := new(State).InitialMaxmemory(servers); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}
