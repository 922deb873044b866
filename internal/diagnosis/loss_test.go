package diagnosis

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/topology"
)

func TestLossListedAfterHealthStatus(t *testing.T) {
	f := healthyFacts()
	f.Held.Code = topology.Interval // adds a hint, which must be listed after the data loss
	f.Losses = []topology.Attempt{{ID: 4, Old: "10.0.0.3:6379", New: "10.0.0.1:6379", Lost: 2048, SwitchedAt: f.At}}
	lines := Lines(f)
	if !strings.HasPrefix(lines[0], "m is healthy") || !strings.Contains(lines[1], "at least 2.0 KB") || !strings.Contains(lines[1], "dump.rdb.alone-*") {
		t.Errorf("%q", lines)
	}
	if first := Diagnose(f)[0]; first.Kind != "writes-lost" || first.Health != Healthy {
		t.Errorf("%+v", first)
	}
	lines = ClusterLines("c", []*topology.Set{f})
	if len(lines) != 2 || !strings.Contains(lines[0], "at least 2.0 KB") || !strings.HasPrefix(lines[1], "1 of the 1") {
		t.Errorf("%q", lines)
	}
}
