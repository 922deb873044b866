package daemon

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"

	"github.com/vedette-ha/vedette/cli/internal/logging"
	"github.com/vedette-ha/vedette/cli/internal/startcheck"
	"github.com/vedette-ha/vedette/cli/internal/systemd"
	"github.com/vedette-ha/vedette/internal/exits"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/platform/errno"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel"
	"github.com/vedette-ha/vedette/server"
)

// settings holds the process-level directives of a server or sentinel.
type settings struct {
	log        logging.Settings
	dir        string // working directory; "" leaves it unchanged
	daemonize  bool
	supervised string // no, auto, systemd, upstart
	pidFile    string // relative to dir; "" for none
	bind       []string
	ports      []int // for clients; 0 if closed
	unixSocket string
}

// node is a data server or a sentinel.
type node interface {
	Run(ctx context.Context) error
}

// Env describes the OS process and its program.
type Env struct {
	Args     []string // full command line, re-executed when daemonizing
	In       io.Reader
	Out, Err io.Writer
	// Title sets the process title. It is nil if the program is not vedette, as in a test; there are then
	// no exit records and no checks of the next start.
	Title             func(string)
	Version, Revision string
}

// process holds the state of the OS process that runs a node, a proxy or backups.
type process struct {
	settings
	env      Env
	inv      Invocation
	stdin    string // configuration read from standard input
	log      *logging.Log
	notifier *systemd.Notifier
	ready    atomic.Bool // it accepts clients
	exit     *exits.Record
	binary   *startcheck.Binary // nil in tests
	origin   *origin            // nil if the process cannot restart itself

	restarted bool // see restart

	serverCheck   frontend.StartCheck[*server.Config]
	sentinelCheck frontend.StartCheck[*sentinel.Config]
}

// Run runs the server or sentinel that inv describes and returns the exit status.
func Run(ctx context.Context, inv Invocation, env Env) int {
	p := &process{inv: inv, env: env}
	if inv.Stdin {
		text, err := io.ReadAll(io.LimitReader(env.In, conf.MaxFileBytes+1))
		if err != nil {
			return p.fail(fmt.Errorf("read standard input: %w", err))
		}
		p.stdin = string(text)
	}
	return p.run(ctx)
}

// run loads the configuration, applies the process settings (daemonizing, directory, logging, PID file),
// and runs the node. It returns the exit status.
func (p *process) run(ctx context.Context) int {
	pl, err := loadPlan(p.inv, strings.NewReader(p.stdin))
	if err != nil {
		return p.fail(err)
	}
	s := pl.settings()
	p.settings = s
	p.notifier = systemd.NewNotifier(s.supervised)
	daemon := daemonFromEnv()
	p.restarted = restartedFromEnv()
	if s.daemonize && !p.notifier.Enabled() && daemon == nil && !p.restarted {
		return p.detach(ctx)
	}
	p.beginExitRecord()
	p.origin = p.findOrigin()
	var check func(context.Context) error
	if p.binary = p.env.binary(); p.binary != nil {
		check = p.startChecker(p.binary)
	}
	for _, port := range s.ports {
		if port != 0 {
			p.exit.Announce(s.bind, port)
		}
	}
	if err := p.enterDir(); err != nil {
		return p.fail(err)
	}
	log, err := logging.New(p.settings.log, p.inv.AsRedis, p.env.Out)
	if err != nil {
		return p.fail(err)
	}
	p.log = log
	watching, stopWatching := context.WithCancel(ctx)
	defer stopWatching()
	p.watchLifecycle(watching, check)
	p.logStartup()
	if advice := workDirOwnerWarning(); advice != "" {
		log.Warn().Msg(advice)
	}
	pid := pidFile{path: p.pidFile}
	defer pid.remove()
	n, err := pl.start(ctx, p, func() {
		// Write the PID file only after binding. Until then, it may belong to a process that holds the
		// port.
		if err := pid.write(); err != nil {
			log.Warn().Msgf("Failed to write PID file: %s", errno.Error(err))
		}
		daemon.ready(p.settings.log.File)
		p.setReady()
	})
	if err != nil {
		return p.abort(err, daemon)
	}
	if err := p.notifier.Supervise(p.serverCheck.Attach(p.sentinelCheck.Attach(ctx)), n.Run); err != nil {
		return p.abort(err, daemon)
	}
	p.exit.Stop()
	return 0
}

func (p *process) setReady() {
	p.ready.Store(true)
	p.exit.SetReady()
	p.notifier.Ready()
}

func (e Env) binary() *startcheck.Binary {
	if e.Title == nil {
		return nil
	}
	return startcheck.FindBinary(e.Args[0])
}

// enterDir changes to dir and makes the log file path absolute.
func (p *process) enterDir() error {
	if p.dir != "" {
		if err := os.Chdir(p.dir); err != nil {
			return fmt.Errorf("Can't chdir to '%s': %s", p.dir, errno.Error(err))
		}
	}
	if p.settings.log.File == "" {
		return nil
	}
	abs, err := filepath.Abs(p.settings.log.File)
	p.settings.log.File = abs
	return err
}

// logStartup logs Redis's startup messages, if the Redis log format is in use.
func (p *process) logStartup() {
	if !p.inv.AsRedis {
		return
	}
	p.log.Info().Msg("oO0OoO0OoO0Oo Redis is starting oO0OoO0OoO0Oo")
	p.log.Info().Msgf("Redis version=%s, bits=64, commit=%s, modified=0, pid=%d, just started",
		server.Version, p.env.Revision, os.Getpid())
	if p.inv.File != "" || p.inv.Stdin || p.inv.Options != "" {
		p.log.Info().Msg("Configuration loaded")
		return
	}
	p.log.Warn().Msgf("Warning: no config file specified, using the default config. "+
		"In order to specify a config file use %s /path/to/redis.conf", p.env.Args[0])
}

// abort logs a fatal error from creating or running the node, and returns the exit status. The error is
// also printed to standard error if a daemon's parent is still waiting, or if it refers to a
// configuration line.
func (p *process) abort(err error, d *daemon) int {
	reason := startcheck.Reason(err)
	// Some errors only refer to the log, as in Redis.
	if logged := signals.Of(&p.log.Logger).Latest(); logged != "" && strings.Contains(reason, "Check logs") {
		reason = strings.TrimSuffix(reason, "Check logs for more info.") + logged
	} else if what, ok := strings.CutSuffix(reason, ", check server logs. Exiting."); ok && logged != "" {
		reason = what + ": " + logged
	} else if _, why, ok := strings.Cut(logged, "bind: "); ok && strings.HasSuffix(reason, ", aborting.") {
		reason = strings.TrimSuffix(reason, ", aborting.") + ": " + why
	}
	p.exit.Fail(reason)
	p.log.Error().Msg(err.Error())
	if _, ok := errors.AsType[*conf.Error](err); ok {
		return p.fail(err)
	}
	if d.parentWaiting() {
		fmt.Fprintln(logging.Errors(p.env.Err), err)
	}
	return 1
}

// fail prints a startup error to standard error and returns the exit status. Configuration errors use
// Redis's format.
func (p *process) fail(err error) int {
	var line *conf.Error
	var open *os.PathError
	p.beginExitRecord()
	p.exit.Fail(startcheck.Reason(err))
	printf := func(format string, args ...any) {
		fmt.Fprint(logging.Errors(p.env.Err), resp.PrintableLines(fmt.Sprintf(format, args...)))
	}
	switch {
	case errors.As(err, &line):
		printf("\n*** FATAL CONFIG FILE ERROR (Vedette %s, Redis %s) ***\n"+
			"Reading the configuration file, at line %d of %s\n>>> '%s'\n%v\n",
			p.env.Version, server.Version, line.Pos.Line, line.Pos.File, startcheck.RedactSecrets(line.Text), line.Err)
	case errors.As(err, &open) && open.Path == p.inv.File:
		printf("Fatal error, can't open config file '%s': %s\n",
			fscheck.Abs(p.inv.File), errno.Error(open.Err))
	default:
		printf("*** FATAL: %v\n", err)
	}
	return 1
}
