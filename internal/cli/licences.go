package cli

import (
	"errors"
	"runtime/debug"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/tools/licences"
)

func licencesCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:         "licences",
		Aliases:      []string{"licenses"},
		Usage:        "print the licences of the libraries in this binary",
		UsageText:    "vedette licences",
		OnUsageError: badUsage,
		Action: func(c *cli.Context) error {
			if err := optionsOnly(c); err != nil {
				return err
			}
			build, ok := debug.ReadBuildInfo()
			if !ok {
				return errors.New("this binary does not say what it was built from")
			}
			return licences.Write(std.Out, build)
		},
	}
}
