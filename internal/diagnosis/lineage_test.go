package diagnosis

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/topology"
)

func setInfo(s *topology.Server, fields string) {
	s.Info = info.ParseServer("role:"+s.Role+"\r\n"+fields+"\r\n", time.Time{})
}

func TestLineageFindings(t *testing.T) {
	const master, replica, other = "The master 10.0.0.1:6379 ", "The replica 10.0.0.3:6379 ", "10.0.0.3:6379"
	stale := func(f *topology.Set) { f.Master.Down, f.Master.Trouble, f.Votes = true, "stale", 3 }
	await := func(f *topology.Set) { stale(f); f.Next, f.Awaited = "", []string{other} }
	unfit := func(reason string) func(*topology.Set) { return func(f *topology.Set) { f.Replicas[1].Unfit = reason } }
	reports := func(fields string) func(*topology.Set) {
		return func(f *topology.Set) { setInfo(&f.Replicas[1], fields) }
	}
	for _, s := range []faultCase{
		{name: "stale", edit: stale, kind: KindStaleMaster, cause: master + "restarted with older data", impact: "10.0.0.2:6379 is about to be promoted."},
		{name: "stale before the others agree", edit: func(f *topology.Set) { stale(f); f.Votes = 1 }, kind: KindStaleMaster, advice: "other sentinels"},
		{name: "stale and paused", edit: func(f *topology.Set) { stale(f); f.Held.Code = topology.Paused },
			kind: KindStaleMaster, advice: "ACCEPT-DATA m 10.0.0.1 6379. To keep the newer data of a replica: vedette resume m"},
		{name: "empty and paused", edit: func(f *topology.Set) { stale(f); f.Master.Trouble, f.Held.Code = "empty", topology.Paused },
			kind: KindEmptyRestart, advice: "ACCEPT-DATA m 10.0.0.1 6379"},
		{name: "awaited replica is down", edit: func(f *topology.Set) { await(f); markDown(&f.Replicas[1], "refused") }, count: 2,
			kind: KindStaleMaster, advice: "Start " + other, impact: "The sentinels wait for 10.0.0.3:6379, which may have newer data. They continue only when that data is available or an operator decides."},
		{name: "awaited replica loads", edit: func(f *topology.Set) { await(f); f.Replicas[1].Trouble = "loading" }, count: 2,
			kind: KindStaleMaster, advice: "Wait until " + other + " has loaded"},
		{name: "awaited replica has priority 0", edit: func(f *topology.Set) { await(f); f.Replicas[1].Unfit = "priority 0" }, count: 2,
			kind: KindStaleMaster, advice: "-h 10.0.0.3 -p 6379 CONFIG SET replica-priority 100"},
		{name: "awaited and paused", edit: func(f *topology.Set) { await(f); f.Held.Code = topology.Paused }, count: 2, kind: KindStaleMaster, advice: "vedette resume"},
		{name: "awaited master", edit: func(f *topology.Set) {
			markDown(&f.Master, "refused")
			f.Votes, f.Next, f.Careless, f.Awaited, f.AwaitedFor = 3, "", true, []string{f.Master.Addr}, time.Minute
		}, kind: KindMasterDown, advice: "--accept-data-loss", impact: "The sentinels wait for 10.0.0.1:6379, which may have newer data. In 1 min they continue without that data."},
		{name: "awaited by a gated master", edit: func(f *topology.Set) { f.Awaited = []string{other}; setInfo(&f.Master, "vedette_guard:waiting") }, count: 2,
			kind: KindAwaitingServer, advice: "ACCEPT-DATA m HOST PORT"},
		{name: "waiting", edit: func(f *topology.Set) { setInfo(&f.Master, "vedette_guard:waiting") }, kind: KindGuardWaiting, cause: master + "accepts no writes"},
		{name: "unconfirmed", edit: func(f *topology.Set) { setInfo(&f.Master, "vedette_guard:unconfirmed") }, kind: KindGuardUnconfirmed, hint: true},
		{name: "refusing", edit: func(f *topology.Set) {
			setInfo(&f.Replicas[1], "vedette_guard:refusing")
			f.Replicas[1].LinkUp, f.Replicas[1].LinkDown = false, time.Minute
		}, kind: KindGuardRefusing, advice: "-h 10.0.0.3 -p 6379 REPLICAOF 10.0.0.1 6379"},
		{name: "diverged Vedette", edit: reports("vedette_version:1\r\nvedette_guard:on\r\nslave_skipped_commands:2"), kind: KindDiverged, advice: "automatically"},
		{name: "diverged Redis", edit: reports("unexpected_error_replies:2"), kind: KindDiverged, cause: replica + "could not execute 2 commands",
			advice: `printf '%s\n' MULTI 'REPLICAOF NO ONE' 'REPLICAOF 10.0.0.1 6379' EXEC | vedette cli -h 10.0.0.3 -p 6379; vedette cli -h 10.0.0.3 -p 6379 CONFIG RESETSTAT`},
		{name: "diverged without a counter", edit: unfit("diverged from its master"), kind: KindDiverged, cause: replica + "has diverged"},
		{name: "lacks newer writes", edit: unfit("lacks newer writes"), kind: KindIneligible, cause: replica + "cannot be promoted: it lacks writes"},
		{name: "no newer", edit: unfit("no newer than the master"), kind: KindIneligible, cause: replica + "cannot be promoted: its data is no newer"},
		{name: "not verified", edit: unfit("restarted and not verified"), kind: KindIneligible, advice: "second copy"},
	} {
		t.Run(s.name, s.test)
	}
}

// A full sync resets slave_skipped_commands, but not unexpected_error_replies.
func TestResynchronizedVedetteIsHealthy(t *testing.T) {
	f := healthyFacts()
	setInfo(&f.Replicas[0], "vedette_version:1\r\nvedette_guard:on\r\nunexpected_error_replies:2")
	setInfo(&f.Master, "unexpected_error_replies:2") // left over from when the master was a replica
	if found := Diagnose(f); len(found) > 0 {
		t.Errorf("%+v", found)
	}
}
