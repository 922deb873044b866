package promotion

import (
	"time"

	"github.com/vedette-ha/vedette/failover/internal/clock"
	"github.com/vedette-ha/vedette/failover/internal/monitor"
	"github.com/vedette-ha/vedette/failover/internal/state"
	"github.com/vedette-ha/vedette/internal/info"
)

var (
	addr1    = info.Addr{Host: "10.0.0.1", Port: 6379}
	addr2    = info.Addr{Host: "10.0.0.2", Port: 6379}
	addr3    = info.Addr{Host: "10.0.0.3", Port: 6379}
	baseTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
)

// testHost is a sentinel without I/O, whose replicated state has one master.
type testHost struct {
	monitor.Host
	state state.Agreed
}

func (h *testHost) State() *state.Agreed                                          { return &h.state }
func (*testHost) Connect(monitor.Node, info.Addr, time.Duration, *state.Settings) {}

// newTestSet monitors a master at addr1 with the given replicas.
func newTestSet(replicas ...info.Addr) *monitor.Watch {
	master := state.Master{Name: "m", Addr: addr1, Settings: state.DefaultSettings(2)}
	for _, addr := range replicas {
		master.Replicas = append(master.Replicas, state.Replica{Addr: addr})
	}
	c := clock.New(baseTime, clock.Timers{PingPeriod: time.Second, InfoPeriod: 10 * time.Second, PublishPeriod: 2 * time.Second})
	w := monitor.New("s1", c, &monitor.Hostnames{}, &testHost{state: state.Agreed{Cluster: "c", Masters: []state.Master{master}}}).Add(&master)
	w.Start(nil)
	return w
}

func newTestJudge(replicas ...info.Addr) *Judge {
	return New(newTestSet(replicas...).ReplicaSet, func(time.Time) {})
}

// healthyReplica returns a healthy replica, modified by edit.
func healthyReplica(addr info.Addr, edit func(*monitor.Server)) *monitor.Server {
	n := &monitor.Server{ID: monitor.Node{Master: "m", Addr: addr}, Role: info.RoleSlave, RunID: "b"}
	n.Up, n.LastValid, n.LastReply = true, baseTime, baseTime
	n.Info = info.Server{Role: info.RoleSlave, Priority: 100, Offset: 1000, MasterLinkUp: true}
	n.InfoAt, n.InfoSentAt = baseTime, baseTime
	if edit != nil {
		edit(n)
	}
	return n
}
