package packaging

import (
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/testsupport/hang"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
)

// maxImageSize is the size limit of the container image, in bytes. See
// docs/internals/decisions/0006-single-binary.md.
const maxImageSize = 60_000_000

// The Compose file starts a healthy replica set, which fails over when the master's container is
// killed. The old master rejoins when its container is recreated with a new IP address. A connection
// from the host to the proxy survives all failovers.
//
// The test runs alone: the file's detection time is half a second, for which other tests can starve a container.
func TestLongCompose(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Alone(t)
	d := newDeployment(t)
	size, err := strconv.Atoi(d.docker("image", "inspect", "-f", "{{.Size}}", d.image))
	if err != nil || size > maxImageSize {
		t.Errorf("the image has %d bytes, at most %d are allowed (%v)", size, maxImageSize, err)
	}
	t.Logf("the image has %d bytes", size)
	for _, more := range []string{"redis.yml", "monitoring.yml"} {
		d.compose("-f", "docker-compose.yml", "-f", more, "config", "-q")
	}
	d.compose("-f", "cluster.yml", "config", "-q")
	d.bringUp()
	master := "data1"
	d.awaitMaster(func(now string) bool { return now == master })
	d.awaitNoLoss()
	incr := d.proxyCounter()
	incr()
	d.write(master)

	oldAddr := d.address(master)
	victim := d.container(master)
	killed := time.Now()
	d.docker("kill", victim)
	incr()
	next := d.awaitMaster(func(now string) bool { return now == "data2" || now == "data3" })
	t.Logf("%s is the master after %v", next, time.Since(killed))
	if r, err := harness.QueryAddr(d.hostPort(next), "GET", "before"); err != nil || r.Text != "kept" {
		t.Errorf("%s lost a write: %q, %v", next, r.Raw, err)
	}

	d.compose("rm", "-f", master)
	d.occupy(oldAddr)
	d.compose("up", "-d", "--no-deps", master)
	began := time.Now()
	if newAddr := d.address(master); newAddr == oldAddr {
		t.Errorf("%s has its old address again: %s", master, newAddr)
	}
	addrs := map[string]string{master: d.hostPort(master), next: d.hostPort(next)}
	harness.Eventually(t, func() error { return checkReplicaOf(addrs, master, next) })
	t.Logf("%s is a replica after %v", master, time.Since(began))
	d.awaitMaster(func(now string) bool { return now == next })
	d.awaitNoLoss()
	if status, _ := d.run("docker", "exec", d.container("sentinel1"), "/vedette", "status"); status == "" || strings.Contains(status, "possibly lost") {
		t.Errorf("status after the failover:\n%s", status)
	}
	d.drill("partition-master", "behind the proxy", "--max-lost", "0")
	incr()
	for service, target := range map[string]string{"watch": "master " + next, "watch-proxy": "proxy  proxy"} {
		writing := regexp.MustCompile(target + `:\d+ +writes +[1-9]`)
		harness.Eventually(t, func() error {
			if logs := d.docker("logs", d.container(service)); !writing.MatchString(logs) {
				return fmt.Errorf("%s is not writing:\n%s", service, logs)
			}
			return nil
		})
	}
}

// The volumes of an asynchronous replica set switch to no-loss mode, even if its master is no longer the
// one that the command lines name.
func TestLongComposeUpgrade(t *testing.T) {
	tier.Need(t, tier.CI)
	harness.Alone(t)
	d := newDeployment(t)
	install := func(text string) {
		harness.Must(t, os.WriteFile(filepath.Join(d.dir, "sentinel.conf"), []byte(text), 0o644))
	}
	common, _, _ := strings.Cut(composeFile(t, "sentinel.conf"), "\n\n")
	install(common + "\nsentinel down-after-milliseconds mymaster 1000\nsentinel failover-timeout mymaster 10000\n")
	d.bringUp()
	d.write(d.awaitMaster(func(now string) bool { return now == "data1" }))
	d.compose("stop", "data1")
	d.awaitMaster(func(now string) bool { return now != "data1" })
	d.compose("down")

	install(composeFile(t, "sentinel.conf"))
	d.compose("up", "-d")
	d.awaitNoLoss()
	master := d.awaitMaster(func(string) bool { return true })
	if r, err := harness.QueryAddr(d.hostPort(master), "GET", "before"); err != nil || r.Text != "kept" {
		t.Errorf("%s lost a write: %q, %v", master, r.Raw, err)
	}
}

func TestComposeSettingsMatchReference(t *testing.T) {
	harness.Parallel(t)
	for _, s := range new(reference.Deployment).MasterSettings() {
		if line := fmt.Sprintln("sentinel", s.Name, harness.MasterName, s.Value); !strings.Contains(composeFile(t, "sentinel.conf"), "\n"+line) {
			t.Errorf("sentinel.conf lacks %q", line)
		}
	}
	if n := strings.Count(composeFile(t, "docker-compose.yml"), "--appendonly yes --appendfsync always"); n != 3 {
		t.Errorf("%d servers have appendfsync always, want 3", n)
	}
}

func composeFile(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(harness.RepoPath("deploy/compose/" + name))
	harness.Must(t, err)
	return string(text)
}

// awaitNoLoss waits until no-loss mode is in effect with three in-sync servers.
func (d *deployment) awaitNoLoss() {
	d.t.Helper()
	addr := d.hostPort("sentinel1")
	harness.Eventually(d.t, func() error {
		r, err := harness.QueryAddr(addr, "SENTINEL", "MASTER", harness.MasterName)
		if m := harness.Pairs(r); err == nil && (m["no-loss-state"] != "safe" || !hasThreeCopies(m)) {
			err = fmt.Errorf("%s says %v", addr, m)
		}
		return err
	})
}

// hasThreeCopies reports whether SENTINEL MASTER lists three in-sync servers or, over Redis, three voters.
func hasThreeCopies(master map[string]string) bool {
	return strings.Count(master["no-loss-copies"], "=") == 3 || strings.Count(master["no-loss-voters"], ":") == 3
}

// proxyCounter connects to the proxy's published port. The returned function increments a counter on
// that connection, and checks its value.
func (d *deployment) proxyCounter() func() {
	d.t.Helper()
	_, addr, _ := strings.Cut(d.docker("port", d.container("proxy")), " -> ")
	if !strings.HasPrefix(addr, "127.0.0.1:") || strings.Contains(addr, "\n") {
		d.t.Fatalf("the proxy is published on %q, want one loopback port", addr)
	}
	c, err := net.DialTimeout("tcp", addr, harness.WaitTimeout)
	if err != nil {
		d.t.Fatal(err)
	}
	d.t.Cleanup(func() { c.Close() })
	p, want := harness.NewClient(d.t, c), 0
	return func() {
		d.t.Helper()
		want++
		if r := p.Do("INCR", "visits"); r.Raw != fmt.Sprintf(":%d\r\n", want) {
			d.t.Errorf("INCR through the proxy: %q, want %d", r.Raw, want)
		}
	}
}

// drill runs deploy/compose/drill.sh, which needs root to join the containers' network. It must pass, and print want.
func (d *deployment) drill(scenario, want string, args ...string) {
	d.t.Helper()
	if os.Getuid() != 0 {
		d.t.Log("skipping the drill: needs root")
		return
	}
	cmd := exec.Command(harness.RepoPath("deploy/compose/drill.sh"), append([]string{scenario, "--yes", "--max-outage", harness.WaitTimeout.String()}, args...)...)
	cmd.Env = append(os.Environ(), "COMPOSE_PROJECT_NAME="+d.project, "VEDETTE="+harness.Vedette)
	out, err := harness.Output(d.t, cmd, 2*harness.WaitTimeout)
	d.t.Log(out)
	if err != nil || !strings.Contains(out, "PASSED") || !strings.Contains(out, want) {
		d.t.Errorf("the drill failed, or did not print %q: %v", want, err)
	}
}

// deployment is a copy of deploy/compose with its own image and Compose project.
type deployment struct {
	t       *testing.T
	image   string
	project string
	dir     string
	program []string // docker-compose, or docker compose
}

// newDeployment builds the image. Everything it creates is removed when the test ends.
func newDeployment(t *testing.T) *deployment {
	t.Helper()
	name := newDockerName()
	useDocker(t, name)
	d := &deployment{t: t, image: name + ":latest", project: name, dir: t.TempDir(), program: composeProgram(t)}
	if out, err := exec.Command(harness.RepoPath("deploy/image.sh"), d.image).CombinedOutput(); err != nil {
		t.Fatalf("image.sh: %v\n%s", err, out)
	}
	for _, name := range []string{"docker-compose.yml", "redis.yml", "monitoring.yml", "sentinel.conf", "redis-sentinel.conf", "cluster.yml", "node.conf"} {
		text := []byte(strings.ReplaceAll(composeFile(t, name), "image: vedette:latest", "image: "+d.image))
		text = regexp.MustCompile(`127\.0\.0\.1:\d+:`).ReplaceAll(text, []byte("127.0.0.1::")) // any free port
		if err := os.WriteFile(filepath.Join(d.dir, name), text, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

func composeProgram(t *testing.T) []string {
	t.Helper()
	if path, err := exec.LookPath("docker-compose"); err == nil {
		return []string{path}
	}
	if exec.Command("docker", "compose", "version").Run() != nil {
		skip.Missing(t, "docker-compose")
	}
	return []string{"docker", "compose"}
}

// run runs a command in the deployment's directory and returns its stdout.
func (d *deployment) run(args ...string) (string, error) {
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Dir = d.dir
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, errs.String())
	}
	return strings.TrimSpace(string(out)), err
}

func (d *deployment) docker(args ...string) string {
	d.t.Helper()
	out, err := d.run(append([]string{"docker"}, args...)...)
	if err != nil {
		d.t.Fatal(err)
	}
	return out
}

func (d *deployment) compose(args ...string) string {
	d.t.Helper()
	out, err := d.run(slices.Concat(d.program, []string{"-p", d.project}, args)...)
	if err != nil {
		d.t.Fatal(err)
	}
	return out
}

// bringUp starts all containers and waits until they are healthy.
func (d *deployment) bringUp() {
	d.t.Helper()
	d.t.Cleanup(d.logIfFailed)
	began := time.Now()
	d.compose("up", "-d")
	d.t.Logf("up after %v", time.Since(began))
	began = time.Now()
	services := strings.Fields(d.compose("config", "--services"))
	if len(services) != 10 {
		d.t.Errorf("services: %q", services)
	}
	harness.Eventually(d.t, func() error {
		for line := range strings.SplitSeq(d.docker("ps", "-a", "--filter",
			"label=com.docker.compose.project="+d.project, "--format", "{{.Names}} {{.Status}}"), "\n") {
			if !strings.Contains(line, "(healthy)") {
				return errors.New(line)
			}
		}
		return nil
	})
	d.t.Logf("healthy %v later", time.Since(began))
}

// logIfFailed adds the containers' logs to that of a failed test.
func (d *deployment) logIfFailed() {
	if d.t.Failed() {
		logs, _ := d.run(slices.Concat(d.program, []string{"-p", d.project, "logs", "--no-color", "--tail", "60"})...)
		d.t.Logf("container logs:\n%s", logs)
	}
}

// container returns the ID of a service's container.
func (d *deployment) container(service string) string {
	d.t.Helper()
	return d.docker("ps", "-a", "-q", "--filter", "label=com.docker.compose.project="+d.project,
		"--filter", "label=com.docker.compose.service="+service)
}

// address returns the current IP address of a service's container.
func (d *deployment) address(service string) string {
	d.t.Helper()
	return d.docker("inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", d.container(service))
}

// hostPort returns a service's address as ip:port.
func (d *deployment) hostPort(service string) string {
	return net.JoinHostPort(d.address(service), portOf(service))
}

// portOf returns the port a service listens on: 6379 for data1, 6380 for data2, and so on.
func portOf(service string) string {
	name, number := service[:len(service)-1], int(service[len(service)-1]-'0')
	return strconv.Itoa(map[string]int{"data": 6378, "sentinel": 26378}[name] + number)
}

// occupy starts a placeholder container to take a freed IP address, so that Docker does not reuse it.
func (d *deployment) occupy(addr string) {
	d.t.Helper()
	d.docker("run", "-d", "--name", d.project+"_occupant", "--network", d.project+"_vedette", d.image,
		"server", "--protected-mode", "no", "--port", "7000")
	if got := d.docker("inspect", "-f", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", d.project+"_occupant"); got != addr {
		d.t.Logf("the placeholder container has %s, not %s", got, addr)
	}
}

// AwaitMaster waits until all sentinels agree on a healthy master that has two replicas and satisfies
// wanted.
func (d *deployment) awaitMaster(wanted func(name string) bool) (master string) {
	d.t.Helper()
	var sentinels []string
	for i := range 3 {
		sentinels = append(sentinels, d.hostPort(fmt.Sprintf("sentinel%d", i+1)))
	}
	harness.Eventually(d.t, func() error {
		master = ""
		for _, addr := range sentinels {
			r, err := harness.QueryAddr(addr, "SENTINEL", "MASTER", harness.MasterName)
			if err != nil {
				return err
			}
			m := harness.Pairs(r)
			if master == "" {
				master = m["ip"]
			}
			if m["ip"] != master || !wanted(master) || m["num-slaves"] != "2" || m["num-other-sentinels"] != "2" || m["flags"] != "master" {
				return fmt.Errorf("%s says %v", addr, m)
			}
			if r, err = harness.QueryAddr(addr, "INFO", "raft"); err != nil || !strings.Contains(r.Text, "raft_voters:3\r\n") {
				return fmt.Errorf("%s does not report three Raft voters: %q, %v", addr, r.Text, err)
			}
		}
		r, err := harness.QueryAddr(d.hostPort(master), "ROLE")
		if err == nil && r.Elems[0].Text != "master" {
			err = fmt.Errorf("%s has the role %q", master, r.Strings())
		}
		return err
	})
	return master
}

// write sets a key and waits until both replicas acknowledge it.
func (d *deployment) write(master string) {
	d.t.Helper()
	harness.Eventually(d.t, func() error {
		c, err := net.DialTimeout("tcp", d.hostPort(master), hang.Timeout)
		if err != nil {
			return err
		}
		p := harness.NewClient(d.t, c)
		defer c.Close()
		p.Do("SET", "before", "kept")
		if r := p.Do("WAIT", "2", "5000"); r.Raw != ":2\r\n" {
			return fmt.Errorf("WAIT: %q", r.Raw)
		}
		return nil
	})
}

// checkReplicaOf returns nil if replica is connected to master and has the test key.
func checkReplicaOf(addrs map[string]string, replica, master string) error {
	r, err := harness.QueryAddr(addrs[replica], "ROLE")
	if err != nil {
		return err
	}
	if got := strings.Join(r.Strings(), " "); !strings.HasPrefix(got, "slave "+master+" "+portOf(master)+" connected ") {
		return fmt.Errorf("%s has the role %q", replica, got)
	}
	r, err = harness.QueryAddr(addrs[replica], "GET", "before")
	if err == nil && r.Text != "kept" {
		err = fmt.Errorf("%s does not have the data: %q", replica, r.Raw)
	}
	return err
}
