package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"

	"github.com/vedette-ha/vedette/internal/exits"
	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/sentinel"
	"github.com/vedette-ha/vedette/server"
)

// settings holds the process-level directives of a server or sentinel.
type settings struct {
	log        logSettings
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

// process holds the state of the OS process that runs a node, a proxy or backups.
type process struct {
	settings
	inv       invocation
	args      []string // full command line, re-executed when daemonizing
	stdin     string   // configuration read from standard input
	std       Streams
	log       *logging
	heartbeat heartbeat // event loop liveness, for the systemd watchdog
	exit      *exits.Record
	binary    *installedBinary // nil in tests

	serverCheck   frontend.StartCheck[*server.Config]
	sentinelCheck frontend.StartCheck[*sentinel.Config]
}

// runRedisStyle is the entry point for redis-server and redis-sentinel command lines.
func runRedisStyle(ctx context.Context, inv invocation, args []string, std Streams) int {
	if len(args) > 1 && (isVersion(args[1]) || isHelp(args[1])) {
		return redisInfo(args, std)
	}
	return runInvocation(ctx, inv, args, std)
}

// runInvocation runs the server or sentinel that inv describes and returns the exit status.
func runInvocation(ctx context.Context, inv invocation, args []string, std Streams) int {
	p := &process{inv: inv, args: args, std: std}
	if inv.stdin {
		text, err := io.ReadAll(io.LimitReader(std.In, conf.MaxFileBytes+1))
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
	sup := supervisorOf(s.supervised, os.Getenv)
	daemon := daemonFromEnv()
	if s.daemonize && !sup.enabled() && daemon == nil {
		return p.detach(ctx)
	}
	p.beginExitRecord()
	var check func(context.Context) error
	if p.binary = findInstalledBinary(p.args[0], p.std); p.binary != nil {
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
	log, err := newLogging(p.settings.log, p.inv.asRedis, p.std.Out)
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
			log.Warn().Msgf("Failed to write PID file: %s", strerror(err))
		}
		daemon.ready(p.settings.log.file)
		p.heartbeat.ready.Store(true)
		p.exit.SetReady()
		sup.notify("READY=1\nSTATUS=Ready to accept connections\n")
	})
	if err != nil {
		return p.abort(err, daemon)
	}
	if sup.enabled() {
		defer startWatchdog(&p.heartbeat, watchdogPeriod(os.Getenv), sup.notify)()
	}
	defer sup.notifyOnStop(ctx)()
	if err := n.Run(p.serverCheck.Attach(p.sentinelCheck.Attach(ctx))); err != nil {
		return p.abort(err, daemon)
	}
	p.exit.Stop()
	return 0
}

// enterDir changes to dir and makes the log file path absolute.
func (p *process) enterDir() error {
	if p.dir != "" {
		if err := os.Chdir(p.dir); err != nil {
			return redisError(fmt.Sprintf("Can't chdir to '%s': %s", p.dir, strerror(err)))
		}
	}
	if p.settings.log.file == "" {
		return nil
	}
	abs, err := filepath.Abs(p.settings.log.file)
	p.settings.log.file = abs
	return err
}

// logStartup logs Redis's startup messages, if the Redis log format is in use.
func (p *process) logStartup() {
	if !p.inv.asRedis {
		return
	}
	p.log.Info().Msg("oO0OoO0OoO0Oo Redis is starting oO0OoO0OoO0Oo")
	p.log.Info().Msgf("Redis version=%s, bits=64, commit=%s, modified=0, pid=%d, just started",
		server.Version, shortRevision(), os.Getpid())
	if p.inv.file != "" || p.inv.stdin || p.inv.options != "" {
		p.log.Info().Msg("Configuration loaded")
		return
	}
	p.log.Warn().Msgf("Warning: no config file specified, using the default config. "+
		"In order to specify a config file use %s /path/to/redis.conf", p.args[0])
}

// abort logs a fatal error from creating or running the node, and returns the exit status. The error is
// also printed to standard error if a daemon's parent is still waiting, or if it refers to a
// configuration line.
func (p *process) abort(err error, d *daemon) int {
	reason := startReason(err)
	// Some errors only refer to the log, as in Redis.
	if logged := signals.Of(&p.log.Logger).Latest(); logged != "" && strings.Contains(reason, "Check logs") {
		reason = strings.TrimSuffix(reason, "Check logs for more info.") + logged
	} else if what, ok := strings.CutSuffix(reason, ", check server logs. Exiting."); ok && logged != "" {
		reason = what + ": " + logged
	}
	p.exit.Fail(reason)
	p.log.Error().Msg(err.Error())
	var line *conf.Error
	if errors.As(err, &line) {
		return p.fail(err)
	}
	if d.parentWaiting() {
		fmt.Fprintln(p.std.Err, err)
	}
	return 1
}

// fail prints a startup error to standard error and returns the exit status. Configuration errors use
// Redis's format.
func (p *process) fail(err error) int {
	var line *conf.Error
	var open *os.PathError
	p.beginExitRecord()
	p.exit.Fail(startReason(err))
	printf := func(format string, args ...any) {
		fmt.Fprint(p.std.Err, resp.PrintableLines(fmt.Sprintf(format, args...)))
	}
	switch {
	case errors.As(err, &line):
		printf("\n*** FATAL CONFIG FILE ERROR (Vedette %s, Redis %s) ***\n"+
			"Reading the configuration file, at line %d of %s\n>>> '%s'\n%v\n",
			buildVersion(), server.Version, line.Pos.Line, line.Pos.File, redactSecrets(line.Text), line.Err)
	case errors.As(err, &open) && open.Path == p.inv.file:
		printf("Fatal error, can't open config file '%s': %s\n",
			absolute(p.inv.file), strerror(open.Err))
	default:
		printf("*** FATAL: %v\n", err)
	}
	return 1
}

// redisError is an error whose text matches Redis's, including its capitalization.
type redisError string

func (e redisError) Error() string { return string(e) }

// strerror returns the innermost error's text, capitalized as by strerror(3).
func strerror(err error) string {
	for {
		inner := errors.Unwrap(err)
		if inner == nil {
			break
		}
		err = inner
	}
	s := err.Error()
	return strings.ToUpper(s[:1]) + s[1:]
}

func absolute(path string) string { return fscheck.Abs(path) }
