package cli

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"github.com/urfave/cli/v2"
	"golang.org/x/sys/unix"

	"github.com/vedette-ha/vedette/backup"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resolver"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// This file holds the flags that the backup and restore commands share.

const locationVariable = "VEDETTE_BACKUP_LOCATION"

// repeated is a flag that may be given several times. Unlike a slice flag, it does not split at commas,
// which patterns and paths may contain.
type repeated []string

func (r *repeated) String() string { return strings.Join(*r, " ") }

func (r *repeated) Set(value string) error {
	*r = append(*r, value)
	return nil
}

func repeatedValues(c *cli.Context, name string) []string {
	if r, ok := c.Generic(name).(*repeated); ok {
		return *r
	}
	return nil
}

func workDirFlag() cli.Flag {
	return &cli.StringFlag{Name: "work-dir", EnvVars: []string{"VEDETTE_BACKUP_WORK_DIR"}, DefaultText: "$TMPDIR or /var/tmp",
		Usage: "`DIRECTORY` for temporary files, with room for one compressed backup"}
}

func identityFlag() cli.Flag {
	return &cli.GenericFlag{Name: "identity", Value: new(repeated), EnvVars: []string{"VEDETTE_BACKUP_IDENTITY"},
		Usage: "`FILE` with the age private key of an encrypted backup; may be repeated"}
}

func jsonFlag() cli.Flag {
	return &cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "print the result as JSON"}
}

// sourceFlags returns the flags that select a deployment, with or without sentinels.
func sourceFlags() []cli.Flag {
	return append([]cli.Flag{&cli.StringFlag{Name: "server", Aliases: []string{"cluster"},
		Usage: "`HOST:PORT` of a master or of any cluster node, instead of sentinels"}}, deploymentFlags()...)
}

func retentionFlags(keep string) []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "keep", EnvVars: []string{"VEDETTE_BACKUP_KEEP"}, DefaultText: keep, Usage: "keep this `PERIOD` restorable, such as 36h or 7d"},
		&cli.IntFlag{Name: "keep-last", DefaultText: "1", Usage: "keep at least this `NUMBER` of backups"},
		tierFlag("daily", "days"), tierFlag("weekly", "weeks"), tierFlag("monthly", "months"),
	}
}

func tierFlag(tier, periods string) cli.Flag {
	return &cli.StringFlag{Name: "keep-" + tier, EnvVars: []string{"VEDETTE_BACKUP_KEEP_" + strings.ToUpper(tier)},
		Usage: "also keep the last backup of this `NUMBER` of " + periods + ", without its stream"}
}

// parseRetention reads retentionFlags. fallback is the value of --keep unless that or --keep-last is set.
func parseRetention(c *cli.Context, fallback string) (r backup.Retention, err error) {
	keep := c.String("keep")
	if r.Last = c.Int("keep-last"); c.IsSet("keep-last") && r.Last < 1 {
		return r, usagef("--keep-last must be at least 1")
	}
	for i, count := range []*int{&r.Daily, &r.Weekly, &r.Monthly} {
		name := []string{"keep-daily", "keep-weekly", "keep-monthly"}[i]
		if *count, err = strconv.Atoi(cmp.Or(c.String(name), "0")); err != nil || *count < 0 {
			return r, usagef("--%s requires a number of backups, such as 12; got %q", name, c.String(name))
		}
	}
	if keep == "" && (r.Last > 0 || fallback == "" && max(r.Daily, r.Weekly, r.Monthly) > 0) {
		return r, nil
	}
	if keep = cmp.Or(keep, fallback); keep == "" {
		return r, usagef("specify what to keep, such as --keep 7d, --keep-last 3 or --keep-daily 7 (see %s --help)", c.Command.HelpName)
	}
	r.For, err = parsePeriod("--keep", keep)
	return r, err
}

// parsePeriod parses the value of a flag with [conf.ParsePeriod].
func parsePeriod(flag, text string) (time.Duration, error) {
	d, err := conf.ParsePeriod(text)
	if err != nil {
		return 0, usagef("%s requires a positive period, such as 90m, 36h, 7d or 6mo; got %q", flag, text)
	}
	return d, nil
}

// parseTime parses the value of --at. A time without a zone is in the zone of now.
func parseTime(text string, now time.Time) (time.Time, error) {
	if ago, ok := strings.CutSuffix(text, "ago"); ok {
		d, err := parsePeriod("--at", strings.TrimSpace(ago))
		return now.Add(-d), err
	}
	if seconds, err := strconv.ParseFloat(strings.TrimPrefix(text, "@"), 64); err == nil && seconds >= 1e9 && seconds < 1e10 {
		return time.UnixMicro(int64(seconds * 1e6)), nil
	}
	normal := strings.Replace(strings.Replace(text, " UTC", "Z", 1), " ", "T", 1)
	for _, clock := range []string{"2006-01-02T15:04:05", "2006-01-02T15:04"} {
		for _, zone := range []string{"Z07:00", "Z0700", " Z07:00", " Z0700", ""} {
			if t, err := time.ParseInLocation(clock+zone, normal, now.Location()); err == nil {
				return t, nil
			}
		}
	}
	return time.Time{}, usagef("--at requires a time such as 2026-03-01T14:05:00Z, \"2026-03-01 15:05:00\" (local), @1772373900 or \"10m ago\"; got %q", text)
}

// backupLocation returns the command's only argument.
func backupLocation(c *cli.Context) (string, error) {
	location := cmp.Or(c.Args().First(), os.Getenv(locationVariable))
	if location == "" || c.NArg() > 1 {
		return "", usagef("expected one backup location: a directory or s3://bucket/prefix (see %s --help)", c.Command.HelpName)
	}
	return location, nil
}

// storeOpener reads the flags that concern the store at a location.
type storeOpener func(c *cli.Context, location string, progress *progressLine) (*backup.Store, error)

func backupOptions(c *cli.Context, progress *progressLine) backup.Options {
	return backup.Options{WorkDir: workDir(c), EncryptTo: repeatedValues(c, "encrypt-to"), Identities: repeatedValues(c, "identity"),
		S3: storeOptions(c), Progress: progress.report}
}

// openStore is the storeOpener for a location that need not exist yet.
func openStore(c *cli.Context, location string, progress *progressLine) (*backup.Store, error) {
	return backup.Open(location, backupOptions(c, progress))
}

// openExistingStore is like openStore, but a directory must exist.
func openExistingStore(c *cli.Context, location string, progress *progressLine) (*backup.Store, error) {
	if _, err := os.Stat(location); err != nil && !strings.Contains(location, "://") {
		return nil, fmt.Errorf("there is no backup in %s: %w", location, errors.Unwrap(err))
	}
	return openStore(c, location, progress)
}

// workDir reads workDirFlag. The default prefers /var/tmp, because /tmp is often in memory.
func workDir(c *cli.Context) string {
	if dir := c.String("work-dir"); dir != "" {
		return dir
	}
	if os.Getenv("TMPDIR") == "" && unix.Access("/var/tmp", unix.W_OK) == nil {
		return "/var/tmp"
	}
	return os.TempDir()
}

// withSource reads sourceFlags, and calls use with the deployment.
func withSource(c *cli.Context, use func(*backup.Deployment) error) error {
	return withSourceSettings(c, func(d *backup.Deployment, _ *connSettings) error { return use(d) })
}

func withSourceSettings(c *cli.Context, use func(*backup.Deployment, *connSettings) error) error {
	server := c.String("server")
	settings, err := deploymentSettings(c, strings.Fields(server)...)
	if err != nil {
		return err
	}
	access, err := settings.access()
	if err != nil {
		return err
	}
	if _, _, err := net.SplitHostPort(server); c.IsSet("server") && err != nil {
		return usagef("--server requires host:port, such as 127.0.0.1:6379; got %q", server)
	}
	if !c.IsSet("timeout") {
		access.Timeout = sourceTimeout
	}
	settings.reloadCredentials(&access)
	if access.Node.Dial == nil { // otherwise the hosts resolve the names
		access.Lookup = resolver.System
	}
	d := admin.Open(access)
	defer d.Close()
	src, err := backup.Connect(c.Context, d, server)
	if err != nil && server == "" {
		return withAuthHint(err)
	}
	if err == nil {
		err = use(src, settings)
	}
	if server == "" && client.IsLoginError(err) {
		return fmt.Errorf("%w (pass the data servers' credentials with --data-user and --data-password-file)", err)
	}
	return withAuthHint(err)
}

// sourceTimeout is the default of --timeout for backups, which should outlast a slow command.
const sourceTimeout = 3 * time.Second

// plainLog returns a logger that writes sentences, for a command that an operator is waiting for.
func plainLog(out io.Writer) zerolog.Logger {
	printable := func(v any) string { return resp.Printable(fmt.Sprint(v)) }
	return zerolog.New(zerolog.ConsoleWriter{Out: out, NoColor: true, PartsOrder: []string{zerolog.MessageFieldName},
		FormatMessage: printable, FormatFieldValue: printable, FormatErrFieldValue: printable})
}
