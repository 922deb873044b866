package server

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/node"
	"github.com/vedette-ha/vedette/server/pace"
	"github.com/vedette-ha/vedette/server/script"
)

// The server's part in a cluster: what is asked of package node for each command, and what sessions notice.

// openCluster makes this server a node of a cluster, if cluster-enabled says so.
func (s *Server) openCluster() error {
	if !s.cfg.ClusterEnabled {
		return nil
	}
	s.cluster = s.node
	return s.cluster.Open()
}

// startCluster begins what only makes sense with the data set there.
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

// clusterTurn is the cluster's part of a turn.
func (s *Server) clusterTurn() {
	if s.cluster != nil {
		s.cluster.EndTurn()
	}
}

// hearSlots handles the message of a PING of our master, or of a file.
func (s *Server) hearSlots(message string) {
	if s.cluster != nil {
		s.cluster.Hear(message)
	}
}

// masterNode returns the node ID of our master, empty if there is none. It must not be called on the loop.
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

// infoCluster is the section of INFO.
func (s *Server) infoCluster(b []byte) []byte {
	b = info.Append(b, "cluster_enabled", bit.Of(s.cluster != nil))
	if s.cluster != nil {
		b = s.cluster.AppendSupervision(s.cluster.AppendHeldSlots(b))
	}
	return b
}

// mode is what INFO and HELLO call this server.
func (s *Server) mode() string {
	if s.cluster != nil {
		return "cluster"
	}
	return "standalone"
}

// notInCluster refuses a command that cluster mode does not have.
func (s *Server) notInCluster(text string, run func(*command.Ctx) error) func(*command.Ctx) error {
	if !s.cfg.ClusterEnabled {
		return run
	}
	return func(*command.Ctx) error { return resp.NewError(text) }
}

// oneDatabase refuses a database that is not the only one.
func (s *Server) oneDatabase(index []byte) error {
	if n, ok := resp.ParseInt(index); s.cluster != nil && ok && n == int64(int32(n)) && n != 0 {
		return resp.Errorf("ERR SELECT is not allowed in cluster mode")
	}
	return nil
}

// slotsOf looks at what is about to run.
func (c *session) slotsOf(cmd *command.Command, args [][]byte) *node.Request {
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

// redirect is why a command may not run that Node.Serves is not sure of; nil if it may.
func (s *Server) redirect(c *session, cmd *command.Command, args [][]byte) error {
	if c.class == classMaster || c.again != nil {
		return nil
	}
	return s.cluster.Refusal(c, c.slotsOf(cmd, args))
}

// refusalOfSlotInScript is why a script may not call a command, as far as slots go. One that
// begins with #! must stay in one slot, unless it says otherwise.
func (s *Server) refusalOfSlotInScript(cmd *command.Command, args [][]byte) error {
	run := &s.scripts.run
	if !s.cluster.Serves(cmd, args) {
		if err := node.InScript(s.redirect(run.by, cmd, args)); err != nil {
			return err
		}
	}
	if run.by.class == classMaster || run.flags&(script.Undeclared|script.AllowCrossSlotKeys) != 0 {
		return nil
	}
	words := cmd.InSlots(nil, args)
	if len(words) == 0 {
		return nil
	}
	number := slot.Of(words[0])
	if run.slot >= 0 && run.slot != number {
		return resp.Errorf("ERR Script attempted to access keys that do not hash to the same slot")
	}
	run.slot = number
	return nil
}

// redirectWaiting ends the waits of clients for keys whose slots have left. It is called when
// slots leave, and once a second.
func (s *Server) redirectWaiting() {
	if s.blockedCount == 0 {
		return
	}
	s.eachSession(func(c *session) {
		b := c.blocked
		if b == nil || b.wait == nil || s.cluster.Serves(b.cmd, b.args) {
			return
		}
		if err := s.cluster.RefusalOfWait(c, c.slotsOf(b.cmd, b.args)); err != nil {
			c.failWait(err)
		}
	})
}

// waitForSlot leaves a command for when the slot that it needs has changed hands.
func (c *session) waitForSlot() {
	waiting := &c.srv.paused.forSlots
	c.block(&blocked{kind: blockedPaused, onCancel: func() { waiting.Delete(c) }})
	waiting.Set(c, struct{}{})
}

// receives reports whether the session is the source of a move of slots to here.
func (c *session) receives() bool { return c.cluster.Receives != nil }

// receivesOwn reports whether a command changes a value of an own type that comes with a move: what
// clients may do with modules does not matter then.
func (c *session) receivesOwn(cmd *command.Command) bool {
	return c.receives() && cmd == c.srv.scripts.apply
}

// moveSlice is how many bytes of a move are executed at once, unless a command has more: to add that
// much to a large collection takes about half a millisecond.
const moveSlice = 16 << 10

// readMove reads and executes one slice of a move, and more of them if turns take long anyway.
func (s *Server) readMove(c *session) {
	more := s.loop.Within(pace.Slice(s.lastTurn))
	for s.readFrom(c) && !c.closed && !c.isBlocked() && more() {
	}
}

// endReceiving tells the node of a session that has ended.
func (c *session) endReceiving() {
	if r := c.cluster.Receives; r != nil {
		c.cluster.Receives = nil
		c.srv.cluster.SourceLeft(r)
	}
}
