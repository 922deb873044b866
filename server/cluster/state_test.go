package cluster

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// start is the initial simulated time.
var start = time.UnixMilli(1_700_000_000_000)

// ids returns a generator of sequential node IDs, starting at 1.
func ids() func() string {
	next := 0
	return func() string {
		next++
		return id(next)
	}
}

func id(n int) string { return fmt.Sprintf("%040x", n) }

func options() Options { return Options{NewID: ids(), Offset: func() int64 { return 0 }} }

func config() Config {
	return Config{Announce: Address{Port: 7000, BusPort: 17000}, NodeTimeout: 15 * time.Second, FullCoverage: true}
}

func allSlots() []int {
	all := make([]int, Slots)
	for i := range all {
		all[i] = i
	}
	return all
}

// A slot is served only while this node owns it, it is stable, and the cluster is up.
func TestRoute(t *testing.T) {
	s := New(config(), options())
	check := func(when string, slot int, want Route) {
		t.Helper()
		s.Turn(start)
		if got := s.Route(slot); got != want {
			t.Errorf("%s: Route(%d) = %d, want %d", when, slot, got, want)
		}
	}
	if err := s.AddSlots(allSlots()[1:]); err != nil {
		t.Fatal(err)
	}
	check("a slot has no owner", 5, 0)
	if err := s.AddSlots([]int{0}); err != nil {
		t.Fatal(err)
	}
	check("all slots are ours", 5, Serve)
	if err := s.SetMigrating(5, s.Myself().ID); err != nil {
		t.Fatal(err)
	}
	check("open", 5, 0)
	check("another slot is open", 6, Serve)
	s.SetStable(5)
	check("closed", 5, Serve)
	if err := s.DelSlots([]int{7}); err != nil {
		t.Fatal(err)
	}
	check("another slot is unassigned", 5, 0)
	c := config()
	c.FullCoverage = false
	s.Configure(c)
	check("full coverage not required", 5, Serve)
}

// ADDSLOTS and DELSLOTS change all slots or none.
func TestAllSlotsOrNone(t *testing.T) {
	s := New(config(), options())
	for _, c := range []struct {
		do    func([]int) error
		slots []int
		want  string
	}{
		{s.AddSlots, []int{1, 2, 2}, "Slot 2 specified multiple times"},
		{s.AddSlots, []int{1, Slots}, "Invalid or out of range slot"},
		{s.AddSlots, []int{1, 2, 4}, "<nil>"},
		{s.AddSlots, []int{3, 2}, "Slot 2 is already busy"},
		{s.DelSlots, []int{1, 3}, "Slot 3 is already unassigned"},
		{s.DelSlots, []int{4}, "<nil>"},
	} {
		if got := fmt.Sprint(c.do(c.slots)); got != c.want {
			t.Errorf("%v: %s, want %s", c.slots, got, c.want)
		}
	}
	if got := s.Ranges(); len(got) != 1 || got[0] != (Range{1, 2, s.Myself()}) {
		t.Errorf("slots are %v, want 1-2", got)
	}
}

// A nodes.conf from Redis 7.0.15 round-trips unchanged, except for the added shard-id variable.
func TestLoadRedisNodesConf(t *testing.T) {
	text := id(1) + " 10.0.0.1:7000@17000 myself,master - 0 0 3 connected 0-2 5 [5->-" + id(2) + "] [7-<-" + id(3) + "]\n" +
		id(2) + " 10.0.0.2:7000@17000,two.example master - 0 0 6 disconnected 7-16383\n" +
		id(3) + " 10.0.0.3:7000@17000 master,fail - 0 0 2 disconnected\n" +
		id(4) + " :0@0 slave,noaddr " + id(2) + " 0 0 6 disconnected\n" +
		"vars currentEpoch 8 lastVoteEpoch 4\n"
	conf := config()
	conf.Announce.IP = "10.0.0.1"
	s, err := Load([]byte(text), conf, options(), start)
	if err != nil {
		t.Fatal(err)
	}
	want := strings.TrimSuffix(text, "\n") + " shard-id " + id(1) + "\n"
	if got := string(s.File()); got != want {
		t.Errorf("written:\n%s\nwant:\n%s", got, want)
	}
	again, err := Load(s.File(), conf, options(), start)
	if err != nil {
		t.Fatal(err)
	}
	if got := string(again.File()); got != want {
		t.Errorf("written again:\n%s\nwant:\n%s", got, want)
	}
}

// A corrupt nodes.conf is rejected with the line number and the reason.
func TestCorruptNodesConf(t *testing.T) {
	me := id(1) + " 10.0.0.1:7000@17000 myself,master - 0 0 3 connected"
	for _, c := range []struct{ text, want string }{
		{"", "no node has the myself flag"},
		{"\n" + id(1) + " 10.0.0.1", "line 2: found 2 fields, expected at least 8"},
		{strings.ToUpper("a") + me[1:], `is not a valid node ID`},
		{me + "\n" + me, "line 2: node " + id(1) + " is listed twice"},
		{strings.Replace(me, "master", "chief", 1), `unknown flag "chief"`},
		{me + " 5-16384", `slots "5-16384": "16384" is not a slot from 0 to 16383`},
		{me + " [5->-" + id(9) + "]", `is not listed in the file`},
		{me + " [5--" + id(1) + "]", `expected ->- or -<-`},
		{strings.Replace(me, "- 0", id(7)+" 0", 1), `master "` + id(7) + `" is not listed`},
		{me + "\nvars currentEpoch", "line 2: currentEpoch has no value"},
		{me + "\nvars currentEpoch x", "line 2: currentEpoch \"x\""},
	} {
		_, err := Load([]byte(c.text), config(), options(), start)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%q: %v, want %s", c.text, err, c.want)
		}
	}
}
