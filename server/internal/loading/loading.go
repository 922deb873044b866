// Package loading runs dataset loads on the event loop, one at a time.
//
// Package loader uses two goroutines: one decodes files, the other builds large collections. The event loop
// inserts keys for one time slice per iteration and serves clients in between. Most commands get -LOADING,
// unless the old dataset remains readable during the load. Clients are blocked for the first 100 ms, so a
// short load causes no such errors. Unless clients are served during the load, memory is allocated in huge
// pages, because page faults on small pages take a quarter of the CPU time.
package loading

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loader"
	"github.com/vedette-ha/vedette/server/loop"
)

// Host is what a [Runner] needs from the server.
type Host interface {
	// Settings returns the settings for a load that begins now.
	Settings() loader.Settings
	// Replace swaps in a completely loaded staged keyspace.
	Replace(with *keyspace.Space)
	// KeysLoaded is called when a load inserts no more keys, whether it is complete or not.
	KeysLoaded()
	// Ended is called after KeysLoaded, once the function libraries and indexes are defined too.
	Ended(succeeded bool)
	// ForLog hides user data in an error, if the configuration says so.
	ForLog(err error) error
}

// Options specifies what to load and how.
type Options struct {
	loader.Source
	Player loader.Player
	Staged bool         // load into a separate keyspace, then swap it in
	Serve  bool         // with Staged: keep serving the old dataset during the load
	Check  func() error // called after each time slice to abort the load; may be nil
}

// Result is the result of a load.
type Result struct {
	loader.Result
	Took time.Duration
}

// Runner runs a server's loads. It is owned by the event loop.
type Runner struct {
	host  Host
	log   *zerolog.Logger
	loop  *loop.Loop
	space *keyspace.Space

	current       *load // nil between loads
	keys, expired int   // counts from the last load
}

// load is the state of a load in progress.
type load struct {
	*loader.Load
	o        Options
	into     *keyspace.Space
	began    time.Duration
	started  int64 // Unix seconds
	stop     context.CancelFunc
	done     func(Result, error)
	loggedAt time.Duration // time of the last progress log line, as server uptime
}

const (
	// loadSlice is the time spent loading per event-loop iteration. It can be longer than other time
	// slices because clients only get -LOADING anyway.
	loadSlice = time.Millisecond
	// loadBlockTimeout is how long a load blocks clients before they start getting -LOADING.
	loadBlockTimeout = 100 * time.Millisecond
)

// New returns a Runner that loads into space.
func New(host Host, log *zerolog.Logger, l *loop.Loop, space *keyspace.Space) *Runner {
	return &Runner{host: host, log: log, loop: l, space: space}
}

// Active reports whether a load is in progress.
func (r *Runner) Active() bool { return r.current != nil }

// InPlace reports whether a load is writing to the live keyspace.
func (r *Runner) InPlace() bool { return r.current != nil && !r.current.o.Staged }

// Serving reports whether a load is in progress during which the old dataset is served.
func (r *Runner) Serving() bool { return r.current != nil && r.current.o.Serve }

// Busy reports whether decoded data is ready to insert, in which case the event loop must not sleep.
func (r *Runner) Busy() bool { return r.current != nil && r.current.Ready() }

// LastCounts returns the numbers of keys that the last load inserted and found expired.
func (r *Runner) LastCounts() (keys, expired int) { return r.keys, r.expired }

// Start starts loading a dataset and calls done on the event loop with the result. Unless o.Staged is
// set, it loads into the live keyspace, which must be empty unless merging, and an error leaves partial
// data behind.
//
// Start blocks for up to loadBlockTimeout so that short loads cause no -LOADING errors. done may
// therefore be called before Start returns.
func (r *Runner) Start(o Options, done func(Result, error)) {
	if l := r.begin(o, r.loop.Poller.Wake, done); !o.Serve {
		r.end(l.Wait(loadBlockTimeout, r.loop.Within(loadBlockTimeout)))
	}
}

// Run loads synchronously, blocking the event loop.
func (r *Runner) Run(o Options) (failed error) {
	l := r.begin(o, func() {}, func(_ Result, err error) { failed = err })
	r.end(l.All())
	return failed
}

// begin starts decoding the files. wake is called when data is ready to insert.
func (r *Runner) begin(o Options, wake func(), done func(Result, error)) *load {
	if r.current != nil {
		panic("loading: a load is already in progress")
	}
	ctx, stop := context.WithCancel(r.loop.Context())
	l := &load{o: o, into: r.space, began: r.loop.Mono(), started: r.loop.TurnWall / 1000, stop: stop, done: done}
	if o.Staged {
		l.into = r.space.Beside()
	}
	// Allocate in huge pages unless clients are served during the load; see loader.Settings.Served.
	l.into.Fill(!o.Serve)
	settings := r.host.Settings()
	settings.Served = o.Serve
	l.Load = loader.New(o.Source, settings, l.into, o.Player, wake)
	r.loop.Go(func() { l.Decode(ctx) })
	r.current = l
	return l
}

// Step inserts decoded data for one time slice, if a load is in progress.
func (r *Runner) Step() {
	l := r.current
	if l == nil {
		return
	}
	err := l.Step(r.loop.Within(loadSlice))
	if err == nil && l.o.Check != nil {
		err = l.o.Check()
	}
	r.end(err)
}

// end finishes the load and calls its callback. err is io.EOF on success. If err is nil, the load is
// still running and end does nothing.
func (r *Runner) end(err error) {
	if err == nil {
		return
	}
	l := r.current
	l.stop()
	r.current = nil
	l.into.Fill(false)
	if whole := errors.Is(err, io.EOF); l.o.Staged && whole {
		r.host.Replace(l.into)
	} else if l.o.Staged {
		l.into.Close()
	}
	r.host.KeysLoaded()
	result, err := l.End(err)
	r.host.Ended(err == nil)
	out := Result{Result: result, Took: r.loop.Mono() - l.began}
	r.keys, r.expired = out.Keys, out.Expired
	if err == nil {
		r.logLoaded(out)
	}
	l.done(out, r.host.ForLog(err))
}

// logLoaded logs the same lines as Redis after an RDB load.
func (r *Runner) logLoaded(l Result) {
	if l.Version != "" {
		r.log.Info().Msgf("Loading RDB produced by version %s", l.Version)
	}
	if l.Created > 0 {
		r.log.Info().Msgf("RDB age %d seconds", max(r.loop.TurnWall/1000-l.Created, 0))
	}
	if l.UsedMemory > 0 {
		r.log.Info().Msgf("RDB memory usage when created %.2f Mb", float64(l.UsedMemory)/(1<<20))
	}
	if l.Edited != "" {
		r.log.Warn().Msgf("The AOF was edited or truncated: %s. Its commands were loaded, but not the replication offset that they had", l.Edited)
	}
	for _, what := range slices.Sorted(maps.Keys(l.Dropped)) {
		r.log.Warn().Int("count", l.Dropped[what]).Msg("Dropped while loading: " + what)
	}
	r.log.Info().Msgf("Done loading RDB, keys loaded: %d, keys expired: %d.", l.Keys, l.Expired)
}

// loadLogInterval is the interval between progress log lines.
const loadLogInterval = 5 * time.Second

// LogProgress logs the progress of a long load.
func (r *Runner) LogProgress() {
	l, now := r.current, r.loop.Mono()
	if l == nil || now-max(l.loggedAt, l.began) < loadLogInterval {
		return
	}
	l.loggedAt = now
	p := l.Progress()
	if p.Total == 0 || p.Bytes == 0 {
		return
	}
	left := time.Duration(float64(now-l.began) * float64(p.Total-p.Bytes) / float64(p.Bytes))
	r.log.Info().Msgf("Loading: %d%% of %d MB, about %d seconds left", p.Bytes*100/p.Total, p.Total>>20, int(left.Seconds()))
}

// AppendInfo appends the progress fields of INFO persistence, if a load is in progress.
func (r *Runner) AppendInfo(b []byte) []byte {
	l := r.current
	if l == nil {
		return b
	}
	p := l.Progress()
	part, eta := 0.0, int64(1)
	if p.Total > 0 {
		part = float64(p.Bytes) * 100 / float64(p.Total)
	}
	if elapsed := (r.loop.Mono() - l.began).Seconds(); elapsed >= 1 && p.Bytes > 0 {
		eta = int64(elapsed * float64(p.Total-p.Bytes) / float64(p.Bytes))
	}
	return info.Append(b,
		"loading_start_time", l.started,
		"loading_total_bytes", p.Total,
		"loading_rdb_used_mem", p.UsedMemory,
		"loading_loaded_bytes", p.Bytes,
		"loading_loaded_perc", fmt.Sprintf("%.2f", part),
		"loading_eta_seconds", eta,
	)
}
