package config

import (
	"strings"
)

// isPublic reports whether config-get-without-permission shows a directive. These describe how the server
// treats an application's keys and requests. A new directive is private until it is listed here, and no
// secret, path, address or setting of access control ever is.
func (d *directive) isPublic() bool {
	switch d.name {
	case "notify-keyspace-events", "databases", "cluster-enabled", "replica-read-only",
		"maxmemory", "maxmemory-policy", "appendonly", "appendfsync", "save",
		"maxclients", "timeout", "tcp-keepalive", "proto-max-bulk-len", "busy-reply-threshold",
		"hash-max-listpack-entries", "hash-max-listpack-value", "list-max-listpack-size",
		"set-max-intset-entries", "set-max-listpack-entries", "set-max-listpack-value",
		"zset-max-listpack-entries", "zset-max-listpack-value", "stream-node-max-bytes", "stream-node-max-entries":
		return true
	}
	return false
}

// Private reports whether name is a directive or an alias that only users with the permission for CONFIG GET
// may read. It is false for a pattern.
func (c *Config) Private(name string) bool {
	name = strings.ToLower(name)
	if original, ok := newerAliases()[name]; ok {
		name = original
	}
	d := c.byName[name]
	return d != nil && !d.isPublic()
}

// GetPublic is like [Config.Get], but omits the private directives.
func (c *Config) GetPublic(patterns ...string) []Pair { return c.get(patterns, (*directive).isPublic) }
