package server

import (
	"strings"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
)

// A Redis or Valkey replica acknowledges a command that it does not know as if it had executed it. So when we
// first replicate a command that needs a module there, we ask the replica whether it knows it. Until it
// has replied, and until its next full synchronization if it does not, it does not count for WAIT.

// foreignReplica is what we know of such a replica. It outlives a partial resynchronization.
type foreignReplica struct {
	addr     string
	asked    map[string]bool // by command group
	pending  int             // questions without a reply
	diverged bool
}

// maxForeignReplicas bounds how many replicas that have left are remembered.
const maxForeignReplicas = 1024

// needsModule reports whether Redis 7 lacks the commands of a group.
func needsModule(group string) bool {
	switch group {
	case "json", "bf", "cf", "cms", "topk", "tdigest", "timeseries", "search", "vector_set", "module":
		return true
	}
	return false
}

// meetForeign is called when the session of another server than Vedette has become a replica.
func (s *Server) meetForeign(c *session) {
	if s.foreign == nil || len(s.foreign) >= maxForeignReplicas {
		s.foreign = map[string]*foreignReplica{}
	}
	addr := c.listeningAddr()
	if s.foreign[addr] == nil || c.replica.State() != replication.Online {
		s.foreign[addr] = &foreignReplica{addr: addr, asked: map[string]bool{}}
	}
	c.foreign = s.foreign[addr]
}

// checkForeign is called for each command that has changed data, once there has been a foreign replica.
func (s *Server) checkForeign(cmd *command.Command) {
	s.newer.inTurn = max(s.newer.inTurn, s.space.RDBVersion())
	group := cmd.Group()
	if !needsModule(group) {
		return
	}
	for _, r := range s.repl.Replicas() {
		f := r.Owner.(*session).foreign
		if f == nil || f.asked[group] {
			continue
		}
		f.asked[group] = true
		f.pending++
		name := cmd.Name
		s.loop.Go(func() {
			reply, _ := s.askCommand(f.addr, name) // if it cannot be reached, nothing speaks against it
			s.loop.Post(func() { s.foreignReplied(f, name, reply) })
		})
	}
}

func (s *Server) foreignReplied(f *foreignReplica, name, reply string) {
	f.pending--
	if strings.Contains(reply, "unknown command") {
		f.diverged = true
		s.log.Warn().Str("replica", f.addr).Str("command", name).Msg("A replica does not know a replicated command: " +
			"it has diverged, and does not count for WAIT until its next full synchronization")
	}
	s.checkWaiters()
}

// countsForWait reports whether the acknowledgements of a replica can be believed.
func countsForWait(r *replication.Replica) bool {
	f := r.Owner.(*session).foreign
	return f == nil || f.pending == 0 && !f.diverged
}
