package inspect

import (
	"errors"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/codec"
)

// ErrBad means that the file is invalid. The details have been written to the report.
var ErrBad = errors.New("the file is not valid")

// CheckRDB validates the RDB file at path and writes a report to out.
func CheckRDB(out io.Writer, path string, progress Progress) error {
	fmt.Fprintf(out, "[offset 0] Checking RDB file %s\n", resp.Printable(path))
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = checkSnapshot(out, f, progress)
	return err
}

// checkSnapshot checks the snapshot at the start of f and returns its length.
func checkSnapshot(out io.Writer, f *os.File, progress Progress) (length int64, err error) {
	info, err := f.Stat()
	if err != nil {
		return 0, err
	}
	in := rdb.NewReader(f, rdb.ReaderOptions{Size: info.Size()})
	c := snapshotCheck{skipped: map[string]bool{}}
	throttle := newProgressThrottle(progress, info.Size())
	for {
		throttle.update(in.Offset())
		ev, err := in.Next()
		if err == nil {
			err = c.event(out, in.Offset(), ev)
		}
		switch {
		case errors.Is(err, io.EOF):
			checksum := "Checksum OK"
			if checksumDisabled(f, in.Offset()) {
				checksum = "RDB file was saved with checksum disabled: no check performed."
			}
			fmt.Fprintf(out, "[offset %d] %s\n[offset %[1]d] \\o/ RDB looks OK! \\o/\n", in.Offset(), checksum)
			c.totals(out)
			return in.Offset(), nil
		case err != nil:
			c.fail(out, in.Offset(), err)
			return 0, ErrBad
		}
	}
}

// checksumDisabled reports whether the RDB that ends at offset end has an all-zero checksum.
func checksumDisabled(f *os.File, end int64) bool {
	var sum [8]byte
	_, err := f.ReadAt(sum[:], end-int64(len(sum)))
	return err == nil && sum == [8]byte{}
}

// snapshotCheck counts what redis-check-rdb counts.
type snapshotCheck struct {
	keys, expires, expired int
	last                   []byte          // key that was read last
	skipped                map[string]bool // unsupported items already reported
}

func (c *snapshotCheck) event(out io.Writer, at int64, ev rdb.Event) error {
	switch ev := ev.(type) {
	case *rdb.Aux:
		if key := string(ev.Key); key == rdb.AuxGraph || key == rdb.AuxSessions {
			fmt.Fprintf(out, "[offset %d] AUX FIELD %s: %d bytes\n", at, key, len(ev.Value))
			break
		}
		fmt.Fprintf(out, "[offset %d] AUX FIELD %s = '%s'\n", at, resp.Printable(string(ev.Key)), resp.Printable(string(ev.Value)))
	case *rdb.ModuleAux:
		fmt.Fprintf(out, "[offset %d] MODULE AUX for: %s\n", at, ev.Name)
	case *rdb.Skipped:
		if !c.skipped[ev.What] {
			fmt.Fprintf(out, "[offset %d] Will not be loaded: %s\n", at, ev.What)
			c.skipped[ev.What] = true
		}
	case *rdb.SelectDB:
		fmt.Fprintf(out, "[offset %d] Selecting DB ID %d\n", at, ev.DB)
	case *rdb.Record:
		c.keys++
		c.last = append(c.last[:0], ev.Key...)
		if ev.ExpireAt != -1 {
			c.expires++
			if ev.ExpireAt < time.Now().UnixMilli() {
				c.expired++
			}
		}
		if _, err := codec.Read(&ev.Value, &codec.Limits{}); err != nil && !errors.Is(err, codec.ErrEmpty) {
			return fmt.Errorf("the value of key %.64q: %w", ev.Key, err)
		}
	}
	return nil
}

func (c *snapshotCheck) fail(out io.Writer, at int64, err error) {
	reason := err.Error()
	if bad, ok := errors.AsType[*rdb.Error](err); ok {
		at, reason = bad.Offset, bad.Reason
	}
	fmt.Fprintf(out, "--- RDB ERROR DETECTED ---\n[offset %d] %s\n", at, resp.Printable(reason))
	if c.last != nil {
		fmt.Fprintf(out, "[additional info] After key '%s'\n", resp.Printable(string(c.last)))
	}
	c.totals(out)
}

func (c *snapshotCheck) totals(out io.Writer) {
	fmt.Fprintf(out, "[info] %d keys read\n[info] %d expires\n[info] %d already expired\n", c.keys, c.expires, c.expired)
}
