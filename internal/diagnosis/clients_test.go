package diagnosis

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/proxymsg"
	"github.com/vedette-ha/vedette/internal/topology"
)

func TestFaultsOfAnApplicationsProxy(t *testing.T) {
	for clients, want := range []bool{false, true} {
		f := healthyFacts()
		f.GoneProxies = []topology.Proxy{{Addr: "10.0.0.9:6379", Local: true, Clients: clients}}
		if found := Diagnose(f); len(found) != 1 || found[0].Health != Healthy || found[0].AffectsClients != want {
			t.Errorf("%d clients: %+v", clients, found)
		}
	}
	for local, want := range map[bool]Health{true: Healthy, false: Degraded} {
		f := healthyFacts()
		f.Reports = []topology.Report{{Role: topology.RoleProxy, Addr: "10.0.0.9:6379", Local: local,
			Signals: []info.Signal{{Name: info.SignalMaxClients, Class: info.SignalRefusal, Persistent: true}}}}
		if found := Diagnose(f); len(found) != 1 || found[0].Health != want || local && !found[0].AffectsClients {
			t.Errorf("refusals, local %v: %+v", local, found)
		}
	}
	for local, want := range map[bool]Health{true: Healthy, false: Degraded} {
		f := healthyFacts()
		f.Reports = []topology.Report{{Role: topology.RoleProxy, Addr: "10.0.0.9:6379", Local: local,
			Signals: []info.Signal{{Name: info.SignalPacketLoss, Class: info.SignalWarning, Persistent: true}}}}
		if found := Diagnose(f); len(found) != 1 || found[0].Health != want || !found[0].AffectsClients || !strings.Contains(found[0].Cause, "lose packets") {
			t.Errorf("local %v: %+v", local, found)
		}
	}
}

func TestAdviceForSignals(t *testing.T) {
	for _, c := range []struct {
		name                 string
		class                info.SignalClass
		text, cause, command string
	}{
		{info.SignalNextStart, info.SignalStart, info.CorruptAOF + ": load a", "would not start", "BGREWRITEAOF"},
		{info.SignalNextStart, info.SignalStart, info.CorruptRDB + ": load a", "would not start", "BGSAVE"},
		{info.SignalClientKill, info.SignalRefusal, "", `CLIENT KILL from 10.0.0.9 (user "admin")`, "CLIENT LIST"},
		{info.SignalFailingCommand, info.SignalProbe, "the key has another type", "commands fail: the key has another type", "INFO errorstats"},
		{info.SignalFailingCommand, info.SignalRefusal, "the function does not exist", "commands fail", "INFO changes"},
		{info.SignalIdleTimeout, info.SignalRefusal, "timeout 1", "because of timeout 1", "timeout 300"},
		{info.SignalEviction, info.SignalProbe, "", "keeps evicting", "mb"},
		{info.SignalFailingCommand, info.SignalProbe, info.WatchConflict, "watched key", "INFO busiest"},
		{info.SignalFailingCommand, info.SignalProbe, info.TooFewAcks, "timeout expires", "INFO replication"},
		{info.SignalMissRate, info.SignalProbe, "", "miss since keys were evicted", "mb"},
		{"NOAUTH", info.SignalRefusal, "", "10.0.0.9", "ACL GETUSER default"},
	} {
		f := healthyFacts()
		s := info.Signal{Name: c.name, Class: c.class, Persistent: true, Example: info.Example{Text: c.text, User: "admin", Client: "10.0.0.9:1"}}
		f.Master.Info.Signals = []info.Signal{s}
		if s.Class = info.SignalProbe; c.name == "NOAUTH" { // the same client's HELLO
			f.Master.Info.Signals = append(f.Master.Info.Signals, s)
		}
		if found := Diagnose(f); len(found) != 1 || !strings.Contains(found[0].Cause, c.cause) || !strings.HasSuffix(found[0].Command, c.command) {
			t.Errorf("%s: %+v", c.name, found)
		}
	}
}

// vedette config set refuses a value that needs every replica.
func TestAdvisedMinReplicasLeavesASpare(t *testing.T) {
	f := healthyFacts()
	f.Master.Info.MinReplicas, f.Master.Info.GoodReplicas, f.Master.Trend.Lonely = 3, 2, 9
	if first := Diagnose(f)[0]; !strings.Contains(first.Advice, "min-replicas-to-write 1") {
		t.Errorf("%+v", first)
	}
}

func TestDriftAdviceDoesNotUndoAFix(t *testing.T) {
	f := healthyFacts()
	f.Master.Info.ReportsSignals, f.Config.Compared = true, true
	f.Config.Differences = []desired.Difference{{Item: desired.Item{Kind: desired.KindSetting, Name: "timeout"},
		Server: f.Replicas[0].Addr, Master: f.Master.Addr, MasterValue: "1", Harmful: true}}
	if found := Diagnose(f); len(found) != 1 || !found[0].Is(KindDrift) {
		t.Fatalf("%+v", found)
	}
	f.Master.Info.Signals = []info.Signal{{Name: info.SignalIdleTimeout, Class: info.SignalRefusal, Persistent: true}}
	if found := Diagnose(f); len(found) != 1 || !strings.Contains(found[0].Command, "config set timeout 300") {
		t.Errorf("%+v", found)
	}
}

func TestDeniedWritesAreReportedOnce(t *testing.T) {
	f := healthyFacts()
	f.Proxies = []topology.Proxy{{Addr: "10.0.0.9:6379", Master: f.Master.Addr, Local: true, Probe: topology.Probe{Result: proxymsg.ResultReadOnly}}}
	f.Master.Info.Signals = []info.Signal{{Name: "NOPERM", Class: info.SignalRefusal, Persistent: true, Example: info.Example{User: "default",
		Text: "NOPERM User default has no permissions to run the 'incr' command" + info.DeniedCategory + "@write"}}}
	if found := Diagnose(f); len(found) != 1 || !found[0].Is(KindWritesFail) || found[0].Health != Degraded || !strings.Contains(found[0].Evidence[1], "incr") {
		t.Errorf("%+v", found)
	}
}

func TestProxySignalsQualifyTheHeadline(t *testing.T) {
	const affected = ", but some clients are affected"
	for _, c := range []struct {
		name              string
		class             info.SignalClass
		local, persistent bool
		cause, caveat     string
	}{
		{"anything", info.SignalWarning, true, true, "keeps logging", affected},
		{"anything", info.SignalError, true, false, "has logged", ""},
		{info.SignalProtocol, info.SignalProbe, true, true, "keeps refusing", ""},
		{info.SignalNextStart, info.SignalStart, true, true, "would not start", ", but a proxy would not start again"},
		{info.SignalUnixSocket, info.SignalWarning, true, true, "Unix socket", affected},
		{info.SignalLocalPorts, info.SignalWarning, true, true, "cannot open connections", affected},
		{info.SignalUnexpectedTLS, info.SignalProbe, false, true, "plaintext port", affected},
		{info.SignalStarved, info.SignalProbe, false, true, "starved of CPU", affected},
	} {
		f := healthyFacts()
		f.Reports = []topology.Report{{Role: topology.RoleProxy, Addr: "10.0.0.9:6379", Local: c.local,
			Signals: []info.Signal{{Name: c.name, Class: c.class, Persistent: c.persistent}}}}
		if found := Diagnose(f); len(found) != 1 || found[0].Health != Healthy || Caveat(found...) != c.caveat || !strings.Contains(found[0].Cause, c.cause) {
			t.Errorf("%+v: %+v", c, found)
		}
	}
}

func TestStalledHandshakesPointToTheNetwork(t *testing.T) {
	for client, sameHost := range map[string]bool{"10.0.0.9:1": true, "10.0.0.8:1": false} {
		f := healthyFacts()
		f.GoneProxies = []topology.Proxy{{Addr: "10.0.0.9:6379", Local: true, Clients: 1}}
		f.Master.Info.Signals = []info.Signal{{Name: info.SignalHandshake, Class: info.SignalProbe, Persistent: true,
			Example: info.Example{Client: client, Text: "the client disconnected"}}}
		if found := Diagnose(f); len(found) != 2 || strings.Contains(found[0].Advice, "MTU") != sameHost || strings.Contains(found[1].Advice, "--renew") {
			t.Errorf("%s: %+v", client, found)
		}
	}
}

func TestInstallationIsNotCitedAsAChange(t *testing.T) {
	f := healthyFacts()
	f.Master.Info.Signals = lastingHint(info.SignalMissRate)
	f.Changes = []topology.Change{{At: f.At.Add(-time.Minute), Kind: topology.ChangeSetting, Text: `sentinel option no-loss set to "yes"`}}
	if found := Diagnose(f); len(found) != 1 || found[0].Change != nil {
		t.Errorf("%+v", found)
	}
}
