package integration

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"

	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tools/shards"
)

// drill is `vedette drill run` on a set.
type drill struct {
	*process
	file string // of the report
}

// drillLine is a line of the timeline, which begins with its time.
var drillLine = regexp.MustCompile(`(?m)^ +[-+]?[\d.]+ m?s  `)

func (d *drill) begun() bool { return drillLine.MatchString(d.out.String()) }

// refused reports that the drill has ended, and says that it has touched nothing.
func (d *drill) refused() bool { return d.ended() && d.State().ExitCode() == 2 }

// drill starts one. It asks one sentinel: that is enough, also if it is the one that ends.
func (s *set) drill(scenario string, args ...string) *drill {
	s.t.Helper()
	dir := s.t.TempDir()
	d := &drill{file: filepath.Join(dir, "report.json")}
	d.process = launch(s.t, vedette, 0, dir, append([]string{"drill", "run", scenario, "--yes", "--sentinel", s.sentinels[0].Addr(),
		"--output", d.file, "--max-outage", patience.String()}, args...)...)
	d.name = "the drill " + scenario
	return d
}

// begin returns when the drill has begun. It refuses to while a server does not answer in time or
// a sentinel is in TILT, as happens on a busy machine: then it is started again.
func (d *drill) begin() *drill {
	d.t.Helper()
	eventually(d.t, func() error {
		if d.begun() {
			return nil
		}
		said := d.out.String()
		if d.refused() {
			d.start()
		}
		return fmt.Errorf("the drill has not begun:\n%s", said)
	})
	return d
}

// awaitEndOf waits until the drill has ended a server, which closes gone.
func (d *drill) awaitEndOf(gone <-chan struct{}) {
	d.t.Helper()
	select {
	case <-gone:
	case <-d.Done():
		d.t.Fatal("the drill has ended, and the server has not")
	}
}

// drillReport is what the tests read of a report.
type drillReport struct {
	Passed      bool     `json:"passed"`
	Problems    []string `json:"problems"`
	Interrupted string   `json:"interrupted"`
	Rounds      []struct {
		Old    string `json:"old_master"`
		New    string `json:"new_master"`
		Writes struct {
			Checked int `json:"checked"`
			Lost    int `json:"lost"`
		} `json:"writes"`
	} `json:"rounds"`
}

// end waits for the end of a drill, and reads its report.
func (d *drill) end(status int) (r drillReport) {
	d.t.Helper()
	<-d.Done()
	if got := d.State().ExitCode(); got != status {
		d.t.Fatalf("exit status %d, want %d", got, status)
	}
	text, err := os.ReadFile(d.file)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil || len(r.Rounds) != 1 || r.Rounds[0].Writes.Checked == 0 || r.Rounds[0].Writes.Lost > 0 {
		d.t.Fatalf("%v, %+v", err, r)
	}
	return r
}

// keysLeft are the keys that a drill has not removed.
func (s *set) keysLeft(master *process) string {
	return strings.TrimSpace(dial(s.t, master).do("KEYS", "vedette:drill:*").raw)
}

// A drill does not begin while failovers are paused. One that is interrupted puts things back at once;
// one that may go on takes the set through the death of its master and its return.
func TestDrill(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	old := s.data[0]

	// The interruption comes before the sentinels notice, also on a busy machine.
	s.tell(0, "SET", setName, "down-after-milliseconds", "60000")
	s.tell(0, "PAUSE", setName)
	d := s.drill("freeze-master", "--exec-fault", fmt.Sprint("kill -STOP ", old.PID()), "--exec-heal", fmt.Sprint("kill -CONT ", old.PID()))
	if <-d.Done(); !d.refused() || d.begun() {
		t.Fatal("the drill did not refuse, though failovers are paused")
	}
	s.tell(0, "RESUME", setName)
	d.begin()
	eventually(t, func() error {
		if !strings.Contains(d.out.String(), "is hit by --exec-fault\n") {
			return fmt.Errorf("no fault yet: %s", d.out)
		}
		return nil
	})
	d.signal(syscall.SIGINT)
	if r := d.end(130); r.Passed || r.Interrupted == "" || len(r.Problems) != 1 {
		t.Errorf("interrupted: %+v", r)
	}
	kept := 0
	for _, p := range s.sentinels {
		reports, _ := filepath.Glob(filepath.Join(p.Dir, "vedette-drills-*", "*.json"))
		kept += len(reports)
	}
	if kept == 0 {
		t.Error("no sentinel keeps the report")
	}
	s.awaitSettled()
	s.tell(0, "SET", setName, "down-after-milliseconds", fmt.Sprint(downAfter.Milliseconds()))

	old, err := s.agreed()
	if err != nil {
		t.Fatal(err)
	}
	d = s.drill("kill-master", "--restarts").begin()
	d.awaitEndOf(old.Done())
	s.awaitMaster(old)
	old.restart() // as a service manager would
	r := d.end(0)
	now, err := s.agreed()
	if err != nil || !r.Passed || r.Rounds[0].Old != old.Addr() || r.Rounds[0].New != now.Addr() {
		t.Fatalf("%v, %+v", err, r)
	}
	if left := s.keysLeft(now); left != "*0" {
		t.Errorf("keys are left: %q", left)
	}
}

// Redis's sentinels lose writes in a failover on request. In a drill they do not.
func TestDrillOnRedis(t *testing.T) {
	redis := need(t, "redis-server")
	t.Parallel()
	s := newSet(t, redis, redis)
	s.addSentinels(redis, 3)
	d := s.drill("switchover").begin()
	r := d.end(0)
	if !r.Passed || r.Rounds[0].Old != s.data[0].Addr() || r.Rounds[0].New != s.data[1].Addr() || strings.Contains(d.out.String(), "dashboard") {
		t.Errorf("%+v", r)
	}
}

// In a cluster that sentinels lead, slots of a shard move away and back under the writes of a drill, and masters
// are killed or frozen, and replaced.
func TestLongDrillOfShard(t *testing.T) {
	needLong(t)
	t.Parallel()
	c := startCluster(t, 3, "", "--cluster-node-timeout", "60000") // votes have no part in it
	addr := func(i int) string { return c.Nodes[i].Addr() }
	s := &set{t: t, sentinels: sentinelsOver(t, c.Nodes[0].Port)}
	awaitShards(t, s.sentinels[0], addr(0), addr(1), addr(2))
	for i := range 3 {
		awaitReplica(t, addr(i))
		for _, p := range s.sentinels {
			eventually(t, func() error {
				_, err := ask(p, "SENTINEL", "CKQUORUM", fmt.Sprintf("%s/%d", setName, i+1))
				return err
			})
		}
	}
	slots := func() (all []string) {
		masters, err := shards.Masters(t.Context(), addr(1), link.Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer shards.CloseMasters(masters)
		for _, m := range masters {
			all = append(all, m.Addr+" "+shards.FormatSlots(m.Slots))
		}
		return all
	}
	before := slots()
	d := s.drill("move-slots", "--master", setName+"/2").begin()
	r := d.end(0)
	if after := slots(); !r.Passed || r.Rounds[0].New != addr(1) || !slices.Equal(before, after) || !strings.Contains(d.out.String(), "writes again") {
		t.Errorf("%v became %v: %+v", before, after, r)
	}
	d = s.drill("kill-master", "--restarts", "--master", setName+"/1").begin()
	d.awaitEndOf(c.Nodes[0].Done())
	awaitShards(t, s.sentinels[0], addr(3), addr(1), addr(2))
	if err := c.Nodes[0].Start(); err != nil { // as a service manager would
		t.Fatal(err)
	}
	if r := d.end(0); !r.Passed || r.Rounds[0].Old != addr(0) || r.Rounds[0].New != addr(3) {
		t.Errorf("%+v", r)
	}
	if r := s.drill("freeze-master", "--master", setName+"/2").begin().end(0); !r.Passed || r.Rounds[0].New != addr(4) {
		t.Errorf("%+v", r)
	}
	for i := 2; i <= 4; i++ {
		if left, err := askAt(addr(i), "KEYS", "vedette:drill:*"); err != nil || len(left.elems) > 0 {
			t.Errorf("%s still has %v, %v", addr(i), left.elems, err)
		}
	}
}
