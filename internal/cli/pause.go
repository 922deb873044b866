package cli

import (
	"errors"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/tools/admin"
)

func pauseCommand(std Streams) *cli.Command {
	return masterCommand(cli.Command{
		Name:      "pause",
		Usage:     "stop automatic failovers of a master, for planned work",
		UsageText: "vedette pause [NAME] [--for 30m] [option ...]",
		Description: `No sentinel fails the master over by itself until the time is over, or until vedette
resume. vedette failover still works.

    vedette pause mymaster --for 30m
    vedette resume mymaster`,
	}, []cli.Flag{
		&cli.DurationFlag{Name: "for", DefaultText: "no end", Usage: "`TIME` that the pause lasts, such as 30m"},
	}, func(c *cli.Context, d *admin.Deployment) error {
		masters, err := lookAtAll(c, d)
		if err != nil {
			return err
		}
		var args []any
		until := ""
		if span := c.Duration("for"); c.IsSet("for") {
			if span < time.Second {
				return usagef("--for takes a second or more, such as 30m (see vedette pause --help)")
			}
			args = []any{"FOR", int64(span / time.Second)}
			until = " until " + time.Now().Add(span).Format("15:04:05")
		}
		for i := range masters {
			m := &masters[i]
			if err := tell(c, d, m, append([]any{"SENTINEL", "PAUSE", m.Name}, args...)); err != nil {
				return err
			}
			say(std.Out, "Automatic failovers of %s are paused%s. vedette resume %s ends that.",
				admin.Printable(m.Name), until, admin.ShellQuote(m.Name))
		}
		return nil
	})
}

func resumeCommand(std Streams) *cli.Command {
	return masterCommand(cli.Command{
		Name:        "resume",
		Usage:       "allow automatic failovers again after vedette pause",
		UsageText:   "vedette resume [NAME] [option ...]",
		Description: "    vedette resume mymaster",
	}, nil, func(c *cli.Context, d *admin.Deployment) error {
		masters, err := lookAtAll(c, d)
		if err != nil {
			return err
		}
		for i := range masters {
			m := &masters[i]
			if err := tell(c, d, m, []any{"SENTINEL", "RESUME", m.Name}); err != nil {
				return err
			}
			say(std.Out, "Automatic failovers of %s are on again.", admin.Printable(m.Name))
		}
		return nil
	})
}

// tell has a sentinel change something that all agree on.
func tell(c *cli.Context, d *admin.Deployment, m *admin.Master, args []any) error {
	err := d.Propose(c.Context, m.Source, args...)
	if admin.IsUnknownCommand(err) {
		return errors.New("these are Redis's sentinels, which cannot pause")
	}
	return explain(err)
}

func listOr(list []string, none string) string {
	if len(list) == 0 {
		return none
	}
	return strings.Join(list, ", ")
}
