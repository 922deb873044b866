// Package plan decides how a host replaces its Redis Sentinel, protects its Redis servers, and undoes both. It
// does no I/O: [Host.Install] and [Host.Uninstall] turn one observation into steps.
//
// The steps keep two invariants, wherever they are interrupted:
//
//   - A reboot starts exactly one of the two sentinels, because both units depend on whether SwitchPath exists.
//   - A server that would start parked has [TitleMark], and no Redis Sentinel returns while any server has it.
package plan

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/systemd"
)

// The files on a host. Only root can read those in Dir.
const (
	Dir         = "/etc/vedette-over-redis"
	RecordPath  = Dir + "/sentinel.json" // a [Record]
	SwitchPath  = Dir + "/switched"
	ProfilePath = Dir + "/profile"
	StateDir    = "/var/lib/vedette-sentinel"
	ConfPath    = StateDir + "/sentinel.conf"

	SentinelUnit = "vedette-sentinel.service"
	UnitPath     = unitDir + SentinelUnit
	unitDir      = "/etc/systemd/system/"
)

// crashDownAfter is crash-down-after-milliseconds, as in the reference deployment.
const crashDownAfter = "20"

// Record describes the Redis Sentinel that a host replaces.
type Record struct {
	Unit, Config string
	Options      string // directives from its command line
	Enabled      bool
}

// Host is one observation of this host.
type Host struct {
	Services []Service
	Record   *Record // nil unless a switch has begun
	Switched bool    // SwitchPath exists
	Running  bool    // SentinelUnit is active
	Obstacle error   // why this host cannot get a Vedette sentinel
	Settings Settings
	// Dropped and Irreversible are the results of [ToRedis].
	Dropped      []string
	Irreversible error
	StaleLogin   bool // ProfilePath is missing, or differs from the current addresses and credentials

	Binary   string // what units run
	NoBinary bool   // it has yet to be copied there
	Template systemd.Unit
}

// Request holds the operator's choices.
type Request struct {
	Only  string // OnlySentinel, OnlyServer, or "" for both
	Unit  string // the sentinel's, if several run
	Force bool
}

// Values of [Request.Only].
const (
	OnlySentinel = "sentinel"
	OnlyServer   = "server"
)

// Op is the kind of a step.
type Op int

// Values of [Op]. All are idempotent.
const (
	Write            Op = iota // Data to Path
	Remove                     // Path
	Systemctl                  // with Args
	CopyBinary                 // to Path
	SaveRecord                 // Plan.Record
	SaveLogin                  // the profile and its passwords
	RemoveLogin                // likewise
	Convert                    // the Redis Sentinel's file to ConfPath
	Restore                    // the Redis Sentinel's file from ConfPath and the other sentinels
	RestoreIfNewer             // likewise, only if there was a failover
	Archive                    // the contents of StateDir
	AwaitVedette               // agreement, with a Vedette sentinel on this host
	AwaitRedis                 // agreement, with a Redis Sentinel on this host
	CheckSwitched              // [View.AllSwitched]
	CheckUnprotected           // [View.Unprotected]
	CheckUnmarked              // no server that replies has the mark
	SetTitle                   // of Server to Data
	SaveRole                   // of Server, and check that the file at Path does not park it
	SetOption                  // SENTINEL SET with Args
)

// Step is one change or check. A step without Text is a detail of its neighbors.
type Step struct {
	Text       string
	Op         Op
	Path, Data string
	Args       []string
	Server     *Server
}

// Stage is a list of steps. If one fails, Undo runs, whichever it was.
type Stage struct{ Steps, Undo []Step }

// Plan is what one command does.
type Plan struct {
	Stages []Stage
	Record *Record
	Result string // what to tell the operator afterward
}

// Texts returns what the operator is shown.
func (p *Plan) Texts() (texts []string) {
	for _, stage := range p.Stages {
		for _, step := range stage.Steps {
			if step.Text != "" {
				texts = append(texts, step.Text)
			}
		}
	}
	return texts
}

func systemctl(text string, args ...string) Step { return Step{Text: text, Op: Systemctl, Args: args} }

func reload() Step { return systemctl("", "daemon-reload") }

// Sentinel returns the running Redis Sentinel that r selects, or nil if none runs.
func (h *Host) Sentinel(r Request) (*Service, error) {
	var found []*Service
	var names []string
	for i := range h.Services {
		if s := &h.Services[i]; s.IsSentinel() && s.PID != 0 {
			names = append(names, s.Name)
			if r.Unit == "" || strings.TrimSuffix(r.Unit, ".service")+".service" == s.Name {
				found = append(found, s)
			}
		}
	}
	switch {
	case len(found) > 1:
		return nil, fmt.Errorf("several sentinels run here, and one can be replaced; select it with --unit: %s", strings.Join(names, ", "))
	case len(found) == 1:
		return found[0], nil
	case r.Unit != "":
		return nil, fmt.Errorf("%s does not run a Redis or Valkey Sentinel", r.Unit)
	}
	return nil, nil
}

func (h *Host) service(name string) *Service {
	if i := slices.IndexFunc(h.Services, func(s Service) bool { return s.Name == name }); i >= 0 {
		return &h.Services[i]
	}
	return nil
}

// Install returns the next step of the adoption: the switch of the sentinel, or else the protection of the servers.
func (h *Host) Install(v *View, r Request) (*Plan, error) {
	if h.Record != nil && !h.Switched {
		return &Plan{Stages: []Stage{{Steps: slices.Concat(h.Record.startRedis(), h.Record.cleanUp())}}, Record: h.Record,
			Result: "An interrupted command is now undone, and " + h.Record.Unit + " runs. Run this command again to switch."}, nil
	}
	if h.Switched {
		if r.Unit != "" && strings.TrimSuffix(r.Unit, ".service")+".service" != h.Record.Unit {
			return nil, fmt.Errorf("this host has already replaced %s, and can replace only one sentinel", h.Record.Unit)
		}
		if old := h.service(h.Record.Unit); !h.Running || (old != nil && old.Enabled) {
			return &Plan{Stages: []Stage{{Steps: h.Record.startVedette()}}, Record: h.Record, Result: "This host's sentinel is Vedette's."}, nil
		}
		return h.protect(v, r)
	}
	switch old, err := h.Sentinel(r); {
	case err != nil:
		return nil, err
	case old != nil && r.Only != OnlyServer:
		return h.replace(old, v)
	case old == nil && r.Only == OnlySentinel:
		return nil, errors.New("no systemd unit runs a Redis or Valkey Sentinel on this host")
	}
	return h.protect(v, r)
}

func (h *Host) prepare() (steps []Step) {
	if h.NoBinary {
		steps = append(steps, Step{Text: "copy this binary to " + h.Binary, Op: CopyBinary, Path: h.Binary})
	}
	if h.StaleLogin {
		steps = append(steps, Step{Text: "write the connection profile " + ProfilePath, Op: SaveLogin})
	}
	return steps
}

func (h *Host) replace(old *Service, v *View) (*Plan, error) {
	if err := cmp.Or(h.Obstacle, v.Agreement()); err != nil {
		return nil, err
	}
	if old.Unit.Values("Service", "DynamicUser") != nil {
		return nil, fmt.Errorf("%s has DynamicUser=, so no other unit can read its files", old.Name)
	}
	record := &Record{Unit: old.Name, Config: old.Config(), Options: old.Options(), Enabled: old.Enabled}
	steps := slices.Concat([]Step{{Op: SaveRecord}}, h.prepare(), []Step{
		{Text: fmt.Sprintf("write %s, with the user and the sandbox of %s", UnitPath, old.Name), Op: Write, Path: UnitPath, Data: old.replacement(h.Template, h.Binary)},
		{Op: Write, Path: DropInPath(old.Name), Data: guardDropIn},
		reload(),
		systemctl("", "enable", SentinelUnit),
		systemctl("stop "+old.Name, "stop", old.Name),
		{Text: fmt.Sprintf("convert %s to %s", record.Config, ConfPath), Op: Convert},
		{Op: Write, Path: SwitchPath},
	}, record.startVedette())
	undo := slices.Concat([]Step{{Op: CheckUnmarked}, systemctl("stop "+SentinelUnit, "stop", SentinelUnit), {Op: RestoreIfNewer}}, record.startRedis(), record.cleanUp())
	others := slices.DeleteFunc(v.RedisSentinels(), func(addr string) bool { return addr == v.Local().Addr })
	result := "All sentinels are Vedette's. To protect the servers, run this command again on each of their hosts."
	if len(others) > 0 {
		result = "This host's sentinel is Vedette's. Next, run this command on the host of " + strings.Join(others, ", then ") + "."
	}
	return &Plan{Stages: []Stage{{steps, undo}}, Record: record, Result: result}, nil
}

func (r *Record) startVedette() []Step {
	return []Step{
		systemctl("start "+SentinelUnit, "start", SentinelUnit),
		systemctl("disable "+r.Unit, "disable", r.Unit),
		{Text: "wait until all sentinels agree", Op: AwaitVedette},
	}
}

func (r *Record) startRedis() (steps []Step) {
	if r.Enabled {
		steps = append(steps, systemctl("enable "+r.Unit, "enable", r.Unit))
	}
	return append(steps, Step{Op: Remove, Path: SwitchPath}, systemctl("start "+r.Unit, "start", r.Unit))
}

// cleanUp removes what a switch has written. The record goes last, so that an interrupted run can be continued.
func (r *Record) cleanUp() []Step {
	return []Step{
		{Op: Remove, Path: unitDir + "multi-user.target.wants/" + SentinelUnit},
		{Text: "remove " + UnitPath, Op: Remove, Path: UnitPath},
		{Op: Remove, Path: DropInPath(r.Unit)},
		reload(),
		{Text: "move the files of " + StateDir + " into a subdirectory", Op: Archive},
		{Op: RemoveLogin},
		{Op: Remove, Path: RecordPath},
	}
}
