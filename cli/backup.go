package cli

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/backup"
	"github.com/vedette-ha/vedette/cli/internal/daemon"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/internal/exits"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

func backupCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "backup",
		Usage:     "back up a replica set or a cluster, once or continuously",
		UsageText: "vedette backup create|run|list|verify|prune LOCATION [option ...]",
		Description: `LOCATION is a directory or s3://bucket/prefix, and defaults to $` + locationVariable + `.
Backups are read over the replication protocol, from Vedette, Redis or Valkey. Use vedette restore
to bring the data back.

    vedette backup create /var/backups/vedette
    vedette backup run s3://backups/orders --every 6h --keep 14d
    vedette backup list s3://backups/orders`,
		HideHelpCommand: true,
		OnUsageError:    badUsage,
		Subcommands: []*cli.Command{backupCreateCommand(std), backupRunCommand(std), backupListCommand(std),
			backupVerifyCommand(std), backupPruneCommand(std)},
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usagef("unknown backup command %q; expected create, run, list, verify or prune (see vedette backup --help)", c.Args().First())
			}
			return cli.ShowSubcommandHelp(c)
		},
	}
}

// storeCommand adds the location argument and the store's flags to c. It passes the store to act,
// which must clear the progress line before it prints.
func storeCommand(c cli.Command, std Streams, open storeOpener, act func(*cli.Context, *backup.Store, *progressLine) error) *cli.Command {
	c.OnUsageError, c.Flags = badUsage, append(c.Flags, storeFlags()...)
	c.Action = func(c *cli.Context) error {
		progress := newProgressLine(std.Err)
		defer progress.clear()
		s, err := selectStore(c, open, progress)
		if err != nil {
			return err
		}
		return interrupted(c.Context, act(c, s, progress), std)
	}
	return &c
}

// selectStore opens a command's argument. Those that only read also accept a set of vedette.yaml.
func selectStore(c *cli.Context, open storeOpener, progress *progressLine) (*backup.Store, error) {
	if slices.Contains([]string{"restore", "list", "verify"}, c.Command.Name) {
		if s, err := openBackupOfSet(c, progress); s != nil || err != nil {
			return s, err
		}
	}
	location, err := backupLocation(c)
	if err != nil {
		return nil, err
	}
	return open(c, location, progress)
}

func printResult(c *cli.Context, std Streams, r backup.Result) error {
	if c.Bool("json") {
		return writeJSON(std.Out, r.JSON)
	}
	return printLines(std.Out, r.Text)
}

// interrupted gives an error that a signal has caused the usual exit status.
func interrupted(ctx context.Context, err error, std Streams) error {
	status := signalStatus(context.Cause(ctx))
	if err == nil || status == 0 {
		return err
	}
	printError(std, fmt.Errorf("interrupted: %w", err))
	return exitStatus(status)
}

// jobFlags returns the flags of the commands that take backups.
func jobFlags() []cli.Flag {
	return append([]cli.Flag{
		&cli.GenericFlag{Name: "encrypt-to", Value: new(repeated), EnvVars: []string{"VEDETTE_BACKUP_ENCRYPT_TO"},
			Usage: "encrypt for this age public `KEY`, or for those in a file; may be repeated"},
		workDirFlag(),
		&cli.DurationFlag{Name: "wait", Value: 5 * time.Minute, Usage: "`TIME` to wait for a slot migration to end"},
		&cli.BoolFlag{Name: "new-source", DisableDefaultText: true, Usage: "add to a location that holds another deployment's backups, or accept that this one has lost its data"},
	}, sourceFlags()...)
}

func newJob(c *cli.Context, d *backup.Deployment, s *backup.Store) *backup.Job {
	return &backup.Job{From: d, To: s, Version: buildVersion(), NewSource: c.Bool("new-source"), Wait: c.Duration("wait")}
}

func backupCreateCommand(std Streams) *cli.Command {
	return storeCommand(cli.Command{
		Name:      "create",
		Usage:     "take one backup",
		UsageText: "vedette backup create LOCATION [option ...]",
		Description: `Finds the servers through the sentinels, and reads a snapshot of each shard from an in-sync
replica, or else from the master. A backup exists only once it is complete.

    vedette backup create /var/backups/vedette --sentinel 10.0.0.1:26379
    vedette backup create s3://backups/orders --cluster 10.0.0.1:7001 --encrypt-to backup.pub`,
		Flags: append([]cli.Flag{jsonFlag()}, jobFlags()...),
	}, std, openStore, func(c *cli.Context, s *backup.Store, progress *progressLine) error {
		return withSource(c, func(d *backup.Deployment) error {
			job := newJob(c, d, s)
			job.Log = plainLog(progress)
			result, err := job.Create(c.Context)
			if progress.clear(); err != nil {
				return fmt.Errorf("no backup was stored: %w", err)
			}
			return printResult(c, std, result)
		})
	})
}

func backupRunCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "run",
		Usage:     "back up continuously, for point-in-time recovery",
		UsageText: "vedette backup run LOCATION [option ...]",
		Description: `Takes backups on a schedule, stores the replication stream between them every second, and
prunes old data. It follows failovers, and runs until it is stopped. It is never promoted, and does
not count for WAIT or min-replicas-to-write. Only one may run for each location.

    vedette backup run s3://backups/orders --every 6h --keep 14d --keep-monthly 12`,
		Flags: slices.Concat([]cli.Flag{
			&cli.StringFlag{Name: "every", Value: "24h", EnvVars: []string{"VEDETTE_BACKUP_EVERY"}, Usage: "`PERIOD` between backups"},
			&cli.BoolFlag{Name: "no-stream", DisableDefaultText: true, Usage: "take only the scheduled backups"},
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "log as JSON even on a terminal"},
		}, retentionFlags(defaultKeep), jobFlags(), storeFlags()),
		OnUsageError: badUsage,
		Action: func(c *cli.Context) error {
			location, err := backupLocation(c)
			if err != nil {
				return err
			}
			env := daemonEnv(os.Args, std)
			if env.Out = std.Err; c.Bool("json") {
				env.Out = &progressLine{out: std.Err} // is not a terminal
			}
			service := daemon.BeginService(env, exits.BackupKey(location))
			started, err := backUp(c, std, service, location)
			if errors.As(err, new(Signal)) {
				err = nil
			}
			if service.End(err); err != nil && started { // this is no usage error
				printError(std, err)
				err = exitStatus(1)
			}
			return interrupted(c.Context, err, std)
		},
	}
}

// backUp is the body of `vedette backup run`.
func backUp(c *cli.Context, std Streams, service *daemon.Service, location string) (started bool, err error) {
	s, err := openStore(c, location, newProgressLine(std.Err))
	if err != nil {
		return false, err
	}
	schedule := backup.Schedule{Stream: !c.Bool("no-stream")}
	if schedule.Every, err = parsePeriod("--every", c.String("every")); err != nil {
		return false, err
	}
	if schedule.Every < time.Second {
		return false, usagef("--every must be at least 1s")
	}
	if schedule.Keep, err = parseRetention(c, defaultKeep); err != nil {
		return false, err
	}
	return true, backup.Await(c.Context, service.Log(), func() error {
		return withSourceSettings(c, func(d *backup.Deployment, settings *connSettings) error {
			job := newJob(c, d, s)
			job.Log = service.Log()
			return service.RunJob(c.Context, func() error { return job.Run(c.Context, schedule) }, backupStartChecker(settings, location))
		})
	})
}

const defaultKeep = deployfile.DefaultKeep

func backupListCommand(std Streams) *cli.Command {
	return storeCommand(cli.Command{
		Name:      "list",
		Usage:     "show the backups, the restorable times, and each FLUSHALL or FLUSHDB",
		UsageText: "vedette backup list LOCATION [option ...]",
		Description: `Reads the descriptions and sizes of the objects, and those that backup run has found damaged. It
needs no key or running server. All times are in UTC, and can be passed to vedette restore --at.
The restore commands that it shows use --identity, by default the key in ./vedette-deploy.`,
		Flags: []cli.Flag{identityFlag(), jsonFlag()},
	}, std, func(c *cli.Context, location string, progress *progressLine) (*backup.Store, error) {
		if key := filepath.Join(deployfile.DefaultDirectory, bundle.IdentityFile); !c.IsSet("identity") && unix.Access(key, unix.R_OK) == nil {
			_ = c.Set("identity", key) // the flag exists
		}
		return openExistingStore(c, location, progress)
	}, func(c *cli.Context, s *backup.Store, progress *progressLine) error {
		result, err := s.List(c.Context)
		if progress.clear(); err != nil {
			return err
		}
		return printResult(c, std, result)
	})
}

func backupVerifyCommand(std Streams) *cli.Command {
	return storeCommand(cli.Command{
		Name:      "verify",
		Usage:     "read all backups and the stream back, and check them",
		UsageText: "vedette backup verify LOCATION [option ...]",
		Description: `Checks every object's checksum, decodes every key and command, and looks for missing parts of
the stream. It then restores each snapshot and the stream after it into a scratch server, which needs
the memory of one shard. Without --identity, encrypted objects are checked by their checksums only.

The exit status is 0 if everything is intact and restorable, and 1 otherwise.`,
		Flags: append([]cli.Flag{&cli.StringFlag{Name: "backup", Usage: "check only the backup with this `ID`, or the latest"},
			&cli.BoolFlag{Name: "no-replay", DisableDefaultText: true, Usage: "use no scratch server: faster and small, but misses failures that depend on the data"},
			&cli.BoolFlag{Name: "report", DisableDefaultText: true, Usage: "tell the sentinels if the last backup that they know of is unusable"},
			identityFlag(), workDirFlag(), jsonFlag()}, deploymentFlags()...),
	}, std, openExistingStore, func(c *cli.Context, s *backup.Store, progress *progressLine) error {
		if c.Bool("report") && c.IsSet("backup") {
			return usagef("--report cannot be combined with --backup")
		}
		v, err := s.Verify(c.Context, c.String("backup"), !c.Bool("no-replay"))
		if progress.clear(); v == nil {
			return err
		}
		if err == nil {
			err = printResult(c, std, v.Result)
		}
		if c.Bool("report") {
			err = errors.Join(err, withSource(c, func(d *backup.Deployment) error { return newJob(c, d, s).Report(c.Context, v) }))
		}
		if err == nil && !v.OK {
			return exitStatus(1)
		}
		return err
	})
}

func backupPruneCommand(std Streams) *cli.Command {
	return storeCommand(cli.Command{
		Name:      "prune",
		Usage:     "delete old backups, and the stream that only they need",
		UsageText: "vedette backup prune LOCATION --keep PERIOD|--keep-last|-daily|-weekly|-monthly NUMBER [option ...]",
		Description: `A backup stays if any option keeps it, and the newest always does. Days, weeks and months are in
UTC, and count only if they have a backup. Before anything is deleted, what takes its place is read
back. Objects that the store protects from deletion are left for a later prune.

    vedette backup prune /var/backups/vedette --keep 30d --keep-last 3 --dry-run
    vedette backup prune s3://backups/orders --keep 7d --keep-weekly 8 --keep-monthly 12`,
		Flags: append(retentionFlags(""), &cli.BoolFlag{Name: "dry-run", DisableDefaultText: true, Usage: "show what would be deleted"}, jsonFlag()),
	}, std, openExistingStore, func(c *cli.Context, s *backup.Store, progress *progressLine) error {
		keep, err := parseRetention(c, "")
		if err != nil {
			return err
		}
		result, err := s.Prune(c.Context, keep, c.Bool("dry-run"))
		if progress.clear(); err != nil {
			return err
		}
		return printResult(c, std, result)
	})
}
