// Package stream converts between a replication stream and the timestamped records that a segment
// stores. It performs no I/O and reads no clock.
//
// A record is the AOF annotation "#AT:<Unix ms> <length>\r\n", followed by that many bytes of the stream.
// It holds whole transactions, all received by that time. An empty record states that nothing else had
// been written.
package stream

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/vedette-ha/vedette/backup/internal/catalog"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	// MaxTransaction limits the bytes of one transaction, which is held in memory until it is complete.
	MaxTransaction = 2 << 30
	// MaxFlushes limits the flushes that a segment lists. Later ones are still replayed.
	MaxFlushes = 100
	// maxLead is how far ahead of the clock flushes may be dated to give each a time of its own.
	maxLead = time.Second

	recordFormat = "#AT:%d %d\r\n"
	// maxRetained is the largest buffer kept between segments.
	maxRetained = 16 << 20
)

// ErrUnreadable means that the stream cannot be recorded from [Recorder.Offset] on, however often it is sent.
var ErrUnreadable = errors.New("the replication stream is unreadable")

func limits() resp.Limits {
	return resp.Limits{BulkMax: MaxTransaction, ArrayMax: math.MaxInt32, InlineMax: 64 << 10}
}

// kind is what a command of the stream does.
type kind int

const (
	noise kind = iota // changes no key: keepalives, Pub/Sub, receipts and cluster state
	write
	flush
	selectDB
	multi
	exec
)

func kindOf(args [][]byte) kind {
	if len(args) == 0 {
		return noise
	}
	switch name := args[0]; {
	case len(name) < len("PING"):
		return write
	case resp.Is(name, "PING"), resp.Is(name, "REPLCONF"), resp.Is(name, "PUBLISH"), resp.Is(name, "SPUBLISH"):
		return noise
	case resp.Is(name, "CLUSTER") && !(len(args) > 1 && resp.Is(args[1], "FLUSHSLOT")):
		return noise
	case resp.Is(name, "SELECT"):
		return selectDB
	case resp.Is(name, "MULTI"):
		return multi
	case resp.Is(name, "EXEC"):
		return exec
	case resp.Is(name, "FLUSHALL"), resp.Is(name, "FLUSHDB"):
		return flush
	}
	return write
}

// Recorder turns the bytes of one connection into segments.
type Recorder struct {
	// Checker, if not nil, finds the commands that become a segment's [catalog.Barrier].
	Checker *Checker

	parser resp.Parser
	limits resp.Limits
	db     int // the selected database; -1 until the stream names one

	// buf holds the stream from the offset start. Invariant: complete <= parsed <= len(buf).
	buf      []byte
	start    int64
	complete int // the end of the last whole transaction
	parsed   int // the end of the last whole command or line of padding

	open    transaction // the commands between complete and parsed
	records []record    // cover buf[:complete]
	last    time.Time   // the latest time given to a record
	written int64
	flushes []catalog.Flush
	barrier barrier
}

type transaction struct {
	inMulti, writes bool
	flushes         []catalog.Flush
	refused         string // the name of the first command that cannot be replayed
}

type record struct {
	at   time.Time
	size int
}

// NewRecorder returns a Recorder for the stream from offset on. It dates no record before notBefore.
func NewRecorder(offset int64, notBefore time.Time) *Recorder {
	return &Recorder{limits: limits(), db: -1, start: offset, last: notBefore}
}

// Offset returns the end of the last whole transaction. Every server can resume the stream there.
func (r *Recorder) Offset() int64 { return r.start + int64(r.complete) }

// Covers reports whether the records hold every command before offset. Only padding may be missing.
func (r *Recorder) Covers(offset int64) bool {
	return r.Offset() >= offset || (!r.open.inMulti && r.start+int64(r.parsed) >= offset)
}

// Received returns the offset after the last byte added.
func (r *Recorder) Received() int64 { return r.start + int64(len(r.buf)) }

// Pending returns the number of stream bytes that [Recorder.Cut] would return.
func (r *Recorder) Pending() int { return r.complete }

// Add appends bytes that were received at now. After an error, only Cut may be called.
func (r *Recorder) Add(p []byte, now time.Time) error {
	r.buf = append(r.buf, p...)
	for {
		args, n, err := r.parser.Next(r.buf[r.parsed:], &r.limits)
		if err == nil {
			err = resp.CheckStreamed(args, r.buf[r.parsed:][:n])
		}
		switch {
		case err != nil:
			return fmt.Errorf("%w after offset %d: %w", ErrUnreadable, r.Offset(), err)
		case n == 0 && len(r.buf)-r.complete > MaxTransaction:
			return fmt.Errorf("%w: the transaction at offset %d is larger than %d bytes", ErrUnreadable, r.Offset(), MaxTransaction)
		case n == 0:
			return nil
		}
		r.parsed += n
		if len(args) == 0 {
			continue // padding is recorded with the next command
		}
		r.command(args)
		if !r.open.inMulti {
			r.commit(catalog.Stamp(now))
		}
	}
}

func (r *Recorder) command(args [][]byte) {
	k := kindOf(args)
	if name, err := r.Checker.check(k, args); err != nil && r.open.refused == "" {
		r.open.refused = name
	}
	if len(args) == 2 && resp.Is(args[0], "PING") && kindOf(args[1:]) == flush { // the master announces a renamed one
		k, args = flush, args[1:]
	}
	switch k {
	case write:
		r.open.writes = true
	case flush:
		f := catalog.Flush{Command: "FLUSHALL", DB: -1}
		if resp.Is(args[0], "FLUSHDB") {
			f = catalog.Flush{Command: "FLUSHDB", DB: r.db}
		}
		r.open.writes = true
		if len(r.open.flushes) < MaxFlushes {
			r.open.flushes = append(r.open.flushes, f)
		}
	case selectDB:
		if n, ok := resp.ParseInt(args[len(args)-1]); ok {
			r.db = int(n)
		}
	case multi:
		r.open.inMulti = true
	case exec:
		r.open.inMulti = false
	}
}

// commit records the open transaction.
func (r *Recorder) commit(now time.Time) {
	if len(r.open.flushes) > 0 || r.open.refused != "" && r.barrier == nil {
		// Date a flush or barrier after everything before it, so that a restore can stop exactly there.
		if r.append(now, 0); r.last.Sub(now) < maxLead {
			now = r.last.Add(catalog.Resolution)
		}
	}
	r.append(now, r.parsed-r.complete)
	if r.open.refused != "" {
		r.barrier.extend(r.Offset(), r.start+int64(r.parsed), r.last, r.open.refused)
	}
	r.complete = r.parsed
	if r.open.writes {
		r.written = r.Offset()
	}
	for _, f := range r.open.flushes[:min(len(r.open.flushes), MaxFlushes-len(r.flushes))] {
		f.Time = r.last
		r.flushes = append(r.flushes, f)
	}
	r.open = transaction{}
}

// Mark records that the master had written nothing more by now.
func (r *Recorder) Mark(now time.Time) { r.append(catalog.Stamp(now), 0) }

func (r *Recorder) append(at time.Time, size int) {
	if at.After(r.last) {
		r.last = at
	}
	if n := len(r.records); n > 0 && r.records[n-1].at.Equal(r.last) {
		r.records[n-1].size += size
		return
	}
	r.records = append(r.records, record{r.last, size})
}

// Cut appends the records since the last call to dst, and returns a segment with their offsets, times,
// flushes and barrier. The segment is nil if there are no records. An unfinished transaction stays for later.
func (r *Recorder) Cut(dst []byte) (*catalog.Segment, []byte) {
	if len(r.records) == 0 {
		return nil, dst
	}
	s := &catalog.Segment{Format: catalog.Format, Start: r.start, End: r.Offset(), Written: r.written,
		From: r.records[0].at, To: r.last, Flushes: r.flushes, Barriers: r.barrier}
	rest := r.buf
	for _, rec := range r.records {
		dst = append(fmt.Appendf(dst, recordFormat, rec.at.UnixMilli(), rec.size), rest[:rec.size]...)
		rest = rest[rec.size:]
	}
	if r.buf = r.buf[:0]; cap(r.buf) > maxRetained {
		r.buf = nil
	}
	r.buf = append(r.buf, rest...)
	r.start, r.parsed, r.complete = s.End, r.parsed-r.complete, 0
	r.records, r.written, r.flushes, r.barrier = r.records[:0], 0, nil, nil
	return s, dst
}
