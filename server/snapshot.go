package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/lineage"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/pace"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// snapshots is the snapshot that is being made, if any: one at a time.
type snapshots struct{ job *snapshotJob }

// snapshotJob is one snapshot, from its begin until its consumers have it.
//
// The loop walks the keyspace in slices and fills batches; a goroutine encodes them
// and feeds the consumers: a file, the replicas of a full synchronization, or both.
// Consumers that ask before the first record has been handed over share the job
// ([snapshotJob.open]); a replica that asks later waits for the next one.
type snapshotJob struct {
	srv       *Server
	began     time.Duration // since the server started
	dirty     int           // Server.dirty at the begin
	offset    replication.Offset
	path      string              // of the file; "" none
	sync      *replication.Sync   // nil: none
	aof       *appendonly.Rewrite // the base of the append-only file it becomes; nil: none
	moves     io.Writer           // gets it as commands: slots that move; nil: none do
	moved     chan error          // gets the end of that
	rescued   chan<- error        // gets the outcome if it is a rescue file
	forSync   bool                // began for replicas: nobody has asked for the file
	walk      *keyspace.Snapshot
	version   int // the oldest RDB version that can hold the data
	sizes     []persist.Size
	functions [][]byte         // sources of the libraries
	indexes   []persist.Aux    // what makes them
	encoder   *persist.Encoder // nil until the job is sealed
	batch     *persist.Batch   // being filled
	walked    bool             // every record has been handed over
	held      bool             // the walk waits for the encoder, which wakes the loop when there is room
	err       error            // why nothing more is handed over
	stop      context.CancelFunc
	ended     chan struct{} // closed when the goroutine has let go of its files
}

const (
	// snapshotQueue is how many bytes may wait for the encoder before old values of
	// keys that change go to a file; the walk holds back from half of it on. It is
	// most of what a snapshot takes in memory, and milliseconds of the encoder's time.
	snapshotQueue = 2 << 20
)

// walking reports whether there is work for the loop, which then does not sleep.
func (s *snapshots) walking() bool {
	return s.job != nil && !s.job.walked && !s.job.held
}

// saving reports whether a snapshot is being made, for a file or a replica: INFO's
// rdb_bgsave_in_progress.
func (s *snapshots) saving() bool { return s.job != nil }

// beginSnapshot begins a snapshot of the data as it is now. The caller must say who it is
// for before the data changes next.
func (s *Server) beginSnapshot() (*snapshotJob, error) {
	j := &snapshotJob{srv: s, began: s.loop.Mono(), dirty: s.dirty, offset: s.repl.Stream().Offset(),
		version: s.space.RDBVersion(), ended: make(chan struct{})}
	walk, err := s.space.BeginSnapshot(j.record)
	if err != nil {
		return nil, fmt.Errorf("begin a snapshot: %w", err)
	}
	j.walk, j.sizes, j.functions, j.indexes = walk, sizesOf(walk), s.code.Engine.Codes(), s.indexAux()
	s.snap.job = j
	return j, nil
}

func sizesOf(walk *keyspace.Snapshot) (sizes []persist.Size) {
	for _, d := range walk.Sizes() {
		sizes = append(sizes, persist.Size{DB: d.DB, Keys: uint64(d.Keys), Volatile: uint64(d.Volatile)})
	}
	return sizes
}

// open reports whether a further consumer would still get the exact state of now.
func (j *snapshotJob) open() bool {
	return j.encoder == nil && j.aof == nil && j.dirty == j.srv.dirty && j.offset == j.srv.repl.Stream().Offset()
}

// seal starts the goroutine. From then on the snapshot gets no further consumers.
func (j *snapshotJob) seal() {
	if j.encoder != nil {
		return
	}
	s := j.srv
	o := s.encoderOptions(s.loop.Poller.Wake)
	o.RDB.Version = j.version
	if j.sync != nil && j.sync.Valkey {
		o.RDB.Version = rdb.VersionValkey
	}
	if j.moves != nil {
		o.RDB = rdb.Options{NoChecksum: true} // it is read again at once
	}
	j.encoder = persist.NewEncoder(j.header(), o)
	ctx, stop := context.WithCancel(s.loop.Context())
	j.stop = stop
	produce := j.producer()
	s.loop.Go(func() {
		defer stop()
		file, err := produce(ctx)
		close(j.ended)
		if !s.loop.Post(func() { s.snapshotEnded(j, file, err) }) && file != nil {
			file.Close()
		}
	})
}

// encoderOptions are how the configuration wants snapshots written. Old values of
// keys that change while a consumer is slow go to a file in dir.
func (s *Server) encoderOptions(room func()) persist.EncoderOptions {
	return persist.EncoderOptions{
		RDB:      rdb.Options{Version: s.space.RDBVersion(), Compress: s.cfg.RDBCompression, NoChecksum: !s.cfg.RDBChecksum},
		Soft:     snapshotQueue,
		SpillDir: s.cfg.Dir,
		Room:     room,
	}
}

// header is what the snapshot says before its first key.
func (j *snapshotJob) header() persist.Header {
	return persist.Header{Aux: append(j.srv.snapshotAux(j.sync, j.aof != nil), j.indexes...), Functions: j.functions, Sizes: j.sizes}
}

// snapshotAux lists the facts about a snapshot that begins now; sync is the full
// synchronization it is for, nil if it is for none; base tells that it is for the
// append-only file. Those about replication are there when we have a history that can be
// continued.
func (s *Server) snapshotAux(sync *replication.Sync, base bool) []persist.Aux {
	aux := []persist.Aux{
		{Key: "redis-ver", Value: Version},
		{Key: "redis-bits", Value: strconv.Itoa(strconv.IntSize)},
		{Key: "ctime", Value: strconv.FormatInt(s.loop.TurnWall/1000, 10)},
		{Key: "used-mem", Value: strconv.FormatInt(s.usedMemory(), 10)},
	}
	stream := s.repl.Stream()
	id, offset, db := stream.ID(), stream.Offset(), stream.DB()
	if sync != nil {
		id, offset, db = sync.ReplID, sync.Offset, sync.StreamDB
	}
	if sync != nil || stream.Active() {
		aux = append(aux,
			persist.Aux{Key: "repl-stream-db", Value: strconv.Itoa(max(db, 0))},
			persist.Aux{Key: "repl-id", Value: string(id)},
			persist.Aux{Key: "repl-offset", Value: strconv.FormatInt(int64(offset), 10)})
	}
	if s.repl.RecordsLineage() && id == stream.ID() && offset == stream.Offset() {
		aux = append(aux, persist.Aux{Key: lineage.AuxField, Value: stream.Dataset().String()})
	}
	return append(aux, persist.Aux{Key: "aof-base", Value: strconv.Itoa(bit.Of(base))})
}

// record takes one entry: from the walk, or from a write that is about to change it.
func (j *snapshotJob) record(r keyspace.Record) {
	j.seal()
	if j.err != nil {
		return
	}
	if j.batch == nil {
		j.batch = j.encoder.Batch()
	}
	addRecord(j.batch, &r, j.srv.cfg.MaxMemoryPolicy)
	if j.batch.Full() {
		j.send()
	}
}

// addRecord adds an entry to a batch, with the mark of access that the policy keeps.
func addRecord(b *persist.Batch, r *keyspace.Record, policy config.MaxMemoryPolicy) {
	m := rdb.NoMeta()
	m.ExpireAt = r.ExpireAt
	switch {
	case policy.LFU():
		m.Freq = int(r.Freq)
	case policy.LRU():
		m.IdleSeconds = r.IdleSeconds
	}
	v := keyspace.Value{Kind: r.Kind, Encoding: r.Encoding, Bytes: r.Value, Object: r.Object}
	switch {
	case v.Object != nil:
		b.AddObject(r.DB, m, r.Key, &frozenValue{v}, int(v.Object.MemoryUsage(snapshotSamples)))
	case v.Kind != keyspace.String && r.Keep:
		b.AddObject(r.DB, m, r.Key, &frozenValue{v}, len(v.Bytes))
	case v.Kind != keyspace.String:
		b.AddBlob(r.DB, m, r.Key, v.Kind, v.Encoding, v.Bytes)
	case r.Keep:
		b.AddStringRef(r.DB, m, r.Key, r.Value)
	default:
		b.AddString(r.DB, m, r.Key, r.Value)
	}
}

// snapshotSamples is how many elements are looked at to tell how big a value is.
const snapshotSamples = 3

// frozenValue is a big value on its way to a snapshot: persist.Object.
type frozenValue struct{ v keyspace.Value }

func (f *frozenValue) RDBType(version int) rdb.Type { return codec.Type(f.v, version) }
func (f *frozenValue) WriteRDB(w *rdb.Writer)       { codec.Write(w, f.v) }

func (j *snapshotJob) send() {
	if j.batch != nil && j.err == nil {
		j.err = j.encoder.Send(j.batch)
	}
	j.batch = nil
}

// stepSnapshot walks a slice of the snapshot. It is called at the end of each turn,
// so that all that asked for one in this turn share it.
func (s *Server) stepSnapshot() {
	j := s.snap.job
	if j == nil || j.walked {
		return
	}
	j.seal()
	if j.held = j.err == nil && !j.encoder.Ready(); j.held {
		return
	}
	more := s.loop.Within(pace.Slice(s.lastTurn))
	if j.err == nil && !j.walk.Step(func() bool { return more() && j.encoder.Ready() }) {
		return
	}
	j.send()
	j.endWalk()
}

// endWalk ends the walk: every record has been handed over, or the job has failed.
func (j *snapshotJob) endWalk() {
	if j.walked {
		return
	}
	j.walked = true
	j.walk.Abort() // nothing, if it is complete
	if j.err != nil {
		j.encoder.Abort(j.err)
	}
	j.encoder.Finish()
}

// giveUp ends the snapshot early. Its goroutine still has to notice.
func (j *snapshotJob) giveUp() {
	j.seal()
	if j.err == nil {
		j.err = persist.ErrAborted
	}
	j.batch = nil
	j.endWalk()
	j.encoder.Abort(j.err)
	j.stop()
}

// abort gives the snapshot up and, if there is a file, waits until that is gone.
func (j *snapshotJob) abort() {
	j.giveUp()
	if j.path == "" && j.aof == nil {
		return
	}
	if j.sync != nil {
		j.srv.repl.SyncFailed(j.sync, j.err) // or the goroutine could wait for a slow replica
	}
	<-j.ended
}

// producer is the work of the job's goroutine. What it returns is the open file that
// replicas must get, if that is how they get the snapshot.
func (j *snapshotJob) producer() func(ctx context.Context) (*os.File, error) {
	if j.aof != nil {
		return j.baseProducer()
	}
	if j.moves != nil {
		return func(ctx context.Context) (*os.File, error) {
			return nil, aof.WriteCommands(j.moves, func(w io.Writer) error { return j.encoder.Run(ctx, w) })
		}
	}
	toSockets, toFile := j.sync, (*replication.Sync)(nil)
	if j.sync != nil && j.sync.Target == replication.ToFile {
		toSockets, toFile = nil, j.sync
	}
	encode := j.encodeTo(toSockets)
	if j.path == "" {
		return func(ctx context.Context) (*os.File, error) { return nil, encode(ctx, nil) }
	}
	path, o, log := j.path, j.srv.fileOptions(), j.srv.log
	enc, remove := j.encoder, j.srv.dropsSyncFiles()
	return func(ctx context.Context) (*os.File, error) {
		err := persist.SaveFile(path, o, func(w io.Writer) error { return encode(ctx, w) })
		if err != nil {
			enc.Abort(err)
			_ = encode(ctx, nil) // replicas hear of it, too, where the file could not be opened
			return nil, err
		}
		log.Info().Msg("DB saved on disk")
		if toFile == nil {
			return nil, nil
		}
		file, err := os.Open(path)
		if err == nil && remove {
			err = os.Remove(path)
		}
		return file, err
	}
}

// saveFile runs enc into a file. If that cannot be opened, enc is over.
func saveFile(ctx context.Context, path string, o persist.FileOptions, enc *persist.Encoder, slow slowdown) error {
	err := persist.SaveFile(path, o, func(w io.Writer) error { return enc.Run(ctx, slow(ctx, w)) })
	if err != nil {
		enc.Abort(err)
	}
	return err
}

// encodeTo returns what encodes the snapshot to a file (nil: none) and to the
// replicas of a full synchronization without one (nil: none). Only its first call
// does anything.
func (j *snapshotJob) encodeTo(sync *replication.Sync) func(ctx context.Context, file io.Writer) error {
	enc, slow := j.encoder, j.srv.saveDelay(j.encoder)
	called := false
	return func(ctx context.Context, file io.Writer) error {
		if called {
			return nil
		}
		called = true
		if sync == nil {
			if file == nil {
				return nil
			}
			return enc.Run(ctx, slow(ctx, file))
		}
		out := io.Writer(sync.Transfer)
		if file != nil {
			out = persist.NewFanout(nil, file, sync.Transfer)
		}
		err := enc.Run(ctx, slow(ctx, out))
		sync.Transfer.Finish(err)
		return err
	}
}

// dropsSyncFiles reports whether a file that was made only for replicas is deleted afterwards.
func (s *Server) dropsSyncFiles() bool {
	return s.cfg.RDBDelSyncFiles && len(s.cfg.SavePoints) == 0 && !s.cfg.AppendOnly
}

func (s *Server) fileOptions() persist.FileOptions {
	if s.cfg.RDBIncrementalFsync {
		return persist.FileOptions{FsyncEvery: persist.FsyncEvery}
	}
	return persist.FileOptions{}
}

// snapshotEnded acts on the result of a job whose goroutine has ended.
func (s *Server) snapshotEnded(j *snapshotJob, file *os.File, err error) {
	j.err = errors.Join(j.err, err)
	j.endWalk()
	if s.snap.job == j {
		s.snap.job = nil
	}
	if s.loop.Stopped { // given up for the final save
		if file != nil {
			file.Close()
		}
		return
	}
	if err == nil && errors.Is(j.err, persist.ErrAborted) { // too late to stop it: nobody counts on it any more
		err = persist.ErrAborted
		if file != nil {
			file.Close()
		}
	}
	if j.aof != nil {
		s.aof.BaseEnded(j.aof, err)
		return
	}
	if j.rescued != nil {
		s.rescueEnded(j, err)
		return
	}
	if j.moved != nil {
		j.moved <- j.err
		return
	}
	s.save.lastTook = int64((s.loop.Mono() - j.began) / time.Second)
	if j.path != "" {
		s.saved(j, err)
	} else if err == nil {
		s.log.Info().Msg("Background RDB transfer terminated with success")
	} else {
		s.log.Warn().Msgf("Background transfer error: %v", err)
	}
	if j.sync != nil {
		s.syncEnded(j.sync, file, err)
	}
}

// rdbPath is where the data set is saved.
func (s *Server) rdbPath() string { return filepath.Join(s.cfg.Dir, s.cfg.DBFilename) }

// slowdown puts a delay in front of a writer.
type slowdown func(ctx context.Context, w io.Writer) io.Writer

// saveDelay slows a snapshot down as rdb-key-save-delay says, a setting for tests.
func (s *Server) saveDelay(enc *persist.Encoder) slowdown {
	delay := keyDelay(s.cfg.RDBKeySaveDelay)
	return func(ctx context.Context, w io.Writer) io.Writer {
		if delay == 0 {
			return w
		}
		return &slowWriter{ctx: ctx, w: w, keys: enc.Progress.Keys.Load, delay: delay}
	}
}

// keyDelay is the time a key takes: usec microseconds, or with a negative figure
// that part of one.
func keyDelay(usec int) time.Duration {
	if usec < 0 {
		return time.Microsecond / time.Duration(-usec)
	}
	return time.Duration(usec) * time.Microsecond
}

// slowWriter waits before each write for as long as the keys since the last one are
// to take.
type slowWriter struct {
	ctx   context.Context
	w     io.Writer
	keys  func() int64
	seen  int64
	delay time.Duration
}

func (w *slowWriter) Write(p []byte) (int, error) {
	n := w.keys()
	t := time.NewTimer(time.Duration(n-w.seen) * w.delay)
	defer t.Stop()
	w.seen = n
	select {
	case <-t.C:
		return w.w.Write(p)
	case <-w.ctx.Done():
		return 0, context.Cause(w.ctx)
	}
}
