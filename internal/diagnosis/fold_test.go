package diagnosis

import (
	"iter"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

// faultPairs yields replica sets with two faults. Each fault meets a tenth of the others.
func faultPairs() iter.Seq2[string, *topology.Set] {
	cases := slices.Concat(sentinelFaults(), masterFaults(), replicaFaults(), serviceFaults(), pathFaults())
	return func(yield func(string, *topology.Set) bool) {
		for i, a := range cases {
			for j := i % 10; j < len(cases); j += 10 {
				f := healthyFacts()
				if a.edit(f); len(f.Replicas) == 2 && len(f.Sentinels) == 3 {
					cases[j].edit(f)
				}
				if !yield(a.name+", and "+cases[j].name, f) {
					return
				}
			}
		}
	}
}

func TestFoldingLosesNothing(t *testing.T) {
	for name, f := range faultPairs() {
		found := Diagnose(f)
		cards := Fold(found)
		var want, got []string
		for _, finding := range found {
			want = append(want, finding.Line())
		}
		for _, c := range cards {
			for _, finding := range append(c.Effects, c.Finding) {
				got = append(got, finding.Line())
			}
		}
		slices.Sort(want)
		if slices.Sort(got); !slices.Equal(got, want) || len(found) > 0 && cards[0].Health != found[0].Health {
			t.Fatalf("%s:\n%q\n%q", name, got, want)
		}
	}
}

func applied() *topology.Set {
	f := healthyFacts()
	f.Copies = &topology.Copies{State: "safe", Need: 2, Have: 3}
	f.Config.Roster = desired.Roster{Version: "0.10.0", Processes: []desired.Process{
		{Role: "server", Addr: "10.0.0.2:6379", Unit: "vedette-server-m"},
		{Role: "proxy", Addr: "app1:6380", Unit: "vedette-proxy-m"}, {Role: "backup", Addr: "vault:0", Unit: "vedette-backup-m"}}}
	// No fault below can come from this change.
	f.Changes = []topology.Change{{At: f.At.Add(-time.Minute), Kind: topology.ChangeSetting, Text: `maxmemory-samples changed from "5" to "6"`,
		Addrs: []string{"10.0.0.1:6379", "10.0.0.2:6379", "10.0.0.3:6379"}}}
	return f
}

func TestCommonFaultIsOneCard(t *testing.T) {
	killHost := func(f *topology.Set, i int) {
		markDown(f.Servers()[i], "silent")
		markSentinelDown(&f.Sentinels[i], false)
		f.Servers()[i].Copy, f.Copies.State = topology.CopyUnavailable, "degraded"
	}
	for _, c := range []struct {
		cause, command string
		edit           func(*topology.Set)
	}{
		{"DNS lookups", "getent hosts", func(f *topology.Set) {
			for _, s := range f.Servers() {
				s.Service.Failure, s.Asked, s.Refusal = &topology.CheckFailure{Stage: topology.StageResolve, Text: "timed out"}, true, "it does not resolve"
				f.PortFaults = append(f.PortFaults, topology.PortFault{Addr: hostOf(s.Addr) + ":6380", Text: "timed out"})
			}
			f.Reports = []topology.Report{{Role: "proxy", Addr: "10.0.0.8:6380", Local: true, Signals: lastingHint(info.SignalSlowConnect)}}
		}},
		{"The host 10.0.0.3", "ping -c 3 -- 10.0.0.3", func(f *topology.Set) { killHost(f, 2) }},
		{"The host 10.0.0.3", "ping -c 3 -- 10.0.0.3", func(f *topology.Set) { killHost(f, 2); f.Copies.State = "blocked" }},
		{"sentinel 10.0.0.2:26379 is not running", "ssh 10.0.0.2 'sudo systemctl start vedette-sentinel'", func(f *topology.Set) { markSentinelDown(&f.Sentinels[1], true) }},
		{"replica 10.0.0.2:6379 is not running", "start vedette-server-m || sudo journalctl", func(f *topology.Set) {
			markDown(&f.Replicas[0], "refused")
			markSentinelDown(&f.Sentinels[1], true)
		}},
		{"address already in use", "journalctl", func(f *topology.Set) {
			markDown(&f.Replicas[0], "silent")
			f.Reports = []topology.Report{{Role: "server", Addr: "10.0.0.2:6379", Exit: &topology.Exit{Cause: topology.ExitError, Reason: "address already in use", Failures: 5}}}
		}},
		{"out of memory", "journalctl", func(f *topology.Set) {
			f.Master.Info.Signals = []info.Signal{{Name: info.SignalLastExit, Class: info.SignalError, Example: info.Example{Text: "it ran out of memory"}}}
			f.Failovers, f.Replicas[0].LinkUp, f.Replicas[0].LinkDown, f.Replicas[1].Trend.Restarts = 4, false, time.Second, 4
		}},
		{"disk of the sentinel 10.0.0.2:26379 is full", "df -h", func(f *topology.Set) {
			f.Sentinels[1].Store, f.Replicas[0].Info.SaveFailed, f.Replicas[0].Info.FileFaults = "full", "append-only file", "lineage=failed"
		}},
		{"certificate that expires", "", func(f *topology.Set) {
			for i, s := range f.Servers() {
				s.Info.CertificateExpires, f.Sentinels[i].Expires = f.At.Add(time.Hour), f.At.Add(time.Hour)
			}
		}},
		{"The proxy on app1 is not running.", "ssh app1 'sudo systemctl start vedette-proxy-m'", func(f *topology.Set) {
			f.AbsentProxies = []topology.Proxy{{Addr: "10.0.0.8:6380", Name: "app1:6380", Stopped: true}}
		}},
		{"or its host is down", "ping -c 3 -- app1 && ", func(f *topology.Set) {
			f.AbsentProxies = []topology.Proxy{{Addr: "10.0.0.8:6380", Name: "app1:6380", Clients: 3}}
			f.GoneProxies = f.AbsentProxies
		}},
		{"the password is wrong", "ACL LOG", func(f *topology.Set) {
			for name, text := range map[string]string{"NOAUTH": "NOAUTH", "WRONGPASS": info.LoginWrongPassword} {
				f.Master.Info.Signals = append(f.Master.Info.Signals, info.Signal{Name: name, Class: info.SignalRefusal, Count: 99, Persistent: true, Example: info.Example{Text: text}})
			}
		}},
		{"on vault has stopped reporting", "ping -c 3 -- vault && ", func(f *topology.Set) {
			f.Backups = &topology.Backups{Name: "m", Records: []topology.BackupRecord{{LastReported: f.At.Add(-time.Minute),
				BackupReport: topology.BackupReport{ID: "1", Taken: f.At.Add(-time.Hour), EveryMs: 86400000}}}}
		}},
		{"too many open files", "journalctl", func(f *topology.Set) {
			for _, name := range []string{"accept", "open"} {
				f.Master.Info.Signals = append(f.Master.Info.Signals, info.Signal{Name: name, Class: info.SignalWarning, Persistent: true, Example: info.Example{Text: name + ": too many open files"}})
			}
		}},
		{"not start after a reboot", "enable vedette-server-m", func(f *topology.Set) { f.Replicas[0].Info.Signals = lastingHint(info.SignalNotEnabled) }},
		{"Vedette 0.9.0 runs on 10.0.0.3, instead of 0.10.0", "", func(f *topology.Set) {
			f.Master.Info.Version, f.Replicas[1].Info.Version = "Vedette 0.10.0", "Vedette 0.9.0"
		}},
		{"Vedette 0.11.0+20270104.c88f5b14 runs on 10.0.0.3, instead of 0.10.0+20270101.8997e38a", "", func(f *topology.Set) { // a rollback to a package
			f.Master.Info.Version, f.Replicas[1].Info.Version = "Vedette 0.10.0+20270101.8997e38a", "Vedette 0.11.0+20270104.c88f5b14"
		}},
	} {
		f := applied()
		c.edit(f)
		cards := Fold(Diagnose(f))
		if len(cards) != 1 || cards[0].Health == Healthy || !strings.Contains(Headline(cards), c.cause) || !strings.Contains(cards[0].Command, c.command) || cards[0].Change != nil {
			t.Errorf("%s: %d cards", c.cause, len(cards))
			for _, card := range cards {
				t.Log(card.Kind, card.Text, card.Command, card.Change)
			}
		}
	}
}

func TestUnrelatedFaultsStayApart(t *testing.T) {
	f := applied()
	markSentinelDown(&f.Sentinels[1], true)
	f.Replicas[1].Info.SaveFailed, f.Held.Code = "append-only file", topology.Paused
	f.Master.Info.MemoryMax, f.Master.Info.MemoryCounted, f.Changes[0].Text = mb, mb, "maxmemory changed"
	cards := Fold(Diagnose(f))
	for _, c := range cards {
		if len(c.Effects) > 0 || (c.Change != nil) != c.Is(KindMemoryFull) {
			t.Errorf("%s has %d effects, and cites %v", c.Kind, len(c.Effects), c.Change)
		}
	}
	if len(cards) != 4 {
		t.Errorf("%d cards", len(cards))
	}
}

func TestOnlyRetriedLoginsOfKnownHostsDegrade(t *testing.T) {
	for _, c := range []struct {
		client string
		count  int64
		want   Health
	}{{"10.9.9.9:1", 6, Healthy}, {"10.9.9.9:1", 600, Healthy}, {"10.0.0.2:1", 6, Healthy}, {"10.0.0.2:1", 600, Degraded}} {
		f := healthyFacts()
		f.Master.Info.Signals = []info.Signal{{Name: "WRONGPASS", Class: info.SignalRefusal, Count: c.count, Persistent: true, Example: info.Example{Client: c.client}}}
		private := Diagnose(f)[0]
		if f.RemoveClientData(); private.Health != c.want || private.AffectsClients || Diagnose(f)[0].Health != c.want {
			t.Errorf("%+v: %s", c, private.Health)
		}
	}
}

func TestWaitsDuringRecoveryAreNoAlarm(t *testing.T) {
	for ago, want := range map[time.Duration]int{5 * time.Second: 0, time.Minute: 1} {
		f := withSymptom(info.SignalSlowReplies)
		f.Changes = []topology.Change{{At: f.At.Add(-ago), Kind: topology.ChangeRestart}}
		if found := Diagnose(f); len(found) != want {
			t.Errorf("%v after a restart: %d findings", ago, len(found))
		}
	}
}

func TestFindingExplainsOnlyWhatItCanCause(t *testing.T) {
	of := func(kind Kind, about, cause string, p process) Finding {
		return Finding{Kind: string(kind), fault: kind, Health: max(Degraded, kind.info().health), About: about, Cause: cause, process: p}
	}
	proxy, standby := process{role: topology.RoleProxy}, process{role: topology.RoleServer, server: &topology.Server{}}
	killed, blocked := of(KindExited, "app:1", "", proxy), of(KindWritesBlocked, "", "", process{})
	killed.rootCause, standby.server.Async = true, true
	for _, pair := range [][]Finding{
		{killed, blocked},
		{of(KindStandbyLag, "far:1", "", standby), blocked},
		{of(KindProxyMissing, "a:1", "", proxy), of(KindWritesFail, "a:2", "", process{})},
		{of(KindDNS, "a:1", "", process{}), of(KindSignal, "b:1", "far more lookups miss", process{})},
		{of(KindCertificateSoon, "a:1", "has a certificate that expires in 9 days", process{}), of(KindNextStart, "b:1", "its certificate is unreadable", process{})},
	} {
		if len(Fold(pair)) != 2 {
			t.Errorf("%s hides %s", pair[0].Kind, pair[1].Kind)
		}
	}
}

func TestLostSiteIsNamedFirstWithEveryRemedy(t *testing.T) {
	var found []Finding
	for _, name := range []string{"one", "two"} {
		f := applied()
		f.Name, f.Zones.Distant, f.Replicas[1].Async, f.Next = name, "far", true, ""
		markDown(&f.Master, "silent")
		markDown(&f.Replicas[0], "silent")
		markSentinelDown(&f.Sentinels[1], false)
		if slices.ContainsFunc(Diagnose(f), func(f Finding) bool { return f.Is(KindSiteDown) }) {
			t.Error("the site is down, although a peer reaches the master")
		}
		f.Sentinels[2].SaysDown, f.Votes = true, 2
		found = append(found, Diagnose(f)...)
	}
	cards := Fold(Merge(found))
	if len(cards) != 2 || !strings.Contains(cards[0].Remedy, "failover one --zone") || !strings.Contains(cards[1].Remedy, "failover two --zone") {
		for _, c := range cards {
			t.Error(c.Kind, c.Remedy)
		}
	}
}

func TestOutageKeepsTheRemedyOfAnExcludedReplica(t *testing.T) {
	for unfit, remedy := range map[string]string{topology.UnfitZone: "--zone", "priority 0": "replica-priority"} {
		f := applied()
		markDown(&f.Master, "refused")
		f.Next, f.Votes, f.Replicas[0].Unfit, f.Replicas[1].Unfit = "", 3, unfit, unfit
		cards := Fold(Diagnose(f))
		if len(cards) != 2 || !strings.Contains(cards[1].Remedy, remedy) {
			t.Errorf("%s: %d cards, of which the last advises %q", unfit, len(cards), cards[len(cards)-1].Remedy)
		}
	}
}

func TestSmallActiveSiteIsFixedInTheFile(t *testing.T) {
	f := applied()
	f.Zones.Distant, f.Copies.State, f.Copies.Have = "west", "degraded", 2
	f.Replicas[1].Async, f.Replicas[1].Copy = true, topology.CopyStandby
	found := Diagnose(f)
	if !slices.ContainsFunc(found, func(x Finding) bool { return x.Is(KindNoSpareInSync) && strings.Contains(x.Remedy, "vedette.yaml") }) {
		t.Errorf("%+v", found)
	}
}
