package replication

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/platform/errno"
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
	f, err := os.OpenFile(full.Path, os.O_CREATE|os.O_TRUNC|os.O_RDWR, 0o644)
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
	file := newGrowingFile(f)
	early, cancel := context.WithCancel(ctx)
	prechecked := make(chan bool, 1)
	var wg sync.WaitGroup
	wg.Go(func() { prechecked <- h.opt.Precheck != nil && h.opt.Precheck(early, file) == nil })
	defer wg.Wait()
	defer cancel()
	full.Size, err = h.store(file, payload)
	if file.finish(); err != nil {
		return err
	}
	return h.verify(ctx, full.Path, prechecked)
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
	if !strings.HasPrefix(s, "$") {
		h.logf(Warning, "Bad protocol from MASTER, the first byte is not '$' (we received '%s'), "+
			"are you sure the host and port are right?", s)
		return nil, fmt.Errorf("sync: bad protocol %q", s)
	}
	payload, size, err := client.SnapshotPayload(h.br, s)
	if err != nil {
		return nil, fmt.Errorf("sync: %w", err)
	}
	h.total.Store(max(size, 0))
	if size < 0 {
		h.logf(Notice, "MASTER <-> REPLICA sync: receiving streamed RDB from master with EOF to disk")
	} else {
		h.logf(Notice, "MASTER <-> REPLICA sync: receiving %d bytes from master to disk", size)
	}
	return payload, nil
}

// syncWriter is the subset of *os.File needed to store a snapshot.
type syncWriter interface {
	io.Writer
	Sync() error
}

// store copies the payload to f and verifies its checksum in the same pass.
func (h *handshake) store(f syncWriter, payload io.Reader) (int64, error) {
	var sum rdb.Checksum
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
			sum.Add(buf[:n])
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
	if err := sum.Check(); err != nil {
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

// verify waits for Options.Precheck and, unless that has passed, runs Options.Verify on the file. Meanwhile
// it sends keepalives to the master.
func (h *handshake) verify(ctx context.Context, path string, prechecked <-chan bool) (err error) {
	if h.opt.Verify == nil {
		return nil
	}
	alive, stop := context.WithCancel(ctx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		(&MasterConn{Conn: h.conn}).KeepAlive(alive)
	}()
	if !<-prechecked {
		err = h.opt.Verify(ctx, path)
	}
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
