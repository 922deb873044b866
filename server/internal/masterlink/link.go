// Package masterlink is a replica's side of replication. It runs the connection attempts and full syncs that
// replication.Node asks for (link.go), and tracks the master's stream as the server executes it (stream.go).
// It also listens to the master's heartbeats (heartbeats.go). The established connection is an ordinary session of the server.
package masterlink

import (
	"context"
	"errors"
	"io/fs"
	"net"
	"os"
	"strconv"
	"sync/atomic"
	"syscall"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/rope"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/appendonly"
	"github.com/vedette-ha/vedette/server/config"
	"github.com/vedette-ha/vedette/server/internal/bulkio"
	"github.com/vedette-ha/vedette/server/loop"
)

// Host is what a [Link] needs from the server.
type Host interface {
	// Stopping reports whether the server is shutting down.
	Stopping() bool
	// Dial connects to the master, and UsesTLS reports whether it does so with TLS. They are called on
	// other goroutines.
	Dial(ctx context.Context, network, addr string) (net.Conn, error)
	UsesTLS() bool
	// ApplyActions executes the pending actions of replication.Node.
	ApplyActions()
	// PostponeRewrite stops an AOF rewrite, because the dataset is about to be replaced.
	PostponeRewrite()
	// SetDamageAside moves the files that the server could not load at its start, if any.
	SetDamageAside() error
	// Load replaces the dataset with the master's snapshot at path, and calls done.
	Load(path string, full *replication.FullSync, done func(error))
	// DropsSyncFile reports whether that snapshot is deleted afterwards, instead of becoming the RDB file.
	DropsSyncFile() bool
	// Changes returns the number of changes since the last save.
	Changes() int
	// ForLog hides user data in an error, if the configuration says so.
	ForLog(err error) error
}

// Link is the state of the link to the master, which outlives its connections. It is owned by the event
// loop.
type Link struct {
	host      Host
	cfg       *config.Config
	log       *zerolog.Logger
	loop      *loop.Loop
	repl      *replication.Node
	aof       *appendonly.File
	databases int // number of databases that SELECT accepts

	attempts      map[*replication.Attempt]context.CancelFunc
	deferred      *replication.Attempt  // not started, because the server was stopping
	changesAtSync int                   // Host.Changes at the end of the last full sync
	watch         atomic.Pointer[watch] // nil on a master

	padding []byte // see Pad

	db        int         // database selected by the master's stream
	noDB      bool        // the selected database does not exist here
	unapplied rope.Buffer // stream bytes of the master's open transaction
	changes   bool        // unapplied modifies data
	ackDue    bool        // send the master an ACK in this iteration

	// Replicated commands that failed since the last full sync, including unknown commands.
	skipped      uint64
	skippedNames map[string]bool // those that were logged
}

// New returns the link of a server with the given number of usable databases.
func New(host Host, cfg *config.Config, log *zerolog.Logger, l *loop.Loop, repl *replication.Node, aof *appendonly.File, databases int) *Link {
	return &Link{host: host, cfg: cfg, log: log, loop: l, repl: repl, aof: aof, databases: databases,
		attempts: map[*replication.Attempt]context.CancelFunc{}}
}

// Connect connects to the master on a new goroutine.
func (l *Link) Connect(a *replication.Attempt) {
	if l.deferred = nil; l.host.Stopping() {
		l.deferred = a
		return
	}
	ctx, cancel := context.WithCancel(l.loop.Context())
	l.attempts[a] = cancel
	host, port := l.repl.Master()
	l.loop.Go(func() {
		defer cancel()
		o, err := a.Run(ctx)
		inHandshake := a.State() == replication.LinkHandshake
		if !l.loop.Post(func() { l.attempted(a, o, err) }) {
			o.Discard()
		}
		// The TLS diagnosis may take a second, so it runs after the result is posted.
		if err != nil && inHandshake && !l.host.UsesTLS() {
			l.diagnoseTLSMismatch(ctx, net.JoinHostPort(host, strconv.Itoa(port)), err)
		}
	})
}

// ConnectDeferred starts the attempt that Connect put off for a shutdown, which has been canceled.
func (l *Link) ConnectDeferred() {
	if l.deferred != nil {
		l.Connect(l.deferred)
	}
}

// diagnoseTLSMismatch logs a hint if the handshake failed because the master expects TLS.
func (l *Link) diagnoseTLSMismatch(ctx context.Context, addr string, err error) {
	if mismatch, ok := errors.AsType[tlsconfig.TLSMismatchError](tlsconfig.ProbeMismatch(ctx, l.host.Dial, "tcp", addr, err)); ok {
		l.log.Warn().Msgf("Cannot connect to MASTER %s: %s. Set tls-replication yes, or replicate from its plaintext port", addr, mismatch)
		l.loop.Post(func() { l.repl.Explain(mismatch.Error()) })
	}
}

func (l *Link) attempted(a *replication.Attempt, o replication.Outcome, err error) {
	delete(l.attempts, a)
	l.repl.Attempted(a, o, err, l.loop.Now())
	l.host.ApplyActions()
}

// Cancel aborts a connection attempt, if it is still running.
func (l *Link) Cancel(a *replication.Attempt) {
	if l.deferred == a {
		l.deferred = nil
	}
	if cancel := l.attempts[a]; cancel != nil {
		cancel()
	}
}

// Load loads a received snapshot incrementally, replacing the dataset and the RDB file.
func (l *Link) Load(full *replication.FullSync) {
	rdb, drop := l.cfg.RDBPath(), l.host.DropsSyncFile()
	if err := l.host.SetDamageAside(); err != nil {
		l.loop.Go(full.Remove)
		l.loop.After(0, func() { l.loaded(full, err) })
		return
	}
	l.host.PostponeRewrite()
	keep := l.aof.Suspend()
	ctx, stop := context.WithCancel(l.loop.Context())
	alive := make(chan struct{})
	l.loop.Go(func() {
		defer close(alive)
		full.Conn.KeepAlive(ctx)
	})
	done := func(err error) {
		stop()
		l.changesAtSync = l.host.Changes()
		l.loop.Go(func() { // wait for the keepalive goroutine without blocking the event loop
			<-alive
			if drop {
				received := bulkio.Pin(full.Path)
				full.Remove()
				defer received.Free(l.loop.Context())
			}
			if !l.loop.Post(func() { l.loaded(full, err) }) {
				replication.Outcome{Full: full}.Discard()
			}
		})
	}
	l.loop.Go(func() {
		defer bulkio.Pin(rdb).Free(l.loop.Context())
		path, err := replaceRDB(rdb, full.Path, drop)
		if err == nil {
			keep(path)
		}
		l.loop.Post(func() {
			if err != nil {
				l.log.Warn().Msgf("Failed trying to rename the temp DB into %s in MASTER <-> REPLICA synchronization: %s",
					l.cfg.DBFilename, err)
				full.Remove()
				done(err)
				return
			}
			l.host.Load(path, full, done)
		})
	})
}

// replaceRDB puts a received snapshot in place of the RDB file or, with drop, only removes that file. It returns
// the snapshot's path.
func replaceRDB(rdb, received string, drop bool) (string, error) {
	if !drop {
		return rdb, os.Rename(received, rdb)
	}
	if err := syscall.Unlink(rdb); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	return received, nil
}

func (l *Link) loaded(full *replication.FullSync, err error) {
	l.repl.Loaded(full, err, l.loop.Now())
	if err == nil {
		l.ResumeAOF()
	}
	l.host.ApplyActions()
}

// ResumeAOF continues the AOF if a full sync has suspended it.
func (l *Link) ResumeAOF() { l.aof.Resume(l.host.Changes() != l.changesAtSync) }
