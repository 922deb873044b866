package promotion

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// Tests each exclusion rule at and beyond its limit, in the order of Redis.
func TestSelectionExcludes(t *testing.T) {
	now := baseTime
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	const down = 3 * time.Second // how long the master has been down
	limit := down + 10*state.DefaultDownAfter
	for _, tt := range []struct {
		name       string
		masterDown bool
		edit       func(*monitor.Server)
		want       string
	}{
		{"healthy", true, nil, ""},
		{"failed as target before", true, func(n *monitor.Server) { n.ID.Addr = addr3 }, "failed as target"},
		{"the master under another name", true, func(n *monitor.Server) { n.RunID = "m" }, "the master itself"},
		{"s_down", true, func(n *monitor.Server) { n.SDown.Down = true }, "s_down"},
		{"disconnected", true, func(n *monitor.Server) { n.Up = false }, "disconnected"},
		{"ping 5 s old", true, func(n *monitor.Server) { n.LastValid = ago(5 * time.Second) }, ""},
		{"ping older", true, func(n *monitor.Server) { n.LastValid = ago(5001 * time.Millisecond) }, "no valid ping reply"},
		{"priority 0", true, func(n *monitor.Server) { n.Info.Priority = 0 }, "priority 0"},
		{"priority 1", true, func(n *monitor.Server) { n.Info.Priority = 1 }, ""},
		{"no info", true, func(n *monitor.Server) { n.InfoAt = time.Time{} }, "info too old"},
		{"info 5 s old, master down", true, func(n *monitor.Server) { n.InfoAt = ago(5 * time.Second) }, ""},
		{"info older, master down", true, func(n *monitor.Server) { n.InfoAt = ago(5001 * time.Millisecond) }, "info too old"},
		{"info 30 s old, master up", false, func(n *monitor.Server) { n.InfoAt = ago(30 * time.Second) }, ""},
		{"info older, master up", false, func(n *monitor.Server) { n.InfoAt = ago(30001 * time.Millisecond) }, "info too old"},
		{"link down for long", true, func(n *monitor.Server) { n.Info.MasterLinkDown = limit }, ""},
		{"link down for longer", true, func(n *monitor.Server) { n.Info.MasterLinkDown = limit + 1 }, "master link down too long"},
		{"link down, master up", false, func(n *monitor.Server) { n.Info.MasterLinkDown = 10*state.DefaultDownAfter + 1 }, "master link down too long"},
	} {
		w := newTestJudge()
		w.Master = healthyReplica(addr1, func(n *monitor.Server) { n.Role, n.RunID = info.RoleMaster, "m" })
		w.Master.SDown = monitor.SDown{Down: tt.masterDown, Since: ago(down)}
		n := healthyReplica(addr2, tt.edit)
		if got := string(w.Replica(n, Request{Failed: []info.Addr{addr3}})); got != tt.want {
			t.Errorf("%s: excluded for %q, want %q", tt.name, got, tt.want)
		}
	}
}

// No request promotes a node to which the rest of the cluster would send no client.
func TestSelectionExcludesAForgottenNode(t *testing.T) {
	j := newTestJudge()
	j.Agreed.Shard = &state.Shard{}
	for _, r := range []Request{{}, {Wanted: state.Wanted{To: addr2}}, {Wanted: state.Wanted{AcceptLoss: true}}} {
		for fields, want := range map[string]Verdict{"": Eligible, "cluster_forgotten:1\r\n": Forgotten} {
			n := healthyReplica(addr2, nil)
			n.Info.Shard = info.ParseServer("cluster_node:"+strings.Repeat("a", 40)+"\r\ncluster_sentinels:c\r\n"+fields, baseTime).Shard
			if got := j.Replica(n, r); got != want {
				t.Errorf("with %q and %+v: %q, want %q", fields, r, got, want)
			}
		}
	}
}

// If the master is down because it reports the replica role, link downtime is measured against the role
// change, not the later SDOWN.
func TestSelectionWhenTheMasterIsAReplica(t *testing.T) {
	now := baseTime
	const gone = 5 * time.Minute
	limit := gone + 10*state.DefaultDownAfter
	for _, tt := range []struct {
		name     string
		linkDown time.Duration
		offset   int64 // the replica's offset; the master's is 1000
		want     string
	}{
		{"since the master was gone", gone, 900, ""},
		{"a little before", limit, 900, ""},
		{"long before", limit + 1, 900, "master link down too long"},
		{"long before, but at the master's offset", limit + 1, 1000, ""},
	} {
		w := newTestJudge()
		w.Master = healthyReplica(addr1, func(n *monitor.Server) {
			n.RunID, n.Role, n.ReportedRole, n.ReportedAt = "m", info.RoleMaster, info.RoleSlave, now.Add(-gone)
			n.SDown = monitor.SDown{Down: true, Since: now.Add(-time.Second)}
		})
		n := healthyReplica(addr2, func(n *monitor.Server) { n.Info.MasterLinkDown, n.Info.Offset = tt.linkDown, tt.offset })
		if got := string(w.Replica(n, Request{})); got != tt.want {
			t.Errorf("%s: excluded for %q, want %q", tt.name, got, tt.want)
		}
	}
}

// Until the Raft log first confirms the master's dataset, as just after an upgrade, a serving master
// always appears newer than its replicas. That must not stop a planned failover, in which they catch
// up.
func TestPlannedFailoverBeforeTheFirstConfirmation(t *testing.T) {
	for guard, wantFit := range map[lineage.Guard]bool{"": true, lineage.GuardOff: true, lineage.GuardWaiting: false} {
		w := newTestJudge(addr2, addr3)
		for _, n := range w.Servers {
			n.Info = info.Server{Role: info.RoleSlave, MasterAddr: addr1, MasterLinkUp: true, ReplID: "aaaa", Offset: 900, Written: -1, Keys: 9}
			n.Up, n.InfoAt, n.InfoSentAt, n.LastValid, n.LastReply = true, baseTime, baseTime, baseTime, baseTime
		}
		w.Master.Info = info.Server{Role: info.RoleMaster, RunID: "run", ReplID: "aaaa", MasterOffset: 1000, Written: -1, Keys: 10, Guard: guard}
		if reason := w.replicaData(w.Server(addr2)); (reason == "") != wantFit {
			t.Errorf("guard %q: the replica is excluded as %q", guard, reason)
		}
	}
}

// A manually promoted replica shares the master's stream up to its promotion.
func TestSharedHistory(t *testing.T) {
	master := &info.Server{Role: info.RoleMaster, ReplID: "aaaa", MasterOffset: 5000}
	for _, c := range []struct {
		name  string
		info  info.Server
		has   int64
		known bool
	}{
		{"a replica", info.Server{Role: info.RoleSlave, Offset: 4000}, 4000, true},
		{"raised", info.Server{Role: info.RoleMaster, ReplID: "bbbb", ReplID2: "aaaa", SecondOffset: 4001}, 4000, true},
		{"unrelated history", info.Server{Role: info.RoleMaster, ReplID: "bbbb", ReplID2: "cccc", SecondOffset: 4001}, 4000, false},
	} {
		if has, known := sharedOffset(&c.info, master); known != c.known || known && has != c.has {
			t.Errorf("%s: %d, %v", c.name, has, known)
		}
	}
}

// In no-loss mode, every way of becoming or staying master rejects a server outside the in-sync set.
func TestVerdictsAgreeOnAckedWrites(t *testing.T) {
	for id, want := range map[string]Verdict{"aa": Eligible, "ff": LacksAckedWrites} {
		j := newTestJudge()
		j.Master = healthyReplica(addr1, func(n *monitor.Server) { n.Role, n.Info.Role, n.RunID = info.RoleMaster, info.RoleMaster, "m" })
		n := healthyReplica(addr2, nil)
		j.Servers = []*monitor.Server{j.Master, n}
		j.Agreed.Settings.NoLoss = true
		j.Agreed.Safety = &state.Safety{Term: 1, Kept: true, Set: []info.Copy{{Addr: addr1, ID: "aa"}, {Addr: addr2, ID: "aa2"}}}
		j.Master.Info.NoLoss.Copy, n.Info.NoLoss.Copy = id, id+"2"
		for role, got := range map[string]Verdict{"replica": j.Replica(n, Request{}), "incumbent": j.incumbent(),
			"restarted": j.Restarted(), "new term": j.NewTerm(), "slot owner": j.SlotOwner()} {
			if got != want {
				t.Errorf("copy %s, %s: %q, want %q", id, role, got, want)
			}
		}
		if got := j.Replica(n, Request{Wanted: state.Wanted{AcceptLoss: true}}); got != Eligible {
			t.Errorf("copy %s, accepting loss: %q", id, got)
		}
		if j.MasterChangedAt = baseTime.Add(time.Millisecond); j.MustReplaceMaster() {
			t.Errorf("copy %s: INFO from before the switch deposes the new master", id)
		}
	}
}

// With no-loss-prefer availability, a master that has lost its data starts a new term only if no in-sync
// member survives, and no replica is eligible.
func TestWaivedGuaranteePrefersReplicas(t *testing.T) {
	for _, c := range []struct {
		name                    string
		replica                 func(*monitor.Server)
		wantMaster, wantReplica Verdict
	}{
		{"a member survives", func(n *monitor.Server) { n.Info.NoLoss.Copy = "bb" }, LacksAckedWrites, Eligible},
		{"the replica has lost its data too", nil, LacksAckedWrites, Eligible},
		{"the replica is down", func(n *monitor.Server) { n.SDown.Down = true }, Eligible, Down},
	} {
		j := newTestJudge()
		j.Master = healthyReplica(addr1, func(n *monitor.Server) { n.Role, n.RunID = info.RoleMaster, "m" })
		n := healthyReplica(addr2, c.replica)
		j.Servers = []*monitor.Server{j.Master, n}
		j.Agreed.Settings.NoLoss, j.Agreed.Settings.PreferAvailability = true, true
		j.Agreed.Safety = &state.Safety{Term: 1, Kept: true, Set: []info.Copy{{Addr: addr1, ID: "aa"}, {Addr: addr2, ID: "bb"}}}
		if master, replica := j.NewTerm(), j.Replica(n, Request{}); master != c.wantMaster || replica != c.wantReplica {
			t.Errorf("%s: master %q, replica %q; want %q, %q", c.name, master, replica, c.wantMaster, c.wantReplica)
		}
	}
}
