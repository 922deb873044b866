package cli

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/text/screen"
)

// This file arranges the commands, and applies the conventions that they share. TestCommandConventions checks them.

// helpGroup is a section of vedette --help.
type helpGroup struct {
	title    string
	commands []*cli.Command
}

// commandGroups returns all commands. args is the whole command line.
func commandGroups(args []string, std Streams) []helpGroup {
	group := func(title string, commands ...*cli.Command) helpGroup { return helpGroup{title, commands} }
	return []helpGroup{
		group("Try it", devCommand(std), demoCommand(std)),
		group("Deploy", initCommand(std), applyCommand(std), installCommand(std), uninstallCommand(std), restartCommand(std), migrateCommand(std), clusterCommand(std)),
		group("Observe", statusCommand(std), topCommand(std), whyCommand(std), historyCommand(std), watchCommand(std), pingCommand(std)),
		group("Fail over", failoverCommand(std), pauseCommand(std), resumeCommand(std), acknowledgeCommand(std), quarantineCommand(std), drillCommand(std), recoverCommand(std)),
		group("Configure", configCommand(std), userCommand(std), rotatePasswordCommand(std), rotateCommand(std)),
		group("Work with data", clientCommand(std), backupCommand(std), restoreCommand(std), rdbCommand(std), moduleCommand(std)),
		group("Check files", checkCommand(std), checkStartCommand(std), checkRDBCommand(std), checkAOFCommand(std)),
		group("Run a process", serverCommand(args, std), sentinelCommand(args, std), proxyCommand(std)),
		group("About", versionCommand(std), completionCommand(std), manCommand(std), licencesCommand(std)),
	}
}

func flatten(groups []helpGroup) (commands []*cli.Command) {
	for _, g := range groups {
		commands = append(commands, g.commands...)
	}
	return commands
}

// appHelpTemplate lists the groups in their own order; urfave/cli would sort them by title.
func appHelpTemplate(groups []helpGroup) string {
	var b strings.Builder
	for _, g := range groups {
		fmt.Fprintf(&b, "\n   %s:\n", g.title)
		for _, c := range g.commands {
			fmt.Fprintf(&b, "     %-18s %s\n", strings.Join(c.Names(), ", "), c.Usage)
		}
	}
	b.WriteString("\n   vedette COMMAND --help describes a command.")
	return strings.Replace(cli.AppHelpTemplate, `{{template "visibleCommandCategoryTemplate" .}}`, b.String(), 1)
}

// walkCommands calls visit for each command and its subcommands, with a path such as "cluster remove".
func walkCommands(commands []*cli.Command, parent string, visit func(path string, c *cli.Command)) {
	for _, c := range commands {
		if c.Name == "help" { // added by urfave/cli
			continue
		}
		path := strings.TrimSpace(parent + " " + c.Name)
		visit(path, c)
		walkCommands(c.Subcommands, path, visit)
	}
}

func hasFlag(c *cli.Command, name string) bool {
	return slices.ContainsFunc(c.Flags, func(f cli.Flag) bool { return slices.Contains(f.Names(), name) })
}

// applyConventions gives --json to every command that reports or changes something, and makes the destructive
// ones ask.
func applyConventions(commands []*cli.Command, args []string, std Streams) {
	walkCommands(commands, "", func(path string, c *cli.Command) {
		if len(c.Subcommands) == 0 && !hasFlag(c, "json") && !hasOwnFormat(path) {
			addJSONOutcome(c, path, args, std)
		}
		if question := destructiveCommands()[path]; question != nil {
			addConfirmation(c, question, std)
		}
	})
}

// hasOwnFormat reports whether a command runs until it is stopped, or prints a document in a fixed format.
func hasOwnFormat(path string) bool {
	return slices.Contains([]string{"server", "sentinel", "proxy", "top", "watch", "check-start", "rdb json", "drill report", "completion", "man", "licences"}, path)
}

// destructiveCommands returns the question of each command that does not ask by itself. It is empty if the options
// make the command harmless.
func destructiveCommands() map[string]func(*cli.Context) string {
	about := func(format string) func(*cli.Context) string {
		return func(c *cli.Context) string { return questionAbout(format, c.Args().First()) }
	}
	always := func(question string) func(*cli.Context) string {
		return func(*cli.Context) string { return question }
	}
	with := func(flag string, question func(*cli.Context) string) func(*cli.Context) string {
		return func(c *cli.Context) string {
			if !c.Bool(flag) {
				return ""
			}
			return question(c)
		}
	}
	return map[string]func(*cli.Context) string{
		"cluster remove":  about("Remove %s from its cluster, and empty it?"),
		"cluster replace": about("Replace %s, and empty it?"),
		"cluster free":    about("End the supervision and no-loss mode of the cluster of %s?"),
		"user delete":     about("Delete the user %q on all servers, and close its connections?"),
		"backup prune": func(c *cli.Context) string {
			return questionAbout("Delete the backups in %s that these options do not keep?", cmp.Or(c.Args().First(), os.Getenv(locationVariable)))
		},
		"cluster fix": with("accept-data-loss", about("Perform repairs that lose data in the cluster of %s?")),
		"migrate run": with("replace", about("Replace the data of this deployment with that of %s?")),
		"migrate rollback": func(c *cli.Context) string {
			return cmp.Or(with("force", always("Reopen the source, and lose the target's writes that it lacks?"))(c),
				with("overwrite-source", always("Discard the writes that the source took after the cutover?"))(c))
		},
		"migrate finish": always("End the migration? It cannot be rolled back afterward."),
	}
}

// questionAbout returns "" without a subject, which is a usage error.
func questionAbout(format, subject string) string {
	if subject == "" {
		return ""
	}
	return fmt.Sprintf(format, subject)
}

// addConfirmation makes a command ask on a terminal. Without one it proceeds, as scripts expect.
func addConfirmation(command *cli.Command, question func(*cli.Context) string, std Streams) {
	command.Flags = append(command.Flags, &cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, DisableDefaultText: true, Usage: "skip the confirmation prompt"})
	action := command.Action
	command.Action = func(c *cli.Context) error {
		asks := question(c) != "" && !c.Bool("yes") && !c.Bool("dry-run") && screen.IsTerminal(std.In)
		if asks && !confirm(Streams{In: std.In, Out: std.Err})(question(c)+" [y/N] ") {
			return errors.New("nothing was changed")
		}
		return action(c)
	}
}
