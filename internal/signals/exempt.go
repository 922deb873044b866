package signals

import (
	"slices"
	"strings"
)

// This file lists everything that does not affect the health status. TestEveryLogMessageCounts checks it
// against the source code.

// exemption keeps the log messages with a prefix from becoming findings. They are still counted.
type exemption struct {
	prefix string
	reason string
	// evidence keeps the example, which the findings about the process then cite.
	evidence bool
}

func exemptions() (list []exemption) {
	add := func(reason string, evidence bool, prefixes ...string) {
		for _, prefix := range prefixes {
			list = append(list, exemption{prefix, reason, evidence})
		}
	}
	add("a step of a shutdown", false,
		"Received ", "User requested shutdown", "Redis is now ready to exit", "Sentinel is now ready to exit", "There is a child ")
	add("an action that an operator or application requested", false,
		"FLUSH", "More FLUSHALL or FLUSHDB", "CONFIG SET: accepted", "Failover request received", "Failure simulation", "Background saving aborted",
		"Background AOF rewrite aborted", "DB reloaded by DEBUG", "Append Only File loaded by DEBUG", "Restore: writes are paused",
		"Restore: the dataset is replaced; saving", "Restore finished")
	add("the output of DEBUG, which may be user data", false, "DEBUG LOG", "Quicklist", "Plain node", "Listpack")
	add("the end of a fault", false, "AOF write error looks solved")
	add("a remark about the configuration at startup, which vedette check also makes", false,
		"These directives have no effect", "sentinel.conf directives have no effect", "Warning: no config file specified")
	add("recorded as a refusal, without the log's rate limit", false,
		"Error accepting a client connection: TLS handshake", "Client scheduled to be closed ASAP", "Closing client that reached max query buffer",
		"Possible SECURITY ATTACK detected")
	add("a sentinel event: the diagnosis reads the state that it announces", false, "+", "-", "no majority of the sentinels")
	add("part of every failover; the findings about replication links and no-loss mode cover a lasting one", true,
		"Error condition on socket for SYNC", "Error reply to PING from master", "Master did not re", "Unable to AUTH to MASTER",
		"No-loss mode: rejecting reads and writes", "Disconnecting clients without a reply: this server is no longer", "Cluster state changed")
	return list
}

func exemptionOf(message string) *exemption {
	if strings.HasPrefix(message, "-script-") { // no state records a failed notification
		return nil
	}
	list := exemptions()
	if i := slices.IndexFunc(list, func(x exemption) bool { return strings.HasPrefix(message, x.prefix) }); i >= 0 {
		return &list[i]
	}
	return nil
}

// isClientBug reports whether a command was rejected for a reason that only the application's code can cause,
// or was redirected, which is part of the protocol.
func isClientBug(prefix, text string) bool {
	switch prefix {
	case "MOVED", "ASK", "TRYAGAIN", "REDIRECT", "CROSSSLOT":
		return true
	}
	return hasAnyPrefix(text, "ERR wrong number of arguments", "ERR Can't execute", "ERR Command not allowed inside a transaction")
}

// isServerFault reports whether an error from a running command is about the server. All others, such as
// WRONGTYPE, are about the command's arguments or data.
func isServerFault(prefix, text string) bool {
	switch prefix {
	case "OOM", "MISCONF", "NOPERM", "NOAUTH", "READONLY", "NOREPLICAS", "MASTERDOWN", "CLUSTERDOWN", "LOADING", "IOERR":
		return true
	}
	return strings.HasPrefix(text, scriptDenial)
}

// isExpected reports whether applications provoke an error as part of their normal work.
func isExpected(prefix, text string) bool {
	switch prefix {
	case "BUSYGROUP", "BUSYKEY", "UNBLOCKED", "NOTBUSY":
		return true
	}
	return isClientBug(prefix, "") || strings.HasSuffix(text, "exists")
}

const scriptDenial = "ERR The user executing the script can't"

// isOptional reports whether libraries, monitoring agents and Vedette's own processes try a command, and continue
// without it.
func isOptional(command string) bool {
	switch command {
	case "sentinel|get-master-addr-by-name", "sentinel|master", "sentinel|masters":
		return false
	}
	return hasAnyPrefix(command, "client", "config", "command", "acl", "cluster", "hello", "info", "role", "readonly", "slowlog", "latency", "memory",
		"module", "debug", "sentinel", "proxy.")
}

// isHealthCheck reports whether health checks and libraries send a command before they have logged in.
func isHealthCheck(command string) bool {
	return command == "" || hasAnyPrefix(command, "ping", "hello", "client", "command", "proxy.")
}

func hasAnyPrefix(text string, prefixes ...string) bool {
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(text, prefix) })
}
