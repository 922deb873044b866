package diagnosis

import (
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/info"
	signalrecorder "github.com/vedette-ha/vedette/internal/signals"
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

// warningsAbout returns the signals of a process that keeps logging one warning about addr.
func warningsAbout(addr, field, cause string) []info.Signal {
	log := signalrecorder.NewLogger(zerolog.MultiLevelWriter(io.Discard))
	log.Warn().Str(field, addr).Str("cause", strings.ReplaceAll(cause, "ADDR", addr)).Msg("Cannot use another process")
	list := signalrecorder.Of(&log).Recent()
	list[0].Persistent = true
	return list
}

func TestWarningAboutALostProcessIsNoFinding(t *testing.T) {
	const replica, sentinel = "10.0.0.3:6379", "10.0.0.3:26379"
	stopReplica := func(fault string) func(*topology.Set) {
		return func(f *topology.Set) { markDown(&f.Replicas[1], fault) }
	}
	stopSentinel := func(refused bool) func(*topology.Set) {
		return func(f *topology.Set) { markSentinelDown(&f.Sentinels[2], refused) }
	}
	cases := map[string]struct {
		edit func(*topology.Set)
		lost []string
	}{
		"no fault":           {func(*topology.Set) {}, nil},
		"a stopped replica":  {stopReplica("refused"), []string{replica}},
		"a silent replica":   {stopReplica("silent"), []string{replica}},
		"a stopped sentinel": {stopSentinel(true), []string{sentinel}},
		"a silent sentinel":  {stopSentinel(false), []string{sentinel}},
		"a lost host":        {func(f *topology.Set) { stopReplica("silent")(f); stopSentinel(false)(f) }, []string{replica, sentinel}},
		"a broken link":      {func(f *topology.Set) { f.Replicas[1].LinkUp, f.Replicas[1].LinkDown = false, time.Minute }, nil},
	}
	reporters := []topology.Report{
		{Role: topology.RoleSentinel, Addr: "10.0.0.1:26379"},
		{Role: topology.RoleProxy, Addr: "10.0.9.1:6380", Local: true},
		{Role: topology.RoleBackup, Addr: "/backups"},
	}
	warnings := []struct {
		field, cause string
		isNews       bool
	}{
		{"sentinel", "timed out waiting for a response", false},
		{"sentinel", "it closed the connection", false},
		{"server", "connection refused", false},
		{"addr", "dial tcp ADDR: connect: no route to host", false},
		{"addr", "read tcp 10.0.9.1:40000->ADDR: i/o timeout", false},
		{"addr", "dial tcp ADDR: socket: too many open files", true},
		{"server", "its certificate has expired", true},
	}
	for name, fault := range cases {
		for _, r := range reporters {
			for _, w := range warnings {
				for _, addr := range []string{replica, sentinel, "10.0.0.2:6379", "1" + replica, replica + "0"} {
					f := healthyFacts()
					fault.edit(f)
					r.Signals = warningsAbout(addr, w.field, w.cause)
					f.Reports = []topology.Report{r}
					found := Diagnose(f)
					reported := slices.ContainsFunc(found, func(g Finding) bool { return g.Is(KindSignal) })
					want := w.isNews || !slices.Contains(fault.lost, addr)
					if reported != want || (fault.lost != nil && found[0].Health != Degraded) {
						t.Errorf("%s, and the %s logs %q: reported is %t, and the set is %s", name, r.Role, r.Signals[0].Text, reported, found[0].Health)
					}
				}
			}
		}
	}
}
