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

	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/server/cluster"
)

// nodesFile is nodes.conf. A goroutine writes it; the State says when.
type nodesFile struct {
	node    *Node
	path    string
	disk    sync.Mutex     // held while something is written
	lock    *os.File       // the file itself, which is locked: nobody else may use it
	failed  bool           // the last try to write it
	writing int            // goroutines that do, or did and the loop has not heard of it
	ongoing sync.WaitGroup // what they write
	waiting []nodesWaiter
}

// nodesWaiter waits for something to be in the file, or for an error.
type nodesWaiter struct {
	there func() bool
	reply func(error)
}

const nodesFileMode = 0o644

var errNodesInUse = errors.New("is already used by a different Redis Cluster node. Please make sure that different nodes use different cluster configuration files.")

// openFile locks nodes.conf and loads it.
func (n *Node) openFile(conf cluster.Config, opt cluster.Options) error {
	f := &n.file
	f.node, f.path = n, n.cfg.ClusterConfigFile
	if !filepath.IsAbs(f.path) {
		f.path = filepath.Join(n.cfg.Dir, f.path)
	}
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
	} else if n.State, err = cluster.Load(asSaved(text), conf, opt, n.now()); err != nil {
		return fmt.Errorf("Unrecoverable error: corrupted cluster config file. %s: %w. `vedette check %s` says what helps", n.file.path, err, n.file.path)
	} else {
		n.log.Info().Msg("Node configuration loaded, I'm " + n.Myself().ID)
	}
	if err := n.file.write(n.File()); err != nil {
		return err // one who cannot keep it must not begin
	}
	return nil
}

// relock locks the file at path, which may be another one than before.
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
			return nil // written in place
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
	f.disk.Lock()
	defer f.disk.Unlock()
	if err := conf.WriteAtomic(f.path, text, nodesFileMode); err != nil {
		return err
	}
	return f.relock()
}

// writeNow is for a transaction or a script, which cannot wait for a goroutine.
func (f *nodesFile) writeNow(text []byte) error {
	f.ongoing.Wait()
	return f.write(text)
}

// save has the file replaced, and tells the State.
func (f *nodesFile) save(text []byte) {
	f.aside(func() error { return f.write(text) }, func(err error) {
		f.failed = err != nil
		f.node.Saved(err, f.node.now())
		f.node.step()
		f.answerWaiting(err)
	})
}

// note has a line added to the file, and tells the State.
func (f *nodesFile) note(line []byte) {
	f.aside(func() error { return f.add(line) }, func(err error) {
		f.node.Noted(err, f.node.now())
		f.node.step()
		f.answerWaiting(nil) // after an error the whole file is being written
	})
}

func (f *nodesFile) add(line []byte) error {
	f.disk.Lock()
	defer f.disk.Unlock()
	_, err := f.lock.Write(line)
	return err
}

// aside writes on a goroutine, and then calls done on the loop.
func (f *nodesFile) aside(write func() error, done func(error)) {
	f.writing++
	f.ongoing.Add(1)
	f.node.loop.Go(func() {
		err := write()
		f.ongoing.Done()
		f.node.loop.Post(func() {
			f.writing--
			done(err)
		})
	})
}

// wait calls reply when there is true after something was written, or when that failed.
func (f *nodesFile) wait(there func() bool, reply func(error)) {
	f.waiting = append(f.waiting, nodesWaiter{there, reply})
}

func (f *nodesFile) answerWaiting(err error) {
	waiting := f.waiting
	f.waiting = nil
	for _, w := range waiting {
		if err != nil || w.there() {
			w.reply(err)
		} else {
			f.waiting = append(f.waiting, w)
		}
	}
}

// FileFails reports whether the last try to write nodes.conf failed.
func (n *Node) FileFails() bool { return n.file.failed }

// idle tells whether all that was to be written is there.
func (f *nodesFile) idle() bool { return f.writing == 0 }

// reason is an error without the paths of temporary files.
func reason(err error) error {
	var path *fs.PathError
	if errors.As(err, &path) {
		return path.Err
	}
	return err
}
