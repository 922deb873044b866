package cli

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/adopt"
	"github.com/vedette-ha/vedette/cli/internal/adopt/plan"
	"github.com/vedette-ha/vedette/cli/internal/apply"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/install"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

func uninstallCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "uninstall",
		Usage:        "stop and remove what vedette install has put on this host, or on all hosts",
		UsageText:    "vedette uninstall [option ...]\nvedette uninstall --all-hosts [--purge] [option ...]",
		Description:  uninstallDescription,
		OnUsageError: badUsage,
		Before:       optionsOnly,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "only", Usage: "remove only one `KIND`: host, proxy or backup; over Redis, server or sentinel"},
			&cli.StringFlag{Name: "name", Usage: "remove only the proxy or backup with this `NAME`"},
			&cli.StringFlag{Name: "deployment", Usage: "remove only the bundles of the deployment with this `ID`, from its deployment.json"},
			switchFlag("purge", "also delete the data, the processes' configuration and the units' drop-ins"),
			switchFlag("keep-config", "keep the certificates, passwords and profiles"),
			switchFlag("dry-run", "print the steps, and change nothing"),
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, DisableDefaultText: true, Usage: "skip the confirmation prompt"},
			&cli.DurationFlag{Name: "wait", Value: 10 * time.Minute, Usage: "`TIME` to wait for each service to stop"},
			&cli.StringFlag{Name: "root", Usage: "remove the installation below `DIRECTORY`"},
			switchFlag("all-hosts", "uninstall the deployment of vedette.yaml from all its hosts, over ssh"),
			switchFlag("force", "over Redis: remove the units without asking the deployment, and do not start Redis Sentinel"),
		}, deploymentFileFlags(), loginFlags("master")),
		Action: func(c *cli.Context) error {
			switch {
			case c.Bool("all-hosts"):
				return uninstallEverywhere(c, std)
			case c.IsSet("file") || c.String("dir") != os.Getenv("VEDETTE_DEPLOY_DIR"):
				return usagef("--file and --dir apply only to --all-hosts")
			}
			return uninstallHere(c, std)
		},
	}
}

const uninstallDescription = `It stops the services, and removes their units, certificates and password files. The data and the
configuration files of the data server and the sentinel stay, so the host's bundle brings it back.
Backups and the binary always stay. The command can be run again at any time.

The deployment still counts this host as a member, until you remove it from vedette.yaml or run
vedette init --remove.

After vedette install --over-redis, it removes the server's drop-in, and starts the Redis Sentinel
again with the current masters. It refuses that in no-loss mode, and while a server on another host
would start parked, so first run it with --only server on each host.

    sudo vedette uninstall
    ssh root@app1 vedette uninstall --only proxy --yes
    vedette uninstall --all-hosts`

func uninstallEverywhere(c *cli.Context, std Streams) error {
	for _, flag := range []string{"only", "name", "deployment", "keep-config", "root", "force"} {
		if c.IsSet(flag) {
			return usagef("--%s cannot be combined with --all-hosts", flag)
		}
	}
	in, err := openDeploymentFile(c, std)
	if err != nil {
		return err
	}
	defer in.unlock()
	o := applyOptions(c, std, "Uninstall?")
	o.File, o.Team, o.Uninstall, o.Purge = in.file, in.team, true, c.Bool("purge")
	r, err := apply.Run(c.Context, in.dir, o)
	if setResult(c, r); err == nil && r.Changed && !o.DryRun {
		printLinef(std.Out, "Uninstalled. The binaries, the backups and %s stay. To install the deployment again: %s", in.dir.Path, in.command)
	}
	return err
}

func uninstallHere(c *cli.Context, std Streams) error {
	removal, err := planRemoval(c, std)
	if err != nil {
		return err
	}
	if selectsAdoption(c) && adopt.Installed() {
		if err := uninstallOverRedis(c, std); err != nil || len(removal.Steps) == 0 {
			return err
		}
	}
	if len(removal.Steps) == 0 {
		printLinef(std.Out, "Nothing to uninstall.")
		if _, err := os.Stat(deployfile.Name); err == nil {
			printLinef(std.Out, "For the hosts of %s, add --all-hosts.", deployfile.Name)
		}
	} else if err := runRemoval(c, std, removal); err != nil {
		return err
	}
	if len(removal.Kept) > 0 {
		printLinef(std.Out, "The data stays in %s. To use it again, install this host's bundle.", strings.Join(removal.Kept, " and "))
	}
	return nil
}

// selectsAdoption reports whether the options include what vedette install --over-redis has installed.
func selectsAdoption(c *cli.Context) bool {
	return slices.Contains([]string{"", plan.OnlyServer, plan.OnlySentinel}, c.String("only")) && !slices.ContainsFunc([]string{"name", "deployment", "root"}, c.IsSet)
}

func planRemoval(c *cli.Context, std Streams) (*install.Removal, error) {
	for _, flag := range []string{"only", "name", "deployment"} {
		if c.IsSet(flag) && c.String(flag) == "" { // an unset shell variable must not select everything
			return nil, usagef("--%s is empty", flag)
		}
	}
	s := install.Scope{Kind: c.String("only"), Name: c.String("name"), Deployment: c.String("deployment"), KeepConfig: c.Bool("keep-config"), Purge: c.Bool("purge")}
	_, noBundle := os.Stat(filepath.Join(bundle.ConfigDir, bundle.ManifestFile))
	overRedis := selectsAdoption(c) && noBundle != nil
	switch {
	case !slices.Contains([]string{"", install.Host, service.Proxy, service.Backup}, s.Kind) && !overRedis:
		return nil, usagef("--only must be host, proxy or backup, or server or sentinel over Redis; got %q", s.Kind)
	case s.Kind == install.Host && s.Name != "":
		return nil, usagef("--name applies only to a proxy or a backup")
	case s.Purge && s.KeepConfig:
		return nil, usagef("--purge cannot be combined with --keep-config")
	}
	o, err := hostOptions(c, std)
	if err != nil {
		return nil, err
	}
	return install.PlanRemoval(c.Context, s, o)
}

func runRemoval(c *cli.Context, std Streams, removal *install.Removal) error {
	if c.Bool("dry-run") || !c.Bool("yes") {
		printLinef(std.Out, "Uninstalling would:")
		for _, step := range removal.Steps {
			printLinef(std.Out, "  %s", step.Text)
		}
	}
	if c.Bool("dry-run") {
		return nil
	}
	if yes, err := confirmRestore(c, std, "Uninstall?"); !yes {
		return cmp.Or(err, errors.New("nothing was changed"))
	}
	printLinef(std.Out, "Uninstalling:")
	return removal.Run(c.Context)
}
