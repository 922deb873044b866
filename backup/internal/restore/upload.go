package restore

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/backup/internal/archive"
	"github.com/vedette-ha/vedette/backup/internal/source"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/admin/waits"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
)

const (
	// chunkSize fits the lowest client-query-buffer-limit.
	chunkSize = 256 << 10
	// maxUnanswered is how many chunks may be in flight.
	maxUnanswered = 16
	// replyTimeout is how long a server may be unresponsive during a restore.
	replyTimeout = time.Minute
	// obstacleWait covers a server's startup gate, and its noticing that an earlier restore was killed.
	obstacleWait = 2 * time.Second
	pollPeriod   = 50 * time.Millisecond
)

// upload sends a dataset to a master with the DATASET command. The master changes nothing before commit.
// The caller must call close.
type upload struct {
	*bufio.Writer // of chunks

	source     *source.Source
	addr       string
	conn       *client.Conn
	size       int64
	crc        uint32
	unanswered int
	// replicaWait limits how long a master in no-loss mode may hold the reply to commit for its replicas.
	replicaWait time.Duration
	replicas    []string // their progress restarts that limit
}

// writerFunc adapts a function to io.Writer.
type writerFunc func(p []byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }

// beginUpload starts an upload whose writes fail once ctx is done.
func beginUpload(ctx context.Context, src *source.Source, addr string) (*upload, error) {
	conn, err := src.Dial(ctx, addr)
	if err != nil {
		return nil, err
	}
	u := &upload{source: src, addr: addr, conn: conn, replicaWait: replyTimeout}
	u.Writer = bufio.NewWriterSize(writerFunc(func(p []byte) (n int, err error) {
		for n < len(p) && err == nil {
			chunk := p[n:min(len(p), n+chunkSize)]
			u.size, u.crc = u.size+int64(len(chunk)), crc32.Update(u.crc, crc32.MakeTable(crc32.Castagnoli), chunk)
			n, err = n+len(chunk), u.send(ctx, maxUnanswered, "DATASET", "APPEND", chunk)
		}
		return n, err
	}), chunkSize)
	err = u.send(ctx, 0, "DATASET", "BEGIN")
	for began := time.Now(); isObstacle(err) && time.Since(began) < obstacleWait && source.Sleep(ctx, pollPeriod); {
		err = u.send(ctx, 0, "DATASET", "BEGIN")
	}
	if err != nil {
		u.close()
		if admin.IsUnknownCommand(err) {
			return nil, fmt.Errorf("%s cannot replace its dataset while it runs: it is Redis, Valkey or an older Vedette. "+
				"Use --to-dir for a new server, or --match '*' to write the keys one by one", addr)
		}
		return nil, err
	}
	return u, nil
}

// isObstacle reports whether err is a refusal that may pass by itself.
func isObstacle(err error) bool {
	var refusal *resp.Error
	return errors.As(err, &refusal) && (strings.HasPrefix(refusal.Error(), "ERR Cannot restore") || strings.HasPrefix(refusal.Error(), "ERR An upload"))
}

// rejectsData reports whether err says that a server has received an upload, and cannot load it.
func rejectsData(err error) bool {
	var refusal *resp.Error
	return errors.As(err, &refusal) && strings.HasPrefix(refusal.Error(), "ERR The restore failed")
}

func (u *upload) close() { u.conn.Close() }

// send sends a command, if there is one, and reads replies until at most inFlight are outstanding.
func (u *upload) send(ctx context.Context, inFlight int, args ...any) (err error) {
	ctx, cancel := context.WithTimeout(ctx, replyTimeout)
	defer cancel()
	if len(args) > 0 {
		if err = u.conn.Send(args...); err == nil {
			err = u.conn.Flush(ctx)
		}
		u.unanswered++
	}
	for ; err == nil && u.unanswered > inFlight; u.unanswered-- {
		_, err = u.conn.Receive(ctx)
	}
	return source.ServerError(u.addr, err)
}

// copy uploads a dataset verbatim.
func (u *upload) copy(ctx context.Context, d *archive.Dataset, meter archive.Meter) error {
	err := d.ReadRDB(func(r io.Reader) error {
		_, err := u.ReadFrom(meter(r))
		return err
	})
	if err != nil {
		return err
	}
	return d.WriteCommands(ctx, u)
}

// finish returns once the server has received everything.
func (u *upload) finish(ctx context.Context) error {
	if err := u.Flush(); err != nil {
		return err
	}
	return u.send(ctx, 0)
}

// Loaded describes a master that has loaded the restored data.
type Loaded struct {
	Master string `json:"master"`
	Keys   int64  `json:"keys"`
	// RescueFile is the path, on the master's host, of its former data. It is empty if there was none.
	RescueFile string `json:"rescue_file"`
	ReplID     string `json:"replid"`
	Offset     int64  `json:"offset"`
}

// errUnknownOutcome means that a master was asked to restore, and has not reported the result.
var errUnknownOutcome = errors.New("it has the old or the restored data. Check with vedette status, or run the restore again")

var errUnconfirmed = errors.New("it has finished, but too few replicas have confirmed that within --wait, so a failover could still undo the restore. See vedette status")

// commit makes the master load the finished upload. slots are the master's own in a cluster.
func (u *upload) commit(ctx context.Context, slots string, progress archive.Progress) (Loaded, error) {
	args := []any{"DATASET", "COMMIT", u.size, int64(u.crc)}
	if u.source.Cluster {
		args = append(args, "SLOTS", slots)
	}
	ctx, stop := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		stop(u.watch(ctx, progress))
	}()
	v, err := u.conn.Do(ctx, args...)
	stop(nil)
	<-watched
	switch {
	case errors.Is(err, errUnconfirmed):
		return Loaded{}, fmt.Errorf("%s: %w", u.addr, errUnconfirmed)
	case err != nil && v.Err() == nil:
		return Loaded{}, fmt.Errorf("%w; %w", source.ServerError(u.addr, err), errUnknownOutcome)
	case err != nil:
		return Loaded{}, source.ServerError(u.addr, err)
	}
	l := Loaded{Master: u.addr, RescueFile: source.Field(v, "rescue-file"), ReplID: source.Field(v, "replid")}
	keys, _ := v.Lookup("keys")
	offset, _ := v.Lookup("offset")
	l.Keys, _ = keys.Int64()
	l.Offset, _ = offset.Int64()
	return l, nil
}

// watch reports the master's progress until ctx is done, or the reply is overdue.
func (u *upload) watch(ctx context.Context, progress archive.Progress) error {
	steps := map[string]string{"rescuing": "Saving the rescue file", "loading": "Loading", "saving": "Saving the restored data"}
	sample := u.source.Deployment().Sampler(context.WithoutCancel(ctx), u.replicas...)
	deadline := waits.NewDeadline(u.replicaWait, sample)
	for responded := time.Now(); time.Since(responded) < replyTimeout; {
		if !source.Sleep(ctx, 10*pollPeriod) {
			return nil
		}
		// Canceling a query would close the connection that later queries share.
		state, err := u.source.Observe(context.WithoutCancel(ctx), u.addr)
		if err != nil {
			continue
		}
		responded = time.Now()
		switch step := steps[state.Fields["vedette_restore_state"]]; {
		case step != "":
			deadline = waits.NewDeadline(u.replicaWait, sample)
			progress.Report(step, info.Int(state.Fields["loading_loaded_bytes"], 0), info.Int(state.Fields["loading_total_bytes"], 0))
		case state.Fields["vedette_restore_state"] != "" || !state.NoLoss.On:
		case deadline.Expired():
			return errUnconfirmed
		default:
			progress.Report("Waiting for the in-sync replicas", 0, 0)
		}
	}
	return context.DeadlineExceeded
}
