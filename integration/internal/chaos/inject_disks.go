//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/info"
)

// isolatedVariable marks the process that runs in its own mount namespace.
const isolatedVariable = "VEDETTE_CHAOS_ISOLATED"

// runIsolated runs this program again in a mount namespace of its own, which takes the disks with it however
// the program ends. It returns false if this is that run, or if no namespace can be created.
func runIsolated(ctx context.Context) (exitCode int, ran bool) {
	self, err := os.Executable()
	if err != nil || os.Getenv(isolatedVariable) != "" {
		return 0, false
	}
	cmd := exec.CommandContext(ctx, self, os.Args[1:]...)
	cmd.Env, cmd.Stdout, cmd.Stderr = append(os.Environ(), isolatedVariable+"=1"), os.Stdout, os.Stderr
	cmd.SysProcAttr = &syscall.SysProcAttr{Unshareflags: syscall.CLONE_NEWNS, Pdeathsig: syscall.SIGKILL}
	cmd.Cancel = func() error { return cmd.Process.Signal(syscall.SIGTERM) }
	if cmd.Start() != nil {
		return 0, false
	}
	_ = cmd.Wait() // the exit code is the result
	return cmd.ProcessState.ExitCode(), true
}

// checkDisks returns why the hosts cannot have disks of their own, or nil.
func checkDisks(parent string) error {
	if os.Getenv(isolatedVariable) == "" {
		return errors.New("cannot create a mount namespace")
	}
	dir, err := os.MkdirTemp(parent, "vedette-chaos-disk-")
	if err != nil {
		return err
	}
	defer os.Remove(dir)
	disk, err := sandbox.NewDisk(dir)
	if err != nil {
		return err
	}
	return errors.Join(disk.CutPower(), disk.Close(false))
}

// mountDisk gives n a disk of its own, if the host supports that.
func (w *world) mountDisk(n *node) {
	if !w.options.disks {
		return
	}
	disk, err := sandbox.NewDisk(n.diskDir())
	if w.check(err) {
		n.disk = disk
		n.host.PassFsyncs()
	}
}

// changeDisk runs one of the harness's own changes to n's files, and makes it durable.
func (w *world) changeDisk(n *node, change func() error) {
	n.locked(func() {
		if w.check(change()) && n.disk != nil {
			w.check(n.disk.Sync())
		}
	})
}

// cutPower discards what the stopped node n has not fsynced.
func (w *world) cutPower(n *node) {
	n.locked(func() {
		if n.disk != nil && w.check(n.disk.CutPower()) {
			w.logf("  %v: unsynced data discarded", n)
		}
	})
}

// refillInterval is how often a full disk is filled again, because the process may free some space.
const refillInterval = 100 * time.Millisecond

func (w *world) fillDisks(ctx context.Context, f schedule.Fault, nodes []*node) {
	for _, n := range nodes {
		defer w.beginOutage(n)()
	}
	for end := time.Now().Add(f.For); ; {
		for _, n := range nodes {
			n.locked(func() { w.check(n.disk.Fill()) })
		}
		if time.Until(end) < refillInterval || !sleep(ctx, refillInterval) {
			break
		}
	}
	for _, n := range nodes {
		n.locked(func() { w.check(n.disk.Free()) })
	}
	w.logf("  %v: disk space freed", nodes)
}

// deleteFiles deletes files under the running process n, and waits until it has rewritten them.
func (w *world) deleteFiles(ctx context.Context, f schedule.Fault, n *node) {
	defer w.beginOutage(n)()
	w.awaitFiles(ctx, n, nil) // a server that is still starting would fail to load its data
	needed := []string{"appendonlydir/*.manifest", "appendonlydir/*.base.*", "appendonlydir/*.incr.aof",
		"dump.rdb.no-loss", "dump.rdb.monitored", "nodes.conf", "*/raft.db"}
	if w.plan.Persistence == schedule.RDB {
		needed = append(needed, "dump.rdb")
	}
	needed = slices.DeleteFunc(needed, func(pattern string) bool { return n.files(pattern) == nil })
	w.changeDisk(n, func() error {
		for _, path := range n.files(f.Files) {
			if err := os.RemoveAll(path); err != nil && !errors.Is(err, syscall.ENOTEMPTY) { // the process may be quicker
				return err
			}
		}
		return nil
	})
	w.awaitFiles(ctx, n, needed)
	w.logf("  %v: files rewritten", n)
}

func (n *node) files(pattern string) []string {
	paths, _ := filepath.Glob(filepath.Join(n.dataDir(), pattern)) // the patterns are valid
	return paths
}

// awaitFiles waits until each pattern matches a file of n, and n reports no file as lost.
func (w *world) awaitFiles(ctx context.Context, n *node, patterns []string) {
	for began := time.Now(); ; {
		err := n.checkFiles(ctx, patterns)
		if err != nil && time.Since(began) > judge.RecoveryLimit {
			w.fail(notRewritten, fmt.Sprintf("%v after %v: %v", n, judge.RecoveryLimit, err))
			return
		}
		if err == nil || !sleep(ctx, 100*time.Millisecond) {
			return
		}
	}
}

func (n *node) checkFiles(ctx context.Context, patterns []string) error {
	for _, pattern := range patterns {
		if n.files(pattern) == nil {
			return errors.New("no " + pattern)
		}
	}
	v, err := n.query(ctx, "INFO")
	switch fields := info.Map(v.Text()); {
	case fields["loading"] == "1":
		return errors.New("still loading")
	case fields["vedette_file_faults"] != "":
		return errors.New(fields["vedette_file_faults"])
	}
	return err
}
