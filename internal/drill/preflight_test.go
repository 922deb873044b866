package drill

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/admin"
)

// Each problem in the deployment either blocks the drill or produces a warning.
func TestPreflight(t *testing.T) {
	pause := func(p *admin.Snapshot, _ *Facts, _ *Capabilities) {
		p.Masters[0].Paused, p.Masters[0].Replaceable, p.Masters[0].Verdict = true, false, "PAUSED 3 usable Sentinels."
	}
	for _, tt := range []struct {
		name, scenario string
		change         func(*admin.Snapshot, *Facts, *Capabilities)
		grade          Grade
		text           string
	}{
		{"healthy", "switchover", func(*admin.Snapshot, *Facts, *Capabilities) {}, Good, "2 replicas could take over"},
		{"sentinels that disagree", "switchover", func(p *admin.Snapshot, _ *Facts, _ *Capabilities) {
			p.Sentinels[2].Masters["m"] = admin.MasterView{Addr: "10.0.0.3:6379"}
		}, Halt, "do not agree"},
		{"unresponsive sentinel", "switchover", func(p *admin.Snapshot, _ *Facts, _ *Capabilities) { p.Sentinels[2].Answered = false }, Warning, "is not responding"},
		{"too few sentinels to stop one", "kill-sentinel", func(p *admin.Snapshot, _ *Facts, _ *Capabilities) { p.Sentinels[2].Answered = false }, Halt, "With only 2 sentinels"},
		{"no quorum", "switchover", func(p *admin.Snapshot, _ *Facts, _ *Capabilities) { p.Masters[0].Replaceable = false }, Halt, "Failover is not possible"},
		{"a pause", "kill-master", pause, Halt, "paused"},
		{"a pause that does not matter", "switchover", pause, Warning, "paused"},
		{"failover in progress", "switchover", func(p *admin.Snapshot, _ *Facts, _ *Capabilities) { p.Masters[0].Failover = "wait_promotion" }, Halt, "is running"},
		{"no eligible replica", "switchover", func(p *admin.Snapshot, _ *Facts, _ *Capabilities) {
			p.Masters[0].Replicas[0].Unfit, p.Masters[0].Replicas[1].LinkUp = "its replica-priority is 0", false
		}, Halt, "No replica could take over"},
		{"a probe that may not write", "switchover", func(_ *admin.Snapshot, f *Facts, _ *Capabilities) { f.WriteErr = errors.New("NOPERM") }, Halt, "cannot write"},
		{"a command that is refused", "freeze-master", func(_ *admin.Snapshot, f *Facts, _ *Capabilities) { f.Refused = []string{"CLIENT PAUSE"} }, Halt, "refuses CLIENT PAUSE"},
		{"no restart method", "kill-master", func(_ *admin.Snapshot, _ *Facts, m *Capabilities) { m.Restarts = false }, Warning, "No restart method is configured"},
		{"drill on the master's host", "partition-master", func(_ *admin.Snapshot, f *Facts, m *Capabilities) {
			f.OnMasterHost, m.FaultText, m.HealText = true, "is hit", "is healed"
		}, Halt, "running on the host of master"},
		{"unreachable registered proxy", "switchover", func(_ *admin.Snapshot, f *Facts, _ *Capabilities) {
			f.Proxy = ProxyChoice{Addr: "p:1", Err: errors.New("refused")}
		}, Warning, "p:1 cannot be used"},
		{"no-loss mode over Redis without a proxy", "switchover", func(_ *admin.Snapshot, f *Facts, _ *Capabilities) { f.OverRedis = true }, Warning, "cannot verify no-loss mode"},
		{"no fault hook", "partition-master", func(*admin.Snapshot, *Facts, *Capabilities) {}, Halt, "needs external commands"},
		{"no other shard", "move-slots", func(*admin.Snapshot, *Facts, *Capabilities) {}, Halt, "is not in a cluster"},
		{"another shard", "move-slots", func(_ *admin.Snapshot, _ *Facts, m *Capabilities) { m.Neighbor = "10.0.1.1:6379" }, Good, "could take over"},
		{"a master that may come back without data", "kill-master", func(_ *admin.Snapshot, _ *Facts, m *Capabilities) { m.FaultText, m.HealText = "is hit", "is healed" }, Warning, "no append-only file"},
	} {
		caps := Capabilities{Restarts: true, RestartTimeout: time.Minute}
		w := newSimDeployment(caps)
		p, f := w.snapshot(), Facts{Clients: []Peer{{"web", 40}, {"jobs", 2}}}
		tt.change(p, &f, &caps)
		s, _ := ScenarioByName(tt.scenario)
		plan := Preflight(s, "m", p, f, caps)
		found := slices.ContainsFunc(plan.Checks, func(c Check) bool { return c.Grade == tt.grade && strings.Contains(c.Text, tt.text) })
		if !found || plan.Ready() != (tt.grade != Halt) {
			t.Errorf("%s: %+v", tt.name, plan.Checks)
		}
		if plan.Ready() && (len(plan.Will) == 0 || len(plan.Cost) == 0) {
			t.Errorf("%s: plan lacks actions or impact: %+v", tt.name, plan)
		}
	}
	if plan := Preflight(Scenarios()[0], "x", newSimDeployment(Capabilities{}).snapshot(), Facts{}, Capabilities{}); plan.Ready() {
		t.Error("preflight passed for an unknown master")
	}
}

// The plan shown for confirmation names the target node and the affected clients.
func TestPlanDescribesImpact(t *testing.T) {
	caps := Capabilities{Restarts: true, RestartTimeout: time.Minute}
	s, _ := ScenarioByName("kill-master")
	plan := Preflight(s, "m", newSimDeployment(caps).snapshot(), Facts{Clients: []Peer{{"web", 40}, {"jobs", 2}}}, caps)
	text := strings.Join(slices.Concat(plan.Will, plan.Cost), "\n")
	for _, want := range []string{"The master 10.0.0.1:6379 is shut down.", "42 connections are disconnected", "web: 40", "Writes are unavailable for up to 1 s"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}

// The preflight warns that replicas may sync from a master that restarted with stale data, unless every
// replica has the replica guard, which refuses such a sync.
func TestStaleSyncWarning(t *testing.T) {
	caps := Capabilities{FaultText: "is hit", HealText: "is healed"}
	s, _ := ScenarioByName("kill-master")
	p := newSimDeployment(caps).snapshot()
	for i, want := range []bool{true, false} {
		p.Masters[0].Replicas[i].Guard = "on"
		checks := Preflight(s, "m", p, Facts{}, caps).Checks
		if slices.ContainsFunc(checks, func(c Check) bool { return c.Grade == Warning }) != want {
			t.Errorf("%d guarded replicas: %+v", i+1, checks)
		}
	}
}
