package monitoring

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// faultCase is a fault to inject into a running replica set, with its expected diagnosis.
type faultCase struct {
	name   string
	inject func(s *harness.Set)
	// wantPrefix is the expected start of the first finding. MASTER, REPLICA and SENTINEL are replaced
	// with addresses.
	wantPrefix string
	// placeholders holds the values an operator would fill into the suggested commands.
	placeholders map[string]string
	fix          func(s *harness.Set) // applies a remedy that has no command
	// transient means the sentinels repair the fault within seconds. It is injected again if it clears
	// before every interface has reported it.
	transient bool
}

// vedette status, SENTINEL WHY and the dashboard report the same first finding for each fault, and the
// suggested commands restore the replica set to health.
func TestLongRemedies(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	s := harness.StartServers(t, harness.Plain)
	s.SentinelLines = fmt.Sprintf("sentinel http-port %d\n", harness.FreePort(t))
	s.AddSentinel(harness.Vedette)
	http := strings.TrimSpace(strings.TrimPrefix(s.SentinelLines, "sentinel http-port "))
	s.SentinelLines = ""
	s.AddSentinels(harness.Vedette, 2)
	s.AwaitHealthy()
	for _, fc := range faultCases() {
		t.Run(fc.name, func(t *testing.T) {
			s.T = t
			fc.test(s, http)
		})
		if t.Failed() {
			return // skip the other cases: the shared replica set may still be unhealthy
		}
	}
}

func (fc *faultCase) test(s *harness.Set, http string) {
	master, err := s.AgreedMaster()
	if err != nil {
		s.T.Fatal(err)
	}
	i := slices.Index(s.Servers, master)
	s.Servers[0], s.Servers[i] = s.Servers[i], s.Servers[0]
	want := strings.NewReplacer("MASTER", master.Addr(), "REPLICA", s.Servers[1].Addr(), "SENTINEL", s.Sentinels[2].Addr()).Replace(fc.wantPrefix)
	fc.inject(s)
	var first admin.Warning
	harness.Eventually(s.T, func() error {
		var p admin.Snapshot
		out, status := s.StatusJSON(&p)
		if status == 0 && fc.transient {
			fc.inject(s)
		}
		if status == 0 || !strings.HasPrefix(p.Warnings[0].Text, want) {
			return fmt.Errorf("exit status %d, want finding %q\n%s", status, want, out)
		}
		first = p.Warnings[0]
		why, err := harness.Query(s.Sentinels[0], "SENTINEL", "WHY", harness.MasterName)
		if err != nil || !strings.HasPrefix(why.Elems[0].Text, want) {
			return fmt.Errorf("WHY: %s, %v", strings.Join(why.Strings(), "\n"), err)
		}
		if page, err := firstDashboardFinding(http); err != nil || !strings.HasPrefix(page, want) {
			return fmt.Errorf("the dashboard: %s, %v", page, err)
		}
		return nil
	})
	s.T.Log(first.Line())
	if first.Command != "" {
		runShell(s, first.Command, nil)
	}
	if fc.fix != nil {
		fc.fix(s)
	}
	for _, step := range stepsOf(first) {
		runShell(s, step, fc.placeholders)
	}
	s.AwaitHealthy()
}

// firstDashboardFinding returns the replica set's first finding from the dashboard API.
func firstDashboardFinding(port string) (string, error) {
	r, err := http.Get("http://127.0.0.1:" + port + "/api/v1/masters/" + harness.MasterName)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	var m struct{ Findings []admin.Warning }
	if err := json.NewDecoder(r.Body).Decode(&m); err != nil || len(m.Findings) == 0 {
		return "", errors.Join(err, errors.New("no finding"))
	}
	return m.Findings[0].Text, nil
}

// runShell fills in the placeholders and runs command in a shell.
func runShell(s *harness.Set, command string, placeholders map[string]string) {
	s.T.Helper()
	for placeholder, value := range placeholders {
		command = strings.ReplaceAll(command, placeholder, value)
	}
	cmd := exec.Command("sh", "-c", command)
	cmd.Env = append(append(os.Environ(), "PATH="+filepath.Dir(harness.Vedette)+":"+os.Getenv("PATH")), s.Env...)
	cmd.Stdin = strings.NewReader("y\n")
	if strings.HasPrefix(command, "vedette failover") {
		cmd.Args[2] += " --yes"
	}
	out, err := cmd.CombinedOutput()
	if err != nil || strings.Contains(string(out), "(error)") {
		s.T.Errorf("%s: %v\n%s", command, err, out)
	}
}

// setPassword also saves the password. Otherwise, status would report that a restarted replica could not log in.
func setPassword(c *harness.Client, password string) {
	c.Do("CONFIG", "SET", "requirepass", password, "masterauth", password)
	c.Do("CONFIG", "REWRITE")
}

// faultCases returns faults for a deployment of one master, two replicas and three sentinels.
func faultCases() []faultCase {
	config := func(i int, args ...string) func(s *harness.Set) {
		return func(s *harness.Set) {
			harness.Dial(s.T, s.Servers[i]).Do(append([]string{"CONFIG", "SET"}, args...)...)
		}
	}
	return []faultCase{
		{name: "a replica is dead", inject: func(s *harness.Set) { s.Servers[1].Kill() },
			wantPrefix: "The replica REPLICA is not running", fix: func(s *harness.Set) { s.Servers[1].Restart() }},
		{name: "a sentinel is dead", inject: func(s *harness.Set) { s.Sentinels[2].Kill() },
			wantPrefix: "The sentinel SENTINEL is not running", fix: func(s *harness.Set) { s.Sentinels[2].Restart() }},
		{name: "failovers are paused", inject: func(s *harness.Set) { s.SentinelCommand(1, "PAUSE", harness.MasterName) },
			wantPrefix: "Automatic failovers of " + harness.MasterName + " are paused"},
		{name: "the quorum is too high", inject: func(s *harness.Set) { s.SentinelCommand(1, "SET", harness.MasterName, "quorum", "5") },
			wantPrefix: "The quorum is 5, but there are only 3 sentinels"},
		{name: "memory is full", inject: func(s *harness.Set) {
			c := harness.Dial(s.T, s.Servers[0])
			info := harness.InfoFields(c.Do("INFO", "memory").Text)
			used, _ := strconv.Atoi(info["used_memory"])
			c.Do("CONFIG", "SET", "maxmemory", strconv.Itoa(used+1<<20))
			for i := 0; i < 1000 && !strings.HasPrefix(c.Do("SET", fmt.Sprint("big", i), strings.Repeat("x", 1<<14)).Text, "OOM"); i++ {
			}
		}, wantPrefix: "The master MASTER has reached maxmemory"},
		{name: "a script loops forever", inject: func(s *harness.Set) {
			// Raise down-after, or the sentinels would kill the busy script.
			s.SentinelCommand(0, "SET", harness.MasterName, "down-after-milliseconds", "600000")
			s.T.Cleanup(func() {
				s.SentinelCommand(0, "SET", harness.MasterName, "down-after-milliseconds", fmt.Sprint(harness.DownAfter.Milliseconds()))
			})
			c := harness.Dial(s.T, s.Servers[0])
			c.Do("CONFIG", "SET", "busy-reply-threshold", "100")
			c.Send("EVAL", "while true do end", "0")
		}, wantPrefix: "The master MASTER is blocked by a long-running script"},
		{name: "clients are paused", inject: func(s *harness.Set) { harness.Dial(s.T, s.Servers[0]).Do("CLIENT", "PAUSE", "600000", "WRITE") },
			wantPrefix: "CLIENT PAUSE is in effect on the master MASTER"},
		{name: "one set has two names", inject: func(s *harness.Set) {
			_, port, _ := net.SplitHostPort(s.Servers[0].Addr())
			s.SentinelCommand(0, "MONITOR", "second", "127.0.0.1", port, "2")
		}, wantPrefix: "MASTER is the master of two replica sets, " + harness.MasterName + " and second"},
		{name: "no replica may be promoted", inject: func(s *harness.Set) {
			config(1, "replica-priority", "0")(s)
		}, wantPrefix: "The replica REPLICA cannot be promoted: its replica-priority is 0"},
		{name: "a replica was promoted manually", inject: func(s *harness.Set) { harness.Dial(s.T, s.Servers[1]).Do("REPLICAOF", "NO", "ONE") },
			wantPrefix: "The replica REPLICA was promoted manually", transient: true},
		{name: "a replica has the wrong masterauth", inject: func(s *harness.Set) {
			for i := range s.Sentinels {
				s.SentinelCommand(i, "SET", harness.MasterName, "auth-pass", "secret")
			}
			c := harness.Dial(s.T, s.Servers[0])
			replica := harness.Dial(s.T, s.Servers[1])
			setPassword(c, "secret")
			setPassword(harness.Dial(s.T, s.Servers[2]), "secret")
			setPassword(replica, "secret")
			replica.Do("CONFIG", "SET", "masterauth", "wrong")
			replica.Do("CONFIG", "SET", "masterauth", "also wrong") // it tries the previous password too
			c.Do("CLIENT", "KILL", "TYPE", "replica")
			s.Env = []string{"REDISCLI_AUTH=secret"}
		}, wantPrefix: "The replica REPLICA cannot authenticate", placeholders: map[string]string{"PASSWORD": "secret"}},
		{name: "the password changed with connections open", inject: func(s *harness.Set) {
			for _, p := range s.Servers {
				c := harness.Dial(s.T, p)
				c.Do("AUTH", "secret")
				setPassword(c, "other")
			}
			s.Env = []string{"REDISCLI_AUTH=other"}
		}, wantPrefix: "The master MASTER no longer accepts the sentinels' password", placeholders: map[string]string{"PASSWORD": "other"}},
	}
}

// A partitioned sentinel reports the partition and refers the operator to the other sentinels. They
// report the unreachable host as a single finding.
func TestLongPartitionedSentinel(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	n := harness.NewNetwork(t, 3)
	s := harness.StartSet(t, harness.Plain, harness.On(n), harness.Timeouts(2*time.Second, 3*time.Minute))
	// HEALTHY needs only one replica, so also wait until both are in sync.
	awaitOutput(t, n.Hosts[1], "vedette status", 0, "HEALTHY", s.Servers[1].Addr()+"  in sync", s.Servers[2].Addr()+"  in sync")
	for _, host := range []int{2, 0} { // a replica's host, then the master's
		n.Partition(host)
		out := awaitOutput(t, n.Hosts[host], "vedette status", 3, "CUT OFF: This sentinel ("+s.Sentinels[host].Addr()+")")
		if strings.Contains(out, "takeover") {
			t.Errorf("the partitioned host suggests a takeover:\n%s", out)
		}
		advice := "vedette status --sentinel " + strings.Join(slices.Delete(harness.Addrs(s.Sentinels), host, host+1), ",")
		if !strings.Contains(strings.Join(strings.Fields(out), " "), advice) {
			t.Errorf("no %q in\n%s", advice, out)
		}
		health := "DEGRADED: "
		if host == 0 { // a partitioned master may have accepted writes
			health = "DEGRADED, writes possibly lost: "
		}
		// The expected output may appear only after a Raft election.
		awaitOutput(t, n.Hosts[1], advice, 1, health+"The host "+n.IPs[host]+" is unreachable")
		n.Heal()
		awaitOutput(t, n.Hosts[host], "vedette status", 0, "HEALTHY")
	}
}

// Three sentinels configured with a quorum of five never bootstrap a cluster. The remedy must therefore
// list one command per sentinel.
func TestLongQuorumOfFive(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Parallel(t)
	n := harness.NewNetwork(t, 3)
	s := harness.StartServers(t, harness.Plain, harness.On(n), harness.Timeouts(2*time.Second, 3*time.Minute), harness.Quorum(5))
	for range 3 {
		s.AddSentinel(harness.Vedette)
	}
	// Just after the start, the unconfirmed master is the first finding.
	awaitOutput(t, n.Hosts[0], "vedette status", 1, "DEGRADED: The quorum is 5, and there are only 3 sentinels")
	var p admin.Snapshot
	harness.Must(t, json.Unmarshal([]byte(awaitOutput(t, n.Hosts[0], "vedette status --json", 1)), &p))
	i := slices.IndexFunc(p.Warnings, func(w admin.Warning) bool { return w.Kind == "high-quorum" })
	if i < 0 || len(stepsOf(p.Warnings[i])) != 3 {
		t.Fatalf("%+v", p.Warnings)
	}
	for _, command := range stepsOf(p.Warnings[i]) {
		awaitOutput(t, n.Hosts[0], command, 0, "OK")
	}
	awaitOutput(t, n.Hosts[0], "vedette status", 0, "HEALTHY")
}

// awaitOutput reruns command on host until it exits with status want and prints all of texts.
func awaitOutput(t *testing.T, host harness.Host, command string, want int, texts ...string) (out string) {
	t.Helper()
	harness.Eventually(t, func() error {
		cmd := exec.Command("sh", "-c", command)
		cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(harness.Vedette)+":"+os.Getenv("PATH"))
		var b strings.Builder
		cmd.Stdout, cmd.Stderr = &b, &b
		harness.Must(t, host.Do(cmd.Start))
		_ = cmd.Wait() // its outcome is in cmd.ProcessState
		out = b.String()
		missing := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) })
		if got := cmd.ProcessState.ExitCode(); got != want || missing {
			return fmt.Errorf("%s: exit status %d, want %d with output %q\n%s", command, got, want, texts, out)
		}
		return nil
	})
	t.Log("\n" + out)
	return out
}

// stepsOf returns the commands that a finding's prose leaves to the operator's judgment.
func stepsOf(w admin.Warning) []string {
	if parts := strings.Split(w.Remedy, "`"); len(parts) == 3 {
		return strings.Split(parts[1], "; ")
	}
	return nil
}
