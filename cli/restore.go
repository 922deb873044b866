package cli

import (
	"cmp"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/backup"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

func restoreCommand(std Streams) *cli.Command {
	return storeCommand(cli.Command{
		Name:      "restore",
		Usage:     "restore a backup into a running deployment, or for a new server",
		UsageText: "vedette restore SOURCE [--at TIME] [--match PATTERN] [--to-dir DIRECTORY] [option ...]",
		Description: `SOURCE is a set of vedette.yaml, a backup location (see vedette backup) or an RDB file. If only
one set has a backup, it may be omitted. The restore verifies the data, shows what it will replace, and
asks. By default it replaces the whole dataset of the master that the sentinels name with the latest
data, after saving a rescue file. Clients get -LOADING meanwhile.

An interrupted restore leaves the old data or the new, and can be run again. Keys whose TTL has
passed stay expired.

    vedette restore orders
    vedette restore /var/backups/vedette
    vedette restore s3://backups/orders --at 2026-03-01T14:05:00Z
    vedette restore s3://backups/orders --at "10m ago" --match 'cart:*'
    vedette restore s3://backups/orders --to-dir /var/lib/vedette`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "at", Usage: "restore the data as of `TIME`: 2026-03-01T14:05:00Z, \"2026-03-01 15:05\" (local) or \"10m ago\""},
			&cli.StringFlag{Name: "backup", Usage: "restore the backup with this `ID`, or the latest, without the stream"},
			&cli.GenericFlag{Name: "match", Value: new(repeated), Usage: "restore only keys that match this glob `PATTERN`, and leave the rest; may be repeated"},
			&cli.GenericFlag{Name: "db", Value: new(repeated), Usage: "restore only the keys of this database `NUMBER`, and leave the rest; may be repeated"},
			&cli.StringFlag{Name: "to-dir", Usage: "write dump.rdb into this `DIRECTORY` for a new server, and contact none"},
			&cli.BoolFlag{Name: "aof", DisableDefaultText: true, Usage: "with --to-dir, write appendonlydir instead, for a server with appendonly yes"},
			&cli.StringFlag{Name: "for", DefaultText: "the server that wrote the backup", Usage: "with --to-dir, write for this `SERVER`: vedette, " + convertTargets},
			&cli.StringFlag{Name: "owner", DefaultText: "the directory's owner", Usage: "with --to-dir, give the files to `USER[:GROUP]`"},
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, DisableDefaultText: true, Usage: "skip the confirmation prompt"},
			&cli.BoolFlag{Name: "dry-run", DisableDefaultText: true, Usage: "verify the data, check it against the target and show the plan, but change nothing"},
			&cli.BoolFlag{Name: "allow-eviction", DisableDefaultText: true, Usage: "with --match or --db, proceed even if the keys exceed maxmemory"},
			&cli.StringFlag{Name: "rescue-dir", Value: ".", Usage: "`DIRECTORY` for the rescue file of --match and --db"},
			&cli.DurationFlag{Name: "wait", Value: 30 * time.Minute, Usage: "`TIME` to wait for the replicas to sync, counted from the last progress"},
			identityFlag(), workDirFlag(), jsonFlag(),
		}, sourceFlags()),
	}, std, openRestoreSource, func(c *cli.Context, s *backup.Store, progress *progressLine) (err error) {
		var outErr error
		r := &backup.Restore{From: s, DryRun: c.Bool("dry-run"), AllowEviction: c.Bool("allow-eviction"),
			RescueDir: c.String("rescue-dir"), Wait: c.Duration("wait"), AOF: c.Bool("aof")}
		r.Confirm = func(question string) (bool, error) { return confirmRestore(c, std, question) }
		r.Print = func(lines ...string) {
			if progress.clear(); !c.Bool("json") {
				_ = printLines(std.Out, lines) // fails only if the output is closed
			}
		}
		r.Done = func(result any) {
			if progress.clear(); c.Bool("json") {
				outErr = writeJSON(std.Out, result)
			}
		}
		if err := parseRestore(c, r); err != nil {
			return err
		}
		if dir := c.String("to-dir"); dir != "" {
			err = r.ToDirectory(c.Context, dir)
		} else {
			err = withSource(c, func(d *backup.Deployment) error { return r.ToDeployment(c.Context, d) })
		}
		return cmp.Or(err, outErr)
	})
}

func isRegularFile(path string) bool {
	stat, err := os.Stat(path)
	return err == nil && stat.Mode().IsRegular()
}

// openRestoreSource is like openExistingStore, but also accepts an RDB file.
func openRestoreSource(c *cli.Context, location string, progress *progressLine) (*backup.Store, error) {
	if isRegularFile(location) {
		return backup.OpenFile(location, backupOptions(c, progress)), nil
	}
	return openExistingStore(c, location, progress)
}

// parseRestore reads the flags that select the data.
func parseRestore(c *cli.Context, r *backup.Restore) (err error) {
	r.Backup, r.Patterns = c.String("backup"), repeatedValues(c, "match")
	// An unset shell variable must not turn a narrow restore into a complete one.
	for _, name := range []string{"backup", "to-dir"} {
		if c.IsSet(name) && c.String(name) == "" {
			return usagef("--%s is empty", name)
		}
	}
	if c.IsSet("at") {
		if r.At, err = parseTime(c.String("at"), time.Now()); err != nil {
			return err
		}
	}
	for _, text := range repeatedValues(c, "db") {
		db, err := strconv.Atoi(text)
		if err != nil || db < 0 {
			return usagef("--db requires a database number; got %q", text)
		}
		r.Databases = append(r.Databases, db)
	}
	asks := !c.Bool("yes") && !c.Bool("dry-run") && !c.IsSet("to-dir")
	switch {
	case c.IsSet("at") && c.IsSet("backup"):
		return usagef("--at and --backup exclude each other")
	case isRegularFile(r.From.String()) && r.Point != backup.Point{}:
		return usagef("--at and --backup need a backup location, but %s is a file", r.From)
	case asks && c.Bool("json"):
		return usagef("--json requires --yes or --dry-run")
	}
	return parseFileOptions(c, r)
}

func parseFileOptions(c *cli.Context, r *backup.Restore) error {
	for _, name := range []string{"aof", "for", "owner"} {
		if c.IsSet(name) && !c.IsSet("to-dir") && (name != "aof" || c.Bool(name)) {
			return usagef("--%s requires --to-dir", name)
		}
	}
	if c.IsSet("for") && !r.SetProduct(c.String("for")) {
		return usagef("--for must be vedette, %s", convertTargets)
	}
	if c.IsSet("owner") {
		if err := r.SetOwner(c.String("owner")); err != nil {
			return usagef("--owner: %v", err)
		}
	}
	return nil
}

func confirmRestore(c *cli.Context, std Streams, question string) (bool, error) {
	if c.Bool("yes") {
		return true, nil
	}
	if in, isFile := std.In.(*os.File); isFile && !screen.IsTerminal(in) {
		return false, usagef("cannot ask for confirmation without a terminal; use --yes")
	}
	return confirmStart(c.Context, std, "\n"+question+" [y/N] "), nil
}
