package desired

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// Hidden replaces the value of a secret setting in all output.
const Hidden = "(hidden)"

// CanonicalName returns the current name of a setting, given any of its aliases.
func CanonicalName(name string) string {
	name = strings.ToLower(name)
	for _, alias := range [...][2]string{{"slave", "replica"}, {"ziplist", "listpack"}, {"lua-time-limit", "busy-reply-threshold"},
		{"primaryauth", "masterauth"}, {"primaryuser", "masteruser"}} {
		name = strings.ReplaceAll(name, alias[0], alias[1])
	}
	return name
}

// Shown returns the value of a setting for display.
func Shown(name, value string) string {
	name = CanonicalName(name)
	if value != "" && (name == "masterauth" || strings.Contains(name, "pass") || strings.Contains(name, "secret")) {
		return Hidden
	}
	return value
}

// MayShow reports whether a value may be shown without a login: it is no secret, and consists of numbers and
// keywords, unlike a path or an address.
func MayShow(name, value string) bool {
	return Shown(name, "x") == "x" && len(value) <= 64 && strings.Trim(value, "abcdefghijklmnopqrstuvwxyz0123456789- ") == ""
}

// PerServer reports whether a setting identifies one server or its files, so that it is expected to
// differ between servers.
func PerServer(name string) bool {
	const (
		names    = "port tls-port http-port cluster-port dir dbfilename appendfilename appenddirname pidfile logfile aclfile replicaof replica-priority availability-zone cluster-config-file"
		prefixes = "bind unixsocket replica-announce cluster-announce- syslog-ident"
	)
	return slices.Contains(strings.Fields(names), name) || strings.HasSuffix(name, "-file") || strings.HasSuffix(name, "-dir") ||
		slices.ContainsFunc(strings.Fields(prefixes), func(p string) bool { return strings.HasPrefix(name, p) })
}

// checkSettingSyntax rejects a name that CONFIG GET would treat as a pattern, among others.
func checkSettingSyntax(name string) error {
	if name == "" || len(name) > maxNameBytes || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz0123456789-_.") != "" {
		return fmt.Errorf("%.80q is not the name of a setting", name)
	}
	return nil
}

// checkSettingName returns an error unless name, which is canonical, can be managed.
func checkSettingName(name string) error {
	switch err := checkSettingSyntax(name); {
	case err != nil:
		return err
	case name == "requirepass":
		return errors.New("requirepass is the password of the user default: change it with vedette rotate-password")
	case PerServer(name):
		return fmt.Errorf("%s belongs to one server: use CONFIG SET on that server", name)
	case strings.HasPrefix(name, "tls-") && !strings.HasPrefix(name, "tls-session-") && name != "tls-auth-clients-user", name == "protected-mode":
		return fmt.Errorf("%s can disconnect the sentinels from a server: use CONFIG SET, on one server at a time", name)
	}
	return nil
}

// relevantSetting is a setting whose drift changes how the replica set behaves after a failover.
type relevantSetting struct {
	name string
	// harmful reports whether promoting the replica would hurt clients or durability. If it is nil, a
	// difference is only worth a hint.
	harmful func(master, replica string) bool
}

func relevantSettings() []relevantSetting {
	always := func(_, _ string) bool { return true }
	// Persistence on the replicas alone is a common choice.
	lessDurable := func(levels ...string) func(string, string) bool {
		return func(master, replica string) bool { return slices.Index(levels, replica) < slices.Index(levels, master) }
	}
	return []relevantSetting{
		{"databases", always}, {"maxmemory", always}, {"maxmemory-policy", always}, {"notify-keyspace-events", always},
		{"min-replicas-to-write", always}, {"min-replicas-max-lag", always}, {"timeout", always},
		{"proto-max-bulk-len", always}, {"client-query-buffer-limit", always}, {"protected-mode", always},
		{"tls-auth-clients", always}, {"tls-auth-clients-user", always}, {"tls-replication", always}, {"reply-version", always},
		{"appendonly", lessDurable("no", "yes")}, {"appendfsync", lessDurable("no", "everysec", "always")},
		{"save", nil}, {"stop-writes-on-bgsave-error", nil}, {"maxclients", nil}, {"maxmemory-clients", nil}, {"fair-client-limits", nil},
		{"client-output-buffer-limit", nil}, {"repl-backlog-size", nil}, {"repl-timeout", nil}, {"busy-reply-threshold", nil},
	}
}

// RelevantSettings returns the names of the settings that [Compare] checks by default.
func RelevantSettings() (names []string) {
	for _, s := range relevantSettings() {
		names = append(names, s.name)
	}
	return names
}

// DriftIsHarmful reports whether a difference in the setting can make a replica set degraded.
func DriftIsHarmful(name string) bool {
	return slices.ContainsFunc(relevantSettings(), func(s relevantSetting) bool { return s.name == name && s.harmful != nil })
}

// Manageable reports whether the sentinels can be told to manage a setting.
func Manageable(name string) bool { return checkSettingName(name) == nil }

// DurableValue returns the value that a setting must have for no-loss mode to survive a power failure, or
// "" if any value will do.
func DurableValue(name string) string {
	return map[string]string{"appendonly": "yes", "appendfsync": "always", "no-appendfsync-on-rewrite": "no"}[name]
}

// EndsDurability reports whether a setting keeps no-loss mode from surviving a power failure.
func EndsDurability(name, value string) bool {
	return DurableValue(name) != "" && !strings.EqualFold(value, DurableValue(name))
}

// MasterOptionNames returns the options of SENTINEL SET that all sentinels share, except the credentials.
func MasterOptionNames() []string {
	return strings.Fields(`quorum down-after-milliseconds failover-timeout parallel-syncs master-reboot-down-after-period
		crash-down-after-milliseconds fast-detection silent-down-after-milliseconds disk-down-after-milliseconds failover-min-interval
		empty-master-guard prefer-zones exclude-zones only-zones min-ack-replicas ack-patience-milliseconds
		no-loss-reads no-loss-prefer no-loss-other-zone no-loss distant-zones confirm-cold-start`)
}

// IsMasterOption reports whether name is one of [MasterOptionNames]. Only no-loss is also a setting of data servers.
func IsMasterOption(name string) bool { return slices.Contains(MasterOptionNames(), name) }
