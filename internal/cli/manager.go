package cli

import (
	"strings"

	"github.com/urfave/cli/v2"
)

// redis-cli has a manager of clusters behind --cluster, which Compose files call to make one.

// managed makes the command of ours that does the same of the arguments of `vedette cli`. They stay as
// they are if --cluster is not among them, or asks for something that there is not.
func managed(app *cli.App, args []string) []string {
	var what string
	var options, nodes []string
	for i := 2; i < len(args); i++ {
		value := ""
		if i+1 < len(args) {
			value = args[i+1]
		}
		switch arg := args[i]; {
		case !strings.HasPrefix(arg, "-"):
			return args // a command, whose words follow
		case arg == "--cluster":
			what = value
			for i++; i+1 < len(args) && !strings.HasPrefix(args[i+1], "-"); i++ {
				nodes = append(nodes, args[i+1])
			}
		case arg == "--cluster-replicas":
			options = append(options, "--replicas", value)
			i++
		case arg == "--cluster-yes", arg == "--cluster-use-empty-masters", arg == "--no-auth-warning": // it does not ask
		case arg == "-a":
			options = append(options, "--pass", value)
			i++
		default:
			options = append(options, arg)
			if takesValue(app.Command("cli"), strings.TrimLeft(arg, "-")) {
				options = append(options, value)
				i++
			}
		}
	}
	if len(nodes) == 2 && !strings.Contains(nodes[1], ":") {
		nodes = []string{nodes[0] + ":" + nodes[1]}
	}
	switch what {
	case "create", "rebalance":
		return append(append([]string{args[0], "cluster", what}, options...), nodes...)
	case "check", "info":
		return append([]string{args[0], "status", "--cluster", strings.Join(nodes, ",")}, options...)
	}
	return args
}

// passFlag is the password as redis-cli takes it.
func passFlag() cli.Flag { return &cli.StringFlag{Name: "pass", Hidden: true} }
