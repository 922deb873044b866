package config

import (
	"slices"
	"strings"
)

// A dependency says when directives change nothing because of what another one says. What is set
// that way may look like a protection that is in force.
type dependency struct {
	on    string // the directives, in words
	unmet func(c *Config) bool
	why   reason
}

// dependencies are in the order in which the log names them: first what may mislead most.
func dependencies() []dependency {
	return []dependency{
		{"requirepass requirepass-file requirepass-env", func(c *Config) bool { return c.ACLFile != "" },
			"the aclfile says what the default user needs"},
		{"min-replicas-to-write", func(c *Config) bool { return c.MinReplicasMaxLag == 0 },
			"min-replicas-max-lag 0 switches it off"},
		{"min-replicas-max-lag", func(c *Config) bool { return c.MinReplicasToWrite == 0 },
			"it counts with min-replicas-to-write only"},
		{"tls-cert-file tls-key-file tls-key-file-pass tls-client-cert-file tls-client-key-file tls-client-key-file-pass " +
			"tls-ca-cert-file tls-ca-cert-dir tls-auth-clients tls-protocols tls-ciphers tls-ciphersuites " +
			"tls-session-caching tls-session-cache-timeout",
			func(c *Config) bool {
				return c.TLSPort == 0 && !c.TLS.Replication && !c.TLS.Cluster
			},
			"it counts with tls-port, tls-replication or tls-cluster only"},
		{"appendfsync no-appendfsync-on-rewrite auto-aof-rewrite-percentage auto-aof-rewrite-min-size aof-timestamp-enabled " +
			"aof-use-rdb-preamble aof-rewrite-incremental-fsync aof-load-truncated appendfilename appenddirname",
			func(c *Config) bool { return !c.AppendOnly }, "it counts with appendonly yes only"},
		{"maxmemory-policy", func(c *Config) bool { return c.MaxMemory == 0 && !c.MaxMemoryPolicy.LFU() }, // OBJECT FREQ needs LFU
			"it counts with maxmemory only"},
		{"maxmemory-samples maxmemory-eviction-tenacity lazyfree-lazy-eviction",
			func(c *Config) bool { return c.MaxMemory == 0 }, "it counts with maxmemory only"},
		{"maxmemory-clients", func(c *Config) bool { return c.MaxMemoryClients < 0 && c.MaxMemory == 0 },
			"a percentage counts with maxmemory only"},
		{"masteruser", func(c *Config) bool { return c.MasterAuth == "" }, "it counts with masterauth only"},
		{"cluster-config-file cluster-port cluster-node-timeout cluster-require-full-coverage cluster-fanout " +
			"cluster-allow-reads-when-down cluster-allow-pubsubshard-when-down cluster-announce-ip cluster-announce-hostname cluster-announce-human-nodename " +
			"cluster-announce-port cluster-announce-tls-port cluster-announce-bus-port cluster-preferred-endpoint-type " +
			"cluster-secret cluster-secret-file cluster-secret-env cluster-replica-no-failover cluster-replica-validity-factor " +
			"cluster-allow-replica-migration cluster-migration-barrier cluster-ping-interval cluster-link-sendbuf-limit",
			func(c *Config) bool { return !c.ClusterEnabled }, "it counts with cluster-enabled yes only"},
		{"lfu-log-factor lfu-decay-time", func(c *Config) bool { return !c.MaxMemoryPolicy.LFU() },
			"it counts with an LFU maxmemory-policy only"},
		{"unixsocketperm", func(c *Config) bool { return c.UnixSocket == "" }, "it counts with unixsocket only"},
		{"syslog-ident syslog-facility", func(c *Config) bool { return !c.SyslogEnabled }, "it counts with syslog-enabled yes only"},
		{"proc-title-template", func(c *Config) bool { return !c.SetProcTitle }, "it counts with set-proc-title yes only"},
		{"oom-score-adj-values", func(c *Config) bool { return c.OOMScoreAdj == OOMNo }, "it counts with oom-score-adj only"},
		{"slowlog-max-len", func(c *Config) bool { return c.SlowlogLogSlowerThan < 0 }, "slowlog-log-slower-than switches the log off"},
		{"latency-tracking-info-percentiles", func(c *Config) bool { return !c.LatencyTracking },
			"it counts with latency-tracking yes only"},
		{"repl-diskless-sync-delay repl-diskless-sync-max-replicas", func(c *Config) bool { return !c.ReplDisklessSync },
			"it counts with repl-diskless-sync yes only"},
	}
}

// Dormant are directives that are set to another value than their default, and change nothing as
// long as another one says what it says.
type Dormant struct {
	Names []string
	Why   string
}

func (d Dormant) String() string { return strings.Join(d.Names, ", ") + " (" + d.Why + ")" }

// Dormant lists those of the directives in names, by their reasons; none: those of all.
func (c *Config) Dormant(names ...string) (all []Dormant) {
	for _, dep := range dependencies() {
		if !dep.unmet(c) {
			continue
		}
		set := slices.DeleteFunc(strings.Fields(dep.on), func(name string) bool {
			d := c.byName[name]
			return len(names) > 0 && !slices.ContainsFunc(names, d.isCalled) || slices.Equal(d.def, d.v.lines())
		})
		if len(set) > 0 {
			all = append(all, Dormant{set, string(dep.why)})
		}
	}
	return all
}
