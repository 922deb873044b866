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

// loading is a data set that is being loaded.
//
// Package loader decodes the files on other goroutines; the loop inserts the keys, a slice a turn,
// and answers clients in between: -LOADING for most commands, unless the data set is
// loaded next to one that is still good enough to be read.
type loading struct {
	*loader.Load
	o       loadOptions
	into    *keyspace.Space
	player  *player
	began   time.Duration
	started int64 // Unix s
	stop    context.CancelFunc
	done    func(loaded, error)
	told    time.Duration // when the progress was last logged, since the server started
}

// loadOptions say how files become the data set, or part of it.
type loadOptions struct {
	loader.Source
	beside bool // load next to the data set, then replace it
	serve  bool // with beside: clients are served from the old one meanwhile
}

// loaded says what a load has brought.
type loaded struct {
	loader.Result
	commands int // of an append-only file
	took     time.Duration
}

const (
	// loadSlice is how long loading may keep clients waiting in a turn: they are
	// told -LOADING, so a little longer than usual does no harm.
	loadSlice = time.Millisecond
	// loadPatience is how long clients wait for a load to end before they are told of it.
	loadPatience = 100 * time.Millisecond
)

// busy reports whether there is work for the loop, which then does not sleep.
func (l *loading) busy() bool { return l != nil && l.Ready() }

// refuses reports whether a command that lacks these flags may not run meanwhile.
func (l *loading) refuses(lacks command.Flags) bool {
	if l.o.serve {
		return lacks&command.NoAsyncLoading == 0
	}
	return lacks&command.Loading != 0
}

// load begins to load a snapshot; done is called on the loop when the data set is
// there, or with the reason why not. Unless the new data are loaded next to it, the data set is
// expected to be empty, or to be merged with; after an error it holds a part.
//
// Clients wait for the first loadPatience, so that they do not hear of a load that is over in
// milliseconds: done may be called before load returns.
func (s *Server) load(o loadOptions, done func(loaded, error)) {
	if l := s.beginLoading(o, s.loop.Poller.Wake, done); !o.serve {
		s.endLoading(l.Wait(loadPatience, s.loop.Within(loadPatience)))
	}
}

// beginLoading starts to read the files. wake is called when there is something to insert.
func (s *Server) beginLoading(o loadOptions, wake func(), done func(loaded, error)) *loading {
	if s.loading != nil {
		panic("server: two data sets are loaded at once")
	}
	ctx, stop := context.WithCancel(s.loop.Context())
	l := &loading{o: o, into: s.space, player: s.newPlayer(o), began: s.loop.Mono(), started: s.loop.TurnWall / 1000, stop: stop, done: done}
	if o.beside {
		l.into = s.space.Beside()
	}
	l.into.Fill(!o.serve) // see loader.Settings.Served
	l.Load = loader.New(o.Source, loader.Settings{
		Limits:       s.valueLimits(),
		Policy:       s.cfg.MaxMemoryPolicy,
		Now:          s.loop.TurnWall,
		SkipChecksum: !s.cfg.RDBChecksum || s.debug.skipChecksums,
		Truncated:    s.cfg.AOFLoadTruncated,
		KeyDelay:     keyDelay(s.cfg.KeyLoadDelay),
		Served:       o.serve,
	}, l.into, l.player, wake)
	s.loop.Go(func() { l.Decode(ctx) })
	s.loading = l
	return l
}

// stepLoading inserts a slice of what has been decoded.
func (s *Server) stepLoading() {
	if l := s.loading; l != nil {
		s.endLoading(l.Step(s.loop.Within(loadSlice)))
	}
}

// loadNow loads files while the server stands still.
func (s *Server) loadNow(o loadOptions) (out loaded, failed error) {
	l := s.beginLoading(o, func() {}, func(l loaded, err error) { out, failed = l, err })
	s.endLoading(l.All())
	return out, failed
}

// endLoading ends the loading and calls back. err is io.EOF if all is well, and nil while there is more
// to come.
func (s *Server) endLoading(err error) {
	if err == nil {
		return
	}
	l := s.loading
	l.stop()
	s.loading = nil
	l.into.Fill(false)
	if whole := errors.Is(err, io.EOF); l.o.beside && whole {
		s.replaceData(l.into)
	} else if l.o.beside {
		l.into.Close()
	}
	for i := range s.space.Databases() {
		s.signalAll(i)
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

// replaceData replaces the data set with what was loaded next to it.
func (s *Server) replaceData(with *keyspace.Space) {
	for i := range s.space.Databases() {
		s.touchAll(i, with.DB(i))
	}
	s.space.ReplaceAll(with)
	s.invalidateAll()
}

// logLoaded writes Redis's lines about a snapshot that was loaded.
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

// loadTold is the time between two lines of the log about the progress of a load.
const loadTold = 5 * time.Second

// tellLoading logs the progress of a long load.
func (s *Server) tellLoading() {
	l, now := s.loading, s.loop.Mono()
	if l == nil || now-max(l.told, l.began) < loadTold {
		return
	}
	l.told = now
	p := l.Progress()
	if p.Total == 0 || p.Bytes == 0 {
		return
	}
	left := time.Duration(float64(now-l.began) * float64(p.Total-p.Bytes) / float64(p.Bytes))
	s.log.Info().Msgf("Loading: %d%% of %d MB, about %d seconds left", p.Bytes*100/p.Total, p.Total>>20, int(left.Seconds()))
}
