package diagnosis

import (
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

func TestSignalsBecomeFindings(t *testing.T) {
	const denied = "NOPERM User default has no permissions to run the 'set' command" + info.DeniedCategory + "@write"
	for _, c := range []struct {
		name    string
		class   info.SignalClass
		text    string
		kind    Kind
		health  Health
		command string
	}{
		{"NOPERM", info.SignalRefusal, denied, KindRefusals, Degraded, "vedette user set default +@write --master m"},
		{"WRONGPASS", info.SignalRefusal, info.LoginDisabled, KindAuthFailures, Degraded, "vedette user set default on"},
		{info.SignalMaxClients, info.SignalRefusal, "", KindConnectionsRejected, Degraded, "vedette config set maxclients"},
		{info.SignalClientMemory, info.SignalProbe, "", KindHeavyClient, Healthy, "CLIENT LIST"},
		{info.SignalClientWrite, info.SignalProbe, "", KindHeavyClient, Healthy, "INFO memory"},
		{info.SignalClientData, info.SignalProbe, "", KindHeavyClient, Healthy, "--memkeys"},
		{info.SignalClientScripts, info.SignalProbe, "", KindHeavyClient, Healthy, "INFO memory"},
		{info.SignalClientConnections, info.SignalRefusal, "", KindHeavyClient, Degraded, "CLIENT LIST"},
		{"NOAUTH", info.SignalProbe, "", KindAuthFailures, Healthy, "ACL GETUSER default"},
		{"UNFORESEEN", info.SignalRefusal, "", KindRefusals, Degraded, "ssh 10.0.0.1 'sudo journalctl"},
		{"Accepting", "from-the-future", "too many open files", KindSignal, Degraded, "journalctl"},
		{info.SignalNextStart, info.SignalStart, info.StaleMasterAuth, KindNextStart, Degraded, "CONFIG REWRITE"},
		{info.SignalNextStart, info.SignalStart, "host.pem is truncated", KindNextStart, Degraded, "journalctl"},
	} {
		f := healthyFacts()
		s := info.Signal{Name: c.name, Class: c.class, Count: 90, Example: info.Example{Text: c.text, User: "default", Client: "10.0.0.2:1234"}}
		f.Master.Info.ReportsSignals, f.Master.Info.Signals = true, []info.Signal{s}
		if found := Diagnose(f); len(found) > 0 {
			t.Errorf("%s is not persistent, but: %+v", c.name, found)
		}
		f.Master.Info.Signals[0].Persistent = true
		found := Diagnose(f)
		if len(found) != 1 || !found[0].Is(c.kind) || found[0].Health != c.health || !strings.Contains(found[0].Remedy+found[0].Command, c.command) || len(found[0].Evidence) != 1 {
			t.Errorf("%s: %+v", c.name, found)
		}
	}
}

func TestRestartLoopNamesItsCause(t *testing.T) {
	f := healthyFacts()
	markDown(&f.Replicas[1], "refused")
	exit := &topology.Exit{Cause: topology.ExitMemory, Reason: "it ran out of memory", Failures: 7, Starting: true}
	f.Reports = []topology.Report{{Role: topology.RoleServer, Addr: f.Replicas[1].Addr, Exit: exit}}
	if first := Diagnose(f)[0]; !first.Is(KindExited) || !strings.Contains(first.Cause, "fails at each start: it ran out of memory") || strings.Contains(first.Advice, "Start it") {
		t.Errorf("%+v", first)
	}
}

func TestToolWithoutTLS(t *testing.T) {
	found := DiagnoseNoView([]topology.Sentinel{{Addr: "10.0.0.1:26379", Answer: "its port requires TLS, but the connection was made without TLS"}}, "", nil)
	if !strings.Contains(found[0].Advice, "--profile") {
		t.Errorf("%+v", found)
	}
}

func TestOneSignalDoesNotHideAnother(t *testing.T) {
	f := healthyFacts()
	for _, name := range []string{"WRONGPASS", "MISCONF"} {
		f.Master.Info.Signals = append(f.Master.Info.Signals, info.Signal{Name: name, Class: info.SignalRefusal, Persistent: true})
	}
	if found := Diagnose(f); len(found) != 2 {
		t.Errorf("%+v", found)
	}
}

func TestBrokenBackupStoreIsOneFinding(t *testing.T) {
	f := healthyFacts()
	f.Reports = []topology.Report{{Role: topology.RoleBackup, Addr: "/backups", Signals: []info.Signal{
		{Name: "Cannot take a backup", Class: info.SignalError, Persistent: true}, {Name: "Cannot renew the lease", Class: info.SignalError}}}}
	if found := Diagnose(f); len(found) != 1 || found[0].Health != Degraded || len(found[0].Evidence) != 2 {
		t.Errorf("%+v", found)
	}
}

// vedette config set refuses a maxclients that leaves no room beside the current connections.
func TestAdvisedMaxClientsExceedsTheConnections(t *testing.T) {
	f := healthyFacts()
	f.Master.Info.Clients, f.Master.Info.ClientsMax = 400, 3
	if advice := Diagnose(f)[0].Advice; !strings.Contains(advice, "maxclients 800") {
		t.Error(advice)
	}
}

func TestHintDoesNotHideTheSameSignalOfAnotherProcess(t *testing.T) {
	once := []info.Signal{{Name: "Accepting", Class: info.SignalError}}
	lasting := []info.Signal{{Name: "Accepting", Class: info.SignalError, Persistent: true}}
	for _, hint := range []topology.Report{
		{Role: topology.RoleProxy, Addr: "10.0.9.1:6380", Signals: once},
		{Role: topology.RoleProxy, Addr: "10.0.9.1:6380", Signals: lasting, Local: true},
	} {
		f := healthyFacts()
		f.Reports = []topology.Report{hint, {Role: topology.RoleProxy, Addr: "10.0.9.2:6380", Signals: lasting}}
		if first := Diagnose(f)[0]; first.Health != Degraded || first.About != "10.0.9.2:6380" {
			t.Errorf("after %+v: %s", hint, first.Text)
		}
	}
}
