package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/tools/sh"
)

// Streams are what a process reads and writes when it starts.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
	Title    func(string) // changes what ps shows; may be nil
}

// Run does what args, the program's name included, ask for, and returns the exit
// status. It blocks until that is done; a server or a sentinel ends when ctx does.
func Run(ctx context.Context, args []string, std Streams) int {
	if len(args) == 0 {
		args = []string{"vedette"}
	}
	args = programFirst(args)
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
		fmt.Fprintln(std.Err, "redis-benchmark is not part of Vedette. That of Redis or Valkey works with it: in Debian it is in the package redis-tools.")
		return 1
	}
	app := newApp(args, std)
	if len(args) > 2 && args[1] == "cli" {
		if args = managed(app, args); len(args) == 3 && args[2] == "-h" { // with a value it is the host
			args[2] = "--help"
		}
	}
	if inv, ok := redisForm(args, commandNames(app)); ok {
		return runRedisForm(ctx, inv, args, std)
	}
	if len(args) == 2 && isVersion(args[1]) {
		args = []string{args[0], "version"}
	}
	err := app.RunContext(ctx, optionsFirst(app, args))
	var status exitStatus
	switch {
	case err == nil:
		return 0
	case errors.As(err, &status):
		return int(status)
	}
	complain(std, err)
	return 1
}

// complain prints an error. Its text is made printable, since it may quote a server or a file.
func complain(std Streams, err error) {
	fmt.Fprintln(std.Err, "vedette: "+resp.PrintableLines(err.Error()))
}

// exitStatus ends a subcommand that has said all there is to say.
type exitStatus int

func (s exitStatus) Error() string { return fmt.Sprintf("exit status %d", int(s)) }

// statusError is nil for 0.
func statusError(status int) error {
	if status == 0 {
		return nil
	}
	return exitStatus(status)
}

// newApp returns the tree of subcommands. args is the whole command line.
func newApp(args []string, std Streams) *cli.App {
	return &cli.App{
		Name:        "vedette",
		Usage:       "a Redis-compatible data server, and a Sentinel with a quorum",
		UsageText:   "vedette COMMAND [argument ...]\nvedette FILE [--directive value ...]",
		Description: appDescription,
		Version:     buildVersion(),
		HideVersion: true,
		Reader:      std.In,
		Writer:      std.Out,
		ErrWriter:   std.Err,
		Suggest:     true,
		Commands: []*cli.Command{
			serverCommand(args, std), sentinelCommand(args, std), demoCommand(std),
			statusCommand(std), clusterCommand(std), topCommand(std), whyCommand(std), historyCommand(std), failoverCommand(std), pauseCommand(std), resumeCommand(std),
			drillCommand(std), clientCommand(std), pingCommand(std), watchCommand(std), recoverCommand(std),
			checkCommand(std), checkRDBCommand(std), checkAOFCommand(std), rdbCommand(std), migrateCommand(std), moduleCommand(std), completionCommand(std), manCommand(std), licencesCommand(std), versionCommand(std),
		},
		ExitErrHandler: func(*cli.Context, error) {}, // Run decides about the exit status
		OnUsageError:   badUsage,
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return unknownCommand(c)
			}
			return cli.ShowAppHelp(c)
		},
	}
}

const appDescription = `A Redis-compatible data server and a Sentinel in one binary.

Start a data server, and use it with this client or any other client of Redis:

    vedette server --port 6379
    vedette cli ping

Start a replica of it:

    vedette server --port 6380 --replicaof 127.0.0.1 6379

Watch both with three sentinels. Each has its own port and its own file, such as

    port 26379
    sentinel monitor mymaster 127.0.0.1 6379 2

Start a sentinel, and ask it where the master is:

    vedette sentinel sentinel.conf
    vedette cli -p 26379 sentinel get-master-addr-by-name mymaster

See it all fail over, on this machine, in under a minute:

    vedette demo

Files and command lines written for Redis work unchanged: "vedette redis.conf
--port 7000", "vedette sentinel.conf --sentinel", and a link called redis-server
or redis-sentinel that points to this binary.`

// badUsage is for flags that cannot be parsed.
func badUsage(c *cli.Context, err error, _ bool) error {
	command := "vedette"
	if c.Command.Name != command { // the app itself has its name
		command = c.Command.HelpName
	}
	return usagef("%v (see %s --help)", err, command)
}

// optionsOnly refuses arguments that are not options, since ignoring them would hide a mistake.
func optionsOnly(c *cli.Context) error {
	if !c.Args().Present() {
		return nil
	}
	return usagef("%s takes no arguments, only options; %q is neither (see vedette %[1]s --help)",
		c.Command.Name, c.Args().First())
}

// commandNames are all words that are subcommands and not files.
func commandNames(app *cli.App) []string {
	names := []string{"help", "h"}
	for _, c := range app.Commands {
		names = append(names, c.Names()...)
	}
	return names
}

func unknownCommand(c *cli.Context) error {
	typed := c.Args().First()
	text := fmt.Sprintf("%q is no command and no file", typed)
	if near := nearestCommand(typed, c.App); near != "" {
		text += fmt.Sprintf("; did you mean %q?", near)
	}
	return usagef("%s (see vedette --help)", text)
}
