package server

import (
	"context"
	"errors"
	"io"
	"maps"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/loader"
)

// loading is the state of a dataset load.
//
// Package loader decodes the files on other goroutines. The event loop inserts keys for one time slice
// per iteration and serves clients in between. Most commands get -LOADING, unless the old dataset
// remains readable during the load.
type loading struct {
	*loader.Load
	o        loadOptions
	into     *keyspace.Space
	player   *player
	began    time.Duration
	started  int64 // Unix seconds
	stop     context.CancelFunc
	done     func(loaded, error)
	loggedAt time.Duration // time of the last progress log line, as server uptime
}

// loadOptions specifies what to load and how.
type loadOptions struct {
	loader.Source
	staged bool // load into a separate keyspace, then swap it in
	serve  bool // with staged: keep serving the old dataset during the load

	player *restorePlayer // replaces the default player; may be nil
	check  func() error   // called after each time slice to abort the load; may be nil
}

// loaded is the result of a load.
type loaded struct {
	loader.Result
	commands int // number of AOF commands replayed
	took     time.Duration
}

const (
	// loadSlice is the time spent loading per event-loop iteration. It can be longer than other time
	// slices because clients only get -LOADING anyway.
	loadSlice = time.Millisecond
	// loadBlockTimeout is how long a load blocks clients before they start getting -LOADING.
	loadBlockTimeout = 100 * time.Millisecond
)

// busy reports whether decoded data is ready to insert, in which case the event loop must not sleep.
func (l *loading) busy() bool { return l != nil && l.Ready() }

// refuses reports whether a command that lacks the given flags is rejected during this load.
func (l *loading) refuses(lacks command.Flags) bool {
	if l.o.serve {
		return lacks&command.NoAsyncLoading == 0
	}
	return lacks&command.Loading != 0
}

// load starts loading a dataset and calls done on the event loop with the result. Unless o.staged is
// set, it loads into the live keyspace, which must be empty unless merging, and an error leaves partial
// data behind.
//
// load blocks for up to loadBlockTimeout so that short loads cause no -LOADING errors. done may
// therefore be called before load returns.
func (s *Server) load(o loadOptions, done func(loaded, error)) {
	if l := s.beginLoading(o, s.loop.Poller.Wake, done); !o.serve {
		s.endLoading(l.Wait(loadBlockTimeout, s.loop.Within(loadBlockTimeout)))
	}
}

// beginLoading starts decoding the files. wake is called when data is ready to insert.
func (s *Server) beginLoading(o loadOptions, wake func(), done func(loaded, error)) *loading {
	if s.loading != nil {
		panic("server: a load is already in progress")
	}
	ctx, stop := context.WithCancel(s.loop.Context())
	l := &loading{o: o, into: s.space, began: s.loop.Mono(), started: s.loop.TurnWall / 1000, stop: stop, done: done}
	var play loader.Player
	if o.player != nil {
		l.player, play = o.player.player, o.player
	} else {
		l.player = s.newPlayer(o)
		play = l.player
	}
	if o.staged {
		l.into = s.space.Beside()
	}
	// Allocate in huge pages unless clients are served during the load; see loader.Settings.Served.
	l.into.Fill(!o.serve)
	l.Load = loader.New(o.Source, loader.Settings{
		Limits:       s.valueLimits(),
		Policy:       s.cfg.MaxMemoryPolicy,
		Now:          s.loop.TurnWall,
		SkipChecksum: !s.cfg.RDBChecksum || s.debug.skipChecksums,
		Truncated:    s.cfg.AOFLoadTruncated,
		KeyDelay:     keyDelay(s.cfg.KeyLoadDelay),
		Served:       o.serve,
	}, l.into, play, wake)
	s.loop.Go(func() { l.Decode(ctx) })
	s.loading = l
	return l
}

// stepLoading inserts decoded data for one time slice.
func (s *Server) stepLoading() {
	l := s.loading
	if l == nil {
		return
	}
	err := l.Step(s.loop.Within(loadSlice))
	if err == nil && l.o.check != nil {
		err = l.o.check()
	}
	s.endLoading(err)
}

// loadNow loads synchronously, blocking the event loop.
func (s *Server) loadNow(o loadOptions) (out loaded, failed error) {
	l := s.beginLoading(o, func() {}, func(l loaded, err error) { out, failed = l, err })
	s.endLoading(l.All())
	return out, failed
}

// endLoading finishes the load and calls its callback. err is io.EOF on success. If err is nil, the
// load is still running and endLoading does nothing.
func (s *Server) endLoading(err error) {
	if err == nil {
		return
	}
	l := s.loading
	l.stop()
	s.loading = nil
	l.into.Fill(false)
	if whole := errors.Is(err, io.EOF); l.o.staged && whole {
		s.replaceData(l.into)
	} else if l.o.staged {
		l.into.Close()
	}
	for i := range s.space.Databases() {
		s.keyWaits.SignalAll(i)
	}
	result, err := l.End(err)
	s.indexes.Rescan()
	out := loaded{Result: result, commands: l.player.ran, took: s.loop.Mono() - l.began}
	s.save.loadedKeys, s.save.loadExpired = out.Keys, out.Expired
	if err == nil {
		s.missing.Accepted()
		s.logLoaded(out)
	}
	l.done(out, s.forLog(err))
}

// replaceData swaps in a staged keyspace.
func (s *Server) replaceData(with *keyspace.Space) {
	for i := range s.space.Databases() {
		s.touchAll(i, with.DB(i))
	}
	s.space.ReplaceAll(with)
	s.invalidateAll()
}

// logLoaded logs the same lines as Redis after an RDB load.
func (s *Server) logLoaded(l loaded) {
	if l.Version != "" {
		s.log.Info().Msgf("Loading RDB produced by version %s", l.Version)
	}
	if l.Created > 0 {
		s.log.Info().Msgf("RDB age %d seconds", max(s.loop.TurnWall/1000-l.Created, 0))
	}
	if l.UsedMemory > 0 {
		s.log.Info().Msgf("RDB memory usage when created %.2f Mb", float64(l.UsedMemory)/(1<<20))
	}
	for _, what := range slices.Sorted(maps.Keys(l.Dropped)) {
		s.log.Warn().Int("count", l.Dropped[what]).Msg("Dropped while loading: " + what)
	}
	s.log.Info().Msgf("Done loading RDB, keys loaded: %d, keys expired: %d.", l.Keys, l.Expired)
}

// loadLogInterval is the interval between progress log lines.
const loadLogInterval = 5 * time.Second

// logLoadProgress logs the progress of a long load.
func (s *Server) logLoadProgress() {
	l, now := s.loading, s.loop.Mono()
	if l == nil || now-max(l.loggedAt, l.began) < loadLogInterval {
		return
	}
	l.loggedAt = now
	p := l.Progress()
	if p.Total == 0 || p.Bytes == 0 {
		return
	}
	left := time.Duration(float64(now-l.began) * float64(p.Total-p.Bytes) / float64(p.Bytes))
	s.log.Info().Msgf("Loading: %d%% of %d MB, about %d seconds left", p.Bytes*100/p.Total, p.Total>>20, int(left.Seconds()))
}
