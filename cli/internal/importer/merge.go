package importer

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
)

// mergeSnapshots writes the shards' RDB files as one for each master of the target. It reads them concurrently,
// because a master disconnects a replica that stalls. If one fails, it calls abort, which must make the
// other reads return.
func mergeSnapshots(w []io.Writer, to targets, all shards, files []io.Reader, abort func(error)) error {
	versions := make([]int, len(files))
	for i, file := range files {
		header := make([]byte, rdb.HeaderLen)
		_, err := io.ReadFull(file, header)
		if err == nil {
			versions[i], err = rdb.ParseHeader(header)
		}
		if err != nil {
			return err
		}
		files[i] = io.MultiReader(bytes.NewReader(header), file)
	}
	version := 0
	for _, v := range versions {
		if low, high := min(v, version), max(v, version); high >= rdb.VersionValkey && low > rdb.VersionShared && low < rdb.VersionValkey {
			return refusef("the source's shards mix the snapshot formats of Redis and Valkey")
		}
		version = max(version, v)
	}
	m := &merger{to: to}
	for _, file := range w {
		out := rdb.NewWriter(file, rdb.Options{Version: version, NoChecksum: true}) // the upload has its own
		out.Header()
		out.SelectDB(0)
		out.ResizeDB(uint64(all.keys())/uint64(len(w)), 0)
		m.out = append(m.out, out)
	}
	var failure error
	var once sync.Once
	_ = all.each(func(i int, sh shard) error {
		if err := m.add(files[i], sh, i == 0); err != nil {
			once.Do(func() { failure = err; abort(err) })
		}
		return nil
	})
	if failure != nil {
		return failure
	}
	for _, out := range m.out {
		failure = cmp.Or(failure, out.End())
	}
	return failure
}

// merger interleaves runs of whole elements from several RDB files.
type merger struct {
	mu  sync.Mutex
	to  targets
	out []*rdb.Writer
}

// add copies the elements of one file verbatim.
func (m *merger) add(file io.Reader, sh shard, first bool) error {
	var unread bytes.Buffer // what the Reader has received, from the end of the last element
	r := rdb.NewReader(io.TeeReader(file, &unread), rdb.ReaderOptions{SkipValues: true})
	var prefix []byte // belongs to the next key
	runs, size := make([][]byte, len(m.out)), 0
	db, done := 0, int64(0)
	flush := func() (err error) {
		m.mu.Lock()
		defer m.mu.Unlock()
		for i, out := range m.out {
			if len(runs[i]) > 0 {
				out.SelectDB(db)
				out.PutBytes(runs[i])
			}
			runs[i], size, err = runs[i][:0], 0, cmp.Or(err, out.Err())
		}
		return err
	}
	for {
		ev, err := r.Next()
		if errors.Is(err, io.EOF) && !errors.As(err, new(*rdb.Error)) {
			_, err = io.Copy(io.Discard, file) // the end mark
			return cmp.Or(err, flush())
		} else if bad := new(rdb.Error); errors.As(err, &bad) && bad.Err == nil {
			return refusef("the target cannot load the data of %s: %w", sh.addr, err)
		} else if err != nil {
			return fmt.Errorf("%s: read the snapshot: %w", sh.addr, err)
		}
		element := unread.Next(int(r.Offset() - done))
		if done == 0 {
			element = element[rdb.HeaderLen:]
		}
		done = r.Offset()
		keep, whole, into := first, true, runs
		switch ev := ev.(type) {
		case *rdb.Record:
			keep, whole, into = true, !ev.More, runs[m.to.owner(ev.Key):][:1]
			into[0], prefix = append(into[0], prefix...), nil
			if db != 0 && m.to.sharded() {
				err = errKeyInDatabase(ev.Key, db)
			} else if sh.slots != nil {
				err = checkKey(sh.slots, ev.Key)
			}
		case *rdb.Skipped: // it may lie between a key and its expiry time
			keep, prefix = false, append(prefix, element...)
		case *rdb.SelectDB:
			keep, err, db = false, flush(), ev.DB
		case *rdb.ResizeDB:
			keep = false
		case *rdb.Aux:
			keep = first && string(ev.Key) == rdb.AuxIndex
		}
		for i := 0; keep && i < len(into); i++ {
			into[i], size = append(into[i], element...), size+len(element)
		}
		if err == nil && whole && size >= readSize {
			err = flush()
		}
		if err != nil {
			return err
		}
	}
}
