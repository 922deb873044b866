package importer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/info"
)

const (
	maxBatchBytes   = 512 << 10
	maxFailedCopies = 3
	// layoutSettle is how long a cluster's layout must be stable before a new copy. A resharding moves many slots.
	layoutSettle = 2 * time.Second
)

// follower copies the source's masters to the target, and applies their streams.
type follower struct {
	*Driver
	id           string         // of the migration
	shards       shards         // for commands
	targetLayout string         // see [targets.layout]
	applied      []atomic.Int64 // by shard
	// applying is held while a batch changes the markers, and while the target is opened.
	applying sync.Mutex
	targets  targets
	witness  writeWitness

	forked      bool      // the source has begun a snapshot
	bufferLimit string    // see [replicaLimit]
	synced      time.Time // when the target began to follow
}

// follow keeps the target up to date, and cuts over on request. It returns if a master of the source changes.
func (d *Driver) follow(ctx context.Context, s *State) (err error) {
	if s.Fence != nil { // an undone cutover could not reach all processes
		if _, err := d.unfence(ctx, s, ""); err != nil {
			return err
		}
	}
	f := &follower{Driver: d, id: s.ID}
	var tasks sync.WaitGroup
	defer tasks.Wait()
	ctx, fail := context.WithCancelCause(ctx)
	defer func() {
		if err != nil {
			err = f.countFailure(cmp.Or(context.Cause(ctx), err))
		}
		fail(nil)
	}()
	tasks.Go(func() {
		fail(cmp.Or(await(ctx, pollInterval, func() (bool, error) { return d.state.Load().Goal == Abort, nil }), errGoalChanged))
	})
	if f.targets, err = d.dialTargets(ctx); err != nil {
		return err
	}
	for _, t := range f.targets {
		if !strings.Contains(t.marker, s.ID) {
			return refusef("the target was reopened, and may have writes of its own: run vedette migrate abort")
		} else if err := d.claim(ctx, t.conn); err != nil {
			return err
		}
	}
	f.targetLayout = f.targets.layout()
	at, resumes, err := f.connect(ctx, s)
	if err != nil {
		return err
	}
	if s.NoStream != "" {
		if !resumes {
			at.shards = slices.Repeat([]position{{replID: "scan"}}, len(f.shards))
			err = f.copy(ctx, s, at, func(w []io.Writer) error { return scanInto(w, f.targets, f.shards) })
		}
	} else if err = f.sync(ctx, s, at, resumes, &tasks, fail); err == nil {
		plan := s.Plan
		tasks.Go(func() { fail(f.watchSource(ctx, plan, at)) })
	}
	if err == nil && s.Phase == cutover.Copying {
		*s = *d.state.Load()
		err = d.advance(ctx, s, cutover.Following, nil)
	}
	if err != nil {
		return err
	}
	if s.Goal != Cutover { // what a cutover waits for stays visible across its attempts
		d.problem.Store(new(string))
	}
	f.synced = time.Now()
	return f.steer(ctx)
}

// countFailure keeps failures from causing one copy after another, and returns the error to report.
func (f *follower) countFailure(err error) error {
	switch stale, isStale := errors.AsType[staleCopy](err); {
	case stale.stray:
		if f.strayKeys++; f.strayKeys >= maxFailedCopies { // with the same layout, so it is not a slot migration
			return refusal{err}
		}
	case !f.synced.IsZero() && time.Since(f.synced) > stableAfter:
		f.copies = copyBackoff{}
	case f.forked && !isStale && !isFatal(err) && !errors.Is(err, errResharding) && !errors.Is(err, errGoalChanged) && !errors.Is(err, context.Canceled):
		return f.copies.failed(time.Now(), f.bufferLimit, err)
	}
	return err
}

// connect connects to the source's masters. It returns the target's checkpoint, and whether that fits their layout.
func (f *follower) connect(ctx context.Context, s *State) (at checkpoint, resumes bool, err error) {
	at, resumes = oldestCheckpoint(s.ID, f.targets)
	f.shards, err = f.dialShards(ctx, &s.Plan)
	resumes = resumes && err == nil && at.layout == f.shards.layout()+f.targetLayout && len(at.shards) == len(f.shards)
	if s.Cluster() && s.Phase != cutover.Copying && (errors.Is(err, errResharding) || err == nil && !resumes) {
		err = cmp.Or(f.advance(ctx, s, cutover.Copying, func(s *State) { s.Verified = nil }), err)
	}
	if err != nil {
		return at, false, err
	}
	layout := f.shards.layout()
	if layout != f.lastLayout {
		f.lastLayout, f.strayKeys = layout, 0
	}
	f.applied = make([]atomic.Int64, len(f.shards))
	if resumes {
		return at, true, nil
	}
	if s.Cluster() && f.targets[0].marker != s.ID+" empty" {
		f.shards.close()
		sleep(ctx, layoutSettle)
		if f.shards, err = f.dialShards(ctx, &s.Plan); err == nil && f.shards.layout() != layout {
			err = errResharding
		}
	}
	return checkpoint{layout + f.targetLayout, slices.Repeat([]position{{replID: "?", offset: -2}}, len(f.applied))}, false, err
}

// sync resumes the streams, or copies snapshots first. It updates at.shards, and starts the tasks that apply the streams.
func (f *follower) sync(ctx context.Context, s *State, at checkpoint, resumes bool, tasks *sync.WaitGroup, fail func(error)) error {
	f.bufferLimit = replicaLimit(f.shards[0].conn)
	if err := f.copies.check(time.Now(), f.bufferLimit); err != nil {
		sleep(ctx, beatInterval)
		return err
	}
	links := make([]*conn, len(f.shards))
	var fullSyncs atomic.Int64
	options := f.Source
	options.BufferBytes = readSize
	err := f.shards.each(func(i int, sh shard) (err error) {
		if links[i], err = dial(ctx, sh.addr, options); err != nil {
			return err
		}
		p := &at.shards[i]
		reply, err := links[i].psync(p.replID, p.offset+1, []any{"capa", "eof", "capa", "psync2", "capa", "field-ttl", "capa", "rdb-14"}, []any{"version", "9.0.0"})
		if hasPrefix(err, "NOPERM") || migration.Unsupported(err) {
			return refusef("%w. Allow replication, or run vedette migrate abort and start again with --scan", err)
		} else if err != nil {
			return err
		}
		if p.replID = reply[1]; reply[0] == "+FULLRESYNC" {
			p.offset, p.db = info.Int(reply[2], 0), 0
			fullSyncs.Add(1)
		}
		return nil
	})
	if f.forked = fullSyncs.Load() > 0; err != nil {
		return err
	}
	pending := newQueue(maxQueuedBytes)
	// A broken stream must not interrupt the load. The target would complete it without a checkpoint, take the copy for
	// its own data, and keep a rescue file of it permanently.
	loaded := make(chan struct{})
	defer close(loaded)
	failAfterLoad := func(err error) { <-loaded; fail(err) }
	receive := func() {
		for i, link := range links {
			f.applied[i].Store(at.shards[i].offset)
			stream := &splitter{r: timedReader{link, link.Reader()}, db: at.shards[i].db, inspect: f.witness.inspect}
			tasks.Go(func() { failAfterLoad(f.receive(ctx, i, stream, pending)) })
			tasks.Go(func() {
				failAfterLoad(await(ctx, pollInterval, func() (bool, error) {
					return false, link.write("REPLCONF", "ACK", strconv.FormatInt(f.applied[i].Load(), 10))
				}))
			})
		}
	}
	switch {
	case fullSyncs.Load() == 0:
		receive()
	case s.Cluster() && resumes:
		return f.invalidate(ctx, staleCopy{reason: "a shard cannot continue its stream"})
	default:
		err = f.copy(ctx, s, at, func(w []io.Writer) error {
			err := f.readSnapshots(w, links, fail)
			if err == nil {
				receive() // while the target loads
			}
			return err
		})
	}
	if err != nil {
		return err
	}
	return f.startApplying(ctx, at, pending, tasks, fail)
}

// startApplying starts the task that applies the streams from at on.
func (f *follower) startApplying(ctx context.Context, at checkpoint, pending *queue, tasks *sync.WaitGroup, fail func(error)) error {
	r, err := newRouter(f.id, f.shards, f.targets, at)
	if err != nil {
		return f.invalidate(ctx, err)
	}
	tasks.Go(func() { fail(f.apply(ctx, r, pending)) })
	return nil
}

// readSnapshots writes the snapshots that follow +FULLRESYNC as one RDB file for each master of the target.
func (f *follower) readSnapshots(w []io.Writer, links []*conn, fail func(error)) error {
	files := make([]io.Reader, len(links))
	err := f.shards.each(func(i int, _ shard) (err error) { _, files[i], err = links[i].snapshot(); return err })
	if err != nil {
		return err
	} else if f.shards[0].slots != nil || f.targets.sharded() {
		return mergeSnapshots(w, f.targets, f.shards, files, fail)
	}
	_, err = io.CopyBuffer(w[0], files[0], make([]byte, readSize))
	return err
}

// receive queues the stream of shard i.
func (f *follower) receive(ctx context.Context, i int, stream *splitter, pending *queue) error {
	for {
		b, err := stream.next()
		if errors.Is(err, errUnreadable) { // a partial resync would send the same bytes again
			pending.put(ctx, entry{err: err})
			<-ctx.Done() // apply reports it, once it has invalidated the checkpoint
		}
		if err != nil {
			return err
		}
		e := entry{shard: i, size: len(b.data), db: b.db}
		if b.writes {
			e.commands = b.data
		}
		if !pending.put(ctx, e) {
			return nil
		}
	}
}

// apply sends the streams to the target's masters, across their failovers.
func (f *follower) apply(ctx context.Context, r *router, pending *queue) error {
	for ; ; r.reset() {
		for more := true; more; more = !pending.empty() && r.size < maxBatchBytes {
			if e, ok := pending.take(ctx); !ok {
				return nil
			} else if e.err != nil {
				return f.invalidate(ctx, e.err)
			} else if err := r.add(e); err != nil {
				return f.invalidate(ctx, err)
			}
		}
		if err := f.sendAll(ctx, func(i int) (string, []byte) { return r.has[i].marker(f.id), r.batches[i] }); err != nil {
			return err
		}
		for i, p := range r.at.shards {
			f.applied[i].Store(p.offset)
		}
	}
}

// invalidate records in the markers that the target needs a new copy, and returns the reason.
func (f *follower) invalidate(ctx context.Context, reason error) error {
	return cmp.Or(f.sendAll(ctx, func(int) (string, []byte) { return f.id + " copying", nil }), reason)
}

// sendAll sends each master its batch.
func (f *follower) sendAll(ctx context.Context, batch func(i int) (marker string, commands []byte)) error {
	f.applying.Lock()
	defer f.applying.Unlock()
	err := f.targets.each(func(i int, t *target) error {
		next, commands := batch(i)
		return f.send(ctx, t, next, commands)
	})
	if hasPrefix(err, "IMPORTFAILED") {
		if f.failedBatch++; f.failedBatch >= maxFailedCopies {
			return refusal{err}
		}
	}
	return err
}

// send applies one batch exactly once. It connects t to the master that acknowledges it.
func (f *follower) send(ctx context.Context, t *target, next string, commands []byte) error {
	_, err := t.do("DATASET", "IMPORT", t.marker, next, commands)
	for sent := time.Now(); err != nil; {
		if err := checkFull(t.conn, err, sent); err != nil {
			return err
		}
		if hasPrefix(err, "IMPORTFAILED") {
			return err
		}
		if t.close(); !sleep(ctx, pollInterval) {
			return context.Cause(ctx)
		}
		f.problem.Store(new(err.Error()))
		now, dialErr := f.dialSet(ctx, t.set)
		switch err = dialErr; {
		case err != nil:
			continue
		case now.marker == next: // only the reply was lost; wait for the replicas again
			err = now.setMarker(next)
		case now.marker == t.marker:
			_, err = now.do("DATASET", "IMPORT", t.marker, next, commands)
		default:
			return errors.New("the target's import marker has changed")
		}
		if t.conn = now.conn; err == nil {
			f.problem.Store(new(string))
		}
	}
	t.marker = next
	return nil
}

// watchSource measures the lag, and returns once the source has another master, history or layout.
func (f *follower) watchSource(ctx context.Context, p Plan, at checkpoint) error {
	return await(ctx, beatInterval, func() (bool, error) {
		now, err := f.dialShards(ctx, &p)
		if errors.Is(err, errResharding) {
			return false, err
		} else if err != nil {
			return false, nil // the stream itself shows whether the master is gone
		}
		if now.close(); now.layout()+f.targetLayout != at.layout {
			return false, staleCopy{reason: "slots have moved"}
		}
		var lag int64
		for i, sh := range now {
			if sh.fields["master_replid"] != at.shards[i].replID {
				return false, errors.New("the source has a new master")
			}
			lag += max(sh.fields.offset()-f.applied[i].Load(), 0)
		}
		f.lag.Store(lag)
		return false, nil
	})
}

// catchUp waits until the target has all that the source has now.
func (f *follower) catchUp(ctx context.Context, streams bool) error {
	return f.shards.each(func(i int, sh shard) error {
		now, err := sh.info()
		switch {
		case err != nil:
			return err
		case now["role"] != "master":
			return errors.New("the source has a new master")
		case !streams:
			return nil
		case now.offset() < 0:
			return fmt.Errorf("%s: %s", sh.addr, noOffset)
		}
		var wait patience
		return await(ctx, time.Millisecond, func() (bool, error) {
			applied := f.applied[i].Load()
			return applied >= now.offset(), wait.check(f.Driver, applied)
		})
	})
}

// steer verifies the copy, and waits for the cutover.
func (f *follower) steer(ctx context.Context) error {
	for verified := false; sleep(ctx, pollInterval); {
		s := *f.state.Load()
		again := s.Goal == Cutover && !verified && s.Verified != nil && s.Verified.Failure() != ""
		var err error
		switch {
		case s.Phase != cutover.Following: // a stale read
		case (s.Verified == nil || again) && !s.SkipVerify:
			verified = s.Goal == Cutover
			err = f.verify(ctx, &s)
		case s.Goal != Cutover && s.Fence != nil:
			_, err = f.unfence(ctx, &s, "")
			sleep(ctx, beatInterval)
		case s.Goal != Cutover:
			verified = false
			err = f.shards.each(func(_ int, sh shard) error { return sh.all([]any{"INFO", "cluster"}) }) // a keepalive; PING fails after a failed save
		case !s.SkipVerify && s.Verified.Failure() != "":
			_, err = f.unfence(ctx, &s, s.Verified.Failure())
			return err
		default:
			f.forked = false // a failed cutover is not the fault of the copy
			return f.cutOver(ctx, &s)
		}
		if err != nil {
			return err
		}
	}
	return context.Cause(ctx)
}

// verify compares both sides, and records the result. It updates s.Verified.
func (f *follower) verify(ctx context.Context, s *State) (err error) {
	s.Verified, err = f.compare(ctx, f.shards[0].addr, s.NoStream != "", func(ctx context.Context) error { return f.catchUp(ctx, s.NoStream == "") })
	if err == nil {
		_, err = f.commit(ctx, func(now *State) error { now.Verified = s.Verified; return nil })
	}
	return err
}

// compare compares a server of the source with the target's master. static says that no stream connects them.
func (d *Driver) compare(ctx context.Context, source string, static bool, catchUp func(context.Context) error) (*Verified, error) {
	target, err := d.Target.MasterAddr(ctx, d.Name)
	if err != nil {
		return nil, err
	}
	r, err := migration.Verify(ctx, endpoint(source, d.Source), endpoint(target, d.target), migration.VerifyOptions{
		Rate: d.Rate, Settle: time.Second, TTLTolerance: time.Second, MaxListed: 1, Progress: func(_, _ int64) {}, CatchUp: catchUp, Static: static})
	if err != nil {
		return nil, fmt.Errorf("verify: %w", err)
	} else if r.Outage != "" {
		return nil, fmt.Errorf("verify: %s (A is the source)", r.Outage)
	}
	v := &Verified{Keys: r.Keys, Different: r.Different, Unverified: r.Unverified, Unreadable: r.Unreadable, Unchecked: r.Unchecked}
	if static {
		v.Incomplete = r.Incomplete
	}
	if m := append(r.Differences, r.UnverifiedKeys...); len(m) > 0 {
		v.Example = fmt.Sprintf("%.100s in database %d (%s; A is the source)", m[0].Key, m[0].DB, m[0].Reason)
	}
	return v, nil
}
