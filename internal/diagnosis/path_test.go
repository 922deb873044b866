package diagnosis

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

func slowBy(cause string, kind info.RequestKind) info.SlowRequests {
	return info.SlowRequests{Cause: cause, Kind: kind, For: 10 * time.Second, Requests: info.Requests{P50: 96 * time.Millisecond}}
}

func probing(f *topology.Set, addr, result, detail string) topology.Proxy {
	p := topology.Proxy{ID: addr, Addr: addr, Master: f.Master.Addr, Probe: topology.Probe{Result: result, Detail: detail}}
	if result != "ok" {
		p.Probe.FailingSeconds = 5
	}
	return p
}

func slowEval(f *topology.Set) {
	f.Master.Info.Traffic.Slow, f.Master.Info.Stalls = slowBy("cmd_eval", info.Read), sustainedBy("cmd_eval")
	f.Master.Busiest = &info.Busiest{Commands: []info.Consumer{{Name: "eval", Share: 0.97, PerSecond: 39, Client: "10.0.9.9 (user batch)", Key: "hot:key"}}}
}

// pathFaults are the cases of TestFaults that real requests, probes and port checks reveal.
func pathFaults() []faultCase {
	return []faultCase{
		{name: "clients repeat a slow command on one key", edit: slowEval,
			kind: KindSlowCommands, cause: "The master 10.0.0.1:6379 is repeatedly blocked by slow EVAL commands, so reads take 96 ms", advice: "SLOWLOG"},
		{name: "writes wait for the disk", edit: func(f *topology.Set) { f.Master.Info.Traffic.Slow = slowBy("disk", info.Write) },
			kind: KindDiskSlow, cause: "The disk of the master 10.0.0.1:6379 is too slow", advice: "iostat"},
		{name: "writes wait for a replica", edit: func(f *topology.Set) { f.Master.Info.Traffic.Slow = slowBy("replica_10.0.0.3:6379", info.Write) },
			kind: KindSlowReplica, cause: "The replica 10.0.0.3:6379 is slow to acknowledge, so writes take 96 ms", advice: "network"},
		{name: "overload", edit: func(f *topology.Set) { f.Master.Info.Traffic.Slow = slowBy("queue", info.Read) },
			kind: KindOverload, cause: "The master 10.0.0.1:6379 is overloaded", advice: "INFO busiest"},
		{name: "no user may write", edit: func(f *topology.Set) {
			f.Master.Info.ReportsSignals = true
			f.Proxies = []topology.Proxy{probing(f, "10.0.0.1:6380", "read-only", ""), probing(f, "10.0.0.2:6380", "read-only", "")}
		}, kind: KindWritesFail, cause: "No application can write", advice: "default +@write --master m"},
		{name: "all probes are refused", edit: func(f *topology.Set) {
			f.Proxies = []topology.Proxy{probing(f, "10.0.0.1:6380", "refused", "writes are paused")}
		},
			kind: KindWritesFail, cause: "Writes to the master 10.0.0.1:6379 fail: writes are paused", advice: "log file"},
		{name: "one probe times out", edit: func(f *topology.Set) {
			f.Proxies = []topology.Proxy{probing(f, "10.0.0.1:6380", "ok", ""), probing(f, "10.0.0.2:6380", "timeout", "")}
		}, kind: KindProxy, cause: "Writes through the proxy 10.0.0.2:6380 fail", advice: "network"},
		{name: "a proxy port is filtered", edit: func(f *topology.Set) {
			f.Observations = []topology.Observation{{By: "10.0.0.3:26379", PortFaults: []topology.PortFault{{Addr: "10.0.0.1:6380", Text: "timed out"}}}}
		}, kind: KindProxyPort, cause: "The proxy port 10.0.0.1:6380 accepts no connections", advice: "port 6380"},
	}
}

func TestProxiesOfApplicationsAreOnlyHints(t *testing.T) {
	f := healthyFacts()
	p := probing(f, "10.0.9.9:6379", "timeout", "")
	p.Local = true
	f.Proxies, f.GoneProxies = []topology.Proxy{p, probing(f, "10.0.9.7:6379", "ok", "")}, []topology.Proxy{{Addr: "10.0.9.8:6379"}}
	f.PortFaults = []topology.PortFault{{Addr: "10.0.0.2:6380", Intended: true}}
	var kinds []string
	for _, finding := range Diagnose(f) {
		if kinds = append(kinds, finding.Kind); finding.Health != Healthy {
			t.Error(finding.Line())
		}
	}
	if got := strings.Join(kinds, " "); !strings.Contains(got, "proxy proxy-port proxy-gone") {
		t.Error(got)
	}
}

// The sentinels' own proxies probe only one set, so the health must not depend on them.
func TestSetWithoutWritesIsNotHealthy(t *testing.T) {
	results := []string{"ok", "timeout", "refused", "read-only", "unreachable", "firewall"}
	for _, first := range results {
		for _, second := range append(results, "") {
			f := healthyFacts()
			for i, result := range []string{first, second} {
				if result != "" {
					p := probing(f, fmt.Sprint("10.0.9.", i, ":6379"), result, "reason")
					p.Local = true
					if result == "firewall" {
						p.Probe.Result = "unreachable"
						p.Clients = 5
						p.LinkFault = topology.LinkFault{Cause: "no response", RelayFault: "no response"}
					}
					f.Proxies = append(f.Proxies, p)
				}
			}
			found := Diagnose(f)
			healthy := !slices.ContainsFunc(found, func(f Finding) bool { return f.Health > Healthy })
			if writes := WriteVerdict(f, found); healthy == (writes.Health == Down) {
				t.Errorf("probes %q and %q: healthy = %t, and writes are %+v", first, second, healthy, writes)
			}
			if i := slices.IndexFunc(found, func(f Finding) bool { return f.Health > Healthy && !f.RestsOnApplications() }); i >= 0 {
				t.Errorf("probes %q and %q: maintenance would wait for %q", first, second, found[i].Text)
			}
		}
	}
}

func TestFindingCitesTheChangeBeforeIt(t *testing.T) {
	f := healthyFacts()
	slowEval(f)
	change := func(ago time.Duration, text, addr string) topology.Change {
		return topology.Change{At: f.At.Add(-ago), Kind: topology.ChangeSetting, Text: "hz " + text, Addrs: []string{addr}, By: "10.0.9.7 (user admin)"}
	}
	f.Changes = []topology.Change{change(time.Second, "a remedy", f.Master.Addr), change(time.Minute, "elsewhere", f.Replicas[0].Addr), change(2*time.Minute, "the cause", f.Master.Addr)}
	f.Onsets = map[string]time.Time{"slow-commands " + f.Master.Addr: f.At.Add(-30 * time.Second)}
	if first := Diagnose(f)[0]; first.Change == nil || first.Change.Text != "hz the cause" || !strings.Contains(first.Text, `10.0.9.9 (user batch) and use the key "hot:key"`) {
		t.Errorf("%+v", first)
	}
	f.RemoveClientData()
	if text, _ := json.Marshal([]any{Diagnose(f), Lines(f)}); strings.Contains(string(text), "10.0.9.") || strings.Contains(string(text), "hot:key") {
		t.Errorf("client data remains: %s", text)
	}
}
