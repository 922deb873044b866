package integration

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

// No-loss mode stays enabled when its sentinel cluster is replaced. The new sentinels change no roles
// until an operator enables or disables the mode. Once they have taken over, the old sentinels are
// fenced off.
func TestNoLossUnderOtherSentinels(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	s.setNoLoss("yes")
	s.awaitSafe()
	s.writeKeys(s.data[0], "first")

	old := s.replaceSentinels()
	s.awaitWhy("by another sentinel cluster")
	s.setNoLoss("yes")
	s.awaitSafe()
	for _, p := range old {
		p.restart()
	}
	eventually(t, func() error {
		m, err := queryMap(old[0], "SENTINEL", "MASTER", setName)
		if err == nil && m["no-loss-state"] != "superseded" && !sameRaftCluster(old[0], s.sentinels[0]) { // the clusters soon merge
			err = errors.New(m["no-loss-state"])
		}
		return err
	})
	s.awaitSafe()
	s.writeKeys(s.data[0], "second")
	for _, p := range old {
		p.Kill()
	}

	// If the master crashes too, the new sentinels cannot tell which replicas are in sync.
	s.replaceSentinels()
	s.data[0].Kill()
	s.awaitWhy("no-loss no")
	s.setNoLoss("no")
	master := s.awaitMaster(s.data[0])
	s.checkKeys(master, "first")
	s.checkKeys(master, "second")
}

func sameRaftCluster(a, b *process) bool {
	cluster := func(p *process) string {
		r, _ := query(p, "INFO", "raft")
		return infoFields(r.text)["raft_cluster"]
	}
	id := cluster(a)
	return id != "" && id == cluster(b)
}

// replaceSentinels kills the sentinels and starts three new ones with empty state. It returns the old
// ones.
func (s *replicaSet) replaceSentinels() (old []*process) {
	s.t.Helper()
	for _, p := range s.sentinels {
		p.Kill()
	}
	old, s.sentinels = s.sentinels, nil
	s.addSentinels(vedette, 3)
	return old
}

// setNoLoss enables or disables no-loss mode. The change may take effect after it returns.
func (s *replicaSet) setNoLoss(value string) {
	s.t.Helper()
	eventually(s.t, func() error {
		_, err := query(s.sentinels[0], "SENTINEL", "SET", setName, "no-loss", value)
		if err != nil && strings.Contains(err.Error(), "NOTYET") {
			return nil
		}
		return err
	})
}

// awaitWhy waits until the reply to SENTINEL WHY contains want.
func (s *replicaSet) awaitWhy(want string) {
	s.t.Helper()
	eventually(s.t, func() error {
		r, err := query(s.sentinels[0], "SENTINEL", "WHY", setName)
		if text := strings.Join(r.strings(), "\n"); err == nil && !strings.Contains(text, want) {
			err = fmt.Errorf("WHY: %s", text)
		}
		return err
	})
}
