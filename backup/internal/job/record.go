package job

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/backup/internal/source"
)

const (
	storeRetryDelay = time.Second
	// retireAfter is how long a shard must be absent from the slot map before its recording ends. Nodes
	// disagree briefly during a failover.
	retireAfter = 30 * time.Second
)

// recording is a running follower.
type recording struct {
	*follower
	stop context.CancelFunc
	seen time.Time
}

// record keeps one follower running for each shard until ctx is done. It returns once their spools are
// stored, or storeCtx is done.
func (r *runner) record(ctx, storeCtx context.Context) error {
	var wg sync.WaitGroup
	var mu sync.Mutex // guards unstored
	var unstored error
	var recordings []*recording
	for ok := true; ok; ok = source.Sleep(ctx, pollPeriod) {
		shards, err := r.Source.Locate(ctx)
		if r.outcome(ctx, locating, err); err != nil {
			continue // the followers keep their masters
		}
		now := time.Now()
		for _, shard := range shards {
			if i := slices.IndexFunc(recordings, func(rec *recording) bool { return rec.seen != now && rec.follows(shard) }); i >= 0 {
				recordings[i].setShard(shard)
				recordings[i].seen = now
				continue
			}
			followCtx, stop := context.WithCancel(ctx)
			f := r.newFollower(shard)
			recordings = append(recordings, &recording{f, stop, now})
			wg.Go(func() {
				defer stop()
				err := r.recordShard(followCtx, storeCtx, f)
				mu.Lock()
				defer mu.Unlock()
				unstored = errors.Join(unstored, err)
			})
		}
		recordings = r.retire(recordings, now)
	}
	wg.Wait()
	return unstored
}

// follows reports whether shard is the one that f records, possibly after a failover.
func (f *follower) follows(shard source.Shard) bool {
	own, _, _ := f.status()
	return sameShard(own.Nodes, shard)
}

// sameShard reports whether the master of shard is one of the given cluster nodes. Outside Redis Cluster
// there is only one shard.
func sameShard(nodes []string, shard source.Shard) bool {
	return len(shard.Nodes) == 0 || slices.Contains(nodes, shard.Nodes[0])
}

// retire stops the recordings of shards that have left, and publishes the followers of the current ones.
func (r *runner) retire(recordings []*recording, now time.Time) (remaining []*recording) {
	var current []*follower
	for _, rec := range recordings {
		if now.Sub(rec.seen) > retireAfter {
			rec.stop()
			continue
		}
		if remaining = append(remaining, rec); rec.seen == now {
			current = append(current, rec.follower)
		} else {
			rec.unlist()
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.followers = current
	return remaining
}

// newFollower returns a follower that continues what the archive has of the shard's stream.
func (r *runner) newFollower(shard source.Shard) *follower {
	f := &follower{source: r.Source, spool: r.Archive.NewSpool(), log: r.Log, added: make(chan struct{}, 1), shard: shard}
	if r.Source.Cluster {
		f.log = r.Log.With().Str("shard", shard.Master).Logger()
	}
	stored := r.current()
	for _, s := range stored.Tips() {
		if len(f.tips) < maxTips && sameShard(s.Nodes, shard) {
			if len(f.tips) == 0 {
				f.lag.current = cmp.Or(s.Behind, s.To)
			}
			f.tips = append(f.tips, tip{s.Dataset(), stored.UnbrokenFrom(s)})
		}
	}
	return f
}

// recordShard runs a follower until ctx is done, and stores its spool until it is empty or storeCtx is
// done.
func (r *runner) recordShard(ctx, storeCtx context.Context, f *follower) error {
	defer f.spool.Close()
	var wg sync.WaitGroup
	wg.Go(func() { f.run(ctx) })
	wg.Go(func() {
		for source.Sleep(ctx, cyclePeriod) {
			r.outcome(ctx, merging, f.spool.Merge(ctx, false, r.stored))
		}
	})
	for ctx.Err() == nil {
		select {
		case <-f.added:
		case <-time.After(storeRetryDelay):
		case <-ctx.Done():
		}
		r.outcome(ctx, storing, r.store(storeCtx, f, false))
	}
	wg.Wait()
	for {
		err := r.store(storeCtx, f, true)
		if err == nil {
			_ = f.spool.Merge(storeCtx, true, r.stored) // only saves objects
			return nil
		}
		if !source.Sleep(storeCtx, storeRetryDelay) {
			return fmt.Errorf("the end of the stream was not stored: %w", err)
		}
	}
}

// store stores whatever is due in the spool of f.
func (r *runner) store(ctx context.Context, f *follower, all bool) error {
	for {
		s, err := f.spool.Store(ctx, all || r.hasWriteAfter(f.storedUntil))
		if s == nil {
			return err
		}
		f.storedUntil = s.To
		r.stored(s, nil)
		for _, flush := range s.Flushes {
			f.log.Warn().Str("at", catalog.FormatTime(flush.Time)).Msg(flush.Command + " was executed; vedette backup list shows how to undo it")
		}
	}
}

// hasWriteAfter reports whether any shard has stored a write that may be later than t. That write is not
// restorable until the idle shards are stored too.
func (r *runner) hasWriteAfter(t time.Time) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lastWrite.After(t)
}

// stored adds a segment to the catalog, in place of others.
func (r *runner) stored(s *catalog.Segment, replaced []string) {
	r.update(func() {
		r.segments = append(slices.DeleteFunc(r.segments, func(old *catalog.Segment) bool { return slices.Contains(replaced, old.Object) }), s)
		if s.Written > 0 && s.To.After(r.lastWrite) {
			r.lastWrite = s.To
		}
	})
}
