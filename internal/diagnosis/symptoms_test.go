package diagnosis

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

func lastingHint(name string) []info.Signal {
	return []info.Signal{{Name: name, Class: info.SignalProbe, Persistent: true, Example: info.Example{Client: "10.0.7.7:1"}}}
}

// withSymptom returns a healthy replica set in which two proxies report a symptom.
func withSymptom(name string) *topology.Set {
	f := healthyFacts()
	for _, addr := range []string{"10.0.9.1:6380", "10.0.9.2:6380"} {
		f.Reports = append(f.Reports, topology.Report{Role: topology.RoleProxy, Addr: addr, Signals: lastingHint(name)})
	}
	return f
}

func TestEverySymptomIsShownOnce(t *testing.T) {
	for _, name := range symptomNames() {
		found := Diagnose(withSymptom(name))
		if len(found) != 1 || Caveat(found...) == "" || !strings.Contains(found[0].Cause, "10.0.7.7") || len(found[0].Evidence) != 2 || found[0].Command == "" {
			t.Errorf("%s: %+v", name, found)
		}
		anonymous := withSymptom(name)
		anonymous.Reports[0].Signals[0].Client = ""
		if cause := Diagnose(anonymous)[0].Cause; strings.Contains(cause, "at clients") || strings.Contains(cause, "  ") {
			t.Errorf("without a login: %s", cause)
		}
	}
}

func TestSlowRepliesAreAttributed(t *testing.T) {
	for want, writes := range map[string]info.Requests{
		"executes most requests quickly": {PerSecond: 50_000, P99: time.Millisecond},
		"the disk of the master":         {P99: time.Second, Mean: info.Terms{Disk: 2, Replica: 1}},
		"waiting for the replicas":       {P99: time.Second, Mean: info.Terms{Disk: 1, Replica: 2}},
		"the event loop":                 {P99: time.Second, Mean: info.Terms{Queue: 2, Execution: 2, Disk: 3}},
		"":                               {PerSecond: 50_000, P99: time.Second}, // load is no fault
	} {
		f := withSymptom(info.SignalSlowReplies)
		f.Master.Info.Traffic = info.Traffic{Measured: true, Writes: writes}
		if found := Diagnose(f); (len(found) == 0) != (want == "") || want != "" && !strings.Contains(found[0].Text, want) {
			t.Errorf("want %q: %+v", want, found)
		}
	}
}

func TestShortageOnlyExplains(t *testing.T) {
	for _, name := range []string{info.SignalCPUQuota, info.SignalCPUWait, info.SignalPaging} {
		f := healthyFacts()
		if f.Master.Info.Signals = lastingHint(name); len(Diagnose(f)) > 0 {
			t.Errorf("%s alone: %+v", name, Diagnose(f))
		}
		f.Reports, f.Master.Info.Traffic.Slow.Cause = withSymptom(info.SignalSlowReplies).Reports, info.CauseReplica
		short, _ := shortageOf(name)
		if found := Diagnose(f); len(found) != 1 || !strings.Contains(found[0].Cause, short.cause) || !strings.Contains(found[0].Command, short.command.line) {
			t.Errorf("%s: %+v", name, found)
		}
	}
}

func TestRepeatedFailoversNameTheLastCause(t *testing.T) {
	f := healthyFacts()
	f.Failovers, f.Last = 3, &topology.Attempt{Old: f.Replicas[0].Addr, EndedAt: f.At.Add(-time.Minute), Trouble: "disk_error"}
	f.Replicas[0].Info.Signals = []info.Signal{{Class: info.SignalWarning, AgeMs: 61_000, Example: info.Example{Text: "file too large"}}}
	if first := Diagnose(f)[0]; !strings.Contains(first.Text, "could not write") || !strings.Contains(strings.Join(first.Evidence, ""), "too large") {
		t.Errorf("%+v", first)
	}
}

func TestSlowCommandsNameTheFanOut(t *testing.T) {
	f := healthyFacts()
	f.Master.Info.Traffic.Slow.Cause, f.Master.Info.Signals = info.StallCommand+"set", lastingHint(info.SignalFanOut)
	f.Master.Info.Signals[0].Text = "many patterns"
	if found := Diagnose(f); len(found) != 1 || !strings.Contains(found[0].Text, "Many patterns.") {
		t.Errorf("%+v", found)
	}
}

func TestSlowTransactionsNameTheirCommands(t *testing.T) {
	f := healthyFacts()
	f.Replicas[0].Info.Stalls, f.Replicas[0].Busiest = sustainedBy(info.StallCommand+"exec"), &info.Busiest{}
	if err := json.Unmarshal([]byte(`{"commands": [{"name": "hset"}]}`), f.Replicas[0].Busiest); err != nil {
		t.Fatal(err)
	}
	if first := Diagnose(f)[0]; !strings.Contains(first.Text, "mostly run HSET") || !strings.Contains(first.Command, hostOf(f.Master.Addr)) {
		t.Errorf("%+v", first)
	}
}

func TestFileSystemFaultPrecedesItsFailedWrites(t *testing.T) {
	for _, text := range []string{info.NoInodes, info.DirectoryGone} {
		f := healthyFacts()
		f.Sentinels[1].Store = "full"
		f.Replicas[0].Info.Signals = []info.Signal{{Name: info.SignalNextStart, Class: info.SignalStart, Persistent: true, Example: info.Example{Text: text}}}
		if found := Diagnose(f); len(found) < 2 || !strings.Contains(found[0].Cause, text) {
			t.Errorf("%+v", found)
		}
	}
}
