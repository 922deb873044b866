package replication

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/resp"
)

// fsyncIntervalBytes limits the dirty page cache data of a received snapshot, so that the final fsync
// does not take seconds.
const fsyncIntervalBytes = 8 << 20

// receive downloads the snapshot to a temporary file and verifies it, leaving local data untouched. On
// error it removes the file.
func (h *handshake) receive(ctx context.Context, full *FullSync) (err error) {
	payload, err := h.payload()
	if err != nil {
		return err
	}
	name := fmt.Sprintf("temp-%d.%d.%d.rdb", time.Now().Unix(), h.opt.PID, h.conf.AnnouncePort) // the port distinguishes replicas within one process
	full.Path = filepath.Join(h.conf.Dir, name)
	f, err := os.OpenFile(full.Path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o644)
	if err != nil {
		h.logf(Warning, "Opening the temp file needed for MASTER <-> REPLICA synchronization: %s (%s)", errno.Error(err), full.Path)
		return err
	}
	defer func() {
		_ = f.Close()
		if err != nil {
			full.Remove()
		}
	}()
	if full.Size, err = h.store(f, payload); err != nil {
		return err
	}
	return h.verify(ctx, full.Path)
}

// payload parses the snapshot's bulk header and returns a reader limited to the snapshot.
func (h *handshake) payload() (io.Reader, error) {
	s, err := h.psyncReply() // skips keepalive newlines
	if err != nil {
		if timedOut(err) {
			h.logReadError(err)
		} else {
			h.logf(Warning, "I/O error reading bulk count from MASTER: %s", readError(err))
		}
		return nil, err
	}
	if strings.HasPrefix(s, "-") {
		h.logf(Warning, "MASTER aborted replication with an error: %s", s[1:])
		return nil, fmt.Errorf("sync: %s", s)
	}
	head, ok := strings.CutPrefix(s, "$")
	if !ok {
		h.logf(Warning, "Bad protocol from MASTER, the first byte is not '$' (we received '%s'), "+
			"are you sure the host and port are right?", s)
		return nil, fmt.Errorf("sync: bad protocol %q", s)
	}
	if mark, ok := strings.CutPrefix(head, "EOF:"); ok {
		if len(mark) != replIDLen {
			return nil, fmt.Errorf("sync: invalid EOF mark of %d bytes", len(mark))
		}
		h.logf(Notice, "MASTER <-> REPLICA sync: receiving streamed RDB from master with EOF to disk")
		h.total.Store(0)
		return &eofMarkReader{br: h.br, mark: []byte(mark)}, nil
	}
	size, ok := resp.ParseInt([]byte(head))
	if !ok || size < 0 {
		return nil, fmt.Errorf("sync: invalid length %q", head)
	}
	h.total.Store(size)
	h.logf(Notice, "MASTER <-> REPLICA sync: receiving %s bytes from master to disk", strconv.FormatInt(size, 10))
	return &sizedReader{r: h.br, left: size}, nil
}

// syncWriter is the subset of *os.File needed to store a snapshot.
type syncWriter interface {
	io.Writer
	Sync() error
}

// store copies the payload to f and verifies its checksum in the same pass.
func (h *handshake) store(f syncWriter, payload io.Reader) (int64, error) {
	var sum checksum
	buf := make([]byte, readBufferSize)
	unsynced := 0
	for {
		n, err := payload.Read(buf)
		if n > 0 {
			if _, err := f.Write(buf[:n]); err != nil {
				h.logf(Warning, "Write error or short write writing to the DB dump file "+
					"needed for MASTER <-> REPLICA synchronization: %s", err)
				return 0, err
			}
			sum.add(buf[:n])
			h.read.Add(int64(n))
			if unsynced += n; unsynced >= fsyncIntervalBytes {
				unsynced = 0
				if err := h.sync(f); err != nil {
					return 0, err
				}
			}
		}
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			h.logReadError(err)
			return 0, err
		}
	}
	if err := sum.check(); err != nil {
		h.logf(Warning, "Failed trying to load the MASTER synchronization DB from disk: %s", err)
		return 0, unusableSnapshot(err)
	}
	return h.read.Load(), h.sync(f)
}

// sync fsyncs f. A failure must not be retried: Linux reports a lost write only once, and the next
// fsync succeeds.
func (h *handshake) sync(f syncWriter) error {
	err := f.Sync()
	if err != nil {
		h.logf(Warning, "Failed trying to sync the temp DB to disk in MASTER <-> REPLICA synchronization: %s", err)
	}
	return err
}

func (h *handshake) logReadError(err error) {
	if timedOut(err) {
		h.logf(Warning, "Timeout receiving bulk data from MASTER... If the problem persists try to "+
			"set the 'repl-timeout' parameter in redis.conf to a larger value.")
		return
	}
	h.logf(Warning, "I/O error trying to sync with MASTER: %s", readError(err))
}

// verify runs Options.Verify on the file while sending keepalives to the master.
func (h *handshake) verify(ctx context.Context, path string) error {
	if h.opt.Verify == nil {
		return nil
	}
	alive, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		(&MasterConn{Conn: h.conn}).KeepAlive(alive)
	}()
	err := h.opt.Verify(ctx, path)
	stop()
	<-done
	if err != nil {
		h.logf(Warning, "Failed trying to load the MASTER synchronization DB from disk: %s", err)
		return unusableSnapshot(err)
	}
	return nil
}

// errUnusableSnapshot means that a snapshot was received completely but cannot be loaded. A retry will
// probably fail the same way.
var errUnusableSnapshot = errors.New(info.SnapshotUnreadable)

// unusableSnapshot wraps err in errUnusableSnapshot, omitting the name of the deleted temporary file.
func unusableSnapshot(err error) error {
	if e := (*rdb.Error)(nil); errors.As(err, &e) {
		return fmt.Errorf("%w: %s", errUnusableSnapshot, e.Reason)
	}
	return fmt.Errorf("%w: %w", errUnusableSnapshot, err)
}

// sizedReader reads a snapshot of known length. A premature EOF is an error.
type sizedReader struct {
	r    io.Reader
	left int64
}

func (s *sizedReader) Read(p []byte) (int, error) {
	if s.left == 0 {
		return 0, io.EOF
	}
	n, err := s.r.Read(p[:min(int64(len(p)), s.left)])
	s.left -= int64(n)
	if err == io.EOF && s.left > 0 {
		err = io.ErrUnexpectedEOF
	}
	if s.left == 0 {
		err = nil
	}
	return n, err
}

// eofMarkReader reads a snapshot terminated by an EOF mark. EOF before the mark is an error.
type eofMarkReader struct {
	br   *bufio.Reader
	mark []byte
	done bool
}

func (m *eofMarkReader) Read(p []byte) (int, error) {
	if m.done {
		return 0, io.EOF
	}
	if _, err := m.br.Peek(len(m.mark)); err != nil {
		if err == io.EOF {
			err = io.ErrUnexpectedEOF
		}
		return 0, err
	}
	b, _ := m.br.Peek(m.br.Buffered())
	i := bytes.Index(b, m.mark)
	switch {
	case i == 0:
		m.done = true
		_, _ = m.br.Discard(len(m.mark))
		return 0, io.EOF
	case i > 0:
		b = b[:i]
	default:
		b = b[:len(b)-len(m.mark)+1] // the rest may be the beginning of the mark
	}
	n := copy(p, b)
	_, _ = m.br.Discard(n)
	return n, nil
}

const (
	rdbSumLen     = 8
	rdbSumVersion = 5 // first RDB version with a trailing checksum
)

// checksum verifies an RDB checksum incrementally. The zero value is ready to use.
type checksum struct {
	head []byte
	tail []byte // the last bytes, not yet summed: they may be the checksum itself
	crc  uint64
}

func (c *checksum) add(p []byte) {
	if len(c.head) < rdb.HeaderLen {
		c.head = append(c.head, p[:min(len(p), rdb.HeaderLen-len(c.head))]...)
	}
	if len(p) >= rdbSumLen {
		c.crc = rdb.CRC64(c.crc, c.tail)
		c.crc = rdb.CRC64(c.crc, p[:len(p)-rdbSumLen])
		c.tail = append(c.tail[:0], p[len(p)-rdbSumLen:]...)
		return
	}
	c.tail = append(c.tail, p...)
	if over := len(c.tail) - rdbSumLen; over > 0 {
		c.crc = rdb.CRC64(c.crc, c.tail[:over])
		c.tail = append(c.tail[:0], c.tail[over:]...)
	}
}

// check returns an error if the checksum is wrong. It is called after the last byte.
func (c *checksum) check() error {
	version, err := rdb.ParseHeader(c.head)
	if err != nil {
		return err
	}
	if version < rdbSumVersion {
		return nil
	}
	if len(c.tail) < rdbSumLen {
		return errors.New("snapshot is truncated")
	}
	want := binary.LittleEndian.Uint64(c.tail)
	if want != 0 && want != c.crc {
		return fmt.Errorf("snapshot checksum mismatch: expected %016x, got %016x", want, c.crc)
	}
	return nil
}
