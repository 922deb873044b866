package failover

import "time"

var (
	addr1    = Addr{Host: "10.0.0.1", Port: 6379}
	addr2    = Addr{Host: "10.0.0.2", Port: 6379}
	addr3    = Addr{Host: "10.0.0.3", Port: 6379}
	baseTime = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
)

// testLog applies commands sequentially, like a Raft log.
type testLog struct {
	Agreed
	index uint64
	from  string
	at    time.Time
}

func newTestLog() *testLog {
	l := &testLog{from: "s1", at: baseTime}
	l.do(Form{Cluster: "c"})
	l.do(Monitor{Name: "m", Addr: addr1, Settings: DefaultSettings(2)})
	l.do(LearnReplica{Name: "m", Addr: addr2, RunID: "r2"})
	l.do(LearnReplica{Name: "m", Addr: addr3, RunID: "r3"})
	return l
}

func (l *testLog) do(b Body) Result {
	l.index++
	return l.Apply(l.index, Command{From: l.from, At: l.at, Body: b})
}

func (l *testLog) m() *Master { return l.Master("m") }

func (l *testLog) precondition() Stand { return l.m().Claim.Precondition("m") }

var (
	copyA = Copy{Addr: addr1, ID: "aa"}
	copyB = Copy{Addr: addr2, ID: "bb"}
	copyC = Copy{Addr: addr3, ID: "cc"}
)
