package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/user"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/drill/runner"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/drill"
	"github.com/vedette-ha/vedette/internal/drill/report"
	"github.com/vedette-ha/vedette/internal/text/screen"
)

func drillCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:            "drill",
		Usage:           "rehearse a failover or a restore, and report the results",
		UsageText:       "vedette drill list\nvedette drill run SCENARIO [option ...]\nvedette drill report FILE [option ...]\nvedette drill compare FILE FILE",
		Description:     drillDescription,
		HideHelpCommand: true,
		OnUsageError:    badUsage,
		Subcommands:     []*cli.Command{drillListCommand(std), drillRunCommand(std), drillReportCommand(std), drillCompareCommand(std)},
		Action: func(c *cli.Context) error {
			if c.Args().Present() {
				return usagef("unknown drill command %q; expected list, run, report or compare (see vedette drill --help)", c.Args().First())
			}
			return cli.ShowSubcommandHelp(c)
		},
	}
}

const drillDescription = `A drill checks the deployment, shows its plan and the expected impact on clients, and asks
for confirmation. Test clients write throughout the drill, and every acknowledged write is
verified afterward. The drill then restores the deployment, even after Ctrl-C, and reports
whether the objectives were met. The report also appears on the sentinels' dashboard.

    vedette drill run switchover --dry-run
    vedette drill run switchover --output drill.html
    vedette drill run kill-master --yes --max-outage 5s --output drill.json

The restore drill instead loads the latest backup into a scratch server, and changes nothing:

    vedette drill run restore /var/backups/vedette --max-recovery-time 10m`

const drillRunDescription = `Connects to the sentinels in --sentinel, by default 127.0.0.1:26379. Run vedette drill list
to see the scenarios.

Faults are injected with Redis commands: SENTINEL FAILOVER, SHUTDOWN and CLIENT PAUSE. Use
--exec-fault and --exec-heal to inject and undo a fault with your own commands instead. Both
run in sh, with DRILL_NODE (host:port), DRILL_HOST, DRILL_PORT, DRILL_ROLE (master, replica
or sentinel), DRILL_MASTER (the master name) and DRILL_SCENARIO in the environment:

    vedette drill run kill-master \
        --exec-fault 'ssh $DRILL_HOST sudo systemctl kill -s KILL redis-server' \
        --exec-heal 'ssh $DRILL_HOST sudo systemctl start redis-server'

The restore scenario loads the latest data of a backup into a scratch server in this process,
which needs memory for one shard. LOCATION defaults to $VEDETTE_BACKUP_LOCATION, and then to
the location that the sentinels report. Given a location, it needs no sentinel or server.

The exit status is 0 if all objectives were met, 1 if not, 2 if the drill did not start,
3 if the deployment could not be fully restored, and 130 after Ctrl-C.`

// Exit statuses of vedette drill run. Success is 0, and a signal gives 128+n.
const (
	drillFailed     = 1
	drillNotStarted = 2
	drillUnrestored = 3
)

func drillRunCommand(std Streams) *cli.Command {
	return &cli.Command{
		Name:        "run",
		Usage:       "run a scenario",
		UsageText:   "vedette drill run SCENARIO [option ...]\nvedette drill run restore [LOCATION] [option ...]",
		Description: drillRunDescription,
		OnUsageError: func(c *cli.Context, err error, sub bool) error {
			return notStarted(badUsage(c, err, sub), std)
		},
		Flags: slices.Concat([]cli.Flag{
			&cli.BoolFlag{Name: "dry-run", DisableDefaultText: true, Usage: "run the checks and show the plan, without injecting faults"},
			&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, DisableDefaultText: true, Usage: "skip the confirmation prompt"},
			&cli.StringSliceFlag{Name: "output", Aliases: []string{"o"}, Usage: "write the report to `FILE`.html, .json or .txt; may be repeated"},
			&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "print only the report, as JSON; except for restore, requires --yes or --dry-run"},
			&cli.BoolFlag{Name: "no-color", DisableDefaultText: true, Usage: "disable color (or set NO_COLOR)"},
		}, failoverDrillFlags(), restoreDrillFlags(), deploymentFlags()),
		Action: func(c *cli.Context) error {
			if c.Args().First() == drill.RestoreScenario {
				return notStarted(runRestoreDrill(c, std), std)
			}
			o, err := drillOptions(c)
			if err != nil {
				return notStarted(err, std)
			}
			return notStarted(runDrill(c, o, std), std)
		},
	}
}

// failoverDrillFlags returns the flags of all scenarios but restore.
func failoverDrillFlags() []cli.Flag {
	return []cli.Flag{
		&cli.DurationFlag{Name: "max-outage", DefaultText: "derived from the sentinels' settings", Usage: "objective: maximum `TIME` without a successful write"},
		&cli.DurationFlag{Name: "client-timeout", DefaultText: drill.DefaultClientTimeout.String() + ", which only warns", Usage: "objective: pauses end before `TIME`, your applications' timeout"},
		&cli.IntFlag{Name: "max-lost", Usage: "objective: maximum `NUMBER` of lost acknowledged writes"},
		&cli.StringFlag{Name: "exec-fault", Usage: "shell `COMMAND` that injects the fault"},
		&cli.StringFlag{Name: "exec-heal", Usage: "shell `COMMAND` that undoes the fault or restarts the node"},
		&cli.BoolFlag{Name: "restarts", DisableDefaultText: true, Usage: "rely on a service manager to restart stopped processes"},
		&cli.DurationFlag{Name: "return", Value: 2 * time.Minute, Usage: "`TIME` to wait for a node to recover"},
		&cli.StringFlag{Name: "proxy", DefaultText: "one that a sentinel runs or the profile lists", Usage: "also write through the proxy at `HOST:PORT`, or none"},
		&cli.IntFlag{Name: "writers", Value: 3, Usage: "`NUMBER` of test clients"},
		&cli.DurationFlag{Name: "every", Value: 10 * time.Millisecond, Usage: "`TIME` between each client's writes"},
	}
}

// refuseFlags returns an error if one of flags is given. Their environment variables may be meant for
// other commands, and do not count.
func refuseFlags(c *cli.Context, flags []cli.Flag) error {
	for _, f := range flags {
		documented, ok := f.(cli.DocGenerationFlag)
		inherited := ok && slices.ContainsFunc(documented.GetEnvVars(), func(name string) bool {
			_, set := os.LookupEnv(name)
			return set
		})
		if name := f.Names()[0]; c.IsSet(name) && !inherited {
			return usagef("--%s does not apply to the scenario %s (see vedette drill run --help)", name, c.Args().First())
		}
	}
	return nil
}

// checkOutputs validates the values of --output.
func checkOutputs(c *cli.Context) error {
	for _, name := range c.StringSlice("output") {
		if err := report.CheckExtension(name); err != nil {
			return usagef("--output: %v", err)
		}
	}
	return nil
}

// notStarted prints an error that prevented the drill from starting, and returns an exit status
// distinct from that of a failed drill.
func notStarted(err error, std Streams) error {
	if err == nil || errors.As(err, new(exitStatus)) {
		return err
	}
	printError(std, err)
	return exitStatus(drillNotStarted)
}

// maxWriters keeps a mistyped --writers from turning a drill into a load test.
const maxWriters = 100

func drillOptions(c *cli.Context) (o runner.Options, err error) {
	if c.NArg() != 1 {
		return o, usagef("expected one scenario: %s (see vedette drill list)", strings.Join(scenarioNames(), ", "))
	}
	o = runner.Options{Scenario: c.Args().First(), MaxOutage: c.Duration("max-outage"), MaxLost: c.Int("max-lost"), MaxLostRequired: c.IsSet("max-lost"),
		FaultHook: runner.Shell("is disrupted by --exec-fault", "--exec-fault", c.String("exec-fault")),
		HealHook:  runner.Shell("is restored by --exec-heal", "--exec-heal", c.String("exec-heal")), Restarts: c.Bool("restarts"), RestartTimeout: c.Duration("return"),
		Writers: c.Int("writers"), Every: c.Duration("every"), By: userAtHost(), Version: buildVersion()}
	if _, err := drill.SelectScenarios(o.Scenario, drill.Capabilities{}); err != nil {
		return o, usagef("%v; available scenarios: %s (see vedette drill list)", err, strings.Join(scenarioNames(), ", "))
	}
	if o.Writers < 1 || o.Writers > maxWriters || o.Every < time.Millisecond || o.MaxOutage < 0 || o.MaxLost < 0 || o.RestartTimeout <= 0 {
		return o, usagef("--writers must be 1 to %d, --every at least 1ms, --return positive, and --max-outage and --max-lost non-negative (see vedette drill run --help)", maxWriters)
	}
	if o.ClientTimeout = c.Duration("client-timeout"); c.IsSet("client-timeout") && o.ClientTimeout <= o.Every {
		return o, usagef("--client-timeout must be longer than --every, which is %v", o.Every)
	}
	if err := cmp.Or(refuseFlags(c, restoreDrillFlags()), checkOutputs(c)); err != nil {
		return o, err
	}
	if c.Bool("json") && !c.Bool("yes") && !c.Bool("dry-run") {
		return o, usagef("--json requires --yes or --dry-run")
	}
	if o.Proxy = c.String("proxy"); o.Proxy != runner.NoProxy {
		if err := checkProxyFlag(o.Proxy); err != nil {
			return o, err
		}
	}
	o.Access, err = parseAccess(c)
	return o, err
}

// checkProxyFlag validates the value of --proxy, which may be empty.
func checkProxyFlag(addr string) error {
	if host, port, _ := net.SplitHostPort(addr); addr != "" && (host == "" || port == "") {
		return usagef("--proxy requires host:port, such as 127.0.0.1:6380; got %q", addr)
	}
	return nil
}

func scenarioNames() (names []string) {
	for _, s := range drill.Scenarios() {
		names = append(names, s.Name)
	}
	return append(names, drill.Full, drill.RestoreScenario)
}

// userAtHost identifies the operator as user@host, on a best-effort basis.
func userAtHost() string {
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

func drillScreen(c *cli.Context, std Streams, cancel context.CancelCauseFunc) *screen.Screen {
	out := std.Out
	if c.Bool("json") { // keep stdout for the JSON report
		out = std.Err
	}
	return screen.New(out, screen.IsTerminal(out), !c.Bool("no-color") && os.Getenv("NO_COLOR") == "", cancel)
}

func runDrill(c *cli.Context, o runner.Options, std Streams) error {
	ctx, cancel := context.WithCancelCause(c.Context)
	defer cancel(nil)
	scr := drillScreen(c, std, cancel)
	s, err := runner.Prepare(ctx, o, scr)
	if err != nil {
		return withAuthHint(err)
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
		return exitStatus(drillNotStarted)
	case c.Bool("dry-run"):
		return nil
	}
	if in, ok := std.In.(*os.File); ok && !c.Bool("yes") && !screen.IsTerminal(in) {
		return usagef("cannot ask for confirmation without a terminal; use --yes")
	}
	question := fmt.Sprintf("  Begin %s on %s, master %s? [y/N] ", o.Scenario, admin.Printable(name), addr)
	if !c.Bool("yes") && !confirmStart(ctx, std, question) {
		scr.Print("  Nothing was changed.")
		return statusError(cmp.Or(signalStatus(context.Cause(ctx)), drillNotStarted))
	}
	r := s.Run(ctx)
	scr.Close()
	return finishDrill(ctx, c, r, s.Publish, std, scr)
}

// finishDrill prints, publishes and saves a report, and returns the exit status.
func finishDrill(ctx context.Context, c *cli.Context, r *drill.Report, publish func(context.Context) (string, error), std Streams, scr *screen.Screen) error {
	scr.Print(report.Verdict(r, scr.Paint)...)
	status := drillStatus(r, context.Cause(ctx))
	page, err := publish(ctx)
	if err != nil {
		printError(std, err) // not fatal: the drill ran, and --output still works
	}
	if page != "" {
		scr.Print("  The dashboard shows the report: " + admin.Printable(page))
	}
	if err := writeDrillReport(c, r, std, scr); err != nil {
		printError(std, err)
		status = max(status, drillFailed)
	}
	return statusError(status)
}

// confirmStart prompts for confirmation. Ctrl-C counts as no.
func confirmStart(ctx context.Context, std Streams, question string) bool {
	answer := make(chan bool, 1)
	go func() { answer <- confirm(std)(question) }() // may block on stdin until the process exits
	select {
	case yes := <-answer:
		return yes
	case <-ctx.Done():
		return false
	}
}

// writeDrillReport writes the report as --json and --output request.
func writeDrillReport(c *cli.Context, r *drill.Report, std Streams, scr *screen.Screen) error {
	if c.Bool("json") {
		if err := report.WriteJSON(std.Out, r); err != nil {
			return err
		}
	}
	for _, name := range c.StringSlice("output") {
		if err := report.Save(name, r); err != nil {
			return err
		}
		scr.Print("  Report saved to " + name + ".")
	}
	return nil
}

// drillStatus returns the exit status for a finished drill.
func drillStatus(r *drill.Report, cause error) int {
	if len(r.Unrestored) > 0 {
		return drillUnrestored
	}
	if status := signalStatus(cause); status != 0 || r.Passed {
		return status
	}
	return drillFailed
}

// signalStatus returns 128 plus the signal number if cause is a [Signal], and 0 otherwise.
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
		Name: "list", Usage: "list the scenarios", UsageText: "vedette drill list", OnUsageError: badUsage,
		Description: "Shows what each scenario does, and what it needs.",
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
			fmt.Fprintf(std.Out, "%s\n%s\n", drill.Full, wrapped("Runs the scenarios above in order, except partition-master. Those that stop a process run only with --exec-heal or --restarts, and move-slots only in a Redis Cluster."))
			fmt.Fprintf(std.Out, "\n%s\n%s\n", drill.RestoreScenario, wrapped("Loads the latest backup into a scratch server, checks it, and reports the recovery time and the recovery point. The deployment is not changed, and need not be running."))
			return nil
		},
	}
}

// wrapped word-wraps and indents text.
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
		Name: "report", Usage: "print a saved JSON report, or convert it to another format",
		UsageText: "vedette drill report FILE.json [--output FILE]", OnUsageError: badUsage,
		Description: "The extension of --output selects the format.",
		Flags:       []cli.Flag{&cli.StringSliceFlag{Name: "output", Aliases: []string{"o"}, Usage: "write `FILE`.html, .txt or .json instead; may be repeated"}},
		Action: func(c *cli.Context) error {
			if c.NArg() != 1 {
				return usagef("expected one report file (see vedette drill report --help)")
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
		Name: "compare", Usage: "compare two reports side by side", UsageText: "vedette drill compare OLD.json NEW.json", OnUsageError: badUsage,
		Description: "Use it to see the effect of a changed setting or version on the same scenario.",
		Action: func(c *cli.Context) error {
			if c.NArg() != 2 {
				return usagef("expected two report files (see vedette drill compare --help)")
			}
			a, err := report.Load(c.Args().Get(0))
			if err != nil {
				return err
			}
			b, err := report.Load(c.Args().Get(1))
			if err != nil {
				return err
			}
			scr := screen.New(std.Out, screen.IsTerminal(std.Out), os.Getenv("NO_COLOR") == "", nil)
			scr.Print(report.Compare(a, b, scr.Paint)...)
			return nil
		},
	}
}
