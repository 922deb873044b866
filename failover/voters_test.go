package failover

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"
)

var voterSeeds = flag.Int("voter-seeds", 40, "number of seeds for TestVotersUnderRandomFaults")

// redisDeployment is like deployment, with Redis servers.
func redisDeployment(t *testing.T, seed uint64, lines ...string) *simRedis {
	t.Helper()
	r := newRedisSimulation(t, seed, lines...)
	r.deploy()
	r.run(3 * time.Second)
	return r
}

func newRedisSimulation(t *testing.T, seed uint64, lines ...string) *simRedis {
	t.Helper()
	w := newSimulation(seed)
	for _, line := range append([]string{"sentinels 3", "master 10.0.0.1:6379", "replica 10.0.0.2:6379", "replica 10.0.0.3:6379",
		"set down-after-milliseconds 1000", "set crash-down-after-milliseconds 100"}, lines...) {
		w.must(t, line)
	}
	return w.useRedis()
}

func votingDeployment(t *testing.T, seed uint64) *simRedis {
	t.Helper()
	r := redisDeployment(t, seed)
	s := r.sentinels[0]
	r.propose(s, s.m.command(Set{Name: "m", Edits: []Edit{{Option: "no-loss", Values: []string{"yes"}}}, NoLoss: s.m.NoLossBeginning("m")}))
	r.run(time.Second)
	r.expectState(t, "safe")
	return r
}

func (r *simRedis) run(d time.Duration) { r.runUntil(r.now.Sub(r.start) + d) }
func (r *simRedis) master() *simNode    { return r.node(r.agreed.Master("m").Addr) }

func (r *simRedis) expectState(t *testing.T, want string) {
	t.Helper()
	errs := slices.Clone(r.problems)
	if want == "safe" {
		errs = r.convergenceErrors()
	}
	for _, s := range r.sentinels {
		if v, _ := s.m.Master(r.now, "m"); s.alive && v.NoLoss != want {
			errs = append(errs, fmt.Sprintf("%s: no-loss-state %s, want %s; %+v", s.name, v.NoLoss, want, r.agreed.Master("m").Voting))
		}
	}
	if len(errs) > 0 {
		t.Fatalf("%s\n%s", strings.Join(errs, "\n"), strings.Join(r.out[max(len(r.out)-150, 0):], "\n"))
	}
}

// survivingVoters counts the voters whose process still runs.
func (r *simRedis) survivingVoters() (count int) {
	for _, c := range r.agreed.Master("m").Voting.Voters {
		if n := r.node(c.Addr); n.alive && n.runID == c.ID {
			count++
		}
	}
	return count
}

func (r *simRedis) injectFault(t *testing.T, rng *rand.Rand) {
	n, s := r.nodes[rng.IntN(3)], r.sentinels[rng.IntN(3)]
	if rng.IntN(2) == 0 {
		n = r.master()
	}
	if c := r.agreed.Master("m").Claim; c != nil && rng.IntN(2) == 0 {
		s = r.sentinel(c.Claimant)
	}
	line := ""
	switch fault := rng.IntN(16); {
	case !n.alive:
		r.printf("-- start %s", n.addr)
		r.startParked(n, []string{keepsNothing, keepsRDB, keepsAOF}[rng.IntN(3)], rng.IntN(50))
	case fault < 2 && (r.survivingVoters() == 3 || rng.IntN(4) == 0):
		line = "kill " + n.addr.String()
	case fault < 4:
		r.printf("-- stall or resume %s", n.addr)
		r.servers[n.addr].stalled = !r.servers[n.addr].stalled
	case fault < 6:
		r.printf("-- delay %s %s", s.name, n.addr)
		r.delays[[2]string{s.name, n.addr.String()}] = time.Duration(rng.IntN(3)) * 900 * time.Millisecond
	case fault < 7:
		r.printf("-- calm")
		r.calm(t)
	case fault < 10:
		line = "failover " + s.name
	default:
		choices := []string{"freeze " + n.addr.String(), "thaw " + n.addr.String(), "kill " + s.name, "start " + s.name, "freeze " + s.name,
			"thaw " + s.name, "cut " + s.name + " " + n.addr.String(), fmt.Sprintf("cut %s s%d", s.name, 1+rng.IntN(3)), "tell " + s.name + " reset"}
		line = choices[rng.IntN(len(choices))]
	}
	if line != "" && r.applies(line) {
		r.printf("-- %s", line)
		r.must(t, line)
	}
}

// calm ends all faults.
func (r *simRedis) calm(t *testing.T) {
	clear(r.delays)
	for _, n := range r.nodes {
		r.servers[n.addr].stalled = false
		if !n.alive {
			r.startParked(n, keepsAOF, 10)
		}
	}
	r.healAll(t)
}

// Under random faults, also within failovers, no acknowledged write is lost. The set recovers by itself if two voters
// have survived, and otherwise after one command.
func TestVotersUnderRandomFaults(t *testing.T) {
	for seed := range uint64(*voterSeeds) {
		t.Run(fmt.Sprint(seed+1), func(t *testing.T) {
			t.Parallel()
			r, rng := votingDeployment(t, seed+1), rand.New(rand.NewPCG(seed, 3))
			for range 60 {
				r.injectFault(t, rng)
				r.run([]time.Duration{time.Millisecond, 5 * time.Millisecond, 50 * time.Millisecond, 700 * time.Millisecond}[rng.IntN(4)] * time.Duration(1+rng.IntN(3)))
			}
			r.printf("-- calm")
			r.calm(t)
			r.run(45 * time.Second) // tilt mode must end
			if r.survivingVoters() < 2 && len(r.problems) == 0 {
				r.printf("-- accept the loss with %+v", r.agreed.Master("m").Voting)
				r.expectState(t, "blocked")
				r.acked = nil
				r.step(r.sentinels[0], FailoverRequest{At: r.now, Master: "m", Token: 1, Wanted: Wanted{AcceptLoss: true}})
				r.run(5 * time.Second)
			}
			r.expectState(t, "safe")
			if len(r.acked) == 0 {
				t.Error("no write was acknowledged")
			}
		})
	}
}

// The only other copy of some writes is on a replica that restarts without them.
func TestRestartedMemberDoesNotVote(t *testing.T) {
	r := votingDeployment(t, 0)
	r.servers[addr2].stalled = true
	r.run(time.Second)
	r.must(t, "kill 10.0.0.1:6379")
	r.must(t, "kill 10.0.0.3:6379")
	r.startParked(r.node(addr3), keepsRDB, 1000)
	r.servers[addr2].stalled = false
	r.run(time.Minute)
	r.expectState(t, "blocked")
}

// The master has served clients all along, so it may continue although the only other voter is gone.
func TestParkedMasterContinuesAlone(t *testing.T) {
	r := votingDeployment(t, 0)
	r.must(t, "kill 10.0.0.3:6379")
	r.run(time.Second)
	r.servers[addr2].stalled = true
	r.must(t, "failover s1")
	r.run(time.Second)
	if master := r.info(r.node(addr1)); !master.Parked() {
		t.Fatal("the master is not parked")
	}
	r.must(t, "kill 10.0.0.2:6379")
	r.calm(t)
	r.run(10 * time.Second)
	r.expectState(t, "safe")
	if last := r.agreed.LastSwitch("m"); r.master().addr != addr1 || last.Loss != 0 {
		t.Errorf("the master is %s after %+v", r.master().addr, last)
	}
}

func TestPlannedFailoverKeepsTheMasterIfTheTargetLags(t *testing.T) {
	r := votingDeployment(t, 0)
	r.servers[addr2].stalled = true
	r.run(100 * time.Millisecond)
	r.step(r.sentinels[1], FailoverRequest{At: r.now, Master: "m", Token: 1, Wanted: Wanted{To: addr2, Timeout: 500 * time.Millisecond}})
	r.run(time.Second)
	r.calm(t)
	r.run(2 * time.Second)
	r.expectState(t, "safe")
	if last := r.agreed.History[len(r.agreed.History)-1]; r.master().addr != addr1 || last.Outcome != "aborted: slave-timeout" {
		t.Errorf("the master is %s, and the outcome %q", r.master().addr, last.Outcome)
	}
}

// Each crash comes soon after the previous master has returned.
func TestVotersFailOverQuickly(t *testing.T) {
	for seed := range uint64(*voterSeeds / 4) {
		r, rng := votingDeployment(t, seed+1), rand.New(rand.NewPCG(seed, 4))
		for range 5 {
			old := r.master()
			r.killNode(old)
			r.run(10 * time.Millisecond)
			before := len(r.acked)
			r.run(190 * time.Millisecond) // 100 of them are crash-down-after-milliseconds
			if len(r.acked) == before || r.survivingVoters() != 2 {
				t.Fatalf("seed %d: %d writes and %d voters since the crash:\n%s", seed+1, len(r.acked)-before, r.survivingVoters(), strings.Join(r.out, "\n"))
			}
			r.startParked(old, keepsAOF, 0)
			for began := r.now; r.survivingVoters() < 3 && r.now.Sub(began) < time.Second; {
				r.run(time.Millisecond)
			}
			r.run(time.Duration(rng.IntN(50)) * time.Millisecond)
		}
	}
}

// Outside no-loss mode, a set of parked servers returns by itself in any order, long before failover-timeout, and with
// its data if any server has kept it.
func TestParkedServersReturn(t *testing.T) {
	kinds := []string{keepsNothing, keepsRDB, keepsAOF}
	for combination := range 27 {
		for _, order := range [][]int{{0, 1, 2}, {2, 1, 0}, {1, 0, 2}} {
			keeps := []string{kinds[combination%3], kinds[combination/3%3], kinds[combination/9]}
			t.Run(fmt.Sprint(keeps, order), func(t *testing.T) {
				t.Parallel()
				r := redisDeployment(t, uint64(combination+1))
				r.writing = false
				r.run(3 * time.Second)
				want := r.servers[addr1].data
				if combination == 0 {
					want = nil
				}
				for _, n := range r.nodes {
					r.killNode(n)
				}
				for _, i := range order {
					r.run(15 * time.Second)
					r.startParked(r.nodes[i], keeps[i], 0)
				}
				r.run(15 * time.Second)
				errs := r.convergenceErrors()
				if got := r.servers[r.master().addr].data; !got.extends(want) {
					errs = append(errs, fmt.Sprintf("the master has %d of %d writes", len(got), len(want)))
				}
				if len(errs) > 0 {
					t.Errorf("%s\n%s", strings.Join(errs, "\n"), strings.Join(grepLines(r.out, " s1 "), "\n"))
				}
			})
		}
	}
}

// The Raft log records offsets periodically, so it may still describe a set as empty after its first writes.
func TestParkedServersReturnWithUnrecordedData(t *testing.T) {
	for _, keeps := range []string{keepsRDB, keepsAOF} {
		for _, gap := range []time.Duration{0, time.Second, 15 * time.Second} {
			t.Run(fmt.Sprint(keeps, gap), func(t *testing.T) {
				r := newRedisSimulation(t, 1)
				r.writing = false
				r.servers[addr1].data = nil
				r.deploy()
				for m := r.agreed.Master("m"); m == nil || m.Lineage == nil; m = r.agreed.Master("m") {
					r.run(10 * time.Millisecond)
				}
				r.writing = true
				r.run(20 * time.Millisecond)
				r.writing = false
				want := r.servers[addr1].data
				for _, n := range r.nodes {
					r.killNode(n)
				}
				if l := r.agreed.Master("m").Lineage; len(want) == 0 || !l.Empty {
					t.Fatalf("the Raft log has %+v after %d writes", l, len(want))
				}
				for i, n := range r.nodes {
					r.startParked(n, []string{keepsNothing, keeps, keeps}[i], 0)
					r.run(gap)
					if n.role == RoleMaster && i == 0 {
						t.Error("the empty master serves")
					}
				}
				r.run(15 * time.Second)
				if errs := r.convergenceErrors(); len(errs) > 0 || !r.servers[r.master().addr].data.extends(want) {
					t.Errorf("the writes are lost: %v\n%s", errs, strings.Join(grepLines(r.out, " s1 "), "\n"))
				}
			})
		}
	}
}

// A master that restarts with an AOF may lack its last writes, and cannot prove otherwise.
func TestRunningReplicaBeatsParkedMaster(t *testing.T) {
	r := redisDeployment(t, 0, "set crash-down-after-milliseconds 0")
	r.writing = false
	r.run(3 * time.Second)
	want := r.servers[addr1].data
	r.killNode(r.master())
	r.startParked(r.node(addr1), keepsAOF, 5)
	r.run(2 * time.Second)
	if errs := r.convergenceErrors(); len(errs) > 0 || !r.servers[r.master().addr].data.extends(want) {
		t.Errorf("%v\n%s", errs, strings.Join(r.out, "\n"))
	}
}

// An operator's promotion gives servers a replication ID that the Raft log lacks.
func TestVotersAfterAManualPromotion(t *testing.T) {
	for name, commands := range map[string]map[Addr]string{
		"FAILOVER":         {addr2: "SLAVEOF NO ONE", addr1: "SLAVEOF 10.0.0.2 6379"},
		"a lagging server": {addr3: "SLAVEOF NO ONE"},
	} {
		t.Run(name, func(t *testing.T) {
			r := votingDeployment(t, 0)
			r.writing = false
			r.run(time.Second)
			r.writing = len(commands) == 1
			for _, n := range r.nodes {
				if c := commands[n.addr]; c != "" {
					r.execute(simConn{addr: n.addr}, strings.Fields(c))
				}
			}
			if r.writing { // the promoted server accepts more writes than the master
				r.run(100 * time.Millisecond)
				r.servers[addr3].data = append(r.servers[addr3].data, make([]int, 1000)...)
				r.must(t, "kill 10.0.0.1:6379")
				r.run(time.Second)
				r.calm(t)
			}
			r.run(12 * time.Second)
			r.expectState(t, "safe")
			if loss := r.agreed.LastSwitch("m").Loss; loss != 0 {
				t.Errorf("the failover reports a loss of %d", loss)
			}
		})
	}
}

// While failovers are paused, a parked master keeps restored files. An empty one needs SENTINEL ACCEPT-DATA.
func TestParkedMasterKeepsARestore(t *testing.T) {
	for _, keeps := range []string{keepsRDB, keepsAOF, keepsNothing} {
		t.Run(keeps, func(t *testing.T) {
			r := redisDeployment(t, 0)
			r.writing = false
			r.must(t, "tell s1 pause")
			r.run(3 * time.Second)
			r.killNode(r.master())
			r.startParked(r.node(addr1), keeps, 500)
			restored := len(r.servers[addr1].data)
			r.run(2 * time.Second)
			if keeps == keepsNothing {
				s := r.sentinels[0]
				accept, err := s.m.AcceptData("m", addr1)
				if err != nil {
					t.Fatal(err)
				}
				r.propose(s, s.m.command(accept))
				r.run(3 * time.Second)
			}
			if errs := r.convergenceErrors(); len(errs) > 0 || len(r.servers[addr2].data) != restored {
				t.Errorf("a replica has %d writes, want %d; %v\n%s", len(r.servers[addr2].data), restored, errs, strings.Join(r.out, "\n"))
			}
		})
	}
}

// A failover would not help, but the servers have not lost their votes.
func TestVotersThatCannotSave(t *testing.T) {
	r := votingDeployment(t, 0)
	for _, n := range r.nodes {
		n.pingReply = ReplyMisconf
	}
	r.run(10 * time.Second)
	if v, _ := r.sentinels[0].m.Master(r.now, "m"); len(v.Voting.Voters()) != 3 || v.ConfigEpoch != 0 {
		t.Errorf("the voters are %v in epoch %d", v.Voting.Voters(), v.ConfigEpoch)
	}
}
