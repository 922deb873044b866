// Package reference defines the reference deployment: what `vedette init` writes. It performs no I/O.
//
// Bundles, `vedette dev`, the demo, chaos tests and benchmarks all render their configuration here. A
// caller that departs from the reference says so in [Deployment.Without] or with added settings.
package reference

import (
	"cmp"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Setting is a directive and its value.
type Setting struct{ Name, Value string }

// Directive returns the setting as a line of a data server's configuration.
func (s Setting) Directive() string { return s.Name + " " + cmp.Or(s.Value, `""`) }

// Features is a set of parts of the reference deployment.
type Features uint32

// The features that a variation can leave out.
const (
	TLS   Features = 1 << iota // mutual TLS on every port
	Users                      // ACL users, their passwords and the cluster secret
	AOF                        // appendonly with appendfsync always
	NoLoss
	StartupGate      // a master accepts no write until the sentinels confirm it
	CrashTimeout     // a master whose process has exited is replaced without waiting for down-after
	LocalProxy       // the users of proxies on application hosts
	SentinelTracking // applications may send CLIENT TRACKING to sentinels
	OwnClientList    // CLIENT LIST shows applications their own connections
	// ServerNoLoss makes data servers start in no-loss mode even with an empty directory. It requires NoLoss.
	ServerNoLoss
	BackupHost // the users of the backup host
	// FastDetection replaces a silent master, or one stuck on its disk, without waiting for down-after. It has
	// an effect only in no-loss mode.
	FastDetection
	ProxyRelay     // local proxies may reach the master through a sentinel
	ProxyTunnels   // local and built-in proxies may send their clients through tunnels
	SyncLimits     // the backlog, delay and output limit of replication suit a large dataset
	NoSavePoints   // no periodic RDB file beside the AOF. An existing deployment has to opt in
	PublicSettings // CONFIG GET shows applications the harmless settings
	FairLimits     // one client cannot use up the connections or the memory of a data server

	// Extensions are the features that Redis servers and Redis Sentinel lack.
	Extensions = NoLoss | StartupGate | CrashTimeout | OwnClientList | ServerNoLoss | FastDetection | ProxyRelay | ProxyTunnels | PublicSettings |
		FairLimits
)

// revisions lists the features that each revision of the reference added to its predecessor. Deployments
// of every revision exist, and `vedette init --update` applies the difference between two renderings. So a
// change to a released setting or user needs a new feature, in a new revision.
func revisions() []Features {
	return []Features{CrashTimeout | LocalProxy | SentinelTracking | OwnClientList, ServerNoLoss, BackupHost, FastDetection, ProxyRelay | ProxyTunnels,
		SyncLimits, NoSavePoints, PublicSettings, FairLimits}
}

// Revision returns the current revision of the reference. The first one is 0.
func Revision() int { return len(revisions()) }

// AddedAfter returns the features that a revision lacks.
func AddedAfter(revision int) (added Features) {
	for i, f := range revisions() {
		if i >= revision {
			added |= f
		}
	}
	return added
}

// Deployment describes a replica set and its sentinels. With only the first three fields set, it is the
// reference deployment.
type Deployment struct {
	Master  string // the name that sentinels monitor
	Quorum  int
	Secrets Secrets // unused without [Users]

	Cache   bool // asynchronous replication, eviction and no persistence
	Sharded bool // the data servers are nodes of a supervised Redis Cluster, which Master names
	// DefaultPassword, if set, replaces [ServerDefault], so that each set on the same hosts has its own.
	DefaultPassword Secret

	Without Features
	// Lines that follow the reference's directives, and therefore override them.
	ExtraServerLines, ExtraSentinelLines []string
	// If set, these user directives replace the reference's.
	ServerUserLines, SentinelUserLines []string
}

func (d *Deployment) has(f Features) bool {
	without := d.Without
	if d.Cache {
		without |= AOF | NoLoss
	}
	if d.Sharded {
		without |= ServerNoLoss // a new node with it could not become a replica
	}
	return without&f == 0
}

// ServerSettings returns the data servers' directives that are the same on every host. The values are
// spelled as CONFIG GET shows them. docs/reference/defaults.md also explains the defaults that remain.
func (d *Deployment) ServerSettings() (list []Setting) {
	if d.has(AOF) {
		// With any other policy, no-loss mode needs an operator after a power failure.
		list = append(list, Setting{"appendonly", "yes"}, Setting{"appendfsync", "always"})
	}
	if d.has(StartupGate) {
		// Without a timeout, so that a master with an empty directory never accepts a write by itself.
		list = append(list, Setting{"startup-gate", "yes"}, Setting{"startup-gate-timeout", "2147483647"})
	}
	if d.has(ServerNoLoss) && d.has(NoLoss) && !d.disablesNoLoss() {
		// The startup gate lets reads through, and a master with an empty directory has no marker file.
		list = append(list, Setting{"no-loss", "yes"})
	}
	if d.has(OwnClientList) {
		// RQ's workers exit if CLIENT LIST fails, and the application's user lacks @admin.
		list = append(list, Setting{"client-list-without-permission", "own"})
	}
	if d.has(PublicSettings) {
		// Spring Session does not start if CONFIG GET fails. With an ACL rule, older servers would reveal passwords.
		list = append(list, Setting{"config-get-without-permission", "public"})
	}
	if d.has(FairLimits) {
		list = append(list, Setting{"fair-client-limits", "yes"})
	}
	if d.has(SyncLimits) {
		list = append(list, Setting{"repl-backlog-size", "16777216"}, Setting{"repl-diskless-sync-delay", "0"},
			// A replica reads no stream during a full sync, which can take far more than the default 60 seconds.
			Setting{"client-output-buffer-limit", "normal 0 0 0 slave 268435456 67108864 3600 pubsub 33554432 8388608 60"})
	}
	if d.has(NoSavePoints) && d.usesAOF() || d.Cache {
		list = append(list, Setting{"save", ""})
	}
	if d.Cache {
		list = append(list, Setting{"maxmemory-policy", "allkeys-lru"})
	}
	if d.Sharded {
		// The failure of one shard must not stop the others, and each node stays in the shard that it has joined.
		list = append(list, Setting{"cluster-require-full-coverage", "no"}, Setting{"cluster-allow-replica-migration", "no"})
	}
	return list
}

// usesAOF reports whether the data servers have appendonly yes, after the extra lines.
func (d *Deployment) usesAOF() bool {
	value := d.ExtraServerSetting("appendonly")
	return value == "yes" || value == "" && d.has(AOF)
}

// ExtraServerSetting returns the value that the extra lines give a data server's directive, or "".
func (d *Deployment) ExtraServerSetting(name string) (value string) {
	for _, line := range d.ExtraServerLines {
		if words, _ := conf.SplitArgs(strings.ToLower(line)); len(words) == 2 && words[0] == name {
			value = words[1]
		}
	}
	return value
}

// disablesNoLoss reports whether the extra lines override the sentinels' no-loss yes.
func (d *Deployment) disablesNoLoss() bool { return d.extraMasterSetting("no-loss") == "no" }

// Preference returns the value of no-loss-prefer, or "" without no-loss mode.
func (d *Deployment) Preference() string {
	if !d.has(NoLoss) || d.disablesNoLoss() {
		return ""
	}
	return cmp.Or(d.extraMasterSetting("no-loss-prefer"), "safety")
}

// ConsistencyLine returns the sentinel directive with which either of two data servers continues alone.
func ConsistencyLine(master string) string {
	return "sentinel no-loss-prefer " + master + " consistency"
}

// ColdStartLines returns the sentinel directive that a new deployment with a distant standby gets, unless the extra
// lines have it.
func (d *Deployment) ColdStartLines() []string {
	if d.extraMasterSetting("distant-zones") == "" || d.extraMasterSetting("confirm-cold-start") != "" {
		return nil
	}
	return []string{"sentinel confirm-cold-start " + d.Master + " yes"}
}

// ConsistencyConflict returns the setting that rules out no-loss-prefer consistency, or "".
func (d *Deployment) ConsistencyConflict() string {
	switch fsync := cmp.Or(d.ExtraServerSetting("appendfsync"), "always"); {
	case !d.usesAOF():
		return "appendonly no"
	case fsync != "always":
		return "appendfsync " + fsync
	case d.ExtraServerSetting("no-appendfsync-on-rewrite") == "yes":
		return "no-appendfsync-on-rewrite yes"
	case d.extraMasterSetting("no-loss-other-zone") == "yes":
		return "no-loss-other-zone yes"
	}
	return ""
}

// MayDefaultToConsistency reports whether the extra lines neither choose no-loss-prefer nor conflict with consistency.
func (d *Deployment) MayDefaultToConsistency() bool {
	return d.Preference() != "" && d.extraMasterSetting("no-loss-prefer") == "" && d.ConsistencyConflict() == ""
}

// extraMasterSetting returns the value that the extra lines give an option of SENTINEL SET, or "".
func (d *Deployment) extraMasterSetting(option string) (value string) {
	for _, line := range d.ExtraSentinelLines {
		if words, _ := conf.SplitArgs(strings.ToLower(line)); len(words) == 4 && words[1] == option {
			value = words[3]
		}
	}
	return value
}

// IsStandbyZone reports whether the extra lines keep masters out of a zone.
func (d *Deployment) IsStandbyZone(zone string) bool {
	lists := func(option string) bool {
		return slices.Contains(strings.Fields(strings.ReplaceAll(d.extraMasterSetting(option), ",", " ")), strings.ToLower(zone))
	}
	return lists("exclude-zones") || lists("distant-zones") || d.extraMasterSetting("only-zones") != "" && !lists("only-zones")
}

// MasterSettings returns the sentinels' settings for the replica set, as options of SENTINEL SET.
func (d *Deployment) MasterSettings() []Setting {
	// down-after-milliseconds must exceed the slowest command.
	list := []Setting{{"down-after-milliseconds", "5000"}, {"failover-timeout", "60000"}}
	if d.has(CrashTimeout) {
		// The failover must end before clients time out, which the least patient ones do after a second.
		list = append(list, Setting{"crash-down-after-milliseconds", "20"})
	}
	if d.has(FastDetection) && d.Cache {
		list = append(list, Setting{"fast-detection", "yes"}) // auto requires no-loss mode
	} else if d.has(FastDetection) {
		list = append(list, Setting{"fast-detection", "auto"})
	}
	if d.has(NoLoss) {
		list = append(list, Setting{"no-loss", "yes"})
	}
	return list
}
