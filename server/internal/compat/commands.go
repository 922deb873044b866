package compat

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// A Redis or Valkey replica acknowledges unknown commands as if it had executed them. So once a module
// command has been replicated, its acknowledgements count only after a probe has proved that it knows
// that command. A replica that lacks the command has diverged until its next full sync.

// Replica is the probe state of one replica since its last full sync.
type Replica struct {
	addr     string
	proven   map[string]bool // by command name; false until a probe succeeds
	unproven int
	diverged bool
	// checked is Checker.writes when the replica's full sync began, or when it was last checked.
	checked uint64
}

// Trusted reports whether the replica's ACKs count. f is nil for a Vedette replica.
func (f *Replica) Trusted() bool { return f == nil || f.unproven == 0 && !f.diverged }

const (
	maxForeignReplicas = 1024
	// probeRetryDelay is the interval at which an inconclusive probe is repeated.
	probeRetryDelay = 2 * time.Second
	// unknownCommand is a name that no server has.
	unknownCommand = "VEDETTE.PROBE"
)

// needsModule reports whether Redis 7 lacks the commands of a group.
func needsModule(group string) bool {
	switch group {
	case "json", "bf", "cf", "cms", "topk", "tdigest", "timeseries", "search", "vector_set", "module":
		return true
	}
	return false
}

// moduleCommandFor returns a command of the module that implements a data type, or "" for a core type.
func moduleCommandFor(kind keyspace.Kind) string {
	return map[keyspace.Kind]string{
		keyspace.JSON: "JSON.SET", keyspace.Bloom: "BF.ADD", keyspace.Cuckoo: "CF.ADD", keyspace.Counts: "CMS.INCRBY",
		keyspace.Top: "TOPK.ADD", keyspace.Digest: "TDIGEST.ADD", keyspace.Series: "TS.ADD", keyspace.Vectors: "VADD",
		keyspace.Suggestions: "FT.SUGADD", keyspace.Own: "MODULE APPLY",
	}[kind]
}

// Register returns the probe state of a Redis or Valkey replica that has just connected, and listens at
// addr. full is set if it gets a full sync.
func (k *Checker) Register(addr string, full bool) *Replica {
	if k.byAddr == nil || len(k.byAddr) >= maxForeignReplicas {
		k.byAddr = map[string]*Replica{}
	}
	if k.byAddr[addr] == nil || full {
		k.byAddr[addr] = &Replica{addr: addr, proven: map[string]bool{}}
	}
	f := k.byAddr[addr]
	if full {
		f.checked = k.writes
	}
	k.probeNewCommands(f)
	return f
}

// Wrote runs after every write, and probes the non-Vedette replicas if it needs a module.
func (k *Checker) Wrote(ctx *command.Ctx, cmd *command.Command, args [][]byte) {
	name := ""
	if k.byAddr != nil {
		k.newer.inIteration = max(k.newer.inIteration, k.space.RDBVersion())
	}
	if needsModule(cmd.Group()) {
		name = cmd.Name
	} else if cmd.Name == "RESTORE" || cmd.Name == "RESTORE-ASKING" {
		if e, ok := k.space.DB(ctx.DBIndex).Peek(args[1]); ok {
			name = moduleCommandFor(e.Kind())
		}
	}
	if name == "" {
		return
	}
	if k.lastWrite == nil {
		k.lastWrite = map[string]uint64{}
	}
	k.writes++
	k.lastWrite[name] = k.writes
	for _, r := range k.repl.Replicas() {
		if f := k.host.StateOf(r); f != nil {
			k.probeNewCommands(f)
		}
	}
}

// probeNewCommands probes f for the module commands that it has not been probed for, but has been sent.
func (k *Checker) probeNewCommands(f *Replica) {
	for name, last := range k.lastWrite {
		if _, probed := f.proven[name]; !probed && last > f.checked {
			f.proven[name] = false
			f.unproven++
			k.probeForeign(f, name, true)
		}
	}
	f.checked = k.writes
}

// probeForeign probes f for a command until the result is conclusive, or f is replaced.
func (k *Checker) probeForeign(f *Replica, name string, first bool) {
	k.loop.Go(func() {
		result, reply := probeSupport(name, func(name string) (string, error) { return k.sendProbe(f.addr, name) })
		k.loop.Post(func() {
			switch result {
			case supported:
				f.proven[name] = true
				f.unproven--
				k.host.Proven()
			case unsupported:
				f.diverged = true
				k.log.Warn().Str("replica", f.addr).Str("command", name).Msg("A replica does not support a replicated command: " +
					"it has diverged, and does not count for WAIT until its next full synchronization")
			default:
				if first {
					k.log.Warn().Str("replica", f.addr).Str("command", name).Str("reply", reply).
						Msg("Cannot verify that a replica supports a replicated command: it does not count for WAIT or FAILOVER meanwhile")
				}
				k.loop.After(probeRetryDelay, func() { k.retryProbe(f, name) })
			}
		})
	})
}

// retryProbe repeats a probe, but only while the replica is connected: its address may be reused.
func (k *Checker) retryProbe(f *Replica, name string) {
	for _, r := range k.repl.Replicas() {
		if k.host.StateOf(r) == f {
			k.probeForeign(f, name, false)
			return
		}
	}
	if k.byAddr[f.addr] == f {
		k.loop.After(probeRetryDelay, func() { k.retryProbe(f, name) })
	}
}

// support is the result of a probe.
type support int

const (
	inconclusive support = iota
	supported
	unsupported
)

// probeSupport finds out whether a server knows a command. send sends one without arguments, and returns
// the error reply. The second result is that reply, or why there was none.
func probeSupport(name string, send func(name string) (string, error)) (support, string) {
	reply, err := send(name)
	switch {
	case err != nil:
		return inconclusive, err.Error()
	case strings.Contains(reply, "unknown command"):
		return unsupported, reply
	case strings.Contains(reply, "wrong number of arguments"):
		return supported, reply
	case strings.HasPrefix(reply, "NOAUTH"):
		// Redis looks a command up before it checks authentication, and Valkey 9 afterward. NOAUTH proves
		// nothing unless an unknown command gets another reply.
		if control, _ := send(unknownCommand); strings.Contains(control, "unknown command") {
			return supported, reply
		}
	}
	return inconclusive, reply
}
