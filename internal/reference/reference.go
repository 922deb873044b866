// Package reference defines the reference deployment: what `vedette init` writes. It performs no I/O.
//
// Bundles, `vedette dev`, the demo, chaos tests and benchmarks all render their configuration here. A
// caller that departs from the reference says so in [Deployment.Without] or with added settings.
package reference

// Setting is a directive and its value.
type Setting struct{ Name, Value string }

// Features is a set of parts of the reference deployment.
type Features uint8

// The features that a variation can leave out.
const (
	TLS   Features = 1 << iota // mutual TLS on every port
	Users                      // ACL users, their passwords and the cluster secret
	AOF                        // appendonly with appendfsync always
	NoLoss
	StartupGate  // a master accepts no write until the sentinels confirm it
	CrashTimeout // a master whose process has exited is replaced without waiting for down-after

	// Extensions are the features that Redis servers and Redis Sentinel lack.
	Extensions = NoLoss | StartupGate | CrashTimeout
)

// Deployment describes a replica set and its sentinels. With only the first three fields set, it is the
// reference deployment.
type Deployment struct {
	Master  string // the name that sentinels monitor
	Quorum  int
	Secrets Secrets // unused without [Users]

	Without Features
	// Lines that follow the reference's directives, and therefore override them.
	ExtraServerLines, ExtraSentinelLines []string
}

func (d *Deployment) has(f Features) bool { return d.Without&f == 0 }

// ServerSettings returns the data servers' directives that are the same on every host.
func (d *Deployment) ServerSettings() (list []Setting) {
	if d.has(AOF) {
		// With any other policy, no-loss mode needs an operator after a power failure.
		list = append(list, Setting{"appendonly", "yes"}, Setting{"appendfsync", "always"})
	}
	if d.has(StartupGate) {
		// Without a timeout, so that a master with an empty directory never accepts a write by itself.
		list = append(list, Setting{"startup-gate", "yes"}, Setting{"startup-gate-timeout", "2147483647"})
	}
	return list
}

// MasterSettings returns the sentinels' settings for the replica set, as options of SENTINEL SET.
func (d *Deployment) MasterSettings() []Setting {
	// down-after-milliseconds must exceed the slowest command.
	list := []Setting{{"down-after-milliseconds", "5000"}, {"failover-timeout", "60000"}}
	if d.has(CrashTimeout) {
		// The failover must end before clients time out, which the least patient ones do after a second.
		list = append(list, Setting{"crash-down-after-milliseconds", "20"})
	}
	if d.has(NoLoss) {
		list = append(list, Setting{"no-loss", "yes"})
	}
	return list
}
