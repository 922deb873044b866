// Package adopt implements `vedette install --over-redis` and its reversal: it replaces a host's Redis Sentinel, and
// gives the units of its Redis servers a parked start and a handover.
//
// It observes the host and the deployment, and executes the steps that package plan returns.
package adopt

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"syscall"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/adopt/plan"
	"github.com/vedette-ha/vedette/cli/internal/systemd"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/tlsconfig"
)

// Options configure a [Session].
type Options struct {
	plan.Request
	Login         plan.Login    // what the operator has given; the rest comes from sentinel.conf
	Wait, Timeout time.Duration // for each step, and for each request
	Executable    string        // path of the running binary
	Binary        string        // where units find it
	Template      systemd.Unit  // of a sentinel
	// Validate returns an error if a sentinel would not start with the configuration.
	Validate func(text string) error
	Progress func(line string)
}

// Session is one command on one host.
type Session struct {
	Options
	lock         *os.File
	host         plan.Host
	given, login plan.Login        // given includes what earlier commands were given
	renamed      map[string]string // on a host without a sentinel, the commands that its servers have renamed
	d            *admin.Deployment
	view         *plan.View // the basis of the plan
}

const lockPath = "/run/vedette-over-redis.lock"

// Open observes the host and the deployment. It changes nothing. The caller must call Close.
func Open(ctx context.Context, o Options) (_ *Session, err error) {
	switch {
	case os.Geteuid() != 0:
		return nil, errors.New("this requires root; use sudo")
	case !exists("/run/systemd/system"):
		return nil, errors.New("systemd is not running on this host; see docs/how-to/migrate.md for replacing a sentinel by hand")
	}
	s := &Session{Options: o, host: plan.Host{Binary: o.Binary, NoBinary: !exists(o.Binary), Template: o.Template}}
	if s.lock, err = os.OpenFile(lockPath, os.O_CREATE|os.O_RDWR, 0o600); err != nil {
		return nil, err
	}
	if syscall.Flock(int(s.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB) != nil {
		err = errors.New("another vedette install or uninstall is running on this host")
	}
	if err == nil {
		s.host.Switched = exists(plan.SwitchPath)
		err = cmp.Or(readJSON(plan.RecordPath, &s.host.Record), readJSON(givenPath, &s.given), s.readUnits(ctx))
	}
	if err == nil {
		err = cmp.Or(s.readSentinel(), s.connect())
	}
	if err != nil {
		s.Close()
		return nil, err
	}
	s.Refresh(ctx)
	return s, nil
}

// Refresh observes the deployment again.
func (s *Session) Refresh(ctx context.Context) {
	s.view = &plan.View{}
	if !s.Force {
		s.view = s.observe(ctx)
	}
	s.host.StaleLogin = s.loginIsStale()
}

// Close releases the host's lock and the connections.
func (s *Session) Close() {
	if s.d != nil {
		s.d.Close()
	}
	s.lock.Close()
}

func (s *Session) connect() (err error) {
	s.given = s.Login.Over(s.given)
	own := s.host.Settings.Login
	if masters := s.host.Settings.Masters; len(masters) > 0 {
		own.Data = masters[slices.Min(slices.Collect(maps.Keys(masters)))].Login
	}
	s.login = s.given.Over(own)
	s.login.Data = cmp.Or(s.login.Data, s.login.Sentinel)
	o := client.Options{Username: s.login.Sentinel.User, Password: s.login.Sentinel.Password, AuthOptional: true}
	switch t := s.login.TLS; {
	case s.Force:
	case len(s.login.Sentinels) == 0:
		return errors.New("no systemd unit runs a Redis or Valkey Sentinel on this host. If it has only a data server, pass --sentinel and the credentials")
	case s.host.Settings.KeyPassword && len(s.given.TLS) == 0:
		return errors.New("the tools cannot use the sentinel's encrypted TLS key; pass --cacert, --cert and --key")
	case len(t) > 0:
		o.TLS, err = tlsconfig.ClientConfig(tlsconfig.ClientOptions{ServerName: t["sni"],
			Files: tlsconfig.Files{CACert: t["cacert"], CADir: t["cacertdir"], Cert: t["cert"], Key: t["key"]}})
	}
	s.d = admin.Open(admin.Access{Sentinels: s.login.Sentinels, Sentinel: o, Node: o, Timeout: s.Timeout})
	return err
}

// PlanInstall returns the next step of the adoption.
func (s *Session) PlanInstall() (*plan.Plan, error) { return s.host.Install(s.view, s.Request) }

// PlanUninstall returns the way back.
func (s *Session) PlanUninstall() (*plan.Plan, error) { return s.host.Uninstall(s.view, s.Request) }

// Run executes a plan. It undoes a stage that fails, even after ctx is done.
func (s *Session) Run(ctx context.Context, p *plan.Plan) error {
	s.host.Record = p.Record
	for _, stage := range p.Stages {
		err := s.runSteps(ctx, stage.Steps)
		if err == nil {
			continue
		}
		if stage.Undo == nil {
			return fmt.Errorf("%w\nRun this command again to continue", err)
		}
		s.Progress("Undoing:")
		if failure := s.runSteps(context.WithoutCancel(ctx), stage.Undo); failure != nil {
			return fmt.Errorf("%w\nThe change could not be undone: %w\nRun vedette install --over-redis or vedette uninstall to continue", err, failure)
		}
		return fmt.Errorf("%w\nThe change was undone", err)
	}
	return nil
}

func (s *Session) runSteps(ctx context.Context, steps []plan.Step) error {
	for _, step := range steps {
		if err := context.Cause(ctx); err != nil {
			return err
		}
		if step.Text != "" {
			s.Progress("  " + step.Text)
		}
		if err := s.execute(ctx, step); err != nil {
			return err
		}
	}
	return nil
}
