package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/urfave/cli/v2"

	"github.com/vedette-ha/vedette/cli/internal/adopt"
	"github.com/vedette-ha/vedette/cli/internal/adopt/plan"
	"github.com/vedette-ha/vedette/cli/internal/install"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
)

// This file holds the forms of install, uninstall and failover for a deployment of Redis or Valkey servers.

// The default limits for a step of the switch, and for a handover. Meanwhile, a sentinel is missing or a stop waits.
const (
	switchWait   = time.Minute
	handoverWait = 30 * time.Second
)

// loginFlags returns the connection options that a command can store on the host.
func loginFlags(without ...string) []cli.Flag {
	without = append(without, "profile", "insecure")
	return slices.DeleteFunc(deploymentFlags(), func(f cli.Flag) bool { return slices.Contains(without, f.Names()[0]) })
}

// credentialNames returns the names of credentialFlags.
func credentialNames() (names []string) {
	for _, f := range credentialFlags() {
		names = append(names, f.Names()[0])
	}
	return names
}

// rejectFlags returns a usage error if one of the flags is set.
func rejectFlags(c *cli.Context, reason string, flags ...string) error {
	if i := slices.IndexFunc(flags, c.IsSet); i >= 0 {
		return usagef("--%s %s", flags[i], reason)
	}
	return nil
}

// givenLogin reads loginFlags and their variables.
func givenLogin(c *cli.Context) (l plan.Login, err error) {
	s := &connSettings{c: c}
	a, err := s.access()
	if err != nil {
		return l, err
	}
	l = plan.Login{Sentinels: givenSentinels(c), Sentinel: plan.Credentials{User: a.Sentinel.Username, Password: a.Sentinel.Password}}
	if a.Node.Username != a.Sentinel.Username || a.Node.Password != a.Sentinel.Password || s.given("data-password-file") != "" {
		l.Data = plan.Credentials{User: a.Node.Username, Password: a.Node.Password}
	}
	if a.Sentinel.TLS == nil {
		return l, nil
	}
	l.TLS = map[string]string{"tls": "yes", "sni": s.given("sni")}
	for _, name := range []string{"cacert", "cacertdir", "cert", "key"} {
		if path := s.given(name); path != "" && err == nil {
			l.TLS[name], err = filepath.Abs(path)
		}
	}
	return l, err
}

func waitOr(c *cli.Context, standard time.Duration) time.Duration {
	if c.IsSet("wait") {
		return c.Duration("wait")
	}
	return standard
}

func openAdoption(c *cli.Context, host install.Options) (*adopt.Session, error) {
	o := adopt.Options{Request: plan.Request{Only: c.String("only"), Unit: c.String("unit"), Force: c.Bool("force")},
		Wait: waitOr(c, switchWait), Timeout: cmp.Or(c.Duration("timeout"), interactiveTimeout), Progress: host.Progress,
		Executable: host.Executable, Binary: host.Binary(),
		Validate: func(text string) error { return validateConf(service.Sentinel, text) }}
	var err error
	if o.Login, err = givenLogin(c); err != nil {
		return nil, err
	}
	if o.Template, err = host.UnitTemplate(service.Sentinel); err != nil {
		return nil, err
	}
	return adopt.Open(c.Context, o)
}

func installOverRedis(c *cli.Context, std Streams, host install.Options) error {
	if err := rejectFlags(c, "cannot be combined with --over-redis", "proxy", "nat", "no-start", "start-command", "root", "port", "name", "update-units"); err != nil {
		return err
	}
	switch {
	case c.NArg() > 0:
		return usagef("--over-redis takes no bundle")
	case c.IsSet("only") && c.String("only") != plan.OnlySentinel && c.String("only") != plan.OnlyServer:
		return usagef("--only must be sentinel or server; got %q", c.String("only"))
	case c.IsSet("unit") && c.String("unit") == "":
		return usagef("--unit is empty")
	}
	if _, err := os.Stat(host.Binary()); err == nil && host.Binary() != host.Executable {
		if _, err := service.Run(c.Context, host.Binary(), "install", "--over-redis", "--help"); err != nil {
			return fmt.Errorf("the units would run %s, which is too old; upgrade it first", host.Binary())
		}
	}
	s, err := openAdoption(c, host)
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed", err)
	}
	defer s.Close()
	return runAdoption(c, std, s, s.PlanInstall, "Install")
}

// uninstallOverRedis undoes installOverRedis.
func uninstallOverRedis(c *cli.Context, std Streams) error {
	host, err := hostOptions(c, std)
	if err != nil {
		return err
	}
	s, err := openAdoption(c, host)
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed", err)
	}
	defer s.Close()
	return runAdoption(c, std, s, s.PlanUninstall, "Uninstall")
}

// runAdoption shows a plan, and runs it once it is confirmed.
func runAdoption(c *cli.Context, std Streams, s *adopt.Session, makePlan func() (*plan.Plan, error), verb string) error {
	p, err := makePlan()
	if err != nil {
		return fmt.Errorf("%w\nNothing was changed", err)
	}
	if len(p.Stages) == 0 {
		printLinef(std.Out, "%s", cmp.Or(p.Result, "Nothing to uninstall."))
		return nil
	}
	if c.Bool("dry-run") || !c.Bool("yes") {
		printLinef(std.Out, "%sing would:", verb)
		for _, text := range p.Texts() {
			printLinef(std.Out, "  %s", text)
		}
		if c.Bool("dry-run") {
			return nil
		}
		if yes, err := confirmRestore(c, std, verb+"?"); !yes {
			return cmp.Or(err, errors.New("nothing was changed"))
		}
		// The prompt may have waited for any time.
		s.Refresh(c.Context)
		confirmed := p.Texts()
		if p, err = makePlan(); err == nil && !slices.Equal(p.Texts(), confirmed) {
			err = errors.New("the deployment has changed meanwhile; run this command again")
		}
		if err != nil {
			return fmt.Errorf("%w\nNothing was changed", err)
		}
	}
	printLinef(std.Out, "%sing:", verb)
	if err := s.Run(c.Context, p); err != nil {
		return err
	}
	if p.Result != "" {
		printLinef(std.Out, "%s", p.Result)
	}
	return nil
}

func installPlainProxy(c *cli.Context, o install.Options) error {
	if err := rejectFlags(c, "cannot be combined with --proxy", "nat"); err != nil {
		return err
	}
	login, err := givenLogin(c)
	switch {
	case err != nil:
		return err
	case c.NArg() > 0:
		return usagef("--proxy takes no bundle")
	case len(login.Sentinels) == 0:
		return usagef("--proxy requires --sentinel HOST:PORT")
	}
	a, err := (&connSettings{c: c}).access()
	if err != nil {
		return err
	}
	o.Wait = waitOr(c, switchWait)
	return withAuthHint(install.RunPlainProxy(c.Context, a, login.TLS, o))
}

// handOver implements failover --before-stop.
func handOver(c *cli.Context, d *admin.Deployment, std Streams) error {
	addr := c.String("before-stop")
	if !isHostPort(addr) {
		return usagef("--before-stop requires host:port, such as 10.0.0.1:6379; got %q", addr)
	}
	err := rejectFlags(c, "cannot be combined with --before-stop", "to", "zone", "here", "catch-up", "coordinated", "force", "accept-data-loss", "old-site-stopped", "takeover")
	if err != nil {
		return err
	}
	wait := waitOr(c, handoverWait)
	ctx, cancel := context.WithTimeoutCause(c.Context, wait, fmt.Errorf("gave up after %v", wait))
	defer cancel()
	name, err := d.MasterName(ctx)
	if err == nil {
		err = adopt.Handover(ctx, d, name, addr, linePrinter(std))
	}
	if err != nil {
		return fmt.Errorf("clients may notice the stop of %s: %w", addr, err)
	}
	printLinef(std.Out, "%s can stop.", addr)
	return nil
}
