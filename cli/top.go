package cli

import (
	"errors"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/top"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

func topCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "top",
		Usage:        "show a live view of health, throughput, replication lag and events",
		UsageText:    "vedette top [option ...]",
		Description:  topDescription,
		OnUsageError: badUsage,
		Flags: append(deploymentFlags(),
			&cli.DurationFlag{Name: "every", Value: time.Second, Usage: "`TIME` between updates"}),
		Action: func(c *cli.Context) error {
			if err := optionsOnly(c); err != nil {
				return err
			}
			if c.Duration("every") <= 0 {
				return usagef("--every must be positive, such as 1s (see vedette top --help)")
			}
			a, err := parseAccess(c)
			if err != nil {
				return err
			}
			if !screen.IsTerminal(std.Out) {
				return errors.New("top requires a terminal; use vedette status --watch instead")
			}
			d := admin.Open(a)
			defer d.Close()
			_, err = top.Run(c.Context, d, topOptions(c, std))
			return err
		},
	}
}

func topOptions(c *cli.Context, std Streams) top.Options {
	return top.Options{In: std.In, Out: std.Out, Interval: c.Duration("every"), Color: screenStyle(std.Out).Color}
}

const topDescription = `Press q to quit, Space to pause the display, and Tab to select the next master.

    vedette top
    vedette top --sentinel 10.0.0.1:26379 --master mymaster`
