package cli

import (
	"errors"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

func pauseCommand(std Streams) *cli.Command {
	return masterCommand(cli.Command{
		Name:      "pause",
		Usage:     "pause automatic failovers for maintenance",
		UsageText: "vedette pause [NAME] [--for 30m] [option ...]",
		Description: `Suppresses automatic failovers on all sentinels until --for elapses or you run vedette resume.
Manual failovers still work. If NAME is a supervised Redis Cluster, all its shards are paused.

    vedette pause mymaster --for 30m
    vedette resume mymaster`,
	}, []cli.Flag{
		&cli.DurationFlag{Name: "for", DefaultText: "until resumed", Usage: "`TIME` to pause for, such as 30m"},
	}, func(c *cli.Context, d *admin.Deployment) error {
		masters, err := inspectMasters(c, d)
		if err != nil {
			return err
		}
		var args []any
		until := ""
		if span := c.Duration("for"); c.IsSet("for") {
			if span < time.Second {
				return usagef("--for must be at least 1s, such as 30m (see vedette pause --help)")
			}
			args = []any{"FOR", int64(span / time.Second)}
			until = " until " + time.Now().Add(span).Format("15:04:05")
		}
		for i := range masters {
			m := &masters[i]
			if err := propose(c, d, m, append([]any{"SENTINEL", "PAUSE", m.Name}, args...)); err != nil {
				return err
			}
			printLinef(std.Out, "Automatic failovers of %s are paused%s. To resume: vedette resume %s",
				admin.Printable(m.Name), until, shellquote.Quote(m.Name))
		}
		return nil
	})
}

func resumeCommand(std Streams) *cli.Command {
	return masterCommand(cli.Command{
		Name:      "resume",
		Usage:     "resume automatic failovers",
		UsageText: "vedette resume [NAME] [--standby-not-promoted] [option ...]",
		Description: `Ends a pause started with vedette pause.

    vedette resume mymaster

With --standby-not-promoted, it instead lets a site serve that has had a cold start and cannot reach its
distant standby. If the standby was promoted after all, the writes that this site then accepts are lost.`,
	}, []cli.Flag{
		&cli.BoolFlag{Name: "standby-not-promoted", Usage: "end the wait of confirm-cold-start"},
	}, func(c *cli.Context, d *admin.Deployment) error {
		masters, err := inspectMasters(c, d)
		if err != nil {
			return err
		}
		if c.Bool("standby-not-promoted") {
			return confirmSite(c, std, d, &masters[0])
		}
		for i := range masters {
			m := &masters[i]
			if err := propose(c, d, m, []any{"SENTINEL", "RESUME", m.Name}); err != nil {
				return err
			}
			printLinef(std.Out, "Automatic failovers of %s are resumed.", admin.Printable(m.Name))
		}
		return nil
	})
}

// confirmSite ends the wait of confirm-cold-start.
func confirmSite(c *cli.Context, std Streams, d *admin.Deployment, m *admin.Master) error {
	if err := d.Propose(c.Context, m.Source, "SENTINEL", "RESUME", m.Name, "STANDBY-NOT-PROMOTED"); err != nil {
		return withAuthHint(err)
	}
	printLinef(std.Out, "The active site of %s is confirmed.", admin.Printable(m.Name))
	return nil
}

// propose sends SENTINEL PAUSE or RESUME to one sentinel, which replicates the change to its peers.
func propose(c *cli.Context, d *admin.Deployment, m *admin.Master, args []any) error {
	err := d.Propose(c.Context, m.Source, args...)
	if admin.IsUnknownCommand(err) {
		return errors.New("pausing failovers is not supported by Redis Sentinel")
	}
	return withAuthHint(err)
}

func listOr(list []string, none string) string {
	if len(list) == 0 {
		return none
	}
	return strings.Join(list, ", ")
}
