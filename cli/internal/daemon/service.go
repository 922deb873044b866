package daemon

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/cli/internal/logging"
	"github.com/vedette-ha/vedette/cli/internal/startcheck"
	"github.com/vedette-ha/vedette/cli/internal/systemd"
	"github.com/vedette-ha/vedette/internal/exits"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/platform/fdstore"
	"github.com/vedette-ha/vedette/proxy"
)

// Service is a daemon that flags and a profile configure: a proxy, or `vedette backup run`.
type Service struct{ p process }

// BeginService takes over the exit record with the given key. The service logs to env.Out. The caller must
// call End.
func BeginService(env Env, key string) *Service {
	s := &Service{process{env: env, binary: env.binary()}}
	s.p.log, _ = logging.New(logging.Settings{}, false, env.Out) // fails only with a log file
	if env.Title != nil {
		s.p.exit = exits.Begin(exits.Dir(), key, "")
		s.p.exit.CatchCrashes()
	}
	return s
}

// Log returns the service's logger.
func (s *Service) Log() zerolog.Logger { return s.p.log.Logger }

// NewLog returns a logger with the same output, whose warnings are recorded separately.
func (s *Service) NewLog() zerolog.Logger {
	log, _ := logging.New(logging.Settings{}, false, s.p.env.Out) // fails only with a log file
	return log.Logger
}

// End records the result of the service. It must not be deferred, or a panic would count as a graceful shutdown.
func (s *Service) End(err error) {
	if err != nil {
		s.p.exit.Fail(startcheck.Reason(err))
	}
	s.p.exit.Stop()
}

// RunJob calls job, which counts as ready immediately. Meanwhile, check is part of the check of the next start.
func (s *Service) RunJob(ctx context.Context, job func() error, check func(context.Context) error) error {
	s.p.exit.SetReady()
	defer s.watch(ctx, check)()
	return job()
}

// ProxyStore returns the file descriptor store for a proxy, or nil if there is none.
func (s *Service) ProxyStore(handover bool) *fdstore.Store {
	store := fdstore.Open()
	if store == nil {
		return nil
	}
	store.CheckSuccessor = func() error {
		ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
		defer cancel()
		switch {
		case !handover:
			return errors.New("--no-handover is set")
		case s.p.binary != nil && s.p.binary.Rejects(ctx, "proxy", "--no-handover", "--help"): // the flag is as old as the feature
			return errors.New("the installed binary cannot take them over")
		}
		return nil
	}
	return store
}

// RunProxy runs a proxy until ctx is done. Meanwhile, check is part of the check of the next start.
func (s *Service) RunProxy(ctx context.Context, o proxy.Options, check func(context.Context) error) error {
	defer s.watch(ctx, check)()
	p := &s.p
	if sets := o.Sets; sets == nil {
		o.MaxClients = limitProxyClients(&o, frontend.MaxClientsForFileLimit())
	} else {
		var known []*proxy.Options
		o.Sets = func() []*proxy.Options {
			current := sets()
			for _, set := range current {
				if !slices.Contains(known, set) {
					set.MaxClients = limitProxyClients(set, frontend.MaxClientsForFileLimit())
					s.announceProxy(set)
				}
			}
			known = current
			return current
		}
	}
	if p.notifier = systemd.NewNotifier("auto"); p.notifier.Enabled() {
		o.Alive = p.notifier.Beat
	}
	o.Ready = func() {
		event := p.log.Info().Str("version", o.Version)
		if o.Sets == nil {
			event.Str("master", o.Master).Strs("bind", o.Bind).Int("port", o.Port)
			s.announceProxy(&o)
		}
		event.Msg("Ready to accept connections")
		p.setReady()
	}
	if err := p.notifier.Supervise(ctx, proxy.New(o).Run); err != nil {
		return err
	}
	p.log.Info().Msg("The proxy has shut down")
	return nil
}

// announceProxy makes the exit record known under the proxy's port, and that of its first shard.
func (s *Service) announceProxy(o *proxy.Options) {
	for _, port := range []int{o.Port, o.ShardPorts.First} {
		if port != 0 {
			s.p.exit.Announce(append([]string{"*"}, o.Bind...), port) // sentinels may know it by an address that it does not bind
		}
	}
}

// watch is watchLifecycle with a check of the binary, followed by check.
func (s *Service) watch(ctx context.Context, check func(context.Context) error) (stop func()) {
	if s.p.binary == nil {
		return func() {}
	}
	ctx, stop = context.WithCancel(ctx)
	s.p.watchLifecycle(ctx, func(ctx context.Context) error {
		if _, err := s.p.binary.Check(ctx); err != nil {
			return err
		}
		if err := check(ctx); err != nil && !startcheck.Inconclusive(err) {
			return errors.New(startcheck.Reason(err))
		}
		return nil
	})
	return stop
}

// proxyReservedFiles is the number of file descriptors left for sentinels, health checks and HTTP.
const proxyReservedFiles = 96

// limitProxyClients returns o.MaxClients, or less if that needs more than the given file descriptors.
func limitProxyClients(o *proxy.Options, files int) int {
	const perThread = 12 // a poller and its tunnels
	files -= 2 * max(o.Threads-1, 0) * perThread
	perClient := 2
	if o.ReadPort != 0 {
		perClient *= 2 // the limit applies to each port
	}
	n := min(o.MaxClients, max((files-proxyReservedFiles)/perClient, 1))
	if n < o.MaxClients {
		o.Log.Warn().Int("requested", o.MaxClients).Int("maxclients", n).Msg("Reduced maxclients to fit the limit of open files; raise it with ulimit -n")
	}
	return n
}
