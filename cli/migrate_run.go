package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/importer"
	"github.com/vedette-ha/vedette/cli/internal/manage"
	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/cutover"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

const migrateRunDescription = `SOURCE is the HOST:PORT of a Redis or Valkey master, of one of its sentinels, or of any node of a
Redis Cluster. The target is the deployment of your profile or --sentinel, with or without shards,
in no-loss mode. The command checks compatibility, closes the target to writes, copies, verifies,
and follows the source until the cutover. It then makes the source follow the target, if it can,
until rollback or finish. Run it again to resume.

    vedette migrate run redis1:26379 --source-password-file redis.password
    vedette migrate cutover      # in another terminal

Exit status: 0 done, 1 blockers or differences, 2 refused, failed or interrupted, 3 rolled back by force.`

// minMigrationDeadline leaves time for two heartbeats of the driver.
const minMigrationDeadline = 2 * time.Second

func migrateRunCommands(std Streams) []*cli.Command {
	skipVerify := switchFlag("skip-verify", "do not compare the keys first")
	goal := func(g importer.Goal, usage, description string, flags ...cli.Flag) *cli.Command {
		return driverCommand(std, cli.Command{Name: string(g), Usage: usage, Flags: flags,
			Description: description + "\n\nIf vedette migrate run is not running, this command does the work, and needs the --source-* options.",
		}, func(c *cli.Context, d *importer.Driver) error { return migrateTo(c, std, d, g) })
	}
	accept := []cli.Flag{skipVerify, switchFlag("no-rollback", "accept that a rollback will be impossible"),
		switchFlag("writes-stopped", "confirm that no client writes to a source that cannot be followed or fenced")}
	return []*cli.Command{
		driverCommand(std, cli.Command{Name: "run", Usage: "copy a running Redis or Valkey into this deployment, and follow it",
			UsageText: "vedette migrate run [option ...] SOURCE", Description: migrateRunDescription,
			Flags: append([]cli.Flag{
				&cli.StringFlag{Name: "source-master", EnvVars: []string{"VEDETTE_SOURCE_MASTER"}, Usage: "`NAME` of the source's master, if its sentinels monitor several"},
				&cli.StringFlag{Name: "until", Value: "finish", Usage: "exit at `STEP`: check (changes nothing), verified, cutover (performs it) or finish"},
				switchFlag("replace", "overwrite the target's data"),
				switchFlag("scan", "copy with SCAN and DUMP instead of replication; needs --writes-stopped"),
				switchFlag("accept-blockers", "start although the compatibility check found blockers"),
				switchFlag("accept-shrink", "copy again although the source has lost most of its keys"),
				switchFlag("import-users", "create the source's ACL users on the target"),
				switchFlag("import-settings", "give the target the source's memory, timeout and notification settings"),
			}, accept...),
		}, func(c *cli.Context, d *importer.Driver) error { return migrateRun(c, std, d) }),
		driverCommand(std, cli.Command{Name: "status", Usage: "show the phase, lag and verification of the migration",
			Description: "Reads the sentinels' record. With --json, it prints null if there is no migration.",
		}, func(c *cli.Context, d *importer.Driver) error {
			s, err := d.Load(c.Context)
			if err != nil {
				return err
			}
			if d.NoteForced(s); s == nil {
				if closed, _ := d.TargetClosed(c.Context); closed { // the user may have access only to the sentinels
					d.Log("Warning: a migration that the sentinels no longer record has closed the target to writes. To reopen it: vedette migrate abort")
				}
			}
			return migrateResult(c, std, s, describeMigration(s), false, false)
		}),
		goal(importer.Cutover, "fence the source, and open the target",
			"Stops the source's sentinels from failing over, fences all its servers, and drains its stream.", accept...),
		goal(importer.Rollback, "close the target, and reopen the source with all writes",
			"Checks that the source can hold the data and has caught up. The target stays closed until finish.\n"+
				"With --force, the source is reopened even if the target is down, and the exit status is 3.",
			skipVerify, switchFlag("overwrite-source", "discard what a source that lost its fence may have accepted"),
			switchFlag("force", "reopen the source without the target, and lose the writes that it lacks"),
			&cli.StringFlag{Name: "record", DefaultText: "the one that cutover saved", Usage: "`FILE` with the source's original settings, for --force"}),
		goal(importer.Abort, "end a migration before the cutover", "Lifts any fence on the source. The target keeps what was copied, and takes writes again."),
		goal(importer.Finish, "end a migration after the cutover or rollback", "After a cutover, the source stays fenced and no longer follows. After a rollback, the target is reopened."),
	}
}

// driverCommand adds the flags for both sides to c.
func driverCommand(std Streams, c cli.Command, act func(*cli.Context, *importer.Driver) error) *cli.Command {
	c.UsageText, c.HideHelpCommand = cmp.Or(c.UsageText, "vedette migrate "+c.Name+" [option ...]"), true
	if c.Flags = append(c.Flags, switchFlag("json", "print the result as JSON")); c.Name != "status" {
		c.Flags = append(c.Flags, migrationSourceFlags()...)
	}
	c.Flags = append(c.Flags, deploymentFlags()...)
	c.Action = func(c *cli.Context) error {
		if takesSource := c.Command.Name == "run"; c.NArg() > 1 || takesSource != c.Args().Present() || takesSource && !isHostPort(c.Args().First()) {
			return usagef("usage: %s", strings.Replace(c.Command.UsageText, "SOURCE", "HOST:PORT", 1))
		}
		if c.IsSet("deadline") && c.Duration("deadline") < minMigrationDeadline {
			return usagef("--deadline must be at least %v", minMigrationDeadline)
		} else if c.IsSet("record") && !c.Bool("force") {
			return usagef("--record needs --force")
		}
		d := &importer.Driver{StateDir: stateDir(), Listen: c.String("listen"), Rate: int(c.Uint("rate")), AcceptShrink: c.Bool("accept-shrink"),
			Log: func(format string, args ...any) {
				if !c.Bool("quiet") {
					printLinef(std.Err, format, args...)
				}
			}}
		d.Alert = func(format string, args ...any) { printLinef(std.Err, format, args...) }
		d.Import = func(change desired.Change) error { return importChange(c, std, d, change) }
		settings, err := deploymentSettings(c)
		if err != nil {
			return err
		}
		a, err := settings.access()
		if err == nil && c.Command.Name != "status" {
			d.Source, d.SourceSentinel, err = sourceOptions(c)
			reloadSourceOptions(c, d)
		}
		if err != nil {
			return err
		}
		settings.reloadCredentials(&a)
		d.Target, d.ElectionWait = admin.Open(a), c.Duration("deadline")
		defer d.Target.Close()
		switch err = d.Resolve(c.Context); {
		case c.Bool("force") && !errors.As(err, new(admin.AmbiguousError)):
			return forceRollback(c, std, d)
		case err != nil:
			err = withTargetAuthHint(err)
		default:
			err = act(c, d)
		}
		return withSituation(c, d, err)
	}
	return &c
}

func migrationSourceFlags() (flags []cli.Flag) {
	for _, f := range [][2]string{
		{"user", "ACL `USER` for the source's data servers"},
		{"password-file", "`FILE` containing that password (or set $VEDETTE_SOURCE_PASSWORD)"},
		{"sentinel-user", "ACL `USER` for the source's sentinels"},
		{"sentinel-password-file", "`FILE` containing that password, if different (or set $VEDETTE_SOURCE_SENTINEL_PASSWORD)"},
		{"cacert", "CA certificate `FILE` for verifying the source"},
		{"cert", "client certificate `FILE` for the source"},
		{"key", "private key `FILE` for --source-cert"},
		{"sni", "server `NAME` in the source's certificates"},
	} {
		flags = append(flags, &cli.StringFlag{Name: "source-" + f[0], Usage: f[1], EnvVars: []string{"VEDETTE_SOURCE_" + strings.ToUpper(strings.ReplaceAll(f[0], "-", "_"))}})
	}
	return append(flags,
		&cli.BoolFlag{Name: "source-tls", DisableDefaultText: true, EnvVars: []string{"VEDETTE_SOURCE_TLS"}, Usage: "connect to the source with TLS; implied by its other TLS options"},
		&cli.StringFlag{Name: "listen", EnvVars: []string{"VEDETTE_MIGRATE_LISTEN"}, DefaultText: "a free port", Usage: "`[HOST]:PORT` at which the source reaches this process, to follow the target"},
		&cli.StringSliceFlag{Name: "ignore", Usage: "`HOST:PORT,...` of source servers or sentinels that are permanently gone"},
		&cli.DurationFlag{Name: "deadline", DefaultText: "15s without a writable side, otherwise 1m", Usage: "`TIME` after which a step that makes no progress is given up"},
		&cli.UintFlag{Name: "rate", Value: 20000, Usage: "check and verify at most `N` keys per second; 0 for no limit"},
		switchFlag("quiet", "do not print progress to standard error"))
}

// sourceOptions returns the logins for the source. They never come from the target's profile.
func sourceOptions(c *cli.Context) (server, sentinel client.Options, err error) {
	server = client.Options{Username: c.String("source-user"), AuthOptional: true}
	files := tlsconfig.Files{CACert: c.String("source-cacert"), Cert: c.String("source-cert"), Key: c.String("source-key")}
	if c.Bool("source-tls") || files.CACert+files.Cert+c.String("source-sni") != "" {
		if server.TLS, err = tlsconfig.ClientConfig(tlsconfig.ClientOptions{Files: files, ServerName: c.String("source-sni")}); err != nil {
			return server, sentinel, err
		}
	}
	if server.Password, err = password(c.String("source-password-file"), "VEDETTE_SOURCE_PASSWORD"); err != nil {
		return server, sentinel, err
	}
	sentinel = server
	own, err := password(c.String("source-sentinel-password-file"), "VEDETTE_SOURCE_SENTINEL_PASSWORD")
	sentinel.Username, sentinel.Password = c.String("source-sentinel-user"), cmp.Or(own, server.Password)
	return server, sentinel, err
}

// sourceFiles returns the source's options that name files.
func sourceFiles() []string {
	return []string{"source-password-file", "source-sentinel-password-file", "source-cacert", "source-cert", "source-key"}
}

// reloadSourceOptions is [connSettings.reloadCredentials] for the source.
func reloadSourceOptions(c *cli.Context, d *importer.Driver) {
	for _, name := range sourceFiles() {
		if stat, err := os.Stat(c.String(name)); err == nil && !stat.Mode().IsRegular() {
			return // a pipe can be read only once
		}
	}
	for i, side := range []*client.Options{&d.Source, &d.SourceSentinel} {
		side.Reload = func(o client.Options) client.Options {
			if server, sentinel, err := sourceOptions(c); err == nil {
				current := []client.Options{server, sentinel}[i]
				o.Password, o.TLS = current.Password, current.TLS
			}
			return o
		}
	}
}

// describeSourceOptions returns the options for the source as shell words.
func describeSourceOptions(c *cli.Context) string {
	var words []string
	if c.Bool("source-tls") {
		words = append(words, "--source-tls")
	}
	for _, name := range append(sourceFiles(), "source-user", "source-sentinel-user", "source-sni", "listen") {
		if value := c.String(name); value != "" {
			words = append(words, "--"+name, shellquote.Quote(value))
		}
	}
	return strings.Join(words, " ")
}

// withTargetAuthHint is withAuthHint for commands that also log in to a source.
func withTargetAuthHint(err error) error {
	if client.IsLoginError(err) {
		return fmt.Errorf("the target: %w (--user and --password-file are for the target; the source has --source-user and --source-password-file)", err)
	}
	return withAuthHint(err)
}

func migrateRun(c *cli.Context, std Streams, d *importer.Driver) error {
	until := c.String("until")
	if !slices.Contains([]string{"check", "verified", "cutover", "finish"}, until) {
		return usagef("--until must be check, verified, cutover or finish")
	}
	s, err := d.Load(c.Context)
	switch {
	case err != nil:
		return withTargetAuthHint(err)
	case s == nil:
		if err := startMigration(c, std, d); err != nil || until == "check" {
			return err
		}
	case s.Source != c.Args().First() || until == "check":
		return fmt.Errorf("a migration from %s is in the phase %s: resume it, or end it with vedette migrate abort or finish", admin.Printable(s.Source), s.Phase)
	case c.Bool("scan") && s.NoStream == "":
		return errors.New("this migration uses replication: run vedette migrate abort, and start again with --scan")
	default:
		if err := importOnResume(c, std, d, s); err != nil {
			return err
		} else if until == "verified" {
			if err := d.DiscardVerification(c.Context); err != nil {
				return err
			}
		}
	}
	report := migrationReporter(d)
	s, err = d.Run(c.Context, true, func(s *importer.State) bool {
		if report(s); s == nil || s.Reached(importer.Rollback) {
			return true
		}
		copied := s.Phase != cutover.Starting && s.Phase != cutover.Copying
		return until == "verified" && s.Verified != nil || until == "cutover" && copied
	})
	switch {
	case err != nil:
		return err
	case s == nil && until != "finish":
		return errors.New("another command has ended the migration")
	case until == "cutover" && s.Goal == importer.Rollback:
		return errors.New("a rollback is in progress: vedette migrate rollback completes it, and vedette migrate cutover cancels it")
	case until == "cutover":
		return migrateTo(c, std, d, importer.Cutover)
	}
	return migrateResult(c, std, s, describeMigration(s), s != nil && s.Phase == cutover.Following && !s.Ready(), s != nil && s.Forced)
}

// startMigration checks both sides, imports users and settings, and records the migration.
func startMigration(c *cli.Context, std Streams, d *importer.Driver) error {
	plan := importer.Plan{Source: c.Args().First(), MasterName: c.String("source-master"), Replace: c.Bool("replace")}
	if c.Bool("scan") {
		plan.NoStream = importer.ChosenScan
	}
	v, err := d.Survey(c.Context, plan, c.String("until") == "check")
	if err != nil {
		return err
	}
	v.CheckImports(c.Bool("import-users"), c.Bool("import-settings"))
	lines := append(describePlan(&v.Plan), adviseSnapshot(&v.Plan)...)
	offer := func(flag, action string) {
		if c.Bool(flag) {
			lines = append(lines, "--"+flag+" "+action)
		} else {
			lines = append(lines, "Not imported: only --"+flag+" "+action)
		}
	}
	for _, f := range v.Findings {
		lines = append(lines, fmt.Sprintf("%-9s %s: %s", f.Level, strings.TrimSuffix(f.Area+": "+f.Subject, ": "), f.Detail))
	}
	for _, u := range v.Users {
		offer("import-users", "imports the user "+u.User)
	}
	for _, name := range slices.Sorted(maps.Keys(v.Settings)) {
		offer("import-settings", fmt.Sprintf("sets %s %q", name, v.Settings[name]))
	}
	if v.ReplyVersion != "" {
		lines = append(lines, "The migration sets reply-version "+v.ReplyVersion+", so that replies keep the source's fields.")
	}
	blocked := !c.Bool("accept-blockers") && slices.ContainsFunc(v.Findings, func(f migration.Finding) bool { return f.Level == migration.Blocker })
	if blocked {
		lines = append(lines, "Nothing was changed. Resolve the blockers, or pass --accept-blockers.")
	}
	if blocked || c.String("until") == "check" {
		return migrateResult(c, std, v, lines, blocked, false)
	}
	for _, line := range lines {
		d.Log("%s", line)
	}
	if v.NoStream != "" && !c.Bool("writes-stopped") {
		return errors.New("writes to the source must stop before it is copied with SCAN and DUMP: stop them, and pass --writes-stopped")
	}
	s := v.NewState()
	s.SourceOptions, s.Imported = describeSourceOptions(c), pendingImports(c, s)
	if err := applyImports(c, std, d, v, s.Imported); err != nil {
		return err
	}
	if warning := d.SetReplyVersion(v); warning != "" {
		printLinef(std.Err, "Warning: %s", warning)
	}
	return d.Begin(c.Context, s)
}

// pendingImports returns the given --import-* options that have not been applied. Repeating one would undo later
// changes to the target.
func pendingImports(c *cli.Context, s *importer.State) []string {
	return slices.DeleteFunc([]string{"import-users", "import-settings"}, func(name string) bool { return !c.Bool(name) || slices.Contains(s.Imported, name) })
}

// importOnResume applies the --import-* options that earlier runs lacked.
func importOnResume(c *cli.Context, std Streams, d *importer.Driver, s *importer.State) error {
	options := pendingImports(c, s)
	if len(options) == 0 {
		return nil
	} else if s.Phase.Rank() > cutover.Following.Rank() {
		printLinef(std.Err, "Warning: --%s is ignored once the cutover has begun. Use vedette user set or vedette config set.", options[0])
		return nil
	}
	v, err := d.SurveyImports(c.Context, s.Plan)
	if err == nil {
		v.CheckImports(slices.Contains(options, "import-users"), false)
		for _, f := range v.Findings {
			printLinef(std.Err, "Warning: %s: %s", strings.TrimSuffix(f.Area+": "+f.Subject, ": "), f.Detail)
		}
		err = applyImports(c, std, d, v, options)
	}
	if err == nil {
		err = d.Submit(c.Context, func(s *importer.State) error {
			s.Imported = append(s.Imported, pendingImports(c, s)...)
			if slices.Contains(options, "import-users") {
				s.Users = v.Baseline
			}
			return nil
		})
	}
	return err
}

// applyImports gives the target the users and settings that the --import-* options select.
func applyImports(c *cli.Context, std Streams, d *importer.Driver, v *importer.Survey, options []string) error {
	var changes []desired.Change
	if slices.Contains(options, "import-users") {
		changes = append(changes, v.Users...)
	}
	if slices.Contains(options, "import-settings") && len(v.Settings) > 0 {
		changes = append(changes, desired.Change{Op: desired.SetSettings, Settings: v.Settings})
	}
	for _, change := range changes {
		if err := importChange(c, std, d, change); err != nil {
			return err
		}
	}
	return nil
}

func importChange(c *cli.Context, std Streams, d *importer.Driver, change desired.Change) error {
	g, err := manage.Open(d.Target, d.Target.Inspect(c.Context))
	if err == nil {
		err = applyChange(c, g, std.Err, change, "Imported "+cmp.Or(change.User, "the settings")+".")
	}
	if err != nil {
		return explainRefusal(err)
	}
	return nil
}

// migrateTo sets a goal, and waits until it is reached or withdrawn.
func migrateTo(c *cli.Context, std Streams, d *importer.Driver, goal importer.Goal) error {
	request := importer.Request{Goal: goal, Ignore: c.StringSlice("ignore"), SkipVerify: c.Bool("skip-verify"),
		NoRollback: c.Bool("no-rollback"), WritesStopped: c.Bool("writes-stopped"), OverwriteSource: c.Bool("overwrite-source"),
		DeadlineMS: c.Duration("deadline").Milliseconds(), RequestID: rand.Text()}
	var back []string
	s, err := d.Load(c.Context)
	d.Remember(s)
	if err == nil && s == nil && goal == importer.Abort {
		var closed bool
		if closed, err = d.TargetClosed(c.Context); closed { // committing a record proves that there is no other
			err = d.Begin(c.Context, &importer.State{Phase: cutover.Starting, Request: request})
		}
	}
	if err == nil && s != nil && !s.HasDriver() { // a goal that cannot be executed must not be recorded
		err = d.CheckAccess(c.Context, s, goal)
	}
	if err == nil && s != nil {
		back, err = d.CheckIgnored(c.Context, s, request)
	}
	if err != nil {
		return withTargetAuthHint(err)
	}
	var asked *importer.State // the last proposal, which may have been committed even if it failed
	err = d.Submit(c.Context, func(s *importer.State) error {
		s.Ignore = slices.DeleteFunc(s.Ignore, func(addr string) bool { return slices.Contains(back, addr) })
		d.NoteForced(s)
		err := s.Ask(request)
		if err == nil {
			asked = s
		}
		return err
	})
	if asked == nil {
		return err
	} else if err == nil || errors.Is(err, importer.ErrNoMigration) { // a driver may have executed an earlier proposal
		report := migrationReporter(d)
		s, err = d.Run(c.Context, false, func(s *importer.State) bool {
			report(s)
			return s == nil || s.Reached(goal) || s.Refusal != "" || s.Goal != goal && s.Goal != ""
		})
	}
	switch {
	case errors.Is(err, context.Canceled):
		return fmt.Errorf("interrupted, but the %s is still requested, and vedette migrate run performs it: run the same command to resume", goal)
	case err != nil && asked.Goal == goal && d.MayBePending(c.Context, asked):
		return fmt.Errorf("%w. The %s may still be requested, in which case vedette migrate run performs it: see vedette migrate status", err, goal)
	case err != nil:
		return err
	case s != nil && s.Refusal != "" && !s.Reached(goal):
		return fmt.Errorf("no %s: %s", goal, admin.Printable(s.Refusal))
	case !s.Reached(goal):
		return fmt.Errorf("no %s: another command has changed the migration", goal)
	}
	return migrateResult(c, std, s, describeMigration(s), false, s != nil && s.Forced)
}
