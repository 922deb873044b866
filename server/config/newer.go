package config

import (
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Config files for Redis 8 and Valkey contain directives that Redis 7.4 lacks. Those that have no
// effect in Vedette are accepted in a file with any arguments, and are logged at startup like other
// no-op directives. CONFIG GET and SET do not recognize them.

const (
	noModules             noopReason = "only WebAssembly modules can be loaded"
	differentSearchEngine noopReason = "Vedette uses a different search engine"
	builtIn               noopReason = "the commands are built in, with their usual defaults"
	singleReplChannel     noopReason = "the snapshot and the replication stream share one connection"
	fixedLogFormat        noopReason = "the log format is fixed"
	noRDMA                noopReason = "clients connect by TCP and Unix sockets only"
)

// newerAliases maps the new names that Valkey or Redis gave to existing directives to the original
// names. CONFIG GET returns an alias only when asked for it by name.
func newerAliases() map[string]string {
	return map[string]string{
		"server-cpulist":                    "server_cpulist",
		"bio-cpulist":                       "bio_cpulist",
		"aof-rewrite-cpulist":               "aof_rewrite_cpulist",
		"bgsave-cpulist":                    "bgsave_cpulist",
		"primaryauth":                       "masterauth",
		"primaryuser":                       "masteruser",
		"commandlog-execution-slower-than":  "slowlog-log-slower-than",
		"commandlog-slow-execution-max-len": "slowlog-max-len",
	}
}

// newerNoopReason returns why a Redis 8 or Valkey directive has no effect, or "" if it is unknown.
func newerNoopReason(name string) noopReason {
	for prefix, reason := range map[string]noopReason{"cluster-": redis7Cluster, "rdma-": noRDMA, "search-": differentSearchEngine,
		"json-": builtIn, "array-": "arrays have one memory layout", "vset-": "long searches run in the background"} {
		if strings.HasPrefix(name, prefix) {
			return reason
		}
	}
	return map[string]noopReason{
		"active-defrag-cycle-us":                    noDefrag,
		"events-per-io-thread":                      autoThreads,
		"io-threads-always-active":                  autoThreads,
		"min-io-threads-avoid-copy-reply":           autoThreads,
		"min-io-threads-value-prefetch-off":         autoThreads,
		"min-string-size-avoid-copy-reply":          autoThreads,
		"min-string-size-avoid-copy-reply-threaded": autoThreads,
		"prefetch-batch-max-size":                   autoThreads,
		"lookahead":                                 "commands are not parsed in advance",
		"dual-channel-replication-enabled":          singleReplChannel,
		"repl-rdb-channel":                          singleReplChannel,
		"replica-full-sync-buffer-limit":            singleReplChannel,
		"slot-migration-max-failover-repl-bytes":    redis7Cluster,
		"slowlog-entry-max-argc":                    "SLOWLOG keeps 32 arguments of a command",
		"slowlog-entry-max-string-len":              "SLOWLOG keeps 128 bytes of an argument",
		"hash-seed":                                 "each process picks its own hash seed",
		"log-format":                                fixedLogFormat,
		"log-timestamp-format":                      fixedLogFormat,
		"mptcp":                                     noRDMA,
		"repl-mptcp":                                noRDMA,
		"unixsocketgroup":                           "the socket belongs to the process's group",
		"tls-auto-reload-interval":                  "certificates are reloaded when they change",
		"aof-load-corrupt-tail-max-size":            "a corrupt AOF tail always prevents startup",
		"rdb-version-check":                         "any RDB version is loaded if its value types are supported",
		"extended-redis-compatibility":              "the server always identifies itself as Redis",
		"lua-enable-deprecated-api":                 "scripts get the Lua API of Redis 7.4",
		"lua-enable-insecure-api":                   "scripts get the Lua API of Redis 7.4",
		"key-memory-histograms":                     "INFO has no keysizes section",
		"enable-debug-assert":                       forTests,
		"debug-client-enforce-reply-list":           forTests,
	}[name]
}

// isNewerValue reports whether name is an enum value added by Redis 8 or Valkey. Error messages omit
// these values so that they match Redis 7.
func isNewerValue(name string) bool {
	return slices.Contains([]string{"volatile-lrm", "allkeys-lrm", "flushdb", "flush-before-load", "safe", "failover"}, name)
}

// zoneName returns the value for availability-zone. It rejects control characters because the zone
// appears in INFO.
func zoneName(p *string) value {
	return textValue{p: p, opt: true, valid: func(s string) error {
		if strings.ContainsFunc(s, unicode.IsControl) {
			return valueError("The zone must not contain control characters")
		}
		return nil
	}}
}

// fixedDirectives returns the Redis 8 and Valkey directives that support only one value. They affect
// data or client handling, so ignoring any other value would be unsafe.
func fixedDirectives() map[string]struct{ only, reason string } {
	return map[string]struct{ only, reason string }{
		"import-mode": {"no", "expiry and eviction cannot be suspended"},
	}
}

// bundledModuleReason returns why a module shipped with Redis 8 or the Valkey bundle need not be
// loaded. It returns "" for other modules, which must not be ignored because they may enforce security.
func bundledModuleReason(path string) noopReason {
	switch filepath.Base(path) {
	case "redisbloom.so", "redistimeseries.so", "rejson.so", "libjson.so", "libvalkey_bloom.so", "redisearch.so", "libsearch.so":
		return builtIn
	}
	return ""
}

// ignoredLine is a config line for Redis 8 or Valkey that has no effect.
type ignoredLine struct{ name, display string }

// loadNewer handles a directive that Redis 7.4 lacks. known is false if it is not a Redis 8 or Valkey
// directive either.
func (c *Config) loadNewer(d conf.Directive) (known bool, err error) {
	if m, ok := fixedDirectives()[d.Name]; ok {
		if len(d.Args) != 1 || !strings.EqualFold(d.Args[0], m.only) {
			return true, d.Errorf("Vedette supports only '%s %s': %s", d.Name, m.only, m.reason)
		}
		return true, nil
	}
	reason := newerNoopReason(d.Name)
	if reason == "" {
		return false, nil
	}
	c.recordIgnored(d.Name, d.Name+" ("+string(reason)+")")
	return true, nil
}

func (c *Config) recordIgnored(name, shown string) {
	if l := (ignoredLine{name, shown}); !slices.Contains(c.ignored, l) {
		c.ignored = append(c.ignored, l)
	}
}

// Module is a loadmodule line that names a WebAssembly module.
type Module struct {
	Path string
	Args []string
}

func (c *Config) loadModule(d conf.Directive) error {
	if len(d.Args) > 0 && strings.HasSuffix(d.Args[0], ".wasm") {
		c.LoadModules = append(c.LoadModules, Module{Path: d.Args[0], Args: d.Args[1:]})
		return nil
	}
	if len(d.Args) == 0 || bundledModuleReason(d.Args[0]) == "" {
		return d.Errorf("%s", noModules)
	}
	c.recordIgnored(d.Name, d.Name+" "+filepath.Base(d.Args[0])+" ("+string(bundledModuleReason(d.Args[0]))+")")
	return nil
}

// replyVersion returns the value of reply-version.
func replyVersion(p *replyversion.Version) value {
	var names []enumName[replyversion.Version]
	for _, v := range replyversion.All() {
		names = append(names, enumName[replyversion.Version]{v.String(), v})
	}
	return enum(p, replyversion.Latest, names...)
}
