package importer

import (
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"io"
	"math"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/slot"
)

// Besides a [checkpoint], the import marker has these values, after the migration's ID:
//
//	empty      the target has nothing that this migration put there
//	first N    the target has its own data, or a first copy of N keys
//	copying    the target has a copy that no stream continues

// copiedKeys returns an upper bound for the number of the target's keys that came from the source.
func copiedKeys(id, marker string) (n int64) {
	if marker == id+" empty" {
		return 0
	} else if _, err := fmt.Sscanf(marker, id+" first %d", &n); err == nil {
		return n
	}
	return math.MaxInt64
}

// copy replaces the target's dataset with what write produces, which is the source's at the given checkpoint.
func (f *follower) copy(ctx context.Context, s *State, at checkpoint, write func([]io.Writer) error) error {
	if err := f.checkShrink(); err != nil {
		return err
	}
	nodes, err := f.shards.nodeAddrs()
	if err != nil {
		return err
	}
	*s = *f.state.Load()
	if err := f.advance(ctx, s, cutover.Copying, func(s *State) { s.Verified, s.Nodes = nil, nodes }); err != nil {
		return err
	}
	f.copied.Store(0)
	uploads, writers := make([]*upload, len(f.targets)), make([]io.Writer, len(f.targets))
	for i, t := range f.targets {
		copying := f.id + " copying"
		if n := copiedKeys(f.id, t.marker); n != math.MaxInt64 {
			copying = fmt.Sprintf("%s first %d", f.id, max(n, f.shards.keys()))
		}
		if err := t.setMarker(copying); err != nil {
			return err
		} else if _, err := t.do("DATASET", "BEGIN"); err != nil {
			return err
		}
		uploads[i] = &upload{c: t.conn, size: &f.copied}
		writers[i] = uploads[i]
	}
	if err := write(writers); err != nil {
		return err
	}
	return f.targets.each(func(i int, t *target) error { return f.load(ctx, t, uploads[i], at) })
}

// load completes an upload, and replaces the dataset of a master with it.
func (f *follower) load(ctx context.Context, target *target, u *upload, at checkpoint) error {
	if err := u.flush(0); err != nil {
		return err
	}
	// A load has no time limit. If the master hangs, the sentinels replace it.
	loading, cancel := context.WithCancel(ctx)
	defer cancel()
	master := target.addr
	go func() {
		_ = await(loading, beatInterval, func() (bool, error) {
			addr, err := f.Target.MasterAddr(ctx, target.set)
			return err == nil && addr != master, nil
		})
		cancel()
	}()
	commit := []any{"DATASET", "COMMIT", u.sent, int64(u.crc)}
	if target.slots != nil {
		commit = append(commit, "SLOTS", target.slots.String())
	}
	if _, err := target.Do(loading, append(commit, "IMPORT", target.marker)...); err != nil {
		if strings.HasPrefix(err.Error(), "ERR The restore failed") {
			return refusef("the target cannot load the source's data: %w", err)
		}
		return fmt.Errorf("%s: load the snapshot: %w", target.addr, err)
	}
	return target.setMarker(at.marker(f.id))
}

// checkShrink refuses a new copy if the source, or one of its shards, has less than half the keys that the
// target has from it.
func (f *follower) checkShrink() error {
	var copied int64
	for _, t := range f.targets {
		copied = max(copied, copiedKeys(f.id, t.marker))
	}
	total := f.targets.shards().keys()
	held := min(total, copied)
	if f.AcceptShrink || held == 0 {
		return nil
	}
	refuse := func(who string, has, held int64) error {
		return refusef("the source needs a new copy, but %s has only %d keys, and the target has %d. If the source has lost its data, "+
			"vedette migrate abort keeps the target's. To copy anyway, run vedette migrate run with --accept-shrink", who, has, held)
	}
	if f.shards.keys() < held/2 {
		return refuse("it", f.shards.keys(), held)
	} else if len(f.shards) == 1 {
		return nil
	}
	shares := make([]int64, len(f.shards))
	for _, t := range f.targets {
		if err := t.addShares(shares, f.shards); err != nil {
			return err
		}
	}
	for i, sh := range f.shards {
		if share := int64(float64(shares[i]) * float64(held) / float64(total)); sh.fields.keys() < share/2 {
			return refuse("its shard "+sh.addr, sh.fields.keys(), share)
		}
	}
	return nil
}

// addShares adds to shares how many keys of t belong to each shard of the source. Outside a cluster, a sample tells.
func (t *target) addShares(shares []int64, source shards) error {
	shardOf := func(n int) int { return slices.IndexFunc(source, func(sh shard) bool { return sh.slots[n] }) }
	if t.slots != nil {
		v, err := t.do("CLUSTER", "SLOT-STATS", "SLOTSRANGE", 0, slot.Count-1)
		for _, e := range v.Array {
			count, _ := e.Array[1].Lookup("key-count")
			shares[shardOf(int(e.Array[0].Int))] += count.Int
		}
		return err
	}
	const sampleSize, minHits = 10000, 20
	v, err := t.do("SCAN", 0, "COUNT", sampleSize)
	if err != nil || len(v.Array) != 2 {
		return err
	}
	sample, complete, hits := v.Array[1].Array, v.Array[0].Text() == "0", map[int]int64{}
	for _, key := range sample {
		hits[shardOf(slot.Of(key.Str))]++
	}
	for i, n := range hits {
		if complete || n >= minHits {
			shares[i] += t.fields.keys() * n / int64(len(sample))
		}
	}
	return nil
}

// maxUnacknowledged is how many chunks of an upload may await their replies.
const maxUnacknowledged = 16

// upload is a writer that sends DATASET APPEND in a pipeline.
type upload struct {
	c              *conn
	size           *atomic.Int64 // of all uploads
	sent           int64
	crc            uint32
	pending        []byte
	unacknowledged int
}

func (u *upload) Write(p []byte) (int, error) {
	if u.pending = append(u.pending, p...); len(u.pending) < maxBatchBytes {
		return len(p), nil
	}
	return len(p), u.flush(maxUnacknowledged)
}

// flush sends what is pending, and waits until at most window chunks await their replies.
func (u *upload) flush(window int) error {
	for chunk := range slices.Chunk(u.pending, maxBatchBytes+readSize) {
		if err := u.send(chunk, window); err != nil {
			return err
		}
	}
	if u.pending = u.pending[:0]; u.unacknowledged > window {
		return u.send(nil, window)
	}
	return nil
}

func (u *upload) send(chunk []byte, window int) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), replyTimeout)
	defer cancel()
	if len(chunk) > 0 {
		err = cmp.Or(u.c.Send("DATASET", "APPEND", chunk), u.c.Flush(ctx))
		u.size.Add(int64(len(chunk)))
		u.crc = crc32.Update(u.crc, crc32.MakeTable(crc32.Castagnoli), chunk)
		u.sent += int64(len(chunk))
		u.unacknowledged++
	}
	for ; err == nil && u.unacknowledged > window; u.unacknowledged-- {
		_, err = u.c.Receive(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s: upload the snapshot: %w", u.c.addr, err)
	}
	return nil
}
