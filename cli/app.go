package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/host"
	"github.com/vedette-ha/vedette/cli/internal/logging"
	"github.com/vedette-ha/vedette/cli/internal/sh"
	"github.com/vedette-ha/vedette/internal/resp"
)

// Streams holds the standard streams of the process.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
	Title    func(string) // sets the process title; may be nil
	Units    fs.FS        // the files of deploy/systemd, for vedette install
}

// Run executes the command line in args, which includes the program name, and returns the exit status.
// A server or sentinel runs until ctx is done.
func Run(ctx context.Context, args []string, std Streams) int {
	if len(args) == 0 {
		args = []string{"vedette"}
	}
	args = shiftProgramName(args)
	if isShell(args[0]) {
		shell := sh.Shell{In: std.In, Out: std.Out, Err: std.Err}
		if std.Out == io.Writer(os.Stdout) {
			shell.Exec = sh.Replace
		}
		return shell.Run(ctx, args[1:])
	}
	if status, ok := redisCheck(args, std); ok {
		return status
	}
	switch redisProgram(args[0]) {
	case "redis-cli":
		args = append([]string{"vedette", "cli"}, args[1:]...)
	case "redis-benchmark":
		fmt.Fprintln(std.Err, "redis-benchmark is not part of Vedette. Use the one from Redis or Valkey (Debian package: redis-tools).")
		return 1
	}
	app := newApp(args, std)
	if len(args) > 2 && args[1] == "cli" {
		if args = translateClusterArgs(app, args); len(args) == 3 && args[2] == "-h" { // followed by a value, -h means --host
			args[2] = "--help"
		}
	}
	if inv, ok := parseRedisStyle(args, commandNames(app)); ok {
		return runRedisStyle(ctx, inv, args, std)
	}
	if len(args) == 2 && isVersion(args[1]) {
		args = []string{args[0], "version"}
	}
	pool := new(host.Pool)
	defer pool.Close()
	app.Metadata = map[string]any{poolKey: pool}
	err := app.RunContext(ctx, optionsFirst(app, args))
	if err == nil {
		return 0
	}
	status := exitStatus(1)
	if !errors.As(err, &status) {
		printError(std, err)
	}
	if hint, ok := app.Metadata[hintKey].(string); ok {
		printError(std, errors.New(hint))
	}
	return int(status)
}

// printError prints err with control characters escaped, since it may quote a server or a file.
func printError(std Streams, err error) {
	fmt.Fprintln(logging.Errors(std.Err), "vedette: "+resp.PrintableLines(err.Error()))
}

// exitStatus is an error that sets the exit status without printing a message.
type exitStatus int

func (s exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// statusError returns status as an exitStatus, or nil for 0.
func statusError(status int) error {
	if status == 0 {
		return nil
	}
	return exitStatus(status)
}

// newApp returns the tree of subcommands. args is the whole command line.
func newApp(args []string, std Streams) *cli.App {
	groups := commandGroups(args, std)
	commands := flatten(groups)
	applyConventions(commands, args, std)
	return &cli.App{
		Name:                  "vedette",
		Usage:                 "high availability for Redis: a data server, a Raft-based Sentinel and a proxy",
		UsageText:             "vedette COMMAND [argument ...]\nvedette FILE [--directive value ...]",
		Description:           appDescription,
		Version:               buildVersion(),
		HideVersion:           true,
		Reader:                std.In,
		Writer:                std.Out,
		ErrWriter:             std.Err,
		Suggest:               true,
		Commands:              commands,
		CustomAppHelpTemplate: appHelpTemplate(groups),
		ExitErrHandler:        func(*cli.Context, error) {}, // Run sets the exit status
		OnUsageError:          badUsage,
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return unknownCommand(c)
			}
			return cli.ShowAppHelp(c)
		},
	}
}

const appDescription = `Run a complete deployment on this host, and crash its master:

    vedette dev
    vedette dev crash        # in another terminal

Set up a secure deployment on three hosts, and check it:

    vedette init 10.0.0.1 10.0.0.2 10.0.0.3
    vedette apply
    vedette status

Run a single data server, and connect with the built-in client or any Redis client:

    vedette server --port 6379
    vedette cli ping

Redis configuration files and command lines work unchanged: use "vedette redis.conf
--port 7000", "vedette sentinel.conf --sentinel", or a symlink to this binary named
redis-server or redis-sentinel.`

// badUsage explains a flag parsing error and points to --help.
func badUsage(c *cli.Context, err error, _ bool) error {
	command := "vedette"
	if c.Command.Name != command { // a subcommand, not the root
		command = c.Command.HelpName
	}
	return usagef("%s (see %s --help)", describeFlagError(c.Command.Flags, err), command)
}

// optionsOnly rejects positional arguments, since ignoring them would hide a typo.
func optionsOnly(c *cli.Context) error {
	if !c.Args().Present() {
		return nil
	}
	return usagef("%s takes no positional arguments; got %q (see vedette %[1]s --help)",
		c.Command.Name, c.Args().First())
}

// commandNames returns the names and aliases of all subcommands.
func commandNames(app *cli.App) []string {
	names := []string{"help", "h"}
	for _, c := range app.Commands {
		names = append(names, c.Names()...)
	}
	return names
}

func unknownCommand(c *cli.Context) error {
	typed := c.Args().First()
	text := fmt.Sprintf("%q is not a command or a file", typed)
	if near := nearestCommand(typed, c.App); near != "" {
		text += fmt.Sprintf("; did you mean %q?", near)
	}
	return usagef("%s (see vedette --help)", text)
}
