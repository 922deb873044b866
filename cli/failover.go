package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/console"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/diagnosis"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/text/screen"
	"github.com/vedette-ha/vedette/internal/text/shellquote"
)

func failoverCommand(std Streams) *cli.Command {
	return masterCommand(cli.Command{
		Name:      "failover",
		Usage:     "promote a replica to master",
		UsageText: "vedette failover [NAME] [--to HOST:PORT | --zone ZONE] [option ...]",
		Description: `Asks for confirmation, starts a failover, and waits for it to finish. If the master is
healthy, writes pause briefly while the replica catches up, so no data is lost. If the master
is down, the sentinels normally fail over automatically; vedette why explains why they have not.

The exit status is 0 if a replica was promoted or --here found nothing to do, and 1 otherwise.

    vedette failover mymaster
    vedette failover mymaster --to 10.0.0.2:6379
    vedette failover mymaster --zone eu-west         # to a standby site, or back
    vedette failover mymaster --yes                  # no prompt, for scripts
    vedette failover mymaster --here --yes           # before stopping this host or container`,
	}, []cli.Flag{
		&cli.StringFlag{Name: "to", Usage: "`HOST:PORT` of the replica to promote (default: the best candidate)"},
		&cli.StringFlag{Name: "zone", Usage: "move the master, or all masters of a cluster, to this `ZONE`; a standby site becomes the active one"},
		&cli.BoolFlag{Name: "here", DisableDefaultText: true, Usage: "fail over only if the master runs on this host or in this container"},
		&cli.StringFlag{Name: "before-stop", Usage: "without a prompt, prepare the stop of the Redis server at `HOST:PORT`: fail over if it is the master and, in no-loss mode, wait for two other voters"},
		&cli.BoolFlag{Name: "yes", Aliases: []string{"y"}, DisableDefaultText: true, Usage: "skip the confirmation prompt"},
		&cli.DurationFlag{Name: "catch-up", DefaultText: "5s, or 30s for a distant standby", Usage: "`TIME` allowed for the replica to catch up; writes are paused meanwhile, except for a distant standby"},
		&cli.DurationFlag{Name: "wait", Value: time.Minute, DefaultText: "1m, or 30s with --before-stop", Usage: "`TIME` to wait for the failover to finish"},
		&cli.BoolFlag{Name: "coordinated", DisableDefaultText: true, Usage: "abort unless the old master can hand over without data loss"},
		&cli.BoolFlag{Name: "force", DisableDefaultText: true, Usage: "ignore failover-min-interval; with --takeover, proceed even if other sentinels may be alive"},
		&cli.BoolFlag{Name: "accept-data-loss", DisableDefaultText: true, Usage: "allow promoting a replica that lacks data"},
		&cli.BoolFlag{Name: "old-site-stopped", DisableDefaultText: true, Usage: "with --accept-data-loss, promote a distant standby: confirms that the active site is stopped, and implies --takeover"},
		&cli.BoolFlag{Name: "takeover", DisableDefaultText: true, Usage: "proceed without a majority; only if the other sentinels are permanently lost"},
	}, func(c *cli.Context, d *admin.Deployment) error { return failOver(c, d, std) })
}

func failOver(c *cli.Context, d *admin.Deployment, std Streams) error {
	if c.IsSet("before-stop") {
		return handOver(c, d, std)
	}
	if c.Bool("old-site-stopped") && !(c.Bool("accept-data-loss") && (c.IsSet("zone") || c.IsSet("to"))) {
		return usagef("--old-site-stopped requires --accept-data-loss, and --zone or --to (see vedette failover --help)")
	}
	if c.IsSet("zone") {
		return failOverToZone(c, d, std)
	}
	if c.Bool("here") && !c.IsSet("to") {
		return failOverHere(c, d, std)
	}
	p, m, err := inspectMaster(c, d)
	if err != nil {
		return err
	}
	return failOverMaster(c, d, std, p, m)
}

// failOverHere moves every selected master that runs on this host, as before its reboot.
func failOverHere(c *cli.Context, d *admin.Deployment, std Streams) error {
	p, _, err := inspectMaster(c, d)
	if err != nil { // there may be several
		if p = d.Inspect(c.Context); len(p.Masters) < 2 {
			return err
		}
	}
	for i := range p.Masters {
		if err := failOverMaster(c, d, std, p, &p.Masters[i]); err != nil {
			return err
		}
	}
	return nil
}

// failOverToZone moves every selected master to --zone. It skips those that are there already, so an
// interrupted run can be repeated.
func failOverToZone(c *cli.Context, d *admin.Deployment, std Streams) error {
	zone := c.String("zone")
	if zone == "" || c.IsSet("to") {
		return usagef("--zone requires a zone name, and cannot be combined with --to (see vedette failover --help)")
	}
	p := d.Inspect(c.Context)
	masters, err := selectedMasters(p, d.Access())
	if err != nil {
		return err
	}
	for i := range masters { // check all shards before moving any
		if m := &masters[i]; m.Zone != zone && !slices.ContainsFunc(m.Replicas, func(r admin.Replica) bool { return r.Up && r.Zone == zone }) {
			return fmt.Errorf("%s has no running replica in the zone %q; vedette status shows the zones", m.Name, zone)
		}
	}
	for i := range masters {
		m := &masters[i]
		if !m.Up || m.Zone != zone {
			err = failOverMaster(c, d, std, p, m)
		} else if err = withAuthHint(d.Propose(c.Context, m.Source, "SENTINEL", "FAILOVER", m.Name, "ZONE", zone)); err == nil {
			printLinef(std.Out, "The master %s is already in the zone %s.", m.Addr, zone)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func failOverMaster(c *cli.Context, d *admin.Deployment, std Streams, p *admin.Snapshot, m *admin.Master) error {
	if c.Bool("here") {
		if here, err := runsHere(c.Context, d, m); err != nil {
			return fmt.Errorf("cannot tell whether the master %s is running here: %w", m.Addr, err)
		} else if !here {
			printLinef(std.Out, "The master %s is not running here: nothing to do.", m.Addr)
			return nil
		}
	}
	r := admin.SwitchRequest{Name: m.Name, Sentinel: m.Source, To: c.String("to"), Zone: c.String("zone"), CatchUp: c.Duration("catch-up"),
		Coordinated: c.Bool("coordinated"), Force: c.Bool("force"), AcceptLoss: c.Bool("accept-data-loss"), TakeOver: c.Bool("takeover"),
		SiteStopped: c.Bool("old-site-stopped")}
	plain := admin.SwitchRequest{Name: r.Name, Sentinel: r.Sentinel}
	if source := p.Sentinel(m.Source); r != plain && source != nil && !source.Ours {
		return errors.New("failover options are not supported by Redis Sentinel, which selects the replica itself")
	}
	if err := validateTarget(m, r.To); err != nil {
		return err
	}
	warnAboutDrift(std.Out, m, r)
	if !c.Bool("yes") {
		if in, ok := std.In.(*os.File); ok && !screen.IsTerminal(in) {
			return usagef("cannot ask for confirmation without a terminal; use --yes")
		}
		if !confirm(std)(failoverQuestion(m, r)) {
			return errors.New("nothing was changed")
		}
	}
	wait := c.Duration("wait")
	if !c.IsSet("wait") {
		wait += r.CatchUp
	}
	ctx, cancel := context.WithTimeout(c.Context, wait)
	defer cancel()
	began := time.Now()
	f, err := d.Switch(ctx, r, func(s admin.Step) {
		printLinef(std.Out, "%6d ms  %s", time.Since(began).Milliseconds(), console.StepText(s))
	})
	if f != nil {
		setResult(c, f)
	}
	switch {
	case err != nil:
		return fmt.Errorf("%s. Run vedette why %s for details", withFlagNames(withAuthHint(err).Error()), shellquote.Quote(m.Name))
	case !f.Succeeded():
		return fmt.Errorf("%s is still the master: %s. Run vedette why %s for details", f.Old, admin.Printable(diagnosis.DescribeOutcome(f.Outcome)), shellquote.Quote(m.Name))
	}
	printLinef(std.Out, "%s is now the master, %s.", f.New, f.LossText())
	if f.Lost < 0 && f.OverRedis && !r.AcceptLoss {
		printLinef(std.Out, "The old master did not pause its writes. It was down, or the sentinels' user needs +client|pause and +client|unpause.")
	}
	if f.Lost > 0 {
		printLinef(std.Out, "%s", diagnosis.RescueAdvice(f.OverRedis))
	}
	return nil
}

// warnAboutDrift prints the differences that clients could notice after the failover r.
func warnAboutDrift(out io.Writer, m *admin.Master, r admin.SwitchRequest) {
	warned := false
	for _, d := range m.Drift {
		if d.Harmful && (r.To == "" || r.To == d.Server) {
			printLinef(out, "Warning: %s", d.Text)
			warned = true
		}
	}
	if warned {
		printLinef(out, "Clients may notice this after the failover. vedette status shows how to correct it.")
	}
}

// withFlagNames replaces the SENTINEL FAILOVER options in an error reply with this command's flags.
func withFlagNames(reply string) string {
	return strings.NewReplacer(
		"add TAKEOVER", "add --takeover", "without TAKEOVER", "without --takeover",
		"ACCEPT-DATA-LOSS", "--accept-data-loss", "OLD-SITE-STOPPED", "--old-site-stopped",
		"add FORCE", "add --force", "FORCE overrides", "--force overrides",
	).Replace(reply)
}

// runsHere reports whether the master is a local process. It compares run IDs rather than addresses,
// since the master may be announced under a host name or through NAT. A proxy's port replies with the
// master's run ID too, so the reply must come from the process that owns the port. The process ID alone
// does not show that, since it is 1 in most containers.
//
// It returns an error if it cannot rule out the process that has the master's port on this host, or if the
// master's address is this host's.
func runsHere(ctx context.Context, d *admin.Deployment, m *admin.Master) (bool, error) {
	host, port, _ := net.SplitHostPort(m.Addr)
	var doubt error
	v, _ := d.Data(ctx, m.Addr, "INFO", "server") // behind NAT, it may not reply at that address
	master := info.Map(v.Text())
	runID := cmp.Or(master["run_id"], m.RunID)
	for _, p := range append(localProcesses(), localRedisServers(port, master["process_id"])...) {
		if p.mayRelay() {
			continue
		}
		for _, addr := range p.addrs {
			v, err := d.Data(ctx, addr, "INFO", "server")
			if fields := info.Map(v.Text()); err == nil && runID != "" && fields["run_id"] == runID && fields["process_id"] == p.pid {
				return true, nil
			} else if err != nil && strings.HasSuffix(addr, ":"+port) {
				doubt = fmt.Errorf("ask %s: %w", addr, err)
			} else if runID == "" {
				doubt = errors.New("neither it nor the sentinels report its run ID")
			}
		}
	}
	if hasHiddenListener(port) {
		doubt = fmt.Errorf("inspecting the process on port %s needs its user, or root with CAP_SYS_PTRACE", port)
	}
	// Vedette servers on loopback are told apart by their binaries.
	ownBinary := net.ParseIP(host).IsLoopback() && master["vedette_version"] != ""
	if doubt == nil && master["run_id"] != "" && !ownBinary && service.IsLocal(ctx, host) {
		doubt = errors.New("it replies at an address of this host, but its process was not found; run this command in its container, or without --here")
	}
	return false, doubt
}

// validateTarget checks that to is empty or a known replica of m.
func validateTarget(m *admin.Master, to string) error {
	if to == "" {
		return nil
	}
	if _, _, err := net.SplitHostPort(to); err != nil {
		return usagef("--to requires host:port, such as 10.0.0.2:6379; got %q (see vedette failover --help)", to)
	}
	if to == m.Addr {
		return fmt.Errorf("%s is already the master", to)
	}
	var known []string
	for i := range m.Replicas {
		if m.Replicas[i].Addr == to {
			return nil
		}
		known = append(known, m.Replicas[i].Addr)
	}
	return fmt.Errorf("%s is not a replica of %s; known replicas: %s", to, admin.Printable(m.Name), listOr(known, "none"))
}

// failoverQuestion returns the confirmation prompt, which describes the impact of the failover.
func failoverQuestion(m *admin.Master, r admin.SwitchRequest) string {
	to := r.To
	switch {
	case r.Zone != "":
		to = "the best replica in the zone " + admin.Printable(r.Zone)
	case to == "":
		to = "the best replica (" + listOr(eligibleReplicas(m), "none is eligible now, so the request may be rejected") + ")"
	}
	text := fmt.Sprintf("%s: %s will replace %s as master.\n", admin.Printable(m.Name), to, m.Addr)
	switch {
	case r.AcceptLoss:
		text += "Writes that the replica lacks will be permanently lost.\n"
	case !m.Up:
		text += "The master is down: its most recent writes may be lost.\n"
	default:
		text += "Writes will pause briefly, and clients will reconnect.\n"
	}
	if r.Zone != "" && !m.Zones.Allows(r.Zone) {
		text += "The standby site will become the active one, and automatic failovers will stay within it.\n"
	}
	if r.SiteStopped {
		text += "Nothing can fence the old site. If it still runs, it acknowledges writes until it reconnects, and those are lost too.\n"
	}
	if r.TakeOver {
		text += "This sentinel will act alone. If the others are still running, this can cause a split brain with two masters.\n"
	}
	return text + "Fail over? [y/N] "
}

func eligibleReplicas(m *admin.Master) (addrs []string) {
	for i := range m.Replicas {
		if m.Replicas[i].Unfit == "" {
			addrs = append(addrs, m.Replicas[i].Addr)
		}
	}
	return addrs
}
