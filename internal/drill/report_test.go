package drill

import (
	"slices"
	"testing"
	"time"
)

func TestJudge(t *testing.T) {
	moved := func(who string) Line { return Line{Who: who, Role: "sentinel", What: "+switch-master"} }
	for _, tt := range []struct {
		name  string
		spoil func(*Round)
		want  []string
	}{
		{"all is well", func(*Round) {}, nil},
		{"a second failover", func(r *Round) { r.Timeline = append(r.Timeline, moved("a")) }, []string{"The sentinels replaced the master 2 times."}},
		{"a long outage", func(r *Round) { r.Figures.Outage = Millis(3 * time.Second) },
			[]string{"A client could not write for 3.00 s; the objective is 2.00 s."}},
		{"a lost write", func(r *Round) { r.Writes.Lost = 1 }, []string{"1 acknowledged write is lost; the objective is 0."}},
		{"incomplete scenario", func(r *Round) { r.Failure = "no response" }, []string{"The scenario did not complete: no response."}},
	} {
		r := Report{Rounds: []Round{{Timeline: []Line{moved("a"), moved("b")}, Objectives: Objectives{MaxOutage: Millis(2 * time.Second)}}}}
		tt.spoil(&r.Rounds[0])
		if r.Judge(); !slices.Equal(r.Problems, tt.want) || r.Passed != (tt.want == nil) {
			t.Errorf("%s: passed %v, %q", tt.name, r.Passed, r.Problems)
		}
	}
}

// Over Redis, no-loss mode covers the writes behind the proxy, and only those.
func TestJudgeNoLossOverRedis(t *testing.T) {
	for _, tt := range []struct {
		name     string
		change   func(*Round)
		passed   bool
		verified int
	}{
		{"nothing is lost", func(*Round) {}, true, 10},
		{"a direct write is lost", func(r *Round) { r.Writes.Lost = 1 }, true, 10},
		{"the same with --max-lost", func(r *Round) {
			r.Writes.Lost = 1
			r.Objectives.IgnoresDirectLoss = false
		}, false, 10},
		{"a loss behind the proxy within --max-lost", func(r *Round) {
			r.Clients.Proxy.Writes.Lost = 1
			r.Objectives.MaxLost = 5
		}, false, 0},
		{"no write behind the proxy", func(r *Round) { r.Clients.Proxy.Writes.Checked = 0 }, false, 0},
		{"unverified writes", func(r *Round) { r.Clients.Proxy.Writes.Error = "timeout" }, false, 0},
		{"an incomplete scenario", func(r *Round) { r.Failure = "no response" }, false, 0},
		{"asynchronous replication", func(r *Round) { r.Objectives = Objectives{} }, true, 0},
	} {
		r := Report{Rounds: []Round{{Objectives: Objectives{ProxyNoLoss: true, IgnoresDirectLoss: true}, Clients: &Clients{Proxy: ClientStats{Writes: Writes{Checked: 10}}}}}}
		tt.change(&r.Rounds[0])
		r.Judge()
		if r.Passed != tt.passed || r.VerifiedWrites() != tt.verified {
			t.Errorf("%s: passed %v, verified %d, %q", tt.name, r.Passed, r.VerifiedWrites(), r.Problems)
		}
	}
}
