package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/tools/admin"
	"github.com/vedette-ha/vedette/internal/tools/console"
)

func failoverCommand(std Streams) *cli.Command {
	return masterCommand(cli.Command{
		Name:      "failover",
		Usage:     "make a replica the master. It asks first, and waits for the end",
		UsageText: "vedette failover [NAME] [--to HOST:PORT] [option ...]",
		Description: `If the master is well, its writes pause for a moment, the replica catches up, and nothing
is lost. If it is down, the sentinels usually act by themselves: vedette why says what
keeps them from it.

The exit status is 0 if there is a new master, 1 if not.

    vedette failover mymaster
    vedette failover mymaster --to 10.0.0.2:6379
    vedette failover mymaster --yes                  # no question: for scripts
    vedette failover mymaster --here --yes           # before this machine, or container, stops`,
	}, []cli.Flag{
		&cli.StringFlag{Name: "to", Usage: "`HOST:PORT` of the replica (default: the best one)"},
		&cli.BoolFlag{Name: "here", DisableDefaultText: true, Usage: "only if the master runs in this container, or on this machine; otherwise do nothing"},
		&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, DisableDefaultText: true, Usage: "do not ask"},
		&cli.DurationFlag{Name: "catch-up", DefaultText: "5s", Usage: "`TIME` for the replica to catch up while writes pause"},
		&cli.DurationFlag{Name: "wait", Value: time.Minute, Usage: "`TIME` to wait for the end"},
		&cli.BoolFlag{Name: "coordinated", DisableDefaultText: true, Usage: "only if the old master takes part, so that nothing is lost"},
		&cli.BoolFlag{Name: "force", DisableDefaultText: true, Usage: "ignore failover-min-interval"},
		&cli.BoolFlag{Name: "accept-data-loss", DisableDefaultText: true, Usage: "allow a replica that lacks data"},
		&cli.BoolFlag{Name: "takeover", DisableDefaultText: true, Usage: "act without the other sentinels, when most are lost for good"},
	}, func(c *cli.Context, d *admin.Deployment) error { return failOver(c, d, std) })
}

func failOver(c *cli.Context, d *admin.Deployment, std Streams) error {
	p, m, err := lookAt(c, d)
	if err != nil {
		return err
	}
	if c.Bool("here") && !runsHere(c.Context, d, m) {
		say(std.Out, "%s is the master, and does not run here: nothing to do.", m.Addr)
		return nil
	}
	r := admin.SwitchRequest{Name: m.Name, Sentinel: m.Source, To: c.String("to"), CatchUp: c.Duration("catch-up"),
		Coordinated: c.Bool("coordinated"), Force: c.Bool("force"), AcceptLoss: c.Bool("accept-data-loss"), TakeOver: c.Bool("takeover")}
	plain := admin.SwitchRequest{Name: r.Name, Sentinel: r.Sentinel}
	if asked := p.Sentinel(m.Source); r != plain && asked != nil && !asked.Ours {
		return errors.New("these are Redis's sentinels: they choose the replica, and take no options")
	}
	if err := mayBecomeMaster(m, r.To); err != nil {
		return err
	}
	if !c.Bool("yes") {
		if in, ok := std.In.(*os.File); ok && !isTerminal(in) {
			return usagef("there is no terminal to ask on; --yes fails over without a question")
		}
		if !confirm(std)(failoverQuestion(m, r)) {
			return errors.New("nothing was changed")
		}
	}
	ctx, cancel := context.WithTimeout(c.Context, c.Duration("wait"))
	defer cancel()
	began := time.Now()
	f, err := d.Switch(ctx, r, func(s admin.Step) {
		say(std.Out, "%6d ms  %s", time.Since(began).Milliseconds(), console.StepText(s))
	})
	switch {
	case err != nil:
		return fmt.Errorf("%w. vedette why %s says more", explain(err), admin.ShellQuote(m.Name))
	case !f.Succeeded():
		return fmt.Errorf("%s is still the master: %s. vedette why %s says more", f.Old, admin.Printable(f.Outcome), admin.ShellQuote(m.Name))
	}
	say(std.Out, "%s is the master now, %s.", f.New, diagnosis.Loss(f.Lost))
	if f.Lost > 0 {
		say(std.Out, "%s", diagnosis.RescueAdvice)
	}
	return nil
}

// runsHere says whether a master is one of the servers of this container. Addresses do not
// tell: it may be known under a name, or under one that leads through another machine.
func runsHere(ctx context.Context, d *admin.Deployment, m *admin.Master) bool {
	for _, addr := range listening() {
		info, err := d.Data(ctx, addr, "INFO", "server")
		if err == nil && m.RunID != "" && strings.Contains(info.Text(), "run_id:"+m.RunID) {
			return true
		}
	}
	return false
}

// mayBecomeMaster refuses an address that is no replica.
func mayBecomeMaster(m *admin.Master, to string) error {
	if to == "" {
		return nil
	}
	if _, _, err := net.SplitHostPort(to); err != nil {
		return usagef("--to takes host:port, such as 10.0.0.2:6379; %q is none (see vedette failover --help)", to)
	}
	if to == m.Addr {
		return fmt.Errorf("%s is the master already", to)
	}
	var known []string
	for i := range m.Replicas {
		if m.Replicas[i].Addr == to {
			return nil
		}
		known = append(known, m.Replicas[i].Addr)
	}
	return fmt.Errorf("%s is no replica of %s; these are: %s", to, admin.Printable(m.Name), listOr(known, "none"))
}

// failoverQuestion says what will happen.
func failoverQuestion(m *admin.Master, r admin.SwitchRequest) string {
	to := r.To
	if to == "" {
		to = "the best replica (" + listOr(fitReplicas(m), "none could take over now, so this may be refused") + ")"
	}
	text := fmt.Sprintf("%s: %s becomes the master in place of %s.\n", admin.Printable(m.Name), to, m.Addr)
	switch {
	case r.AcceptLoss:
		text += "What the replica lacks is lost for good.\n"
	case !m.Up:
		text += "The master is down: what it wrote last may be lost.\n"
	default:
		text += "Writes pause for a moment, and clients connect again.\n"
	}
	if r.TakeOver {
		text += "This sentinel decides alone. If the others still run somewhere, there may be two masters.\n"
	}
	return text + "Fail over? [y/N] "
}

func fitReplicas(m *admin.Master) (addrs []string) {
	for i := range m.Replicas {
		if m.Replicas[i].Unfit == "" {
			addrs = append(addrs, m.Replicas[i].Addr)
		}
	}
	return addrs
}
