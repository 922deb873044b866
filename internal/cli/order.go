package cli

import (
	"slices"
	"strings"

	"github.com/urfave/cli/v2"
)

// optionsFirst moves options in front of the other arguments, for commands that take both
// in any order: `vedette failover mymaster --yes`. The parser would stop at the first word.
// Commands that pass their words on, such as cli and server, are left alone.
func optionsFirst(app *cli.App, args []string) []string {
	anyOrder := []string{"why", "history", "failover", "pause", "resume", "check", "check-aof", "check-rdb", "rdb", "drill", "cluster", "migrate"}
	if len(args) < 3 || !slices.Contains(anyOrder, args[1]) {
		return args
	}
	command, at := app.Command(args[1]), 2
	for command != nil && at < len(args) {
		sub := find(command.Subcommands, args[at])
		if sub == nil {
			break
		}
		command, at = sub, at+1
	}
	if command == nil {
		return args
	}
	var options, words []string
	for i := at; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			words = append(words, args[i+1:]...)
			break
		}
		if !strings.HasPrefix(arg, "-") || arg == "-" {
			words = append(words, arg)
			continue
		}
		options = append(options, arg)
		if takesValue(command, strings.TrimLeft(arg, "-")) && i+1 < len(args) {
			i++
			options = append(options, args[i])
		}
	}
	if len(words) > 0 {
		words = append([]string{"--"}, words...)
	}
	return slices.Concat(args[:at], options, words)
}

func find(commands []*cli.Command, name string) *cli.Command {
	i := slices.IndexFunc(commands, func(c *cli.Command) bool { return c.HasName(name) })
	if i < 0 {
		return nil
	}
	return commands[i]
}

// takesValue reports whether the next argument belongs to an option; not after --name=value.
func takesValue(c *cli.Command, name string) bool {
	for _, f := range c.Flags {
		if slices.Contains(f.Names(), name) {
			_, isSwitch := f.(*cli.BoolFlag)
			return !isSwitch
		}
	}
	return false
}
