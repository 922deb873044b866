package cli

import (
	"errors"
	"fmt"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/update"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// updateDeployment implements vedette init --update. The directory comes first, so that no process has a
// password that the directory lacks.
func updateDeployment(c *cli.Context, std Streams, d *bundle.Directory) error {
	dryRun, say := c.Bool("dry-run"), linePrinter(std)
	section := func(title, dryRunTitle string, lines []string) {
		if dryRun {
			title = dryRunTitle
		}
		for i, line := range lines {
			if i == 0 {
				say(title)
			}
			say("  " + line)
		}
	}
	if err := consultDeployment(c, std, d, "update", d.Spec.Addrs(d.Spec.Ports.Sentinel)); err != nil {
		return err
	}
	if c.Bool("drop-save-points") {
		d.Spec.DropSavePoints()
	}
	added, err := d.Update(time.Now(), dryRun)
	if err != nil {
		return err
	}
	section("Added to "+d.Path+":", "Would add to "+d.Path+":", added)
	report, err := update.Run(c.Context, d, dryRun)
	if err != nil {
		return fmt.Errorf("%w\nNo process was changed. Fix that, and run the command again", err)
	}
	changed, failed := report.Lines(update.Changed), report.Lines(update.Failed)
	section("Changed:", "Would change:", changed)
	section("Kept, although the reference deployment differs:", "Would keep, although the reference deployment differs:", report.Lines(update.Kept))
	if d.Spec.KeepsSavePoints && report.SavesBesideAOF {
		say("The servers save dump.rdb up to once a minute, which recovery does not need and which can delay writes.")
		say("Unless you copy that file as a backup, run: vedette init --update --drop-save-points")
	}
	section("Not updated:", "Cannot update:", failed)
	switch pending := d.Spec.AppliedRevision != d.Spec.Revision; {
	case len(failed) > 0:
		return errors.New("the update is incomplete; fix the above, and run the command again")
	case !pending && len(added) == 0:
		return printLines(std.Out, []string{"The deployment is already up to date."})
	case dryRun:
		return printLines(std.Out, []string{"Nothing was changed."})
	}
	if err := d.MarkApplied(); err != nil {
		return err
	}
	say("The deployment is up to date.")
	printBackupStep(std, d, "Update the backup host:")
	return printApplicationStep(std, d, applicationIntro)
}
