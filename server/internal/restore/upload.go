package restore

import (
	"errors"
	"hash/crc32"
	"io"
	"os"
	"time"

	"github.com/vedette-ha/vedette/internal/encoding/rdb"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/persist/aof"
)

// maxPendingUpload is the number of buffered bytes at which the server stops reading from the uploading
// client until the disk has caught up.
const maxPendingUpload = 4 << 20

// upload receives a dataset into an unlinked file, which disappears even if the process is killed.
//
// The event loop collects bytes in pending while at most one background job uses the file.
type upload struct {
	m        *Manager
	client   Client
	activeAt time.Duration // time of the client's last command, as server uptime

	file     *os.File // nil until it is created, and after close
	size     int64    // bytes received
	checksum uint32   // CRC-32C of the bytes written
	head     []byte   // the first rdb.MagicLen bytes
	err      error    // the first I/O error, as a reply

	pending, spare []byte
	busy           bool   // a background job is running
	written        func() // called once all bytes are written; may be nil
	closed         bool
}

// beginUpload starts an upload and replies to c once its file exists.
func (m *Manager) beginUpload(c Client) {
	u := &upload{m: m, client: c, activeAt: m.loop.TurnMono}
	m.upload = u
	m.log.Info().Str("client", c.Identity()).Msg("Restore: receiving an upload")
	dir := m.cfg.Dir
	var file *os.File
	u.inBackground(func() (err error) {
		if file, err = os.CreateTemp(dir, "temp-upload-*"); err != nil {
			return err
		}
		return os.Remove(file.Name())
	}, func() { u.file = file })
	u.replyWhenWritten()
}

// uploadOf returns c's upload.
func (m *Manager) uploadOf(c Client) (*upload, error) {
	u := m.upload
	if u == nil || u.client != c {
		return nil, errNoUpload
	}
	u.activeAt = m.loop.TurnMono
	return u, nil
}

// DiscardUpload deletes c's upload, if it has one.
func (m *Manager) DiscardUpload(c Client, reason string) {
	if u := m.upload; u != nil && u.client == c {
		m.upload = nil
		u.close()
		m.log.Info().Str("client", c.Identity()).Str("reason", reason).Msg("Restore: upload discarded")
	}
}

func (u *upload) append(p []byte) {
	u.head = append(u.head, p[:min(len(p), rdb.MagicLen-len(u.head))]...)
	u.size += int64(len(p))
	u.pending = append(u.pending, p...)
	u.advance()
}

// advance starts the next write, or reports that there is none.
func (u *upload) advance() {
	switch {
	case u.busy:
	case u.closed:
		u.close()
	case len(u.pending) > 0 && u.err == nil:
		u.writePending()
	case u.written != nil:
		written := u.written
		u.written = nil
		u.client.PauseRead(false)
		written()
	}
}

func (u *upload) writePending() {
	batch, file, checksum := u.pending, u.file, u.checksum
	u.pending, u.spare = u.spare, nil
	u.inBackground(func() error {
		checksum = crc32.Update(checksum, crc32.MakeTable(crc32.Castagnoli), batch)
		_, err := file.Write(batch)
		return err
	}, func() { u.checksum, u.spare = checksum, batch[:0] })
}

// inBackground runs job on a goroutine, and then done on the event loop. If job fails, the upload is
// discarded once its client has been told.
func (u *upload) inBackground(job func() error, done func()) {
	u.busy = true
	u.m.loop.Go(func() {
		err := job()
		u.m.loop.Post(func() {
			u.busy = false
			done()
			if err != nil {
				u.err = resp.Errorf("ERR Cannot store the upload: %s", err)
			}
			u.advance()
		})
	})
}

// whenWritten stops reading from the client until all its bytes are in the file or a write has failed,
// and then calls do. It does not call do if the upload is discarded first.
func (u *upload) whenWritten(do func()) {
	u.client.PauseRead(true)
	u.written = func() {
		if do(); u.err != nil {
			u.m.DiscardUpload(u.client, u.err.Error())
		}
	}
	if !u.busy {
		u.inBackground(func() error { return nil }, func() {}) // do must not run inside the current command
	}
}

// replyWhenWritten blocks the client in its current command until its bytes are in the file.
func (u *upload) replyWhenWritten() {
	reply := u.client.Later(nil)
	u.whenWritten(func() {
		reply(func() error {
			if u.err == nil {
				u.client.Out().Status("OK")
			}
			return u.err
		})
	})
}

// verify returns an error unless the file is an RDB file with the given size and checksum.
func (u *upload) verify(size int64, checksum uint32) error {
	switch {
	case u.err != nil:
		return u.err
	case size != u.size:
		return resp.Errorf("ERR The upload has %d bytes, not %d", u.size, size)
	case checksum != u.checksum:
		return resp.Errorf("ERR The upload has the checksum %d, not %d", u.checksum, checksum)
	case !rdb.HasMagic(u.head):
		return resp.Errorf("ERR The upload does not start with an RDB file")
	}
	return nil
}

// close frees the file as soon as no job uses it.
func (u *upload) close() {
	u.closed, u.pending, u.written = true, nil, nil
	if file := u.file; file != nil && !u.busy {
		u.file = nil
		u.m.loop.Go(func() { file.Close() }) // freeing a large file is slow
	}
}

// source returns the upload as an AOF with an RDB preamble. Its only part is not marked as the last one,
// so that truncation is an error.
func (u *upload) source() loader.Source {
	const name = "upload"
	part := loader.Part{Disk: uploadFS{file: u.file, size: u.size}, Path: name, Name: name}
	return loader.Source{Path: name, AppendOnly: []loader.Part{part}, KeepExpired: true}
}

// uploadFS lets package loader open a file that has no name.
type uploadFS struct {
	aof.FS // nil: the loader calls only OpenFile
	file   *os.File
	size   int64
}

func (d uploadFS) OpenFile(string, int) (aof.File, error) {
	return uploadReader{io.NewSectionReader(d.file, 0, d.size)}, nil
}

// uploadReader is a read-only aof.File.
type uploadReader struct{ *io.SectionReader }

func (r uploadReader) Size() (int64, error)    { return r.SectionReader.Size(), nil }
func (uploadReader) Close() error              { return nil }
func (uploadReader) Write([]byte) (int, error) { return 0, errors.ErrUnsupported }
func (uploadReader) Truncate(int64) error      { return errors.ErrUnsupported }
func (uploadReader) Sync() error               { return errors.ErrUnsupported }
func (uploadReader) Lock() error               { return errors.ErrUnsupported }
