package failover

import (
	"errors"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// No-loss mode stays enabled when its sentinel cluster is replaced. The new sentinels change no roles
// until an operator enables or disables the mode. Once they have taken over, the old sentinels are
// fenced off.
func TestNoLossUnderOtherSentinels(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain)
	s.SetNoLoss("yes")
	s.AwaitSettled()
	s.WriteKeys(s.Servers[0], "first")

	old := replaceSentinels(s)
	s.AwaitWhy("by another sentinel cluster")
	s.SetNoLoss("yes")
	s.AwaitSettled()
	for _, p := range old {
		p.Restart()
	}
	harness.Eventually(t, func() error {
		m, err := harness.QueryMap(old[0], "SENTINEL", "MASTER", harness.MasterName)
		if err == nil && m["no-loss-state"] != "superseded" && !sameRaftCluster(old[0], s.Sentinels[0]) { // the clusters soon merge
			err = errors.New(m["no-loss-state"])
		}
		return err
	})
	s.AwaitNoLossState("safe")
	s.WriteKeys(s.Servers[0], "second")
	for _, p := range old {
		p.Kill()
	}

	// If the master crashes too, the new sentinels cannot tell which replicas are in sync.
	replaceSentinels(s)
	s.Servers[0].Kill()
	s.AwaitWhy("no-loss no")
	s.SetNoLoss("no")
	master := s.AwaitMaster(s.Servers[0])
	s.CheckKeys(master, "first")
	s.CheckKeys(master, "second")
}

func sameRaftCluster(a, b *harness.Process) bool {
	cluster := func(p *harness.Process) string {
		r, _ := harness.Query(p, "INFO", "raft")
		return harness.InfoFields(r.Text)["raft_cluster"]
	}
	id := cluster(a)
	return id != "" && id == cluster(b)
}

// replaceSentinels kills the sentinels and starts three new ones with empty state. It returns the old
// ones.
func replaceSentinels(s *harness.Set) (old []*harness.Process) {
	s.T.Helper()
	for _, p := range s.Sentinels {
		p.Kill()
	}
	old, s.Sentinels = s.Sentinels, nil
	s.AddSentinels(harness.Vedette, 3)
	return old
}
