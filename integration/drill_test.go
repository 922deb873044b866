package integration

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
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
	t    *testing.T
	cmd  *exec.Cmd
	out  *lockedBuffer
	file string        // of the report
	done chan struct{} // closed when it has ended
}

// drillLine is a line of the timeline, which begins with its time.
var drillLine = regexp.MustCompile(`(?m)^ +[-+]?[\d.]+ m?s  `)

// startDrill returns when a drill has begun. It refuses to while a server does not answer in time or
// a sentinel is in TILT, as happens on a busy machine.
func (s *set) startDrill(scenario string, args ...string) (d *drill) {
	s.t.Helper()
	eventually(s.t, func() error {
		const notBegun = 2
		if d == nil || d.ended() && d.cmd.ProcessState.ExitCode() == notBegun {
			refused := d
			if d = s.launchDrill(scenario, args); refused != nil {
				s.t.Logf("the drill did not begin:\n%s", refused.out)
			}
		}
		if !drillLine.MatchString(d.out.String()) {
			return fmt.Errorf("the drill has not begun:\n%s", d.out)
		}
		return nil
	})
	return d
}

func (s *set) launchDrill(scenario string, args []string) *drill {
	s.t.Helper()
	d := &drill{t: s.t, out: &lockedBuffer{}, file: filepath.Join(s.t.TempDir(), "report.json"), done: make(chan struct{})}
	// One sentinel is enough, also if it is the one that ends.
	d.cmd = exec.Command(vedette, append([]string{"drill", "run", scenario, "--yes", "--sentinel", s.sentinels[0].Addr(),
		"--output", d.file, "--max-outage", patience.String()}, args...)...)
	d.cmd.Stdout, d.cmd.Stderr = d.out, d.out
	d.cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := d.cmd.Start(); err != nil {
		s.t.Fatal(err)
	}
	go func() {
		defer close(d.done)
		_ = d.cmd.Wait()
	}()
	return d
}

func (d *drill) ended() bool {
	select {
	case <-d.done:
		return true
	default:
		return false
	}
}

// awaitEndOf waits until the drill has ended a server, which closes gone.
func (d *drill) awaitEndOf(gone <-chan struct{}) {
	d.t.Helper()
	select {
	case <-gone:
	case <-d.done:
		d.t.Fatalf("the drill has ended, and the server has not:\n%s", d.out)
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
	<-d.done
	if got := d.cmd.ProcessState.ExitCode(); got != status {
		d.t.Fatalf("exit status %d, want %d:\n%s", got, status, d.out)
	}
	text, err := os.ReadFile(d.file)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil || len(r.Rounds) != 1 || r.Rounds[0].Writes.Checked == 0 || r.Rounds[0].Writes.Lost > 0 {
		d.t.Fatalf("%v, %+v\n%s", err, r, d.out)
	}
	return r
}

// keysLeft are the keys that a drill has not removed.
func (s *set) keysLeft(master *process) string {
	return strings.TrimSpace(dial(s.t, master).do("KEYS", "vedette:drill:*").raw)
}

// A drill on sentinels of ours that is interrupted puts things back at once; one that may go on
// takes the set through the death of its master and its return.
func TestDrill(t *testing.T) {
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.addSentinels(vedette, 3)
	old := s.data[0]

	d := s.startDrill("freeze-master", "--exec-fault", fmt.Sprint("kill -STOP ", old.PID()), "--exec-heal", fmt.Sprint("kill -CONT ", old.PID()))
	eventually(t, func() error {
		if !strings.Contains(d.out.String(), "is hit by --exec-fault\n") {
			return fmt.Errorf("no fault yet: %s", d.out)
		}
		return nil
	})
	_ = d.cmd.Process.Signal(os.Interrupt)
	if r := d.end(130); r.Passed || r.Interrupted == "" || len(r.Problems) != 1 {
		t.Errorf("interrupted: %+v\n%s", r, d.out)
	}
	kept := 0
	for _, p := range s.sentinels {
		reports, _ := filepath.Glob(filepath.Join(p.Dir, "vedette-drills-*", "*.json"))
		kept += len(reports)
	}
	if kept == 0 {
		t.Errorf("no sentinel keeps the report:\n%s", d.out)
	}
	s.awaitSettled()

	old, err := s.agreed()
	if err != nil {
		t.Fatal(err)
	}
	d = s.startDrill("kill-master", "--restarts")
	d.awaitEndOf(old.Done())
	s.awaitMaster(old)
	old.restart() // as a service manager would
	r := d.end(0)
	now, err := s.agreed()
	if err != nil || !r.Passed || r.Rounds[0].Old != old.Addr() || r.Rounds[0].New != now.Addr() {
		t.Fatalf("%v, %+v\n%s", err, r, d.out)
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
	d := s.startDrill("switchover")
	r := d.end(0)
	if !r.Passed || r.Rounds[0].Old != s.data[0].Addr() || r.Rounds[0].New != s.data[1].Addr() || strings.Contains(d.out.String(), "dashboard") {
		t.Errorf("%+v\n%s", r, d.out)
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
	d := s.startDrill("move-slots", "--master", setName+"/2")
	r := d.end(0)
	if after := slots(); !r.Passed || r.Rounds[0].New != addr(1) || !slices.Equal(before, after) || !strings.Contains(d.out.String(), "writes again") {
		t.Errorf("%v became %v: %+v\n%s", before, after, r, d.out)
	}
	d = s.startDrill("kill-master", "--restarts", "--master", setName+"/1")
	d.awaitEndOf(c.Nodes[0].Done())
	awaitShards(t, s.sentinels[0], addr(3), addr(1), addr(2))
	if err := c.Nodes[0].Start(); err != nil { // as a service manager would
		t.Fatal(err)
	}
	if r := d.end(0); !r.Passed || r.Rounds[0].Old != addr(0) || r.Rounds[0].New != addr(3) {
		t.Errorf("%+v\n%s", r, d.out)
	}
	if r := s.startDrill("freeze-master", "--master", setName+"/2").end(0); !r.Passed || r.Rounds[0].New != addr(4) {
		t.Errorf("%+v", r)
	}
	for i := 2; i <= 4; i++ {
		if left, err := askAt(addr(i), "KEYS", "vedette:drill:*"); err != nil || len(left.elems) > 0 {
			t.Errorf("%s still has %v, %v", addr(i), left.elems, err)
		}
	}
}
