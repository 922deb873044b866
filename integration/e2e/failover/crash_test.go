package failover

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/integration/internal/workload"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// Three Vedette sentinels handle a master crash, the old master's return, a planned failover and their
// own crashes, with any mix of Redis and Vedette data servers.
func TestFailover(t *testing.T) {
	harness.Parallel(t)
	for _, mix := range []struct {
		name  string
		redis []bool // which of the data servers are Redis
	}{
		{"vedette", []bool{false, false, false}},
		{"redis", []bool{true, true, true}},
		{"mixed", []bool{true, false, true}},
	} {
		t.Run(mix.name, func(t *testing.T) {
			harness.Parallel(t)
			programs := []string{harness.Vedette, harness.Vedette, harness.Vedette}
			for i, redis := range mix.redis {
				if redis {
					programs[i] = harness.Need(t, "redis-server")
				}
			}
			s := harness.StartSet(t, harness.Plain, harness.Servers(programs...))
			killAndRestartMaster(t, s)
			checkPlannedFailover(t, s)
			killSentinels(t, s)
		})
	}
}

// killAndRestartMaster kills the master, checks the failover and its events, and restarts the old
// master.
func killAndRestartMaster(t *testing.T, s *harness.Set) {
	t.Helper()
	old := s.Servers[0]
	var recorders []*harness.EventRecorder
	for _, p := range s.Sentinels {
		recorders = append(recorders, harness.RecordEvents(t, p))
	}
	s.WriteKeys(old, "before")
	old.Kill()
	master := s.AwaitMaster(old)
	s.CheckKeys(master, "before")
	checkFailoverEvents(t, s, recorders, old, master)

	old.Restart()
	harness.Eventually(t, func() error { return s.CheckTopology(master) })
	s.CheckKeys(old, "before")
	s.AwaitSettled()
	replica := fmt.Sprintf(" slave 127.0.0.1:%d 127.0.0.1 %d @ %s 127.0.0.1 %d", old.Port, old.Port, harness.MasterName, master.Port)
	converted := 0
	for _, w := range recorders {
		w.Await(t, []string{"-sdown" + replica})
		converted += w.Count("+convert-to-slave")
		if n := w.Count("+switch-master"); n != 1 {
			t.Errorf("%d +switch-master events for one crash:\n%s", n, strings.Join(w.Seen(), "\n"))
		}
	}
	if converted == 0 {
		t.Error("no sentinel published +convert-to-slave")
	}
}

// checkFailoverEvents compares each sentinel's events with the expected failover sequence.
func checkFailoverEvents(t *testing.T, s *harness.Set, recorders []*harness.EventRecorder, old, master *harness.Process) {
	t.Helper()
	leader := -1
	harness.Eventually(t, func() error {
		leader = slices.IndexFunc(recorders, func(w *harness.EventRecorder) bool { return w.Count("+failover-end") > 0 })
		if leader < 0 {
			return fmt.Errorf("no +failover-end")
		}
		return nil
	})
	id, err := harness.Query(s.Sentinels[leader], "SENTINEL", "MYID")
	if err != nil {
		t.Fatal(err)
	}
	oldMaster := fmt.Sprintf(" master %s 127.0.0.1 %d", harness.MasterName, old.Port)
	chosen := fmt.Sprintf(" slave 127.0.0.1:%d 127.0.0.1 %d @ %s 127.0.0.1 %d", master.Port, master.Port, harness.MasterName, old.Port)
	other := third(s, old, master)
	follower := fmt.Sprintf(" slave 127.0.0.1:%d 127.0.0.1 %d @ %s 127.0.0.1 %d", other.Port, other.Port, harness.MasterName, old.Port)
	vote := "+vote-for-leader " + id.Text + " 1"
	switched := fmt.Sprintf("+switch-master %s 127.0.0.1 %d 127.0.0.1 %d", harness.MasterName, old.Port, master.Port)
	now := func(p *harness.Process) string {
		return fmt.Sprintf(" slave 127.0.0.1:%d 127.0.0.1 %d @ %s 127.0.0.1 %d", p.Port, p.Port, harness.MasterName, master.Port)
	}
	for _, w := range recorders {
		w.Await(t, []string{"+new-epoch 1", vote})
		w.Await(t, []string{switched, "+slave" + now(old)})
		w.Await(t, []string{switched, "+slave" + now(other)})
		w.Await(t, []string{switched, "+sdown" + now(old)})
	}
	// If the failover leader stalls for a second, another sentinel can take over at any step.
	if recorders[leader].Count("+vote-for-leader") > 1 {
		t.Log("the failover leader changed; not checking which sentinel published each step")
		recorders[leader].Await(t, []string{vote, "+elected-leader" + oldMaster, "+failover-end" + oldMaster})
		down, agreed, claims := 0, 0, 0
		for _, w := range recorders {
			down, agreed, claims = down+w.Count("+sdown master"), agreed+w.Count("+odown"), claims+w.Count("+try-failover")
		}
		if down < 2 || agreed == 0 || claims != 1 {
			t.Errorf("%d +sdown of the master, %d +odown and %d +try-failover", down, agreed, claims)
		}
		return
	}

	recorders[leader].Await(t, []string{
		"+sdown" + oldMaster, "+new-epoch 1", "+try-failover" + oldMaster, vote, "+elected-leader" + oldMaster,
		"+failover-state-select-slave" + oldMaster, "+selected-slave" + chosen,
		"+failover-state-send-slaveof-noone" + chosen, "+failover-state-wait-promotion" + chosen,
		"+promoted-slave" + chosen, "+failover-state-reconf-slaves" + oldMaster, switched,
		"+slave-reconf-sent" + follower, "+slave-reconf-done" + follower, "+failover-end" + oldMaster,
	})
	sentinel := fmt.Sprintf(" sentinel %s 127.0.0.1 %d @ %s 127.0.0.1 %d", id.Text, s.Sentinels[leader].Port, harness.MasterName, old.Port)
	odown := regexp.MustCompile(`(?m)^\+odown` + regexp.QuoteMeta(oldMaster) + ` #quorum [23]/2$`)
	// Count the other sentinels that reported +sdown. A stalled one may learn of the switch before it
	// detects the failure.
	agreed := 0
	for i, w := range recorders {
		if i != leader {
			w.Await(t, []string{"+new-epoch 1", vote, "+config-update-from" + sentinel, switched})
			if w.Count("+sdown master") > 0 {
				w.Await(t, []string{"+sdown" + oldMaster, switched})
				agreed++
			}
			if n := w.Count("+try-failover") + w.Count("+elected-leader"); n > 0 {
				t.Errorf("sentinel %d also started a failover", i)
			}
		} else if !odown.MatchString(strings.Join(w.Seen(), "\n")) {
			t.Errorf("no +odown among\n%s", strings.Join(w.Seen(), "\n"))
		}
	}
	if agreed == 0 {
		t.Error("only the failover leader reported the master down")
	}
}

// third returns the data server that is neither a nor b.
func third(s *harness.Set, a, b *harness.Process) *harness.Process {
	i := slices.IndexFunc(s.Servers, func(p *harness.Process) bool { return p != a && p != b })
	return s.Servers[i]
}

// checkPlannedFailover runs a planned failover under write load and verifies every acknowledged write.
func checkPlannedFailover(t *testing.T, s *harness.Set) {
	t.Helper()
	var writers []*workload.KeyWriter
	for i := range 3 {
		writers = append(writers, workload.StartWriter(s, fmt.Sprintf("w%d", i)))
	}
	for _, w := range writers {
		w.AwaitMore(t, 20)
	}
	master := s.FailOver(s.Sentinels[1])
	c := harness.Dial(t, master)
	for _, w := range writers {
		w.AwaitMore(t, 20)
		for _, key := range w.End() {
			if r := c.Do("GET", key); r.Text != "v" {
				t.Errorf("%s was acknowledged, and the new master says %q", key, r.Raw)
			}
		}
	}
	s.AwaitSettled()
}

// killSentinels kills all sentinels together and checks that they report the same master after a
// restart. It also checks that Redis Sentinel can load their rewritten sentinel.conf.
func killSentinels(t *testing.T, s *harness.Set) {
	t.Helper()
	master, err := s.AgreedMaster()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range s.Sentinels {
		harness.Eventually(t, func() error { return checkRewrittenConf(s, p, master) })
	}
	for _, p := range s.Sentinels {
		p.Kill()
	}
	for _, p := range s.Sentinels {
		if err := checkRewrittenConf(s, p, master); err != nil {
			t.Error(err)
		}
	}
	if redis, installed := skip.OptionalProgram(t, "redis-server"); installed {
		checkRedisLoadsConf(t, redis, s.Sentinels[0], master)
	}
	var recorders []*harness.EventRecorder
	for _, p := range s.Sentinels {
		p.Restart()
		r, err := harness.Query(p, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", harness.MasterName)
		if err != nil || s.NodeAt(r.Strings()) != master {
			t.Errorf("after its restart, %s reports master %q, %v", p.Name, r.Strings(), err)
		}
		recorders = append(recorders, harness.RecordEvents(t, p))
	}
	s.AwaitSettled()
	if now, err := s.AgreedMaster(); now != master {
		t.Errorf("the master was %s, and is %v (%v)", master.Name, now, err)
	}
	for _, w := range recorders {
		if n := w.Count("+switch-master"); n > 0 {
			t.Errorf("unexpected +switch-master after a restart: %q", w.Seen())
		}
	}
}

// checkRewrittenConf checks that p's sentinel.conf reflects the state after two failovers.
func checkRewrittenConf(s *harness.Set, p, master *harness.Process) error {
	b, err := os.ReadFile(p.ConfFile)
	if err != nil {
		return err
	}
	text := string(b)
	want := []string{fmt.Sprintf("sentinel monitor %s 127.0.0.1 %d %d", harness.MasterName, master.Port, s.Quorum),
		"sentinel current-epoch 2", "sentinel config-epoch " + harness.MasterName + " 2"}
	for _, d := range s.Servers {
		if d != master {
			want = append(want, fmt.Sprintf("sentinel known-replica %s 127.0.0.1 %d", harness.MasterName, d.Port))
		}
	}
	for _, o := range s.Sentinels {
		if o != p {
			want = append(want, fmt.Sprintf("sentinel known-sentinel %s 127.0.0.1 %d ", harness.MasterName, o.Port))
		}
	}
	for _, line := range want {
		if strings.Count(text, "\n"+line) != 1 {
			return fmt.Errorf("%s: want exactly one line %q in\n%s", p.Name, line, text)
		}
	}
	return nil
}

// checkRedisLoadsConf starts Redis Sentinel with a copy of p's sentinel.conf and checks the loaded
// state.
func checkRedisLoadsConf(t *testing.T, program string, p, master *harness.Process) {
	t.Helper()
	b, err := os.ReadFile(p.ConfFile)
	if err != nil {
		t.Fatal(err)
	}
	dir, port := t.TempDir(), harness.FreePort(t)
	text := strings.ReplaceAll(string(b), p.Dir, dir)
	text = strings.Replace(text, "port "+strconv.Itoa(p.Port), "port "+strconv.Itoa(port), 1)
	file := filepath.Join(dir, "sentinel.conf")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	redis := harness.Launch(t, program, port, dir, file, "--sentinel")
	redis.WaitReady()
	m, err := harness.QueryMap(redis, "SENTINEL", "MASTER", harness.MasterName)
	if err != nil {
		t.Fatal(err)
	}
	redis.Kill()
	for field, want := range map[string]string{"port": strconv.Itoa(master.Port), "config-epoch": "2",
		"num-slaves": "2", "num-other-sentinels": "2", "quorum": "2",
		"down-after-milliseconds": strconv.FormatInt(harness.DownAfter.Milliseconds(), 10)} {
		if m[field] != want {
			t.Errorf("Redis Sentinel reads %s %q, not %q, from\n%s", field, m[field], want, text)
		}
	}
}
