package diagnosis

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

func (s *Server) reports(fields string) {
	s.Info = ReadInfo(info.Parse("role:"+s.Role+"\r\n"+fields+"\r\n"), time.Time{})
}

func TestLineageFindings(t *testing.T) {
	const master, replica, other = "The master 10.0.0.1:6379 ", "The replica 10.0.0.3:6379 ", "10.0.0.3:6379"
	stale := func(f *Facts) { f.Master.Down, f.Master.Trouble, f.Votes = true, "stale", 3 }
	await := func(f *Facts) { stale(f); f.Next, f.Awaited = "", []string{other} }
	unfit := func(why string) func(*Facts) { return func(f *Facts) { f.Replicas[1].Unfit = why } }
	reports := func(fields string) func(*Facts) { return func(f *Facts) { f.Replicas[1].reports(fields) } }
	for _, s := range []staged{
		{name: "stale", edit: stale, kind: "stale", cause: master + "restarted with older data", then: "10.0.0.2:6379 takes its place in a moment."},
		{name: "stale before the others agree", edit: func(f *Facts) { stale(f); f.Votes = 1 }, kind: "stale", help: "other sentinels"},
		{name: "stale and paused", edit: func(f *Facts) { stale(f); f.Held.Code = Paused },
			kind: "stale", help: "ACCEPT-DATA m 10.0.0.1 6379. To keep the newer data of a replica: vedette resume m"},
		{name: "empty and paused", edit: func(f *Facts) { stale(f); f.Master.Trouble, f.Held.Code = "empty", Paused },
			kind: "empty", help: "ACCEPT-DATA m 10.0.0.1 6379"},
		{name: "awaited replica is down", edit: func(f *Facts) { await(f); f.Replicas[1].dies("refused") }, all: 2,
			kind: "stale", help: "Start " + other, then: "The sentinels wait for 10.0.0.3:6379, which may have newer data. They continue only when that data is available or an operator decides."},
		{name: "awaited replica loads", edit: func(f *Facts) { await(f); f.Replicas[1].Trouble = "loading" }, all: 2,
			kind: "stale", help: "Wait until " + other + " has loaded"},
		{name: "awaited replica has priority 0", edit: func(f *Facts) { await(f); f.Replicas[1].Unfit = "priority 0" }, all: 2,
			kind: "stale", help: "-h 10.0.0.3 -p 6379 CONFIG SET replica-priority 100"},
		{name: "awaited and paused", edit: func(f *Facts) { await(f); f.Held.Code = Paused }, all: 2, kind: "stale", help: "vedette resume"},
		{name: "awaited master", edit: func(f *Facts) {
			f.Master.dies("refused")
			f.Votes, f.Next, f.Careless, f.Awaited, f.AwaitedFor = 3, "", true, []string{f.Master.Addr}, time.Minute
		}, kind: "master-down", help: "--accept-data-loss", then: "The sentinels wait for 10.0.0.1:6379, which may have newer data. In 1 min they continue without that data."},
		{name: "awaited by a gated master", edit: func(f *Facts) { f.Awaited = []string{other}; f.Master.reports("vedette_guard:waiting") }, all: 2,
			kind: "awaited", help: "ACCEPT-DATA m HOST PORT"},
		{name: "waiting", edit: func(f *Facts) { f.Master.reports("vedette_guard:waiting") }, kind: "guard-waiting", cause: master + "accepts no writes"},
		{name: "unconfirmed", edit: func(f *Facts) { f.Master.reports("vedette_guard:unconfirmed") }, kind: "guard-unconfirmed", hint: true},
		{name: "refusing", edit: func(f *Facts) {
			f.Replicas[1].reports("vedette_guard:refusing")
			f.Replicas[1].LinkUp, f.Replicas[1].LinkDown = false, time.Minute
		}, kind: "guard-refusing", help: "-h 10.0.0.3 -p 6379 REPLICAOF 10.0.0.1 6379"},
		{name: "diverged Vedette", edit: reports("vedette_version:1\r\nvedette_guard:on\r\nslave_skipped_commands:2"), kind: "differs", help: "automatically"},
		{name: "diverged Redis", edit: reports("unexpected_error_replies:2"), kind: "differs", cause: replica + "could not execute 2 commands",
			help: `printf '%s\n' MULTI 'REPLICAOF NO ONE' 'REPLICAOF 10.0.0.1 6379' EXEC | vedette cli -h 10.0.0.3 -p 6379; vedette cli -h 10.0.0.3 -p 6379 CONFIG RESETSTAT`},
		{name: "diverged without a counter", edit: unfit("diverged from its master"), kind: "differs", cause: replica + "has diverged"},
		{name: "lacks newer writes", edit: unfit("lacks newer writes"), kind: "unfit", cause: replica + "could not take over: it lacks writes"},
		{name: "no newer", edit: unfit("no newer than the master"), kind: "unfit", cause: replica + "could not take over: its data is no newer"},
		{name: "not verified", edit: unfit("restarted and not verified"), kind: "unfit", help: "second copy"},
	} {
		t.Run(s.name, s.test)
	}
}

// A full sync resets slave_skipped_commands, but not unexpected_error_replies.
func TestResynchronizedVedetteIsHealthy(t *testing.T) {
	f := well()
	f.Replicas[0].reports("vedette_version:1\r\nvedette_guard:on\r\nunexpected_error_replies:2")
	f.Master.reports("unexpected_error_replies:2") // from its time as a replica
	if found := Judge(f); len(found) > 0 {
		t.Errorf("%+v", found)
	}
}
