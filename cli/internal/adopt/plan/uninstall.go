package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Uninstall returns the steps that remove the protection of this host's servers, and give back its sentinel.
func (h *Host) Uninstall(v *View, r Request) (*Plan, error) {
	if r.Force {
		return h.abandon(r), nil
	}
	p := &Plan{Record: h.Record}
	after := View{Sentinels: v.Sentinels, Servers: slices.Clone(v.Servers)}
	if r.Only != OnlySentinel {
		if err := h.unprotect(p, &after); err != nil {
			return nil, err
		}
	}
	switch {
	case h.Record == nil && r.Only != OnlySentinel:
		p.add(Stage{Steps: []Step{{Text: "remove " + Dir, Op: RemoveLogin}}})
	case h.Record == nil || r.Only == OnlyServer:
	case !h.Switched && slices.ContainsFunc(after.Servers, func(s Server) bool { return s.Marked() }):
		return nil, after.Unprotected()
	case !h.Switched:
		p.add(Stage{Steps: slices.Concat(h.Record.startRedis(), h.Record.cleanUp())})
		p.Result = h.Record.Unit + " runs again."
	default:
		if err := h.giveBack(p, &after); err != nil {
			return nil, err
		}
	}
	return p, nil
}

// unprotect adds the stages for this host's servers to p, and applies their effect to v.
func (h *Host) unprotect(p *Plan, v *View) error {
	for i := range h.Services {
		unit := &h.Services[i]
		at := slices.IndexFunc(v.Servers, func(s Server) bool { return s.Unit == unit.Name })
		if unit.IsSentinel() || (unit.DropIn == "" && (at < 0 || !v.Servers[at].Marked())) {
			continue
		}
		if err := cmp.Or(v.Asynchronous(), v.OthersAgree()); err != nil {
			return err
		}
		if at < 0 {
			return fmt.Errorf("the server of %s does not reply, so its role cannot be saved; start it first", unit.Name)
		}
		s := v.Servers[at]
		switch {
		case s.Err != nil:
			return fmt.Errorf("%s: %w", s.Addr, s.Err)
		case s.Parked:
			return fmt.Errorf("%s is parked; wait until the sentinels have given it a role", s.Addr)
		case unit.parksItself():
			return fmt.Errorf("the ExecStart= of %s parks it even without the drop-in; remove --replicaof there first", unit.Name)
		}
		p.add(Stage{Steps: unit.unprotection(&s)})
		p.Result = "This host's servers start as they did before."
		v.Servers[at].Title = plainTitle(s.Title)
	}
	return nil
}

func (h *Host) giveBack(p *Plan, v *View) error {
	record := h.Record
	if err := cmp.Or(h.Irreversible, v.OthersAgree(), v.Unprotected()); err != nil {
		return err
	}
	if slices.ContainsFunc(v.Sentinels, func(s Sentinel) bool { return s.Secret }) {
		return errors.New(`Redis Sentinel cannot join sentinels that have a cluster secret. First send each of them: SENTINEL CONFIG SET cluster-secret ""`)
	}
	for _, s := range h.Services {
		if !s.IsSentinel() && s.parksItself() {
			return fmt.Errorf("the ExecStart= of %s parks it; remove --replicaof there first", s.Name)
		}
	}
	restore := "write the current masters, epochs and settings to " + record.Config
	if len(h.Dropped) > 0 {
		restore += ", without " + strings.ReplaceAll(strings.Join(h.Dropped, ", "), "sentinel ", "")
	}
	p.add(Stage{
		Steps: slices.Concat([]Step{systemctl("stop "+SentinelUnit, "stop", SentinelUnit), {Op: CheckUnprotected}, {Text: restore, Op: Restore}},
			record.startRedis(), []Step{{Text: "wait until all sentinels agree", Op: AwaitRedis}}),
		Undo: slices.Concat([]Step{systemctl("stop "+record.Unit, "stop", record.Unit), {Op: Write, Path: SwitchPath}}, record.startVedette()[:2]),
	})
	p.add(Stage{Steps: record.cleanUp()})
	p.Result = record.Unit + " runs again."
	return nil
}

// abandon removes the units without asking the deployment. Nothing shows that a Redis Sentinel may return, so none does.
func (h *Host) abandon(r Request) *Plan {
	p := &Plan{Record: h.Record}
	var steps []Step
	var notes []string
	for _, s := range h.Services {
		if !s.IsSentinel() && s.DropIn != "" && r.Only != OnlySentinel {
			steps = append(steps, Step{Text: "remove " + DropInPath(s.Name), Op: Remove, Path: DropInPath(s.Name)}, reload())
			notes = append(notes, "Check replicaof in "+s.Config()+" before "+s.Name+" starts again.")
		}
	}
	switch {
	case h.Record != nil && r.Only != OnlyServer:
		steps = slices.Concat(steps, []Step{systemctl("stop "+SentinelUnit, "stop", SentinelUnit), systemctl("leave "+h.Record.Unit+" disabled", "disable", h.Record.Unit),
			{Op: Remove, Path: SwitchPath}}, h.Record.cleanUp())
		notes = append(notes, h.Record.Unit+" was not started, and "+h.Record.Config+" may name a former master.")
	case h.Record == nil && r.Only != OnlySentinel:
		steps = append(steps, Step{Text: "remove " + Dir, Op: RemoveLogin})
	}
	p.add(Stage{Steps: steps})
	p.Result = strings.Join(notes, "\n")
	return p
}
