package plan

import (
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/cli/internal/systemd"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Header marks the units and drop-ins that this package writes.
const Header = "# Written by vedette install --over-redis. Remove it with vedette uninstall.\n"

// Service is a systemd unit that runs Redis or Valkey.
type Service struct {
	Name    string // with .service
	PID     int    // 0 unless it runs
	Enabled bool
	Args    []string     // the command line, with specifiers and variables expanded
	Unit    systemd.Unit // with the operator's drop-ins, but without ours
	DropIn  string       // the text of ours, or ""
}

// RunsRedis reports whether a command line starts a Redis or Valkey server or sentinel.
func RunsRedis(args []string) bool {
	return len(args) > 0 && slices.Contains([]string{"redis-server", "redis-sentinel", "valkey-server", "valkey-sentinel"}, filepath.Base(args[0]))
}

// IsSentinel distinguishes sentinels from data servers.
func (s *Service) IsSentinel() bool {
	return strings.HasSuffix(s.Args[0], "-sentinel") || slices.Contains(s.Args, "--sentinel")
}

// Config returns the path of the configuration file, or "".
func (s *Service) Config() string {
	if len(s.Args) < 2 || strings.HasPrefix(s.Args[1], "-") {
		return ""
	}
	if filepath.IsAbs(s.Args[1]) {
		return s.Args[1]
	}
	return filepath.Join("/", s.Unit.Service()["WorkingDirectory"], s.Args[1])
}

// Options returns the directives on the command line, as lines of a configuration file.
func (s *Service) Options() (text string) {
	for _, arg := range s.Args[1:] {
		if name, isOption := strings.CutPrefix(arg, "--"); isOption {
			text += "\n" + name
		} else if text != "" {
			text += " " + conf.QuoteIfNeeded(arg)
		}
	}
	return edit(strings.TrimPrefix(text, "\n"), func(line string, w []string) string {
		if len(w) == 1 && w[0] == "sentinel" {
			return ""
		}
		return line
	})
}

// DropInPath returns the path of our drop-in for a unit. Its name sorts after the operator's.
func DropInPath(unit string) string { return unitDir + unit + ".d/zz-vedette.conf" }

// guardDropIn keeps a Redis Sentinel from starting, even after a package upgrade or systemctl enable.
const guardDropIn = Header + "[Unit]\n# " + SentinelUnit + " has replaced this sentinel.\nConditionPathExists=!" + SwitchPath + "\n"

// replacement returns the unit of the Vedette sentinel that replaces s. It has the user, the environment and the
// sandbox of s, so it can read the same files and run the same scripts.
func (s *Service) replacement(template systemd.Unit, binary string) string {
	u, _ := systemd.ParseUnit([]byte(template.String())) // a copy
	u.Add("Unit", "ConditionPathExists", SwitchPath)
	u.Set("Service", "ExecStart", binary+" sentinel "+ConfPath+" --supervised systemd --daemonize no")
	u.Set("Service", "StateDirectoryMode", "0700")
	u.Remove("Service", "DynamicUser")
	for _, name := range []string{"RestrictAddressFamilies", "SystemCallFilter"} { // Vedette needs its own values
		if s.Unit.Values("Service", name) == nil {
			u.Remove("Service", name)
		}
	}
	_, instance, _ := strings.Cut(strings.TrimSuffix(s.Name, ".service"), "@")
	expand := strings.NewReplacer("%%", "%%", "%i", instance, "%I", instance)
	for name := range strings.FieldsSeq(`User Group SupplementaryGroups UMask Environment EnvironmentFile RuntimeDirectory RuntimeDirectoryMode
		ReadWritePaths ReadWriteDirectories ReadOnlyPaths ReadOnlyDirectories BindPaths BindReadOnlyPaths AmbientCapabilities CapabilityBoundingSet
		NoNewPrivileges ProtectSystem ProtectHome ProtectProc ProtectClock ProtectHostname ProtectKernelLogs ProtectKernelModules
		ProtectKernelTunables ProtectControlGroups PrivateTmp PrivateDevices RestrictNamespaces RestrictRealtime RestrictSUIDSGID
		LockPersonality MemoryDenyWriteExecute SystemCallArchitectures NetworkNamespacePath`) {
		if name != "ReadWritePaths" {
			u.Remove("Service", name)
		}
		for _, value := range s.Unit.Values("Service", name) {
			u.Add("Service", name, expand.Replace(value))
		}
	}
	return Header + u.String()
}

// unitWord quotes one argument of a command line in a unit.
func unitWord(arg string) string {
	arg = strings.NewReplacer("%", "%%", "$", "$$").Replace(arg)
	if strings.ContainsAny(arg, " \t\n\"'\\;") {
		return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`).Replace(arg) + `"`
	}
	return arg
}

// commands returns the values of an Exec setting that are in effect: an empty one resets the list.
func (s *Service) commands(name string) (list []string) {
	for _, value := range s.Unit.Values("Service", name) {
		list = append(list, value)
		if value == "" {
			list = nil
		}
	}
	return list
}

// protection returns the drop-in for the unit of a data server.
func (s *Service) protection(server *Server, binary string) string {
	text := Header + fmt.Sprintf(`[Unit]
# Stop before the local sentinel and the network, which the handover needs.
After=%s network-online.target
Wants=network-online.target

[Service]
# Start parked, until the sentinels assign a role. The title tells the other hosts.
ExecStart=
ExecStart=%s --replicaof 127.0.0.1 0 --proc-title-template %s
# Hand over before a stop, which continues if that fails. With +, the command runs as root outside the sandbox.
ExecStop=
ExecStop=-+%s failover --master %s --before-stop %s --profile %s
`, SentinelUnit, strings.Join(s.commands("ExecStart"), " "), unitWord(markedTitle(server.Title)), binary, unitWord(server.Set), unitWord(server.Addr), ProfilePath)
	for _, command := range s.commands("ExecStop") {
		text += "ExecStop=" + command + "\n"
	}
	return text
}

// TitleMark is in the proc-title-template of a server whose next start may be parked. It is set before the drop-in
// is written, the drop-in sets it at each start, and it is removed last. So any host can tell from CONFIG GET
// whether a Redis Sentinel may return, and the evidence survives the loss of the dataset and of the Raft log.
const TitleMark = "vedette-parked-start"

func markedTitle(title string) string { return plainTitle(title) + " " + TitleMark }

func plainTitle(title string) string {
	return strings.TrimSpace(strings.ReplaceAll(title, TitleMark, ""))
}
