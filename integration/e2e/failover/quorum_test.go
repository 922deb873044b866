package failover

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// A single sentinel with quorum 1 bootstraps a Raft cluster and performs a failover.
func TestSentinelAlone(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain, harness.Replicas(1), harness.Quorum(1), harness.Sentinels(harness.Vedette, 1))
	old := s.Servers[0]
	s.WriteKeys(old, "before")
	old.Kill()
	s.CheckKeys(s.AwaitMaster(old), "before")
}

// The sentinel cluster replicates configuration changes, readmits a sentinel that lost its Raft store,
// completes a failover whose leader crashes, and replaces a dead member with a new one.
func TestSentinelMembershipChanges(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain)
	checkSettingsReplicate(t, s)
	checkRejoinAfterStoreLoss(t, s)
	checkFailoverLeaderCrash(t, s)
	checkNewSentinelVotes(t, s)
}

// checkSettingsReplicate sends each configuration change to one sentinel and checks that all apply it.
func checkSettingsReplicate(t *testing.T, s *harness.Set) {
	t.Helper()
	other := harness.StartVedette(t)
	all := func(check func(p *harness.Process) error) {
		t.Helper()
		for _, p := range s.Sentinels {
			harness.Eventually(t, func() error { return check(p) })
		}
	}
	s.SentinelCommand(0, "MONITOR", "other", "127.0.0.1", strconv.Itoa(other.Port), "2")
	all(func(p *harness.Process) error {
		_, err := harness.Query(p, "SENTINEL", "MASTER", "other")
		return err
	})
	s.SentinelCommand(1, "SET", "other", "down-after-milliseconds", "4321", "parallel-syncs", "3")
	all(func(p *harness.Process) error {
		m, err := harness.QueryMap(p, "SENTINEL", "MASTER", "other")
		if err != nil {
			return err
		}
		if m["port"] != strconv.Itoa(other.Port) || m["down-after-milliseconds"] != "4321" || m["parallel-syncs"] != "3" || m["quorum"] != "2" {
			return fmt.Errorf("%s says %v", p.Name, m)
		}
		return harness.CheckConfContains(p, "sentinel monitor other 127.0.0.1 "+strconv.Itoa(other.Port)+" 2", true)
	})
	s.SentinelCommand(2, "REMOVE", "other")
	all(func(p *harness.Process) error {
		r, err := harness.Query(p, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "other")
		if err != nil {
			return err
		}
		if !r.Null {
			return fmt.Errorf("%s still knows %q", p.Name, r.Strings())
		}
		return harness.CheckConfContains(p, " other ", false)
	})
}

// checkRejoinAfterStoreLoss restarts a sentinel without its Raft store. It keeps its Sentinel ID, which
// is in sentinel.conf, but rejoins Raft as a new voter.
func checkRejoinAfterStoreLoss(t *testing.T, s *harness.Set) {
	t.Helper()
	p := s.Sentinels[1]
	before, err := harness.Query(p, "SENTINEL", "MYID")
	if err != nil {
		t.Fatal(err)
	}
	p.Kill()
	stores, err := filepath.Glob(filepath.Join(p.Dir, "vedette-sentinel-*"))
	if err != nil || len(stores) != 1 {
		t.Fatalf("the stores of %s: %q, %v", p.Name, stores, err)
	}
	if err := os.RemoveAll(stores[0]); err != nil {
		t.Fatal(err)
	}
	p.Restart()
	s.AwaitSettled()
	if after, err := harness.Query(p, "SENTINEL", "MYID"); err != nil || after.Text != before.Text {
		t.Errorf("MYID was %s, and is %s (%v)", before.Text, after.Text, err)
	}
	harness.Eventually(t, func() error {
		for _, o := range s.Sentinels {
			if strings.Contains(o.Out.String(), "restarted with an empty Raft store") {
				return nil
			}
		}
		return fmt.Errorf("no sentinel has logged that %s lost its Raft store", p.Name)
	})
}

// checkFailoverLeaderCrash kills the master, then kills the failover leader right after its election.
// The other two sentinels must complete the failover, even if one of them rejoined with an empty store.
func checkFailoverLeaderCrash(t *testing.T, s *harness.Set) {
	t.Helper()
	old := s.Servers[0]
	s.WriteKeys(old, "before")
	var recorders []*harness.EventRecorder
	for _, p := range s.Sentinels {
		recorders = append(recorders, harness.RecordEvents(t, p))
	}
	old.Kill()
	var leader *harness.Process
	harness.Eventually(t, func() error {
		for i, w := range recorders {
			if w.Count("+elected-leader") > 0 {
				leader = s.Sentinels[i]
				return nil
			}
		}
		return fmt.Errorf("no failover leader was elected")
	})
	leader.Kill()
	master := s.AwaitMaster(old)
	s.CheckKeys(master, "before")
	switched := fmt.Sprintf("+switch-master %s 127.0.0.1 %d 127.0.0.1 %d", harness.MasterName, old.Port, master.Port)
	for i, w := range recorders {
		if s.Sentinels[i] != leader {
			w.Await(t, []string{switched})
		}
	}
	s.Sentinels = slices.DeleteFunc(s.Sentinels, func(p *harness.Process) bool { return p == leader })
	old.Restart()
	harness.Eventually(t, func() error { return s.CheckTopology(master) })
}

// checkNewSentinelVotes adds a sentinel to replace a permanently dead one, which is removed from the
// voters. It then kills another sentinel, so that a failover needs the new member's vote.
func checkNewSentinelVotes(t *testing.T, s *harness.Set) {
	t.Helper()
	p := s.AddSentinel(harness.Vedette)
	harness.Eventually(t, func() error {
		for _, each := range s.Sentinels {
			raft, err := harness.Query(each, "INFO", "raft")
			if !strings.Contains(raft.Text, "raft_voters:3\r\nraft_members:3\r\n") || !strings.Contains(raft.Text, "raft_formed:1\r\n") {
				return fmt.Errorf("%s says %q: %v", each.Name, raft.Text, err)
			}
		}
		_, err := s.AgreedMaster()
		return err
	})
	s.Sentinels[0].Kill()
	harness.Eventually(t, func() error { return harness.CheckInstancesHealthy(p, "REPLICAS") })
	s.CheckKeys(s.FailOver(p), "before")
}
