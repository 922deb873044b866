package adopt

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/adopt/plan"
	"github.com/vedette-ha/vedette/cli/internal/systemd"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// This file observes the local host.

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

// Installed reports whether this host may have something to uninstall.
func Installed() bool { return exists(plan.Dir) }

// readJSON leaves v unchanged if the file does not exist.
func readJSON(path string, v any) error {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	if err := json.Unmarshal(text, v); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// readUnits fills in what systemd knows.
func (s *Session) readUnits(ctx context.Context) error {
	// The pattern matches only loaded units, which a stopped and disabled one is not.
	names := []string{"*.service"}
	dropIns, _ := filepath.Glob(plan.DropInPath("*"))
	for _, path := range dropIns {
		names = append(names, strings.TrimSuffix(filepath.Base(filepath.Dir(path)), ".d"))
	}
	ctx, cancel := context.WithTimeout(ctx, s.Wait)
	defer cancel()
	out, err := exec.CommandContext(ctx, "systemctl", append([]string{"show", "--all", "--property=Id,MainPID,UnitFileState,ExecStart,FragmentPath,DropInPaths", "--"}, names...)...).Output()
	if err != nil {
		return fmt.Errorf("systemctl show: %w", err)
	}
	seen := map[string]bool{}
	for block := range strings.SplitSeq(string(out), "\n\n") {
		properties := map[string]string{}
		for line := range strings.SplitSeq(block, "\n") {
			name, value, _ := strings.Cut(line, "=")
			properties[name] = value
		}
		if properties["Id"] == plan.SentinelUnit {
			s.host.Running = properties["MainPID"] != "0"
		}
		_, command, _ := strings.Cut(properties["ExecStart"], " argv[]=")
		command, _, _ = strings.Cut(command, " ; ignore_errors=")
		if args := strings.Fields(command); plan.RunsRedis(args) && !seen[properties["Id"]] {
			seen[properties["Id"]] = true
			service, err := readService(properties, args)
			if err != nil {
				return err
			}
			s.host.Services = append(s.host.Services, service)
		}
	}
	slices.SortFunc(s.host.Services, func(a, b plan.Service) int { return cmp.Compare(a.Name, b.Name) })
	return nil
}

func readService(properties map[string]string, args []string) (s plan.Service, err error) {
	s = plan.Service{Name: properties["Id"], Enabled: properties["UnitFileState"] == "enabled"}
	s.PID, _ = strconv.Atoi(properties["MainPID"])
	ours, _ := os.ReadFile(plan.DropInPath(s.Name))
	s.DropIn = string(ours)
	var text []byte
	for path := range strings.FieldsSeq(properties["FragmentPath"] + " " + properties["DropInPaths"]) {
		part, err := os.ReadFile(path)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return s, err
		}
		if path != plan.DropInPath(s.Name) {
			text = append(append(text, part...), '\n')
		}
	}
	if s.Unit, err = systemd.ParseUnit(text); err != nil {
		return s, fmt.Errorf("%s: %w", s.Name, err)
	}
	env := environment(&s.Unit)
	for _, arg := range args {
		s.Args = append(s.Args, strings.Fields(os.Expand(arg, func(name string) string { return env[name] }))...)
	}
	return s, nil
}

// environment returns the variables that a unit can use in its command line, such as $OPTIONS.
func environment(u *systemd.Unit) map[string]string {
	lines := u.Values("Service", "Environment")
	for _, path := range u.Values("Service", "EnvironmentFile") {
		text, _ := os.ReadFile(strings.TrimPrefix(path, "-")) // if it is required, the unit does not run
		lines = append(lines, strings.Split(string(text), "\n")...)
	}
	env := map[string]string{}
	for _, line := range lines {
		assignments, _ := conf.SplitArgs(line)
		for _, assignment := range assignments {
			if name, value, ok := strings.Cut(assignment, "="); ok && !strings.HasPrefix(line, "#") {
				env[name] = value
			}
		}
	}
	return env
}

// converted returns the Vedette form of a Redis Sentinel's current configuration, and its directives.
func converted(config, options string) (text string, ds []conf.Directive, err error) {
	if config == "" {
		return "", nil, errors.New("the sentinel's unit names no configuration file")
	}
	if text, err = conf.ReadText(config); err != nil {
		return "", nil, err
	}
	text = strings.TrimSuffix(text, "\n") + "\n" + options
	dir := plan.ReadSettings(conf.Survey(config, "/")).Dir // a running sentinel has written it as an absolute path
	text = plan.ToVedette(text, cmp.Or(dir, "/"))
	ds, err = conf.Parse(config, text)
	return text, ds, err
}

// readSentinel fills in what the configuration of this host's sentinel says.
func (s *Session) readSentinel() error {
	h := &s.host
	switch {
	case h.Switched && h.Record == nil:
		return fmt.Errorf("%s is missing", plan.RecordPath)
	case h.Switched:
		h.Settings = plan.ReadSettings(conf.Survey(plan.ConfPath, plan.StateDir))
		_, h.Dropped, h.Irreversible = restored(h.Record.Config)
		return nil
	case h.Record != nil:
		h.Settings = plan.ReadSettings(conf.Survey(h.Record.Config, "/"))
		return nil
	}
	old, err := h.Sentinel(s.Request)
	if old == nil {
		s.readRenamedCommands()
		return err
	}
	text, ds, err := converted(old.Config(), old.Options())
	if err != nil {
		return err
	}
	h.Settings = plan.ReadSettings(ds)
	if err := s.Validate(text); err != nil {
		h.Obstacle = fmt.Errorf("a Vedette sentinel cannot use %s: %w", old.Config(), err)
	}
	h.Obstacle = cmp.Or(h.Obstacle, s.occupied())
	return nil
}

func (s *Session) readRenamedCommands() {
	s.renamed = map[string]string{}
	for _, unit := range s.host.Services {
		for _, d := range conf.Survey(unit.Config(), "/") {
			if d.Name == "rename-command" && len(d.Args) == 2 && !unit.IsSentinel() {
				s.renamed[strings.ToUpper(d.Args[0])] = d.Args[1]
			}
		}
	}
}

// restored returns the results of [plan.ToRedis] for this host's files.
func restored(config string) (text string, dropped []string, err error) {
	ours, err := conf.ReadText(plan.ConfPath)
	if err != nil {
		return "", nil, err
	}
	original, err := conf.ReadText(config)
	if err != nil {
		return "", nil, fmt.Errorf("%w; is the Redis Sentinel still installed?", err)
	}
	return plan.ToRedis(ours, original)
}

// archivePrefix begins the names of the subdirectories that hold the files of earlier switches.
const archivePrefix = "former-"

func stateFiles() (names []string) {
	entries, _ := os.ReadDir(plan.StateDir)
	for _, e := range entries {
		if e.Name() != "lost+found" && !strings.HasPrefix(e.Name(), archivePrefix) {
			names = append(names, e.Name())
		}
	}
	return names
}

// occupied returns an error if the host has, or had, another Vedette sentinel.
func (s *Session) occupied() error {
	switch {
	case s.host.Running:
		return errors.New(plan.SentinelUnit + " is already running")
	case exists(plan.UnitPath):
		return errors.New(plan.UnitPath + " exists, and this command did not create it; move it away")
	case len(stateFiles()) > 0:
		return errors.New(plan.StateDir + " is not empty, and may hold the state of another sentinel; move its files away")
	}
	return nil
}
