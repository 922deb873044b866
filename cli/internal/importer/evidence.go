package importer

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/migration"
)

// This file tests what a cutover would otherwise assume: that writes have stopped, and that the way back is open.

// quietPeriod is how long a source without a tight fence must be seen without writes.
const quietPeriod = 2 * time.Second

// writeWitness remembers the latest writes in the streams. It is safe for concurrent use.
type writeWitness struct {
	watching        atomic.Bool
	write, deletion atomic.Pointer[string]
}

func (w *writeWitness) inspect(args [][]byte) {
	if !w.watching.Load() {
		return
	}
	text, into := strings.ToUpper(string(args[0])), &w.write
	switch text {
	case "PING", "PUBLISH", "SPUBLISH", "REPLCONF", "SELECT", "MULTI", "EXEC", "SCRIPT":
		return
	case "DEL", "UNLINK", "HDEL":
		into = &w.deletion
	}
	if len(args) > 1 {
		if string(args[1]) == migration.ServiceKey {
			return
		}
		text += fmt.Sprintf(" %.100q", args[1])
	}
	into.Store(&text)
}

// ownDeletions changes if the source expires or evicts anything.
func (all shards) ownDeletions() (counts string, err error) {
	for _, sh := range all {
		f, err := sh.info()
		if err != nil {
			return "", err
		}
		counts += fmt.Sprintln(f["expired_keys"], f["evicted_keys"], f["expired_subkeys"], f["expired_fields"])
	}
	return counts, nil
}

// confirmStopped returns the evidence against --writes-stopped, or "". It runs behind the fence, if there is one.
func (f *follower) confirmStopped(ctx context.Context, s *State) (string, error) {
	scans := s.NoStream != ""
	if scans && s.SkipVerify || !scans && s.Fence != nil && !(s.WritesStopped && f.shards[0].fields.scriptsEvadeFence()) {
		return "", nil
	}
	f.pause.suspended.Store(true) // the operator has stopped the writers, so none is waiting
	defer f.pause.suspended.Store(false)
	if scans {
		if err := f.verify(ctx, s); err != nil {
			return "", err
		}
		return s.Verified.Failure(), nil
	}
	before, err := f.shards.ownDeletions()
	if err = cmp.Or(err, f.catchUp(ctx, true)); err != nil {
		return "", err
	}
	f.witness.watching.Store(true)
	sleep(ctx, quietPeriod)
	err = f.catchUp(ctx, true)
	write, deletion := f.witness.write.Load(), f.witness.deletion.Load()
	after, infoErr := f.shards.ownDeletions()
	if before == after {
		write = cmp.Or(write, deletion)
	}
	if write != nil {
		return "despite --writes-stopped, a client is still writing to the source: " + *write, nil
	}
	return "", cmp.Or(err, infoErr)
}

// testWayBack returns why the source's master cannot connect to the relay, or "". MIGRATE is the only command that makes
// a master connect without changing its role. It needs a key, and blocks the source for up to its timeout.
func (d *Driver) testWayBack(ctx context.Context, s *State, c *conn) (string, error) {
	l, host, port, err := d.listen(c)
	if err != nil {
		return err.Error(), nil
	}
	defer l.Close()
	connected := make(chan struct{})
	go func() {
		if nc, err := l.Accept(); err == nil {
			close(connected)
			l.Close()
			nc.Close()
		}
	}()
	key := namePrefix + s.ID
	err = c.all([]any{"SET", key, "", "PX", dialTimeout.Milliseconds()}, []any{"MIGRATE", host, port, key, 0, 1000, "COPY"})
	_, _ = c.do("DEL", key) // otherwise it expires
	if err != nil && !isReply(err) {
		return "", err
	} else if !hasPrefix(err, "IOERR") {
		d.warn("the connection from the source to this process, which a rollback needs, was not tested: %v", err)
		return "", nil
	}
	select {
	case <-connected:
		return "", nil
	case <-time.After(beatInterval):
		return fmt.Sprintf("the source cannot connect to this process at %s; choose another address with --listen", net.JoinHostPort(host, port)), ctx.Err()
	}
}
