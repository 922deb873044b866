package hosts

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
	"github.com/vedette-ha/vedette/internal/testsupport/tier"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// Fleet is a workstation and its hosts. Only the dialers may be used from other goroutines than the test's.
type Fleet struct {
	T *testing.T
	// Dir is the operator's working directory, $FLEET. In it, hosts/NAME is a link to a running host's root
	// directory, and ssh_config is the configuration of ssh.
	Dir string
	// Share is a directory that all hosts have at the same path, like a network file system: $SHARE.
	Share string
	// HostMemory is the memory limit, in bytes, of the hosts that boot from now on. 0 means none.
	HostMemory int64
	// MayCrash allows processes on the hosts to crash. Otherwise a crash report in a journal fails the test.
	MayCrash bool
	// ScriptTimeout is how long a script may run before it counts as hung, and is killed.
	ScriptTimeout time.Duration

	test        *testing.T // T outside the steps
	image       string
	workstation int // ID of the process that holds its namespaces

	mu    sync.Mutex // guards the map, and each host's pid
	hosts map[string]*host
}

// New returns a fleet without hosts. It skips the test below the tier ci, or if this machine cannot run hosts.
func New(t *testing.T) *Fleet {
	t.Helper()
	Need(t)
	image, err := run(harness.RepoPath("integration/internal/hosts/image.sh"))
	harness.Must(t, err)
	dir, err := os.MkdirTemp("/var/tmp", "fleet") // a host empties /tmp when it boots
	harness.Must(t, err)
	f := &Fleet{
		T: t, Dir: dir, Share: dir + "/share", ScriptTimeout: 3 * harness.WaitTimeout,
		test: t, image: image, hosts: map[string]*host{},
	}
	f.startWorkstation()
	f.writeSize()
	f.UseBinary(harness.Vedette)
	t.Cleanup(func() {
		if t.Failed() {
			f.logJournals()
		}
		if *harness.HoldHosts {
			fmt.Printf("%s has ended. %s/shell is a shell on its workstation. To remove the hosts: kill %d\n", t.Name(), dir, os.Getpid())
			time.Sleep(24 * time.Hour)
		}
	})
	t.Cleanup(func() {
		if !f.MayCrash {
			f.checkNoCrashes()
		}
	})
	return f
}

// Need skips the test as [New] does.
func Need(t *testing.T) {
	t.Helper()
	tier.Need(t, tier.CI)
	if os.Geteuid() != 0 {
		skip.Unsupported(t, "booting hosts needs root")
	}
	for _, program := range []string{"docker", "debootstrap", "ssh", "ip", "nsenter", "dpkg-deb"} {
		harness.Need(t, program)
	}
	if _, err := run("docker", "version"); err != nil {
		skip.Missing(t, "a running Docker engine")
	}
}

func (f *Fleet) startWorkstation() {
	cmd := exec.Command("unshare", "--net", "--mount", "--propagation", "slave", harness.RepoPath("integration/internal/hosts/workstation.sh"))
	var log harness.LockedBuffer
	cmd.Dir, cmd.Stderr = f.Dir, &log
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // it must survive Ctrl-C to remove the hosts
	in, err := cmd.StdinPipe()
	f.Check(err)
	out, err := cmd.StdoutPipe()
	f.Check(err)
	f.Check(cmd.Start())
	f.T.Cleanup(func() {
		in.Close()
		if err := cmd.Wait(); err != nil {
			f.T.Errorf("workstation.sh: %v: %s", err, log.String())
		}
	})
	_, err = bufio.NewReader(out).ReadString('\n')
	f.Check(err)
	f.workstation = cmd.Process.Pid
}

// run runs a program on this machine, and returns its output without the final newline.
func run(program string, args ...string) (string, error) {
	var stderr strings.Builder
	cmd := exec.Command(program, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s: %w: %s%s", cmd, err, out, &stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// UseBinary makes a build the workstation's vedette, which is bin/vedette and what [Fleet.Add] installs.
func (f *Fleet) UseBinary(path string) {
	f.T.Helper()
	_, err := run("ln", "-sf", path, f.Dir+"/bin/vedette")
	f.Check(err)
}

// Step runs a subtest on the fleet, so that several procedures share its hosts. A failure ends the test.
func (f *Fleet) Step(name string, step func(*testing.T, *Fleet)) {
	f.T.Helper()
	parent := f.T
	passed := parent.Run(name, func(t *testing.T) {
		f.T = t
		step(t, f)
	})
	if f.T = parent; !passed {
		parent.FailNow()
	}
}

// Check ends the test if err is not nil.
func (f *Fleet) Check(err error) {
	f.T.Helper()
	harness.Must(f.T, err)
}

// Eventually polls slowly, because each check starts processes that make many TLS connections.
func (f *Fleet) Eventually(check func() error) {
	f.T.Helper()
	harness.Eventually(f.T, func() error {
		began := time.Now()
		err := check()
		if err != nil {
			time.Sleep(200*time.Millisecond + time.Since(began))
		}
		return err
	})
}

// Command returns a shell that runs script on the workstation, and stops at the first failure.
func (f *Fleet) Command(script string) *exec.Cmd {
	cmd := exec.Command(f.Dir+"/shell", "-ec", script)
	cmd.WaitDelay = time.Second
	return cmd
}

// Try runs a script on the workstation, and returns its output.
func (f *Fleet) Try(script string) (string, error) {
	f.T.Helper()
	cmd := f.Command(script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	out, err := harness.Output(f.T, cmd, f.ScriptTimeout)
	if err != nil {
		_ = syscall.Kill(-cmd.Process.Pid, syscall.SIGKILL) // what a shell that timed out has left behind
	}
	return out, err
}

// Run runs scripts that must succeed, and returns their output.
func (f *Fleet) Run(scripts ...string) (all string) {
	f.T.Helper()
	for _, script := range scripts {
		began := time.Now()
		out, err := f.Try(script)
		if f.T.Logf("$ %s # %.1f s\n%s", strings.TrimSpace(script), time.Since(began).Seconds(), out); err != nil {
			f.T.Fatal(err)
		}
		all += out
	}
	return all
}

// Fails runs a script that must fail with all of the wanted texts in its output, and returns that.
func (f *Fleet) Fails(script string, want ...string) string {
	f.T.Helper()
	out, err := f.Try(script)
	if f.T.Logf("$ %s\n%s", script, out); err == nil || slices.ContainsFunc(want, func(w string) bool { return !strings.Contains(out, w) }) {
		f.T.Fatalf("got %v, want a failure with %q", err, want)
	}
	return out
}

// AwaitOutput repeats a script until its output, with single spaces between the words, contains want.
func (f *Fleet) AwaitOutput(script, want string) {
	f.T.Helper()
	f.Eventually(func() error {
		if out, _ := f.Try(script); !strings.Contains(strings.Join(strings.Fields(out), " "), want) {
			return fmt.Errorf("%s: want %q, got %s", script, want, out)
		}
		return nil
	})
}

// On returns a script for the workstation that runs script on a host, as root.
func On(host, script string) string {
	return "ssh root@" + host + " " + shellquote.Quote("set -e; "+script)
}

// OnEach is like [On] for several hosts, concurrently.
func OnEach(hosts []string, script string) string {
	return forEach(hosts, On("$host", script))
}

// forEach returns a script that runs script concurrently for each value of $host.
func forEach(hosts []string, script string) string {
	return "jobs=; for host in " + strings.Join(hosts, " ") + "; do (" + script + `) & jobs+=" $!"; done; for job in $jobs; do wait $job; done`
}

func (f *Fleet) logJournals() {
	for _, name := range f.running() {
		out, _ := f.Try("timeout 20 " + On(name, "journalctl --no-hostname --output short-precise --lines 50 --unit 'vedette*'"))
		f.T.Logf("the journal of %s:\n%s", name, out)
	}
}
