package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/signal"
	"slices"
	"syscall"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/dev"
	"github.com/vedette-ha/vedette/internal/platform/fscheck"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/text/screen"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

const defaultControlPort = 6390

func devCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:            "dev",
		Usage:           "run a complete deployment on this host, and inject faults into it",
		UsageText:       "vedette dev [option ...]\nvedette dev crash|freeze|failover|heal|wait|status|profile",
		Description:     devDescription,
		HideHelpCommand: true,
		OnUsageError:    badUsage,
		Flags: []cli.Flag{
			&cli.IntFlag{Name: "port", Value: 6379, Usage: "`PORT` for applications"},
			&cli.IntFlag{Name: "dashboard-port", Value: 8379, Usage: "`PORT` of the dashboard"},
			controlPortFlag(),
			&cli.BoolFlag{Name: "free-ports", DisableDefaultText: true, Usage: "choose free ports for those not given"},
			&cli.IntFlag{Name: "shards", DefaultText: "none", Usage: "run a Redis Cluster with that `NUMBER` of shards, for cluster clients"},
			&cli.StringFlag{Name: "dir", Usage: "keep the data in `DIRECTORY`, and resume from it"},
			&cli.StringFlag{Name: "password", EnvVars: []string{"VEDETTE_DEV_PASSWORD"}, Usage: "`PASSWORD` that applications must send"},
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "when ready, print the addresses as one line of JSON"},
		},
		Subcommands: devSubcommands(std),
		Action:      func(c *cli.Context) error { return runDev(c, std) },
	}
}

const devDescription = `Runs the deployment that vedette init writes, on 127.0.0.1 and in the
foreground: a master, two replicas and three sentinels in no-loss mode,
behind a local proxy. Applications connect to redis://127.0.0.1:6379 without a
password or a certificate. Ctrl-C stops everything, and deletes the data
unless you pass --dir. With --shards, applications use a cluster client, and
faults hit the first shard.

Inject faults from another terminal while your application runs:

    vedette dev crash
    vedette dev heal

Tests send the same words to the control port, with any Redis client:

    redis-cli -p 6390 crash

One fault can be active at a time. Each command replies once it has taken
effect, so tests need no sleeps. A client with a short timeout appends NOWAIT,
and repeats WAIT 500 until that replies 1.

The other tools connect with a profile:

    export VEDETTE_PROFILE=$(vedette dev profile)
    vedette status`

func controlPortFlag() cli.Flag {
	return &cli.IntFlag{Name: "control-port", Value: defaultControlPort, EnvVars: []string{"VEDETTE_DEV_CONTROL_PORT"}, Usage: "`PORT` for fault commands"}
}

func runDev(c *cli.Context, std Streams) error {
	o, err := devOptions(c)
	if err != nil {
		return err
	}
	o.Events = std.Out
	o.Ready = func(s dev.Status) { fmt.Fprint(std.Out, devBanner(s, o.Dir != "")) }
	if c.Bool("json") {
		o.Events, o.Ready = std.Err, func(s dev.Status) { _ = json.NewEncoder(std.Out).Encode(s) }
	}
	ctx := c.Context
	if screen.IsTerminal(std.Out) { // closing the terminal must not leave the ports occupied
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}
	return dev.Run(ctx, o)
}

func devOptions(c *cli.Context) (o dev.Options, err error) {
	if c.Args().Present() {
		return o, usagef("%q is not a command of vedette dev (see vedette dev --help)", c.Args().First())
	}
	var chosen []int
	for _, p := range []struct {
		flag string
		port *int
	}{{"port", &o.Port}, {"dashboard-port", &o.DashboardPort}, {"control-port", &o.ControlPort}} {
		if c.Bool("free-ports") && !c.IsSet(p.flag) {
			continue
		}
		if *p.port, err = portOf(c, p.flag); err != nil {
			return o, err
		}
		if slices.Contains(chosen, *p.port) {
			return o, usagef("--port, --dashboard-port and --control-port must differ")
		}
		chosen = append(chosen, *p.port)
	}
	if o.Dir = c.String("dir"); o.Dir != "" {
		o.Dir = fscheck.Abs(o.Dir)
	} else if c.IsSet("dir") {
		return o, usagef("--dir is empty, so the data would not be kept")
	}
	if o.Shards = c.Int("shards"); c.IsSet("shards") && (o.Shards < 1 || o.Shards > loopback.MaxShards) {
		return o, usagef("--shards must be between 1 and %d", loopback.MaxShards)
	}
	o.Password = c.String("password")
	if o.Self, err = os.Executable(); err != nil {
		return o, fmt.Errorf("locate the vedette binary: %w", err)
	}
	return o, nil
}

func portOf(c *cli.Context, flag string) (int, error) {
	port := c.Int(flag)
	if port < 1 || port > math.MaxUint16 {
		return 0, usagef("--%s must be between 1 and 65535 (see vedette dev --help)", flag)
	}
	return port, nil
}

func devBanner(s dev.Status, kept bool) string {
	data := "deleted on exit; --dir keeps it"
	if kept {
		data = "kept in " + s.Dir
	}
	servers := "a master, two replicas"
	if s.Shards > 0 {
		servers = plural.Count(s.Shards, "shard") + " of three servers"
	}
	return fmt.Sprintf("Ready: %s and three sentinels, behind a proxy.\n\n%s  Data       %s\n\nPress Ctrl-C to stop.\n\n", servers, devAddresses(s), data)
}

func devAddresses(s dev.Status) string {
	password, port := "no password", ""
	if s.NeedsPassword {
		password = "with your --password"
	}
	if s.Shards > 0 {
		password += "; use a cluster client"
	}
	if s.ControlPort != defaultControlPort {
		port = fmt.Sprint(" --control-port ", s.ControlPort)
	}
	return fmt.Sprintf(`  Connect    %s  (%s)
  Dashboard  %s  (log in as user %s, password %[4]s)
  Faults     vedette dev crash|freeze|failover|heal%s
             or send the same words to redis://127.0.0.1:%d
  Tools      vedette status --profile %s
`, s.URL, password, s.Dashboard, dev.DashboardLogin, port, s.ControlPort, shellquote.Quote(s.Profile))
}
