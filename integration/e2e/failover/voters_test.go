package failover

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// These tests cover the sentinels' side of no-loss mode over Redis. WAIT takes the place of the proxy's markers.

func startVoters(t *testing.T, variations ...harness.Variation) *harness.Set {
	t.Helper()
	s := startParkedSet(t, append([]harness.Variation{harness.SentinelLines("sentinel no-loss mymaster yes")}, variations...)...)
	s.AwaitNoLossState("safe")
	return s
}

func replicasOf(s *harness.Set, master *harness.Process) []*harness.Process {
	return slices.DeleteFunc(slices.Clone(s.Servers), func(p *harness.Process) bool { return p == master })
}

// writeBehindBack writes keys that lagging never receives, but another replica does. lagging stays frozen.
func writeBehindBack(t *testing.T, master, lagging *harness.Process, prefix string) {
	t.Helper()
	lagging.Freeze()
	harness.MustOK(t, master.Addr(), "CONFIG", "SET", "client-output-buffer-limit", "replica 0 0 0")
	c := harness.Dial(t, master)
	c.Do("SET", "filler", strings.Repeat("x", 24<<20)) // more than the socket buffers hold
	for i := range 100 {
		c.Do("SET", fmt.Sprintf("%s:%d", prefix, i), fmt.Sprint(i))
	}
	harness.Equal(t, c.Do("WAIT", "1", "60000").Raw, ":1\r\n")
}

func TestHighestOffsetBeatsPriority(t *testing.T) {
	harness.Parallel(t)
	s := startVoters(t)
	old, preferred, ahead := s.Servers[0], s.Servers[1], s.Servers[2]
	harness.MustOK(t, preferred.Addr(), "CONFIG", "SET", "replica-priority", "1")
	writeBehindBack(t, old, preferred, "k")
	old.Kill()
	s.AwaitWhy("voter") // one voter does not suffice
	preferred.Signal(syscall.SIGCONT)
	harness.Equal(t, s.AwaitMaster(old), ahead)
	s.CheckKeys(ahead, "k")
	s.AwaitNoLossState("degraded")
	old.Restart()
	s.AwaitNoLossState("safe")
	s.CheckKeys(old, "k")
}

// The only other copy of a write is lost in a restart. The remaining voter lacks it, and must not be promoted.
func TestRestartedServerDoesNotVote(t *testing.T) {
	harness.Parallel(t)
	s := startVoters(t)
	old, lagging, ahead := s.Servers[0], s.Servers[1], s.Servers[2]
	s.WriteKeys(old, "early")
	writeBehindBack(t, old, lagging, "k")
	old.Kill()
	ahead.Kill()
	wipe(t, ahead)
	ahead.Restart()
	lagging.Signal(syscall.SIGCONT)
	s.AwaitNoLossState("blocked")
	s.AwaitStatus(2, "--accept-data-loss")
	s.RefusedTool("voter", "failover", "--yes")
	s.MustTool(nil, "failover", "--accept-data-loss", "--yes")
	harness.Equal(t, s.AwaitMaster(old), lagging)
	s.CheckKeys(lagging, "early")
	s.AwaitNoLossState("degraded")
}

func TestVotersSurviveRepeatedFailovers(t *testing.T) {
	harness.Parallel(t)
	s := startVoters(t)
	master := s.Servers[0]
	for round, replace := range []func(){
		func() { s.FailOver(s.Sentinels[1]) },
		func() { master.Kill(); master.Restart() },
		func() { // a full master refuses transactions
			harness.MustOK(t, master.Addr(), "CONFIG", "SET", "maxmemory", "1")
			s.FailOver(s.Sentinels[2])
			harness.MustOK(t, master.Addr(), "CONFIG", "SET", "maxmemory", "0")
		},
		func() { harness.MustOK(t, master.Addr(), "REPLICAOF", "127.0.0.1", "0") },
		func() {
			harness.MustOK(t, master.Addr(), "FAILOVER")
			s.AwaitMaster(master)
		},
		func() {
			leader := s.RaftLeader()
			leader.Kill()
			master.Kill()
			s.AwaitMaster(master)
			master.Restart()
			leader.Restart()
		},
	} {
		prefix := fmt.Sprint("round", round)
		s.WriteKeys(master, prefix)
		replace()
		master = s.AwaitMaster(nil)
		s.AwaitNoLossState("safe")
		master = s.AwaitMaster(nil)
		s.CheckKeys(master, prefix)
	}
	s.CheckKeys(master, "round0")
}

func TestRestartOfAllVotersNeedsOneCommand(t *testing.T) {
	harness.Parallel(t)
	for kind, line := range persistenceKinds() {
		t.Run(kind, func(t *testing.T) {
			harness.Parallel(t)
			s := startVoters(t, harness.ServerLines(line))
			s.WriteKeys(s.Servers[0], "k")
			stopAll(t, s)
			wipe(t, s.Servers[1])
			for _, p := range s.Servers {
				p.Restart()
			}
			s.AwaitStatus(2, "--accept-data-loss")
			s.MustTool(nil, "failover", "--accept-data-loss", "--yes")
			s.AwaitNoLossState("safe")
			s.CheckKeys(s.AwaitMaster(nil), "k")
		})
	}
}

func TestStatusChecksThePreconditions(t *testing.T) {
	harness.Parallel(t)
	s := startVoters(t)
	s.AddProxy()
	harness.Dial(t, s.Servers[0]).Do("SET", "direct", "1")
	s.AwaitStatus(0, "provided that all servers start parked", "write to the master without a proxy")
	old := s.Servers[0]
	old.Args = old.Args[:1]
	old.Kill()
	s.AwaitMaster(old)
	old.Restart()
	s.AwaitStatus(1, old.Addr()+" started without being parked", "No-loss mode is void")
	s.MustTool([]string{"without being parked"}, "history")
}

func TestPlannedFailoverReplacesAMember(t *testing.T) {
	harness.Parallel(t)
	s := startVoters(t)
	master, leaving := s.Servers[0], s.Servers[2]
	s.WriteKeys(master, "k")
	spare := harness.StartRedis(t, "--replicaof", "127.0.0.1", fmt.Sprint(master.Port))
	s.Servers = append(s.Servers, spare)
	s.AwaitMaster(nil)
	leaving.Kill()
	s.AwaitStatus(1, "replace it with "+spare.Addr())
	s.FailOver(s.Sentinels[0])
	s.AwaitNoLossState("safe")
	m, err := harness.QueryMap(s.Sentinels[0], "SENTINEL", "MASTER", harness.MasterName)
	harness.Must(t, err)
	members := strings.Split(m["no-loss-members"], ",")
	if !slices.Contains(members, spare.Addr()) || slices.Contains(members, leaving.Addr()) {
		t.Errorf("the members are %v", members)
	}
	s.CheckKeys(spare, "k")
}

func TestNoLossOverRedisRefusals(t *testing.T) {
	harness.Parallel(t)
	s := startParkedSet(t)
	refuses := func(want string, options ...string) {
		t.Helper()
		harness.Eventually(t, func() error {
			_, err := harness.Query(s.Sentinels[0], append([]string{"SENTINEL", "SET", harness.MasterName}, options...)...)
			if err == nil {
				t.Fatalf("%q was accepted", options)
			}
			if !strings.Contains(err.Error(), want) {
				return err
			}
			return nil
		})
	}
	refuses("no proxy has registered", "no-loss", "yes")
	refuses("min-ack-replicas 2 needs Vedette servers", "min-ack-replicas", "2", "no-loss", "yes")
	refuses("no-loss-prefer availability needs Vedette servers", "no-loss-prefer", "availability", "no-loss", "yes")
	replica := replicasOf(s, s.Servers[0])[0]
	harness.MustOK(t, replica.Addr(), "CONFIG", "SET", "replica-priority", "0")
	refuses("three servers that can be promoted", "no-loss", "yes")
}

// Parking would succeed, but no vote would count, and the servers would stay parked.
func TestNoFailoverWithoutClientKill(t *testing.T) {
	harness.Parallel(t)
	s := startVoters(t)
	setRule := func(rule string) {
		for _, p := range s.Servers {
			harness.MustOK(t, p.Addr(), "ACL", "SETUSER", "default", rule)
		}
	}
	setRule("-client|kill")
	for _, p := range s.Sentinels {
		harness.Eventually(t, func() error {
			if m, err := harness.QueryMap(p, "SENTINEL", "MASTER", harness.MasterName); err != nil || m["no-loss-voters"] != "" {
				return fmt.Errorf("the voters are %q (%v)", m["no-loss-voters"], err)
			}
			return nil
		})
	}
	s.AwaitStatus(1, "+client|kill")
	s.RefusedTool("voters", "failover", "--yes")
	s.WriteKeys(s.Servers[0], "k")
	setRule("+client|kill")
	s.AwaitNoLossState("safe")
}
