package operations

import (
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// devStatus is the output of `vedette dev --json`.
type devStatus struct {
	Port                    int
	ControlPort             int `json:"control_port"`
	Dashboard, Profile, Dir string
}

// devSession is a running `vedette dev`.
type devSession struct {
	*child.Process
	t           *testing.T
	status      devStatus
	db, control *redis.Client
}

// startDev runs `vedette dev` on free ports, and returns once it has announced that it is ready.
func startDev(t *testing.T, tmp, password string, args ...string) *devSession {
	t.Helper()
	s := &devSession{t: t, Process: &child.Process{Program: harness.Vedette, Output: &harness.LockedBuffer{},
		Args: append([]string{"dev", "--free-ports", "--json"}, args...),
		// The variables of another deployment must not reach the proxy.
		Env: []string{"TMPDIR=" + tmp, "VEDETTE_DEV_PASSWORD=" + password, "VEDETTE_PASSWORD=other", "VEDETTE_MASTER=other"}}}
	if err := s.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(s.Kill)
	if err := s.Until(t.Context(), harness.WaitTimeout, func() error { return json.Unmarshal([]byte(s.Output.String()), &s.status) }); err != nil {
		t.Fatal(err)
	}
	connect := func(port int) *redis.Client {
		c := redis.NewClient(&redis.Options{Addr: fmt.Sprint("127.0.0.1:", port), Password: password, MaxRetries: -1, ReadTimeout: harness.WaitTimeout})
		t.Cleanup(func() { c.Close() })
		return c
	}
	s.db, s.control = connect(s.status.Port), connect(s.status.ControlPort)
	return s
}

// do sends a command to the control port, and checks the beginning of the reply or the error.
func (s *devSession) do(want string, args ...any) {
	s.t.Helper()
	reply, err := s.control.Do(s.t.Context(), args...).Result()
	if err != nil {
		reply = err
	}
	if got := fmt.Sprint(reply); !strings.HasPrefix(got, want) {
		s.t.Fatalf("%v: got %q, want %q\n%s", args, got, want, s.Output)
	}
}

func (s *devSession) awaitStatus(want string) {
	s.t.Helper()
	harness.Eventually(s.t, func() error {
		if text := fmt.Sprint(s.control.Do(s.t.Context(), "status").Val()); !strings.Contains(text, want) {
			return fmt.Errorf("STATUS lacks %s: %s", want, text)
		}
		return nil
	})
}

func (s *devSession) incr(want int64) {
	s.t.Helper()
	if n, err := s.db.Incr(s.t.Context(), "n").Result(); err != nil || n != want {
		s.t.Fatalf("INCR: %d, %v, want %d\n%s", n, err, want, s.Output)
	}
}

func (s *devSession) stop(sig syscall.Signal) {
	s.t.Helper()
	_ = s.Signal(sig)
	<-s.Done()
	if !s.State().Success() {
		s.t.Errorf("after %v: %v\n%s", sig, s.State(), s.Output)
	}
	if left := processesMentioning(s.status.Dir); len(left) > 0 {
		s.t.Errorf("still running: %q", left)
	}
}

// Faults follow each other without sleeps, a client without retries notices none, and Ctrl-C leaves
// nothing behind.
func TestDevFaults(t *testing.T) {
	harness.Parallel(t)
	tmp := t.TempDir()
	s := startDev(t, tmp, "")
	s.incr(1)
	s.do("OK Killed the master data-1", "crash")
	s.incr(2)
	s.do("ERR a fault is active (data-1 killed)", "crash")
	s.do("OK Started", "freeze", "nowait")
	s.do("ERR a fault is active", "wait")
	s.do("OK Healed", "heal")
	s.awaitStatus(`"state":"ready"`)
	s.do("OK Killed", "crash")
	s.do("1", "wait")
	s.awaitStatus(`"state":"degraded"`)
	s.do("OK Started", "heal", "nowait")
	s.do("OK Moved the master", "failover")
	s.incr(3)
	s.do("OK Froze", "freeze")
	s.do("OK Healed", "heal")
	s.incr(4)
	s.do("OK Nothing to heal", "heal")
	checkDevHealsAnExit(s)
	checkDevDashboard(s)
	checkDevControlClients(s)
	s.do("OK Froze", "freeze")
	s.stop(syscall.SIGINT)
	for _, want := range []string{"Killed the master data-1", " is the new master after ", "Healed: ", "sentinel-1 exited"} {
		if !strings.Contains(s.Output.String(), want) {
			t.Errorf("no %q in\n%s", want, s.Output)
		}
	}
	if left, _ := os.ReadDir(tmp); len(left) > 0 {
		t.Errorf("left behind: %v", left)
	}
}

func checkDevHealsAnExit(s *devSession) {
	s.t.Helper()
	// The status is 0 or 1, depending on whether the connection closes before the reply.
	_ = exec.Command(harness.Vedette, "cli", "--profile", s.status.Profile, "-p", strconv.Itoa(devPorts(s.t, s.status.Dir)[0].Sentinel), "shutdown").Run()
	s.awaitStatus("sentinel-1 exited")
	s.do("OK Healed", "heal")
}

func devPorts(t *testing.T, dir string) []struct{ Server, Sentinel int } {
	t.Helper()
	var stored struct {
		Hosts []struct{ Server, Sentinel int }
	}
	text, err := os.ReadFile(filepath.Join(dir, "ports.json"))
	if err != nil || json.Unmarshal(text, &stored) != nil {
		t.Fatalf("ports.json: %v: %s", err, text)
	}
	return stored.Hosts
}

// checkDevDashboard checks that the dashboard needs no TLS, and that its actions take the printed login.
func checkDevDashboard(s *devSession) {
	s.t.Helper()
	url := strings.Replace(s.status.Dashboard, "//", "//admin:admin@", 1) + "/api/v1/masters/mymaster/resume"
	r, err := http.Post(url, "application/json", strings.NewReader(`{"confirm": "mymaster"}`))
	if err != nil {
		s.t.Fatal(err)
	}
	defer r.Body.Close()
	if body, _ := io.ReadAll(r.Body); r.StatusCode != http.StatusOK {
		s.t.Errorf("%s: %s", r.Status, body)
	}
}

// checkDevControlClients checks that installed libraries get through their handshakes on the control port.
func checkDevControlClients(s *devSession) {
	s.t.Helper()
	port := strconv.Itoa(s.status.ControlPort)
	for _, c := range []struct{ program, probe, script string }{
		{"node", `require("redis")`, `const c = require("redis").createClient({url: "redis://127.0.0.1:` + port + `"});
			c.connect().then(() => c.sendCommand(["HEAL"])).then(r => { console.log(r); c.quit() })`},
		{"ruby", `require "redis"`, `require "redis"; puts Redis.new(host: "127.0.0.1", port: ` + port + `, timeout: 60).call("HEAL")`},
	} {
		run := func(script string) (string, error) {
			cmd := exec.Command(c.program, "-e", script)
			cmd.Env = append(os.Environ(), "NODE_PATH=/usr/share/nodejs")
			return harness.Output(s.t, cmd, harness.WaitTimeout)
		}
		if _, installed := skip.OptionalProgram(s.t, c.program); !installed {
			continue
		}
		if _, err := run(c.probe); err != nil {
			skip.Part(s.t, skip.Reason{Kind: skip.KindMissing, Detail: "the Redis library of " + c.program})
			continue
		}
		if out, err := run(c.script); err != nil || !strings.Contains(out, "OK Nothing to heal") {
			s.t.Errorf("%s: %v: %s", c.program, err, out)
		}
	}
}

// Kept data survives kill -9 during a fault, a move of the directory, and a change of the password.
func TestDevKeepsData(t *testing.T) {
	harness.Parallel(t)
	tmp := t.TempDir()
	dir, moved := filepath.Join(tmp, "first dir"), filepath.Join(tmp, "second")
	refused := func(dir, want string) {
		t.Helper()
		if out, err := harness.Output(t, exec.Command(harness.Vedette, "dev", "--free-ports", "--dir", dir), harness.WaitTimeout); err == nil || !strings.Contains(out, want) {
			t.Errorf("%v: got %q, want %q", err, out, want)
		}
	}
	s := startDev(t, tmp, "", "--dir", dir)
	s.incr(1)
	refused(dir, "another vedette dev is running")
	s.do("OK Killed", "crash")
	s.incr(2) // the first master lacks this write
	hosts := devPorts(t, dir)
	s.Kill()
	for _, host := range hosts {
		harness.Ports.Reserve(host.Server) // immediately, before another test takes the block
	}
	harness.Eventually(t, func() error {
		if left := processesMentioning(dir); len(left) > 0 {
			return fmt.Errorf("still running: %q", left)
		}
		return nil
	})
	if err := os.Rename(dir, moved); err != nil {
		t.Fatal(err)
	}
	port := devPorts(t, moved)[1].Server
	var taken net.Listener
	harness.Eventually(t, func() (err error) { // an exiting process loses its command line before its sockets
		taken, err = net.Listen("tcp", fmt.Sprint("127.0.0.1:", port))
		return err
	})
	refused(moved, fmt.Sprint("needs port ", port))
	taken.Close()

	s = startDev(t, tmp, "se cret", "--dir", moved)
	s.incr(3)
	if _, err := harness.QueryAddr(fmt.Sprint("127.0.0.1:", s.status.Port), "GET", "n"); err == nil || strings.Contains(s.Output.String(), "se cret") {
		t.Errorf("the password is not required, or is printed: %v\n%s", err, s.Output)
	}
	s.stop(syscall.SIGTERM)
	if err := os.Remove(filepath.Join(moved, "ports.json")); err != nil {
		t.Fatal(err)
	}
	refused(moved, "has data, but")
}

// The commands in docs/tutorial.md, docs/how-to/dev.md and the README work.
func TestDevPage(t *testing.T) {
	harness.Need(t, "redis-cli")
	harness.Parallel(t)
	tmp, port, control := t.TempDir(), harness.FreePort(t), harness.FreePort(t)
	env := []string{"TMPDIR=" + tmp, "PATH=" + filepath.Dir(harness.Vedette) + ":" + os.Getenv("PATH"), fmt.Sprint("VEDETTE_DEV_CONTROL_PORT=", control)}
	start := strings.TrimSpace(harness.CodeOf(t, "how-to/dev.md", "Starting", "")[0])
	p := &child.Process{Program: "sh", Args: []string{"-c", fmt.Sprintf("exec %s --port %d --dashboard-port %d", start, port, harness.FreePort(t))}, Env: env, Output: &harness.LockedBuffer{}}
	if err := p.Start(); err != nil {
		t.Fatal(err)
	}
	defer p.Kill()
	if err := p.Until(t.Context(), harness.WaitTimeout, func() error {
		if !strings.Contains(p.Output.String(), fmt.Sprintf("Connect    redis://127.0.0.1:%d  (no password)", port)) {
			return fmt.Errorf("no banner in %q", p.Output)
		}
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	checkTutorial(t, start, port, env)
	quickStart := harness.CodeOf(t, "../README.md", "Quick start", "")
	harness.Equal(t, quickStart[0], "./"+start+"\n")
	localize := strings.NewReplacer("./vedette", "vedette", "6390", strconv.Itoa(control), "cli incr", fmt.Sprintf("cli -p %d incr", port))
	for _, example := range []struct{ script, want string }{
		{harness.CodeOf(t, "how-to/dev.md", "Injecting faults", "")[0], "\n2\nHealed"},
		{quickStart[1], "\n4\nHealed"},
		{harness.CodeOf(t, "how-to/dev.md", "Test suites", "")[0], "OK Started"},
		{harness.CodeOf(t, "how-to/dev.md", "Other tools", "")[0], "appendfsync\nalways"},
	} {
		cmd := exec.Command("bash", "-ec", localize.Replace(example.script))
		cmd.Env = append(os.Environ(), env...)
		if out, err := harness.Output(t, cmd, harness.WaitTimeout); err != nil || !strings.Contains(out, example.want) {
			t.Errorf("%s: %v\n%s", example.script, err, out)
		}
	}
}

func TestDevPagePython(t *testing.T) {
	const python = "/usr/bin/python3"
	if exec.Command(python, "-c", "import redis").Run() != nil {
		skip.Missing(t, "python3-redis")
	}
	harness.Parallel(t)
	cmd := exec.Command(python, "-c", harness.CodeOf(t, "how-to/dev.md", "Test suites", "python")[0])
	cmd.Env = append(os.Environ(), "TMPDIR="+t.TempDir(), "PATH="+filepath.Dir(harness.Vedette)+":"+os.Getenv("PATH"))
	if out, err := harness.Output(t, cmd, 2*harness.WaitTimeout); err != nil {
		t.Errorf("%v\n%s", err, out)
	}
}
