package apply

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/deployfile"
	"github.com/vedette-ha/vedette/cli/internal/host"
	"github.com/vedette-ha/vedette/internal/desired"
)

// This file tries the file's software and retention on the hosts, without changing them.

// trials holds the results of the goal's software, by machine. A run tries it once on each.
type trials map[string]host.Trial

func (t trials) rejection(h plan.Host) string { return t[h.Machine].Rejection }

// trySoftware runs an older version against the configuration of each member. It also asks a host for the version
// of a binary that this machine cannot run.
func (e *executor) trySoftware(ctx context.Context) error {
	var omitted []string
	for _, name := range plan.NewerSettings() { // the plan takes these back first, or refuses
		if desired.IsMasterOption(name) {
			name = "sentinel " + name
		}
		omitted = append(omitted, name)
	}
	for _, on := range plan.Placements(e.File) {
		h := e.state.Hosts[on.Name]
		_, tried := e.trials[h.Machine]
		goesBack := e.Upgrade && h.Configured && plan.IsOlder(e.Software.Version, h.Version)
		isNeeded := goesBack || e.Software.Foreign
		fits := h.Arch == e.Software.Arch && h.CanInstall(e.Software.Format)
		if tried || h.Machine == "" || !isNeeded || !fits {
			continue
		}
		trial, err := e.host(on.Host).Try(ctx, fileOf(e.Software), h.Binary, omitted)
		if err != nil {
			return fmt.Errorf("%s does not run on %s: %w", e.Software.Path, on.Name, err)
		}
		e.trials[h.Machine] = trial
		if e.Software.Foreign && trial.Version != "" {
			e.Software.Version, e.Software.Foreign = trial.Version, false
		}
	}
	return nil
}

// countPrunable fills [plan.State.Prunable]. It does so only once, since that reads the backups.
func (e *executor) countPrunable(ctx context.Context) {
	if e.state.Prunable != nil {
		return
	}
	e.state.Prunable = map[string]int{}
	for _, set := range e.File.Sets() {
		existing, _ := e.dir.Spec.Set(set.Name)
		before, after := deployfile.SetOf(existing).Backup, set.Backup
		if !plan.ChangesRetention(before, after) || e.Goal.Uninstall {
			continue
		}
		deleted, err := e.prunable(ctx, set, after)
		var anyway []string
		if err == nil && before != nil && before.To == after.To {
			anyway, err = e.prunable(ctx, set, before)
		}
		if err == nil {
			e.state.Prunable[set.Name] = len(slices.DeleteFunc(deleted, func(id string) bool { return slices.Contains(anyway, id) }))
		} else if errors.Is(err, errUncounted) {
			e.state.Prunable[set.Name] = plan.SomeBackups
		}
	}
}

var errUncounted = errors.New("the location has files, but its host has no binary to read them")

// prunable returns the IDs of a set's backups that the retention of policy deletes. The backup host knows best.
func (e *executor) prunable(ctx context.Context, set deployfile.Set, policy *deployfile.Backup) ([]string, error) {
	on, role := set.Backup.Host, plan.Backup
	if set.Name != e.dir.Spec.Master {
		role = plan.BackupOf(set.Name)
	}
	h := e.state.Hosts[on.Name]
	ctx, cancel := context.WithTimeout(ctx, scriptTimeout)
	defer cancel()
	switch {
	case h.Binary != "":
	case h.Machine == "" || !set.Backup.Spec().IsDirectory():
		return nil, fmt.Errorf("%s cannot read %s yet", on.Name, set.Backup.To)
	default:
		files, err := e.host(on).List(ctx, set.Backup.To)
		if len(files) > 0 {
			err = errUncounted
		}
		return nil, err
	}
	text, err := e.host(on).Prunable(ctx, h.Binary, h.Bundles[role].Name, set.Backup.PruneArguments(policy)...)
	var report struct{ Backups []string }
	if err == nil {
		err = json.Unmarshal(text, &report)
	}
	return report.Backups, err
}
