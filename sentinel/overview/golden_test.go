package overview

import (
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/testsupport/golden"
	"github.com/vedette-ha/vedette/internal/topology"
)

// The /api/v1 JSON of a master, and the data behind SENTINEL MASTER and REPLICAS: before any reply, in
// normal operation, and with the master down.
func TestMasterJSON(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	node := func(host string) failover.Node {
		return failover.Node{Master: "m", Addr: failover.Addr{Host: host, Port: 6379}}
	}
	nodes := []failover.Node{node("10.0.0.1"), node("10.0.0.2"), node("10.0.0.3")}
	const replica = "role:slave master_host:10.0.0.1 master_port:6379 "
	replies := []string{
		"run_id:a role:master master_repl_offset:1000 instantaneous_ops_per_sec:9 slave0:ip=10.0.0.2,port=6379,state=online,offset=800,lag=0",
		replica + "run_id:b master_link_status:up slave_repl_offset:900 master_repl_offset:900",
		replica + "run_id:c master_link_status:down master_link_down_since_seconds:4 slave_repl_offset:500 slave_priority:0 unexpected_error_replies:1",
	}
	m := failover.New(failover.Config{ID: "s1", Boot: "1", Now: now})
	m.Step(failover.Committed{At: now, Index: 1, Command: failover.Command{From: "s2", At: now, Body: failover.Form{Cluster: "c", Masters: []failover.Master{
		{Name: "m", Addr: nodes[0].Addr, Settings: failover.DefaultSettings(2), Replicas: []failover.Replica{{Addr: nodes[1].Addr}, {Addr: nodes[2].Addr}}}}}}})

	last := map[failover.Node]failover.InfoReply{}
	var results []any
	look := func() {
		v := View{Now: now, Machine: m, Wall: func(at time.Time) time.Time { return at },
			Server: func(n failover.Node) (failover.Info, time.Time) { return last[n].Info, last[n].At },
			Beyond: func(failover.Node, int64) (time.Time, bool) { return now.Add(-time.Minute), true },
			Facts: func(name string) *topology.Set {
				f := m.Facts(now, name)
				f.Master.Info, f.Replicas[0].Info, f.Replicas[1].Info = last[nodes[0]].Info, last[nodes[1]].Info, last[nodes[2]].Info
				return f
			}}
		api, _ := v.Master("m")
		master, _ := m.Master(now, "m")
		results = append(results, api, master.InstanceView, m.Replicas(now, "m"))
	}
	// run lets the nodes from first on reply for 40 seconds.
	run := func(first int) {
		for range 400 {
			now = now.Add(100 * time.Millisecond)
			m.Step(failover.Tick{At: now})
			for i := first; i < len(nodes); i++ {
				text := strings.ReplaceAll("redis_version:7.0.15 used_memory:4096 connected_clients:5 db0:keys=1,expires=0 "+replies[i]+" ", " ", "\r\n")
				last[nodes[i]] = failover.InfoReply{At: now, Node: nodes[i], Info: info.ParseServer(text, now)}
				m.Step(failover.PingReply{At: now, Node: nodes[i], Reply: failover.ReplyPong})
				m.Step(last[nodes[i]])
			}
		}
	}

	look()
	for _, n := range nodes {
		m.Step(failover.LinkUp{At: now, Node: n})
	}
	run(0)
	look()
	m.Step(failover.LinkDown{At: now, Node: nodes[0], Fault: failover.FaultRefused})
	run(1)
	look()
	golden.JSON(t, "testdata/master.json", results)
}
