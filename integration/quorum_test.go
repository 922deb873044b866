package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// A single sentinel with quorum 1 bootstraps a Raft cluster and performs a failover.
func TestSentinelAlone(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette)
	s.quorum = 1
	s.addSentinels(vedette, 1)
	old := s.data[0]
	s.writeKeys(old, "before")
	old.Kill()
	s.checkKeys(s.awaitMaster(old), "before")
}

// The sentinel cluster replicates configuration changes, readmits a sentinel that lost its Raft store,
// completes a failover whose leader crashes, and replaces a dead member with a new one.
func TestSentinelMembershipChanges(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	checkSettingsReplicate(t, s)
	checkRejoinAfterStoreLoss(t, s)
	checkFailoverLeaderCrash(t, s)
	checkNewSentinelVotes(t, s)
}

// checkSettingsReplicate sends each configuration change to one sentinel and checks that all apply it.
func checkSettingsReplicate(t *testing.T, s *replicaSet) {
	t.Helper()
	other := launchData(t)
	all := func(check func(p *process) error) {
		t.Helper()
		for _, p := range s.sentinels {
			eventually(t, func() error { return check(p) })
		}
	}
	s.sentinelCommand(0, "MONITOR", "other", "127.0.0.1", strconv.Itoa(other.Port), "2")
	all(func(p *process) error {
		_, err := query(p, "SENTINEL", "MASTER", "other")
		return err
	})
	s.sentinelCommand(1, "SET", "other", "down-after-milliseconds", "4321", "parallel-syncs", "3")
	all(func(p *process) error {
		m, err := queryMap(p, "SENTINEL", "MASTER", "other")
		if err != nil {
			return err
		}
		if m["port"] != strconv.Itoa(other.Port) || m["down-after-milliseconds"] != "4321" || m["parallel-syncs"] != "3" || m["quorum"] != "2" {
			return fmt.Errorf("%s says %v", p.name, m)
		}
		return checkConfContains(p, "sentinel monitor other 127.0.0.1 "+strconv.Itoa(other.Port)+" 2", true)
	})
	s.sentinelCommand(2, "REMOVE", "other")
	all(func(p *process) error {
		r, err := query(p, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "other")
		if err != nil {
			return err
		}
		if !r.null {
			return fmt.Errorf("%s still knows %q", p.name, r.strings())
		}
		return checkConfContains(p, " other ", false)
	})
}

// launchData starts a standalone data server.
func launchData(t *testing.T) *process {
	t.Helper()
	return newSet(t, vedette).data[0]
}

// checkConfContains returns nil if the presence of text in p's sentinel.conf equals want.
func checkConfContains(p *process, text string, want bool) error {
	b, err := os.ReadFile(filepath.Join(p.Dir, "sentinel.conf"))
	if err == nil && strings.Contains(string(b), text) != want {
		err = fmt.Errorf("%s: %q in sentinel.conf: %v", p.name, text, !want)
	}
	return err
}

// checkRejoinAfterStoreLoss restarts a sentinel without its Raft store. It keeps its Sentinel ID, which
// is in sentinel.conf, but rejoins Raft as a new voter.
func checkRejoinAfterStoreLoss(t *testing.T, s *replicaSet) {
	t.Helper()
	p := s.sentinels[1]
	before, err := query(p, "SENTINEL", "MYID")
	if err != nil {
		t.Fatal(err)
	}
	p.Kill()
	stores, err := filepath.Glob(filepath.Join(p.Dir, "vedette-sentinel-*"))
	if err != nil || len(stores) != 1 {
		t.Fatalf("the stores of %s: %q, %v", p.name, stores, err)
	}
	if err := os.RemoveAll(stores[0]); err != nil {
		t.Fatal(err)
	}
	p.restart()
	s.awaitSettled()
	if after, err := query(p, "SENTINEL", "MYID"); err != nil || after.text != before.text {
		t.Errorf("MYID was %s, and is %s (%v)", before.text, after.text, err)
	}
	logged := false
	for _, o := range s.sentinels {
		logged = logged || strings.Contains(o.out.String(), "restarted with an empty Raft store")
	}
	if !logged {
		t.Error("no sentinel logged the loss of the Raft store")
	}
}

// checkFailoverLeaderCrash kills the master, then kills the failover leader right after its election.
// The other two sentinels must complete the failover, even if one of them rejoined with an empty store.
func checkFailoverLeaderCrash(t *testing.T, s *replicaSet) {
	t.Helper()
	old := s.data[0]
	s.writeKeys(old, "before")
	var recorders []*eventRecorder
	for _, p := range s.sentinels {
		recorders = append(recorders, recordEvents(t, p))
	}
	old.Kill()
	var leader *process
	eventually(t, func() error {
		for i, w := range recorders {
			if w.count("+elected-leader") > 0 {
				leader = s.sentinels[i]
				return nil
			}
		}
		return fmt.Errorf("no failover leader was elected")
	})
	leader.Kill()
	master := s.awaitMaster(old)
	s.checkKeys(master, "before")
	switched := fmt.Sprintf("+switch-master %s 127.0.0.1 %d 127.0.0.1 %d", setName, old.Port, master.Port)
	for i, w := range recorders {
		if s.sentinels[i] != leader {
			w.await(t, []string{switched})
		}
	}
	s.sentinels = slices.DeleteFunc(s.sentinels, func(p *process) bool { return p == leader })
	old.restart()
	eventually(t, func() error { return s.checkTopology(master) })
}

// checkNewSentinelVotes adds a sentinel to replace a permanently dead one, which is removed from the
// voters. It then kills another sentinel, so that a failover needs the new member's vote.
func checkNewSentinelVotes(t *testing.T, s *replicaSet) {
	t.Helper()
	p := s.addSentinel(vedette)
	eventually(t, func() error {
		for _, each := range s.sentinels {
			raft, err := query(each, "INFO", "raft")
			if !strings.Contains(raft.text, "raft_voters:3\r\nraft_members:3\r\n") || !strings.Contains(raft.text, "raft_formed:1\r\n") {
				return fmt.Errorf("%s says %q: %v", each.name, raft.text, err)
			}
		}
		_, err := s.agreedMaster()
		return err
	})
	s.sentinels[0].Kill()
	eventually(t, func() error { return checkInstancesHealthy(p, "REPLICAS") })
	s.checkKeys(s.failOver(p), "before")
}
