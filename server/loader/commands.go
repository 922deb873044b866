package loader

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// Part is one file of an append-only file.
type Part struct {
	Disk aof.FS
	Path string
	Name string // as the log calls it
	Last bool   // may end in half a command
}

// replay has commands that the loop is to run.
type replay struct {
	part   *Part // the file that they are from; nil: there are no commands
	began  bool  // they are the first ones of that file
	cmds   []replayed
	words  [][]byte // of all commands
	fills  []fill   // runs of these commands, in their order
	filled int      // how many fills have had their turn
	played int      // commands that have run
}

// replayed is one command: words[from:to].
type replayed struct {
	from, to int
	offset   int64
}

func (r *replay) reset() {
	clear(r.words) // big ones
	clear(r.fills) // their values
	*r = replay{cmds: r.cmds[:0], words: r.words[:0], fills: r.fills[:0]}
}

// decodeAppendOnly reads one file after the other. It returns io.EOF when all are sound.
func (d *decoder) decodeAppendOnly(ctx context.Context) error {
	sizes, total := make([]int64, len(d.from.AppendOnly)), int64(0)
	for i := range d.from.AppendOnly {
		p := &d.from.AppendOnly[i]
		f, err := p.Disk.OpenFile(p.Path, os.O_RDONLY)
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("Unable to obtain the AOF file %s length. stat: No such file or directory (the manifest names it: %v)", p.Name, err)
		}
		if err != nil {
			return fmt.Errorf("read the append-only file: %w", err)
		}
		sizes[i], err = f.Size()
		f.Close()
		if err != nil {
			return err
		}
		total += sizes[i]
	}
	defer d.foresee(total)()
	before := int64(0)
	for i := range d.from.AppendOnly {
		progress := &fileProgress{before: before, total: total, file: new(atomic.Int64)}
		d.progress.Store(progress)
		if err := d.decodePart(ctx, &d.from.AppendOnly[i], sizes[i], progress.file); err != nil {
			return err
		}
		before += sizes[i]
	}
	return io.EOF
}

// decodePart reads one file: commands, perhaps behind a snapshot.
func (d *decoder) decodePart(ctx context.Context, p *Part, size int64, done *atomic.Int64) error {
	f, err := p.Disk.OpenFile(p.Path, os.O_RDONLY)
	if err != nil {
		return err
	}
	defer f.Close()
	from, err := d.decodePreamble(ctx, f, p, size)
	if err != nil {
		return err
	}
	if _, err := f.Seek(from, io.SeekStart); err != nil {
		return err
	}
	d.send(ctx) // commands come after records
	d.cur.replay.part, d.cur.replay.began = p, true
	in := aof.NewReader(f, p.Path, from)
	pause := pacer{delay: d.set.KeyDelay}
	mark := 0 // commands before the transaction that is open
	for {
		c, err := in.Next()
		var bad *aof.Error
		switch {
		case errors.Is(err, io.EOF):
			d.send(ctx)
			return context.Cause(ctx)
		case errors.As(err, &bad) && bad.CutOff && p.Last && d.set.Truncated:
			d.cur.replay.cut(mark, in.InTransaction())
			d.cut = bad
			d.facts.Trail.Extra = 0 // a torn write was never acknowledged as durable
			d.facts.At.Forget()
			d.send(ctx)
			return context.Cause(ctx)
		case errors.As(err, &bad):
			return d.badPart(p, bad)
		case err != nil:
			return err
		}
		done.Store(in.Offset())
		if c.Args == nil {
			d.facts.At.Read(c.Remark)
			d.facts.Trail.Remark(c.Remark)
			continue
		}
		d.facts.Trail.Command(c.Args[0], in.Offset()-c.Offset)
		d.facts.At.Forget()
		if err := d.command(ctx, &c, in.InTransaction()); err != nil {
			return err
		}
		if !in.InTransaction() {
			pause.after(ctx, d)
			mark = len(d.cur.replay.cmds)
		}
	}
}

// badPart is the error for a file that cannot be read to its end.
func (d *decoder) badPart(p *Part, bad *aof.Error) error {
	const backup = "ake a backup of your AOF file, then use ./redis-check-aof --fix <filename.manifest>"
	switch {
	case bad.CutOff && !d.set.Truncated:
		return fmt.Errorf("Unexpected end of file reading the append only file %s. You can: 1) M%s. "+
			"2) Alternatively you can set the 'aof-load-truncated' configuration option to yes and restart the server. (%w)", p.Name, backup, bad)
	case bad.CutOff:
		return fmt.Errorf("Fatal error: the truncated file is not the last file: %w. `vedette check-aof` tells what can be saved", bad)
	}
	return fmt.Errorf("Bad file format reading the append only file %s: m%s (%w)", p.Name, backup, bad)
}

// decodePreamble reads the snapshot that a file begins with, if it does, and returns its
// length.
func (d *decoder) decodePreamble(ctx context.Context, f aof.File, p *Part, size int64) (int64, error) {
	magic := make([]byte, rdb.MagicLen)
	if n, _ := io.ReadFull(f, magic); !rdb.HasMagic(magic[:n]) {
		return 0, nil
	}
	if _, err := f.Seek(0, io.SeekStart); err != nil {
		return 0, err
	}
	l := persist.NewLoader(io.NopCloser(f), p.Path, size, d.reader())
	if cur := d.progress.Load(); cur != nil {
		d.progress.Store(&fileProgress{before: cur.before, total: cur.total, file: &l.Progress.Bytes})
		defer d.progress.Store(cur)
	}
	if err := d.decodeSnapshot(ctx, l); !errors.Is(err, io.EOF) {
		return 0, err
	}
	return l.Offset(), nil
}

// command puts one command into the batch. A transaction stays in one, so that half of one
// can be taken back.
func (d *decoder) command(ctx context.Context, c *aof.Command, open bool) error {
	size := 0
	for _, a := range c.Args {
		size += len(a)
	}
	b := d.cur
	if full := len(b.buf)+size > cap(b.buf) || len(b.replay.cmds) >= batchRecords; full && !open && len(b.replay.cmds) > 0 {
		d.send(ctx)
		b = d.cur
	}
	r := &b.replay
	from := len(r.words)
	for _, a := range c.Args {
		r.words = append(r.words, b.copy(a))
	}
	r.cmds = append(r.cmds, replayed{from, len(r.words), c.Offset})
	if !open {
		r.noteFill()
	}
	return context.Cause(ctx)
}

// cut takes back the commands of a transaction that is not complete.
func (r *replay) cut(mark int, open bool) {
	if open {
		r.cmds = r.cmds[:mark]
	}
}

// play runs the commands of a batch until they are through (done), or more returns false.
func (l *Load) play(b *batch, more func() bool) (done bool, err error) {
	r := &b.replay
	if r.part == nil {
		return true, nil
	}
	if r.began {
		r.began = false
		l.player.Select(0)
	}
	for i, n := r.played, 0; i < len(r.cmds); n++ {
		if n%askEvery == askEvery-1 && !more() {
			r.played = i
			return false, nil
		}
		next, err := l.takeFill(r, i)
		if err == nil && next == i {
			err = l.player.Run(r.command(i))
			next++
		}
		if err != nil {
			at := &aof.Error{File: r.part.Path, Offset: r.cmds[i].offset, Reason: err.Error()}
			var unknown UnknownCommand
			if errors.As(err, &unknown) {
				return true, fmt.Errorf("Unknown command '%s' reading the append only file %s: %w", string(unknown), r.part.Name, at)
			}
			return true, at
		}
		i = next
	}
	return true, nil
}

// UnknownCommand is the error of a Player for a command that does not exist.
type UnknownCommand string

func (UnknownCommand) Error() string { return "there is no such command" }
