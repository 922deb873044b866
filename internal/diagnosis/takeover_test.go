package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/topology"
)

// Frozen peers look like a partition, so the takeover needs --force. It is advised only after a manual promotion.
func TestManualPromotionWithoutMajority(t *testing.T) {
	f := healthyFacts()
	f.Undecided.Code = topology.NoMajority
	markSentinelDown(&f.Sentinels[1], false)
	markSentinelDown(&f.Sentinels[2], false)
	markDown(&f.Master, "silent")
	if text := strings.Join(Lines(f), " "); strings.Contains(text, "takeover") || !strings.Contains(text, "REPLICAOF NO ONE would be undone") {
		t.Errorf("before the promotion: %s", text)
	}
	f.Replicas[0].Role, f.Replicas[0].Raised = "master", time.Second
	if text := strings.Join(Lines(f), " "); !strings.Contains(text, "will be discarded") || strings.Count(text, "vedette failover") != 1 ||
		!strings.Contains(text, "--takeover --force --to 10.0.0.2:6379") {
		t.Errorf("after the promotion: %s", text)
	}
}
