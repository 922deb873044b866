package appendonly

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// Find takes the folder, and returns the files that hold the data set. When they are loaded, goOn
// continues them; cut is what was incomplete at their end. If there are none, [File.Found] must follow.
func (a *File) Find() (parts []loader.Part, goOn func(cut *aof.Error) error, err error) {
	if err := a.open(); err != nil {
		return nil, nil, err
	}
	single := filepath.Join(a.cfg.Dir, a.cfg.AppendFilename)
	info, err := os.Stat(single)
	switch {
	case !a.folder.Empty() && !(err == nil && a.folder.Unmoved()):
		return a.parts(), a.goOn, nil
	case err == nil && info.Mode().IsRegular() && info.Size() > 0:
		a.log.Info().Msgf("%s is of Redis 6 or older: it becomes the base of %s when it is loaded", single, a.cfg.AppendDirname)
		part := loader.Part{Disk: a.Disk, Path: single, Name: a.cfg.AppendFilename, Last: true}
		return []loader.Part{part}, func(cut *aof.Error) error { return a.adopt(single, cut) }, nil
	}
	return nil, nil, nil
}

// Present are the files with the data set as it is now; without appendonly those that it or
// BGREWRITEAOF has left.
func (a *File) Present() ([]loader.Part, error) {
	switch {
	case a.tail != nil:
		return a.parts(), a.flushNow()
	case a.cfg.AppendOnly:
		return nil, errors.New("a rewrite has yet to complete it")
	}
	c := a.cfg
	folder, err := aof.Open(a.Disk, filepath.Join(c.Dir, c.AppendDirname), c.AppendFilename)
	if err == nil && folder.Empty() {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, err
	}
	return partsOf(a.Disk, folder), nil
}

// parts are the files that the manifest names.
func (a *File) parts() []loader.Part { return partsOf(a.Disk, a.folder) }

func partsOf(disk aof.FS, folder *aof.Folder) []loader.Part {
	m := folder.Manifest()
	var parts []loader.Part
	for i, e := range m.Files() {
		parts = append(parts, loader.Part{Disk: disk, Path: folder.Path(e.Name), Name: e.Name, Last: i == len(m.Files())-1})
	}
	return parts
}

// goOn opens the last increment behind its last whole command.
func (a *File) goOn(cut *aof.Error) error {
	if cut != nil {
		if err := a.folder.Cut(filepath.Base(cut.File), cut.Offset); err != nil {
			return err
		}
	}
	if err := a.folder.DropTemporary(); err != nil {
		return err
	}
	log, err := a.folder.Last()
	if err != nil {
		return err
	}
	a.begin(log)
	a.log.Info().Msgf("Opening AOF incr file %s on server start", log.Entry.Name)
	return nil
}

// begin follows the stream with files that hold the data set.
func (a *File) begin(log *aof.Log) {
	a.tail, a.was = a.follow(log), true
	a.tail.size = log.Size()
	a.synced = a.tail.synced.At
	a.measure(log)
}

// measure finds how large the files are that do not grow.
func (a *File) measure(log *aof.Log) {
	a.base, a.rewrites.sizeAfter = 0, 0
	m := a.folder.Manifest()
	for _, e := range m.Files() {
		if e.Name == log.Entry.Name {
			continue
		}
		f, err := a.Disk.OpenFile(a.folder.Path(e.Name), os.O_RDONLY)
		if err != nil {
			continue
		}
		size, _ := f.Size()
		f.Close()
		a.base += size
		if e.Type == aof.Base {
			a.rewrites.sizeAfter = size // what the last rewrite left is not known
		}
	}
}

// adopt takes the single file of Redis 6 into the folder.
func (a *File) adopt(path string, cut *aof.Error) error {
	if cut != nil {
		f, err := a.Disk.OpenFile(path, os.O_RDWR)
		if err != nil {
			return err
		}
		defer f.Close()
		if err := f.Truncate(cut.Offset); err != nil {
			return err
		}
		if err := f.Sync(); err != nil {
			return err
		}
	}
	if err := a.folder.Adopt(path); err != nil {
		return err
	}
	a.log.Info().Msgf("Successfully migrated an old-style AOF file (%s) into the AOF directory (%s).",
		a.cfg.AppendFilename, a.cfg.AppendDirname)
	return a.goOn(nil)
}

// Found makes new files that hold the data set, while the server stands still. snapshot is
// an RDB file that has it, which becomes the base; "": none.
func (a *File) Found(snapshot string) error {
	if err := a.folder.DropTemporary(); err != nil {
		return err
	}
	form, err := a.form(), fs.ErrNotExist
	if snapshot != "" && form == aof.RDB {
		err = a.Disk.Link(snapshot, a.folder.Path(a.folder.TempBase()))
	}
	if err != nil {
		err = a.writeFirst(form)
	}
	if err != nil {
		return err
	}
	log, err := a.folder.Begin()
	if err != nil {
		return err
	}
	name, err := a.folder.Publish(a.folder.TempBase(), form, log)
	if err != nil {
		log.Close()
		return err
	}
	a.log.Info().Msgf("Creating AOF base file %s on server start", name)
	a.log.Info().Msgf("Creating AOF incr file %s on server start", log.Entry.Name)
	a.begin(log)
	return nil
}

// writeFirst writes the data set as a base while the server stands still.
func (a *File) writeFirst(form aof.Form) error {
	write := a.inForm(form)
	_, err := a.folder.Create(a.folder.TempBase(), 0, func(w io.Writer) error {
		return a.host.EncodeNow(func(enc *persist.Encoder) error {
			return write(w, func(w io.Writer) error { return enc.Run(a.loop.Context(), w) })
		})
	})
	return err
}

var errNoAppendOnly = errors.New("Unable to turn on AOF. Check server logs.") //nolint:staticcheck // Redis's text

// Switch follows CONFIG SET appendonly. In a transaction the first rewrite begins later.
func (a *File) Switch(inExec bool) error {
	if !a.cfg.AppendOnly {
		a.stop()
		a.rewrites.scheduled = false
		return nil
	}
	if a.folder != nil {
		return nil
	}
	if err := a.open(); err != nil {
		a.log.Warn().Msg(loader.LogLines(err)[0])
		return errNoAppendOnly
	}
	a.retryAt = 0
	if a.host.Saving() || a.repl.Loads() || inExec {
		a.log.Info().Msg("AOF was enabled but there is already another background operation. An AOF background was scheduled to start when possible.")
		a.rewrites.scheduled = true
		return nil
	}
	if err := a.rewriteNow(); err != nil {
		a.log.Warn().Msg(loader.LogLines(err)[0])
		a.stop()
		return errNoAppendOnly
	}
	return nil
}

// flushNow brings all that was written to disk while the server stands still.
func (a *File) flushNow() error {
	a.flushTail(a.tail)
	return a.err
}

func (a *File) flushTail(t *tail) {
	a.await(t)
	if t != nil && !t.gone && (t != a.tail || a.err == nil) {
		if a.take(t); t.moved && a.sharesHistory() {
			a.noteHistory(t, false)
		}
		a.start(a.jobOf(t, true))
		a.await(t)
	}
}

// Finish brings all that was written to disk before the server ends; false tells that it
// could not and the server must go on, unless it is forced. Files that do not hold the data
// set yet are written while the server stands still.
func (a *File) Finish(force bool) bool {
	if a.folder == nil || a.suspended || a.host.Loading() {
		return true
	}
	if !a.cfg.AppendOnly { // there is only what BGREWRITEAOF has begun
		a.stop()
		return true
	}
	a.log.Info().Msg("Calling fsync() on the AOF file.")
	ends := []*tail{a.tail}
	if a.publishing() { // whichever files the next start finds, all is in them
		ends = append(ends, a.rewrite.tail)
	}
	for _, t := range ends {
		if t != nil && a.sharesHistory() {
			a.take(t)
			a.noteHistory(t, true)
		}
		a.flushTail(t)
	}
	err := a.err
	if err == nil && a.tail == nil {
		a.cancelRewrite(persist.ErrAborted)
		err = a.Found("")
	}
	if err == nil || force {
		return true
	}
	a.log.Warn().Msgf("The AOF could not be written, can't exit: %v", err)
	return false
}

// Close lets go of the files, when nothing of the server runs any more.
func (a *File) Close() {
	if a.folder == nil {
		return
	}
	for _, t := range a.tails() {
		if t != nil && !t.gone && t.log != nil {
			t.log.Close()
		}
	}
	a.folder.Close()
}

// stop brings the files to disk and takes nothing more.
func (a *File) stop() {
	if a.folder == nil {
		return
	}
	a.cancelRewrite(persist.ErrAborted)
	if a.folder == nil {
		return // that was all
	}
	_ = a.flushNow() // has logged why
	a.abandon()
	a.folder.Stop()
	a.folder = nil
	if a.err != nil {
		a.err = nil
		a.host.ErrChanged()
	}
}
