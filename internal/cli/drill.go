package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/drill"
	"github.com/vedette-ha/vedette/internal/tools/drill/report"
	"github.com/vedette-ha/vedette/internal/tools/drill/runner"
	"github.com/vedette-ha/vedette/internal/tools/screen"
)

func drillCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:            "drill",
		Usage:           "practise a failover on a running deployment, and report how it went",
		UsageText:       "vedette drill list\nvedette drill run SCENARIO [option ...]\nvedette drill report FILE [option ...]\nvedette drill compare FILE FILE",
		Description:     drillDescription,
		HideHelpCommand: true,
		OnUsageError:    badUsage,
		Subcommands:     []*cli.Command{drillListCommand(std), drillRunCommand(std), drillReportCommand(std), drillCompareCommand(std)},
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usagef("drill has list, run, report and compare; %q is none (see vedette drill --help)", c.Args().First())
			}
			return cli.ShowSubcommandHelp(c)
		},
	}
}

const drillDescription = `A drill first checks the deployment, says what it will do and what clients will notice,
and asks. While it runs, its own clients write through the sentinels. Afterwards it looks
up every acknowledged write. In the end it repairs everything, also after Ctrl-C, and
reports whether the objectives were met. The dashboard of the sentinels shows the report,
too.

    vedette drill run switchover --dry-run
    vedette drill run switchover --output drill.html
    vedette drill run kill-master --yes --max-outage 5s --output drill.json`

const drillRunDescription = `The drill asks the sentinel at 127.0.0.1:26379, or those of --sentinel. vedette drill
list explains the scenarios.

A scenario uses the commands of Redis: SENTINEL FAILOVER, SHUTDOWN, CLIENT PAUSE. With
--exec-fault your own command breaks the node, and with --exec-heal another one repairs
it. sh runs both. Their environment has DRILL_NODE (host:port), DRILL_HOST, DRILL_PORT,
DRILL_ROLE (master, replica or sentinel), DRILL_MASTER (its name) and DRILL_SCENARIO:

    vedette drill run kill-master \
        --exec-fault 'ssh $DRILL_HOST sudo systemctl kill -s KILL redis-server' \
        --exec-heal 'ssh $DRILL_HOST sudo systemctl start redis-server'

The exit status is 0 if all objectives were met, 1 if not, 2 if the drill did not begin,
3 if something could not be repaired, and 130 after Ctrl-C.`

// Exit statuses of vedette drill run, besides 0 for a drill that passed and those of signals.
const (
	drillFailed     = 1
	drillNotBegun   = 2
	drillUnrestored = 3
)

func drillRunCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:        "run",
		Usage:       "run a scenario",
		UsageText:   "vedette drill run SCENARIO [option ...]",
		Description: drillRunDescription,
		OnUsageError: func(_ *cli.Context, err error, _ bool) error {
			return notBegun(usagef("%v (see vedette drill run --help)", err), std)
		},
		Flags: append([]cli.Flag{
			&cli.BoolFlag{Name: "dry-run", DisableDefaultText: true, Usage: "only check, and say what would happen"},
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, DisableDefaultText: true, Usage: "do not ask"},
			&cli.DurationFlag{Name: "max-outage", DefaultText: "what the sentinels need", Usage: "objective: the longest `TIME` without a write"},
			&cli.IntFlag{Name: "max-lost", Usage: "objective: the `NUMBER` of acknowledged writes that may be lost"},
			&cli.StringSliceFlag{Name: "output", Aliases: []string{"o"}, Usage: "write the report to `FILE`.html, .json or .txt; may be repeated"},
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "print only the report, as JSON; needs --yes"},
			&cli.StringFlag{Name: "exec-fault", Usage: "`COMMAND` that breaks a node"},
			&cli.StringFlag{Name: "exec-heal", Usage: "`COMMAND` that repairs it, or starts it again"},
			&cli.BoolFlag{Name: "restarts", DisableDefaultText: true, Usage: "a service manager restarts processes that end"},
			&cli.DurationFlag{Name: "return", Value: 2 * time.Minute, Usage: "`TIME` to wait for a node to return"},
			&cli.IntFlag{Name: "writers", Value: 3, Usage: "`NUMBER` of clients that write"},
			&cli.DurationFlag{Name: "every", Value: 10 * time.Millisecond, Usage: "`TIME` that each client rests between two writes"},
			&cli.BoolFlag{Name: "no-color", DisableDefaultText: true, Usage: "plain text, as with NO_COLOR set"},
		}, deploymentFlags()...),
		Action: func(c *cli.Context) error {
			o, err := drillOptions(c)
			if err != nil {
				return notBegun(err, std)
			}
			return notBegun(runDrill(c, o, std), std)
		},
	}
}

// notBegun reports an error that came before the drill, with an exit status that tells it from a drill
// that failed.
func notBegun(err error, std Streams) error {
	if err == nil || errors.As(err, new(exitStatus)) {
		return err
	}
	complain(std, err)
	return exitStatus(drillNotBegun)
}

// writersMost keeps a mistyped option from becoming a load test.
const writersMost = 100

func drillOptions(c *cli.Context) (o runner.Options, err error) {
	if c.NArg() != 1 {
		return o, usagef("drill run takes one scenario: %s (see vedette drill list)", strings.Join(scenarioNames(), ", "))
	}
	o = runner.Options{Scenario: c.Args().First(), MaxOutage: c.Duration("max-outage"), MaxLost: c.Int("max-lost"),
		Break: runner.Shell("is hit by --exec-fault", "--exec-fault", c.String("exec-fault")),
		Mend:  runner.Shell("is mended by --exec-heal", "--exec-heal", c.String("exec-heal")), Restarts: c.Bool("restarts"), Return: c.Duration("return"),
		Writers: c.Int("writers"), Every: c.Duration("every"), By: whoRuns(), Version: buildVersion()}
	if _, err := drill.Chosen(o.Scenario, drill.Means{}); err != nil {
		return o, usagef("%v; there are %s (see vedette drill list)", err, strings.Join(scenarioNames(), ", "))
	}
	if o.Writers < 1 || o.Writers > writersMost || o.Every < time.Millisecond || o.MaxOutage < 0 || o.MaxLost < 0 || o.Return <= 0 {
		return o, usagef("--writers takes 1 to %d, --every 1ms or more, --max-outage, --max-lost and --return nothing negative (see vedette drill run --help)", writersMost)
	}
	for _, name := range c.StringSlice("output") {
		if err := report.KnownFile(name); err != nil {
			return o, usagef("--output: %v", err)
		}
	}
	if c.Bool("json") && !c.Bool("yes") && !c.Bool("dry-run") {
		return o, usagef("--json cannot ask: give --yes as well")
	}
	o.Access, err = access(c)
	return o, err
}

func scenarioNames() (names []string) {
	for _, s := range drill.Scenarios() {
		names = append(names, s.Name)
	}
	return append(names, drill.Full)
}

// whoRuns returns user@host, as far as the system knows them.
func whoRuns() string {
	name := "?"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	host, err := os.Hostname()
	if err != nil {
		return name
	}
	return name + "@" + host
}

func runDrill(c *cli.Context, o runner.Options, std Streams) error {
	ctx, cancel := context.WithCancelCause(c.Context)
	defer cancel(nil)
	out := std.Out
	if c.Bool("json") { // which has standard output for itself
		out = std.Err
	}
	scr := screen.New(out, isTerminal(out), !c.Bool("no-color") && os.Getenv("NO_COLOR") == "", cancel)
	s, err := runner.Prepare(ctx, o, scr)
	if err != nil {
		return explain(err)
	}
	defer s.Close()
	name, addr := s.Master()
	title := "  " + admin.Printable(name)
	if addr != "" {
		title += ", master " + addr
	}
	scr.Print("", scr.Paint.Bold(title), "")
	scr.Print(report.Plan(s.Plan(), scr.Paint)...)
	scr.Print("")
	plan := s.Plan()
	if c.Bool("dry-run") && c.Bool("json") {
		if err := report.WritePlan(std.Out, o.Scenario, name, plan); err != nil {
			return err
		}
	}
	switch {
	case !plan.Ready():
		return exitStatus(drillNotBegun)
	case c.Bool("dry-run"):
		return nil
	}
	if in, ok := std.In.(*os.File); ok && !c.Bool("yes") && !isTerminal(in) {
		return usagef("there is no terminal to ask on; --yes begins without a question")
	}
	question := fmt.Sprintf("  Begin %s on %s, master %s? [y/N] ", o.Scenario, admin.Printable(name), addr)
	if !c.Bool("yes") && !agreed(ctx, std, question) {
		scr.Print("  Nothing was changed.")
		return statusError(cmp.Or(signalStatus(context.Cause(ctx)), drillNotBegun))
	}
	r := s.Run(ctx)
	scr.Close()
	scr.Print(report.Verdict(r, scr.Paint)...)
	status := drillStatus(r, context.Cause(ctx))
	page, err := s.Publish(ctx)
	if err != nil {
		complain(std, err) // the drill is what counts, and --output has its report
	}
	if page != "" {
		scr.Print("  The dashboard shows the report: " + admin.Printable(page))
	}
	if err := fileDrill(c, r, std, scr); err != nil {
		complain(std, err)
		status = max(status, drillFailed)
	}
	return statusError(status)
}

// agreed asks whether to begin. Ctrl-C is a no.
func agreed(ctx context.Context, std Streams, question string) bool {
	answer := make(chan bool, 1)
	go func() { answer <- confirm(std)(question) }() // the end of the process ends it
	select {
	case yes := <-answer:
		return yes
	case <-ctx.Done():
		return false
	}
}

// fileDrill writes the report to the places that the options name.
func fileDrill(c *cli.Context, r *drill.Report, std Streams, scr *screen.Screen) error {
	if c.Bool("json") {
		if err := report.WriteJSON(std.Out, r); err != nil {
			return err
		}
	}
	for _, name := range c.StringSlice("output") {
		if err := report.Save(name, r); err != nil {
			return err
		}
		scr.Print("  The report is in " + name + ".")
	}
	return nil
}

// drillStatus is the exit status.
func drillStatus(r *drill.Report, cause error) int {
	if len(r.Unrestored) > 0 {
		return drillUnrestored
	}
	if status := signalStatus(cause); status != 0 || r.Passed {
		return status
	}
	return drillFailed
}

// signalStatus is as the shell has it if a signal is the cause, else 0.
func signalStatus(cause error) int {
	var sig Signal
	if !errors.As(cause, &sig) {
		return 0
	}
	const bySignal = 128
	return bySignal + int(sig.Signal)
}

func drillListCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name: "list", Usage: "explain the scenarios", UsageText: "vedette drill list", OnUsageError: badUsage,
		Action: func(c *cli.Context) error {
			if err := optionsOnly(c); err != nil {
				return err
			}
			for _, s := range drill.Scenarios() {
				fmt.Fprintf(std.Out, "%s\n%s\n", s.Name, wrapped(s.About))
				if s.Needs != "" {
					fmt.Fprintln(std.Out, wrapped("Needs "+s.Needs+"."))
				}
				fmt.Fprintln(std.Out)
			}
			fmt.Fprintf(std.Out, "%s\n%s\n", drill.Full, wrapped("All of these, one after another: those that end a process with --exec-heal or --restarts alone, move-slots in a cluster alone, partition-master never."))
			return nil
		},
	}
}

// wrapped breaks a text into indented lines.
func wrapped(text string) string {
	const width = 76
	var b strings.Builder
	line := "   "
	for word := range strings.FieldsSeq(text) {
		if len(line)+1+len(word) > width {
			b.WriteString(line + "\n")
			line = "   "
		}
		line += " " + word
	}
	return b.String() + line
}

func drillReportCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name: "report", Usage: "print a report that was saved as JSON, or write it in another form",
		UsageText: "vedette drill report FILE.json [--output FILE]", OnUsageError: badUsage,
		Flags: []cli.Flag{&cli.StringSliceFlag{Name: "output", Aliases: []string{"o"}, Usage: "write `FILE`.html, .txt or .json instead; may be repeated"}},
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return usagef("drill report takes one file (see vedette drill report --help)")
			}
			r, err := report.Load(c.Args().First())
			if err != nil {
				return err
			}
			for _, name := range c.StringSlice("output") {
				if err := report.Save(name, r); err != nil {
					return err
				}
			}
			if !c.IsSet("output") {
				fmt.Fprint(std.Out, report.Text(r))
			}
			return nil
		},
	}
}

func drillCompareCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name: "compare", Usage: "put two reports next to each other", UsageText: "vedette drill compare OLD.json NEW.json", OnUsageError: badUsage,
		Action: func(c *cli.Context) error {
			if c.NArg() != 2 {
				return usagef("drill compare takes two files (see vedette drill compare --help)")
			}
			a, err := report.Load(c.Args().Get(0))
			if err != nil {
				return err
			}
			b, err := report.Load(c.Args().Get(1))
			if err != nil {
				return err
			}
			scr := screen.New(std.Out, isTerminal(std.Out), os.Getenv("NO_COLOR") == "", nil)
			scr.Print(report.Compare(a, b, scr.Paint)...)
			return nil
		},
	}
}
