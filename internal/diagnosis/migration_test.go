package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/topology"
)

func closedTarget() *topology.Set {
	f := healthyFacts()
	f.Master.Info.Importing = true
	f.Proxies = []topology.Proxy{probing(f, "10.0.0.1:6380", "refused", "READONLY A migration has closed this server to writes")}
	return f
}

func TestMigrationIsAFaultOnlyWithoutAWritableSide(t *testing.T) {
	commands := map[cutover.Phase]string{cutover.Fencing: "cutover", cutover.Opening: "cutover", cutover.Closing: "cutover", cutover.Reopening: "rollback"}
	for phase := cutover.Starting; phase != ""; phase = phase.Rule().Next {
		for driver, edit := range map[string]func(*cutover.Status){
			"working":  func(*cutover.Status) {},
			"exited":   func(s *cutover.Status) { s.Driver = "" },
			"vanished": func(s *cutover.Status) { s.Beat = s.Beat.Add(-time.Minute) },
			"overdue":  func(s *cutover.Status) { s.Due = s.Beat.Add(-time.Second) },
		} {
			f := closedTarget()
			f.Migration = &cutover.Status{Phase: phase, Driver: "d", Beat: f.At, SourceOptions: "--source-tls"}
			edit(f.Migration)
			found := Diagnose(f)
			verdict := WriteVerdict(f, found)
			ok := len(found) == 0 && verdict.Health == Healthy
			if command := commands[phase]; command != "" && driver != "working" {
				ok = len(found) == 1 && found[0].Health == Down && verdict.Health == Down && strings.HasPrefix(found[0].Command, "vedette migrate "+command+" --source-tls")
			}
			if !ok {
				t.Errorf("%s, driver %s: %+v, %+v", phase, driver, verdict, found)
			}
		}
	}
	if found := Diagnose(closedTarget()); len(found) != 1 || !strings.Contains(found[0].Advice, "migrate abort") {
		t.Errorf("without a record: %+v", found)
	}
}
