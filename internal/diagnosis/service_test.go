package diagnosis

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

func sustainedBy(cause string) Delays {
	return Delays{Count: 20, Mean: 400 * time.Millisecond, Longest: 2 * time.Second, Cause: cause, Sustained: true}
}

// serviceFaults are the cases of TestFaults that client-side measurements reveal.
func serviceFaults() []faultCase {
	return append(pathFaults(), []faultCase{
		{name: "slow commands explain latency and an overdue reply", edit: func(f *topology.Set) {
			f.Master.Info.Stalls, f.Master.Service.SlowReplies, f.Master.Silent = sustainedBy("cmd_client|list"), sustainedBy(""), 2*time.Second
		}, kind: KindSlowCommands, cause: "The master 10.0.0.1:6379 is repeatedly blocked by slow CLIENT LIST commands, for 400 ms", advice: "SLOWLOG GET"},
		{name: "a starved replica", edit: func(f *topology.Set) { f.Replicas[0].Info.Stalls = sustainedBy(info.StallCPU) },
			kind: KindStalls, cause: "The replica 10.0.0.2:6379 stalls repeatedly", advice: "CPU"},
		{name: "a hung disk", edit: func(f *topology.Set) { f.Master.Info.DiskPending = 9 * time.Second },
			kind: KindDiskHung, cause: "The disk of the master 10.0.0.1:6379 is hung", advice: "vedette failover m"},
		{name: "latency that only a peer measures", edit: func(f *topology.Set) {
			f.Observations = []topology.Observation{{By: "10.0.0.3:26379", Servers: map[string]topology.Service{f.Master.Addr: {SlowReplies: sustainedBy("")}}}}
		}, kind: KindSlow, cause: "The master 10.0.0.1:6379 is slow", advice: "unknown", impact: "Clients see the same latency. Measured by 10.0.0.3:26379."},
		{name: "packet loss at the reporting sentinel's host", edit: func(f *topology.Set) {
			f.Replicas[0].Service.SlowReplies, f.Sentinels[2].SlowReplies = sustainedBy(topology.CauseLoss), sustainedBy(topology.CauseLoss)
		}, kind: KindNetwork, cause: "The network of the host 10.0.0.1 is losing packets", advice: "mtr"},
		{name: "slowness does not hide rejected writes", edit: func(f *topology.Set) {
			f.Replicas[0].Service.SlowReplies, f.Master.Info.GoodReplicas, f.Master.Info.MinReplicas = sustainedBy(""), 2, 3
		}, kind: KindFewReplicas, cause: "The master 10.0.0.1:6379 rejects writes", advice: "min-replicas-to-write", count: 2},
		{name: "a replica makes no progress", edit: func(f *topology.Set) { f.Replicas[0].Lag, f.Replicas[0].LagKnown = 7*time.Second, true },
			kind: KindLag, cause: "The replica 10.0.0.2:6379 is at least 7 s behind", advice: "network"},
		{name: "a resync loop has one finding, its cause", edit: func(f *topology.Set) {
			f.Master.Trend.FullSyncs, f.Master.Trend.Cuts = 3, 6
			f.Replicas[0].LinkUp, f.Replicas[0].Syncing, f.Replicas[0].Unfit = false, true, "never in sync"
		}, kind: KindFullSyncLoop, cause: "The master 10.0.0.1:6379 keeps disconnecting a replica that exceeds client-output-buffer-limit", advice: "CONFIG SET"},
		{name: "a proxy without a master", edit: func(f *topology.Set) { f.StuckProxies = []topology.Proxy{{Addr: "10.0.0.9:6390"}} },
			kind: KindProxy, cause: "The proxy 10.0.0.9:6390 does not serve its clients: it routes to no server", advice: "log file"},
	}...)
}

func TestBusyDeploymentIsHealthy(t *testing.T) {
	f := healthyFacts()
	f.Master.Info.MasterOffset = 61 << 20
	f.Master.Info.ReplicaLinks = map[string]info.ReplicaLink{
		f.Replicas[0].Addr: {Online: true, Offset: 1 << 20}, // it has yet to acknowledge a second of writes
		f.Replicas[1].Addr: {Online: true},                  // it has just connected
	}
	f.Replicas[0].Lag, f.Replicas[0].LagKnown = time.Second, true
	f.Master.Info.Stalls, f.Master.Info.DiskPending = Delays{Count: 1, Longest: 3 * time.Second}, 2*time.Second
	f.Replicas[1].Info.Stalls = Delays{Count: 50, Mean: 150 * time.Millisecond, Cause: info.StallCPU, Sustained: true}
	f.Master.Trend.FullSyncs, f.Master.Trend.SinceFullSync = 20, time.Minute // a loop that has ended
	if found := Diagnose(f); len(found) > 0 {
		t.Error(found)
	}
}

func TestClusterNodeWithSlowCommandsIsDegraded(t *testing.T) {
	c := &Cluster{Via: clusterVia, Up: true, Nodes: ParseNodes(sixNodes(), clusterVia)}
	c.Nodes[1].Info.Role, c.Nodes[1].Info.Stalls, c.Nodes[1].Info.GoodReplicas = info.RoleMaster, sustainedBy("cmd_keys"), -1
	if found := DiagnoseCluster(c); len(found) != 1 || found[0].Kind != "slow-commands" || found[0].About != "10.0.0.2:7000" {
		t.Error(found)
	}
}

func TestGracefulRestartsAreNoLoop(t *testing.T) {
	var p TrendTracker
	now := time.Unix(1000, 0)
	for _, i := range []Info{{RunID: "a"}, {RunID: "b", LastRunID: "a"}, {RunID: "c", LastRunID: "b"}, {RunID: "d"}} {
		p.Add(now, &i)
	}
	if got := p.Trend(now, &Info{RunID: "d"}).Restarts; got != 1 {
		t.Errorf("%d restarts count, want only the crash", got)
	}
}

func TestDistantSentinelIsNotSlow(t *testing.T) {
	var tracker ServiceTracker
	now := time.Unix(1000, 0)
	for latency, want := range map[time.Duration]bool{140 * time.Millisecond: false, 300 * time.Millisecond: true} {
		tracker = ServiceTracker{}
		for range 60 {
			now = now.Add(time.Second)
			tracker.AddReply(now, latency, "")
		}
		if got := tracker.Service(now); got.Impaired() != want {
			t.Errorf("a steady %v: %+v", latency, got)
		}
	}
}
