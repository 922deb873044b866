package promotion

import (
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/lineage"
)

// After a full stop, the Raft log lacks the last writes. The first server to load must not win over one that is
// about to report its data.
func TestRestartedReplicaAwaitsStartingServers(t *testing.T) {
	stages := map[string]func(*monitor.Server){
		"replied to PING": func(n *monitor.Server) {},
		"replied LOADING": func(n *monitor.Server) { n.LastClass = monitor.ReplyLoading },
		"reports loading": func(n *monitor.Server) {
			n.Info, n.InfoAt, n.InfoSentAt = info.Server{Loading: true, RunID: "new", ReplID: "bbbb"}, baseTime, baseTime
		},
		"refuses INFO": func(n *monitor.Server) { n.ChangedAt = baseTime.Add(-time.Hour) },
		"absent":       func(n *monitor.Server) { n.Up, n.SDown.Down = false, true },
	}
	for stage, edit := range stages {
		for _, addr := range []info.Addr{addr1, addr3} {
			for _, waited := range []time.Duration{time.Second, 2 * absentGrace, time.Hour} {
				j := newTestJudge(addr2, addr3)
				j.Agreed.Lineage = &state.Lineage{Chain: lineage.Root("aaaa"), RunID: "old", Positions: state.Positions{
					Written: 1000, Settled: 1000, Replicas: []state.Position{{Addr: addr3, Sent: 1000, Acked: 1000}}}}
				j.Master.SDown.Down = addr != addr1
				n, other := j.Server(addr2), j.Server(addr)
				*n = *healthyReplica(addr2, func(n *monitor.Server) {
					n.Info.ReplID, n.Info.Written, n.Info.Keys, n.Info.MasterLinkDown = "aaaa", 1000, 1, -1
					n.FirstSeenAt = baseTime.Add(-waited)
				})
				other.Up, other.ChangedAt, other.LastValid, other.LastReply = true, baseTime.Add(-time.Millisecond), baseTime, baseTime
				edit(other)
				want := Unverified
				if waited > j.Settings().FailoverTimeout || (stage == "absent" || stage == "refuses INFO") && waited > absentGrace ||
					stage == "refuses INFO" && addr == addr1 { // a serving master can update the replica
					want = Eligible
				}
				if got := j.AgainstRivals(n); got != want {
					t.Errorf("%v %s, after %v: %q, want %q", addr, stage, waited, got, want)
				}
			}
		}
	}
}
