package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// Sentinels lose their disks, get other addresses, are replaced, one by one and all at once,
// while operators send commands and masters die. As soon as all is mended and the sentinels
// of the day reach each other for ten seconds, there is one master, alive, and known to all,
// and when it dies there is another one. An operator has to help only where most sentinels
// were lost at once and nothing proves that they are.
func TestMembers(t *testing.T) {
	eachSeed(t, *memberSeeds, func(t *testing.T, n uint64) {
		inUnchecked(t, n, func(c *cluster) { c.replaceMembers(rand.New(rand.NewPCG(n, 2))) })
	})
}

// rejoined is how long sentinels that reach each other may take to be one set.
const rejoined = 10 * time.Second

// reclaimed is how long it may take until servers that an operator gave to others are one set. A
// master that has become a replica with a link counts as down after twenty seconds, as with Redis.
const reclaimed = 30 * time.Second

func (c *cluster) replaceMembers(r *rand.Rand) {
	c.t.Helper()
	d := &drawer{r: r, broken: map[string]string{}}
	for range 3 + r.IntN(6) {
		line := c.resolve(d.change())
		c.done = append(c.done, fault{time.Since(c.start), line}.String())
		c.changeMember(strings.Fields(line), r)
		time.Sleep(time.Duration(r.Int64N(int64(oneOf(r, 100*time.Millisecond, 3*time.Second, 9*time.Second)))))
	}
	c.done = append(c.done, fault{time.Since(c.start), "calm"}.String())
	c.calm()
	if c.united(rejoined) != "" {
		c.takeOver()
		c.united(rejoined)
	}
	c.claimStrays()
	c.await(reclaimed, "a set that agrees", c.disunited)
	old := c.node(c.newest())
	c.done = append(c.done, fault{time.Since(c.start), "kill " + old.name}.String())
	old.kill()
	c.await(5*time.Second, "switch", c.leaves(old.addr(), c.sens...))
	old.start("")
	c.await(rejoined, "a set that agrees again", c.disunited)
}

func oneOf[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

// change draws what happens to the sentinels, or to those who watch them.
func (d *drawer) change() string {
	who := one(d, "s1", "s2", "s3", "l", "s1,s2", "s2,s3", "sentinels")
	switch d.r.IntN(10) {
	case 0, 1, 2:
		return "empty " + who
	case 3:
		return "move " + who
	case 4, 5:
		return "replace " + who
	case 6:
		return "restart " + who
	case 7:
		return "forget " + d.sentry()
	case 8:
		return "monitor " + d.sentry()
	}
	return "kill " + one(d, "m", "m", d.node())
}

// changeMember does a line of change.
func (c *cluster) changeMember(words []string, r *rand.Rand) {
	who := strings.Split(words[1], ",")
	switch words[0] {
	case "kill":
		if running := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n.life == nil }); len(running) > 1 {
			c.kill(words[1])
		}
		return
	case "forget":
		c.order(who[0], "SENTINEL", "RESET", "m")
		return
	case "monitor":
		c.remonitor(who[0])
		return
	}
	for _, name := range who {
		c.sentry(name).kill()
	}
	time.Sleep(time.Duration(r.Int64N(int64(2 * time.Second))))
	for _, name := range who {
		s := c.sentry(name)
		if words[0] == "empty" || words[0] == "replace" {
			s.disk.Erase()
			s.configure()
		}
		if words[0] == "move" || words[0] == "replace" {
			c.moved++
			s.host().PowerOff()
			s.at.Store(c.net.Host(fmt.Sprintf("10.0.4.%d", c.moved)))
		}
		s.start()
	}
}

// order sends an operator's command and does not wait for the answer.
func (c *cluster) order(to string, args ...any) {
	a, addr := &asker{host: c.net.Host(observerIP)}, c.sentry(to).addr()
	c.scripts.Go(func() { _, _ = a.doWithin(c.over, 10*time.Second, addr, args...) })
}

// remonitor is the script of an operator: REMOVE, then MONITOR with the address the sentinel
// has just named.
func (c *cluster) remonitor(to string) {
	a, addr := &asker{host: c.net.Host(observerIP)}, c.sentry(to).addr()
	c.scripts.Go(func() {
		do := func(args ...any) (resp.Value, error) {
			return a.doWithin(c.over, 3*time.Second, addr, args...)
		}
		v, err := do("SENTINEL", "GET-MASTER-ADDR-BY-NAME", "m")
		if err != nil || len(v.Array) != 2 {
			return
		}
		if _, err := do("SENTINEL", "REMOVE", "m"); err != nil {
			return
		}
		for range 20 { // or nobody would watch it any more
			_, err := do("SENTINEL", "MONITOR", "m", v.Array[0].Text(), v.Array[1].Text(), 2)
			if err == nil || c.over.Err() != nil {
				break
			}
			time.Sleep(time.Second)
		}
		_, _ = do("SENTINEL", "SET", "m", "down-after-milliseconds", 1000, "failover-timeout", 10000)
	})
}

// united waits for disunited to say nothing; it answers its last word.
func (c *cluster) united(within time.Duration) (why string) {
	for end := time.Now().Add(within); ; time.Sleep(50 * time.Millisecond) {
		if why = c.disunited(); why == "" || time.Now().After(end) {
			return why
		}
	}
}

// disunited says what keeps the sentinels from naming one master, a living one that the
// others follow, and from being able to replace it.
func (c *cluster) disunited() string {
	first := ""
	for _, s := range c.sens {
		m, err := c.master(s)
		if err != nil {
			return fmt.Sprintf("%s: %v", s.name, err)
		}
		says := m["ip"] + ":" + m["port"]
		if first == "" {
			first = says
		}
		if says != first || m["flags"] != "master" || m["num-slaves"] != "2" {
			return fmt.Sprintf("%s says %s, %s, %s replicas; %s named %s", s.name, says, m["flags"], m["num-slaves"], c.sens[0].name, first)
		}
		v, err := c.ask.do(context.Background(), s.addr(), "INFO", "raft")
		if err != nil || !strings.Contains(v.Text(), "raft_state:ok") {
			return fmt.Sprintf("%s: %v %s", s.name, err, v.Text())
		}
	}
	for _, n := range c.nodes {
		want := "master"
		if n.addr() != first {
			want = "slave of " + first + " connected"
		}
		if got := c.role(n); got != want {
			return fmt.Sprintf("%s says %q, not %q", n.name, got, want)
		}
	}
	return ""
}

// claimStrays makes those servers replicas that no sentinel has heard of: a server that has
// sentinels forget a set while one of its servers is dead, or loses all that they knew, has to
// do it, as with Redis.
func (c *cluster) claimStrays() {
	ctx, master := context.Background(), c.node(c.newest())
	if master == nil {
		return
	}
	a := &asker{host: c.net.Host(observerIP)} // its connections are new
	v, err := a.do(ctx, c.sens[0].addr(), "SENTINEL", "REPLICAS", "m")
	c.must(err)
	for _, n := range c.nodes {
		known := slices.ContainsFunc(v.Array, func(r resp.Value) bool { return r.Array[1].Text() == n.addr() })
		if n != master && !known {
			c.done = append(c.done, fault{time.Since(c.start), "stray " + n.name}.String())
			_, err := a.do(ctx, n.addr(), "REPLICAOF", master.host.IP(), "6379")
			c.must(err)
		}
	}
}

// takeOver is what docs/operations.md tells an operator to do when most sentinels are lost:
// one that is left, and says so, goes on without them. If none ever could decide, since they
// wait for some that are gone, it is any of them.
func (c *cluster) takeOver() {
	c.t.Helper()
	a := &asker{host: c.net.Host(observerIP)} // its connections are new
	states := map[string]*sentry{}
	for _, s := range slices.Backward(c.sens) {
		v, err := a.do(context.Background(), s.addr(), "INFO", "raft")
		if err != nil {
			continue
		}
		_, state, _ := strings.Cut(v.Text(), "raft_state:")
		state, _, _ = strings.Cut(state, "\r\n")
		states[state] = s
	}
	s := states["no-quorum"]
	if s == nil && states["ok"] == nil {
		s = states["forming"]
	}
	if s == nil {
		return
	}
	c.done = append(c.done, fault{time.Since(c.start), "takeover " + s.name}.String())
	_, err := a.doWithin(context.Background(), 30*time.Second, s.addr(), "SENTINEL", "RAFT", "TAKEOVER")
	c.must(err)
}

// Everything is stopped and comes back with new addresses and its folders. The sentinels
// remember addresses where nobody is any more; the new one of the master in sentinel.conf
// brings them together, and counts from then on. With slow disks a failover at the old addresses
// is under way by then, which has to end first.
func TestEverythingMoves(t *testing.T) {
	for _, delay := range []time.Duration{0, 200 * time.Millisecond} {
		t.Run(delay.String(), func(t *testing.T) { inUnchecked(t, 1, func(c *cluster) { c.moveEverything(delay) }) })
	}
}

// moveEverything gives all new addresses, and the sentinels disks that take that long for a write until
// a failover has begun.
func (c *cluster) moveEverything(delay time.Duration) {
	c.do("failover s1")
	c.await(5*time.Second, "switch", c.leaves(c.nodes[0].addr(), c.sens...))
	time.Sleep(quiet)
	for _, s := range c.sens {
		s.kill()
	}
	for _, n := range c.nodes {
		n.kill()
	}
	for i, n := range c.nodes {
		n.host.PowerOff()
		n.host = c.net.Host(fmt.Sprintf("10.0.5.%d", i+1))
	}
	for _, n := range c.nodes {
		n.start("anew")
	}
	for i, s := range c.sens {
		s.host().PowerOff()
		s.at.Store(c.net.Host(fmt.Sprintf("10.0.6.%d", i+1)))
		s.disk.SetDelay(delay)
		s.configure()
		s.start()
	}
	for end := time.Now().Add(10 * time.Second); delay > 0 && time.Now().Before(end); time.Sleep(10 * time.Millisecond) {
		if m, _ := c.master(c.sens[0]); strings.Contains(m["flags"], "failover_in_progress") {
			break
		}
	}
	for _, s := range c.sens {
		s.disk.SetDelay(0)
	}
	c.await(15*time.Second, "a set that agrees", c.disunited)
	c.nodes[0].kill()
	c.await(5*time.Second, "switch", c.leaves(c.nodes[0].addr(), c.sens...))
}

// A line of sentinel.conf with another address is not followed while the set is where it was,
// and an event says what to do instead.
func TestAddressIgnored(t *testing.T) {
	inUnchecked(t, 1, func(c *cluster) {
		time.Sleep(quiet)
		s := c.sens[0]
		s.kill()
		c.must(os.WriteFile(s.path, fmt.Appendf(nil, sentryConf, "10.0.7.7"), 0o644))
		s.start()
		c.await(rejoined, "a set that agrees", c.disunited)
		if want := `-address-ignored payload="master m 10.0.1.1 6379 10.0.7.7 6379 #`; !strings.Contains(s.log.String(), want) {
			t.Errorf("no %s in its log", want)
		}
	})
}
