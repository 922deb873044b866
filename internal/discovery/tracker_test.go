package discovery

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
)

// reportOf returns what the sentinel at addr reports. The servers A, B and C are one replica set, with the
// sentinels a, b and c. X, Y and Z are another, whose sentinels have other IDs. M is a new address of A.
func reportOf(addr, master string, epoch uint64) *Report {
	r := &Report{Sentinel: addr, ID: addr, Master: Config{master, epoch}, Replicas: []string{"A", "B", "C"}, AllReplicas: true}
	peers := []string{"a", "b", "c"}
	switch master {
	case "M":
		r.Replicas = []string{"N"}
	case "X", "Y", "Z":
		r.ID, r.Replicas, peers = "other "+addr, []string{"X", "Y", "Z"}, []string{"y", "z"}
	}
	for _, p := range peers {
		if p != addr {
			r.Peers = append(r.Peers, Peer{p, p})
		}
	}
	return r
}

func TestTrackerChoosesTheMaster(t *testing.T) {
	// A step is "second sentinel master epoch expected". The master "-" is a failed poll, or none expected.
	// The step "seeds xyz" changes the seeds.
	const running = "0 a A 5 -, 0 b A 5 A, 0 c A 5 A, "
	for name, tt := range map[string]struct{ seeds, steps string }{
		"the highest epoch wins":           {"abc", running + "0 a B 6 B, 0 b A 5 B, 0 c A 5 B, 60 b A 5 B"},
		"a stale minority never reverts":   {"abc", running + "0 a B 6 B, 0 a - 0 B, 0 b - 0 B, 1 c A 5 B, 600 c A 5 B"},
		"a majority has time to catch up":  {"abc", running + "0 a B 6 B, 0 a - 0 B, 2 b A 5 B, 3 c B 6 B, 60 b A 5 B"},
		"all sentinels are down":           {"abc", running + "0 a - 0 A, 0 b - 0 A, 0 c - 0 A, 600 a - 0 A"},
		"one sentinel loses its state":     {"abc", running + "0 a B 0 A, 60 a B 0 A"},
		"all sentinels lose their state":   {"abc", running + "0 a B 0 A, 0 b B 0 A, 0 c B 0 A, 5 a B 0 B, 5 b C 1 C"},
		"the address changes in the epoch": {"abc", running + "0 a B 5 B, 0 b A 5 B, 60 c A 5 B, 60 b B 5 B"},
		"only a minority is reachable":     {"abc", "0 a - 0 -, 0 b - 0 -, 0 c A 5 A, 1 c B 6 B"},
		"one configured sentinel":          {"a", "0 a A 5 A, 0 b B 6 B, 0 a - 0 B, 1 c C 7 C"},
		"all servers get new addresses":    {"abc", running + "0 a M 6 A, 0 b M 6 M, 60 c A 5 M, 60 a - 0 M, 60 b - 0 M, 600 c A 5 M"},

		"a foreign sentinel takes an address":     {"abc", running + "0 c X 9 A, 60 c X 9 A, 60 a B 6 B"},
		"it outlasts our sentinels":               {"abc", running + "0 c X 9 A, 0 a - 0 A, 0 b - 0 A, 600 c X 9 A"},
		"it replies first":                        {"abc", "0 c X 9 -, 0 a A 5 -, 0 b A 5 A"},
		"it ties with one that knows its address": {"abc", "0 c X 9 -, 0 b - 0 -, 0 a A 5 A"},
		"it takes the only configured address":    {"c", "0 c A 5 A, 0 a A 5 A, 0 c X 9 A, 60 c X 9 A"},
		"it was alone at startup":                 {"abc", "0 a - 0 -, 0 b - 0 -, 0 c X 9 X, 0 y X 9 X, 0 z X 9 X, 1 a A 5 X, 1 b A 5 A"},
		"two take addresses, our master serves":   {"abc", running + "0 b X 9 A, 0 c X 9 A, 60 c X 9 A"},
		"the deployment is rebuilt":               {"abc", running + "0 a X 0 A, 0 b X 0 A, 0 c X 0 A, 5 a X 0 X, 5 b Y 1 Y"},
		"it is rebuilt behind one address":        {"a", "0 a A 5 A, 0 b A 5 A, 0 b - 0 A, 0 c - 0 A, 1 a X 0 A, 6 a X 0 X"},

		"new seeds are foreign":      {"abc", running + "seeds xyz, 0 x X 9 A, 0 y X 9 A, 0 z X 9 A, 60 x X 9 A, 60 a B 6 B"},
		"new seeds follow a rebuild": {"abc", running + "0 a - 0 A, 0 b - 0 A, 0 c - 0 A, seeds xyz, 0 x X 0 A, 0 y X 0 A, 5 x X 0 X"},
		"new seeds precede a master": {"xyz", "0 x X 9 -, seeds a, 0 y X 9 -, 0 a A 5 A"},
	} {
		tracker, start := NewTracker(strings.Split(tt.seeds, "")), time.Now()
		for step := range strings.SplitSeq(tt.steps, ", ") {
			if seeds, ok := strings.CutPrefix(step, "seeds "); ok {
				tracker.SetSeeds(strings.Split(seeds, ""))
				continue
			}
			var second time.Duration
			var from, master, want string
			var epoch uint64
			if _, err := fmt.Sscan(step, &second, &from, &master, &epoch, &want); err != nil {
				t.Fatal(err)
			}
			r := reportOf(from, master, epoch)
			if master == "-" {
				r = nil
			}
			if tracker.Observe(start.Add(second*time.Second), from, r); tracker.Master().Addr != strings.Trim(want, "-") {
				t.Errorf("%s: at %q the master is %q", name, step, tracker.Master().Addr)
			}
		}
	}
}

func TestTrackerLearnsAndForgetsSentinels(t *testing.T) {
	tracker, now := NewTracker([]string{"seed"}), time.Now()
	many := &Report{Sentinel: "seed", Master: Config{"A", 1}}
	for i := range 2 * maxSentinels {
		many.Peers = append(many.Peers, Peer{Addr: strconv.Itoa(i)})
	}
	tracker.Observe(now, "seed", many)
	tracker.Observe(now.Add(time.Hour), "seed", nil)
	if n := len(tracker.Sentinels()); n != maxSentinels {
		t.Errorf("%d sentinels are known while all are down", n)
	}
	for _, addr := range []string{"seed", "0"} {
		tracker.Observe(now.Add(2*time.Hour), addr, &Report{Sentinel: addr, ID: "same", Master: many.Master, Peers: many.Peers[:1]})
	}
	if members, known := tracker.Count(); members != 1 || known != 1 {
		t.Errorf("one sentinel with two addresses counts as %d of %d", members, known)
	}
}

func TestChoose(t *testing.T) {
	// Redis Sentinels list any sentinel that reaches them, and we still list a replica that was taken over.
	ours, theirs := reportOf("a", "A", 1), reportOf("c", "X", 9)
	ours.Peers, ours.Replicas, theirs.Peers = []Peer{{"c", theirs.ID}}, []string{"X"}, []Peer{{"a", "a"}, {"b", "b"}}
	if g, err := Choose([]string{"c", "a", "b"}, []*Report{theirs, ours, reportOf("b", "A", 1)}); err != nil || g.Newest().Master.Addr != "A" {
		t.Errorf("entangled deployments: %v, %v", g, err)
	}
	// Without the permission to list replicas, or to read the ID, the peers identify the deployment, even
	// if the seeds are host names.
	reports := []*Report{reportOf("a", "A", 1), reportOf("b", "B", 2), reportOf("c", "X", 9)}
	for _, r := range reports {
		r.Sentinel, r.ID, r.Replicas, r.AllReplicas = r.Sentinel+".example", "", nil, false
	}
	if g, err := Choose([]string{"a.example", "b.example", "c.example"}, reports); err != nil || g.Newest().Master.Addr != "B" {
		t.Errorf("hidden replicas: %v, %v", g, err)
	}
	if _, err := Choose([]string{"a", "x"}, []*Report{reportOf("a", "A", 1), reportOf("x", "X", 9)}); !errors.As(err, new(TieError)) {
		t.Errorf("a tie: %v", err)
	}
}

// A frozen sentinel delays one call briefly, and a fast foreign one does not win against slow ones.
func TestFinderWaitsOnlyAsNeeded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		delays := map[string]time.Duration{"a": 300 * time.Millisecond, "b": 300 * time.Millisecond, "d": 0, "e": time.Hour, "foreign": 0}
		f := NewFinder("m", []string{"foreign", "a", "b", "d", "e"}, func(ctx context.Context, addr string, _ ...[]any) ([]resp.Value, error) {
			select {
			case <-time.After(delays[addr]):
			case <-ctx.Done():
				return nil, ctx.Err()
			}
			host := "ours"
			if addr == "foreign" {
				host = addr
			}
			return slices.Insert(make([]resp.Value, 4), 1, resp.Value{Array: []resp.Value{{Str: []byte(host)}, {Str: []byte("1")}}}), nil
		})
		for _, want := range []time.Duration{300*time.Millisecond + stragglerWait, 300 * time.Millisecond} {
			began := time.Now()
			found := f.Find(t.Context())
			if took := time.Since(began); took != want || found.Members.Newest().Master.Addr != "ours:1" || found.Errors["foreign"] != ErrForeign {
				t.Errorf("after %v, want %v: %+v", took, want, found)
			}
		}
	})
}
