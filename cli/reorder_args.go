package cli

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// optionsFirst moves flags before positional arguments, so that `vedette failover mymaster --yes` works
// although the parser stops at the first non-flag. Commands that pass their arguments through, such as
// cli and server, are not reordered.
func optionsFirst(app *cli.App, args []string) []string {
	anyOrder := []string{"why", "history", "failover", "pause", "resume", "acknowledge", "check", "check-aof", "check-rdb", "rdb", "drill", "cluster", "migrate", "backup", "restore",
		"quarantine", "config", "user", "rotate-password", "rotate", "init", "install", "restart"}
	if len(args) < 3 || !slices.Contains(anyOrder, args[1]) {
		return args
	}
	command, at := app.Command(args[1]), 2
	for command != nil && at < len(args) {
		sub := findCommand(command.Subcommands, args[at])
		if sub == nil {
			break
		}
		command, at = sub, at+1
	}
	if command == nil {
		return args
	}
	var options, positional []string
	for i := at; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			positional = append(positional, args[i+1:]...)
			break
		}
		// Values such as -1 and ACL rules such as -@admin start with a dash.
		isValue := (args[1] == "config" || args[1] == "user") && arg != "-h" && !strings.HasPrefix(arg, "--")
		isValue = isValue && !(arg == "-y" && hasFlag(command, "y"))
		if !strings.HasPrefix(arg, "-") || arg == "-" || isValue {
			positional = append(positional, arg)
			continue
		}
		options = append(options, arg)
		if takesValue(command, strings.TrimLeft(arg, "-")) && i+1 < len(args) {
			i++
			options = append(options, args[i])
		}
	}
	if len(positional) > 0 {
		positional = append([]string{"--"}, positional...)
	}
	return slices.Concat(args[:at], options, positional)
}

func findCommand(commands []*cli.Command, name string) *cli.Command {
	i := slices.IndexFunc(commands, func(c *cli.Command) bool { return c.HasName(name) })
	if i < 0 {
		return nil
	}
	return commands[i]
}

// takesValue reports whether the named flag consumes the next argument. It returns false for the
// name=value form.
func takesValue(c *cli.Command, name string) bool {
	for _, f := range c.Flags {
		if slices.Contains(f.Names(), name) {
			_, isSwitch := f.(*cli.BoolFlag)
			return !isSwitch
		}
	}
	return false
}
