package appendonly

import (
	"errors"
	"path/filepath"
	"strconv"
	"syscall"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/loop"
	"github.com/vedette-ha/vedette/server/pace"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// File is the append-only file as the loop sees it: one more reader of the
// replication stream.
//
// What is new in the stream is taken at the end of each turn. With appendfsync everysec
// and no the loop writes it at once, which costs little, and replies follow; a goroutine
// flushes the file. With always what a turn has brought is written and flushed before its
// replies leave: by the loop while the disk is quick (see judge), else by a goroutine, and
// then the loop goes on and replies wait: see [File.Holds].
type File struct {
	Disk     aof.FS
	Group    pace.Flushes
	Inserted int // how many writes the files got that are not in the stream
	Delayed  int // how many flushes kept writes waiting

	host   Host
	cfg    *config.Config
	log    *zerolog.Logger
	loop   *loop.Loop
	repl   *replication.Node
	folder *aof.Folder // nil: off

	tail    *tail    // the end of the files that the manifest names; nil: they do not hold the data set
	rewrite *Rewrite // under way, with a tail of its own
	result  chan result
	timer   *loop.Timer // of the next flush
	doubts  int         // how many flushes must be quick before the loop flushes itself: see judge
	waits   *loop.Timer // ends the wait of the next flush: see pace.Flushes

	synced    replication.Offset // of the stream, what is on disk
	suspended bool               // another data set is on its way from our master

	err      error         // writing failed, and has not worked since
	retryAt  time.Duration // when to try again, since the server started
	rewrites history
	base     int64 // size of the files that do not grow
	was      bool  // there has been a tail
	slow     bool  // everysec: a flush takes so long that those who write wait
}

// tail is the end of an increment: a place in the stream, and what has been taken before it
// and is not in the file yet.
type tail struct {
	cursor *replication.Cursor
	frames []frame // ahead of the cursor
	log    *aof.Log
	buf    []byte
	since  time.Duration // when buf was begun, since the server started
	db     int           // to be selected before the next write; -1: the stream does it

	written  Place              // what is in the file
	synced   Place              // and on disk
	settled  Place              // replies to the writes before it may leave
	size     int64              // of the file
	writing  bool               // a goroutine writes: the loop only collects
	given    int                // the number of bytes that it writes
	flushing bool               // a goroutine flushes, and does nothing else
	lastSync time.Duration      // when a flush began last
	gone     bool               // given up
	remarked int64              // time of the last remark of it, Unix s
	history  replication.ReplID // of its last remark; "" none yet: see noteHistory
	moved    bool               // whether a new remark is due: see noteHistory

	lineageOf replication.ReplID // in its last lineage annotation; "" none yet
	skipped   bool               // that annotation says that a command was skipped
}

// frame is a part of the stream that the file does not get: it changes no data, or a script
// wants the file to have something else instead.
type frame struct {
	at replication.Offset
	n  int
}

// Place is how far an append-only file has come: in the stream, and in the writes that only the
// files get.
type Place struct {
	At       replication.Offset
	Inserted int // see File.Inserted
}

// Before reports whether p lacks something of q.
func (p Place) Before(q Place) bool { return p.At < q.At || p.Inserted < q.Inserted }

const (
	// directMost is how many bytes the loop writes itself: more may take long.
	directMost = 256 << 10
	// slowAfter is how long writes may wait for a busy disk before their clients wait too.
	slowAfter = 2 * time.Second
	// retryAfter is how long after a failure the next try comes.
	retryAfter = time.Second
)

// New makes a File that is off.
func New(host Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop, repl *replication.Node) *File {
	a := &File{Disk: aof.Disk{}, host: host, cfg: cfg, log: log, loop: l, repl: repl,
		result: make(chan result, 8), doubts: FirstDoubts, rewrites: history{took: -1}}
	repl.Stream().OnFraming(a.Skip)
	return a
}

// On reports whether there is a folder of files, complete or not.
func (a *File) On() bool { return a.folder != nil }

// Complete reports whether the files hold the data set.
func (a *File) Complete() bool { return a.tail != nil }

// Was reports whether they ever did since the start.
func (a *File) Was() bool { return a.was }

// Synced is up to where the stream is on disk, if the files are complete.
func (a *File) Synced() (at replication.Offset, complete bool) { return a.synced, a.tail != nil }

// Err is why the files cannot be written; nil if they can.
func (a *File) Err() error { return a.err }

// open takes the folder that the configuration names.
func (a *File) open() (err error) {
	c := a.cfg
	a.folder, err = aof.Take(a.Disk, filepath.Join(c.Dir, c.AppendDirname), c.AppendFilename)
	return err
}

// follow begins to take the stream from now on into log; nil: it comes.
func (a *File) follow(log *aof.Log) *tail {
	stream := a.repl.Stream()
	stream.Activate()
	at := stream.Offset()
	cursor, ok := stream.Open(at)
	if !ok {
		panic("server: the end of the stream is not in it")
	}
	here := Place{at, a.Inserted}
	return &tail{cursor: cursor, log: log, written: here, synced: here, settled: here, db: a.host.StreamDB()}
}

// tails are the places in the stream that writes are taken from: one for the files that
// count, one for those that a rewrite makes.
func (a *File) tails() [2]*tail {
	if a.rewrite != nil {
		return [2]*tail{a.tail, a.rewrite.tail}
	}
	return [2]*tail{a.tail}
}

// Follows reports whether writes go to a file.
func (a *File) Follows() bool { return a.tails() != [2]*tail{} }

// Skip notes n bytes of the stream that stay out.
func (a *File) Skip(at replication.Offset, n int) {
	for _, t := range a.tails() {
		if t != nil {
			t.frames = append(t.frames, frame{at: at, n: n})
		}
	}
}

// Insert appends b to the files, behind all that the stream has now. The stream does not get it.
func (a *File) Insert(b []byte) {
	a.Inserted++
	for _, t := range a.tails() {
		if t == nil {
			continue
		}
		a.take(t)
		if len(t.buf) == 0 {
			t.since = a.loop.TurnMono
		}
		t.buf = append(a.preface(t, t.buf), b...)
		t.moved = true
	}
}

// Step is the append-only file's part of a turn, before replies are written.
func (a *File) Step() {
	if a.folder == nil {
		return
	}
	a.collect()
	shared := a.sharesHistory()
	for _, t := range a.tails() {
		if t != nil && (t.cursor.Lag() > 0 || len(t.buf) > 0 || t.moved && shared || t == a.tail && a.owes()) {
			a.take(t)
			if t.moved && shared {
				a.noteHistory(t, false)
			}
			a.write(t)
		}
	}
}

// dropWaiting ends the waits of replies for a file that cannot be written: their clients must not be
// told that their writes are safe.
func (a *File) dropWaiting() {
	a.slow = false
	if a.always() && a.err == nil { // otherwise no reply waits for the file
		a.host.DropWaiting()
	}
}

// take gets what is new in the stream.
func (a *File) take(t *tail) {
	began, from := len(t.buf), t.cursor.Pos()
	add := func(p []byte) {
		if len(p) > 0 && len(t.buf) == began {
			t.buf = a.preface(t, t.buf)
		}
		t.buf = append(t.buf, p...)
	}
	for p := t.cursor.Next(); len(p) > 0; p = t.cursor.Next() {
		if len(t.frames) > 0 {
			f := &t.frames[0]
			if f.at == t.cursor.Pos() {
				n := min(len(p), f.n)
				t.cursor.Advance(n)
				f.at, f.n = f.at+replication.Offset(n), f.n-n
				if f.n == 0 {
					t.frames = t.frames[1:]
				}
				continue
			}
			p = p[:min(int64(len(p)), int64(f.at-t.cursor.Pos()))]
		}
		add(p)
		t.cursor.Advance(len(p))
	}
	if began == 0 {
		t.since = a.loop.TurnMono
	}
	t.moved = t.moved || len(t.buf) > began || t.cursor.Pos() > from && a.repl.IsMaster()
}

// preface appends what goes before the writes of a turn: the time, where that is wanted,
// and the database at the start of a file.
func (a *File) preface(t *tail, b []byte) []byte {
	if now := a.loop.TurnWall / 1000; a.cfg.AOFTimestampEnabled && now != t.remarked {
		t.remarked = now
		b = appendTime(b, now)
	}
	if t.db >= 0 {
		b = aof.AppendSelect(b, t.db)
		t.db = -1
	}
	return b
}

// appendTime appends the remark that tells when what follows was written, in Unix s.
func appendTime(b []byte, now int64) []byte {
	return append(strconv.AppendInt(append(b, "#TS:"...), now, 10), "\r\n"...)
}

// write gets what was taken into the file, unless a goroutine does that already.
func (a *File) write(t *tail) {
	switch {
	case t.writing:
		a.noticeDelay(t)
		return
	case t.log == nil || t == a.tail && a.err != nil:
		return
	case t == a.tail && a.always():
		if !a.owes() || a.publishing() {
			return
		}
		if len(t.buf) == 0 || !a.waitsForMore(a.loop.Mono()-t.since) { // readers do not wait for more clients
			a.start(a.jobOf(t, a.Flushes()))
		}
		return
	case len(t.buf) == 0:
		return
	case len(t.buf) > directMost || t.flushing: // a flush may hold up a write, too
		a.start(a.jobOf(t, false))
		return
	}
	start := a.loop.Mono()
	if err := t.log.WriteQuick(t.buf); err != nil {
		a.writeFailed(t, err)
		return
	}
	a.host.Took("aof-write", a.loop.Mono()-start)
	t.buf = t.buf[:0]
	if cap(t.buf) > 4*directMost {
		t.buf = nil
	}
	a.wrote(t, Place{t.cursor.Pos(), a.Inserted}, t.log.Size())
}

// always reports whether replies wait until their writes are on disk.
func (a *File) always() bool {
	return a.cfg.AppendFsync == config.FsyncAlways && a.tail != nil
}

// owes reports whether there are writes that replies wait for.
func (a *File) owes() bool {
	return a.always() && (len(a.tail.buf) > 0 || a.tail.synced.Before(a.tail.written) && a.Flushes())
}

// Flushes reports whether the file is flushed now: no-appendfsync-on-rewrite spares a disk
// that is busy with a snapshot.
func (a *File) Flushes() bool {
	return a.cfg.AppendFsync != config.FsyncNo && !(a.cfg.NoAppendFsyncOnRewrite && a.host.Saving())
}

// wrote notes that the file has everything up to end, and its size.
func (a *File) wrote(t *tail, end Place, size int64) {
	t.written, t.size = end, size
	if a.timer == nil && a.cfg.AppendFsync == config.FsyncEverySec {
		due := t.lastSync + time.Second - a.loop.Mono()
		a.timer = a.loop.After(max(due, 0), a.flush)
	}
}

// flush brings the files to disk.
func (a *File) flush() {
	a.loop.Cancel(a.timer)
	a.timer = nil
	again := false
	for _, t := range a.tails() {
		switch {
		case t == nil || t.log == nil || !t.synced.Before(t.written) || t == a.tail && a.err != nil:
		case t.writing || t.flushing || !a.Flushes():
			again = true
		default:
			a.start(&job{tail: t, end: t.written, sync: true})
		}
	}
	if again {
		a.timer = a.loop.After(10*time.Millisecond, a.flush)
	}
}

// Hasten flushes the files again and again until what is before end is on disk.
func (a *File) Hasten(end replication.Offset) {
	if a.tail == nil || a.err != nil || a.synced >= end || a.always() || !a.Flushes() { // always: it is on its way
		return
	}
	a.flush()
	a.loop.After(time.Millisecond, func() { a.Hasten(end) })
}

// noticeDelay reports a disk that has kept writes waiting for too long. From then on their
// clients wait, too.
func (a *File) noticeDelay(t *tail) {
	if t != a.tail || a.slow || a.always() || len(t.buf) == 0 || a.loop.TurnMono-t.since < slowAfter {
		return
	}
	a.slow = true
	a.Delayed++
	a.log.Info().Msg("Asynchronous AOF fsync is taking too long (disk is busy?). " +
		"Clients that write wait until the disk has taken what was written before.")
}

// Buffered is how many bytes wait to be written.
func (a *File) Buffered() int {
	if a.tail == nil {
		return 0
	}
	return len(a.tail.buf) + a.tail.given
}

// full reports whether an error says that there is no room: nothing was lost, and the same
// file can go on when there is some.
func full(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EFBIG)
}

// writeFailed refuses writes from now on. What could not be written is kept if the file
// can still take it.
func (a *File) writeFailed(t *tail, err error) {
	if t != a.tail {
		a.cancelRewrite(err)
		return
	}
	if a.err == nil {
		a.log.Warn().Msgf("Error writing to the AOF file: %v", err)
	}
	a.fail(err)
	if !full(err) {
		a.abandon()
	}
}

// syncFailed gives the file up: the system reports only once that it could not write something, so
// a second flush that succeeds would prove nothing.
func (a *File) syncFailed(t *tail, err error) {
	if t != a.tail {
		a.cancelRewrite(err)
		return
	}
	a.log.Warn().Msgf("Fail to fsync the AOF file: %v. It may be incomplete, so a new one is written", err)
	a.fail(err)
	a.abandon()
}

func (a *File) fail(err error) {
	a.dropWaiting()
	a.err, a.retryAt = err, a.loop.Mono()+retryAfter
	a.host.ErrChanged()
}

// worksAgain lets writes in.
func (a *File) worksAgain() {
	if a.err == nil {
		return
	}
	a.log.Warn().Msg("AOF write error looks solved. The AOF file can be written again.")
	a.err = nil
	a.host.ErrChanged()
}

// abandon leaves the files as they are, until a rewrite makes new ones.
func (a *File) abandon() {
	a.closeTail(a.tail)
	a.tail = nil
}

// closeTail gives up a place in the stream. A goroutine that has its file closes that at
// the end.
func (a *File) closeTail(t *tail) {
	if t == nil || t.gone {
		return
	}
	t.cursor.Close()
	t.gone = true
	if t.log != nil && !t.writing && !t.flushing {
		t.log.Close()
	}
}

// Cron tries again what failed, and starts rewrites that are due.
func (a *File) Cron() {
	if a.folder == nil && !a.rewrites.scheduled { // BGREWRITEAOF works without appendonly, too
		return
	}
	now := a.loop.Mono()
	if t := a.tail; a.err != nil && t != nil && !t.writing && now >= a.retryAt {
		a.retryAt = now + retryAfter
		a.start(a.jobOf(t, true))
	}
	a.rewriteCron(now)
}
