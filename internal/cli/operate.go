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

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/console"
	"github.com/vedette-ha/vedette/internal/tools/screen"
)

// What the commands about one master have in common: why, history, failover, pause, resume.

// masterCommand completes a command that takes the name of a master. The name may be left out
// if there is only one.
func masterCommand(c cli.Command, flags []cli.Flag, act func(*cli.Context, *admin.Deployment) error) *cli.Command {
	c.OnUsageError = badUsage
	c.Flags = append(flags, deploymentFlags()...)
	c.Action = func(c *cli.Context) error {
		if c.NArg() > 1 {
			return usagef("%s takes the name of one master; %q is more (see vedette %[1]s --help)", c.Command.Name, c.Args().Get(1))
		}
		a, err := access(c)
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

// lookAt asks all sentinels and servers, and returns the master that the command is about.
func lookAt(c *cli.Context, d *admin.Deployment) (*admin.Snapshot, *admin.Master, error) {
	p := d.Inspect(c.Context)
	switch len(p.Masters) {
	case 1:
		return p, &p.Masters[0], nil
	case 0:
		return nil, nil, nobodyKnows(p, d.Access())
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

// lookAtAll is lookAt for commands that take the name of a cluster, too: then it returns all of its masters, first
// those with the worst trouble.
func lookAtAll(c *cli.Context, d *admin.Deployment) ([]admin.Master, error) {
	p := d.Inspect(c.Context)
	switch {
	case len(p.Masters) == 0:
		return nil, nobodyKnows(p, d.Access())
	case len(p.Masters) > 1 && d.Access().Master == "":
		return nil, ambiguous(p)
	}
	slices.SortStableFunc(p.Masters, func(a, b admin.Master) int { return cmp.Compare(b.Health, a.Health) })
	return p.Masters, nil
}

// nobodyKnows says why there is no master in a picture.
func nobodyKnows(p *admin.Snapshot, a admin.Access) error {
	var refusals []string
	text, help := "no sentinel answers", "name others with --sentinel"
	for i := range p.Sentinels {
		s := &p.Sentinels[i]
		if s.Answered && a.Master != "" {
			return fmt.Errorf("the sentinels know no master %q; vedette status shows those they know", a.Master)
		}
		if s.Up { // it wants to know who we are
			text, help = "no sentinel lets this tool in", "--user and --password-file say who you are"
		}
		if !s.Answered {
			refusals = append(refusals, s.Addr+": "+s.Refusal)
		}
	}
	if len(refusals) == 0 {
		return errors.New("the sentinels watch no master")
	}
	return fmt.Errorf("%s (%s); %s", text, strings.Join(refusals, "; "), help)
}

// print shows lines, which may have texts of others in them.
func print(out io.Writer, lines []string) error {
	_, err := fmt.Fprintln(out, screen.Clean(strings.Join(lines, "\n")))
	return err
}

// say shows a line, as print does.
func say(out io.Writer, format string, args ...any) {
	_ = print(out, []string{fmt.Sprintf(format, args...)}) // an error only means that nobody reads the output any more
}

func whyCommand(std Streams) *cli.Command {
	return masterCommand(cli.Command{
		Name:      "why",
		Usage:     "explain the state of a master, and why there is a failover or not",
		UsageText: "vedette why [NAME] [option ...]",
		Description: `It asks the best informed sentinel, and names the command that helps.

    vedette why
    vedette why mymaster --sentinel 10.0.0.1:26379`,
	}, nil, func(c *cli.Context, d *admin.Deployment) error {
		masters, err := lookAtAll(c, d)
		if err != nil {
			return err
		}
		var lines []string
		for i := range masters {
			lines = append(lines, console.Sentences(time.Now(), masters[i].Why, screenStyle(std.Out))...)
		}
		return print(std.Out, lines)
	})
}

func historyCommand(std Streams) *cli.Command {
	return masterCommand(cli.Command{
		Name:      "history",
		Usage:     "list the last failovers and how they ended",
		UsageText: "vedette history [NAME] [option ...]",
		Description: `All sentinels keep the same list of the last thousand. Redis's sentinels keep none.

    vedette history
    vedette history mymaster --details --count 1
    vedette history --json | jq '.[0]'`,
	}, []cli.Flag{
		&cli.IntFlag{Name: "count", Aliases: []string{"n"}, Value: 10, Usage: "`number` of failovers"},
		&cli.BoolFlag{Name: "details", DisableDefaultText: true, Usage: "show each step, and the replicas"},
		&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "for programs"},
	}, func(c *cli.Context, d *admin.Deployment) error {
		if c.Int("count") < 1 {
			return usagef("--count takes a number above 0 (see vedette history --help)")
		}
		records, err := d.History(c.Context, d.Access().Master, c.Int("count"))
		switch {
		case admin.IsUnknownCommand(err):
			return errors.New("these are Redis's sentinels, which keep no history")
		case err != nil:
			return explain(err)
		case c.Bool("json"):
			return writeJSON(std.Out, records)
		}
		return print(std.Out, console.History(time.Now(), records, c.Bool("details"), screenStyle(std.Out)))
	})
}

// explain adds what helps when a sentinel does not let us in.
func explain(err error) error {
	var refused *resp.Error
	if !errors.As(err, &refused) {
		return describe(err)
	}
	switch refused.Prefix() {
	case "NOAUTH", "WRONGPASS":
		return fmt.Errorf("%w (--user and --password-file say who you are)", err)
	}
	return err
}
