package integration

import (
	"encoding/json"
	"errors"
	"flag"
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

	"github.com/vedette-ha/vedette/internal/tools/admin"
)

var long = flag.Bool("long", false, "run the tests of `make test-long`, too: those that begin with TestLong")

// needLong leaves a test to `make test-long`.
func needLong(t *testing.T) {
	t.Helper()
	if !*long {
		t.Skip("make test-long runs it")
	}
}

// staged is a trouble of a real set.
type staged struct {
	name  string
	stage func(s *set)
	first string // what is said first begins with that; MASTER, REPLICA and SENTINEL are addresses
	// words stand for those of the commands that only an operator knows.
	words map[string]string
	mend  func(s *set) // what the advice asks for, where there is no command
	// passes says that the sentinels end it after some seconds. It is staged again if it was over before all
	// screens had shown it.
	passes bool
}

// Whoever asks gets the same first line, and the commands that it advises heal the set.
func TestLongAdvice(t *testing.T) {
	needLong(t)
	t.Parallel()
	s := newSet(t, vedette, vedette, vedette)
	s.directives = fmt.Sprintf("sentinel http-port %d\n", freePort(t))
	s.addSentinel(vedette)
	http := strings.TrimSpace(strings.TrimPrefix(s.directives, "sentinel http-port "))
	s.directives = ""
	s.addSentinels(vedette, 2)
	s.healthy()
	for _, one := range troubles() {
		t.Run(one.name, func(t *testing.T) {
			s.t = t
			one.test(s, http)
		})
		if t.Failed() {
			return // the set may not be well
		}
	}
}

func (one *staged) test(s *set, http string) {
	master, err := s.agreed()
	if err != nil {
		s.t.Fatal(err)
	}
	i := slices.Index(s.data, master)
	s.data[0], s.data[i] = s.data[i], s.data[0]
	want := strings.NewReplacer("MASTER", master.Addr(), "REPLICA", s.data[1].Addr(), "SENTINEL", s.sentinels[2].Addr()).Replace(one.first)
	one.stage(s)
	var first admin.Warning
	eventually(s.t, func() error {
		var p admin.Snapshot
		out, status := s.look(&p)
		if status == 0 && one.passes {
			one.stage(s)
		}
		if status == 0 || !strings.HasPrefix(p.Warnings[0].Text, want) {
			return fmt.Errorf("status = %d, wants %q\n%s", status, want, out)
		}
		first = p.Warnings[0]
		why, err := ask(s.sentinels[0], "SENTINEL", "WHY", setName)
		if err != nil || !strings.HasPrefix(why.elems[0].text, want) {
			return fmt.Errorf("WHY: %s, %v", strings.Join(why.strings(), "\n"), err)
		}
		if page, err := shown(http); err != nil || !strings.HasPrefix(page, want) {
			return fmt.Errorf("the dashboard: %s, %v", page, err)
		}
		return nil
	})
	s.t.Log(first.Line())
	if one.mend != nil {
		one.mend(s)
	}
	for _, command := range first.Commands {
		s.enter(command, one.words)
	}
	if one.mend == nil && len(first.Commands) == 0 {
		s.t.Error("nothing is advised")
	}
	s.healthy()
}

// shown is the first finding on the page of the set.
func shown(port string) (string, error) {
	r, err := http.Get("http://127.0.0.1:" + port + "/api/v1/masters/" + setName)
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

// tell sends a sentinel a subcommand of SENTINEL that changes something, and again while the others do not
// agree: on a busy machine they may be electing a leader.
func (s *set) tell(sentinel int, args ...string) {
	s.t.Helper()
	eventually(s.t, func() error {
		_, err := ask(s.sentinels[sentinel], append([]string{"SENTINEL"}, args...)...)
		if err != nil && strings.Contains(err.Error(), "Duplicate master name") {
			return nil // an earlier try has arrived
		}
		return err
	})
}

// enter types a command into a shell, as an operator would.
func (s *set) enter(command string, words map[string]string) {
	s.t.Helper()
	for word, value := range words {
		command = strings.ReplaceAll(command, word, value)
	}
	cmd := exec.Command("sh", "-c", command)
	cmd.Env = append(append(os.Environ(), "PATH="+filepath.Dir(vedette)+":"+os.Getenv("PATH")), s.env...)
	cmd.Stdin = strings.NewReader("y\n")
	if strings.HasPrefix(command, "vedette failover") {
		cmd.Args[2] += " --yes"
	}
	out, err := cmd.CombinedOutput()
	if err != nil || strings.Contains(string(out), "(error)") {
		s.t.Errorf("%s: %v\n%s", command, err, out)
	}
}

// troubles of a master, two replicas and three sentinels.
func troubles() []staged {
	config := func(i int, args ...string) func(s *set) {
		return func(s *set) { dial(s.t, s.data[i]).do(append([]string{"CONFIG", "SET"}, args...)...) }
	}
	return []staged{
		{name: "a replica is dead", stage: func(s *set) { s.data[1].Kill() },
			first: "The replica REPLICA does not run", mend: func(s *set) { s.data[1].restart() }},
		{name: "a sentinel is dead", stage: func(s *set) { s.sentinels[2].Kill() },
			first: "The sentinel SENTINEL does not run", mend: func(s *set) { s.sentinels[2].restart() }},
		{name: "failovers are paused", stage: func(s *set) { s.tell(1, "PAUSE", setName) },
			first: "Automatic failovers of " + setName + " are paused"},
		{name: "the quorum is too high", stage: func(s *set) { s.tell(1, "SET", setName, "quorum", "5") },
			first: "The quorum is 5, but there are only 3 sentinels"},
		{name: "memory is full", stage: func(s *set) {
			c := dial(s.t, s.data[0])
			info := infoOf(c.do("INFO", "memory").text)
			used, _ := strconv.Atoi(info["used_memory"])
			c.do("CONFIG", "SET", "maxmemory", strconv.Itoa(used+1<<20))
			for i := 0; i < 1000 && !strings.HasPrefix(c.do("SET", fmt.Sprint("big", i), strings.Repeat("x", 1<<14)).text, "OOM"); i++ {
			}
		}, first: "The master MASTER has reached maxmemory"},
		{name: "a script does not end", stage: func(s *set) {
			s.tell(0, "SET", setName, "down-after-milliseconds", "600000") // after that the sentinels kill it
			s.t.Cleanup(func() { s.tell(0, "SET", setName, "down-after-milliseconds", fmt.Sprint(downAfter.Milliseconds())) })
			c := dial(s.t, s.data[0])
			c.do("CONFIG", "SET", "busy-reply-threshold", "100")
			c.send("EVAL", "while true do end", "0")
		}, first: "The master MASTER is kept busy by a script"},
		{name: "clients are paused", stage: func(s *set) { dial(s.t, s.data[0]).do("CLIENT", "PAUSE", "600000", "WRITE") },
			first: "Somebody paused the clients of the master MASTER"},
		{name: "one set has two names", stage: func(s *set) {
			_, port, _ := net.SplitHostPort(s.data[0].Addr())
			s.tell(0, "MONITOR", "second", "127.0.0.1", port, "2")
		}, first: "MASTER is the master of two sets, " + setName + " and second"},
		{name: "no replica may be promoted", stage: func(s *set) {
			config(1, "replica-priority", "0")(s)
		}, first: "The replica REPLICA could not take over: its replica-priority is 0"},
		{name: "promoted by hand", stage: func(s *set) { dial(s.t, s.data[1]).do("REPLICAOF", "NO", "ONE") },
			first: "The replica REPLICA was made a master by hand", passes: true},
		{name: "a password that the replica lacks", stage: func(s *set) {
			for i := range s.sentinels {
				s.tell(i, "SET", setName, "auth-pass", "secret")
			}
			c := dial(s.t, s.data[0])
			c.do("CONFIG", "SET", "requirepass", "secret", "masterauth", "secret")
			config(2, "requirepass", "secret", "masterauth", "secret")(s)
			config(1, "requirepass", "secret", "masterauth", "wrong")(s)
			c.do("CLIENT", "KILL", "TYPE", "replica")
			s.env = []string{"REDISCLI_AUTH=secret"}
		}, first: "The replica REPLICA", words: map[string]string{"PASSWORD": "secret"}},
		{name: "a password that was changed while all were connected", stage: func(s *set) {
			for _, p := range s.data {
				c := dial(s.t, p)
				c.do("AUTH", "secret")
				c.do("CONFIG", "SET", "requirepass", "other", "masterauth", "other")
			}
			s.env = []string{"REDISCLI_AUTH=other"}
		}, first: "The master MASTER has another password than the sentinels send", words: map[string]string{"PASSWORD": "other"}},
	}
}

// infoOf reads the lines of INFO.
func infoOf(info string) map[string]string {
	m := map[string]string{}
	for line := range strings.Lines(info) {
		k, v, _ := strings.Cut(strings.TrimSpace(line), ":")
		m[k] = v
	}
	return m
}

// The sentinel that is asked is cut off, with the master: it says so, and another one knows. One
// cut cable is one finding.
func TestLongCutOff(t *testing.T) {
	needLong(t)
	t.Parallel()
	x := newIsles(t, 3)
	x.watched(2)
	// It is healthy with one replica, too: both must be known before the cut.
	x.status(2, "vedette status", 0, "HEALTHY", x.addr(2)+":6379  in sync", x.addr(3)+":6379  in sync")
	for _, host := range []int{3, 1} { // a replica's machine, then the master's
		x.cut(host)
		out := x.status(host, "vedette status", 3, "CUT OFF: 1 problem ", "This sentinel ("+x.sentinel(host)+")")
		if strings.Contains(out, "takeover") {
			t.Errorf("on the machine that is cut off:\n%s", out)
		}
		others := []string{x.sentinel(1), x.sentinel(2), x.sentinel(3)}
		others = slices.Delete(others, host-1, host)
		advice := "vedette status --sentinel " + strings.Join(others, ",")
		if !strings.Contains(strings.Join(strings.Fields(out), " "), advice) {
			t.Errorf("no %q in\n%s", advice, out)
		}
		verdict := "DEGRADED: 1 problem "
		if host == 1 { // a partitioned master may have accepted writes
			verdict = "DEGRADED: 1 problem, writes possibly lost "
		}
		x.status(2, advice, 1, verdict, "The machine "+x.addr(host)+" does not answer") // once the others have a leader
		x.heal()
		x.status(host, "vedette status", 0, "HEALTHY")
	}
}

// Three sentinels whose files ask for five never form a cluster. Each must be told, and all are named.
func TestLongQuorumOfFive(t *testing.T) {
	needLong(t)
	t.Parallel()
	x := newIsles(t, 3)
	x.watched(5)
	x.status(1, "vedette status", 1, "The quorum is 5, and there are only 3 sentinels")
	var p admin.Snapshot
	if err := json.Unmarshal([]byte(x.status(1, "vedette status --json", 1)), &p); err != nil || len(p.Warnings[0].Commands) != 3 {
		t.Fatalf("%+v %v", p.Warnings, err)
	}
	for _, command := range p.Warnings[0].Commands {
		x.status(1, command, 0, "OK")
	}
	x.status(1, "vedette status", 0, "HEALTHY")
}

// watched starts a master, two replicas and three sentinels whose files have a quorum.
func (x *isles) watched(quorum int) {
	x.t.Helper()
	for i := 1; i <= 3; i++ {
		args := []string{"server", "--port", "6379", "--protected-mode", "no", "--dir", x.t.TempDir(), "--save", "", "--repl-diskless-sync-delay", "0"}
		if i > 1 {
			args = append(args, "--replicaof", x.addr(1)+" 6379")
		}
		x.start(i, args...)
		dir := x.t.TempDir()
		file := filepath.Join(dir, "sentinel.conf")
		text := fmt.Sprintf("port 26379\nprotected-mode no\ndir %s\nsentinel monitor %s %s 6379 %d\nsentinel down-after-milliseconds %s 2000\n", dir, setName, x.addr(1), quorum, setName)
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			x.t.Fatal(err)
		}
		x.start(i, "sentinel", file)
	}
}

// status types a command on a host until it ends with a status and shows all texts.
func (x *isles) status(host int, command string, want int, texts ...string) (out string) {
	x.t.Helper()
	eventually(x.t, func() error {
		cmd := exec.Command("ip", "netns", "exec", x.host(host), "sh", "-c", command)
		cmd.Env = append(os.Environ(), "PATH="+filepath.Dir(vedette)+":"+os.Getenv("PATH"))
		b, _ := cmd.CombinedOutput()
		out = string(b)
		lacks := slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) })
		if got := cmd.ProcessState.ExitCode(); got != want || lacks {
			return fmt.Errorf("%s = %d, not %d with %q\n%s", command, got, want, texts, out)
		}
		return nil
	})
	x.t.Log("\n" + out)
	return out
}
