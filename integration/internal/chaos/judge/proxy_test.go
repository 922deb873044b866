package judge

import (
	"testing"
	"time"
)

func TestProxyHistory(t *testing.T) {
	op := func(client string, call, delta, value int64) Operation {
		return Operation{client, time.Unix(call, 0), time.Unix(call+1, 0), delta, value}
	}
	ops := func(o ...Operation) History { return History{Operations: o} }
	// The request lasts from second 2 to 6, and each outage for one second.
	refused := func(h History, outages ...int64) History {
		h.Refusals = []Refusal{{Sent: atSecond(2), At: atSecond(6), Increments: 1, Pops: 1}}
		for _, from := range outages {
			h.MasterOutages = append(h.MasterOutages, Outage{From: atSecond(from), To: atSecond(from + 1)})
		}
		return h
	}
	for name, c := range map[string]struct {
		history History
		want    string
	}{
		"concurrent":         {ops(op("a", 0, 1, 2), op("b", 0, 0, 0), op("b", 0, 1, 1), op("b", 8, 0, 2), op("a", 4, 0, 2)), ""},
		"executed twice":     {ops(op("a", 0, 1, 1), op("a", 2, 1, 3)), InexactCounter},
		"lost increment":     {ops(op("a", 0, 1, 1), op("b", 2, 1, 1)), InexactCounter},
		"stale read":         {ops(op("a", 0, 1, 1), op("b", 2, 0, 0)), NotLinearizable},
		"sees a later write": {ops(op("a", 0, 0, 1), op("a", 0, 1, 1)), NotLinearizable},
		"popped once":        {History{Pushed: []int64{1, 2}, Popped: []int64{2, 1}}, ""},
		"popped twice":       {History{Pushed: []int64{1}, Popped: []int64{1, 1}}, InexactQueue},
		"never popped":       {History{Pushed: []int64{1}}, InexactQueue},
		"never pushed":       {History{Popped: []int64{1}}, InexactQueue},
		"disconnected":       {History{Errors: []string{"EOF"}}, ClientError},

		"refused after two failures":    {refused(History{}, 2, 5), ""},
		"refused after one failure":     {refused(History{}, 0, 3, 7), ClientError},
		"a refused increment ran":       {refused(ops(op("a", 0, 1, 1), op("a", 8, 1, 3)), 2, 5), ""},
		"a refused increment ran twice": {refused(ops(op("a", 7, 1, 2), op("a", 9, 1, 4)), 2, 5), InexactCounter},
		"a refused pop and push ran":    {refused(History{Pushed: []int64{1}, RefusedPushes: []int64{2, 3}, Popped: []int64{2}}, 2, 5), ""},
		"a refused pop took two":        {refused(History{Pushed: []int64{1, 2}}, 2, 5), InexactQueue},
	} {
		got := ""
		for _, v := range c.history.Check() {
			got += v.Name
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
