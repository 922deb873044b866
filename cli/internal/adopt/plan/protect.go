package plan

import (
	"errors"
	"fmt"
	"strings"
)

// protect plans the drop-ins for this host's data servers.
func (h *Host) protect(v *View, r Request) (*Plan, error) {
	p := &Plan{Record: h.Record}
	if h.Switched && (r.Only == OnlySentinel || (r.Only == "" && len(v.RedisSentinels()) > 0)) {
		p.add(Stage{Steps: h.prepare()})
		p.Result = "This host's sentinel is Vedette's."
		if addrs := v.RedisSentinels(); len(addrs) > 0 {
			p.Result += " Next, run this command on the host of " + strings.Join(addrs, ", then ") + "."
		}
		return p, v.Agreement()
	}
	if err := v.AllSwitched(); err != nil {
		return nil, err
	}
	p.add(Stage{Steps: h.prepare()})
	var unprotected []string
	local := false
	for i := range v.Servers {
		switch s := &v.Servers[i]; {
		case s.Unit != "":
			local = true
			stage, err := h.protectServer(s)
			if err != nil {
				return nil, fmt.Errorf("cannot protect %s: %w", s.Unit, err)
			}
			p.add(stage)
		case !s.Marked() && !s.Vedette:
			unprotected = append(unprotected, s.Addr)
		}
	}
	switch {
	case !local && (!h.Switched || r.Only == OnlyServer):
		return nil, errors.New("no systemd unit on this host runs a Redis or Valkey server that the sentinels monitor, and that replies")
	case len(unprotected) > 0:
		p.Result = "Next, run this command on the host of " + strings.Join(unprotected, ", then ") + "."
	default:
		p.Result = "All servers are protected. For no-loss mode, run vedette install --proxy on each application host."
	}
	return p, nil
}

func (p *Plan) add(s Stage) {
	if len(s.Steps) > 0 {
		p.Stages = append(p.Stages, s)
	}
}

// parksItself reports whether the operator's own command line parks the server.
func (s *Service) parksItself() bool {
	command := strings.Join(strings.Fields(strings.Join(s.commands("ExecStart"), " ")), " ") + " "
	return strings.Contains(command, " --replicaof 127.0.0.1 0 ") || strings.Contains(command, " --slaveof 127.0.0.1 0 ")
}

func (h *Host) protectServer(s *Server) (Stage, error) {
	unit := h.service(s.Unit)
	switch {
	case s.Err != nil:
		return Stage{}, s.Err
	case s.Major < 7:
		return Stage{}, errors.New("a parked start needs Redis 7.0 or later, or Valkey")
	case s.Cluster:
		return Stage{}, errors.New("a server in cluster mode cannot start parked")
	case s.LacksMasterAuth:
		return Stage{}, errors.New("it has requirepass but no masterauth, so it could not return as a replica")
	case unit.parksItself():
		return Stage{}, errors.New("its own ExecStart= already parks it; remove --replicaof there, so that vedette uninstall can undo the parked start")
	}
	dropIn := unit.protection(s, h.Binary)
	if dropIn == unit.DropIn && s.Marked() {
		return Stage{}, nil
	}
	// The sentinels are checked after the mark is set, and a host that goes back checks the marks after its
	// sentinel has stopped. So at least one of two concurrent commands notices the other.
	stage := Stage{Steps: []Step{
		{Text: "add " + TitleMark + " to the process title of " + s.Addr, Op: SetTitle, Server: s, Data: markedTitle(s.Title)},
		{Op: CheckSwitched},
		{Text: "write " + DropInPath(s.Unit) + ": start parked, and hand over before a stop", Op: Write, Path: DropInPath(s.Unit), Data: dropIn},
		reload(),
	}}
	if unit.DropIn != "" {
		return stage, nil
	}
	if !h.Settings.Masters[s.Set].DetectsCrashes {
		stage.Steps = append(stage.Steps, Step{Text: "set crash-down-after-milliseconds of " + s.Set + " to " + crashDownAfter,
			Op: SetOption, Args: []string{s.Set, "crash-down-after-milliseconds", crashDownAfter}})
	}
	if !s.Marked() {
		stage.Undo = unit.unprotection(s)
	}
	return stage, nil
}

// unprotection removes the mark only when neither the file nor the unit would park the server.
func (s *Service) unprotection(server *Server) []Step {
	save := Step{Op: SaveRole, Server: server, Path: s.Config()}
	shown := save
	shown.Text = "save the current role of " + server.Addr + " with CONFIG REWRITE"
	return []Step{
		shown,
		{Text: "remove " + DropInPath(server.Unit), Op: Remove, Path: DropInPath(server.Unit)},
		reload(),
		save, // it may have restarted meanwhile
		{Text: "remove " + TitleMark + " from its process title", Op: SetTitle, Server: server, Data: plainTitle(server.Title)},
		save,
	}
}
