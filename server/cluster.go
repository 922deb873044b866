package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/node"
	"github.com/vedette-ha/vedette/server/pace"
	"github.com/vedette-ha/vedette/server/script"
)

// This file connects sessions and command dispatch to package node, which implements Redis Cluster.

// startCluster starts the cluster node once the dataset is loaded.
func (s *Server) startCluster() error {
	if s.cluster == nil {
		return nil
	}
	if err := s.cluster.Start(); err != nil {
		return err
	}
	s.loop.Every(func() time.Duration { return time.Second }, s.redirectWaiting)
	return nil
}

// stepCluster does the cluster node's work for one event-loop iteration.
func (s *Server) stepCluster() {
	if s.cluster != nil {
		s.cluster.EndTurn()
	}
}

// handleSlotMessage passes the cluster node a slot message, which is carried by a PING in the
// replication stream or in a data file.
func (s *Server) handleSlotMessage(message string) {
	if s.cluster != nil {
		s.cluster.Hear(message)
	}
}

// masterNode returns the node ID of this node's master, or "". It must not be called on the event loop.
func (s *Server) masterNode() string {
	id := ""
	if err := s.loop.Do(func() error {
		if m := s.cluster.Myself().Master; m != nil {
			id = m.ID
		}
		return nil
	}); err != nil {
		return ""
	}
	return id
}

// notInCluster returns run or, in cluster mode, a handler that fails with text.
func (s *Server) notInCluster(text string, run func(*command.Ctx) error) func(*command.Ctx) error {
	if !s.cfg.ClusterEnabled {
		return run
	}
	return func(*command.Ctx) error { return resp.NewError(text) }
}

// checkClusterDB rejects any database other than 0 in cluster mode.
func (s *Server) checkClusterDB(index []byte) error {
	if n, ok := resp.ParseInt(index); s.cluster != nil && ok && n == int64(int32(n)) && n != 0 {
		return resp.Errorf("ERR SELECT is not allowed in cluster mode")
	}
	return nil
}

// routingRequest collects the keys and flags needed to route a command or, for EXEC, the whole
// transaction.
func (c *session) routingRequest(cmd *command.Command, args [][]byte) *node.Request {
	q := &node.Request{
		Writes:   c.effectiveFlags(cmd)&command.Write != 0,
		Asks:     c.cluster.Asking || cmd.Has(command.Asking),
		Migrates: cmd.Name == "MIGRATE",
		Channels: cmd.Has(command.PubSub),
	}
	if cmd.Name != "EXEC" {
		q.Words = cmd.InSlots(nil, args)
	} else if c.multi != nil {
		for _, t := range c.multi.cmds {
			q.Words = t.cmd.InSlots(q.Words, t.args)
		}
	}
	return q
}

// redirect is the slow path of cluster routing, used when Node.Serves returns false. It returns a
// redirection or other error, or nil if the command may run here.
func (s *Server) redirect(c *session, cmd *command.Command, args [][]byte) error {
	if c.class == classMaster || c.retrying != nil {
		return nil
	}
	return s.cluster.Refusal(c, c.routingRequest(cmd, args))
}

// checkScriptSlots applies cluster routing to a command called by a script. A script with a shebang
// must stay in one slot unless it declares allow-cross-slot-keys.
func (s *Server) checkScriptSlots(cmd *command.Command, args [][]byte) error {
	run := &s.scripts.run
	if !s.cluster.Serves(cmd, args) {
		if err := node.InScript(s.redirect(run.client, cmd, args)); err != nil {
			return err
		}
	}
	if run.client.class == classMaster || run.flags&(script.Undeclared|script.AllowCrossSlotKeys) != 0 {
		return nil
	}
	keys := cmd.InSlots(nil, args)
	if len(keys) == 0 {
		return nil
	}
	number := slot.Of(keys[0])
	if run.slot >= 0 && run.slot != number {
		return resp.Errorf("ERR Script attempted to access keys that do not hash to the same slot")
	}
	run.slot = number
	return nil
}

// redirectWaiting redirects clients that are blocked on keys in slots this node no longer serves. It
// runs when slots are lost, and once a second.
func (s *Server) redirectWaiting() {
	if s.blockedCount == 0 {
		return
	}
	s.sessions.Each(func(c *session) {
		b := c.blocked
		if b == nil || b.wait == nil || s.cluster.Serves(b.cmd, b.args) {
			return
		}
		if err := s.cluster.RefusalOfWait(c, c.routingRequest(b.cmd, b.args)); err != nil {
			c.failWait(err)
		}
	})
}

// isMigrationSource reports whether the session carries an incoming slot migration.
func (c *session) isMigrationSource() bool { return c.cluster.Receives != nil }

// importsCustomValue reports whether cmd is a MODULE APPLY sent by a slot migration. Such commands are
// exempt from enable-module-command.
func (c *session) importsCustomValue(cmd *command.Command) bool {
	return c.isMigrationSource() && cmd == c.srv.scripts.apply
}

// migrationChunkSize is the number of migration bytes executed at a time, unless a single command is
// larger. Adding that much to a large collection takes about 0.5 ms.
const migrationChunkSize = 16 << 10

// readMigration reads and executes one chunk of a slot migration, or several if event-loop iterations
// are already slow.
func (s *Server) readMigration(c *session) {
	more := s.loop.Within(pace.Slice(s.lastIteration))
	for s.readFrom(c) && !c.closed && !c.isBlocked() && more() {
	}
}

// endMigrationImport notifies the cluster node if the closed session was a migration source.
func (c *session) endMigrationImport() {
	if r := c.cluster.Receives; r != nil {
		c.cluster.Receives = nil
		c.srv.cluster.SourceLeft(r)
	}
}
