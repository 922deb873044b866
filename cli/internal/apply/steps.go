package apply

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/manage"
	"github.com/vedette-ha/vedette/cli/internal/rolling"
	"github.com/vedette-ha/vedette/cli/internal/rotate"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/cli/internal/update"
	"github.com/vedette-ha/vedette/internal/acl/passwords"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/diagnosis"
)

// This file routes the steps, and has those that need no ssh. Each returns once its effect can be observed.

func (e *executor) act(ctx context.Context, step plan.Step) error {
	if step.Vacates != "" {
		return e.actGuarded(ctx, step)
	}
	if act := e.setActions()[step.Action]; act != nil {
		return act(ctx, step)
	}
	switch on := step.On; step.Action {
	case plan.Save:
		return e.save()
	case plan.Deliver:
		return e.deliver(ctx, on)
	case plan.Install:
		return e.install(ctx, on)
	case plan.Start, plan.Refresh:
		return e.refresh(ctx, on, step.Action == plan.Start)
	case plan.Restart:
		return e.restartClient(ctx, on)
	case plan.Stop:
		return e.stop(ctx, step)
	case plan.Reset:
		return e.reset(ctx, on)
	case plan.Uninstall:
		return e.uninstall(ctx, on)
	case plan.Forget:
		return e.forget(ctx, on)
	case plan.Update:
		return e.update(ctx)
	case plan.Configure:
		return e.configure(ctx, step)
	case plan.SetQuorum:
		return e.setQuorum(ctx, step)
	case plan.Clear:
		return e.clear()
	case plan.Release:
		return nil // it changes only the record
	}
	r, err := rotate.Open(ctx, e.dir, rotate.Options{Kind: e.Rotation.Kind, Wait: min(e.Wait, briefWait), Force: e.Force, Progress: e.detail})
	if err != nil {
		return err
	}
	defer r.Close()
	if err = rotationStep(ctx, r, step); errors.As(err, new(rotate.LaggingError)) {
		err = fmt.Errorf("%w\nAdd its host to the file, install the new bundle from %s there yourself, or add --force to lock it out", err, e.dir.File("bundles"))
	}
	return err
}

func (e *executor) awaitReady(ctx context.Context) (rolling.Guard, error) {
	o := rolling.Options{Policy: e.Policy, Wait: e.Wait, Progress: e.detail}
	// A fault of an application host or the backup host does not make a member harder to spare.
	o.Ignore = append(slices.Clone(o.Ignore), string(diagnosis.KindProxy), string(diagnosis.KindProxyLink), string(diagnosis.KindBackupStale))
	return rolling.AwaitReady(ctx, e.live, o)
}

// actGuarded runs a step that disturbs a member.
func (e *executor) actGuarded(ctx context.Context, step plan.Step) error {
	guard, err := e.awaitReady(ctx)
	if err != nil {
		return err
	}
	var servers []service.Process
	for _, i := range e.dir.Spec.Instances() {
		if step.Process == plan.ServerOf(i) && e.state.Live.Instances[i].Master == "" { // it is not in service yet
			return e.restartMember(ctx, step)
		}
		servers = append(servers, e.process(step.Vacates, plan.ServerOf(i)))
	}
	if step.Action == plan.Restart || step.Action == plan.Rezone {
		if err := guard.CheckStart(ctx, append(servers, e.process(step.Vacates, service.Sentinel))...); err != nil {
			return err
		}
		return guard.Restart(ctx, e.process(step.Host, step.Process), func(ctx context.Context) error { return e.restartMember(ctx, step) })
	}
	for _, server := range servers {
		err = cmp.Or(err, guard.Check(server))
	}
	for _, server := range servers {
		if err == nil && step.Action != plan.Deliver {
			err = guard.Vacate(ctx, server)
		}
	}
	if step.Vacates = ""; err != nil || step.Action == plan.FailOver {
		return err
	}
	return e.act(ctx, step)
}

func (e *executor) save() error {
	d, now := e.dir, time.Now()
	d.Spec, e.state.Record, _ = plan.Target(&e.Goal, &e.state)
	if e.Renew, e.NewS3Keys = false, false; e.state.Live != nil && e.state.Live.Formed {
		d.Spec.MarkRunning()
	}
	extended, err := d.ExtendCA(now)
	if err == nil {
		err = d.PrepareBackups(e.BackupFiles)
	}
	if err = cmp.Or(err, d.Spec.Validate()); err == nil {
		err = writeRecord(d, e.state.Record) // first, so that an interrupted save is repeated
	}
	if err != nil {
		return err
	}
	if e.state.Record.Renewing || extended {
		e.detail("Give applications that connect directly the new files in " + d.File("application/tls") + ". Their old ones work until they expire.")
	}
	if err := d.Save(now, e.state.Record.Renewing); err != nil {
		return err
	}
	return d.WriteFile(deployfile.SchemaFile, deployfile.Schema())
}

// forget removes the traces of a role that no longer runs.
func (e *executor) forget(ctx context.Context, on plan.Placement) error {
	spec := e.dir.Spec
	kind, name := on.Role.Split()
	if set, exists := spec.Set(cmp.Or(name, spec.Master)); kind == plan.Backup && exists && set.Backup == nil && e.live != nil { // or its last backup would soon be overdue
		for _, addr := range e.live.Access().Sentinels {
			if _, err := e.live.Sentinel(ctx, addr, "SENTINEL", "BACKUP", set.Name, "FORGET"); err != nil {
				return err
			}
		}
	}
	if on.Role != plan.Member {
		return nil
	}
	spec.Retired = slices.DeleteFunc(append(slices.Clone(spec.Retired), on.Name), func(name string) bool { return e.state.Hosts[name].Responding > 0 })
	return service.Await(ctx, "the sentinels to forget "+on.Name, min(e.Wait, scriptTimeout), e.detail, func() (bool, error) {
		listed, err := spec.ForgetRetired(ctx, e.live)
		if listed && err == nil {
			err = errors.New("they still list it")
			pause(ctx, time.Second) // for the reset to take effect
		}
		return err == nil, err
	})
}

func (e *executor) update(ctx context.Context) error {
	e.dir.Spec.MarkRunning()
	if _, err := e.dir.Update(time.Now(), false); err != nil {
		return err
	}
	report, err := update.Run(ctx, e.dir, false)
	for _, line := range report.Lines(update.Changed) {
		e.detail(line)
	}
	if failed := report.Lines(update.Failed); err != nil || len(failed) > 0 {
		return cmp.Or(err, errors.New(strings.Join(failed, "\n")))
	}
	return e.dir.MarkApplied()
}

// setQuorum changes the quorum of the sets that are monitored, unless the file gives one its own.
func (e *executor) setQuorum(ctx context.Context, step plan.Step) error {
	for _, set := range e.dir.Spec.Sets() {
		described, _ := e.File.Named(set.Name)
		for item, value := range step.Values {
			if g := e.groups[set.Name]; g != nil {
				if err := g.SetOptions(ctx, map[string]string{item.Name: cmp.Or(described.Settings[item.Name], value)}); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (e *executor) configure(ctx context.Context, step plan.Step) error {
	settings, options := map[string]string{}, map[string]string{}
	for item, value := range step.Values {
		if item.Kind == desired.KindUser {
			return e.setUser(ctx, step, item, value)
		}
		if desired.IsMasterOption(item.Name) {
			options[item.Name] = value
		} else {
			settings[item.Name] = value
		}
	}
	if len(settings) > 0 {
		err := commit(ctx, e.groups[step.Set], desired.Change{Op: desired.SetSettings, Settings: settings, Force: e.MayHarm()})
		if err != nil && e.ForceHint() != "" {
			return fmt.Errorf("%w%s", err, e.ForceHint())
		}
		if err != nil || len(options) == 0 {
			return err
		}
	}
	return e.groups[step.Set].SetOptions(ctx, options)
}

func commit(ctx context.Context, g *manage.Group, change desired.Change) error {
	revision, err := g.Commit(ctx, change)
	if err != nil {
		return errors.New(strings.TrimPrefix(err.Error(), "ERR "))
	}
	progress, err := g.Await(ctx, revision)
	for _, p := range progress {
		if p.Error != "" && !p.Unreachable {
			return fmt.Errorf("%s has not applied it: %s", p.Addr, p.Error)
		}
	}
	return err
}

// setUser keeps the passwords of an existing user. That of a new one is on disk before any server learns it.
func (e *executor) setUser(ctx context.Context, step plan.Step, item desired.Item, rules string) error {
	change := desired.Change{Op: desired.SetUser, User: item.Name, Rules: deployfile.UserRules(rules)}
	if _, exists := e.state.Live.Sets[step.Set].Values[item]; !exists {
		password, err := e.dir.OptionalFile(plan.PasswordFile(step.Prefix, item.Name))
		if err == nil && passwords.Normalize(string(password)) == "" {
			password = []byte(rand.Text() + "\n")
			err = e.dir.WriteFile(plan.PasswordFile(step.Prefix, item.Name), password)
		}
		if err != nil {
			return err
		}
		change.Rules = append(change.Rules, "#"+desired.Hash(passwords.Normalize(string(password))))
	}
	if err := commit(ctx, e.groups[step.Set], change); err != nil {
		return err
	}
	master, err := e.live.Server(e.masterOf(e.view(step.Set).Instances()[0])).Read(ctx)
	if err == nil {
		e.state.Record.Listed[step.Prefix+item.String()] = deployfile.RulesOf(master.Users[item.Name])
	}
	return err
}
