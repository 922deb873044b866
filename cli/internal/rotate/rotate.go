// Package rotate has the steps that replace the passwords or the CA of a deployment: add the new value, switch
// to it, revoke the old one. Package plan orders them, and the deployment directory records the last one. Each
// can be repeated, and first verifies that every process has the previous one.
package rotate

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/manage"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// Options configure [Open].
type Options struct {
	Kind bundle.RotationKind
	Wait time.Duration // limit for processes to load what has been installed
	// Force continues without the proxies, the backup host and the processes that are not in the directory.
	Force    bool
	Without  Excluded
	Progress func(line string)
}

// Excluded names what a rotation continues without, even without Force.
type Excluded struct {
	Hosts   []string // as the sentinels list them; for their proxies, and processes that are not in the directory
	Backups []string // names of sets
}

func (x Excluded) has(addr string) bool {
	host, _, _ := net.SplitHostPort(addr)
	return slices.Contains(x.Hosts, host)
}

// LaggingError is the refusal to begin a step before the previous one has arrived everywhere.
type LaggingError struct{ Lagging }

func (e LaggingError) Error() string {
	return "not everything has received the previous step:\n  " + strings.Join(e.Reasons, "\n  ")
}

// Rotator runs the steps of one rotation.
type Rotator struct {
	Options
	dir *bundle.Directory

	// The rest is set by connect.
	live   *admin.Deployment
	groups []*manage.Group // one for each set
}

// Open fails unless every host is in service.
func Open(ctx context.Context, d *bundle.Directory, o Options) (*Rotator, error) {
	r := &Rotator{Options: o, dir: d}
	if err := r.connect(ctx); err != nil {
		r.Close()
		return nil, err
	}
	return r, nil
}

// Begin generates the new values.
func (r *Rotator) Begin(ctx context.Context) (err error) {
	unmanaged := map[string][]desired.Item{}
	for _, g := range r.groups {
		if unmanaged[g.Name], err = r.unmanagedItems(ctx, g); err != nil {
			return err
		}
	}
	if err := r.dir.BeginRotation(r.Kind, unmanaged, time.Now()); err != nil {
		return err
	}
	return r.dir.Save(time.Now(), false)
}

// ReissueClients gives direct clients certificates from the new CA.
func (r *Rotator) ReissueClients(ctx context.Context) error {
	if err := r.awaitDelivery(ctx); err != nil {
		return err
	}
	return r.dir.ReissueClients(time.Now())
}

// Advance records the next step, if every process accepts the credentials that the directory then has.
func (r *Rotator) Advance(ctx context.Context) error {
	secrets, err := r.dir.NewSecrets()
	if err == nil && r.Kind == bundle.RotateCA {
		err = r.awaitDelivery(ctx)
	} else if err == nil {
		err = r.addPasswords(ctx, secrets)
	}
	if err == nil {
		err = r.dir.AdvanceRotation()
	}
	if err != nil {
		return err
	}
	if err := r.connect(ctx); err != nil {
		return fmt.Errorf("with the credentials of the next step, %w", err)
	}
	if err := r.dir.Save(time.Now(), false); err != nil {
		return err
	}
	return r.switchSentinels(ctx, secrets)
}

// End revokes the old passwords, or verifies that nothing trusts the old CA.
func (r *Rotator) End(ctx context.Context) error {
	secrets, err := r.dir.NewSecrets()
	if err == nil {
		err = r.awaitDelivery(ctx)
	}
	// The first two again, because a host may have been replaced, or Advance interrupted.
	for _, step := range []func(context.Context, reference.Secrets) error{r.addPasswords, r.switchSentinels, r.revokePasswords} {
		if err == nil && r.Kind != bundle.RotateCA {
			err = step(ctx, secrets)
		}
	}
	if err == nil {
		err = r.dir.Save(time.Now(), false) // an interrupted Advance may not have written the new CA's key
	}
	if err != nil {
		return err
	}
	return r.dir.EndRotation(time.Now())
}

// Blocks reports whether l keeps the next step from beginning.
func (r *Rotator) Blocks(l Lagging) bool { return len(l.Hosts) > 0 || len(l.Reasons) > 0 && !r.Force }

// awaitDelivery returns a [LaggingError] unless everything receives the current step in time.
func (r *Rotator) awaitDelivery(ctx context.Context) error {
	var l Lagging
	err := service.Await(ctx, "the installed bundles to take effect", r.Wait, r.Progress, func() (done bool, err error) {
		if l, err = r.Lagging(ctx); err != nil || !r.Blocks(l) {
			return true, err
		}
		return false, LaggingError{l}
	})
	if refusal, ok := errors.AsType[LaggingError](err); ok {
		return refusal
	}
	if err == nil {
		for _, reason := range l.Reasons {
			r.Progress("Ignored because of --force: " + reason + ".")
		}
	}
	return err
}
