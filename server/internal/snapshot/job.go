package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/internal/bulkio"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/pace"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// job is a background snapshot.
//
// The event loop scans the keyspace incrementally and fills batches. A goroutine encodes them for the
// consumers: a file, replicas in a full sync, or both. Consumers can share the job until its first
// record is produced ([job.joinable]). Later replicas wait for the next snapshot.
type job struct {
	m            *Manager
	began        time.Duration // as server uptime
	dirty        int           // Manager.Changes when the snapshot started
	offset       replication.Offset
	path         string              // output file, or ""
	sync         *replication.Sync   // full sync to feed, or nil
	aof          *appendonly.Rewrite // AOF rewrite that uses this as its base, or nil
	migrationOut io.Writer           // receives migrating slots as commands, or nil
	done         func(error)         // if set, receives the result, which then is not that of a background save
	beforeRename func() error        // if set, may keep the complete file from replacing path
	forSync      bool                // started for replicas rather than by a save
	dropsFile    bool                // path is deleted once it is open for the replicas
	scan         *keyspace.Snapshot
	version      int  // the oldest RDB version that can hold the data
	valkey       bool // field TTLs are written in Valkey's format
	sizes        []persist.Size
	functions    [][]byte         // function library sources
	indexes      []persist.Aux    // index definitions, and other aux fields of the dataset
	encoder      *persist.Encoder // nil until seal starts the encoder goroutine
	batch        *persist.Batch   // the batch being filled
	scanDone     bool             // all records were sent to the encoder
	throttled    bool             // backpressure: the scan waits for the encoder to wake the loop
	err          error            // once set, no more records are sent
	stop         context.CancelFunc
	ended        chan struct{} // closed when the goroutine has released its files
	pacer        bulkio.Pacer
	pacedChanges int // Manager.Changes at the last yieldToWrites
}

const (
	// snapshotQueue is the encoder queue size in bytes. The scan pauses when the queue is half full.
	// When it is full, old values of modified keys spill to disk. The queue accounts for most of a
	// snapshot's memory and takes milliseconds to encode.
	snapshotQueue = 2 << 20
)

// begin starts a point-in-time snapshot. The caller must attach a consumer before the next
// write.
func (m *Manager) begin() (*job, error) {
	j := &job{m: m, began: m.loop.Mono(), dirty: m.Changes, pacedChanges: m.Changes, offset: m.repl.Stream().Offset(),
		version: m.space.RDBVersion(), valkey: m.cfg.ValkeyFieldTTLs, ended: make(chan struct{})}
	scan, err := m.space.BeginSnapshot(j.record)
	if err != nil {
		return nil, fmt.Errorf("begin a snapshot: %w", err)
	}
	j.scan, j.sizes, j.functions, j.indexes = scan, sizesOf(scan), m.host.Functions(), m.host.Aux()
	m.job = j
	return j, nil
}

// joinable reports whether a new consumer can share the job and still get the current dataset.
func (j *job) joinable() bool {
	return j.encoder == nil && j.aof == nil && j.dirty == j.m.Changes && j.offset == j.m.repl.Stream().Offset()
}

// seal starts the encoder goroutine. No consumers can be added afterwards.
func (j *job) seal() {
	if j.encoder != nil {
		return
	}
	m := j.m
	o := m.encoderOptions(m.loop.Poller.Wake)
	o.RDB.Version = rdbVersion(j.version, j.valkey)
	if j.migrationOut != nil {
		// A slot migration decodes this RDB immediately and in this process, so it needs no checksum.
		o.RDB = rdb.Options{NoChecksum: true}
	}
	j.encoder = persist.NewEncoder(j.header(), o)
	ctx, stop := context.WithCancel(m.loop.Context())
	j.stop = stop
	produce := j.producer()
	m.loop.Go(func() {
		defer stop()
		file, err := produce(ctx)
		close(j.ended)
		if !m.loop.Post(func() { m.ended(j, file, err) }) && file != nil {
			file.Close()
		}
	})
}

// header returns the metadata written before the first key.
func (j *job) header() persist.Header {
	return persist.Header{Aux: append(j.m.snapshotAux(j.sync, j.aof != nil), j.indexes...), Functions: j.functions, Sizes: j.sizes}
}

// record adds an entry to the snapshot. It is called by the scan, and before a write modifies an
// unscanned entry.
func (j *job) record(r keyspace.Record) {
	j.seal()
	if j.err != nil {
		return
	}
	if j.batch == nil {
		j.batch = j.encoder.Batch()
	}
	addRecord(j.batch, &r, j.m.cfg.MaxMemoryPolicy)
	if j.batch.Full() {
		j.send()
	}
}

func (j *job) send() {
	if j.batch != nil && j.err == nil {
		j.err = j.encoder.Send(j.batch)
	}
	j.batch = nil
}

// Step scans for one time slice. It runs at the end of each event-loop iteration, so that all
// requests from that iteration share one snapshot.
func (m *Manager) Step(lastIteration time.Duration) {
	j := m.job
	if j == nil || j.scanDone {
		return
	}
	j.seal()
	j.yieldToWrites()
	if j.throttled = j.err == nil && !j.encoder.Ready(); j.throttled {
		return
	}
	more := m.loop.Within(pace.Slice(lastIteration))
	if j.err == nil && !j.scan.Step(func() bool { return more() && j.encoder.Ready() }) {
		return
	}
	j.send()
	j.endScan()
}

// endScan finishes the scan after the last record or a failure.
func (j *job) endScan() {
	if j.scanDone {
		return
	}
	j.scanDone = true
	j.scan.Abort() // no-op if the scan is complete
	if j.err != nil {
		j.encoder.Abort(j.err)
	}
	j.encoder.Finish()
}

// cancel stops the snapshot without waiting for its goroutine.
func (j *job) cancel() {
	j.seal()
	if j.err == nil {
		j.err = persist.ErrAborted
	}
	j.batch = nil
	j.endScan()
	j.encoder.Abort(j.err)
	j.stop()
}

// abort cancels the snapshot and waits until its partial file, if any, is removed.
func (j *job) abort() {
	j.cancel()
	if j.path == "" && j.aof == nil {
		return
	}
	if j.sync != nil {
		j.m.repl.SyncFailed(j.sync, j.err) // otherwise the goroutine could block on a slow replica
	}
	<-j.ended
}

// Abort aborts the running snapshot, if any, so that another can start.
func (m *Manager) Abort() {
	m.PostponeRewrite()
	if j := m.job; j != nil {
		j.abort()
		m.job = nil
	}
}

// producer returns the function run by the job's goroutine. For a disk-based full sync, that function
// returns the open file to send to the replicas.
func (j *job) producer() func(ctx context.Context) (*os.File, error) {
	if j.aof != nil {
		return j.baseProducer()
	}
	if j.migrationOut != nil {
		return func(ctx context.Context) (*os.File, error) {
			return nil, aof.WriteCommands(j.migrationOut, func(w io.Writer) error { return j.encoder.Run(ctx, w) })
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
	path, o, log := j.path, j.m.fileOptions(), j.m.log
	enc, remove, beforeRename := j.encoder, j.dropsFile, j.beforeRename
	return func(ctx context.Context) (*os.File, error) {
		previous := bulkio.Pin(path)
		defer j.m.loop.Go(func() { previous.Free(j.m.loop.Context()) })
		err := persist.SaveFile(path, o, func(w io.Writer) error {
			if err := encode(ctx, w); err != nil || beforeRename == nil {
				return err
			}
			return beforeRename()
		})
		if err != nil {
			enc.Abort(err)
			_ = encode(ctx, nil) // also fail the replicas' transfer if the file could not be opened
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

// encodeTo returns a function that encodes the snapshot to a file and to a diskless sync, either of
// which may be nil. Calls after the first are no-ops.
func (j *job) encodeTo(sync *replication.Sync) func(ctx context.Context, file io.Writer) error {
	enc, slow := j.encoder, j.m.saveDelay(j.encoder)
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
			return enc.Run(ctx, slow(ctx, j.pacer.Writer(ctx, file)))
		}
		out := io.Writer(sync.Transfer)
		if file != nil {
			out = persist.NewFanout(nil, file, sync.Transfer)
		}
		err := enc.Run(ctx, slow(ctx, j.pacer.Writer(ctx, out)))
		sync.Transfer.Finish(err)
		return err
	}
}

// ended handles the result of a job after its goroutine exits.
func (m *Manager) ended(j *job, file *os.File, err error) {
	j.err = errors.Join(j.err, err)
	j.endScan()
	if m.job == j {
		m.job = nil
	}
	if err == nil && errors.Is(j.err, persist.ErrAborted) { // completed despite being canceled; ignore the result
		err = persist.ErrAborted
	}
	if file != nil && (err != nil || m.loop.Stopped) {
		file.Close()
	}
	if m.loop.Stopped { // the job was aborted for the final save
		return
	}
	if j.done == nil {
		m.backgroundSaveEnded(j, err)
	}
	if j.sync != nil {
		m.syncEnded(j.sync, file, err)
	}
	if j.done != nil {
		j.done(err)
	}
}
