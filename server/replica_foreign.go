package server

import (
	"strings"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
)

// A Redis or Valkey replica acknowledges unknown commands as if it had executed them. The first time a
// module command is replicated, the master therefore probes whether the replica supports it. The
// replica does not count for WAIT while the probe is pending or, if it lacks the command, until its
// next full sync.

// foreignReplica is the probe state of a Redis or Valkey replica. It survives a partial resync.
type foreignReplica struct {
	addr     string
	probed   map[string]bool // by command group
	pending  int             // probes in flight
	diverged bool
}

// maxForeignReplicas bounds Server.foreign, which also retains disconnected replicas.
const maxForeignReplicas = 1024

// needsModule reports whether Redis 7 lacks the commands of a group.
func needsModule(group string) bool {
	switch group {
	case "json", "bf", "cf", "cms", "topk", "tdigest", "timeseries", "search", "vector_set", "module":
		return true
	}
	return false
}

// registerForeign attaches probe state to a newly connected non-Vedette replica.
func (s *Server) registerForeign(c *session) {
	if s.foreign == nil || len(s.foreign) >= maxForeignReplicas {
		s.foreign = map[string]*foreignReplica{}
	}
	addr := c.listeningAddr()
	if s.foreign[addr] == nil || c.replica.State() != replication.Online {
		s.foreign[addr] = &foreignReplica{addr: addr, probed: map[string]bool{}}
	}
	c.foreign = s.foreign[addr]
}

// checkForeign probes non-Vedette replicas for support of cmd, if needed. It runs after every write
// once such a replica has connected.
func (s *Server) checkForeign(cmd *command.Command) {
	s.newer.inIteration = max(s.newer.inIteration, s.space.RDBVersion())
	group := cmd.Group()
	if !needsModule(group) {
		return
	}
	for _, r := range s.repl.Replicas() {
		f := r.Owner.(*session).foreign
		if f == nil || f.probed[group] {
			continue
		}
		f.probed[group] = true
		f.pending++
		name := cmd.Name
		s.loop.Go(func() {
			// An unreachable replica is assumed to support the command.
			reply, _ := s.sendProbe(f.addr, name)
			s.loop.Post(func() { s.foreignReplied(f, name, reply) })
		})
	}
}

func (s *Server) foreignReplied(f *foreignReplica, name, reply string) {
	f.pending--
	if strings.Contains(reply, "unknown command") {
		f.diverged = true
		s.log.Warn().Str("replica", f.addr).Str("command", name).Msg("A replica does not support a replicated command: " +
			"it has diverged, and does not count for WAIT until its next full synchronization")
	}
	s.checkWaiters()
}

// countsForWait reports whether a replica's ACKs can be trusted.
func countsForWait(r *replication.Replica) bool {
	f := r.Owner.(*session).foreign
	return f == nil || f.pending == 0 && !f.diverged
}
