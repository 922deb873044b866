package drill

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// Each fault of the deployment keeps the drill from beginning, or is named.
func TestPreflight(t *testing.T) {
	pause := func(p *admin.Snapshot, _ *Facts, _ *Means) {
		p.Masters[0].Paused, p.Masters[0].Replaceable, p.Masters[0].Verdict = true, false, "PAUSED 3 usable Sentinels."
	}
	for _, tt := range []struct {
		name, scenario string
		change         func(*admin.Snapshot, *Facts, *Means)
		grade          Grade
		text           string
	}{
		{"all well", "switchover", func(*admin.Snapshot, *Facts, *Means) {}, Good, "2 replicas could take over"},
		{"sentinels that disagree", "switchover", func(p *admin.Snapshot, _ *Facts, _ *Means) {
			p.Sentinels[2].Masters["m"] = admin.MasterView{Addr: "10.0.0.3:6379"}
		}, Halt, "do not agree"},
		{"a sentinel that is away", "switchover", func(p *admin.Snapshot, _ *Facts, _ *Means) { p.Sentinels[2].Answered = false }, Mind, "does not answer"},
		{"too few sentinels to end one", "kill-sentinel", func(p *admin.Snapshot, _ *Facts, _ *Means) { p.Sentinels[2].Answered = false }, Halt, "Without one of 2"},
		{"no quorum", "switchover", func(p *admin.Snapshot, _ *Facts, _ *Means) { p.Masters[0].Replaceable = false }, Halt, "Nobody would replace"},
		{"a pause", "kill-master", pause, Halt, "paused"},
		{"a pause that does not matter", "switchover", pause, Mind, "paused"},
		{"a failover that runs", "switchover", func(p *admin.Snapshot, _ *Facts, _ *Means) { p.Masters[0].Failover = "wait_promotion" }, Halt, "is running"},
		{"no fit replica", "switchover", func(p *admin.Snapshot, _ *Facts, _ *Means) {
			p.Masters[0].Replicas[0].Unfit, p.Masters[0].Replicas[1].LinkUp = "its replica-priority is 0", false
		}, Halt, "No replica could take over"},
		{"a probe that may not write", "switchover", func(_ *admin.Snapshot, f *Facts, _ *Means) { f.WriteErr = errors.New("NOPERM") }, Halt, "cannot write"},
		{"a command that is refused", "freeze-master", func(_ *admin.Snapshot, f *Facts, _ *Means) { f.Refused = []string{"CLIENT PAUSE"} }, Halt, "refuses CLIENT PAUSE"},
		{"nothing that starts it again", "kill-master", func(_ *admin.Snapshot, _ *Facts, m *Means) { m.Restarts = false }, Mind, "Nothing is known that starts"},
		{"cut off with the master", "partition-master", func(_ *admin.Snapshot, f *Facts, m *Means) { f.Beside, m.Break, m.Mend = true, "is hit", "is mended" }, Halt, "runs on the machine of the master"},
		{"nothing that cuts the network", "partition-master", func(*admin.Snapshot, *Facts, *Means) {}, Halt, "Nothing is known that could do this"},
		{"no other shard", "move-slots", func(*admin.Snapshot, *Facts, *Means) {}, Halt, "is in no cluster"},
		{"another shard", "move-slots", func(_ *admin.Snapshot, _ *Facts, m *Means) { m.Neighbour = "10.0.1.1:6379" }, Good, "could take over"},
		{"a master that may come back without data", "kill-master", func(_ *admin.Snapshot, _ *Facts, m *Means) { m.Break, m.Mend = "is hit", "is mended" }, Mind, "no append-only file"},
	} {
		means := Means{Restarts: true, Return: time.Minute}
		w := newWorld(means)
		p, f := w.look(), Facts{Clients: []Peer{{"web", 40}, {"jobs", 2}}}
		tt.change(p, &f, &means)
		s, _ := Named(tt.scenario)
		plan := Preflight(s, "m", p, f, means)
		found := slices.ContainsFunc(plan.Checks, func(c Check) bool { return c.Grade == tt.grade && strings.Contains(c.Text, tt.text) })
		if !found || plan.Ready() != (tt.grade != Halt) {
			t.Errorf("%s: %+v", tt.name, plan.Checks)
		}
		if plan.Ready() && (len(plan.Will) == 0 || len(plan.Cost) == 0) {
			t.Errorf("%s: nobody is told what will happen: %+v", tt.name, plan)
		}
	}
	if plan := Preflight(Scenarios()[0], "x", newWorld(Means{}).look(), Facts{}, Means{}); plan.Ready() {
		t.Error("an unknown master")
	}
}

// Whoever confirms reads what is hit, and who is cut off.
func TestWhatIsAnnounced(t *testing.T) {
	means := Means{Restarts: true, Return: time.Minute}
	s, _ := Named("kill-master")
	plan := Preflight(s, "m", newWorld(means).look(), Facts{Clients: []Peer{{"web", 40}, {"jobs", 2}}}, means)
	text := strings.Join(slices.Concat(plan.Will, plan.Cost), "\n")
	for _, want := range []string{"The master 10.0.0.1:6379 is shut down.", "42 connections are cut off", "web: 40", "Nobody can write for about 1 s"} {
		if !strings.Contains(text, want) {
			t.Errorf("no %q in\n%s", want, text)
		}
	}
}
