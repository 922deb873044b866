//go:build linux

package main

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/platform/child"
)

const (
	masterName = schedule.MasterName
	// shutdownTimeout allows for shutdown-timeout (10 s), a handover and slow fsyncs.
	shutdownTimeout = 40 * time.Second
)

// A node is a server, sentinel or proxy with its host and directory.
type node struct {
	index    int
	sentinel bool
	redis    bool // it runs redis-server
	name     string
	port     int
	login    *client.Options // of the harness
	host     *sandbox.Host
	address  atomic.Value // the current IP address or host name, as a string
	logRead  int          // bytes of its log file that checkFullSyncs has seen

	mu           sync.Mutex // serializes overlapping faults
	process      child.Process
	disk         *sandbox.Disk // nil without loop mounts
	running      bool
	holds        int    // number of active faults that keep the process stopped
	pauses       int    // number of active faults that keep the process paused
	endOutage    func() // ends the outage recorded when the process was stopped
	undiscovered bool   // the address changed, and the sentinels may not know the new one
	wiped        bool   // its directory was emptied, so a cluster has to add it as a new node
}

func (n *node) String() string     { return n.name }
func (n *node) isServer() bool     { return !n.sentinel }
func (n *node) ip() string         { return n.address.Load().(string) }
func (n *node) addr() string       { return net.JoinHostPort(n.ip(), strconv.Itoa(n.port)) }
func (n *node) diskDir() string    { return filepath.Join(n.process.Dir, "disk") }
func (n *node) dataDir() string    { return filepath.Join(n.diskDir(), "data") }
func (n *node) configFile() string { return filepath.Join(n.process.Dir, "vedette.conf") }

func (n *node) locked(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
}

// signal sends sig to the process if it is running. The caller holds n.mu.
func (n *node) signal(sig syscall.Signal) {
	if n.running {
		_ = n.process.Signal(sig) // detectCrash reports a process that has exited
	}
}

// newNode returns a stopped node. The first call to release starts it.
func (w *world) newNode(i int) *node {
	n := &node{index: i, sentinel: i >= w.numServers, port: serverPort, login: &w.logins.server, host: w.network.Hosts[i], holds: 1, endOutage: func() {}}
	command, number := "server", i
	if !n.isServer() {
		command, number, n.port, n.login = "sentinel", i-w.numServers, sentinelPort, &w.logins.sentinel
	}
	n.name = fmt.Sprint(command, number)
	n.process = child.Process{Program: w.program(n.name), Dir: filepath.Join(w.dir, n.name)}
	n.process.Args = []string{command, n.configFile()}
	if n.sentinel {
		n.process.Env = w.plan.HostSize().ProxyEnv()
	}
	w.mountDisk(n)
	w.changeDisk(n, func() error { return os.MkdirAll(n.dataDir(), 0o700) })
	w.setIP(n, w.network.NewIP())
	return n
}

// program returns the binary of the process with that name.
func (w *world) program(name string) string {
	if w.olderNodes[name] {
		return w.options.old
	}
	return w.options.binary
}

func (w *world) setIP(n *node, ip string) {
	w.check(w.network.SetIP(n.index, ip))
	n.address.Store(ip)
	w.logf("  %v: address %s", n, ip)
}

// hold stops n, and keeps it stopped until the matching release.
func (w *world) hold(ctx context.Context, n *node, graceful bool) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.holds++
	if w.detectCrash(n); !n.running {
		return
	}
	n.endOutage = w.beginOutage(n)
	if graceful {
		w.logf("  %v: SIGTERM", n)
		w.terminate(ctx, n)
	}
	n.process.Kill()
	n.running = false
	w.logf("  %v: stopped (%v)", n, n.process.State())
	restart := judge.Restart{Server: n.name, At: time.Now()}
	w.locked(func() {
		switch {
		case n.process.State().Success() && w.plan.Persistence != schedule.None:
			restart.Durable = restart.At
		case w.plan.Persistence == schedule.AOFEverysec:
			// Count only writes from 2 s before the first fault as durable. Later ones may have been
			// waiting for a slow fsync or an AOF rewrite.
			restart.Durable = w.round.FirstFault.Add(-2 * time.Second)
		}
		w.round.Restarts = append(w.round.Restarts, restart)
	})
}

func (w *world) terminate(ctx context.Context, n *node) {
	n.signal(syscall.SIGTERM)
	n.signal(syscall.SIGCONT) // wakes a paused process so that it can exit, as systemd does
	if n.redis {
		select {
		case <-n.process.Done():
		case <-time.After(redisShutdownTimeout):
		}
		return
	}
	select {
	case <-n.process.Done():
		if n.process.State().ExitCode() > 0 {
			w.fail(crashed, fmt.Sprintf("%v after SIGTERM: %v", n, n.process.State()))
		}
	case <-time.After(shutdownTimeout):
		w.fail(hungShutdown, fmt.Sprintf("%v is still running %v after SIGTERM", n, shutdownTimeout))
		n.signal(syscall.SIGQUIT) // writes the goroutine stacks to its log file
		sleep(ctx, time.Second)
	case <-ctx.Done():
	}
}

// release undoes one call to hold, and starts n once no fault keeps it stopped.
func (w *world) release(n *node) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.holds--; n.holds == 0 {
		n.running = w.check(n.host.Do(n.process.Start))
		n.endOutage()
		w.logf("  %v: started", n)
	}
}

// detectCrash fails the run if n has exited unexpectedly. While faults are active, the caller must hold
// n.mu.
func (w *world) detectCrash(n *node) {
	select {
	case <-n.process.Done():
		if n.running {
			n.running = false
			w.fail(crashed, fmt.Sprintf("%v exited unexpectedly: %v", n, n.process.State()))
		}
	default:
	}
}
