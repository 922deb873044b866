package topology

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"
	"time"
)

// Sentinels learn different changes in different orders, and with different clocks.
func TestTimelinesConverge(t *testing.T) {
	r, start := rand.New(rand.NewPCG(1, 2)), time.Unix(1e9, 0)
	var lines [3]Timeline
	lines[0], _ = lines[0].Merge(Change{ID: "rare", At: start, Kind: ChangeRestore, Text: "restored"}, Change{ID: "x", At: start, Kind: "unknown", Text: "x"})
	for range 600 {
		n, i := r.IntN(200), r.IntN(3)
		lines[i], _ = lines[i].Merge(Change{ID: fmt.Sprint(n), At: start.Add(time.Duration(n*1000+r.IntN(900)) * time.Millisecond), Kind: ChangeFlush, Text: "flushed"})
	}
	for range 2 {
		for i := range lines {
			lines[(i+1)%3], _ = lines[(i+1)%3].Merge(lines[i]...)
		}
	}
	if _, changed := lines[0].Merge(lines[2]...); changed || !reflect.DeepEqual(lines[0], lines[1]) || len(lines[0]) != MaxChangesPerKind+1 || !lines[0].Has("rare") {
		t.Errorf("%v\n%v", lines[0], lines[1])
	}
}

func TestRecentChanges(t *testing.T) {
	var line Timeline
	for i, c := range []Change{{Kind: ChangeStart, Text: "a", Version: "1"}, {Kind: ChangeStart, Text: "a", Version: "1"}, {Kind: ChangeStart, Text: "a", Version: "2"},
		{Kind: ChangeUser, Text: "user x\ndeleted"}, {Kind: ChangeUser, Text: "user x\ndeleted", Addrs: []string{"b"}}} {
		if c.ID, c.At = fmt.Sprint(i), time.Unix(int64(1e9+i), 0); c.Addrs == nil {
			c.Addrs = []string{"a"}
		}
		line, _ = line.Merge(c)
	}
	got := ""
	for _, c := range line.Recent(time.Unix(1e9, 0)) {
		got += c.Kind + ": " + c.Describe() + "; "
	}
	if want := "user: user x?deleted on a and b; version: a restarted with 2 instead of 1; restart: a restarted; "; got != want {
		t.Error(got)
	}
}

// Only what the sentinels do for a request is credited to its author.
func TestRequestNamesTheAuthor(t *testing.T) {
	const sentinel = "10.0.0.2 (user sentinel)"
	at := time.Unix(1e9, 0)
	for _, c := range []struct {
		text, by string
		after    time.Duration
		want     string
	}{
		{"maxmemory changed", sentinel, time.Second, "alice"}, {"user shop created", sentinel, -time.Second, "bob"},
		{"maxmemory-policy changed", sentinel, 0, sentinel}, {"maxmemory changed", sentinel, time.Hour, sentinel},
		{"maxmemory changed", "10.0.0.9 (user admin)", 0, "10.0.0.9 (user admin)"},
	} {
		timeline, _ := Timeline{}.Merge(Request(ChangeSetting, "maxmemory", "alice", "sentinel", at), Request(ChangeUser, "shop", "bob", "sentinel", at),
			Change{ID: "1", At: at.Add(c.after), Kind: ChangeSetting, Text: c.text, By: c.by})
		if got := timeline.Recent(time.Time{}); len(got) != 1 || got[0].By != c.want {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}
