package pace

import (
	"testing"
	"time"
)

const microsecond = time.Microsecond

// clients is a simulated workload of n clients. think is the delay between a reply and the next
// request, work is the cost of a request, and sleep is the actual duration of the minimum sleep.
type clients struct {
	n                  int
	think, work, sleep time.Duration
}

// run simulates the event loop for one second and returns the fraction of iterations that began with a
// sleep.
func (cl clients) run(g *Rest) float64 {
	type client struct{ sends, readAt time.Duration }
	cs := make([]client, cl.n)
	for i := range cs { // stagger the first requests
		cs[i].sends = time.Duration(i) * cl.think / time.Duration(cl.n)
	}
	var now, end time.Duration
	iterations, sleeps := 0, 0
	for now < time.Second {
		iterations++
		if g.Pays() {
			sleeps++
			took := cl.sleep + g.For() - minSleep
			now += took
			g.Rested(took)
		}
		next := cs[0].sends
		for _, c := range cs {
			next = min(next, c.sends)
		}
		now = max(now+microsecond, next) // poll
		began := now
		var served []*client
		for i := range cs {
			if c := &cs[i]; c.sends <= began {
				g.Read(c.readAt, began)
				c.readAt = began
				now += cl.work
				served = append(served, c)
			}
		}
		for _, c := range served { // replies are sent at the end of the iteration
			c.sends = now + cl.think
		}
		g.Turned(began-end, now)
		end = now
	}
	return float64(sleeps) / float64(iterations)
}

// The event loop sleeps only when many clients send a steady stream of cheap requests.
func TestSleepOnlyWithManyClients(t *testing.T) {
	sleep := 25 * microsecond
	for _, c := range []struct {
		name    string
		clients clients
		sleeps  bool
	}{
		{"one client", clients{n: 1, think: 20 * microsecond, work: 10 * microsecond, sleep: sleep}, false},
		{"one client, quick", clients{n: 1, think: microsecond, work: 10 * microsecond, sleep: sleep}, false},
		{"four clients", clients{n: 4, think: 20 * microsecond, work: 10 * microsecond, sleep: sleep}, false},
		{"a backlog", clients{n: 200, think: 20 * microsecond, work: 10 * microsecond, sleep: sleep}, false},
		{"many clients that seldom send", clients{n: 1000, think: 100 * time.Millisecond, work: 10 * microsecond, sleep: sleep}, false},
		{"many clients that keep the loop busy", clients{n: 200, think: 3 * time.Millisecond, work: 10 * microsecond, sleep: sleep}, true},
		{"many clients with a coarse sleep timer", clients{n: 200, think: 3 * time.Millisecond, work: 10 * microsecond, sleep: 4 * time.Millisecond}, false},
		{"heavy commands", clients{n: 200, think: 100 * time.Millisecond, work: 400 * microsecond, sleep: sleep}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			fraction := c.clients.run(&Rest{baseSleep: minSleep})
			if c.sleeps && fraction < 0.8 || !c.sleeps && fraction > 0.1 {
				t.Fatalf("%.2f of the iterations began with a sleep", fraction)
			}
		})
	}
}

// The sleep is extended when clients would not notice and the event loop has idle time.
func TestSleepGrows(t *testing.T) {
	for name, c := range map[string]struct {
		n           int
		think, want time.Duration
	}{
		"clients that send again soon": {25, 300 * microsecond, minSleep},
		"event loop with idle time":    {200, 3600 * microsecond, minSleep + maxExtraSleep},
	} {
		g := &Rest{baseSleep: minSleep}
		fraction := clients{n: c.n, think: c.think, work: 10 * microsecond, sleep: 25 * microsecond}.run(g)
		if fraction < 0.2 || g.For() != c.want {
			t.Errorf("%s: %.2f of the iterations began with a sleep of %v", name, fraction, g.For())
		}
	}
	busy := Rest{baseSleep: 25 * microsecond, idle: sleepWindow / 5, reads: 160}
	if extra := busy.extraSleep(sleepWindow); 5*(busy.baseSleep+extra) != maxSleepCycle {
		t.Errorf("at 20%% idle time, the sleep is extended by %v", extra)
	}
}

// A period of oversleeping does not disable sleeping permanently.
func TestSleepResumesAfterOversleeping(t *testing.T) {
	g := &Rest{baseSleep: minSleep}
	many := clients{n: 200, think: 3 * time.Millisecond, work: 10 * microsecond, sleep: 4 * time.Millisecond}
	many.run(g)
	g.since = 0 // the simulated clock restarts
	many.sleep = 25 * microsecond
	if fraction := many.run(g); fraction < 0.5 {
		t.Fatalf("only %.2f of the iterations began with a sleep", fraction)
	}
}
