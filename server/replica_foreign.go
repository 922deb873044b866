package server

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// A Redis or Valkey replica acknowledges unknown commands as if it had executed them. So once a module
// command has been replicated, its acknowledgements count only after a probe has proved that it knows
// that command. A replica that lacks the command has diverged until its next full sync.

// foreignReplicas tracks which Redis and Valkey replicas can be trusted.
type foreignReplicas struct {
	byAddr map[string]*foreignReplica // includes disconnected replicas, which may resync partially
	// writes counts the writes by module commands, and lastWrite has the count at each command's latest
	// write. A replica keeps them too, because it may be promoted.
	writes    uint64
	lastWrite map[string]uint64
}

// foreignReplica is the probe state of one replica since its last full sync.
type foreignReplica struct {
	addr     string
	proven   map[string]bool // by command name; false until a probe succeeds
	unproven int
	diverged bool
	// checked is foreignReplicas.writes when the replica's full sync began, or when it was last checked.
	checked uint64
}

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

// registerForeign attaches probe state to a newly connected non-Vedette replica.
func (s *Server) registerForeign(c *session) {
	all := &s.foreign
	if all.byAddr == nil || len(all.byAddr) >= maxForeignReplicas {
		all.byAddr = map[string]*foreignReplica{}
	}
	addr, full := c.listeningAddr(), c.replica.State() != replication.Online
	if all.byAddr[addr] == nil || full {
		all.byAddr[addr] = &foreignReplica{addr: addr, proven: map[string]bool{}}
	}
	if c.foreign = all.byAddr[addr]; full {
		c.foreign.checked = all.writes
	}
	s.probeNewCommands(c.foreign)
}

// checkForeign runs after every write, and probes the non-Vedette replicas if it needs a module.
func (s *Server) checkForeign(ctx *command.Ctx, cmd *command.Command, args [][]byte) {
	all, name := &s.foreign, ""
	if all.byAddr != nil {
		s.newer.inIteration = max(s.newer.inIteration, s.space.RDBVersion())
	}
	if needsModule(cmd.Group()) {
		name = cmd.Name
	} else if cmd.Name == "RESTORE" || cmd.Name == "RESTORE-ASKING" {
		if e, ok := s.space.DB(ctx.DBIndex).Peek(args[1]); ok {
			name = moduleCommandFor(e.Kind())
		}
	}
	if name == "" {
		return
	}
	if all.lastWrite == nil {
		all.lastWrite = map[string]uint64{}
	}
	all.writes++
	all.lastWrite[name] = all.writes
	for _, r := range s.repl.Replicas() {
		if f := r.Owner.(*session).foreign; f != nil {
			s.probeNewCommands(f)
		}
	}
}

// probeNewCommands probes f for the module commands that it has not been probed for, but has been sent.
func (s *Server) probeNewCommands(f *foreignReplica) {
	for name, last := range s.foreign.lastWrite {
		if _, probed := f.proven[name]; !probed && last > f.checked {
			f.proven[name] = false
			f.unproven++
			s.probeForeign(f, name, true)
		}
	}
	f.checked = s.foreign.writes
}

// probeForeign probes f for a command until the result is conclusive, or f is replaced.
func (s *Server) probeForeign(f *foreignReplica, name string, first bool) {
	s.loop.Go(func() {
		result, reply := probeSupport(name, func(name string) (string, error) { return s.sendProbe(f.addr, name) })
		s.loop.Post(func() {
			switch result {
			case supported:
				f.proven[name] = true
				f.unproven--
				s.acks.Serve()
			case unsupported:
				f.diverged = true
				s.log.Warn().Str("replica", f.addr).Str("command", name).Msg("A replica does not support a replicated command: " +
					"it has diverged, and does not count for WAIT until its next full synchronization")
			default:
				if first {
					s.log.Warn().Str("replica", f.addr).Str("command", name).Str("reply", reply).
						Msg("Cannot verify that a replica supports a replicated command: it does not count for WAIT or FAILOVER meanwhile")
				}
				s.loop.After(probeRetryDelay, func() { s.retryProbe(f, name) })
			}
		})
	})
}

// retryProbe repeats a probe, but only while the replica is connected: its address may be reused.
func (s *Server) retryProbe(f *foreignReplica, name string) {
	for _, r := range s.repl.Replicas() {
		if r.Owner.(*session).foreign == f {
			s.probeForeign(f, name, false)
			return
		}
	}
	if s.foreign.byAddr[f.addr] == f {
		s.loop.After(probeRetryDelay, func() { s.retryProbe(f, name) })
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

// countsForWait reports whether a replica's ACKs can be trusted.
func countsForWait(r *replication.Replica) bool {
	f := r.Owner.(*session).foreign
	return f == nil || f.unproven == 0 && !f.diverged
}
