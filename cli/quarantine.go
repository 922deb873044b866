package cli

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"strconv"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/quarantine"
	"github.com/vedette-ha/vedette/internal/text/human"
)

func quarantineCommand(std Streams) *cli.Command {
	return parentCommand(cli.Command{
		Name:      "quarantine",
		Usage:     "show and lift the refusal of requests that have blocked a server, or exempt a slow job",
		UsageText: "vedette quarantine list|lift|exempt|unexempt [argument ...] [option ...]",
		Description: `With fast-detection, a request that blocks a server for down-after-milliseconds is refused by all
servers for one to ten minutes, so that its retries do not block the others.

    vedette quarantine list
    vedette quarantine lift 1
    vedette quarantine exempt zunionstore --allow 30s`,
		Subcommands: []*cli.Command{quarantineListCommand(std), quarantineLiftCommand(std), exemptCommand(std), unexemptCommand(std)},
	})
}

// quarantineClient sends SENTINEL QUARANTINE for one replica set or cluster.
type quarantineClient struct {
	c          *cli.Context
	deployment *admin.Deployment
	master     *admin.Master
}

// quarantineSubcommand completes a subcommand that takes between minArgs and maxArgs arguments.
func quarantineSubcommand(command cli.Command, minArgs, maxArgs int, act func(quarantineClient) error) *cli.Command {
	command.OnUsageError = badUsage
	command.Flags = append(command.Flags, deploymentFlags()...)
	command.Action = func(c *cli.Context) error {
		if c.NArg() < minArgs || c.NArg() > maxArgs {
			return usagef("usage: %s", command.UsageText)
		}
		access, err := parseAccess(c)
		if err != nil {
			return err
		}
		d := admin.Open(access)
		defer d.Close()
		masters, err := inspectMasters(c, d)
		if err != nil {
			return err
		}
		return act(quarantineClient{c: c, deployment: d, master: &masters[0]}) // the shards of a cluster share one quarantine
	}
	return &command
}

func (q quarantineClient) change(args ...any) error {
	command := append([]any{"SENTINEL", "QUARANTINE", q.master.Name}, args...)
	return quarantineError(q.deployment.Propose(q.c.Context, q.master.Source, command...))
}

func (q quarantineClient) status() (status quarantine.Status, err error) {
	reply, err := q.deployment.Sentinel(q.c.Context, q.master.Source, "SENTINEL", "QUARANTINE", q.master.Name, "LIST")
	if err != nil {
		return status, quarantineError(err)
	}
	return status, json.Unmarshal(reply.Bytes(), &status)
}

func quarantineError(err error) error {
	switch {
	case err == nil:
		return nil
	case admin.IsUnknownCommand(err):
		return errors.New("these sentinels do not support the quarantine; upgrade them first")
	}
	return withAuthHint(err)
}

func quarantineListCommand(std Streams) *cli.Command {
	return quarantineSubcommand(cli.Command{
		Name:        "list",
		Usage:       "show the refusals of the last hour, and the exempt jobs",
		UsageText:   "vedette quarantine list [option ...]",
		Description: "    vedette quarantine list --master mymaster",
		Flags:       []cli.Flag{&cli.BoolFlag{Name: "json", DisableDefaultText: true, Usage: "print JSON"}},
	}, 0, 0, func(q quarantineClient) error {
		status, err := q.status()
		if err != nil {
			return err
		}
		if q.c.Bool("json") {
			return json.NewEncoder(std.Out).Encode(status)
		}
		printQuarantine(std.Out, status)
		return nil
	})
}

func printQuarantine(out io.Writer, status quarantine.Status) {
	if len(status.Refusals) == 0 {
		printLinef(out, "No request is refused.")
	}
	for _, x := range status.Refusals {
		r, state := &x.Request, "no longer refused"
		if x.Left > 0 {
			state = fmt.Sprintf("refused %s for another %s", x.Scope.Describe(), quarantine.DescribeLeft(x.Left))
		}
		printLinef(out, "%d  %s: %s", x.ID, admin.Printable(r.Job), state)
		printLinef(out, "   It blocked %s at %s, and came from %s.",
			admin.Printable(x.Server), human.Time(x.At), admin.Printable(quarantine.DescribeClient(r)))
	}
	for _, x := range status.Exemptions {
		printLinef(out, "Exempt: %s", describeExemption(x))
	}
}

func describeExemption(x quarantine.Exemption) string {
	job := x.Job
	if x.User != "" {
		job += " of the user " + x.User
	}
	return admin.Printable(job) + " may block a server for up to " + human.Duration(x.Allowance) + "."
}

func quarantineLiftCommand(std Streams) *cli.Command {
	return quarantineSubcommand(cli.Command{
		Name:      "lift",
		Usage:     "accept refused requests again",
		UsageText: "vedette quarantine lift [ID] [option ...]",
		Description: `Without an ID from vedette quarantine list, all refusals end. If the application still sends the
request, it blocks a server again.

    vedette quarantine lift`,
	}, 0, 1, func(q quarantineClient) error {
		args, result := []any{"LIFT"}, "No request is refused anymore."
		if q.c.NArg() == 1 {
			id, err := strconv.ParseUint(q.c.Args().First(), 10, 63)
			if err != nil || id == 0 {
				return usagef("%q is not the ID of a refusal (see vedette quarantine list); to name a replica set, use --master", q.c.Args().First())
			}
			args, result = append(args, id), fmt.Sprintf("Refusal %d is lifted.", id)
		}
		if err := q.change(args...); err != nil {
			return err
		}
		printLinef(std.Out, "%s", result)
		return nil
	})
}

func jobUserFlag() cli.Flag {
	return &cli.StringFlag{Name: "job-user", DefaultText: "all users", Usage: "the `USER` that runs the job"}
}

func exemptCommand(std Streams) *cli.Command {
	return quarantineSubcommand(cli.Command{
		Name:      "exempt",
		Usage:     "let a slow job run for longer than down-after-milliseconds",
		UsageText: "vedette quarantine exempt JOB [option ...]",
		Description: `JOB is the SHA-1 of a script, function:NAME, or the name of a command, as vedette quarantine list
shows it. Its refusals end. While it runs within its allowance, the sentinels neither kill it nor
fail over, and all other clients wait. Beyond that, it is treated like any other request.

    vedette quarantine exempt zunionstore --allow 30s
    vedette quarantine exempt function:rebuild_ranking --job-user reports`,
		Flags: []cli.Flag{
			&cli.DurationFlag{Name: "allow", Value: time.Minute, Usage: "`DURATION` for which the job may block a server"},
			jobUserFlag(),
		},
	}, 1, 1, func(q quarantineClient) error {
		allowance := q.c.Duration("allow")
		if allowance < time.Millisecond || allowance > quarantine.MaxAllowance {
			return usagef("--allow must be positive, and at most %s", human.Duration(quarantine.MaxAllowance))
		}
		x, err := q.exempt(allowance)
		if err == nil {
			printLinef(std.Out, "%s", describeExemption(x))
		}
		return err
	})
}

func unexemptCommand(std Streams) *cli.Command {
	return quarantineSubcommand(cli.Command{
		Name:        "unexempt",
		Usage:       "end the exemption of a job",
		UsageText:   "vedette quarantine unexempt JOB [option ...]",
		Description: "    vedette quarantine unexempt zunionstore",
		Flags:       []cli.Flag{jobUserFlag()},
	}, 1, 1, func(q quarantineClient) error {
		x, err := q.exempt(0)
		if err == nil {
			printLinef(std.Out, "%s is no longer exempt.", x.Job)
		}
		return err
	})
}

// exempt sets the allowance of the job that the command line names.
func (q quarantineClient) exempt(allowance time.Duration) (quarantine.Exemption, error) {
	job, err := quarantine.ParseJob(q.c.Args().First())
	if err != nil {
		return quarantine.Exemption{}, usagef("%v", err)
	}
	x := quarantine.Exemption{Job: job, User: q.c.String("job-user"), Allowance: allowance}
	return x, q.change("EXEMPT", x.Job, allowance.Milliseconds(), x.User)
}
