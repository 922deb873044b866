package server

import (
	"context"
	"net"
	"time"

	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/redact"
)

// linkHost adapts the server to masterlink.Host.
type linkHost struct{ s *Server }

func (h linkHost) Stopping() bool         { return h.s.shutdown.Stopping() }
func (h linkHost) UsesTLS() bool          { return h.s.transport.SecuresReplication() }
func (h linkHost) ApplyActions()          { h.s.replicator.Apply() }
func (h linkHost) PostponeRewrite()       { h.s.snap.PostponeRewrite() }
func (h linkHost) Changes() int           { return h.s.snap.Changes }
func (h linkHost) ForLog(err error) error { return redact.Error(h.s.cfg, err) }

func (h linkHost) DropsSyncFile() bool { return snapshotHost(h).DropsSyncFile() }

func (h linkHost) Dial(ctx context.Context, network, addr string) (net.Conn, error) {
	return h.s.transport.DialReplication(ctx, network, addr)
}

func (h linkHost) Load(path string, full *replication.FullSync, done func(error)) {
	h.s.loadReplica(path, full, done)
}

// OpenMaster creates the session for an established master link.
func (h replicatorHost) OpenMaster(link *replication.MasterConn) {
	s := h.s
	c := s.newSession()
	conn, err := s.loop.Poller.Add(link.Conn, c)
	if err != nil {
		s.log.Warn().Err(err).Msg("Failed to register the master connection with the poller")
		s.repl.MasterLost(false, s.loop.Now())
		return
	}
	conn.SetKeepAlive(time.Duration(s.cfg.TCPKeepAlive) * time.Second)
	c.conn, c.class, c.masterLink, c.authenticated = conn, classMaster, link, true
	c.selectDB(s.link.DB())
	s.addSession(c)
	s.master = c
	c.becomeControl()
	if len(link.Buffered) > 0 {
		c.in = link.Buffered
		link.Buffered = nil
		s.repl.Received(len(c.in), s.loop.Now())
		c.resuming = true
		s.resumed = append(s.resumed, c)
	}
}

// CloseMaster closes the master link at the request of replication.Node.
func (h replicatorHost) CloseMaster() {
	s := h.s
	if c := s.master; c != nil {
		s.forgetMaster()
		c.close(disconnect.Replication)
	}
}

// forgetMaster removes the references to the master's session.
func (s *Server) forgetMaster() {
	s.master.masterLink = nil
	s.master = nil
	s.link.Disconnected()
}

// SendAck queues an ACK on the master link.
func (h replicatorHost) SendAck(p []byte) {
	s := h.s
	if c := s.master; c != nil {
		c.borrowOutput()
		c.out.Buf = append(c.out.Buf, p...)
		c.queueOutput()
	}
}

// streamed accounts for bytes processed on a replication link. isCommand is false for an empty
// keepalive line.
func (c *session) streamed(p []byte, isCommand bool) {
	s := c.srv
	switch {
	case c.replica != nil && !isCommand:
		s.repl.Heard(c.replica, s.loop.Now())
	case c == s.master && p[0] != '*' && !isCommand && c.multi == nil:
		s.link.Pad(p)
	case c == s.master:
		// A PING queued in a transaction carries the replies of a proxy session, which the AOF needs.
		// It has not run yet, so ctx.Args still belongs to an earlier command.
		framing := !isCommand || c.lastCmd != nil && (c.lastCmd.Name == "PING" && c.multi == nil && len(c.ctx.Args) == 1 || c.lastCmd.Name == "REPLCONF")
		framing = framing || c.lastCmd != nil && c.lastCmd.Parent != nil && c.lastCmd.Parent.Name == "CLUSTER" && !c.lastCmd.Has(command.Write)
		unknown := c.lastCmd == nil || c.lastCmd.Run == nil // an unknown command would make the AOF unloadable
		s.aof.Applied(s.link.Offset(), p, framing || unknown)
		noChange := framing || c.lastCmd != nil && (changesNoData(c.lastCmd) || c.multi == nil && c.ranTableMessage())
		if s.link.Applied(p, c.ctx.DBIndex, c.multi != nil, noChange) {
			s.pubsub.history.Commit()
			s.wakeReplicas()
		}
		// Serve blocked clients last, so that their writes follow the master's command in the AOF.
		s.keyWaits.Serve()
	}
}

// changesNoData reports whether a replicated command is a message, or only gives context to other commands.
func changesNoData(cmd *command.Command) bool {
	switch cmd.Name {
	case "PUBLISH", "SPUBLISH", "SELECT", "MULTI", "EXEC":
		return true
	}
	return false
}

// recordSkipped records a failed command if it came from the master.
func (c *session) recordSkipped(cmd *command.Command, args [][]byte, err error) {
	if s := c.srv; c.class == classMaster {
		s.stats.UnexpectedErrors++
		s.replicator.NoteDivergence()
		s.link.Skip(cmd, args, err)
	}
}

// haltsStream stops replication and returns true if a replicated command can be neither executed nor
// skipped. err is the result of the dispatch checks.
func (s *Server) haltsStream(cmd *command.Command, args [][]byte, err error) bool {
	cause := s.link.Admit(cmd, args, err)
	if cause == "" {
		return false
	}
	s.stats.UnexpectedErrors++
	s.replicator.NoteDivergence()
	s.link.Halt(cause)
	return true
}
