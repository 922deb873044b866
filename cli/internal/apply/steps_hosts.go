package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/host"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/admin"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// This file has the steps that change one host.

// AddressOf returns how ssh reaches a host of a file.
func AddressOf(f *deployfile.File, h deployfile.Host) host.Address {
	return host.Address{Destination: cmp.Or(h.SSH, h.Name), User: f.SSH.User, Port: f.SSH.Port, Config: f.SSH.Config}
}

// host returns a host that shows what it is waiting for, and gives up after e.Wait without output.
func (e *executor) host(h deployfile.Host) *host.Host {
	remote := e.Pool.Host(AddressOf(e.File, h))
	remote.Patience = max(e.Wait, scriptTimeout)
	remote.Progress = func(line string) {
		showsDerivedLimit := strings.HasPrefix(line, "maxmemory is") && e.File.Set.Settings["maxmemory"] == ""
		if strings.HasPrefix(line, "Waiting") || showsDerivedLimit {
			e.detail(line)
		}
	}
	return remote
}

func fileOf(s plan.Software) host.Software {
	return host.Software{Path: s.Path, Digest: s.Digest, Format: string(s.Format)}
}

func (e *executor) Deliver(ctx context.Context, step plan.Step) error {
	h := e.state.Hosts[step.Host]
	// The copy to go back to must be of a binary that has worked.
	proven := len(h.Units) > 0 && h.Binary != ""
	for _, u := range h.Units {
		proven = proven && u.Running && u.Stale == ""
	}
	return e.host(step.On.Host).Deliver(ctx, fileOf(e.Software), h.Binary, proven, e.Wait)
}

// wayBack says how to undo an upgrade that has failed at a step, or returns "".
func (e *executor) wayBack(step plan.Step) string {
	h := e.state.Hosts[step.Host]
	if step.Action != plan.Restart && (!e.Upgrade || step.Action != plan.Start) {
		return ""
	}
	text := "\nThe upgrade has stopped at " + step.Host + ". To go back, name the previous "
	if h.Package != "" {
		text += "package in the file, and run vedette apply."
	} else {
		text += fmt.Sprintf("binary in the file, and run vedette apply. That host has a copy in %s.old.", h.Binary)
	}
	return text + " If a new process runs there but is unhealthy, stop it first."
}

func (e *executor) Install(ctx context.Context, step plan.Step) error { return e.install(ctx, step.On) }

// install runs vedette install with the bundle of on.
func (e *executor) install(ctx context.Context, on plan.Placement, flags ...string) error {
	kind, set := on.Role.Split()
	path := map[plan.Role]string{plan.Member: e.dir.BundlePath(on.Name), plan.Proxy: e.dir.ApplicationBundlePath(), plan.Backup: e.dir.BackupBundlePath(cmp.Or(set, e.dir.Spec.Master))}[kind]
	if !e.dir.IsCurrent(path) {
		if err := cmp.Or(e.dir.Save(time.Now(), false), e.shareWithMembers(ctx)); err != nil {
			return err
		}
	}
	if kind == plan.Backup {
		if err := e.shareBackupKey(ctx, cmp.Or(set, e.dir.Spec.Master)); err != nil {
			return err
		}
	}
	flags = append(flags, "--wait", e.Wait.String())
	if on.NAT {
		flags = append(flags, "--nat")
	}
	if on.Port != 0 {
		flags = append(flags, "--port", strconv.Itoa(on.Port))
	}
	return e.host(on.Host).Install(ctx, e.state.Hosts[on.Name].Binary, path, flags...)
}

func (e *executor) units(on plan.Placement) (units []string) {
	for _, role := range on.Processes(&e.dir.Spec) {
		units = append(units, e.process(on.Name, role).Unit())
	}
	return units
}

// Start starts a member again, without waiting for the others.
func (e *executor) Start(ctx context.Context, step plan.Step) error {
	if err := e.install(ctx, step.On, "--no-start"); err != nil {
		return err
	}
	if units := e.units(step.On); len(units) > 0 {
		if err := e.host(step.On.Host).Start(ctx, units...); err != nil {
			return err
		}
	}
	return e.awaitBundle(ctx, step.On)
}

// Refresh gives running processes the current bundle.
func (e *executor) Refresh(ctx context.Context, step plan.Step) error {
	if step.On.Role != plan.Member {
		return e.install(ctx, step.On)
	}
	if err := e.install(ctx, step.On, "--no-start"); err != nil {
		return err
	}
	return e.awaitBundle(ctx, step.On)
}

// awaitBundle waits only until a member's processes have loaded the current bundle, since the others may be
// stopped, or have expired certificates.
func (e *executor) awaitBundle(ctx context.Context, on plan.Placement) error {
	access, err := e.dir.Access(time.Now())
	if err != nil {
		return err
	}
	var failing service.Process
	err = service.Await(ctx, "the processes of "+on.Name, min(e.Wait, briefWait), e.detail, func() (bool, error) {
		for _, p := range e.probe(ctx, access, on) {
			if failing = p.Process; p.serial != e.dir.Spec.Serial {
				return false, fmt.Errorf("the %v: %s", p.Process, client.Reason(cmp.Or(p.err, errors.New("it has not loaded the new certificate"))))
			}
		}
		return true, nil
	})
	return e.host(on.Host).WithLog(ctx, failing.Unit(), err)
}

func (e *executor) FailOver(ctx context.Context, step plan.Step) error { return e.vacate(ctx, step) }

func (e *executor) Restart(ctx context.Context, step plan.Step) error {
	if step.On.Role != plan.Member {
		return e.restartClient(ctx, step.On)
	}
	return e.restartMember(ctx, step, func(ctx context.Context, h *host.Host, unit string) error { return h.Restart(ctx, unit) })
}

// restartMember calls restart for the process of a step, once that is no master. The limit follows the progress of
// loading.
func (e *executor) restartMember(ctx context.Context, step plan.Step, restart func(context.Context, *host.Host, string) error) error {
	p, h := e.process(step.Host, step.Process), e.host(step.On.Host)
	if err := e.gate.Vacate(ctx, p); err != nil {
		return err
	}
	h.Patience = 0
	return e.gate.WhileProgressing(ctx, func(ctx context.Context) error { return restart(ctx, h, p.Unit()) })
}

// Rezone restarts only the sentinel, which reads its zone when it starts.
func (e *executor) Rezone(ctx context.Context, step plan.Step) error {
	const directive = "availability-zone"
	on, lines := step.On, map[string]string{directive: ""}
	for _, i := range e.dir.Spec.InstancesOn(on.Name) {
		if err := e.setOnServer(ctx, bundle.Addr(on.Name, i.Port), directive, on.Zone); err != nil {
			return err
		}
	}
	if step.Process == "" { // it has no sentinel
		return nil
	}
	if on.Zone != "" {
		lines[directive] = directive + " " + on.Zone
	}
	return e.restartMember(ctx, step, func(ctx context.Context, h *host.Host, unit string) error {
		return h.Reconfigure(ctx, unit, e.state.Hosts[on.Name].Binary, bundle.SentinelDir+"/"+bundle.SentinelConf, lines)
	})
}

// Reconfigure deletes the line of a setting that gets its default, which an older version may not know.
func (e *executor) Reconfigure(ctx context.Context, step plan.Step) error {
	lines := map[string]string{}
	for item, value := range step.Values {
		lines[item.Name] = ""
		if value != deployfile.Default(item.Name) {
			lines[item.Name] = item.Name + " " + conf.QuoteIfNeeded(value)
		}
	}
	if _, changes := lines["databases"]; changes {
		if err := e.rewriteAOF(ctx, bundle.Addr(step.Host, step.Instances[0].Port)); err != nil {
			return err
		}
	}
	return e.restartMember(ctx, step, func(ctx context.Context, h *host.Host, unit string) error {
		return h.Reconfigure(ctx, unit, e.state.Hosts[step.Host].Binary, step.Instances[0].Dir()+"/"+bundle.ServerConf, lines)
	})
}

// rewriteAOF drops the commands for databases that are empty now, with which a server could not load its AOF if it had
// fewer.
func (e *executor) rewriteAOF(ctx context.Context, addr string) error {
	requested := false
	return e.retry(ctx, "an AOF rewrite of "+addr, func(*admin.Snapshot) error {
		v, err := e.live.Data(ctx, addr, "INFO", "persistence")
		switch fields := info.Map(v.Text()); {
		case err != nil, fields["aof_enabled"] == "0":
			return err
		case fields["aof_rewrite_in_progress"] != "0" || fields["aof_rewrite_scheduled"] != "0":
		case requested && fields["aof_last_bgrewrite_status"] == "ok":
			return nil
		default:
			_, err = e.live.Data(ctx, addr, "BGREWRITEAOF")
			requested = err == nil
		}
		return cmp.Or(err, errors.New("it has not ended"))
	})
}

func (e *executor) Relocate(ctx context.Context, step plan.Step) error {
	if err := e.vacate(ctx, step); err != nil {
		return err
	}
	var units []string
	for _, server := range e.servers(step.Host) {
		units = append(units, server.Unit())
	}
	return e.host(step.On.Host).Relocate(ctx, e.File.DataDirectoryOf(step.On.Host), units...)
}

// containersVariable stands for --container-address, so that the operator's edits of the unit stay.
const containersVariable = "VEDETTE_PROXY_CONTAINER_ADDRESS"

func (e *executor) Rebind(ctx context.Context, step plan.Step) error {
	if err := e.host(step.On.Host).SetEnvironment(ctx, e.units(step.On)[0], containersVariable, step.On.Containers); err != nil {
		return err
	}
	return e.restartClient(ctx, step.On)
}

// restartClient restarts a proxy or the backup. vedette install first brings its unit up to date, and afterward
// waits until it is in service.
func (e *executor) restartClient(ctx context.Context, on plan.Placement) error {
	if err := e.install(ctx, on, "--no-start"); err != nil {
		return err
	}
	h, unit := e.host(on.Host), e.units(on)[0]
	if facts := e.state.Hosts[on.Name]; plan.IsOlder(facts.Version, facts.Units[string(on.Role)].Stale) {
		if err := h.Stop(ctx, unit); err != nil { // an older proxy cannot take over the connections
			return err
		}
	}
	if err := h.Restart(ctx, unit); err != nil {
		return err
	}
	return e.install(ctx, on)
}

// Stop stops one process, or all of a member.
func (e *executor) Stop(ctx context.Context, step plan.Step) error {
	if err := e.vacate(ctx, step); err != nil {
		return err
	}
	units := e.units(step.On)
	if step.Process != "" {
		units = []string{e.process(step.Host, step.Process).Unit()}
	}
	return e.host(step.On.Host).Disable(ctx, units...)
}

func (e *executor) Reset(ctx context.Context, step plan.Step) error {
	if err := e.vacate(ctx, step); err != nil {
		return err
	}
	b, err := e.dir.Bundle(bundle.Host{Name: step.Host}, time.Now())
	if err != nil {
		return err
	}
	return e.host(step.On.Host).Reset(ctx, b.Files[bundle.ManifestFile])
}

// Uninstall removes one role.
func (e *executor) Uninstall(ctx context.Context, step plan.Step) error {
	if err := e.vacate(ctx, step); err != nil {
		return err
	}
	on, h := step.On, e.state.Hosts[step.Host]
	flags := []string{"--yes", "--only", string(on.Role.Kind()), "--deployment", e.dir.Spec.ID}
	if name := h.Bundles[on.Role].Name; on.Role.Kind() == plan.Backup && name != "" {
		flags = append(flags, "--name", name)
	}
	if e.Purge {
		flags = append(flags, "--purge")
	}
	own := func() (host.Software, error) {
		s, err := RunningSoftware(e.Version)
		return fileOf(s), err
	}
	if err := e.host(on.Host).Uninstall(ctx, h.Binary, own, flags...); err != nil {
		return err
	}
	if err := e.removeOwnFiles(ctx, on); err != nil || on.Role == plan.Member {
		return err
	}
	return e.Forget(ctx, step)
}

// removeOwnFiles removes what apply has added to an installation that is gone. The copy of the directory stays
// with the data of a deployment that may start again.
func (e *executor) removeOwnFiles(ctx context.Context, on plan.Placement) (err error) {
	h, facts := e.host(on.Host), e.state.Hosts[on.Name]
	switch {
	case on.Role == plan.Proxy:
		return h.SetEnvironment(ctx, e.units(on)[0], containersVariable, "")
	case on.Role != plan.Member:
		return nil
	case e.Purge && facts.DataDirectory != "":
		err = h.Relocate(ctx, "")
	}
	if facts.Copy > 0 && (e.Purge || !on.In(plan.Placements(e.File))) {
		err = cmp.Or(err, h.Remove(ctx, memberCopy))
	}
	return err
}

// Forget removes the traces of a role that no longer runs.
func (e *executor) Forget(ctx context.Context, step plan.Step) error {
	spec, on := e.dir.Spec, step.On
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
