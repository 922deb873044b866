package daemon

import (
	"context"
	"fmt"
	"os"

	"github.com/vedette-ha/vedette/cli/internal/logging"
	"github.com/vedette-ha/vedette/internal/text/screen"
	"github.com/vedette-ha/vedette/server"
)

// defaultPIDFile is used when daemonizing without a pidfile directive, as in Redis.
const defaultPIDFile = "/var/run/redis.pid"

type serverPlan struct{ cfg *server.Config }

func (s serverPlan) settings() settings { return processSettings(s.cfg) }

func (s serverPlan) check() error { return server.CheckStart(s.cfg) }

func (s serverPlan) compare(ctx context.Context, p *process) error {
	return p.serverCheck.Run(ctx, s.cfg)
}

func (s serverPlan) start(_ context.Context, p *process, ready func()) (node, error) {
	cfg := s.cfg
	role := 'M'
	if !cfg.ReplicaOf.IsZero() {
		role = 'S'
	}
	mode, shown := "standalone", ""
	if cfg.ClusterEnabled {
		mode, shown = "cluster", "[cluster]"
	}
	p.logBanner(role, mode, cfg.Port, cfg)
	p.setTitle(cfg, cfg.Port, shown)
	cfg.OnChange(func() error { p.setTitle(cfg, cfg.Port, shown); return nil }, "proc-title-template")
	cfg.OnChange(func() error { p.log.SetLevel(cfg.Get("loglevel")[0].Value); return nil },
		"loglevel")
	o := server.Options{
		Config: cfg, Log: p.log.Logger, Build: p.env.Version, Ready: ready, RoleChanged: p.setLogRole,
		Turn: p.notifier.Beat, StartupGrace: server.DefaultStartupGrace, Restarted: p.restarted,
	}
	if p.env.Title != nil {
		o.Exit = p.exitNow
	}
	if p.origin != nil {
		o.Restart = func() error { return p.restart(p.origin) }
	}
	return server.New(o)
}

// setLogRole updates the role letter in Redis-format log lines.
func (p *process) setLogRole(replica bool) {
	if replica {
		p.log.SetRole('S')
	} else {
		p.log.SetRole('M')
	}
}

// processSettings extracts the process-level directives, which servers and sentinels share.
func processSettings(cfg *server.Config) settings {
	get := func(name string) string { return cfg.Get(name)[0].Value }
	s := settings{
		log: logging.Settings{Level: get("loglevel"), File: cfg.LogFile, Syslog: cfg.SyslogEnabled,
			Ident: cfg.SyslogIdent, Facility: cfg.SyslogFacility},
		dir: cfg.Dir, daemonize: cfg.Daemonize, supervised: get("supervised"), pidFile: cfg.PIDFile,
		bind: cfg.Bind, ports: []int{cfg.Port, cfg.TLSPort}, unixSocket: cfg.UnixSocket,
	}
	if s.daemonize && s.pidFile == "" {
		cfg.PIDFile = defaultPIDFile
		s.pidFile = defaultPIDFile
	}
	return s
}

// logBanner logs the startup banner and warns about ineffective directives. role is Redis's role
// letter. inUse lists the directives that apply to this role; empty means all.
func (p *process) logBanner(role rune, mode string, port int, cfg *server.Config, inUse ...string) {
	if idle := cfg.Idle(); len(idle) > 0 {
		p.log.Warn().Strs("directives", idle).Msg("These directives have no effect in Vedette")
	}
	for _, d := range cfg.Dormant(inUse...) {
		p.log.Warn().Strs("directives", d.Names).Str("why", d.Why).Msg("These directives have no effect with the current configuration")
	}
	switch {
	case !p.inv.AsRedis:
		p.log.Info().Str("mode", mode).Str("version", p.env.Version).Int("port", port).
			Int("pid", os.Getpid()).Msg("Starting Vedette")
	case cfg.AlwaysShowLogo || screen.IsTerminal(p.env.Out) && cfg.LogFile == "":
		p.log.SetRole(role)
		p.log.Banner(logo(p.env.Version, mode, port))
	default:
		p.log.SetRole(role)
		p.log.Info().Msgf("Running mode=%s, port=%d.", mode, port)
	}
}

// logo returns the banner shown in place of Redis's ASCII logo. Some programs parse its PID line.
func logo(version, mode string, port int) string {
	return fmt.Sprintf(`
        |\
        | \      Vedette %s, compatible with Redis %s
        |__\
        |        Running in %s mode
        |        Port: %d
       /|\       PID: %d

`, version, server.Version, mode, port, os.Getpid())
}
