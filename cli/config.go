package cli

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/manage"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/text/conf"
	"github.com/vedette-ha/vedette/internal/text/glob"
	"github.com/vedette-ha/vedette/internal/text/plural"
)

func configCommand(std Streams) *cli.Command {
	return parentCommand(cli.Command{
		Name:      "config",
		Usage:     "show, compare and change settings on all servers",
		UsageText: "vedette config get|set|diff|unset|ignore [argument ...] [option ...]",
		Description: `The sentinels record each setting that you set here. They apply and save it on every server of
the replica set or cluster, including those that return or join later.

    vedette config set maxmemory 4gb maxmemory-policy allkeys-lru
    vedette config get 'maxmemory*'
    vedette config diff`,
		Subcommands: append([]*cli.Command{configGetCommand(std), configSetCommand(std), configDiffCommand(std)},
			releaseCommands(std, "config", desired.KindSetting)...),
	})
}

func configSetCommand(std Streams) *cli.Command {
	return groupCommand(cli.Command{
		Name:      "set",
		Usage:     "change settings on all servers, and keep them that way",
		UsageText: "vedette config set NAME VALUE [NAME VALUE ...] [option ...]",
		Description: `Every reachable server checks the values before any server changes. From then on, the sentinels
revert a CONFIG SET of these settings within seconds; vedette config unset ends that. An option of
SENTINEL SET changes on all sentinels.

The exit status is 0 if every reachable server has applied the change.

    vedette config set maxmemory 4gb
    vedette config set down-after-milliseconds 3000
    vedette config set save '3600 1 300 100'
    vedette config set masterauth --value-file /run/secrets/replication`,
		Flags: []cli.Flag{
			&cli.StringFlag{Name: "value-file", Usage: "`FILE` containing the last value, to keep a password out of ps"},
			&cli.BoolFlag{Name: "force", DisableDefaultText: true, Usage: "accept a value that evicts keys, blocks clients or ends all persistence"},
		},
	}, someArgs, func(c *cli.Context, g *manage.Group) error {
		args := c.Args().Slice()
		if c.IsSet("value-file") {
			value, err := password(c.String("value-file"))
			if err != nil {
				return err
			}
			args = append(args, value)
		}
		if len(args)%2 != 0 {
			return usagef("each setting takes one value; quote a value that contains spaces (see vedette config set --help)")
		}
		return setConfig(c, g, std, args)
	})
}

// setConfig changes settings of the data servers, and then options of the sentinels.
func setConfig(c *cli.Context, g *manage.Group, std Streams, pairs []string) error {
	settings, options := map[string]string{}, map[string]string{}
	for pair := range slices.Chunk(pairs, 2) {
		name, values := desired.CanonicalName(pair[0]), settings
		if desired.IsMasterOption(name) && name != "no-loss" {
			if err := checkMasterOption(name, pair[1]); err != nil {
				return fmt.Errorf("%w. Nothing was changed", err)
			}
			values = options
		}
		if _, repeated := values[name]; repeated {
			return usagef("%s is given twice", name)
		}
		values[name] = pair[1]
	}
	describe := func(values map[string]string) string {
		var shown []string
		for pair := range slices.Chunk(pairs, 2) {
			name := desired.CanonicalName(pair[0])
			if value, given := values[name]; given {
				shown = append(shown, fmt.Sprintf("%s is %q", name, desired.Shown(name, value)))
			}
		}
		return strings.Join(shown, ", ")
	}
	if value, given := settings["no-loss"]; given {
		printLinef(std.Err, "This sets only the data servers' directive. The mode changes with vedette.yaml, or SENTINEL SET %s no-loss %s.", g.Name, value)
	}
	if err := checkPersistence(c, g, std, settings); err != nil {
		return err
	}
	if len(settings) > 0 {
		err := applyChange(c, g, std.Out, desired.Change{Op: desired.SetSettings, Settings: settings, Force: c.Bool("force")}, describe(settings)+".")
		if err != nil || len(options) == 0 {
			return err
		}
	}
	if err := g.SetOptions(c.Context, options); err != nil && len(settings) > 0 {
		return fmt.Errorf("the sentinels' options were not changed: %w", err)
	} else if err != nil {
		return err
	}
	return printLines(std.Out, []string{describe(options) + " on all sentinels."})
}

// checkMasterOption returns an error if sentinels reject the value of an option.
func checkMasterOption(name, value string) error {
	text := "sentinel monitor m 127.0.0.1 1 1\nsentinel " + name + " m " + conf.QuoteIfNeeded(value)
	if name == "quorum" {
		text = "sentinel monitor m 127.0.0.1 1 " + conf.QuoteIfNeeded(value)
	}
	if err := validateConf(service.Sentinel, text); err != nil {
		return fmt.Errorf("%s cannot be %q: %w", name, value, cmp.Or(errors.Unwrap(err), err))
	}
	return nil
}

// checkPersistence refuses or warns about settings that end all persistence, and otherwise warns about those that
// weaken it. The sentinels check the former too, unless they are older.
func checkPersistence(c *cli.Context, g *manage.Group, std Streams, settings map[string]string) error {
	switch addr := g.LosesPersistence(c.Context, settings); {
	case addr == "":
		warnIfVolatile(c, g, std, settings)
	case !c.Bool("force"):
		return fmt.Errorf("%w. Nothing was changed", desired.PersistenceError(addr))
	default:
		printLinef(std.Err, "Warning: %s.", desired.NoPersistence)
	}
	return nil
}

// warnIfVolatile warns about each setting that ends the power-failure guarantee of no-loss mode.
func warnIfVolatile(c *cli.Context, g *manage.Group, std Streams, settings map[string]string) {
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		if desired.EndsDurability(name, settings[name]) && g.NoLoss(c.Context) {
			printLinef(std.Err, "%s vedette status reports this until you set it to %s, or accept it with vedette config ignore %s.",
				volatileWarning(name, settings[name]), desired.DurableValue(name), name)
		}
	}
}

func volatileWarning(name, value string) string {
	return fmt.Sprintf("Warning: with %s %s, a power failure of all servers can lose acknowledged writes despite no-loss mode, and recovery needs an operator.", name, value)
}

// listedSetting is a line of vedette config get.
type listedSetting struct {
	Name  string `json:"name"`
	Value string `json:"value"` // on the master
	itemState
}

func configGetCommand(std Streams) *cli.Command {
	return groupCommand(cli.Command{
		Name:      "get",
		Usage:     "show the master's settings, and where they differ",
		UsageText: "vedette config get [PATTERN ...] [option ...]",
		Description: `Without a pattern, it shows the managed settings and those that matter in a failover. A pattern
also matches the options of the sentinels. Passwords are hidden.

    vedette config get
    vedette config get 'maxmemory*' --json`,
		Flags: []cli.Flag{jsonFlag()},
	}, anyArgs, func(c *cli.Context, g *manage.Group) error {
		patterns := c.Args().Slice()
		s, err := surveyGroup(c, g, patterns...)
		if err != nil {
			return err
		}
		if len(patterns) == 0 {
			patterns = append(s.managedSettings(), desired.RelevantSettings()...)
		}
		values := g.Options(s.desired)
		maps.Copy(values, s.master().Settings)
		names := slices.DeleteFunc(slices.Sorted(maps.Keys(values)), func(name string) bool {
			return !slices.ContainsFunc(patterns, func(p string) bool { return glob.Match(desired.CanonicalName(p), name) })
		})
		if len(names) == 0 {
			return fmt.Errorf("the master has no setting that matches %s", strings.Join(patterns, " or "))
		}
		var listed []listedSetting
		var rows [][]string
		differences := s.Differences(names...)
		for _, name := range names {
			_, managed := s.desired.Settings[name]
			l := listedSetting{name, desired.Shown(name, values[name]), s.stateOf(desired.Item{Kind: desired.KindSetting, Name: name}, managed, differences)}
			listed, rows = append(listed, l), append(rows, []string{name, cmp.Or(l.Value, `""`), l.itemState.String()})
		}
		s.printUnread(std.Err)
		if c.Bool("json") {
			return writeJSON(std.Out, listed)
		}
		return printTable(std.Out, rows)
	})
}

// comparison is the result of vedette config diff.
type comparison struct {
	Differences []desired.Difference `json:"differences"`
	Unread      []string             `json:"not_compared"`
	NotApplied  []desired.Progress   `json:"not_applied"`
}

func configDiffCommand(std Streams) *cli.Command {
	return groupCommand(cli.Command{
		Name:      "diff",
		Usage:     "list the users and settings that differ between servers",
		UsageText: "vedette config diff [--all] [option ...]",
		Description: `Compares all users, the managed settings, and the settings that matter in a failover. It also
works with Redis Sentinel.

The exit status is 0 if every server was compared and nothing differs, and 1 otherwise.`,
		Flags: []cli.Flag{jsonFlag(),
			&cli.BoolFlag{Name: "all", DisableDefaultText: true, Usage: "compare every setting that is not specific to one server, even if it is ignored"}},
	}, noArgs, func(c *cli.Context, g *manage.Group) error {
		s, err := surveyGroup(c, g)
		if err != nil {
			return err
		}
		result := s.compare(c.Bool("all"))
		same := len(result.Differences)+len(result.Unread)+len(result.NotApplied) == 0
		switch {
		case c.Bool("json"):
			err = writeJSON(std.Out, result)
		case same:
			printLinef(std.Out, "No differences on %s.", plural.Count(len(slices.Concat(s.Sets...)), "server"))
		default:
			result.print(std, &s)
		}
		if err == nil && !same {
			return exitStatus(1)
		}
		return err
	})
}

func (s *survey) compare(all bool) comparison {
	names, ignored := s.managedSettings(), s.desired.Ignored
	if all {
		names, ignored = slices.DeleteFunc(slices.Sorted(maps.Keys(s.master().Settings)), desired.PerServer), nil
	}
	report := desired.Report{Differences: s.Differences(names...), Ignored: ignored}
	return comparison{ // non-nil, to encode as [] in JSON
		Differences: append([]desired.Difference{}, report.Drift()...),
		Unread:      append([]string{}, s.Unread...),
		NotApplied:  slices.DeleteFunc(append([]desired.Progress{}, s.desired.Progress...), func(p desired.Progress) bool { return p.Error == "" }),
	}
}

func (r *comparison) print(std Streams, s *survey) {
	for _, d := range r.Differences {
		printLinef(std.Out, "%s", d.Text)
	}
	for _, p := range r.NotApplied {
		printLinef(std.Out, "Not applied to %s: %s", p.Addr, p.Error)
	}
	s.printUnread(std.Out)
}

// warnOfWeakPersistence warns about the directives that a new deployment adds to the reference.
func warnOfWeakPersistence(std Streams, lines []string) {
	settings := map[string]string{"appendonly": "yes"}
	for _, line := range lines {
		words, _ := conf.SplitArgs(strings.ToLower(line))
		if len(words) < 2 {
			continue
		}
		settings[words[0]] = words[1]
		if desired.EndsDurability(words[0], words[1]) {
			printLinef(std.Err, "%s", volatileWarning(words[0], words[1]))
		}
	}
	if !desired.Persists(settings) {
		printLinef(std.Err, "Warning: %s.", desired.NoPersistence)
	}
}
