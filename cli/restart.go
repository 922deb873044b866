package cli

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/gate"
	"github.com/vedette-ha/vedette/cli/internal/host"
	"github.com/vedette-ha/vedette/cli/internal/rolling"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

func restartCommand(std Streams) *cli.Command {
	return masterCommand(cli.Command{
		Name:        "restart",
		Usage:       "restart sentinels, replicas and master one at a time, as for an upgrade",
		UsageText:   "vedette restart [NAME] [option ...]",
		Description: restartDescription,
	}, []cli.Flag{
		switchFlag("dry-run", "check the deployment and show the steps, without restarting anything"),
		&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, DisableDefaultText: true, Usage: "skip the confirmation prompt"},
		&cli.StringFlag{Name: "only", Usage: "restart only this `GROUP`: sentinels, replicas or servers"},
		&cli.StringSliceFlag{Name: "host", Usage: "restart only the processes on `HOST,...`"},
		&cli.StringFlag{Name: "command", EnvVars: []string{"VEDETTE_RESTART_COMMAND"}, DefaultText: "systemctl, locally or through ssh",
			Usage: "shell `TEMPLATE` that restarts one process"},
		&cli.StringFlag{Name: "ssh-user", Usage: "`USER` for ssh; one other than root needs sudo without a password"},
		&cli.DurationFlag{Name: "wait", Value: 10 * time.Minute, Usage: "`TIME` allowed for each restart, and for the deployment to become healthy after it, counted from the last progress"},
		&cli.StringSliceFlag{Name: "ignore", Usage: "proceed despite findings of `KIND,...`"},
		switchFlag("allow-downtime", "proceed although writes stop while a server restarts"),
		switchFlag("all", "do not resume an interrupted run: restart every process"),
	}, func(c *cli.Context, d *admin.Deployment) error { return rollingRestart(c, d, std) })
}

const restartDescription = `Restarts the sentinels (the Raft leader last), then the replicas, and then each master after
a lossless planned failover. The deployment must be healthy before the first step and after
each one, and each process must return with a new run ID. The command stops at the first
problem. Run it again within a day to continue where it stopped.

First, every process checks that it would start again: its configuration, certificates and
data files, and a newly installed binary.

With NAME, only the servers of that master or supervised cluster are restarted.

By default it runs "systemctl restart vedette-server" or "vedette-sentinel", through ssh for
other hosts, with the ssh keys of the vedette.yaml that belongs to the profile. --command
replaces that. In it, {host}, {port}, {role} (server or sentinel), {service} (the unit, which for
further sets and shards is vedette-server-NAME) and {name} (the host's first DNS label) stand for
the process.

    vedette restart --dry-run
    vedette restart --ssh-user deploy --yes
    vedette restart --host 10.0.0.2 --only servers
    vedette restart --command 'docker restart {name}'`

func rollingRestart(c *cli.Context, selected *admin.Deployment, std Streams) error {
	o := rolling.Options{
		Options: gate.Options{Wait: c.Duration("wait"), Progress: linePrinter(std),
			Policy: gate.Policy{Master: selected.Access().Master, Only: c.String("only"), Hosts: c.StringSlice("host"),
				AllowDowntime: c.Bool("allow-downtime"), Ignore: c.StringSlice("ignore")}},
		StateDir: stateDir(), All: c.Bool("all"), DryRun: c.Bool("dry-run"),
		Confirm: func() bool { return c.Bool("yes") || confirm(std)("Restart? [y/N] ") },
	}
	manager, err := serviceManager(c)
	if o.Manager, err = manager, cmp.Or(checkGateOptions(&o.Options), err); err != nil {
		return usagef("%s (see vedette restart --help)", err)
	}
	if in, ok := std.In.(*os.File); ok && !screen.IsTerminal(in) && !c.Bool("yes") && !o.DryRun {
		return usagef("cannot ask for confirmation without a terminal; use --yes")
	}
	if p := selected.Inspect(c.Context); len(p.Masters) == 0 {
		return noMasterError(p, selected.Access())
	}
	access := selected.Access()
	access.Master = ""
	d := admin.Open(access)
	defer d.Close()
	return rolling.Run(c.Context, d, o)
}

func checkGateOptions(o *gate.Options) error {
	for _, kind := range o.Ignore {
		if !diagnosis.Kind(kind).Known() {
			return usagef("--ignore: %q is not a kind of finding; vedette status --json shows the kinds", kind)
		}
	}
	switch {
	case !slices.Contains([]string{"", "sentinels", "replicas", "servers"}, o.Only):
		return usagef("--only requires sentinels, replicas or servers; got %q", o.Only)
	case o.Wait <= 0:
		return usagef("--wait must be positive")
	}
	return nil
}

// serviceManager returns what --command and --ssh-user select.
func serviceManager(c *cli.Context) (rolling.Manager, error) {
	switch template, user := c.String("command"), c.String("ssh-user"); {
	case template != "" && user != "":
		return nil, usagef("--ssh-user has no effect with --command")
	case template != "" && strings.TrimSpace(template) == "":
		return nil, usagef("--command is empty")
	case template != "":
		_, err := service.Expand(template, service.Process{Role: service.Server, Addr: defaultSentinel})
		return rolling.Template(template), err
	case user != "" && service.CheckInert("user name", user) != nil:
		return nil, service.CheckInert("user name", user)
	}
	file, _, _ := fileOfCommand(c)
	return rolling.Systemd(func(ctx context.Context, name string) *host.Host {
		if service.IsLocal(ctx, name) {
			return hostPool(c).Host(host.Address{})
		}
		address := memberAddress(file, name)
		if user := c.String("ssh-user"); user != "" {
			address.User, address.Destination = user, withoutUser(address.Destination)
		}
		return hostPool(c).Host(address)
	}), nil
}

// withoutUser returns a destination of ssh without its user.
func withoutUser(destination string) string {
	rest, isURL := strings.CutPrefix(destination, "ssh://")
	rest = rest[strings.LastIndex(rest, "@")+1:]
	if isURL {
		return "ssh://" + rest
	}
	return rest
}

// stateDir returns the user's directory for state that outlives a command, or "" if there is none.
func stateDir() string {
	if dir := os.Getenv("XDG_STATE_HOME"); dir != "" {
		return filepath.Join(dir, "vedette")
	}
	if home, err := os.UserHomeDir(); err == nil {
		return filepath.Join(home, ".local", "state", "vedette")
	}
	return ""
}

// linePrinter returns a function that prints progress, which may quote a server, to standard output.
func linePrinter(std Streams) func(string) {
	return func(line string) { printLinef(std.Out, "%s", resp.PrintableLines(line)) }
}
