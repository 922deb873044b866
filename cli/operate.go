package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/console"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

// This file holds `vedette why`, `vedette history`, and the helpers that they share with the failover,
// pause and resume subcommands.

// masterCommand adds the deployment flags and an optional master name argument to c. It opens the
// deployment and passes it to act.
func masterCommand(c cli.Command, flags []cli.Flag, act func(*cli.Context, *admin.Deployment) error) *cli.Command {
	c.OnUsageError = badUsage
	c.Flags = append(flags, deploymentFlags()...)
	c.Action = func(c *cli.Context) error {
		if c.NArg() > 1 {
			return usagef("%s takes one master name; unexpected argument %q (see vedette %[1]s --help)", c.Command.Name, c.Args().Get(1))
		}
		a, err := parseAccess(c)
		if err != nil {
			return err
		}
		if name := c.Args().First(); name != "" {
			a.Master = name
		}
		d := admin.Open(a)
		defer d.Close()
		return act(c, d)
	}
	return &c
}

// inspectMaster inspects the deployment and returns the single selected master.
func inspectMaster(c *cli.Context, d *admin.Deployment) (*admin.Snapshot, *admin.Master, error) {
	p := d.Inspect(c.Context)
	switch len(p.Masters) {
	case 1:
		return p, &p.Masters[0], nil
	case 0:
		return nil, nil, noMasterError(p, d.Access())
	}
	return nil, nil, ambiguous(p)
}

func ambiguous(p *admin.Snapshot) error {
	var names []string
	for i := range p.Masters {
		names = append(names, p.Masters[i].Name)
	}
	return admin.AmbiguousError{Names: names}
}

// inspectMasters is like inspectMaster, but also accepts the name of a Redis Cluster. It then returns
// all of its masters, least healthy first.
func inspectMasters(c *cli.Context, d *admin.Deployment) ([]admin.Master, error) {
	return selectedMasters(d.Inspect(c.Context), d.Access())
}

func selectedMasters(p *admin.Snapshot, a admin.Access) ([]admin.Master, error) {
	switch {
	case len(p.Masters) == 0:
		return nil, noMasterError(p, a)
	case len(p.Masters) > 1 && a.Master == "":
		return nil, ambiguous(p)
	}
	slices.SortStableFunc(p.Masters, func(a, b admin.Master) int { return cmp.Compare(b.Health, a.Health) })
	return p.Masters, nil
}

// noMasterError explains why a snapshot contains no master.
func noMasterError(p *admin.Snapshot, a admin.Access) error {
	var failures []string
	text, help := "no sentinel is responding", "specify others with --sentinel"
	for i := range p.Sentinels {
		s := &p.Sentinels[i]
		if s.Answered && a.Master != "" {
			return diagnosis.UnknownMasterError(a.Master, p.Monitored)
		}
		if diagnosis.IsDataServerReply(s.Refusal) {
			return diagnosis.NotSentinelError(s.Addr)
		}
		if s.Up { // reachable, so authentication failed
			text, help = "no sentinel grants access to this tool", "pass credentials with --user and --password-file"
		}
		if !s.Answered {
			failures = append(failures, s.Addr+": "+s.Refusal)
		}
	}
	if len(failures) == 0 {
		return errors.New("the sentinels monitor no master")
	}
	return fmt.Errorf("%s (%s); %s", text, strings.Join(failures, "; "), help)
}

// printLines prints lines with unsafe control characters escaped, since they may contain untrusted
// text.
func printLines(out io.Writer, lines []string) error {
	_, err := fmt.Fprintln(out, screen.Clean(strings.Join(lines, "\n")))
	return err
}

// printLinef formats one line and prints it with printLines.
func printLinef(out io.Writer, format string, args ...any) {
	_ = printLines(out, []string{fmt.Sprintf(format, args...)}) // fails only if the output is closed
}

func whyCommand(std Streams) *cli.Command {
	return masterCommand(cli.Command{
		Name:      "why",
		Usage:     "explain a master's state, and what is causing or preventing a failover",
		UsageText: "vedette why [NAME] [option ...]",
		Description: `Prints the findings of the most up-to-date sentinel (SENTINEL WHY), with suggested commands.
If NAME is a supervised Redis Cluster, all of its shards are shown.

    vedette why
    vedette why mymaster --sentinel 10.0.0.1:26379`,
	}, nil, func(c *cli.Context, d *admin.Deployment) error {
		masters, err := inspectMasters(c, d)
		if err != nil {
			return err
		}
		var lines []string
		setResult(c, masters)
		for i := range masters {
			lines = append(lines, console.Sentences(time.Now(), completeAll(masters[i].Why, commandCompleter(c)), screenStyle(std.Out))...)
		}
		return printLines(std.Out, lines)
	})
}

func historyCommand(std Streams) *cli.Command {
	return masterCommand(cli.Command{
		Name:      "history",
		Usage:     "list recent failovers and their outcomes",
		UsageText: "vedette history [NAME] [option ...]",
		Description: `The last 1000 records are replicated to all sentinels. They include restarts and restores
that may have lost writes. Redis Sentinel keeps no history.

    vedette history
    vedette history mymaster --details --count 1
    vedette history --json | jq '.[0]'`,
	}, []cli.Flag{
		&cli.IntFlag{Name: "count", Aliases: []string{"n"}, Value: 10, Usage: "`NUMBER` of records to show"},
		&cli.BoolFlag{Name: "details", DisableDefaultText: true, Usage: "show the steps and candidate replicas of each failover"},
		&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "print the result as JSON"},
	}, func(c *cli.Context, d *admin.Deployment) error {
		if c.Int("count") < 1 {
			return usagef("--count must be positive (see vedette history --help)")
		}
		records, stale, err := selectedHistory(c.Context, d, c.Int("count"))
		if stale != "" {
			fmt.Fprintf(std.Err, "Warning: the history may be out of date: %s.\n", admin.Printable(stale))
		}
		switch {
		case admin.IsUnknownCommand(err):
			return errors.New("failover history is not supported by Redis Sentinel")
		case err != nil:
			return withAuthHint(err)
		case c.Bool("json"):
			return writeJSON(std.Out, records)
		}
		return printLines(std.Out, console.History(time.Now(), records, c.Bool("details"), screenStyle(std.Out)))
	})
}

// withAuthHint appends a hint about the credential flags to authentication errors.
func withAuthHint(err error) error {
	switch {
	case client.IsLoginError(err):
		return fmt.Errorf("%w (pass credentials with --user and --password-file)", err)
	case errors.As(err, new(*resp.Error)):
		return err
	}
	return simplifyTimeout(err)
}
