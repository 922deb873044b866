package sentinel

import (
	"bytes"
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/platform/durable"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// checkFiles checks the files that the sentinel relies on after a restart, until ctx ends.
func (s *Sentinel) checkFiles(ctx context.Context) {
	if s.opts.Disk != nil && s.opts.Rewrite == nil {
		return
	}
	for {
		select {
		case <-time.After(durable.CheckInterval):
			s.files.Check()
		case <-ctx.Done():
			return
		}
	}
}

// confFile keeps sentinel.conf on disk. A rewrite only updates the lines that the sentinel manages, so a
// deleted or truncated file is first restored from its last contents. Any other change is an operator's
// edit, and stays.
type confFile struct {
	path   string // absolute; empty if unknown
	report func(error)

	mu   sync.Mutex // guards what follows; held during I/O, which serializes rewrites
	text []byte     // the last intact contents
	info fs.FileInfo
	err  error // of the last rewrite
}

// watchConfFile registers sentinel.conf, if the sentinel rewrites it.
func (s *Sentinel) watchConfFile() {
	if s.opts.Rewrite == nil {
		return
	}
	c := &s.confFile
	if file := s.opts.Config.File; file != "" {
		c.path, _ = filepath.Abs(file) // on failure, only rewrites are retried
	}
	_ = c.read() // cannot find a loss yet
	c.report = s.files.Watch(durable.Watch{Name: "configuration file", Optional: true, Verify: c.verify,
		Repair: func() error { signal(s.rewrite); return nil }})
}

func (c *confFile) verify() error {
	if !c.mu.TryLock() { // a rewrite may wait for the Raft store, and must not keep that from being checked
		return durable.ErrWriting
	}
	defer c.mu.Unlock()
	if c.err != nil {
		return c.err
	}
	return c.read()
}

// read updates c.text, or returns an error if the file is lost.
func (c *confFile) read() error {
	if c.path == "" || c.info != nil && durable.Unchanged(c.path, c.info) == nil {
		return nil
	}
	info, err := durable.Stat(c.path)
	if err != nil {
		if c.info == nil {
			return nil // it has never existed
		}
		return err
	}
	text, err := os.ReadFile(c.path)
	if err != nil {
		return err
	}
	if isTruncation(text, c.text) {
		return durable.Lost(c.path, durable.ErrTruncated)
	}
	c.text, c.info = text, info
	return nil
}

// isTruncation reports whether text is empty, or is whole up to a point in the middle of a line.
func isTruncation(text, whole []byte) bool {
	rest, isPrefix := bytes.CutPrefix(whole, text)
	return isPrefix && len(rest) > 0 && (len(text) == 0 || rest[0] != '\n' && text[len(text)-1] != '\n')
}

// rewrite restores the file if it is lost, and then calls update. After an error, each check requests
// another rewrite.
func (c *confFile) rewrite(update func() error) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.err = c.restore(); c.err == nil {
		c.err = update()
	}
	if c.err == nil {
		c.err = c.read()
	}
	c.report(c.err)
	return c.err
}

func (c *confFile) restore() error {
	if !durable.IsLoss(c.read()) {
		return nil
	}
	if err := durable.RestoreDir(filepath.Dir(c.path)); err != nil {
		return err
	}
	return conf.WriteAtomic(c.path, c.text, c.info.Mode().Perm())
}
