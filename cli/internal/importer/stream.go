package importer

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

// silenceTimeout is how long a master may send nothing. It is Redis's default repl-timeout.
const silenceTimeout = time.Minute

// psync starts replication as an observer, and returns the fields of the reply. options are sent with REPLCONF.
func (c *conn) psync(id string, offset any, options ...[]any) ([]string, error) {
	for _, option := range append(options, []any{"observer", "1"}) {
		// ERR means that the server does not know the option.
		if _, err := c.do(append([]any{"REPLCONF"}, option...)...); err != nil && !hasPrefix(err, "ERR") {
			return nil, err
		}
	}
	if err := c.write("PSYNC", id, fmt.Sprint(offset)); err != nil {
		return nil, err
	}
	line, err := c.readLine()
	reply := strings.Fields(line)
	if err == nil && !(len(reply) == 3 && reply[0] == "+FULLRESYNC" || len(reply) == 2 && reply[0] == "+CONTINUE") {
		err = fmt.Errorf("%s: unexpected reply to PSYNC: %.100q", c.addr, line)
	}
	return reply, err
}

// write sends a command that gets no reply.
func (c *conn) write(args ...string) error {
	_ = c.NetConn().SetWriteDeadline(time.Now().Add(replyTimeout)) // Write reports a closed connection
	_, err := c.NetConn().Write(resp.AppendCommandString(nil, args...))
	return err
}

// readLine returns the next line that is not a keepalive.
func (c *conn) readLine() (string, error) {
	for {
		_ = c.NetConn().SetReadDeadline(time.Now().Add(silenceTimeout))
		b, err := c.Reader().ReadSlice('\n')
		line := strings.TrimRight(string(b), "\r\n")
		if text, refused := strings.CutPrefix(line, "-"); err == nil && refused {
			err = resp.NewError(text)
		}
		if err != nil {
			return "", fmt.Errorf("%s: PSYNC: %w", c.addr, err)
		}
		if line != "" {
			return line, nil
		}
	}
}

// snapshot returns the header and the contents of the RDB file that follows +FULLRESYNC.
func (c *conn) snapshot() (header string, file io.Reader, err error) {
	if header, err = c.readLine(); err == nil {
		file, _, err = client.SnapshotPayload(c.Reader(), header)
	}
	return header, timedReader{c, file}, err
}

// timedReader gives each read from a connection the silenceTimeout.
type timedReader struct {
	c *conn
	r io.Reader
}

func (t timedReader) Read(p []byte) (int, error) {
	_ = t.c.NetConn().SetReadDeadline(time.Now().Add(silenceTimeout))
	return t.r.Read(p)
}

// batch is a part of a replication stream that ends between transactions.
type batch struct {
	data   []byte
	db     int  // selected at its end
	writes bool // it has more than keepalives and messages
}

// splitter cuts a replication stream into batches.
type splitter struct {
	r       io.Reader
	db      int
	inspect func(args [][]byte) // may change the arguments in place

	buf     []byte
	parsed  int
	parser  resp.Parser
	inMulti bool
}

var errUnreadable = errors.New("invalid replication stream")

const readSize = 256 << 10

func streamLimits() *resp.Limits {
	return &resp.Limits{BulkMax: 1 << 32, ArrayMax: 1<<31 - 1, InlineMax: bufio.MaxScanTokenSize}
}

// next returns the transactions that the next read completes.
func (s *splitter) next() (b batch, err error) {
	for end := 0; ; {
		args, n, err := s.parser.Next(s.buf[s.parsed:], streamLimits())
		if err == nil {
			err = resp.CheckStreamed(args, s.buf[s.parsed:][:n])
		}
		switch {
		case err != nil:
			return b, fmt.Errorf("%w: %w", errUnreadable, err)
		case n > 0 && len(args) == 0: // no batch ends in padding
			s.parsed += n
			continue
		case n > 0:
			s.parsed += n
			if b.writes = s.note(args) || b.writes; !s.inMulti {
				end, b.db = s.parsed, s.db
			}
			continue
		case end > 0:
			b.data, s.buf, s.parsed = slices.Clone(s.buf[:end]), s.buf[:copy(s.buf, s.buf[end:])], s.parsed-end
			return b, nil
		}
		s.buf = slices.Grow(s.buf, readSize)
		n, err = s.r.Read(s.buf[len(s.buf):][:readSize])
		if s.buf = s.buf[:len(s.buf)+n]; n == 0 && err != nil {
			if errors.Is(err, io.EOF) {
				err = errors.New("the master closed the replication connection")
			}
			return b, err
		}
	}
}

// note tracks the database and transactions, and reports whether a command may change data.
func (s *splitter) note(args [][]byte) bool {
	if s.inspect != nil {
		s.inspect(args)
	}
	switch name := args[0]; {
	case resp.Is(name, "MULTI"), resp.Is(name, "EXEC"):
		s.inMulti = resp.Is(name, "MULTI")
	case resp.Is(name, "SELECT") && len(args) == 2:
		s.db = int(info.Int(string(args[1]), 0))
	case resp.Is(name, "PING"), resp.Is(name, "PUBLISH"), resp.Is(name, "REPLCONF"):
		return false
	}
	return true
}

// entry is a batch that waits for the target.
type entry struct {
	shard    int
	size     int // in the stream
	db       int // selected at its end
	commands []byte
	err      error // the stream is unreadable from here on
}

const (
	// maxQueuedBytes limits the streams that wait for the target. Beyond it, they wait in the source's output buffers.
	maxQueuedBytes = 256 << 20
	queueUnit      = 8 << 10
)

// queue is a queue with a limit in bytes. An entry that exceeds the limit waits until it is empty.
type queue struct {
	entries chan entry
	used    chan struct{} // one element per queueUnit
	putting sync.Mutex    // so that producers do not each hold a part of what they need
}

func newQueue(limit int) *queue {
	return &queue{entries: make(chan entry, limit/queueUnit), used: make(chan struct{}, limit/queueUnit)}
}

func (q *queue) units(e entry) int { return min(cap(e.commands)/queueUnit+1, cap(q.used)) }

func (q *queue) empty() bool { return len(q.entries) == 0 }

// put waits for room, and reports false if ctx is done first.
func (q *queue) put(ctx context.Context, e entry) bool {
	q.putting.Lock()
	defer q.putting.Unlock()
	for range q.units(e) {
		select {
		case q.used <- struct{}{}:
		case <-ctx.Done():
			return false
		}
	}
	q.entries <- e
	return true
}

// take waits for an entry, and reports false if ctx is done first.
func (q *queue) take(ctx context.Context) (e entry, ok bool) {
	select {
	case e = <-q.entries:
		for range q.units(e) {
			<-q.used
		}
		return e, true
	case <-ctx.Done():
		return e, false
	}
}

// position is a point in a master's stream.
type position struct {
	replID string
	offset int64
	db     int
}

// checkpoint is what the target contains. Its import marker holds it.
type checkpoint struct {
	layout string // see [shards.layout]
	shards []position
}

// marker returns the import marker of a migration at c.
func (c checkpoint) marker(id string) string {
	b := []byte(id + " at")
	if c.layout != "" {
		b = []byte(id + " layout " + c.layout)
	}
	for _, p := range c.shards {
		b = fmt.Appendf(b, " %s %d %d", p.replID, p.offset, p.db)
	}
	return string(b)
}

func parseMarker(id, marker string) (c checkpoint, ok bool) {
	rest, ok := strings.CutPrefix(marker, id+" at ")
	if !ok {
		if rest, ok = strings.CutPrefix(marker, id+" layout "); !ok {
			return c, false
		}
		c.layout, rest, _ = strings.Cut(rest, " ")
	}
	for words := range slices.Chunk(strings.Fields(rest), 3) {
		var p position
		if _, err := fmt.Sscan(strings.Join(words, " "), &p.replID, &p.offset, &p.db); err != nil {
			return c, false
		}
		c.shards = append(c.shards, p)
	}
	return c, true
}

func appendSelect(b []byte, db int) []byte {
	return resp.AppendCommandString(b, "SELECT", strconv.Itoa(db))
}
