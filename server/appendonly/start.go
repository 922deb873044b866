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

// Find opens the AOF directory and returns the files to load. After loading them, the caller calls
// resume to continue appending; cut describes a truncated tail, if any. If there are no files, the
// caller must call [File.Found].
func (a *File) Find() (parts []loader.Part, resume func(cut *aof.Error) error, err error) {
	if err := a.open(); err != nil {
		return nil, nil, err
	}
	single := filepath.Join(a.cfg.Dir, a.cfg.AppendFilename)
	switch fromManifest, fromSingle := a.dir.Source(single); {
	case fromManifest:
		return a.parts(), a.resumeAppending, nil
	case fromSingle:
		a.log.Info().Msgf("%s is an AOF from Redis 6 or older; after loading, it becomes the base file in %s", single, a.cfg.AppendDirname)
		part := loader.Part{Disk: a.Disk, Path: single, Name: a.cfg.AppendFilename, Last: true}
		return []loader.Part{part}, func(cut *aof.Error) error { return a.migrateLegacyFile(single, cut) }, nil
	}
	return nil, nil, nil
}

// Present fsyncs the AOF and returns its files. With appendonly no, it returns the files left by an
// earlier AOF or by BGREWRITEAOF.
func (a *File) Present() ([]loader.Part, error) {
	switch {
	case a.active != nil:
		return a.parts(), a.syncNow()
	case a.cfg.AppendOnly:
		return nil, errors.New("the AOF is incomplete until a rewrite finishes")
	}
	c := a.cfg
	dir, err := aof.Open(a.Disk, filepath.Join(c.Dir, c.AppendDirname), c.AppendFilename)
	if err == nil && dir.Empty() {
		err = fs.ErrNotExist
	}
	if err != nil {
		return nil, err
	}
	return partsOf(a.Disk, dir), nil
}

// parts returns the files listed in the manifest.
func (a *File) parts() []loader.Part { return partsOf(a.Disk, a.dir) }

func partsOf(disk aof.FS, dir *aof.Folder) []loader.Part {
	m := dir.Manifest()
	var parts []loader.Part
	for i, e := range m.Files() {
		parts = append(parts, loader.Part{Disk: disk, Path: dir.Path(e.Name), Name: e.Name, Last: i == len(m.Files())-1})
	}
	return parts
}

// resumeAppending reopens the last incremental file, truncated after its last complete command.
func (a *File) resumeAppending(cut *aof.Error) error {
	if cut != nil {
		if err := a.dir.Cut(filepath.Base(cut.File), cut.Offset); err != nil {
			return err
		}
	}
	if err := a.dir.DropTemporary(); err != nil {
		return err
	}
	log, err := a.dir.Last()
	if err != nil {
		return err
	}
	// A killed server may have left data in the page cache, which from now on counts as durable.
	if err := log.Sync(); err != nil {
		log.Close()
		return err
	}
	a.begin(log)
	a.log.Info().Msgf("Opening AOF incr file %s on server start", log.Entry.Name)
	return nil
}

// begin starts appending to log, the last file of a complete AOF.
func (a *File) begin(log *aof.Log) {
	a.active, a.wasComplete = a.newAppender(log), true
	a.active.size = log.Size()
	a.synced = a.active.synced.At
	a.measureSealedFiles(log)
}

// measureSealedFiles computes the total size of all AOF files except log.
func (a *File) measureSealedFiles(log *aof.Log) {
	a.sealedSize, a.rewrites.sizeAfter = 0, 0
	m := a.dir.Manifest()
	for _, e := range m.Files() {
		if e.Name == log.Entry.Name {
			continue
		}
		f, err := a.Disk.OpenFile(a.dir.Path(e.Name), os.O_RDONLY)
		if err != nil {
			continue
		}
		size, _ := f.Size()
		f.Close()
		a.sealedSize += size
		if e.Type == aof.Base {
			a.rewrites.sizeAfter = size // estimate: the size after the last rewrite is unknown
		}
	}
}

// migrateLegacyFile moves a single-file AOF from Redis 6 into the AOF directory.
func (a *File) migrateLegacyFile(path string, cut *aof.Error) error {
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
	if err := a.dir.Adopt(path); err != nil {
		return err
	}
	a.log.Info().Msgf("Successfully migrated an old-style AOF file (%s) into the AOF directory (%s).",
		a.cfg.AppendFilename, a.cfg.AppendDirname)
	return a.resumeAppending(nil)
}

// Found creates a new AOF from the current dataset, blocking the event loop. If snapshot is not empty,
// it is the path of an RDB file with the same data, which is reused as the base file.
func (a *File) Found(snapshot string) error {
	if err := a.dir.Reclaim(); err != nil {
		return err
	}
	if err := a.dir.DropTemporary(); err != nil {
		return err
	}
	form, err := a.form(), fs.ErrNotExist
	if snapshot != "" && form == aof.RDB {
		err = a.Disk.Link(snapshot, a.dir.Path(a.dir.TempBase()))
	}
	if err != nil {
		err = a.writeBaseSync(form)
	}
	if err != nil {
		return err
	}
	log, err := a.dir.Begin()
	if err != nil {
		return err
	}
	name, err := a.dir.Publish(a.dir.TempBase(), form, log)
	if err != nil {
		log.Close()
		return err
	}
	a.log.Info().Msgf("Creating AOF base file %s on server start", name)
	a.log.Info().Msgf("Creating AOF incr file %s on server start", log.Entry.Name)
	a.begin(log)
	return nil
}

// writeBaseSync writes the dataset to the temporary base file, blocking the event loop.
func (a *File) writeBaseSync(form aof.Form) error {
	write := a.baseEncoder(form)
	_, err := a.dir.Create(a.dir.TempBase(), 0, func(w io.Writer) error {
		return a.host.EncodeNow(func(enc *persist.Encoder) error {
			return write(w, func(w io.Writer) error { return enc.Run(a.loop.Context(), w) })
		})
	})
	return err
}

var errNoAppendOnly = errors.New("Unable to turn on AOF. Check server logs.") //nolint:staticcheck // Redis's text

// Switch applies CONFIG SET appendonly. Inside a transaction, the initial rewrite is only scheduled.
func (a *File) Switch(inExec bool) error {
	if !a.cfg.AppendOnly {
		a.stop()
		a.rewrites.scheduled = false
		return nil
	}
	if a.dir != nil {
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

// syncNow writes and fsyncs all pending data, blocking the event loop.
func (a *File) syncNow() error {
	a.syncAppender(a.active)
	return a.err
}

func (a *File) syncAppender(t *appender) {
	a.await(t)
	if t != nil && !t.closed && (t != a.active || a.err == nil) {
		if a.drainStream(t); t.offsetDirty && a.needsOffsets() {
			a.annotateOffset(t, false)
		}
		a.start(a.newWriteJob(t, true))
		a.await(t)
	}
}

// Finish makes the AOF durable before shutdown, writing a new one synchronously if it is incomplete. It
// returns false if that failed and force is not set; the server must then keep running.
func (a *File) Finish(force bool) bool {
	if a.dir == nil || a.suspended && !a.repl.IsMaster() || a.host.Loading() {
		return true
	}
	if !a.cfg.AppendOnly { // only a one-off BGREWRITEAOF is in progress
		a.stop()
		return true
	}
	if a.abandonIfLost(); a.active == nil {
		a.awaitPublishing()
	}
	a.log.Info().Msg("Calling fsync() on the AOF file.")
	ends := []*appender{a.active}
	if a.publishing() { // a restart may find either set of files, so sync both
		ends = append(ends, a.rewrite.appender)
	}
	for _, t := range ends {
		if t != nil && a.needsOffsets() {
			a.drainStream(t)
			a.annotateOffset(t, true)
		}
		a.syncAppender(t)
	}
	err := a.err
	if err == nil && a.active == nil {
		a.cancelRewrite(persist.ErrAborted)
		err = a.Found("")
	}
	if err == nil || force {
		return true
	}
	a.log.Warn().Msgf("The AOF could not be written, can't exit: %v", err)
	return false
}

// Close closes the files. It must be called after all server goroutines have stopped.
func (a *File) Close() {
	if a.dir == nil {
		return
	}
	for _, t := range a.appenders() {
		if t != nil && !t.closed && t.log != nil {
			t.log.Close()
		}
	}
	a.dir.Close()
}

// stop fsyncs and disables the AOF.
func (a *File) stop() {
	if a.dir == nil {
		return
	}
	a.cancelRewrite(persist.ErrAborted)
	if a.dir == nil {
		return // cancelRewrite has already called stop
	}
	_ = a.syncNow() // errors are already logged
	a.abandon()
	a.dir.Stop()
	a.dir = nil
	if a.err != nil {
		a.err = nil
		a.host.ErrChanged()
	}
}
