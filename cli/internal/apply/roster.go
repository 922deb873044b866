package apply

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/apply/plan"
	"github.com/vedette-ha/vedette/cli/internal/service"
	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/desired"
	"github.com/vedette-ha/vedette/internal/reference/bundle"
)

// publishRosters tells the sentinels what should be running. Until the run has finished, it only removes processes,
// so that no step raises an alarm.
func (e *executor) publishRosters(ctx context.Context, finished bool) {
	for _, set := range e.dir.Spec.Sets() {
		group := e.groups[set.Name]
		if group == nil || e.Goal.Uninstall {
			continue
		}
		known := group.Rosters(ctx)
		if len(known) == 0 { // the sentinels are too old
			continue
		}
		// A sentinel that was just upgraded may have an empty one.
		fullest := slices.MaxFunc(known, func(a, b desired.Roster) int { return len(a.Processes) - len(b.Processes) })
		next := e.rosterOf(set, fullest, finished)
		if slices.ContainsFunc(known, func(r desired.Roster) bool { return !r.Equal(next) }) {
			if _, err := group.Commit(ctx, desired.Change{Op: desired.SetRoster, Roster: next}); err != nil && finished {
				e.say("vedette status cannot compare %s with the file until the next run: %s", set.Name, client.Reason(err))
			}
		}
	}
}

func (e *executor) rosterOf(set bundle.Set, previous desired.Roster, finished bool) (r desired.Roster) {
	if r.Cache, r.SharesMemory = set.Cache, e.dir.Spec.SharesMemory(); e.Upgrade {
		r.Version = e.Software.Version
	}
	for _, on := range plan.Placements(e.File) {
		h := e.state.Hosts[on.Name]
		if _, installed := h.Bundles[on.Role]; !installed || !finished { // its host may be down
			for _, p := range previous.Processes {
				isMember := p.Role == service.Server || p.Role == service.Sentinel
				if hostOf(p.Addr) == on.Name && !on.Manual && (isMember && on.Role == plan.Member || p.Role == string(on.Role.Kind())) && !slices.Contains(r.Processes, p) {
					r.Processes = append(r.Processes, p)
				}
			}
			continue
		}
		if kind, of := on.Role.Split(); kind == plan.Backup && cmp.Or(of, e.dir.Spec.Master) != set.Name {
			continue
		}
		for _, name := range on.Processes(e.dir.Spec.Only(set)) {
			p := e.process(on.Name, name)
			entry := desired.Process{Role: p.Role, Addr: p.Addr, Unit: p.Unit()}
			if on.Role == plan.Proxy {
				entry.Addr, entry.Hostname = bundle.Addr(on.Name, cmp.Or(set.Port, h.Units[name].Port)), h.Machine[strings.LastIndex(h.Machine, " ")+1:]
			}
			r.Processes = append(r.Processes, entry)
		}
	}
	return r
}
