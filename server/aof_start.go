package server

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// loadAtStart loads the data set from its files, if there are any, and calls ready when
// it is there. Clients are answered meanwhile, as far as that goes. Files that cannot be
// loaded end the server, and are left as they are.
func (s *Server) loadAtStart(ready func()) {
	if !s.cfg.AppendOnly {
		s.loadSnapshotAtStart(ready)
		return
	}
	a := &s.aof
	if err := a.open(); err != nil {
		s.failAtStart(err)
		return
	}
	single := filepath.Join(s.cfg.Dir, s.cfg.AppendFilename)
	info, err := os.Stat(single)
	switch {
	case !a.folder.Empty() && !(err == nil && a.folder.Unmoved()):
		a.load(a.parts(), func(cut *aof.Error) error { return a.goOn(cut) }, ready)
	case err == nil && info.Mode().IsRegular() && info.Size() > 0:
		s.log.Info().Msgf("%s is of Redis 6 or older: it becomes the base of %s when it is loaded", single, s.cfg.AppendDirname)
		part := loader.Part{Disk: a.disk, Path: single, Name: s.cfg.AppendFilename, Last: true}
		a.load([]loader.Part{part}, func(cut *aof.Error) error { return a.adopt(single, cut) }, ready)
	default:
		s.insteadOfAppended()
		s.loadSnapshotAtStart(func() {
			if err := a.found(s.save.loadedFrom); err != nil {
				s.failAtStart(fmt.Errorf("begin the append-only file: %w", err))
				return
			}
			ready()
		})
	}
}

// parts are the files that the manifest names.
func (a *appendOnly) parts() []loader.Part { return partsOf(a.disk, a.folder) }

func partsOf(disk aof.FS, folder *aof.Folder) []loader.Part {
	m := folder.Manifest()
	var parts []loader.Part
	for i, e := range m.Files() {
		parts = append(parts, loader.Part{Disk: disk, Path: folder.Path(e.Name), Name: e.Name, Last: i == len(m.Files())-1})
	}
	return parts
}

// load loads the append-only file. then opens it for what comes next.
func (a *appendOnly) load(parts []loader.Part, then func(cut *aof.Error) error, ready func()) {
	s := a.srv
	if !s.cfg.ReplicaOf.IsZero() { // not a master even for the time of loading
		s.repl.FollowAfterLoad(s.cfg.ReplicaOf.Host, s.cfg.ReplicaOf.Port)
	}
	from := loader.Source{Path: filepath.Dir(parts[0].Path), AppendOnly: parts, KeepExpired: true}
	s.load(loadOptions{Source: from}, func(l loaded, err error) {
		if err != nil {
			s.failAtStart(err)
			return
		}
		s.logCut(l.Cut, parts)
		s.restoreHistory(&l)
		s.missesAppended(&l)
		if err := then(l.Cut); err != nil {
			s.failAtStart(fmt.Errorf("go on with the append-only file: %w", err))
			return
		}
		s.log.Info().Msgf("DB loaded from append only file: %.3f seconds", l.took.Seconds())
		ready()
	})
}

// logCut tells what is lost at the end of the last file, in Redis's words.
func (s *Server) logCut(cut *aof.Error, parts []loader.Part) {
	if cut == nil {
		return
	}
	name := parts[len(parts)-1].Name
	s.log.Warn().Msgf("!!! Warning: short read while loading the AOF file %s!!!", name)
	s.log.Warn().Msgf("!!! Truncating the AOF %s at offset %d !!! (%s)", name, cut.Offset, cut.Reason)
	s.log.Warn().Msgf("AOF %s loaded anyway because aof-load-truncated is enabled", name)
}

// goOn opens the last increment behind its last whole command.
func (a *appendOnly) goOn(cut *aof.Error) error {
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
	a.srv.log.Info().Msgf("Opening AOF incr file %s on server start", log.Entry.Name)
	return nil
}

// begin follows the stream with files that hold the data set.
func (a *appendOnly) begin(log *aof.Log) {
	a.tail, a.remembered.on = a.follow(log), true
	a.tail.size = log.Size()
	a.synced = a.tail.synced.at
	a.measure(log)
}

// measure finds how large the files are that do not grow.
func (a *appendOnly) measure(log *aof.Log) {
	a.base, a.rewrites.sizeAfter = 0, 0
	m := a.folder.Manifest()
	for _, e := range m.Files() {
		if e.Name == log.Entry.Name {
			continue
		}
		f, err := a.disk.OpenFile(a.folder.Path(e.Name), os.O_RDONLY)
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
func (a *appendOnly) adopt(path string, cut *aof.Error) error {
	if cut != nil {
		f, err := a.disk.OpenFile(path, os.O_RDWR)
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
	a.srv.log.Info().Msgf("Successfully migrated an old-style AOF file (%s) into the AOF directory (%s).",
		a.srv.cfg.AppendFilename, a.srv.cfg.AppendDirname)
	return a.goOn(nil)
}

// found makes new files that hold the data set, while the server stands still. snapshot is
// an RDB file that has it, which becomes the base; "": none.
func (a *appendOnly) found(snapshot string) error {
	s := a.srv
	if err := a.folder.DropTemporary(); err != nil {
		return err
	}
	form, err := a.form(), fs.ErrNotExist
	if snapshot != "" && form == aof.RDB {
		err = a.disk.Link(snapshot, a.folder.Path(a.folder.TempBase()))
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
	s.log.Info().Msgf("Creating AOF base file %s on server start", name)
	s.log.Info().Msgf("Creating AOF incr file %s on server start", log.Entry.Name)
	a.begin(log)
	return nil
}

// writeFirst writes the data set as a base while the server stands still.
func (a *appendOnly) writeFirst(form aof.Form) error {
	s := a.srv
	write := a.baseWriter(form)
	_, err := a.folder.Create(a.folder.TempBase(), 0, func(w io.Writer) error {
		return s.encodeNow(true, func(enc *persist.Encoder) error {
			return write(w, func(w io.Writer) error { return enc.Run(s.loop.Context(), w) })
		})
	})
	return err
}

var errNoAppendOnly = errors.New("Unable to turn on AOF. Check server logs.") //nolint:staticcheck // Redis's text

// appendOnlyChanged acts on CONFIG SET appendonly.
func (s *Server) appendOnlyChanged() error {
	a := &s.aof
	if !s.cfg.AppendOnly {
		s.failLocalWaits()
		a.stop()
		a.rewrites.scheduled = false
		return nil
	}
	if a.folder != nil {
		return nil
	}
	if err := a.open(); err != nil {
		s.log.Warn().Msg(loader.LogLines(err)[0])
		return errNoAppendOnly
	}
	a.retryAt = 0
	if s.snap.saving() || s.running != nil && s.running.inExec {
		s.log.Info().Msg("AOF was enabled but there is already another background operation. An AOF background was scheduled to start when possible.")
		a.rewrites.scheduled = true
		return nil
	}
	if err := a.rewriteNow(); err != nil {
		s.log.Warn().Msg(loader.LogLines(err)[0])
		a.stop()
		return errNoAppendOnly
	}
	return nil
}

// flushNow brings all that was written to disk while the server stands still.
func (a *appendOnly) flushNow() error {
	a.flushTail(a.tail)
	return a.err
}

func (a *appendOnly) flushTail(t *tail) {
	a.await(t)
	if t != nil && !t.gone && (t != a.tail || a.err == nil) {
		a.take(t)
		a.start(a.jobOf(t, true))
		a.await(t)
	}
}

// finish brings all that was written to disk before the server ends; false tells that it
// could not and the server must go on, unless it is forced. Files that do not hold the data
// set yet are written while the server stands still.
func (a *appendOnly) finish(force bool) bool {
	a.rememberAppended(true)
	if a.folder == nil || a.suspended || a.srv.loading != nil {
		return true
	}
	if !a.srv.cfg.AppendOnly { // there is only what BGREWRITEAOF has begun
		a.stop()
		return true
	}
	a.srv.log.Info().Msg("Calling fsync() on the AOF file.")
	ends := []*tail{a.tail}
	if a.publishing() { // whichever files the next start finds, all is in them
		ends = append(ends, a.rewrite.tail)
	}
	for _, t := range ends {
		if t != nil && a.srv.sharesHistory() {
			a.take(t)
			a.noteHistory(t, true)
		}
		a.flushTail(t)
	}
	err := a.err
	if err == nil && a.tail == nil {
		a.cancelRewrite(persist.ErrAborted)
		err = a.found("")
	}
	if err == nil || force {
		return true
	}
	a.srv.log.Warn().Msgf("The AOF could not be written, can't exit: %v", err)
	return false
}

// close lets go of the files, when nothing of the server runs any more.
func (a *appendOnly) close() {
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
func (a *appendOnly) stop() {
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
		a.srv.refreshSaves()
	}
}
