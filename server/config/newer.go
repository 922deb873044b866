package config

import (
	"path/filepath"
	"slices"
	"strings"
	"unicode"

	"github.com/vedette-ha/vedette/internal/text/conf"
)

// Files for Redis 8 and Valkey hold directives that Redis 7.4 does not know. Those that change
// nothing here may stay in a file, with any arguments, and are named at the start like other
// idle ones. CONFIG does not know them.

const (
	noModules  reason = "only WebAssembly modules can be loaded"
	ownSearch  reason = "indexes and queries have a way of their own"
	builtIn    reason = "the commands are built in, with their usual defaults"
	oneChannel reason = "a snapshot and the writes since come over one connection"
	ownLog     reason = "the log has a form of its own"
	noRDMA     reason = "clients connect by TCP and Unix sockets only"
)

// laterNames are names that Valkey or Redis gave to older directives. They are understood like these,
// and CONFIG GET shows them if they are asked for.
func laterNames() map[string]string {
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

// newer is why a later directive changes nothing here; "" if it is not known.
func newer(name string) reason {
	for prefix, why := range map[string]reason{"cluster-": likeSeven, "rdma-": noRDMA, "search-": ownSearch,
		"json-": builtIn, "array-": "arrays have one memory layout", "vset-": "long searches run beside the loop"} {
		if strings.HasPrefix(name, prefix) {
			return why
		}
	}
	return map[string]reason{
		"active-defrag-cycle-us":                    noDefrag,
		"events-per-io-thread":                      ownThreads,
		"io-threads-always-active":                  ownThreads,
		"min-io-threads-avoid-copy-reply":           ownThreads,
		"min-io-threads-value-prefetch-off":         ownThreads,
		"min-string-size-avoid-copy-reply":          ownThreads,
		"min-string-size-avoid-copy-reply-threaded": ownThreads,
		"prefetch-batch-max-size":                   ownThreads,
		"lookahead":                                 "commands are not parsed in advance",
		"dual-channel-replication-enabled":          oneChannel,
		"repl-rdb-channel":                          oneChannel,
		"replica-full-sync-buffer-limit":            oneChannel,
		"slot-migration-max-failover-repl-bytes":    likeSeven,
		"slowlog-entry-max-argc":                    "SLOWLOG keeps 32 arguments of a command",
		"slowlog-entry-max-string-len":              "SLOWLOG keeps 128 bytes of an argument",
		"hash-seed":                                 "each process hashes in its own way",
		"log-format":                                ownLog,
		"log-timestamp-format":                      ownLog,
		"mptcp":                                     noRDMA,
		"repl-mptcp":                                noRDMA,
		"unixsocketgroup":                           "the socket has the group of the process",
		"tls-auto-reload-interval":                  "certificates are read again when they change",
		"aof-load-corrupt-tail-max-size":            "a damaged end of the append-only file always stops the start",
		"rdb-version-check":                         "a file of any version is read if its types are known",
		"extended-redis-compatibility":              "the server always answers as Redis",
		"lua-enable-deprecated-api":                 "scripts have what Redis 7.4 gives them",
		"lua-enable-insecure-api":                   "scripts have what Redis 7.4 gives them",
		"key-memory-histograms":                     "INFO has no section keysizes",
		"enable-debug-assert":                       forTests,
		"debug-client-enforce-reply-list":           forTests,
	}[name]
}

// laterValue reports whether Redis 8 or Valkey added a value of an older directive. Error texts
// remain those of Redis 7, and do not list them.
func laterValue(name string) bool {
	return slices.Contains([]string{"volatile-lrm", "allkeys-lrm", "flushdb", "flush-before-load", "safe", "failover"}, name)
}

// zoneName is the value of availability-zone, which becomes a line of INFO.
func zoneName(p *string) value {
	return textValue{p: p, opt: true, valid: func(s string) error {
		if strings.ContainsFunc(s, unicode.IsControl) {
			return valueError("The zone must not contain control characters")
		}
		return nil
	}}
}

// mustStay are later directives that would change how the server treats data or clients:
// only this value can be honoured.
func mustStay() map[string]struct{ only, why string } {
	return map[string]struct{ only, why string }{
		"import-mode":           {"no", "expiry and eviction cannot be suspended"},
		"tls-auth-clients-user": {"off", "certificates do not authenticate users, so clients would have the permissions of the default user"},
	}
}

// bundled is why a module that comes with Redis 8, or in Valkey's bundle, need not be loaded;
// "" for others: they may guard something.
func bundled(path string) reason {
	switch filepath.Base(path) {
	case "redisbloom.so", "redistimeseries.so", "rejson.so", "libjson.so", "libvalkey_bloom.so", "redisearch.so", "libsearch.so":
		return builtIn
	}
	return ""
}

// laterLine is a line of a file that changes nothing here.
type laterLine struct{ name, shown string }

// loadLater takes a line that Redis 7.4 does not know; known is false if nobody does.
func (c *Config) loadLater(d conf.Directive) (known bool, err error) {
	if m, there := mustStay()[d.Name]; there {
		if len(d.Args) != 1 || !strings.EqualFold(d.Args[0], m.only) {
			return true, d.Errorf("Vedette can only do what '%s %s' asks for: %s", d.Name, m.only, m.why)
		}
		return true, nil
	}
	why := newer(d.Name)
	if why == "" {
		return false, nil
	}
	c.noteLater(d.Name, d.Name+" ("+string(why)+")")
	return true, nil
}

func (c *Config) noteLater(name, shown string) {
	if l := (laterLine{name, shown}); !slices.Contains(c.later, l) {
		c.later = append(c.later, l)
	}
}

// Module is a loadmodule line for a module that can be loaded.
type Module struct {
	Path string
	Args []string
}

func (c *Config) loadModule(d conf.Directive) error {
	if len(d.Args) > 0 && strings.HasSuffix(d.Args[0], ".wasm") {
		c.LoadModules = append(c.LoadModules, Module{Path: d.Args[0], Args: d.Args[1:]})
		return nil
	}
	if len(d.Args) == 0 || bundled(d.Args[0]) == "" {
		return d.Errorf("%s", noModules)
	}
	c.noteLater(d.Name, d.Name+" "+filepath.Base(d.Args[0])+" ("+string(bundled(d.Args[0]))+")")
	return nil
}
