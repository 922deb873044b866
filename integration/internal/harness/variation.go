package harness

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/integration/internal/hostsize"
	"github.com/vedette-ha/vedette/internal/reference"
	"github.com/vedette-ha/vedette/internal/reference/ca"
	"github.com/vedette-ha/vedette/internal/reference/loopback"
)

// DownAfter is the down-after-milliseconds of [ShortTimers]. A shorter value would cause false failure
// detection on a busy host.
const DownAfter = 3 * time.Second

// A Variation is a difference from the reference deployment. Variations apply in order.
type Variation func(*spec)

// spec describes a [Set].
type spec struct {
	without            reference.Features
	servers, sentinels []string // one binary per process
	quorum             int

	serverLines, sentinelLines []string
	downAfter, failoverTimeout time.Duration // 0 keeps the reference's
	bareSentinels              bool
	defaultAddressing          bool
	plaintextPorts             bool
	certificateLifetime        time.Duration
	masterHostname             string
	launcher                   []string
	hostSize                   hostsize.Size

	hosts []site // of server i and sentinel i; nil means loopback
	hub   Host   // from which the test reaches them
}

// site is a host of a network and its address.
type site struct {
	host Host
	ip   string
}

func newSpec(variations []Variation) spec {
	members := slices.Repeat([]string{Vedette}, loopback.Members)
	s := spec{servers: members, sentinels: members, quorum: loopback.Quorum, certificateLifetime: ca.ValidFor}
	for _, vary := range variations {
		vary(&s)
	}
	return s
}

func (s *spec) has(f reference.Features) bool { return s.without&f == 0 }

// Plain is a set as Redis and Redis Sentinel run it, which is also the cheapest one. It keeps no feature of
// the reference: replication is asynchronous, without TLS, users or persistence. [With] adds features.
func Plain(s *spec) {
	for _, vary := range []Variation{Only(0), BareSentinels, DefaultAddressing, NoSnapshots, NoSyncDelay, ShortTimers} {
		vary(s)
	}
}

// Only leaves out all other features, including those that the reference gains later.
func Only(f reference.Features) Variation { return func(s *spec) { s.without = ^f } }

// With restores features that an earlier variation has left out.
func With(f reference.Features) Variation { return func(s *spec) { s.without &^= f } }

// Without leaves out features.
func Without(f reference.Features) Variation { return func(s *spec) { s.without |= f } }

// Servers runs one data server per binary. The first is the master.
func Servers(binaries ...string) Variation { return func(s *spec) { s.servers = binaries } }

// Replicas runs a master and n replicas of the binary under test.
func Replicas(n int) Variation { return Servers(slices.Repeat([]string{Vedette}, 1+n)...) }

// Sentinels runs n sentinels of a binary. It does not change the quorum.
func Sentinels(binary string, n int) Variation {
	return func(s *spec) { s.sentinels = slices.Repeat([]string{binary}, n) }
}

// Quorum sets the number of sentinels that must report the master down.
func Quorum(n int) Variation { return func(s *spec) { s.quorum = n } }

// ServerLines appends directives to each data server's configuration, where they override the reference's.
func ServerLines(lines ...string) Variation {
	return func(s *spec) { s.serverLines = append(s.serverLines, lines...) }
}

// SentinelLines is like [ServerLines] for the sentinels.
func SentinelLines(lines ...string) Variation {
	return func(s *spec) { s.sentinelLines = append(s.sentinelLines, lines...) }
}

// Timeouts sets down-after-milliseconds and failover-timeout. A zero selects the reference's value.
func Timeouts(downAfter, failover time.Duration) Variation {
	return func(s *spec) { s.downAfter, s.failoverTimeout = downAfter, failover }
}

// ShortTimers detects a failure after [DownAfter], and retries a failover sooner.
func ShortTimers(s *spec) { Timeouts(DownAfter, 10*time.Second)(s) }

// NoSnapshots removes the save points. Without the AOF, a server then restarts empty.
func NoSnapshots(s *spec) { ServerLines(`save ""`)(s) }

// NoSyncDelay starts a full sync without waiting for more replicas.
func NoSyncDelay(s *spec) { ServerLines("repl-diskless-sync-delay 0")(s) }

// BareSentinels leaves out the sentinels' proxy ports and dashboards, which Redis Sentinel lacks.
func BareSentinels(s *spec) { s.bareSentinels = true }

// DefaultAddressing leaves out the directives that announce a process's address and allow host names.
func DefaultAddressing(s *spec) { s.defaultAddressing = true }

// PlaintextPorts gives each process with TLS a second port without it, for the test's own queries. That
// port is [Process.Port], and the other is [Process.TLSPort].
func PlaintextPorts(s *spec) { s.plaintextPorts = true }

// CertificateLifetime sets how long the certificate of the processes is valid.
func CertificateLifetime(d time.Duration) Variation {
	return func(s *spec) { s.certificateLifetime = d }
}

// MasterHostname makes the sentinels monitor the master by a name.
func MasterHostname(name string) Variation {
	return func(s *spec) {
		s.masterHostname = name
		SentinelLines("sentinel resolve-hostnames yes")(s)
	}
}

// OnHostsOfSize overrides [HostSize], for a test that depends on the number of threads.
func OnHostsOfSize(size hostsize.Size) Variation { return func(s *spec) { s.hostSize = size } }

// Launcher starts every data server and sentinel through a command, as [Process.Wrap] does.
func Launcher(argv ...string) Variation { return func(s *spec) { s.launcher = argv } }
