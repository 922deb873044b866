package node

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/config"
)

// nodesFile writes nodes.conf in the background at the request of the cluster.State.
type nodesFile struct {
	node    *Node
	path    string
	mu      sync.Mutex  // serializes writes; guards lock, written, size and err
	lock    *os.File    // the open file, with an flock that keeps other nodes from using it
	written fs.FileInfo // the file after the last write; nil before the first
	size    int64       // bytes written; the file may have been truncated before written was read
	err     error       // why the file is not up to date, until the next successful write
	report  func(error)
	failed  bool           // the last save failed
	writing int            // writes whose completion the event loop has not yet handled
	writers sync.WaitGroup // background writes in progress
	waiting []nodesWaiter
}

// nodesWaiter is a callback waiting for a change to be persisted, or for a write error.
type nodesWaiter struct {
	done  func() bool
	reply func(error)
}

const nodesFileMode = 0o644

var errNodesInUse = errors.New("is already used by a different Redis Cluster node. Please make sure that different nodes use different cluster configuration files.")

// Watch makes nodes.conf part of files. Call it before [Node.Open].
func (n *Node) Watch(files *durable.Set) {
	n.file.report = files.Watch(durable.Watch{Name: "nodes.conf", Verify: n.file.verify, Repair: n.file.repair})
}

// openFile locks nodes.conf and loads it.
func (n *Node) openFile(conf cluster.Config, opt cluster.Options) error {
	f := &n.file
	f.node, f.path = n, nodesPath(n.cfg)
	switch err := f.relock(); {
	case errors.Is(err, errNodesInUse):
		return fmt.Errorf("Sorry, the cluster configuration file %s %w This is %s", n.cfg.ClusterConfigFile, err, f.path)
	case err != nil:
		return fmt.Errorf("cluster-config-file %s: %w", f.path, err)
	}
	err := n.load(conf, opt)
	if err != nil {
		f.lock.Close()
	}
	return err
}

func (n *Node) load(conf cluster.Config, opt cluster.Options) error {
	text, err := os.ReadFile(n.file.path)
	if err != nil {
		return err
	}
	if len(text) == 0 {
		n.State = cluster.New(conf, opt)
		n.log.Info().Msg("No cluster configuration found, I'm " + n.Myself().ID)
	} else if n.State, err = cluster.Load(toUTF8(text), conf, opt, n.now()); err != nil {
		return fmt.Errorf("Unrecoverable error: corrupted cluster config file. %s: %w. Run `vedette check %s` for advice", n.file.path, err, n.file.path)
	} else {
		n.log.Info().Msg("Node configuration loaded, I'm " + n.Myself().ID)
	}
	if err := n.file.write(n.File()); err != nil {
		return err // refuse to start if nodes.conf is not writable
	}
	return nil
}

// relock locks the file now at f.path. An atomic rewrite replaces the inode, so the lock must be taken
// again.
func (f *nodesFile) relock() error {
	file, err := os.OpenFile(f.path, os.O_RDWR|os.O_CREATE|os.O_APPEND, nodesFileMode)
	if err != nil {
		return err
	}
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		own := f.lock != nil && sameFile(file, f.lock)
		file.Close()
		switch {
		case own:
			return nil // rewritten in place, so we still hold the lock
		case errors.Is(err, unix.EWOULDBLOCK):
			return errNodesInUse
		}
		return err
	}
	if f.lock != nil {
		f.lock.Close()
	}
	f.lock = file
	return nil
}

func sameFile(a, b *os.File) bool {
	x, err1 := a.Stat()
	y, err2 := b.Stat()
	return cmp.Or(err1, err2) == nil && os.SameFile(x, y)
}

func (f *nodesFile) write(text []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.err = f.reclaim(); f.err == nil {
		f.err = conf.WriteAtomic(f.path, text, nodesFileMode)
	}
	if f.err == nil {
		f.err = f.relock()
	}
	if f.err == nil {
		f.written, f.err = f.lock.Stat()
	}
	f.size = int64(len(text))
	f.report(f.err)
	return f.err
}

// reclaim recreates the directory of a lost file, and fails if another node now uses the path. The caller
// holds f.mu.
func (f *nodesFile) reclaim() error {
	if f.written == nil || !durable.IsLoss(durable.Linked(f.path, f.written, 0)) {
		return nil
	}
	if err := durable.RestoreDir(filepath.Dir(f.path)); err != nil {
		return err
	}
	if _, err := os.Stat(f.path); err != nil {
		return nil
	}
	return f.relock()
}

// verify returns an error unless the file is as the last write left it.
func (f *nodesFile) verify() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.verifyLocked()
}

func (f *nodesFile) verifyLocked() error {
	if f.err != nil || f.written == nil {
		return f.err
	}
	return cmp.Or(durable.Linked(f.path, f.written, f.size), durable.Unchanged(f.path, f.written))
}

// repair has the event loop save the file again.
func (f *nodesFile) repair() error {
	f.node.loop.Post(func() { f.node.SaveAgain() })
	return nil
}

// writeNow writes the file synchronously, for a transaction or script that cannot block.
func (f *nodesFile) writeNow(text []byte) error {
	f.writers.Wait()
	return f.write(text)
}

// save rewrites the file in the background and reports the result to the State.
func (f *nodesFile) save(text []byte) {
	f.writeAsync(func() error { return f.write(text) }, func(err error) {
		f.failed = err != nil
		f.node.Saved(err, f.node.now())
		f.node.step()
		f.notifyWaiters(err)
	})
}

// appendAsync appends to the file in the background and reports the result to the State.
func (f *nodesFile) appendAsync(line []byte) {
	f.writeAsync(func() error { return f.appendLine(line) }, func(err error) {
		f.node.Noted(err, f.node.now())
		f.node.step()
		f.notifyWaiters(nil) // a failed append triggers a full rewrite, so waiters keep waiting
	})
}

func (f *nodesFile) appendLine(line []byte) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	if err := f.verifyLocked(); err != nil {
		return err // the State then rewrites the whole file
	}
	n, err := f.lock.Write(line)
	f.size += int64(n)
	if info, statErr := f.lock.Stat(); statErr == nil {
		f.written = info
	}
	return err
}

// writeAsync runs write in a goroutine, and then calls done on the event loop.
func (f *nodesFile) writeAsync(write func() error, done func(error)) {
	f.writing++
	f.writers.Add(1)
	f.node.loop.Go(func() {
		err := write()
		f.writers.Done()
		f.node.loop.Post(func() {
			f.writing--
			done(err)
		})
	})
}

// wait calls reply after the first write that fails or makes done return true.
func (f *nodesFile) wait(done func() bool, reply func(error)) {
	f.waiting = append(f.waiting, nodesWaiter{done, reply})
}

func (f *nodesFile) notifyWaiters(err error) {
	waiting := f.waiting
	f.waiting = nil
	for _, w := range waiting {
		if err != nil || w.done() {
			w.reply(err)
		} else {
			f.waiting = append(f.waiting, w)
		}
	}
}

// FileFails reports whether the last attempt to save nodes.conf failed.
func (n *Node) FileFails() bool { return n.file.failed }

// idle reports whether no write is in flight.
func (f *nodesFile) idle() bool { return f.writing == 0 }

// stripPath unwraps an fs.PathError, to keep temporary file names out of replies.
func stripPath(err error) error {
	if path, ok := errors.AsType[*fs.PathError](err); ok {
		return path.Err
	}
	return err
}

func nodesPath(c *config.Config) string {
	if filepath.IsAbs(c.ClusterConfigFile) {
		return c.ClusterConfigFile
	}
	return filepath.Join(c.Dir, c.ClusterConfigFile)
}
