package loader

import (
	"context"
	"errors"
	"fmt"
	"io"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/server/codec"
	"github.com/vedette-ha/vedette/server/persist"
	"github.com/vedette-ha/vedette/server/script"
)

// Verify checks that an RDB file can be loaded, without retaining its data.
func Verify(ctx context.Context, path string, databases int) error {
	return persist.Load(path, rdb.ReaderOptions{}, eventChecker(ctx, databases))
}

// maxPrecheckString is the longest string that Precheck reads, in bytes. Without the file's size, a string
// is copied as it grows, and copying a long one stalls all goroutines.
const maxPrecheckString = 8 << 20

// Precheck is like [Verify] for a snapshot of unknown size. It also fails for a very long string, so
// only Verify can reject a snapshot.
func Precheck(ctx context.Context, snapshot io.Reader, databases int) error {
	r, check := rdb.NewReader(snapshot, rdb.ReaderOptions{MaxString: maxPrecheckString}), eventChecker(ctx, databases)
	for {
		ev, err := r.Next()
		if err == io.EOF {
			return nil
		}
		if err == nil {
			err = check(ev)
		}
		if err != nil {
			return err
		}
	}
}

// eventChecker returns a function that fails for an event that cannot be loaded.
func eventChecker(ctx context.Context, databases int) func(rdb.Event) error {
	limits := codec.Limits{HashMaxEntries: 512, HashMaxValue: 64, ListMaxSize: -2, SetMaxIntset: 512,
		SetMaxEntries: 512, SetMaxValue: 64, ZSetMaxEntries: 512, ZSetMaxValue: 64} // the limits do not affect validity
	return func(ev rdb.Event) error {
		switch ev := ev.(type) {
		case *rdb.Record:
			if err := checkDBIndex(ev, databases); err != nil {
				return err
			}
			if _, err := codec.Read(&ev.Value, &limits); err != nil && !errors.Is(err, codec.ErrEmpty) {
				return keyError(ev.DB, ev.Key, err)
			}
		case *rdb.Function:
			return script.Check(ev.Code, ctx.Err)
		}
		return ctx.Err()
	}
}

// checkDBIndex returns an error if the record's database does not exist on this server.
func checkDBIndex(r *rdb.Record, databases int) error {
	if r.DB >= databases {
		return fmt.Errorf("FATAL: Data file was created with a Redis server configured to handle more than %d databases. Exiting: "+
			"key %.64q is in database %d; there are only %[1]d (see the directive databases; a cluster node has only database 0)", databases, r.Key, r.DB)
	}
	return nil
}

// keyError wraps a decoding error with the key and database.
func keyError(db int, key []byte, err error) error {
	return fmt.Errorf("key %.64q in database %d: %w", key, db, err)
}
