package config

import (
	"slices"
	"strings"
)

// A dependency describes directives that have no effect because of another directive's value. They are
// reported because an operator may mistake them for an active safeguard.
type dependency struct {
	directives string // space-separated names
	unmet      func(c *Config) bool
	reason     noopReason
}

// dependencies returns all dependencies in the order they are logged, most misleading first.
func dependencies() []dependency {
	return []dependency{
		{"requirepass requirepass-file requirepass-env", func(c *Config) bool { return c.ACLFile != "" },
			"aclfile overrides the default user's password"},
		{"min-replicas-to-write", func(c *Config) bool { return c.MinReplicasMaxLag == 0 },
			"disabled by min-replicas-max-lag 0"},
		{"min-replicas-max-lag", func(c *Config) bool { return c.MinReplicasToWrite == 0 },
			"requires min-replicas-to-write"},
		{"tls-cert-file tls-key-file tls-key-file-pass tls-client-cert-file tls-client-key-file tls-client-key-file-pass " +
			"tls-ca-cert-file tls-ca-cert-dir tls-auth-clients tls-protocols tls-ciphers tls-ciphersuites " +
			"tls-session-caching tls-session-cache-timeout",
			func(c *Config) bool {
				return c.TLSPort == 0 && !c.TLS.Replication && !c.TLS.Cluster
			},
			"requires tls-port, tls-replication or tls-cluster"},
		{"appendfsync no-appendfsync-on-rewrite auto-aof-rewrite-percentage auto-aof-rewrite-min-size aof-timestamp-enabled " +
			"aof-use-rdb-preamble aof-rewrite-incremental-fsync aof-load-truncated appendfilename appenddirname",
			func(c *Config) bool { return !c.AppendOnly }, "requires appendonly yes"},
		// An LFU policy has an effect even without maxmemory: it enables OBJECT FREQ.
		{"maxmemory-policy", func(c *Config) bool { return c.unlimited() && !c.MaxMemoryPolicy.LFU() },
			"requires maxmemory"},
		{"maxmemory-samples maxmemory-eviction-tenacity lazyfree-lazy-eviction",
			func(c *Config) bool { return c.unlimited() }, "requires maxmemory"},
		{"maxmemory-clients", func(c *Config) bool { return c.MaxMemoryClients < 0 && c.unlimited() },
			"a percentage requires maxmemory"},
		{"masteruser", func(c *Config) bool { return c.MasterAuth == "" }, "requires masterauth"},
		{"cluster-config-file cluster-port cluster-node-timeout cluster-require-full-coverage cluster-fanout " +
			"cluster-allow-reads-when-down cluster-allow-pubsubshard-when-down cluster-announce-ip cluster-announce-hostname cluster-announce-human-nodename " +
			"cluster-announce-port cluster-announce-tls-port cluster-announce-bus-port cluster-preferred-endpoint-type " +
			"cluster-secret cluster-secret-file cluster-secret-env cluster-replica-no-failover cluster-replica-validity-factor " +
			"cluster-allow-replica-migration cluster-migration-barrier cluster-ping-interval cluster-link-sendbuf-limit",
			func(c *Config) bool { return !c.ClusterEnabled }, "requires cluster-enabled yes"},
		{"lfu-log-factor lfu-decay-time", func(c *Config) bool { return !c.MaxMemoryPolicy.LFU() },
			"requires an LFU maxmemory-policy"},
		{"unixsocketperm", func(c *Config) bool { return c.UnixSocket == "" }, "requires unixsocket"},
		{"syslog-ident syslog-facility", func(c *Config) bool { return !c.SyslogEnabled }, "requires syslog-enabled yes"},
		{"proc-title-template", func(c *Config) bool { return !c.SetProcTitle }, "requires set-proc-title yes"},
		{"oom-score-adj-values", func(c *Config) bool { return c.OOMScoreAdj == OOMNo }, "requires oom-score-adj"},
		{"slowlog-max-len", func(c *Config) bool { return c.SlowlogLogSlowerThan < 0 }, "slowlog-log-slower-than disables the slow log"},
		{"latency-tracking-info-percentiles", func(c *Config) bool { return !c.LatencyTracking },
			"requires latency-tracking yes"},
		{"repl-diskless-sync-delay repl-diskless-sync-max-replicas", func(c *Config) bool { return !c.ReplDisklessSync },
			"requires repl-diskless-sync yes"},
	}
}

// Dormant is a group of directives that have non-default values but no effect, because a directive they
// depend on disables them.
type Dormant struct {
	Names []string
	Why   string
}

func (d Dormant) String() string { return strings.Join(d.Names, ", ") + " (" + d.Why + ")" }

// Dormant returns the named directives that are disabled by another directive, grouped by reason. With
// no names, it checks all directives.
func (c *Config) Dormant(names ...string) (all []Dormant) {
	for _, dep := range dependencies() {
		if !dep.unmet(c) {
			continue
		}
		set := slices.DeleteFunc(strings.Fields(dep.directives), func(name string) bool {
			d := c.byName[name]
			return len(names) > 0 && !slices.ContainsFunc(names, d.hasName) || slices.Equal(d.def, d.v.lines())
		})
		if len(set) > 0 {
			all = append(all, Dormant{set, string(dep.reason)})
		}
	}
	return all
}
