package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/migration"
	"github.com/vedette-ha/vedette/internal/admin/profile"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/plural"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

// Exit statuses of vedette migrate. As with diff, 1 is a result and 2 is a failure.
const (
	migrateFound      = 1
	migrateFailed     = 2
	migrateIncomplete = 3
)

func migrateCommand(std Streams) *cli.Command {
	failing := func(err error) error {
		if err == nil || errors.As(err, new(exitStatus)) {
			return err
		}
		printError(std, err)
		return exitStatus(migrateFailed)
	}
	command := &cli.Command{
		Name:        "migrate",
		Usage:       "move a running Redis or Valkey into a deployment, or back",
		UsageText:   "vedette migrate run SOURCE\nvedette migrate status|cutover|rollback|abort|finish\nvedette migrate check HOST:PORT [--to TARGET]\nvedette migrate verify A B",
		Description: "run copies and follows the source, and cutover opens the target. status, check and verify are read-only.",
		Subcommands: append(migrateRunCommands(std), migrateCheckCommand(std), migrateVerifyCommand(std)),
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usagef("unknown migrate command %q (see vedette migrate --help)", c.Args().First())
			}
			return cli.ShowSubcommandHelp(c)
		},
	}
	for _, sub := range append([]*cli.Command{command}, command.Subcommands...) {
		action := sub.Action
		sub.Action = func(c *cli.Context) error { return failing(action(c)) }
		sub.OnUsageError = func(c *cli.Context, err error, isSub bool) error { return failing(badUsage(c, err, isSub)) }
	}
	return command
}

func migrateFlags(extra ...cli.Flag) []cli.Flag {
	return append(append(extra,
		&cli.UintFlag{Name: "rate", Value: 20000, Usage: "read at most `N` keys per second; 0 for no limit"},
		switchFlag("json", "print the result as JSON"),
		switchFlag("quiet", "do not print progress to standard error"),
		&cli.DurationFlag{Name: "timeout", Value: 10 * time.Second, Usage: "`TIME` to wait for a connection or a reply"},
	), credentialFlags()...)
}

// migrateEndpoints parses exactly n address arguments.
func migrateEndpoints(c *cli.Context, n int) (all []migration.Endpoint, err error) {
	for _, addr := range c.Args().Slice() {
		if !isHostPort(addr) {
			return nil, usagef("%q is not host:port (see vedette migrate %s --help)", addr, c.Command.Name)
		}
		// One side of a migration is usually another deployment, which must not get the profile's password.
		options, err := credentialsFor(c, addr, true)
		if err != nil {
			return nil, err
		}
		all = append(all, migration.Endpoint{Addr: addr, Client: options, Timeout: c.Duration("timeout")})
	}
	if len(all) != n {
		return nil, usagef("usage: %s", c.Command.UsageText)
	}
	if c.Duration("timeout") <= 0 {
		return nil, usagef("--timeout must be positive")
	}
	return all, nil
}

// migrateProgress prints a line per second, or redraws one on a terminal. Call end before other output.
func migrateProgress(c *cli.Context, std Streams) (show migration.Progress, end func()) {
	bar, last := &progressBar{out: std.Err, live: screen.IsTerminal(std.Err)}, time.Now()
	return func(done, total int64) {
		if !c.Bool("quiet") && time.Since(last) >= time.Second {
			last = time.Now()
			bar.show(int(done), int(max(done, total, 1)), "keys scanned")
		}
	}, bar.end
}

func migrateCheckCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "check",
		Usage:     "list incompatibilities between a running server or sentinel and the target",
		UsageText: "vedette migrate check [option ...] HOST:PORT",
		Description: `Reads the command statistics, modules, directives, ACL rules, function libraries and the
type of each key. Changes nothing.

    vedette migrate check redis1:6379
    vedette migrate check vedette1:6379 --to redis-7.0

Targets: ` + strings.Join(migration.Targets(), ", ") + `.
A newer release is treated as the newest of these.

Exit status: 0 no blockers, 1 blockers, 2 the check failed, 3 no blockers but a part could
not be checked.`,
		Flags: migrateFlags(
			&cli.StringFlag{Name: "to", Value: "vedette", Usage: "the `TARGET` of the migration"},
			switchFlag("sharded", "the target has shards: name other databases, and sample cross-slot commands with MONITOR"),
			&cli.UintFlag{Name: "max-keys", Usage: "stop after about `N` keys; 0 reads all"},
		),
		Action: func(c *cli.Context) error { return migrateCheck(c, std) },
	}
}

func migrateCheck(c *cli.Context, std Streams) error {
	endpoints, err := migrateEndpoints(c, 1)
	if err != nil {
		return err
	}
	target, err := migration.ParseTarget(c.String("to"))
	if err != nil {
		return err
	}
	show, end := migrateProgress(c, std)
	r, err := checkWithEitherLogin(c, endpoints[0],
		migration.CheckOptions{Target: target, Sharded: c.Bool("sharded"), Rate: int(c.Uint("rate")), MaxKeys: int64(c.Uint("max-keys")), Progress: show})
	if end(); err != nil {
		dropHint(c) // a source does not belong in the target's profile
		return withAuthHint(err)
	}
	lines := []string{fmt.Sprintf("%s: %s (%s), to %s", r.Address, r.Server, r.Mode, r.Target)}
	for _, f := range r.Findings {
		lines = append(lines, fmt.Sprintf("%-9s %s: %s", f.Level, strings.TrimSuffix(f.Area+": "+f.Subject, ": "), f.Detail))
	}
	blockers, unchecked := r.Count(migration.Blocker), r.Count(migration.Unchecked)
	lines = append(lines, fmt.Sprintf("%s, %s, %d unchecked; %s scanned.",
		plural.Count(blockers, "blocker"), plural.Count(r.Count(migration.Warning), "warning"), unchecked, plural.Count(int(r.Keys), "key")))
	return migrateResult(c, std, r, lines, blockers > 0, unchecked > 0)
}

// checkWithEitherLogin checks e, which may be a sentinel on an unusual port. If it rejects the data servers' login,
// the sentinels' login is tried.
func checkWithEitherLogin(c *cli.Context, e migration.Endpoint, o migration.CheckOptions) (*migration.Report, error) {
	rejected := rejectedLogin(c.Context, e)
	if rejected == nil {
		return migration.Check(c.Context, e, o)
	}
	s, err := settingsFor(c, e.Addr, true)
	if err != nil || s.profile.RoleOf(e.Addr) != profile.Unlisted {
		return nil, rejected
	}
	if e.Client, err = s.options(profile.Sentinel); err != nil || e.Client.Password == "" || rejectedLogin(c.Context, e) != nil {
		return nil, rejected
	}
	return migration.Check(c.Context, e, o)
}

// rejectedLogin returns an error only if e rejects its credentials. The check itself reports any other failure.
func rejectedLogin(ctx context.Context, e migration.Endpoint) error {
	ctx, cancel := context.WithTimeout(ctx, e.Timeout)
	defer cancel()
	conn, err := client.Dial(ctx, "tcp", e.Addr, e.Client)
	if err == nil {
		conn.Close()
	}
	if client.IsLoginError(err) {
		return fmt.Errorf("connect to %s: %w", e.Addr, err)
	}
	return nil
}

// migrateResult prints the result, and returns its exit status.
func migrateResult(c *cli.Context, std Streams, result any, lines []string, found, incomplete bool) error {
	if !c.Bool("json") {
		fmt.Fprintln(std.Out, resp.PrintableLines(strings.Join(lines, "\n")))
	} else if err := writeJSON(std.Out, result); err != nil {
		return err
	}
	switch {
	case found:
		return exitStatus(migrateFound)
	case incomplete:
		return exitStatus(migrateIncomplete)
	}
	return nil
}

func migrateVerifyCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:      "verify",
		Usage:     "compare the data of two live servers or clusters",
		UsageText: "vedette migrate verify [option ...] A B",
		Description: `A and B are the HOST:PORT of Vedette, Redis or Valkey servers. Compares the type, value and
TTL of every key in all databases, and the function libraries. Changes nothing. A cluster node
selects its whole cluster, except that a master and its own replica are compared as two servers.

Clients may keep writing: a key that differs is reread, and is reported only if the difference
persists. Large keys are read in pages; each page counts as one key for --rate.

Exit status: 0 equal, 1 different, 2 the comparison failed, 3 no differences but some keys
could not be verified.`,
		Flags: migrateFlags(
			&cli.DurationFlag{Name: "settle", Value: time.Second, Usage: "`TIME` for which a difference must persist"},
			&cli.DurationFlag{Name: "ttl-tolerance", Value: time.Second, Usage: "`TIME` by which the expiry of a key may differ"},
			&cli.UintFlag{Name: "max-listed", Value: 100, Usage: "list at most `N` keys; all are counted"},
			&cli.StringFlag{Name: "b-user", Usage: "ACL `USER` for B, if different from --user"},
			&cli.StringFlag{Name: "b-password-file", Usage: "`FILE` containing the password for B, if different (or set $VEDETTE_B_PASSWORD)"},
		),
		Action: func(c *cli.Context) error { return migrateVerify(c, std) },
	}
}

func migrateVerify(c *cli.Context, std Streams) error {
	endpoints, err := migrateEndpoints(c, 2)
	if err != nil {
		return err
	}
	if c.Duration("settle") <= 0 || c.Duration("ttl-tolerance") < 0 {
		return usagef("--settle must be positive, and --ttl-tolerance must not be negative")
	}
	b := &endpoints[1].Client
	if c.IsSet("b-user") {
		b.Username = c.String("b-user")
	}
	if own, err := password(c.String("b-password-file"), "VEDETTE_B_PASSWORD"); err != nil {
		return err
	} else if own != "" {
		b.Password = own
	}
	show, end := migrateProgress(c, std)
	r, err := migration.Verify(c.Context, endpoints[0], endpoints[1], migration.VerifyOptions{Rate: int(c.Uint("rate")),
		Settle: c.Duration("settle"), TTLTolerance: c.Duration("ttl-tolerance"), MaxListed: int(c.Uint("max-listed")), Progress: show})
	if end(); err != nil {
		return err
	}
	var lines []string
	for _, m := range r.Differences {
		lines = append(lines, fmt.Sprintf("different  db %d %s: %s", m.DB, m.Key, m.Reason))
	}
	for _, m := range r.UnverifiedKeys {
		lines = append(lines, fmt.Sprintf("unverified db %d %s: %s", m.DB, m.Key, m.Reason))
	}
	for _, what := range r.Unchecked {
		lines = append(lines, "unchecked  "+what)
	}
	lines = append(lines, fmt.Sprintf("Compared %s of %s: %d different, %d unverified.", plural.Count(int(r.Keys), "key"), r.Scope, r.Different, r.Unverified))
	return migrateResult(c, std, r, lines, r.Different > 0, r.Unverified > 0 || len(r.Unchecked) > 0)
}
