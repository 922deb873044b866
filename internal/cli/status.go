package cli

import (
	"context"
	"encoding/json"
	"io"
	"os"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/term"

	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/console"
	"github.com/vedette-ha/vedette/internal/tools/top"
)

func statusCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "status",
		Usage:        "show masters, replicas and sentinels on one screen, and what is wrong",
		UsageText:    "vedette status [option ...]",
		Description:  statusDescription,
		OnUsageError: badUsage,
		Flags: append(deploymentFlags(), passFlag(),
			&cli.StringSliceFlag{Name: "cluster", Usage: "`HOST:PORT,...` of nodes of a Redis Cluster, which has no sentinels; one is enough"},
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "for programs"},
			&cli.BoolFlag{Name: "watch", Aliases: []string{"w"}, DisableDefaultText: true, Usage: "go on until Ctrl-C; on a terminal, this is vedette top"},
			&cli.DurationFlag{Name: "every", Value: 2 * time.Second, Usage: "with --watch: the `TIME` between two updates"},
		),
		Action: func(c *cli.Context) error {
			if err := optionsOnly(c); err != nil {
				return err
			}
			a, err := access(c)
			if err != nil {
				return err
			}
			if c.Duration("every") <= 0 {
				return usagef("--every takes a time above 0, such as 2s (see vedette status --help)")
			}
			d := admin.Open(a)
			defer d.Close()
			if nodes := c.StringSlice("cluster"); len(nodes) > 0 {
				return clusterStatus(c, std, d, nodes)
			}
			show := showStatus
			if c.Bool("json") {
				show = jsonStatus
			}
			switch {
			case !c.Bool("watch"):
				p := admin.AfterElection(c.Context, d.Inspect, (*admin.Snapshot).Electing)
				if len(p.Masters) == 0 { // the address may be that of a cluster's node
					if _, err := d.Cluster(c.Context, a.Sentinels); err == nil {
						return clusterStatus(c, std, d, a.Sentinels)
					}
				}
				return after(show(std.Out, p, screenStyle(std.Out)), p.Health)
			case !c.Bool("json") && isTerminal(std.In) && isTerminal(std.Out):
				last, err := top.Run(c.Context, d, topOptions(c, std))
				return after(err, last)
			}
			return watchStatus(c.Context, d, std, c.Duration("every"), show)
		},
	}
}

const statusDescription = `Name one sentinel: the command finds the others through it. Redis's sentinels work, too.
A Redis Cluster has no sentinels: name one of its nodes with --cluster.

The exit status is 0 if all is well, 1 if clients are served but something needs a hand,
2 if a master is down or no sentinel answers, and 3 if the sentinel that was asked is cut
off from the others: it cannot know, so ask another one. Writes lost within the last
hour are shown next to the verdict, and do not change the exit status.

    vedette status
    vedette status --sentinel 10.0.0.1:26379,10.0.0.2:26379 --master mymaster
    vedette status --cluster 10.0.0.1:7000
    vedette status --watch
    vedette status --json | jq -r '.warnings[].text'

Passwords come from files or the environment, where ps does not show them:

    vedette status --user monitor --password-file /run/secrets/sentinel --data-password-file /run/secrets/redis

VEDETTE_SENTINELS and VEDETTE_MASTER stand for --sentinel and --master.`

// after is the exit status of what has been shown.
func after(err error, h admin.Health) error {
	if err != nil {
		return err
	}
	return statusError(int(h))
}

func showStatus(out io.Writer, p *admin.Snapshot, s console.Style) error {
	return print(out, console.Status(p, s))
}

func jsonStatus(out io.Writer, p *admin.Snapshot, _ console.Style) error {
	return writeJSON(out, p)
}

func writeJSON(out io.Writer, v any) error {
	text, err := json.MarshalIndent(v, "", "  ")
	if err == nil {
		err = print(out, []string{string(text)}) // escapes that this adds mean the same characters to a parser
	}
	return err
}

// watchStatus writes one picture after the other, for files, pipes and programs. The exit status is
// that of the last.
func watchStatus(ctx context.Context, d *admin.Deployment, std Streams, every time.Duration,
	show func(io.Writer, *admin.Snapshot, console.Style) error) error {
	tick := time.NewTicker(every)
	defer tick.Stop()
	last := admin.Healthy
	for {
		p := d.Inspect(ctx)
		if ctx.Err() != nil { // it broke off
			return statusError(int(last))
		}
		last = p.Health
		if err := show(std.Out, p, screenStyle(std.Out)); err != nil {
			return err
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return statusError(int(last))
		}
	}
}

// screenStyle is what out can show: colours only on a terminal whose user wants them.
func screenStyle(out io.Writer) (s console.Style) {
	f, ok := out.(*os.File)
	if !ok || !isTerminal(out) {
		return s
	}
	if width, _, err := term.GetSize(int(f.Fd())); err == nil {
		s.Width = width
	}
	s.Color = os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb"
	return s
}
