package restore

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"os"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/backup/catalog"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/platform/atomicfile"
	"github.com/vedette-ha/vedette/internal/text/glob"
)

// Filter selects keys. The zero value selects all.
type Filter struct {
	Patterns  []string // glob patterns, of which one must match
	Databases []int
}

// IsZero reports whether f has no conditions.
func (f Filter) IsZero() bool { return len(f.Patterns)+len(f.Databases) == 0 }

func (f Filter) matches(r *rdb.Record) bool {
	// As in KEYS, a single asterisk also matches the empty key.
	return (len(f.Databases) == 0 || slices.Contains(f.Databases, r.DB)) &&
		(len(f.Patterns) == 0 || slices.ContainsFunc(f.Patterns, func(p string) bool { return p == "*" || glob.Match(p, r.Key) }))
}

// Limits of a batch of keys. A selection that fits one batch is restored in one transaction, outside
// Redis Cluster.
const (
	batchKeys  = 10_000
	batchBytes = 8 << 20
	// examples is how many key names a selection shows.
	examples = 5
)

// Selection is the keys of a restore point that pass a filter. They are written into a deployment with
// ordinary commands, and its other keys stay as they are. The caller must call Close.
type Selection struct {
	Keys     int64    `json:"keys"`
	Expired  int64    `json:"expired"`  // matching keys that are left out because their TTL has passed
	Existing int64    `json:"existing"` // keys that the deployment has too, and that will be replaced
	Examples []string `json:"-"`

	data    *Data
	target  *Target
	file    *os.File // an RDB file of the keys
	version int
	added   []int64 // by master, the estimated memory of the keys that it lacks
}

// Select finds the matching keys of d, and counts those that t has.
func (d *Data) Select(ctx context.Context, t *Target, filter Filter) (_ *Selection, err error) {
	s := &Selection{data: d, target: t, added: make([]int64, len(t.Masters))}
	if s.file, err = d.archive.TempFile(); err != nil {
		return nil, err
	}
	now := time.Now().UnixMilli()
	err = d.split(ctx, "Selecting keys", []io.Writer{s.file}, func(r *rdb.Record) (int, error) {
		switch {
		case !filter.matches(r):
			return -1, nil
		case r.ExpireAt >= 0 && r.ExpireAt <= now:
			s.Expired++
			return -1, nil
		}
		if s.Keys++; len(s.Examples) < examples {
			s.Examples = append(s.Examples, fmt.Sprintf("%.64q", r.Key))
		}
		_, err := t.masterOf(r)
		return 0, err
	})
	if err == nil {
		s.version, err = d.rdbVersion()
	}
	if err == nil {
		err = s.countExisting(ctx)
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	return s, nil
}

// Close deletes the selection's temporary file.
func (s *Selection) Close() { s.file.Close() }

// key is a selected key with its encoded value.
type key struct {
	rdb.Meta
	db, master int
	name       []byte
	valueType  rdb.Type
	value      []byte
	memory     int64 // estimated
}

// eachBatch passes the keys to use in batches, along with connections to the masters.
func (s *Selection) eachBatch(ctx context.Context, step string, use func(*pipeline, []key) error) error {
	size, err := s.file.Seek(0, io.SeekEnd)
	if err != nil {
		return err
	}
	p := newPipeline(s.target)
	defer p.close()
	var batch []key
	var bytes int
	in := s.data.archive.Meter(ctx, step, size)(io.NewSectionReader(s.file, 0, size))
	err = visitRDB(in, nil, visitor{key: func(r *rdb.Record, first bool, piece []byte) (err error) {
		if first && (len(batch) >= batchKeys || bytes >= batchBytes) {
			if err := use(p, batch); err != nil {
				return err
			}
			batch, bytes = nil, 0
		}
		if first {
			k := key{Meta: r.Meta, db: r.DB, name: slices.Clone(r.Key), valueType: r.StoredType, memory: int64(keyOverhead + len(r.Key))}
			k.master, err = s.target.masterOf(r)
			batch, bytes = append(batch, k), bytes+len(k.name)
		}
		k := &batch[len(batch)-1]
		k.value, bytes = append(k.value, piece...), bytes+len(piece)
		k.memory += memoryOf(&r.Value, len(piece))
		return err
	}})
	if err != nil || len(batch) == 0 {
		return err
	}
	return use(p, batch)
}

func (s *Selection) countExisting(ctx context.Context) error {
	return s.eachBatch(ctx, "Comparing keys", func(p *pipeline, batch []key) error {
		replies, err := p.do(ctx, batch, false, func(k *key) []any { return []any{"EXISTS", k.name} })
		for i, v := range replies {
			if s.Existing += v.Int; v.Int == 0 {
				s.added[batch[i].master] += batch[i].memory
			}
		}
		return err
	})
}

// Rescue saves the deployment's current values of the selected keys as an RDB file at path, and returns
// their number. It leaves no file if there are none.
func (s *Selection) Rescue(ctx context.Context, path string) (saved int64, err error) {
	var w *rdb.Writer
	err = atomicfile.Write(path, atomicfile.Options{Perm: 0o600}, func(f *os.File) error {
		out := bufio.NewWriter(f)
		err := s.eachBatch(ctx, "Saving the rescue file", func(p *pipeline, batch []key) error {
			return p.dump(ctx, batch, func(k *key, meta rdb.Meta, payload []byte) {
				if saved++; w == nil {
					w = rdb.NewWriter(out, rdb.Options{Version: writableVersion(rdb.DumpVersion(payload))})
					w.Header()
					w.Aux(catalog.AuxPartial, "1")
				}
				t, body := rdb.DumpValue(payload)
				w.SelectDB(k.db)
				w.RawKey(meta, t, k.name, body)
			})
		})
		if err != nil || w == nil {
			return err
		}
		if err := w.End(); err != nil {
			return err
		}
		return out.Flush()
	})
	if err == nil && saved == 0 {
		err = os.Remove(path)
	}
	return saved, err
}

// dumpBatch is how many values are fetched at a time. Their sizes are not known in advance.
const dumpBatch = 256

// dump passes the current value of each key that exists to use, as a DUMP payload.
func (p *pipeline) dump(ctx context.Context, batch []key, use func(k *key, meta rdb.Meta, payload []byte)) error {
	for keys := range slices.Chunk(batch, dumpBatch) {
		ttls, err := p.do(ctx, keys, false, func(k *key) []any { return []any{"PTTL", k.name} })
		if err != nil {
			return err
		}
		now := time.Now().UnixMilli()
		payloads, err := p.do(ctx, keys, false, func(k *key) []any { return []any{"DUMP", k.name} })
		if err != nil {
			return err
		}
		for i, payload := range payloads {
			meta := rdb.NoMeta()
			if ttls[i].Int >= 0 {
				meta.ExpireAt = now + ttls[i].Int
			}
			if rdb.DumpVersion(payload.Str) > 0 {
				use(&keys[i], meta, payload.Str)
			}
		}
	}
	return nil
}

// Merged is the result of writing a selection.
type Merged struct {
	Restored int64 `json:"restored"`
	Evicted  int64 `json:"evicted"` // keys that the masters evicted meanwhile, restored or not
	// Replicas counts those that have acknowledged the keys, out of those that were online before.
	Replicas       int `json:"replicas"`
	OnlineReplicas int `json:"online_replicas"`
}

// replicaTimeout is how long the replicas get to acknowledge restored keys.
const replicaTimeout = 10 * time.Second

// Write restores the keys with RESTORE … REPLACE. After an error, each key has its old or its restored
// value.
func (s *Selection) Write(ctx context.Context) (m Merged, err error) {
	err = s.eachBatch(ctx, "Restoring keys", func(p *pipeline, batch []key) error {
		_, err := p.do(ctx, batch, !s.target.Source.Cluster, func(k *key) []any {
			version := s.version
			if k.valueType <= rdb.TypeStreamListpacks2 {
				version = rdb.Version // which every server accepts
			}
			return []any{"RESTORE", k.name, max(k.ExpireAt, 0), rdb.AppendDumpRaw(nil, k.valueType, k.value, version), "REPLACE", "ABSTTL"}
		})
		if err != nil {
			return err
		}
		if m.Restored += int64(len(batch)); m.Restored == s.Keys {
			m.Replicas, m.OnlineReplicas = p.awaitReplicas(ctx)
		}
		return nil
	})
	m.Evicted = s.target.evictedSince(ctx)
	return m, err
}

// awaitReplicas waits for the replicas of the masters that p has used. It returns how many have
// acknowledged its writes, and how many were online before.
func (p *pipeline) awaitReplicas(ctx context.Context) (acked, online int) {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	for i, c := range p.conns {
		if want := len(p.target.Masters[i].OnlineReplicas()); c != nil && want > 0 {
			v, _ := c.Do(ctx, "WAIT", want, replicaTimeout.Milliseconds()) // a failure counts as no acknowledgment
			acked, online = acked+int(v.Int), online+want
		}
	}
	return acked, online
}
