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

// Part is one file of a multi-part AOF.
type Part struct {
	Disk aof.FS
	Path string
	Name string // name used in log messages
	Last bool   // only the last file may end in a truncated command
}

// replay holds a batch's AOF commands, for the event loop to execute.
type replay struct {
	part       *Part // source file; nil if there are no commands
	startsFile bool  // these are the file's first commands
	cmds       []replayCommand
	args       [][]byte    // arguments of all commands, concatenated
	runs       []insertRun // sequences of cmds that fill one collection, in order
	nextRun    int         // index of the next run to consider
	played     int         // number of commands already executed
}

// replayCommand is one command, whose arguments are args[from:to].
type replayCommand struct {
	from, to int
	offset   int64
}

func (r *replay) reset() {
	clear(r.args) // release large arguments
	clear(r.runs) // release prebuilt values
	*r = replay{cmds: r.cmds[:0], args: r.args[:0], runs: r.runs[:0]}
}

// decodeAppendOnly decodes the AOF's files in order. It returns io.EOF on success.
func (d *decoder) decodeAppendOnly(ctx context.Context) error {
	sizes, total := make([]int64, len(d.source.AppendOnly)), int64(0)
	for i := range d.source.AppendOnly {
		p := &d.source.AppendOnly[i]
		f, err := p.Disk.OpenFile(p.Path, os.O_RDONLY)
		if errors.Is(err, fs.ErrNotExist) {
			return aof.DamageError{Err: fmt.Errorf("Unable to obtain the AOF file %s length. stat: No such file or directory (the manifest names it: %v)", p.Name, err)}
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
	defer d.prepareHeap(total)()
	before := int64(0)
	for i := range d.source.AppendOnly {
		progress := &fileProgress{before: before, total: total, file: new(atomic.Int64)}
		d.progress.Store(progress)
		if err := d.decodePart(ctx, &d.source.AppendOnly[i], sizes[i], progress.file); err != nil {
			return err
		}
		before += sizes[i]
	}
	return io.EOF
}

// progressStep is the number of bytes between updates of the progress, and checks for cancellation.
const progressStep = 16 << 10

// decodePart decodes one file: an optional RDB preamble followed by commands.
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
	// Send the preamble's keys first: they must be loaded before the commands run.
	d.send(ctx)
	d.cur.replay.part, d.cur.replay.startsFile = p, true
	in := aof.NewReader(f, p.Path, from)
	if d.settings.Replica && d.settings.Truncated && p.Last {
		in.ForReplica()
	}
	pause := pacer{delay: d.settings.KeyDelay}
	mark := 0 // number of commands before the open transaction
	for {
		c, err := in.Next()
		bad, _ := err.(*aof.Error) // errors.As would allocate for every entry
		switch {
		case err == nil:
		case errors.Is(err, io.EOF):
			done.Store(in.Offset())
			d.send(ctx)
			return context.Cause(ctx)
		case bad != nil && bad.CutOff && p.Last && d.settings.Truncated:
			d.cur.replay.dropOpenTransaction(mark, in.InTransaction())
			d.cut = bad
			// Do not count the writes after the last annotation toward the dataset's replication
			// history: a torn write was never acknowledged as durable.
			d.trail.Extra = 0
			if !bad.Batch || in.InTransaction() {
				d.facts.At.Forget()
			}
			d.send(ctx)
			return context.Cause(ctx)
		case bad != nil:
			return aof.DamageError{Err: d.partError(p, bad)}
		default:
			return err
		}
		if in.Offset()-done.Load() >= progressStep || d.settings.KeyDelay > 0 {
			if done.Store(in.Offset()); ctx.Err() != nil {
				return context.Cause(ctx)
			}
		}
		if p.Last && size-in.Offset() < d.backlog.Size {
			d.backlog.Add(&c, in.Offset()-c.Offset, in.Integrity())
		}
		if c.Args == nil {
			d.annotation(p, &c, in.Integrity())
			continue
		}
		d.trail.Command(c.Args[0], in.Offset()-c.Offset)
		d.facts.At.Forget()
		d.command(ctx, &c, in.InTransaction())
		if !in.InTransaction() {
			pause.after(ctx, d)
			mark = len(d.cur.replay.cmds)
		}
	}
}

// annotation updates the replication position and history.
func (d *decoder) annotation(p *Part, c *aof.Command, integrity aof.Integrity) {
	if integrity == aof.Edited && d.facts.Edited == "" {
		d.facts.Edited = fmt.Sprintf("%s at offset %d", p.Name, c.Offset)
	}
	if c.StartsBatch() {
		return
	}
	d.facts.At.ReadChecked(c.Remark, integrity)
	d.trail.Remark(c.Remark)
	if integrity == aof.Edited { // the edit is a write that no other server has
		d.trail.Extra = max(d.trail.Extra, 1)
	}
}

// partError returns the error for a truncated or corrupt AOF file.
func (d *decoder) partError(p *Part, bad *aof.Error) error {
	const backupAndFix = "a backup of your AOF file, then use ./redis-check-aof --fix <filename.manifest>"
	switch {
	case bad.CutOff && !d.settings.Truncated:
		return fmt.Errorf("Unexpected end of file reading the append only file %s. You can: 1) Make %s. "+
			"2) Alternatively you can set the 'aof-load-truncated' configuration option to yes and restart the server. (%w)", p.Name, backupAndFix, bad)
	case bad.CutOff:
		return fmt.Errorf("Fatal error: the truncated file is not the last file: %w. Run `vedette check-aof` to see what can be recovered", bad)
	}
	return fmt.Errorf("Bad file format reading the append only file %s: make %s (%w)", p.Name, backupAndFix, bad)
}

// decodePreamble decodes the file's RDB preamble, if any, and returns its length.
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

// transactionRoom is the free space, in bytes, below which a batch takes no further transaction. Arguments
// that do not fit are allocated one by one.
const transactionRoom = 16 << 10

// command adds a command to the batch. An open transaction is never split across batches, so that an
// incomplete one can be dropped.
func (d *decoder) command(ctx context.Context, c *aof.Command, open bool) {
	size := 0
	for _, a := range c.Args {
		size += len(a)
	}
	b := d.cur
	if full := len(b.buf)+max(size, transactionRoom) > cap(b.buf) || len(b.replay.cmds) >= batchRecords; full && !open && len(b.replay.cmds) > 0 {
		d.send(ctx)
		b = d.cur
	}
	r := &b.replay
	from := len(r.args)
	for _, a := range c.Args {
		r.args = append(r.args, b.copy(a))
	}
	r.cmds = append(r.cmds, replayCommand{from, len(r.args), c.Offset})
	if !open {
		r.trackRun()
	}
}

// dropOpenTransaction removes the commands of an incomplete transaction.
func (r *replay) dropOpenTransaction(mark int, open bool) {
	if open {
		r.cmds = r.cmds[:mark]
	}
}

// play executes a batch's commands until all have run or more returns false.
func (l *Load) play(b *batch, more func() bool) (done bool, err error) {
	r := &b.replay
	if r.part == nil {
		return true, nil
	}
	if r.startsFile {
		r.startsFile = false
		l.player.Select(0)
	}
	for i, n := r.played, 0; i < len(r.cmds); n++ {
		if n%deadlineCheckInterval == deadlineCheckInterval-1 && !more() {
			r.played = i
			return false, nil
		}
		next, err := l.storeRun(r, i)
		if err == nil && next == i {
			err = l.player.Run(r.command(i))
			next++
		}
		if err != nil {
			at := &aof.Error{File: r.part.Path, Offset: r.cmds[i].offset, Reason: err.Error()}
			if unknown, ok := errors.AsType[UnknownCommand](err); ok {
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
