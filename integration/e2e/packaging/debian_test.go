package packaging

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/vedette-ha/vedette/integration/internal/harness"
	"github.com/vedette-ha/vedette/internal/platform/child"
	"github.com/vedette-ha/vedette/internal/testsupport/skip"
)

// debianFiles is where Debian's packages put their configuration.
const debianFiles = "/etc/redis"

// Vedette starts as a daemon under Redis's binary names with Debian's stock configuration files, and
// shuts down cleanly on SIGTERM. The test changes only paths and ports.
func TestDebianFiles(t *testing.T) {
	harness.Parallel(t)
	dir := t.TempDir()
	server, sentinel := harness.FreePort(t), harness.FreePort(t)
	redis := debianFile(t, dir, "redis.conf", 6379, server)
	sentinelConf := debianFile(t, dir, "sentinel.conf", 26379, sentinel)
	replaceIn(t, sentinelConf, `(?m)^(sentinel monitor mymaster 127.0.0.1) 6379`, fmt.Sprintf("$1 %d", server))

	s := startDaemon(t, dir, "redis-server", redis, server)
	d := startDaemon(t, dir, "redis-sentinel", sentinelConf, sentinel)
	harness.Eventually(t, func() error {
		r, err := harness.Query(&d.Process, "SENTINEL", "MASTER", "mymaster")
		if m := harness.Pairs(r); err == nil && m["flags"] != "master" {
			err = fmt.Errorf("flags %q", m["flags"])
		}
		return err
	})
	checkDaemon(t, s, "redis-server", "Ready to accept connections")
	checkDaemon(t, d, "redis-sentinel", "+monitor master mymaster 127.0.0.1")
}

// debianFile copies one of Debian's configuration files, moving its paths under dir and changing its
// port.
func debianFile(t *testing.T, dir, name string, shipped, port int) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(debianFiles, name))
	if err != nil {
		skip.Missing(t, "a readable "+filepath.Join(debianFiles, name))
	}
	file := filepath.Join(dir, name)
	if err := os.WriteFile(file, text, 0o600); err != nil {
		t.Fatal(err)
	}
	home := filepath.Join(dir, strings.TrimSuffix(name, ".conf"))
	if err := os.Mkdir(home, 0o700); err != nil {
		t.Fatal(err)
	}
	replaceIn(t, file, fmt.Sprintf(`(?m)^port %d$`, shipped), "port "+strconv.Itoa(port))
	replaceIn(t, file, `(?m)^pidfile .*$`, "pidfile "+filepath.Join(home, "pid"))
	replaceIn(t, file, `(?m)^logfile .*$`, "logfile "+filepath.Join(home, "log"))
	replaceIn(t, file, `(?m)^dir .*$`, "dir "+home)
	return file
}

// replaceIn replaces pattern in file. The pattern must match exactly once.
func replaceIn(t *testing.T, file, pattern, by string) {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	re := regexp.MustCompile(pattern)
	if n := len(re.FindAll(text, -1)); n != 1 {
		t.Fatalf("%s has %d lines like %s", file, n, pattern)
	}
	if err := os.WriteFile(file, re.ReplaceAll(text, []byte(by)), 0o600); err != nil {
		t.Fatal(err)
	}
}

// daemon is a detached process, observable only through its files and its port.
type daemon struct {
	harness.Process
	home string
	pid  int
}

// startDaemon runs Vedette through a symlink called name, waits for the parent process to exit
// successfully, and then waits for the daemon to respond.
func startDaemon(t *testing.T, dir, name, file string, port int) *daemon {
	t.Helper()
	bin := filepath.Join(dir, "bin", name)
	if err := os.MkdirAll(filepath.Dir(bin), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink(harness.Vedette, bin); err != nil {
		t.Fatal(err)
	}
	d := &daemon{Process: harness.Process{T: t, Name: name, Process: child.Process{Port: port}}, home: strings.TrimSuffix(file, ".conf")}
	if out, err := exec.Command(bin, file).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", name, err, out)
	}
	t.Cleanup(func() {
		if d.alive() {
			_ = syscall.Kill(d.pid, syscall.SIGKILL)
		}
	})
	harness.Eventually(t, func() error {
		text, err := os.ReadFile(filepath.Join(d.home, "pid"))
		if err != nil {
			return err
		}
		if d.pid, err = strconv.Atoi(strings.TrimSpace(string(text))); err != nil {
			return err
		}
		if !d.alive() {
			return fmt.Errorf("%s %d is not running; log:\n%s", name, d.pid, d.log())
		}
		_, err = harness.Query(&d.Process, "PING")
		return err
	})
	return d
}

// alive reports whether the PID still belongs to a Vedette process.
func (d *daemon) alive() bool {
	exe, err1 := os.Stat(fmt.Sprintf("/proc/%d/exe", d.pid))
	ours, err2 := os.Stat(harness.Vedette)
	return err1 == nil && err2 == nil && os.SameFile(exe, ours)
}

func (d *daemon) log() string {
	text, _ := os.ReadFile(filepath.Join(d.home, "log"))
	return string(text)
}

// checkDaemon checks that the daemon logged wantLog and detached, then stops it with SIGTERM.
func checkDaemon(t *testing.T, d *daemon, name, wantLog string) {
	t.Helper()
	if !strings.Contains(d.log(), wantLog) {
		t.Errorf("%s did not log %q:\n%s", name, wantLog, d.log())
	}
	if parent, err := parentOf(d.pid); err != nil || parent == os.Getpid() {
		t.Errorf("%s is not detached: parent %d, %v", name, parent, err)
	}
	if err := syscall.Kill(d.pid, syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	harness.Eventually(t, func() error {
		if d.alive() {
			return fmt.Errorf("%s did not exit on SIGTERM:\n%s", name, d.log())
		}
		return nil
	})
	if _, err := os.Stat(filepath.Join(d.home, "pid")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%s left its pidfile: %v", name, err)
	}
}

// parentOf returns the parent PID of pid.
func parentOf(pid int) (int, error) {
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	fields := strings.Fields(string(text)[strings.LastIndexByte(string(text), ')')+1:])
	if len(fields) < 2 {
		return 0, fmt.Errorf("stat of %d: %q", pid, text)
	}
	return strconv.Atoi(fields[1])
}
