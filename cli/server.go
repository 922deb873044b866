package cli

import (
	"context"
	"fmt"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/server"
)

// defaultPIDFile is used when daemonizing without a pidfile directive, as in Redis.
const defaultPIDFile = "/var/run/redis.pid"

func serverCommand(args []string, std Streams) *cli.Command {
	return &cli.Command{
		Name:            "server",
		Usage:           "run a data server",
		UsageText:       "vedette server [FILE] [--directive value ...] [-]",
		Description:     serverDescription,
		HideHelpCommand: true,
		SkipFlagParsing: true, // --port is a directive
		Action:          func(c *cli.Context) error { return runNode(c, dataServer, args, std) },
	}
}

const serverDescription = `FILE is a redis.conf. All Redis 7.4 directives are accepted; docs/reference/directives.md lists the
additional ones. Directives can also be passed as --name value, which overrides the file.
A trailing "-" reads more directives from standard input.

    vedette server                                  # port 6379, data in the working directory
    vedette server --port 7000 --save ""            # no snapshots
    vedette server --port 7001 --replicaof 127.0.0.1 7000
    vedette server --port 7002 --cluster-enabled yes
    vedette server /etc/redis/redis.conf --loglevel verbose
    vedette server --requirepass secret --masterauth secret
    echo "maxmemory 100mb" | vedette server -

The server logs to standard output or "logfile", as text on a terminal and as JSON otherwise.
SIGTERM and SIGINT shut it down gracefully, saving first if save points are configured.`

// runNode is the action of `vedette server` and `vedette sentinel`.
func runNode(c *cli.Context, r role, all []string, std Streams) error {
	args := c.Args().Slice()
	if len(args) > 0 && isHelp(args[0]) {
		return cli.ShowSubcommandHelp(c)
	}
	if len(args) > 0 && isVersion(args[0]) {
		return statusError(redisInfo([]string{"", args[0]}, std))
	}
	inv := parseInvocation(args)
	inv.role = r
	return statusError(runInvocation(c.Context, inv, all, std))
}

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
	cfg.OnChange(func() error { p.log.level.set(cfg.Get("loglevel")[0].Value); return nil },
		"loglevel")
	return server.New(server.Options{
		Config: cfg, Log: p.log.Logger, Build: buildVersion(), Ready: ready, RoleChanged: p.setLogRole,
		Turn: p.heartbeat.beat, StartupGrace: server.DefaultStartupGrace,
	})
}

// setLogRole updates the role letter in Redis-format log lines.
func (p *process) setLogRole(replica bool) {
	if p.log.lines == nil {
		return
	}
	if replica {
		p.log.lines.setRole('S')
	} else {
		p.log.lines.setRole('M')
	}
}

// processSettings extracts the process-level directives, which servers and sentinels share.
func processSettings(cfg *server.Config) settings {
	get := func(name string) string { return cfg.Get(name)[0].Value }
	s := settings{
		log: logSettings{level: get("loglevel"), file: cfg.LogFile, syslog: cfg.SyslogEnabled,
			ident: cfg.SyslogIdent, facility: cfg.SyslogFacility},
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
	case p.log.lines == nil:
		p.log.Info().Str("mode", mode).Str("version", buildVersion()).Int("port", port).
			Int("pid", os.Getpid()).Msg("Starting Vedette")
	case cfg.AlwaysShowLogo || isTerminal(p.std.Out) && cfg.LogFile == "":
		p.log.lines.setRole(role)
		p.log.lines.raw(logo(mode, port))
	default:
		p.log.lines.setRole(role)
		p.log.Info().Msgf("Running mode=%s, port=%d.", mode, port)
	}
}

// logo returns the banner shown in place of Redis's ASCII logo. Some programs parse its PID line.
func logo(mode string, port int) string {
	return fmt.Sprintf(`
        |\
        | \      Vedette %s, compatible with Redis %s
        |__\
        |        Running in %s mode
        |        Port: %d
       /|\       PID: %d

`, buildVersion(), server.Version, mode, port, os.Getpid())
}
