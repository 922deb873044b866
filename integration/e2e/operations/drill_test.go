package operations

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

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/admin/shards"
	link "github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// drill is a `vedette drill run` process.
type drill struct {
	*harness.Process
	file string // path of the JSON report
}

// drillLine matches a timeline entry, which starts with a time offset.
var drillLine = regexp.MustCompile(`(?m)^ +[-+]?[\d.]+ m?s  `)

func (d *drill) started() bool { return drillLine.MatchString(d.Out.String()) }

// refused reports whether the drill exited with status 2, meaning it refused to start and changed
// nothing.
func (d *drill) refused() bool { return d.HasExited() && d.State().ExitCode() == 2 }

// startDrill starts a drill. One sentinel address is enough, even if the drill kills that sentinel.
func startDrill(s *harness.Set, scenario string, args ...string) *drill {
	s.T.Helper()
	dir := s.T.TempDir()
	d := &drill{file: filepath.Join(dir, "report.json")}
	d.Process = harness.Launch(s.T, harness.Vedette, 0, dir, append([]string{"drill", "run", scenario, "--yes", "--sentinel", s.Sentinels[0].Addr(),
		"--output", d.file, "--max-outage", harness.WaitTimeout.String()}, args...)...)
	d.Name = "the drill " + scenario
	return d
}

// awaitStart waits until the drill starts, rerunning it if it refuses. It refuses while a server is
// slow to respond or a sentinel is in TILT mode, which happens on a busy host.
func (d *drill) awaitStart() *drill {
	d.T.Helper()
	harness.Eventually(d.T, func() error {
		if d.started() {
			return nil
		}
		said := d.Out.String()
		if d.refused() {
			d.Start()
		}
		return fmt.Errorf("the drill has not begun:\n%s", said)
	})
	return d
}

// awaitServerExit waits until the drill has killed the server whose Done channel is exited.
func (d *drill) awaitServerExit(exited <-chan struct{}) {
	d.T.Helper()
	select {
	case <-exited:
	case <-d.Done():
		d.T.Fatal("the drill exited without killing the server")
	}
}

// drillReport holds the report fields that the tests check.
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
		Clients drillClients `json:"clients"`
		Pause   struct {
			ClientTimeout float64 `json:"client_timeout_ms"`
			Required      bool    `json:"required"`
		} `json:"pause"`
	} `json:"rounds"`
}

// wait waits for the drill to exit with status and returns its report.
func (d *drill) wait(status int) (r drillReport) {
	d.T.Helper()
	<-d.Done()
	if got := d.State().ExitCode(); got != status {
		d.T.Fatalf("exit status %d, want %d", got, status)
	}
	text, err := os.ReadFile(d.file)
	if err == nil {
		err = json.Unmarshal(text, &r)
	}
	if err != nil || len(r.Rounds) != 1 || r.Rounds[0].Writes.Checked == 0 || r.Rounds[0].Writes.Lost > 0 {
		d.T.Fatalf("%v, %+v", err, r)
	}
	return r
}

// keysLeft returns the keys that a drill failed to clean up.
func keysLeft(s *harness.Set, master *harness.Process) string {
	return strings.TrimSpace(harness.Dial(s.T, master).Do("KEYS", "vedette:drill:*").Raw)
}

// A drill refuses to start while failovers are paused. An interrupted drill undoes its fault
// immediately. A complete drill kills the master and waits for it to rejoin.
func TestDrill(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain)
	old := s.Servers[0]

	// Ensure that the drill is interrupted before the sentinels detect the fault, even on a busy host.
	s.SentinelCommand(0, "SET", harness.MasterName, "down-after-milliseconds", "60000")
	s.SentinelCommand(0, "PAUSE", harness.MasterName)
	d := startDrill(s, "freeze-master", "--exec-fault", fmt.Sprint("kill -STOP ", old.PID()), "--exec-heal", fmt.Sprint("kill -CONT ", old.PID()))
	if <-d.Done(); !d.refused() || d.started() {
		t.Fatal("the drill did not refuse, though failovers are paused")
	}
	s.SentinelCommand(0, "RESUME", harness.MasterName)
	d.awaitStart()
	harness.Eventually(t, func() error {
		if !strings.Contains(d.Out.String(), "is disrupted by --exec-fault\n") {
			return fmt.Errorf("no fault yet: %s", d.Out)
		}
		return nil
	})
	d.Signal(syscall.SIGINT)
	if r := d.wait(130); r.Passed || r.Interrupted == "" || len(r.Problems) != 1 {
		t.Errorf("interrupted: %+v", r)
	}
	kept := 0
	for _, p := range s.Sentinels {
		reports, _ := filepath.Glob(filepath.Join(p.Dir, "vedette-drills-*", "*.json"))
		kept += len(reports)
	}
	if kept == 0 {
		t.Error("no sentinel stored the report")
	}
	s.AwaitSettled()
	s.SentinelCommand(0, "SET", harness.MasterName, "down-after-milliseconds", fmt.Sprint(harness.DownAfter.Milliseconds()))

	old, err := s.AgreedMaster()
	if err != nil {
		t.Fatal(err)
	}
	d = startDrill(s, "kill-master", "--restarts").awaitStart()
	d.awaitServerExit(old.Done())
	s.AwaitMaster(old)
	old.Restart() // as a service manager would
	r := d.wait(0)
	now, err := s.AgreedMaster()
	if err != nil || !r.Passed || r.Rounds[0].Old != old.Addr() || r.Rounds[0].New != now.Addr() {
		t.Fatalf("%v, %+v", err, r)
	}
	if left := keysLeft(s, now); left != "*0" {
		t.Errorf("keys are left: %q", left)
	}
}

// `vedette drill` refuses a --proxy that does not lead to the master. Without the flag, it asks the
// sentinels for a proxy.
func TestDrillWithProxy(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain, harness.Replicas(1))
	s.AddProxy()
	for _, addr := range []string{"no-port", s.Servers[0].Addr(), s.Servers[1].Addr(), harness.StartVedette(t).Addr()} {
		d := startDrill(s, "switchover", "--proxy", addr)
		if <-d.Done(); !d.refused() {
			t.Fatalf("--proxy %s was accepted", addr)
		}
	}
	for _, p := range s.Sentinels {
		harness.Eventually(t, func() error {
			r, err := harness.QueryAddr(p.Addr(), "SENTINEL", "PROXIES", harness.MasterName)
			if err == nil && len(r.Elems) == 0 {
				err = fmt.Errorf("%s lists no proxy", p.Addr())
			}
			return err
		})
	}
	round := startDrill(s, "switchover", "--timeout", "10s", "--client-timeout", "5m").awaitStart().wait(0).Rounds[0]
	if round.Clients.checkFailoverHidden(t); round.Pause.ClientTimeout != 300_000 || !round.Pause.Required {
		t.Errorf("with --client-timeout: %+v", round.Pause)
	}
	if left := keysLeft(s, s.Servers[1]); left != "*0" {
		t.Errorf("keys are left: %q", left)
	}
}

// A manual failover by Redis Sentinel can lose writes, but the switchover drill must not.
func TestDrillOnRedis(t *testing.T) {
	redis := harness.Need(t, "redis-server")
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain, harness.Servers(redis, redis), harness.Sentinels(redis, 3))
	d := startDrill(s, "switchover").awaitStart()
	r := d.wait(0)
	if !r.Passed || r.Rounds[0].Old != s.Servers[0].Addr() || r.Rounds[0].New != s.Servers[1].Addr() || strings.Contains(d.Out.String(), "dashboard") {
		t.Errorf("%+v", r)
	}
	if p := r.Rounds[0].Pause; p.ClientTimeout != 1000 || p.Required {
		t.Errorf("without --client-timeout: %+v", p)
	}
}

// The move-slots, kill-master and freeze-master drills pass on the shards of a supervised cluster.
func TestLongDrillOfShard(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	// The long node timeout keeps the cluster from holding its own elections.
	c := harness.StartCluster(t, 3, "", "--cluster-node-timeout", "60000")
	addr := func(i int) string { return c.Nodes[i].Addr() }
	s := harness.Monitor(t, c.Nodes[0].Port, harness.Plain)
	harness.AwaitShards(t, s.Sentinels[0], addr(0), addr(1), addr(2))
	for i := range 3 {
		harness.AwaitReplica(t, addr(i))
		for _, p := range s.Sentinels {
			harness.Eventually(t, func() error {
				_, err := harness.Query(p, "SENTINEL", "CKQUORUM", fmt.Sprintf("%s/%d", harness.MasterName, i+1))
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
	d := startDrill(s, "move-slots", "--master", harness.MasterName+"/2").awaitStart()
	r := d.wait(0)
	if after := slots(); !r.Passed || r.Rounds[0].New != addr(1) || !slices.Equal(before, after) || !strings.Contains(d.Out.String(), "writes resumed") {
		t.Errorf("%v became %v: %+v", before, after, r)
	}
	d = startDrill(s, "kill-master", "--restarts", "--master", harness.MasterName+"/1").awaitStart()
	d.awaitServerExit(c.Nodes[0].Done())
	harness.AwaitShards(t, s.Sentinels[0], addr(3), addr(1), addr(2))
	if err := c.Nodes[0].Start(); err != nil { // as a service manager would
		t.Fatal(err)
	}
	if r := d.wait(0); !r.Passed || r.Rounds[0].Old != addr(0) || r.Rounds[0].New != addr(3) {
		t.Errorf("%+v", r)
	}
	if r := startDrill(s, "freeze-master", "--master", harness.MasterName+"/2").awaitStart().wait(0); !r.Passed || r.Rounds[0].New != addr(4) {
		t.Errorf("%+v", r)
	}
	for i := 2; i <= 4; i++ {
		if left, err := harness.QueryAddr(addr(i), "KEYS", "vedette:drill:*"); err != nil || len(left.Elems) > 0 {
			t.Errorf("%s still has %v, %v", addr(i), left.Elems, err)
		}
	}
}
