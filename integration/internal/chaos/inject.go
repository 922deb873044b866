//go:build linux

package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/chaos/judge"
	"github.com/vedette-ha/vedette/integration/internal/chaos/sandbox"
	"github.com/vedette-ha/vedette/integration/internal/chaos/schedule"
)

// inject waits for the fault's time, applies it, and returns when it has healed.
func (w *world) inject(ctx context.Context, f schedule.Fault, roles []*node) {
	if !sleep(ctx, f.At) {
		return
	}
	w.logf("%v", f)
	resolve := func(targets []schedule.Target) (nodes []*node) {
		for _, t := range targets {
			nodes = append(nodes, roles[t])
		}
		return nodes
	}
	nodes := resolve(f.Targets)
	n := nodes[0]
	switch f.Kind {
	case schedule.Kill, schedule.Term, schedule.Restart, schedule.FullStop, schedule.PowerCut:
		w.restart(ctx, f, nodes, func() {})
	case schedule.Pause:
		w.pause(ctx, n, f.For)
	case schedule.Stall:
		w.stallSentinels(ctx)
		w.restart(ctx, f, nodes, func() {})
	case schedule.HungDisk:
		w.hangDisk(ctx, f, n)
	case schedule.Partition, schedule.OneWay, schedule.Link, schedule.Forget:
		for _, n := range resolve(w.topology.disconnected(f)) {
			defer w.beginOutage(n)()
		}
		w.partition(ctx, f, nodes, resolve(f.Peers))
	case schedule.Planned:
		w.askForFailover(ctx, roles[f.Peers[0]])
	case schedule.LoseSite:
		w.loseSite(ctx, f, nodes, resolve(f.Peers))
	case schedule.SlowLink, schedule.LossyLink, schedule.BlackHole:
		w.degradeLinks(ctx, f, roles[schedule.Master], n, resolve(f.Peers))
	case schedule.SlowFsync:
		w.slowFsync(ctx, f, nodes)
	case schedule.FullDisk:
		w.fillDisks(ctx, f, nodes)
	case schedule.Delete:
		var deletions sync.WaitGroup
		for _, n := range nodes {
			deletions.Go(func() { w.deleteFiles(ctx, f, n) })
		}
		deletions.Wait()
	case schedule.CrashLoop:
		w.crashLoop(ctx, f, n)
	case schedule.Corrupt:
		w.restart(ctx, f, nodes, func() { w.corrupt(f, n) })
	case schedule.WipeMajority, schedule.Takeover:
		w.restart(ctx, f, nodes, func() { w.loseMajority(ctx, f, nodes, roles[f.Peers[0]]) })
	case schedule.Wipe:
		n.locked(func() { n.wiped = true })
		w.restart(ctx, f, nodes, func() { w.replaceDisk(n, w.newDisk(n)) })
	case schedule.Rollback:
		disk := w.copyDisk(ctx, n, f.CleanCopy)
		sleep(ctx, f.CopyAge)
		w.restart(ctx, f, nodes, func() { w.replaceDisk(n, disk) })
	case schedule.Move:
		w.restart(ctx, f, nodes, func() { w.readdress(ctx, nodes, w.network.NewIP()) })
	case schedule.Swap:
		w.restart(ctx, f, nodes, func() { w.readdress(ctx, nodes, nodes[1].ip(), n.ip()) })
	default:
		panic("chaos: unknown fault kind " + f.Kind)
	}
}

// beginOutage records that other nodes may be unable to reach n until end is called, or else
// for the rest of the round.
func (w *world) beginOutage(n *node) (end func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	i := len(w.round.Outages)
	w.round.Outages = append(w.round.Outages, judge.Outage{Node: n.name, From: time.Now(), To: time.Now().Add(time.Hour)})
	return sync.OnceFunc(func() { w.locked(func() { w.round.Outages[i].To = time.Now() }) })
}

// restart stops the nodes concurrently and starts them in order.
func (w *world) restart(ctx context.Context, f schedule.Fault, nodes []*node, beforeStart func()) {
	var stops sync.WaitGroup
	for _, n := range nodes {
		stops.Go(func() {
			if w.hold(ctx, n, f.Graceful); f.CutsPower() {
				w.cutPower(n)
			}
			// An older sentinel version keeps its rewritten file: with the original one, it would undo
			// SENTINEL SET.
			if f.OriginalConfig && n.process.Program != w.options.old {
				// Use the initial master's current address, as a host name would resolve.
				n.locked(func() { w.configure(n, w.nodes[0].ip()) })
			}
		})
	}
	stops.Wait()
	sleep(ctx, f.For)
	beforeStart()
	for i, n := range nodes {
		if i > 0 {
			sleep(ctx, f.Stagger)
		}
		w.release(n)
	}
}

func (w *world) pause(ctx context.Context, n *node, d time.Duration) {
	defer w.beginOutage(n)()
	n.locked(func() {
		n.pauses++
		n.signal(syscall.SIGSTOP)
	})
	sleep(ctx, d)
	n.locked(func() {
		if n.pauses--; n.pauses == 0 {
			n.signal(syscall.SIGCONT)
			w.logf("  %v: pause ended", n)
		}
	})
}

// linksBetween returns the links that f cuts between its two sides.
func linksBetween(f schedule.Fault, near, far []*node) (links []sandbox.Link) {
	for _, a := range near {
		for _, b := range far {
			links = append(links, sandbox.Link{From: a.index, To: b.index})
			if f.Kind != schedule.OneWay {
				links = append(links, sandbox.Link{From: b.index, To: a.index})
			}
		}
	}
	return links
}

func (w *world) partition(ctx context.Context, f schedule.Fault, near, far []*node) {
	links := linksBetween(f, near, far)
	cut := w.network.Drop
	if f.Kind == schedule.Forget {
		cut = w.network.Forget
	}
	if heal, err := cut(links); w.check(err) {
		sleep(ctx, f.For)
		w.check(heal())
		w.logf("  %v | %v: reconnected", near, far)
	}
}

func (w *world) slowFsync(ctx context.Context, f schedule.Fault, nodes []*node) {
	for _, n := range nodes {
		defer w.beginOutage(n)()
		n.host.AddFsyncDelay(f.FsyncDelay)
		defer n.host.AddFsyncDelay(-f.FsyncDelay)
	}
	sleep(ctx, f.For)
	w.logf("  %v: fsync delay ends", nodes)
}

func (w *world) hangDisk(ctx context.Context, f schedule.Fault, n *node) {
	defer w.beginOutage(n)()
	n.host.AddFsyncDelay(f.FsyncDelay)
	sleep(ctx, 2*f.FsyncDelay)
	n.host.AddFsyncDelay(-f.FsyncDelay)
	defer n.host.HangFsyncs()()
	sleep(ctx, f.For)
	w.logf("  %v: the disk works again", n)
}

// stallSentinels pauses all sentinels, and returns shortly after they have entered TILT mode.
func (w *world) stallSentinels(ctx context.Context) {
	var pauses sync.WaitGroup
	for _, n := range w.sentinels() {
		pauses.Go(func() { w.pause(ctx, n, 2600*time.Millisecond) })
	}
	pauses.Wait()
	sleep(ctx, 200*time.Millisecond)
}

// newDisk returns an empty directory next to n's data directory.
func (w *world) newDisk(n *node) (dir string) {
	w.changeDisk(n, func() (err error) {
		dir, err = os.MkdirTemp(n.diskDir(), "data-")
		return err
	})
	return dir
}

// copyDisk takes an atomic copy of n's data directory, like a volume snapshot.
func (w *world) copyDisk(ctx context.Context, n *node, afterCleanStop bool) string {
	if afterCleanStop {
		w.hold(ctx, n, true)
		defer w.release(n)
	}
	disk := w.newDisk(n)
	if disk == "" {
		return "" // newDisk has reported the error
	}
	w.changeDisk(n, func() error {
		n.signal(syscall.SIGSTOP)
		sleep(ctx, 50*time.Millisecond) // signals are asynchronous
		if n.pauses == 0 {
			defer n.signal(syscall.SIGCONT)
		}
		return os.CopyFS(disk, os.DirFS(n.dataDir()))
	})
	w.logf("  %v: directory copied", n)
	return disk
}

// replaceDisk makes disk the data directory of the stopped node n. The old one is kept as evidence.
func (w *world) replaceDisk(n *node, disk string) {
	if disk == "" {
		return // newDisk has reported the error
	}
	w.changeDisk(n, func() error { return errors.Join(os.Rename(n.dataDir(), disk+".old"), os.Rename(disk, n.dataDir())) })
	w.recordReplacement(n)
	w.logf("  %v: directory replaced; the previous one is %s.old", n, filepath.Base(disk))
}

func (w *world) recordReplacement(n *node) {
	w.locked(func() {
		w.round.Restarts = append(w.round.Restarts, judge.Restart{Server: n.name, At: time.Now(), Replaced: true})
	})
}

// readdress assigns new addresses to stopped nodes. Like an orchestrator, it points each server at the
// master that the sentinels report.
func (w *world) readdress(ctx context.Context, nodes []*node, ips ...string) {
	masterIP := w.topology.masterIP(ctx)
	for i, n := range nodes {
		w.setIP(n, ips[i])
		w.recordReplacement(n)
		// The outage lasts for the rest of the round, because it is unknown when peers discover the new
		// address.
		w.beginOutage(n)
		if n.isServer() {
			n.locked(func() {
				w.configure(n, masterIP)
				n.undiscovered = true
			})
		}
	}
	w.check(w.network.FlushARP())
}
