package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
)

func TestSites(t *testing.T) {
	for want, edit := range map[string]func(*topology.Server){
		"":                           func(s *topology.Server) { s.Lag = 3 * time.Second },
		"behind the master":          func(s *topology.Server) { s.Lag, s.Up = time.Minute, false },
		"too old":                    func(s *topology.Server) { s.Info.NoLoss.Sites = "" },
		"still in the in-sync set":   func(s *topology.Server) { s.HadAll = true },
		"needs 2 servers, and has 1": func(s *topology.Server) { s.Async = false },
	} {
		f := layout("1/a 2/a 3/b 4/b", "1 2 3")
		f.Zones.Distant, f.Copies = "b", &topology.Copies{Need: 2}
		for _, s := range f.Servers() {
			s.Info.NoLoss.Sites, s.Async = "none", f.Zones.IsAsync(s.Info.Placement.Zone)
		}
		edit(&f.Replicas[2])
		ck := newChecker(f)
		if checkSites(ck); len(ck.found) != min(len(want), 1) || want != "" && !strings.Contains(ck.found[0].Cause, want) {
			t.Errorf("want %q, got %+v", want, ck.found)
		}
	}
}
