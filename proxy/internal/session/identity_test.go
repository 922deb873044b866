package session

import (
	"regexp"
	"testing"
)

func (n *node) runID() string {
	v, err := n.conn.Do(n.t.Context(), "INFO", "server")
	must(n.t, err)
	return regexp.MustCompile(`\nrun_id:(\w+)`).FindStringSubmatch(v.Text())[1]
}

// A process that takes the master's address gets no request until the sentinels confirm it. The driver
// reports the same Upstream.Addr for every server.
func TestAnotherProcessAtTheMastersAddress(t *testing.T) {
	renamed := func(t *testing.T) *node { return startVedette(t, "rename-command PROXY.ATTACH ''") }
	vedette := func(t *testing.T) *node { return startVedette(t) }
	for _, tt := range []struct {
		name          string
		first, next   func(*testing.T) *node
		noLoss, fresh bool // fresh: the proxy has never used the first server
	}{
		{name: "Redis after Vedette", first: vedette, next: startRedis},
		{name: "Vedette after Vedette", first: vedette, next: vedette},
		{name: "Vedette after Redis", first: startRedis, next: vedette},
		{name: "Vedette, fresh proxy", first: vedette, next: vedette, fresh: true},
		{name: "Redis in no-loss mode, fresh proxy", first: vedette, next: startRedis, noLoss: true, fresh: true},
		{name: "no PROXY.ATTACH in no-loss mode", first: renamed, next: renamed, noLoss: true},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a, b := tt.first(t), tt.next(t)
			d := drive(t, b, Config{})
			d.shared.Master = Master{RunIDs: []string{a.runID()}, NoLoss: tt.noLoss}
			if !tt.fresh {
				d.target = a
				d.want("SET k a", "OK")
				d.moveTo(b)
			}
			d.FromClient(encode("SET k b"))
			d.until(func() bool { return d.Cause() == CauseUnconfirmed || d.ToClient.Len() > 0 })
			b.want("DBSIZE", "0")
			d.shared.Master.RunIDs = []string{b.runID()}
			d.want("GET k", "OK; b")
		})
	}
}

func TestAcceptMaster(t *testing.T) {
	last := process{runID: "old", tableID: [len(process{}.tableID)]byte{1}}
	restarted, other := process{runID: "new", tableID: last.tableID}, process{runID: "new"}
	for _, tt := range []struct {
		name          string
		master        Master
		p             process
		durable, want bool
	}{
		{"restart with the same data", Master{RunIDs: []string{"old"}}, restarted, false, true},
		{"no confirmation available", Master{}, other, false, true},
		{"no-loss mode, does not lead", Master{Safe: true}, restarted, false, false},
		{"no-loss mode, leads", Master{Safe: true}, other, true, true},
		{"leads another deployment", Master{RunIDs: []string{"old"}, Safe: true}, other, true, false},
	} {
		if sh := (Shared{Master: tt.master, port: &portState{accepted: last}}); sh.acceptMaster(tt.p, tt.durable) != tt.want {
			t.Errorf("%s: want %v", tt.name, tt.want)
		}
	}
}

// A Redis master that has restarted gets no request until the sentinels confirm it, even if the user may not run INFO.
func TestRestartedRedisMaster(t *testing.T) {
	for _, rules := range []string{"+@all", "+@all -info"} {
		a, b := startRedis(t), startRedis(t)
		for _, n := range []*node{a, b} {
			n.want("ACL SETUSER ann on >pw ~* "+rules, "OK")
		}
		d := drive(t, a, Config{})
		run := func(done func() bool) {
			d.until(func() bool {
				if d.NeedsProcess() {
					d.Identify(Process{RunID: d.target.runID()})
				}
				return done()
			})
		}
		d.shared.Master = Master{RunIDs: []string{a.runID()}}
		d.FromClient(encode("AUTH ann pw; SET lock a"))
		run(d.Idle)
		d.moveTo(b)
		d.FromClient(encode("SETNX lock b"))
		run(func() bool { return d.Cause() == CauseUnconfirmed || d.Idle() })
		b.want("DBSIZE", "0")
		d.shared.Master.RunIDs = []string{b.runID()}
		run(d.Idle)
		d.want("", "OK; OK; 1")
	}
}
