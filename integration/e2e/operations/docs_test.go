package operations

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
)

// These tests run the examples in docs/ as written. Most other pages are run by the package of their subject.

// fakeHost simulates a host in the documentation's examples. It maps absolute paths into a temporary
// directory, and addresses and ports to loopback.
type fakeHost struct {
	t        *testing.T
	root     string
	localize *strings.Replacer
	port     int      // data server port
	password string   // shared by servers and sentinels
	sentinel string   // sentinel address
	env      []string // additional environment variables
	units    map[string]*harness.Process
}

// newFakeHost returns host number n of a replica set. master is the initial master's port.
func newFakeHost(t *testing.T, n, master int) *fakeHost {
	t.Helper()
	root, port, sentinel := t.TempDir(), harness.FreePort(t), harness.FreePort(t)
	if n == 1 {
		master = port
	}
	for _, dir := range []string{"/etc/systemd/system", "/usr/local/bin", "/var/lib"} {
		if err := os.MkdirAll(root+dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	project, err := filepath.Abs(harness.RepoPath("."))
	if err != nil {
		t.Fatal(err)
	}
	for name, target := range map[string]string{"vedette": harness.Vedette, "deploy": project + "/deploy"} {
		if err := os.Symlink(target, filepath.Join(root, name)); err != nil {
			t.Fatal(err)
		}
	}
	return &fakeHost{t: t, root: root, port: port, sentinel: fmt.Sprint("127.0.0.1:", sentinel), units: map[string]*harness.Process{}, localize: strings.NewReplacer(
		"IP=10.0.0.1 ", fmt.Sprintf("IP=127.0.1.%d ", n), "10.0.0.1 6379", fmt.Sprint("127.0.1.1 ", master),
		"10.0.0.1", "127.0.1.1", "$MASTER 6379", fmt.Sprint("$MASTER ", master),
		"26379", strconv.Itoa(sentinel), "6379", strconv.Itoa(port), "6380", strconv.Itoa(harness.FreePort(t)),
		"/etc/", root+"/etc/", "/var/", root+"/var/", "/usr/local/", root+"/usr/local/", "sleep 1", "sleep 0.1")}
}

// run executes a block of shell commands on the host and returns their output.
func (m *fakeHost) run(block string) string {
	m.t.Helper()
	const shell = `set -e; trap 'kill $(jobs -p) 2>/dev/null || true' EXIT
systemctl() { echo "$@" >&3; read -r <&4; }
`
	requestR, requestW := m.pipe()
	doneR, doneW := m.pipe()
	out := &harness.LockedBuffer{}
	cmd := exec.Command("timeout", "180", "bash", "-c", shell+m.localize.Replace(block))
	cmd.Dir, cmd.Stdout, cmd.Stderr = m.root, out, out
	cmd.Env = append(os.Environ(), "REDISCLI_AUTH="+m.password, "VEDETTE_SENTINELS="+m.sentinel,
		"PATH="+strings.Join([]string{m.root + "/usr/local/bin", filepath.Dir(harness.Vedette), os.Getenv("PATH")}, ":"))
	cmd.Env = append(cmd.Env, m.env...)
	cmd.ExtraFiles = []*os.File{requestW, doneR}
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM}
	if err := cmd.Start(); err != nil {
		m.t.Fatal(err)
	}
	requestW.Close()
	doneR.Close()
	for lines := bufio.NewScanner(requestR); lines.Scan(); {
		m.systemctl(strings.Fields(lines.Text()))
		fmt.Fprintln(doneW)
	}
	if err := cmd.Wait(); err != nil {
		m.t.Fatalf("%v\n%s\n%s", err, block, out)
	}
	return out.String()
}

func (m *fakeHost) pipe() (r, w *os.File) {
	r, w, err := os.Pipe()
	if err != nil {
		m.t.Fatal(err)
	}
	m.t.Cleanup(func() { r.Close(); w.Close() })
	return r, w
}

// systemctl emulates systemd by running the ExecStart command of each unit file.
func (m *fakeHost) systemctl(args []string) {
	m.t.Helper()
	if args[0] == "kill" { // -s SIGNAL UNIT
		m.units[args[3]].Signal(map[string]syscall.Signal{"STOP": syscall.SIGSTOP, "CONT": syscall.SIGCONT}[args[2]])
		return
	}
	for _, unit := range args[1:] {
		if strings.HasPrefix(unit, "-") {
			continue
		}
		if p := m.units[unit]; p != nil && !p.HasExited() {
			p.Stop()
		}
		if args[0] == "disable" {
			continue
		}
		text, err := os.ReadFile(m.root + "/etc/systemd/system/" + unit + ".service")
		if err != nil {
			m.t.Fatal(err)
		}
		_, command, _ := strings.Cut(m.localize.Replace(string(text)), "\nExecStart=")
		command, _, _ = strings.Cut(command, "\n")
		argv := strings.Fields(command)
		port := m.port
		if strings.Contains(unit, "sentinel") {
			port, _ = strconv.Atoi(m.localize.Replace("26379"))
		} else {
			argv = append(argv, "--repl-diskless-sync-delay", "0")
		}
		m.units[unit] = harness.Launch(m.t, argv[0], port, m.root, argv[1:]...)
		m.units[unit].WaitReady()
	}
}

// Three hosts set up by following docs/how-to/without-bundles.md form a replica set, fail over, and complete a
// rolling upgrade.
func TestOperationsPages(t *testing.T) {
	harness.Need(t, "redis-cli")
	harness.Parallel(t)
	install := harness.CodeOf(t, "how-to/without-bundles.md", "Manual installation", "")
	if len(install) != 2 {
		t.Fatalf("%d blocks, want the installation and the wait", len(install))
	}
	var set []*fakeHost
	for n := 1; n <= 3; n++ {
		master := 0
		if n > 1 {
			master = set[0].port
		}
		set = append(set, newFakeHost(t, n, master))
		set[n-1].password = "change-me"
		set[n-1].run(install[0])
	}
	if out := set[0].run(install[1]); !strings.Contains(out, "usable Sentinels. Quorum") {
		t.Errorf("no quorum after installation: %s", out)
	}
	master, replicas := set[:1], set[1:]
	for _, block := range harness.CodeOf(t, "how-to/troubleshooting.md", "", "") {
		// Ignore exit codes, because this sentinel may not know the election result yet.
		if out := set[1].run("set +e\n" + block); !strings.Contains(out, fmt.Sprint("127.0.1.1:", master[0].port)) {
			t.Errorf("the troubleshooting commands do not show the master: %s", out)
		}
	}
	harness.Eventually(t, func() error { // retry during a Raft election
		if out := set[0].run(harness.CodeOf(t, "concepts/no-loss.md", "", "")[0]); strings.Count(out, "OK") != 2 {
			return fmt.Errorf("enabling and disabling no-loss mode: %s", out)
		}
		return nil
	})
	upgrade := harness.CodeOf(t, "how-to/by-hand.md", "Upgrade by hand", "")
	for i, hosts := range [][]*fakeHost{set, replicas, master} {
		for _, m := range hosts {
			m.run(upgrade[i])
		}
	}
	harness.Eventually(t, func() error {
		if out := set[0].run("redis-cli -p 26379 " + harness.CodeOf(t, "concepts/detection.md", "Enabling fast detection", "text")[0]); out != "OK\n" {
			return fmt.Errorf("enabling fast detection: %s", out)
		}
		return nil
	})
}

// The drills in docs/how-to/drills.md pass and produce reports.
func TestDrillsPage(t *testing.T) {
	harness.Parallel(t)
	s := harness.StartSet(t, harness.Plain, harness.Replicas(1))
	m := newFakeHost(t, 1, 0)
	m.sentinel = s.Sentinels[0].Addr()
	for _, blocks := range [][]string{
		harness.CodeOf(t, "how-to/drills.md", "Running a drill", ""),
		harness.CodeOf(t, "how-to/drills.md", "Restore drill", ""),
		harness.CodeOf(t, "how-to/drills.md", "Reports", ""),
		harness.CodeOf(t, "how-to/drills.md", "Scheduled drills", ""),
	} {
		for _, block := range blocks {
			m.run(strings.ReplaceAll(block, "--yes", "--yes --max-outage "+harness.WaitTimeout.String()))
		}
	}
}

// The commands in docs/how-to/migrate.md migrate a sentinel with a Debian-style configuration, and then its
// master, from Redis to Vedette. Finally, they roll the sentinel back to Redis.
func TestMigrationPage(t *testing.T) {
	redis := harness.Need(t, "redis-server")
	blocks := harness.CodeOf(t, "how-to/migrate.md", "Sentinels", "")
	if len(blocks) != 3 {
		t.Fatalf("%d blocks, want 3: migration, check and rollback", len(blocks))
	}
	harness.Parallel(t)
	master := harness.StartRedis(t, "--bind", "127.0.0.1", "127.0.1.1")
	m := newFakeHost(t, 2, master.Port)
	for _, dir := range []string{"/etc/redis", "/var/log/redis", "/var/lib/redis", "/etc/vedette", "/var/lib/vedette-sentinel"} {
		if err := os.MkdirAll(m.root+dir, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	for file, text := range map[string]string{
		"/etc/redis/sentinel.conf": m.localize.Replace("port 26379\nbind 127.0.0.1\ndaemonize yes\npidfile /var/lib/redis/sentinel.pid\n" +
			"logfile /var/log/redis/sentinel.log\ndir /var/lib/redis\nsentinel monitor mymaster 10.0.0.1 6379 1\n"),
		"/etc/redis/redis.conf":                        m.localize.Replace("port 6379\nbind 127.0.0.1\ndir /var/lib/redis\n"),
		"/etc/systemd/system/redis-sentinel.service":   "\nExecStart=" + redis + " /etc/redis/sentinel.conf --sentinel --daemonize no\n",
		"/etc/systemd/system/vedette-sentinel.service": "\nExecStart=" + harness.Vedette + " sentinel /etc/vedette/sentinel.conf\n",
	} {
		if err := os.WriteFile(m.root+file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	m.systemctl([]string{"start", "redis-sentinel"})
	// The old master has its own port, and the sentinel listens only on 127.0.0.1.
	addrs := strings.NewReplacer("10.0.0.1:6379", "$OLD_MASTER", "10.0.0.1:", "127.0.0.1:")
	m.env = []string{"OLD_MASTER=" + master.Addr(), "VEDETTE_TIMEOUT=" + harness.WaitTimeout.String()}
	// The last command, vedette check, exits with 1 for a warning about the temporary directory.
	checks := strings.TrimSpace(harness.CodeOf(t, "how-to/migrate.md", "Compatibility check", "sh")[0])
	m.run(addrs.Replace(checks) + " | grep '^0 errors'")
	m.run(blocks[0])
	if out, want := m.run(blocks[1]), "127.0.1.1\n"+strconv.Itoa(master.Port); !strings.Contains(out, want) {
		t.Errorf("the Vedette sentinel reports %s, want %s", out, want)
	}
	harness.MustOK(t, master.Addr(), "SET", "greeting", "hello")
	steps := strings.SplitAfter(harness.CodeOf(t, "how-to/migrate.md", "Data servers", "")[0], "\n")
	failover := slices.IndexFunc(steps, func(line string) bool { return strings.Contains(line, "sentinel failover") })
	steps = slices.Insert(steps, failover, addrs.Replace(harness.CodeOf(t, "how-to/migrate.md", "Data verification", "sh")[0]))
	m.run(strings.Join(steps, "") + "redis-cli -p 6380 role | grep -x master\n" +
		addrs.Replace(harness.CodeOf(t, "how-to/migrate.md", "Rollback to Redis or Valkey", "sh")[0]) +
		"redis-cli -p 6380 shutdown\n") // SIGTERM would trigger a failover to the old master
	if log := m.units["vedette-sentinel"].Out.String(); strings.Contains(log, `"level":"error"`) {
		t.Errorf("a single sentinel with quorum 1 logged an error: %s", log)
	}
	m.run(blocks[2])
	if out, want := m.run(blocks[1]), m.localize.Replace("6380"); !strings.Contains(out, want) {
		t.Errorf("Redis Sentinel reports %s, want %s", out, want)
	}
}
