package failover

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// A master with a full disk still replicates messages, so it is ahead of its replicas. Promoting it again would leave
// it as the only voter, and down.
func TestVotersReplaceMasterWithFullDisk(t *testing.T) {
	for seed := range uint64(10) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			r := votingDeployment(t, seed)
			old := r.master()
			old.pingReply = ReplyMisconf
			r.servers[addr2].stalled, r.servers[addr3].stalled = true, true
			for _, s := range r.sentinels { // the master reports first
				r.delays[[2]string{s.name, addr2.String()}] = 5 * time.Millisecond
				r.delays[[2]string{s.name, addr3.String()}] = time.Duration(seed) * 20 * time.Millisecond
			}
			r.run(4 * time.Second)
			r.calm(t)
			r.run(5 * time.Second)
			r.expectState(t, "degraded")
			old.pingReply = ReplyPong
			r.run(5 * time.Second)
			r.expectState(t, "safe")
		})
	}
}

// A sentinel that has restarted finds a server that a failover has parked. That shows nothing about its command line.
func TestParkingByFailoverIsNoParkedStart(t *testing.T) {
	r := votingDeployment(t, 0)
	old := r.master()
	old.pingReply = ReplyMisconf // so it stays parked
	r.run(5 * time.Second)
	if i := r.info(old); !i.Parked() {
		t.Fatal("the old master is not parked")
	}
	r.must(t, "kill s2")
	r.must(t, "start s2")
	r.run(5 * time.Second)
	if start, seen := r.agreed.Master("m").StartOf(old.addr); seen {
		t.Errorf("recorded %+v", start)
	}
}

// The master restarts together with all sentinels, none of which has seen its previous process.
func TestStartWithoutSentinelsIsRecorded(t *testing.T) {
	for _, parked := range []bool{true, false} {
		r := votingDeployment(t, 0)
		r.writing, r.acked = false, nil
		master := r.master()
		for _, s := range r.sentinels {
			r.must(t, "kill "+s.name)
		}
		r.killNode(master)
		r.startParked(master, keepsNothing, 0)
		if !parked {
			master.role, master.master = RoleMaster, Addr{}
		}
		r.run(time.Second)
		for _, s := range r.sentinels {
			r.must(t, "start "+s.name)
		}
		r.run(10 * time.Second)
		if start, _ := r.agreed.Master("m").StartOf(master.addr); start.ID != master.runID || start.Parked != parked {
			t.Errorf("parked %v: recorded %+v", parked, start)
		}
	}
}

// The proxy knows no other names, so it would refuse or hold every write.
func TestRenamedMarkerCommandsAreRefused(t *testing.T) {
	m := redisDeployment(t, 0).sentinels[0].m
	for command, refused := range map[string]bool{"publish": true, "SUBSCRIBE": true, "INFO": true, "CONFIG": false} {
		s := m.Agreed().Master("m").Settings.Clone()
		if err := s.Set(Edit{Option: "rename-command", Values: []string{command, "secret"}}); err != nil {
			t.Fatal(err)
		}
		if why := m.NoLossObjection("m", &s); (why != "") != refused || strings.Contains(why, "secret") {
			t.Errorf("%s: the objection is %q", command, why)
		}
	}
}

// The history and SENTINEL WHY rely on it, to omit advice that needs Vedette servers.
func TestFactsDetectRedisServers(t *testing.T) {
	r := redisDeployment(t, 0)
	m := r.sentinels[0].m
	if !m.Facts(r.now, "m").OverRedis {
		t.Error("three Redis servers are not detected")
	}
	m.watch("m").Server(addr2).Info.Vedette = true
	if m.Facts(r.now, "m").OverRedis {
		t.Error("a Vedette server is not detected")
	}
}
