// Package spool stores a range of a byte stream: the newest part in memory, and the rest in unlinked temporary
// files. No method waits for the disk. Nothing is fsynced, and nothing survives the process.
package spool

import (
	"cmp"
	"os"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// MemoryBudget is the number of bytes above which a Log writes to files.
	MemoryBudget = 4 << 20
	// minFileSize is the least size of a full file. Files grow with the Log, which so needs few descriptors.
	minFileSize = 16 << 20
	readSize    = 1 << 20
)

// Options are the dependencies of a Log.
type Options struct {
	Dir  string
	Go   func(func()) // starts a goroutine
	Wake func()       // called on such a goroutine when a Reader has data
}

// Log is a queue of bytes, addressed by stream offset. One goroutine owns it and its Readers.
type Log struct {
	opt    Options
	memory atomic.Int64 // bytes in blocks

	mu         sync.Mutex // never held during I/O
	start, end int64
	files      []*file // in order; only the worker changes them
	blocks     []block // in order, after the files
	working    bool
	err        error
}

type block struct {
	start int64
	bytes []byte
}

func (b block) end() int64 { return b.start + int64(len(b.bytes)) }

type file struct {
	*os.File
	start, end int64
}

// New returns an empty Log whose first byte will have the given offset.
func New(start int64, opt Options) *Log { return &Log{opt: opt, start: start, end: start} }

// Start returns the offset of the oldest byte.
func (l *Log) Start() int64 { return l.start }

// Memory returns the number of bytes in memory. It exceeds MemoryBudget while the disk is behind.
func (l *Log) Memory() int64 { return l.memory.Load() }

// Err returns the first I/O error. After one, the owner must close the Log.
func (l *Log) Err() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.err
}

// Append adds p, which must never be modified.
func (l *Log) Append(p []byte) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.blocks = append(l.blocks, block{l.end, p})
	l.end += int64(len(p))
	l.memory.Add(int64(len(p)))
	l.startWorker()
}

// Trim discards the bytes before the offset keep.
func (l *Log) Trim(keep int64) {
	if keep <= l.start {
		return
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.start = min(keep, l.end)
	l.dropBlocks(l.start)
	l.startWorker()
}

// Close discards everything. The files are closed in the background.
func (l *Log) Close() { l.Trim(l.end) }

func (l *Log) dropBlocks(before int64) {
	for len(l.blocks) > 0 && l.blocks[0].end() <= before {
		l.memory.Add(-int64(len(l.blocks[0].bytes)))
		l.blocks[0] = block{}
		l.blocks = l.blocks[1:]
	}
}

func (l *Log) hasObsoleteFile() bool { return len(l.files) > 0 && l.files[0].end <= l.start }
func (l *Log) mustSpill() bool       { return l.err == nil && l.Memory() > MemoryBudget }

func (l *Log) startWorker() {
	if !l.working && (l.hasObsoleteFile() || l.mustSpill()) {
		l.working = true
		l.opt.Go(l.work)
	}
}

// work writes and closes files until there is nothing to do.
func (l *Log) work() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for {
		switch {
		case l.hasObsoleteFile():
			f := l.files[0]
			l.files = l.files[1:]
			l.unlocked(func() { _ = f.Close() }) // its contents are no longer needed
		case l.mustSpill():
			err := l.spill(l.blocks[0])
			l.err = cmp.Or(l.err, err)
		default:
			l.working = false
			return
		}
	}
}

func (l *Log) unlocked(io func()) {
	l.mu.Unlock()
	defer l.mu.Lock()
	io()
}

// spill moves the oldest block, b, to a file.
func (l *Log) spill(b block) (err error) {
	f := &file{start: b.start, end: b.start}
	if n := len(l.files); n > 0 && b.start-l.files[n-1].start < max(minFileSize, (l.end-l.start)/4) {
		f = l.files[n-1]
	} else {
		if l.unlocked(func() { f.File, err = createUnlinked(l.opt.Dir) }); err != nil {
			return err
		}
		l.files = append(l.files, f)
	}
	if l.unlocked(func() { _, err = f.WriteAt(b.bytes, b.start-f.start) }); err != nil {
		return err
	}
	f.end = b.end()
	l.dropBlocks(f.end)
	return nil
}

func createUnlinked(dir string) (*os.File, error) {
	f, err := os.CreateTemp(dir, "temp-stream-*")
	if err != nil {
		return nil, err
	}
	if err := os.Remove(f.Name()); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

// Reader buffers one consumer's reads. The zero value is ready for use.
type Reader struct {
	buffer  block
	pending chan block // receives the result of the running read; nil if there is none
}

// At returns bytes from the offset pos on, which must be in l. They are valid until the next call. If they are
// not in memory, At returns nil and reads them in the background.
func (r *Reader) At(l *Log, pos int64) []byte {
	if r.pending != nil {
		select {
		case r.buffer = <-r.pending:
			r.pending = nil
		default:
			return nil
		}
	}
	if b := r.buffer; b.start <= pos && pos < b.end() {
		return b.bytes[pos-b.start:]
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.blocks) > 0 && pos >= l.blocks[0].start {
		i, _ := slices.BinarySearchFunc(l.blocks, pos+1, func(b block, end int64) int { return cmp.Compare(b.end(), end) })
		return l.blocks[i].bytes[pos-l.blocks[i].start:]
	}
	if l.err == nil {
		f := l.files[slices.IndexFunc(l.files, func(f *file) bool { return pos < f.end })]
		buf, size, done := r.buffer.bytes[:0], int(min(readSize, f.end-pos)), make(chan block, 1)
		r.buffer, r.pending = block{}, done
		l.opt.Go(func() {
			done <- l.read(f, block{pos, slices.Grow(buf, size)[:size]})
			l.opt.Wake()
		})
	}
	return nil
}

// read fills and returns b, or returns an empty block.
func (l *Log) read(f *file, b block) block {
	_, err := f.ReadAt(b.bytes, b.start-f.start)
	if err == nil {
		return b
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if b.start >= l.start { // otherwise the consumer has left, and the file may be closed
		l.err = cmp.Or(l.err, err)
	}
	return block{}
}
