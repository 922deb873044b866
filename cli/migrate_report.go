package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/importer"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

// migrationReporter returns a function that logs each new phase or problem, and the progress every five seconds.
func migrationReporter(d *importer.Driver) func(*importer.State) {
	var last string
	var at time.Time
	return func(s *importer.State) {
		if s == nil {
			return
		}
		if key := fmt.Sprint(s.Phase, s.Problem, s.Verified); key != last || time.Since(at) >= 5*time.Second {
			last, at = key, time.Now()
			d.Log("%s", describeProgress(s))
		}
	}
}

func describeProgress(s *importer.State) string {
	text := "Phase: " + string(s.Phase)
	if s.Phase == cutover.Copying {
		text += fmt.Sprintf(", %.1f MB sent", float64(s.CopiedBytes)/1e6)
	} else if s.LagBytes >= 0 && (s.Phase == cutover.Following || s.Phase == cutover.Open) {
		text += fmt.Sprintf(", lag %d bytes", s.LagBytes)
	}
	switch v := s.Verified; {
	case s.Phase != cutover.Following:
	case v == nil:
		text += ", verifying"
	default:
		text += fmt.Sprintf(", %d keys compared: %d different, %d unverified", v.Keys, v.Different, v.Unverified)
		if v.Example != "" {
			text += ", such as " + v.Example
		}
	}
	if s.Problem != "" {
		text += " (" + s.Problem + ")"
	}
	return text
}

func describePlan(p *importer.Plan) []string {
	lines := []string{fmt.Sprintf("Source: %s (%s)", strings.TrimSpace(p.Source+" "+p.MasterName), p.Product)}
	if p.TargetShards > 0 && !p.Cluster() {
		lines = append(lines, "The target has shards, and the source has none: applications need a cluster client.")
	} else if p.TargetShards == 0 && p.Cluster() {
		lines = append(lines, "The source is a Redis Cluster, and the target is not: clients in cluster mode must be reconfigured.")
	}
	for _, limit := range [][2]string{{"Writes to the source must stop: ", p.NoStream}, {"The source cannot be fenced durably: ", p.NoFence}, {"Rollback is impossible: ", p.NoWayBack}} {
		if limit[1] != "" {
			lines = append(lines, limit[0]+limit[1]+".")
		}
	}
	return lines
}

// describeUnverified says what the verification of the copy did not prove.
func describeUnverified(s *importer.State) (lines []string) {
	v := s.Verified
	switch {
	case v == nil && s.Phase == cutover.Open:
		return []string{"Warning: the copy was not verified."}
	case v == nil || s.Phase.Rank() > cutover.Open.Rank():
		return nil
	case v.Failure() != "":
		lines = append(lines, "Verification failed: "+v.Failure()+".")
	case v.Unverified > 0:
		lines = append(lines, fmt.Sprintf("Warning: %d of %d keys were copied but not verified, such as %s. They kept changing, "+
			"or their type cannot be compared. This does not block a cutover.", v.Unverified, v.Keys, v.Example))
	}
	for _, what := range v.Unchecked {
		lines = append(lines, "Warning: not verified: "+what+".")
	}
	return lines
}

func describeMigration(s *importer.State) []string {
	if s == nil {
		return []string{"No migration is in progress."}
	}
	lines := append(describePlan(&s.Plan), describeProgress(s))
	lines = append(lines, describeUnverified(s)...)
	if s.PauseMS > 0 {
		lines = append(lines, fmt.Sprintf("Writes paused for %d ms between closing one side and opening the other. "+
			"Clients wait longer: a proxy holds requests from about %d ms earlier until it has switched.", s.PauseMS, cutover.ProxyNotice.Milliseconds()))
	}
	for _, warning := range slices.Concat(s.UserWarnings, s.Warnings) {
		lines = append(lines, "Warning: "+warning)
	}
	if s.MemoryWarning != "" {
		lines = append(lines, "Warning: "+s.MemoryWarning+".")
	}
	if s.VolatileFence && s.Phase == cutover.Open {
		lines = append(lines, "The source refuses writes only until it restarts. Shut it down.")
	}
	if s.Fence == nil && s.Phase == cutover.Open {
		lines = append(lines, "The source is not fenced, so both sides are writable. What clients still write to the source is not copied.")
	} else if s.Fence != nil && s.Phase.Rank() < cutover.Fencing.Rank() {
		lines = append(lines, "Some processes of the source may still be fenced. vedette migrate run or abort lifts that once they respond.")
	}
	if s.Forced {
		lines = append(lines, "The rollback was forced: the target may have writes that the source lacks. vedette migrate verify lists them.")
	}
	if s.Diverged {
		lines = append(lines, "The source lost its fence, and may have writes that the target lacks. It does not follow the target.")
	}
	if s.Phase != cutover.RolledBack && !s.HasDriver() {
		lines = append(lines, "Neither side follows the other now. To resume: vedette migrate run "+strings.TrimSpace(s.Source+" "+s.SourceOptions))
	}
	switch outage := s.Status().Outage(time.Now()); {
	case outage != "":
		return append(lines, "OUTAGE: "+outage+". Applications may be unable to write to either side. To end that, run: vedette "+s.Status().WayOut())
	case s.Goal != "":
		return append(lines, "In progress: vedette migrate "+string(s.Goal))
	case s.Ready():
		return append(append(lines, adviseSnapshot(&s.Plan)...), "The source takes writes. Next: vedette migrate cutover")
	case s.Phase == cutover.Open:
		return append(lines, "The target takes writes. Point the applications to it. Next: vedette migrate finish")
	case s.Phase == cutover.RolledBack:
		return append(lines, "The source takes writes again. Point the applications to it. Next: vedette migrate finish")
	}
	return lines
}

func adviseSnapshot(p *importer.Plan) []string {
	if p.NoWayBack != "" {
		return nil
	}
	return []string{"Before the cutover, save a snapshot of the source and copy it elsewhere: afterward the source follows the target, even a FLUSHALL."}
}

// withSituation adds to the error of a command which side takes writes, or how to make one writable.
func withSituation(c *cli.Context, d *importer.Driver, err error) error {
	if err == nil || errors.As(err, new(exitStatus)) || c.String("until") == "check" {
		return err
	} else if errors.Is(err, context.Canceled) {
		err = errors.New("interrupted: run the same command to resume")
	}
	if situation := d.Situation(c.Context); situation != "" {
		return fmt.Errorf("%w. %s", err, resp.PrintableLines(situation))
	}
	return err
}

// forceRollback executes rollback --force, and says what it could not ensure.
func forceRollback(c *cli.Context, std Streams, d *importer.Driver) error {
	r, err := d.ForceRollback(c.Context, c.String("record"), importer.Request{Ignore: c.StringSlice("ignore")})
	if err != nil {
		return fmt.Errorf("no forced rollback: %w", err)
	}
	again := strings.TrimSpace("vedette migrate rollback --force " + r.SourceOptions)
	if c.IsSet("record") {
		again += " --record " + shellquote.Quote(c.String("record"))
	}
	lines := []string{"The source takes writes again. Point the applications to it.", r.Loss}
	if r.TargetClosed {
		lines = append(lines, "The target is closed to writes, also after a restart, and keeps its data.")
	} else {
		lines = append(lines, "The target could not be closed, so both sides may be writable when it returns. Keep clients away from it "+
			"until vedette migrate run or the command below has closed it.")
	}
	if !r.Recorded {
		lines = append(lines, "The target's sentinels do not know of this rollback: restart any proxy without --migrate-to. "+
			"Until they do, the key "+r.Key+" keeps the source from being fenced again.")
	}
	if r.Problem != "" {
		lines = append(lines, "Warning: a part of the source is still fenced: "+r.Problem)
	}
	if r.Problem != "" || !r.Recorded || !r.TargetClosed {
		lines = append(lines, "When all processes are back, run: "+again)
	}
	return migrateResult(c, std, r, lines, false, true)
}
