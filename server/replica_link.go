package server

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/tlsconfig"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/command"
)

// runAttempt connects to the master on a new goroutine.
func (s *Server) runAttempt(a *replication.Attempt) {
	if s.stopping() {
		return
	}
	ctx, cancel := context.WithCancel(s.loop.Context())
	s.attempts[a] = cancel
	host, port := s.repl.Master()
	s.loop.Go(func() {
		defer cancel()
		o, err := a.Run(ctx)
		inHandshake := a.State() == replication.LinkHandshake
		if !s.loop.Post(func() { s.attempted(a, o, err) }) {
			o.Discard()
		}
		// The TLS diagnosis may take a second, so it runs after the result is posted.
		if err != nil && inHandshake && !s.secureLinks.Load() {
			s.diagnoseTLSMismatch(ctx, net.JoinHostPort(host, strconv.Itoa(port)), err)
		}
	})
}

// diagnoseTLSMismatch logs a hint if the handshake failed because the master expects TLS.
func (s *Server) diagnoseTLSMismatch(ctx context.Context, addr string, err error) {
	var mismatch tlsconfig.TLSMismatchError
	if errors.As(tlsconfig.ProbeMismatch(ctx, s.dialMaster, "tcp", addr, err), &mismatch) {
		s.log.Warn().Msgf("Cannot connect to MASTER %s: %s. Set tls-replication yes, or replicate from its plaintext port", addr, mismatch)
		s.loop.Post(func() { s.repl.Explain(mismatch.Error()) })
	}
}

func (s *Server) attempted(a *replication.Attempt, o replication.Outcome, err error) {
	delete(s.attempts, a)
	s.repl.Attempted(a, o, err, s.loop.Now())
	s.applyReplActions()
}

// openMaster creates the session for an established master link.
func (s *Server) openMaster(link *replication.MasterConn) {
	c := s.newSession()
	conn, err := s.loop.Poller.Add(link.Conn, c)
	if err != nil {
		s.log.Warn().Err(err).Msg("Failed to register the master connection with the poller")
		s.repl.MasterLost(false, s.loop.Now())
		return
	}
	conn.SetKeepAlive(time.Duration(s.cfg.TCPKeepAlive) * time.Second)
	c.conn, c.class, c.masterLink, c.authenticated = conn, classMaster, link, true
	c.selectDB(s.masterDB)
	s.addSession(c)
	s.master = c
	if len(link.Buffered) > 0 {
		c.in = link.Buffered
		link.Buffered = nil
		s.repl.Received(len(c.in), s.loop.Now())
		c.resuming = true
		s.resumed = append(s.resumed, c)
	}
}

// closeMaster closes the master link at the request of replication.Node.
func (s *Server) closeMaster() {
	if c := s.master; c != nil {
		s.forgetMaster()
		c.close(closeReplication)
	}
}

// forgetMaster clears the master link state. It keeps masterDB, because a partial resync does not
// repeat the SELECT.
func (s *Server) forgetMaster() {
	s.master.masterLink = nil
	s.master = nil
	s.unapplied = nil // the master will resend the incomplete transaction
}

// sendAck queues an ACK on the master link.
func (s *Server) sendAck(p []byte) {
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
	case c == s.master:
		// A PING queued in a transaction carries the replies of a proxy session, which the AOF needs.
		// It has not run yet, so ctx.Args still belongs to an earlier command.
		framing := !isCommand || c.lastCmd != nil && (c.lastCmd.Name == "PING" && c.multi == nil && len(c.ctx.Args) == 1 || c.lastCmd.Name == "REPLCONF")
		framing = framing || c.lastCmd != nil && c.lastCmd.Parent != nil && c.lastCmd.Parent.Name == "CLUSTER" && !c.lastCmd.Has(command.Write)
		unknown := c.lastCmd == nil || c.lastCmd.Run == nil // an unknown command would make the AOF unloadable
		s.aof.Applied(s.repl.Stream().Offset()+replication.Offset(len(s.unapplied)), p, framing || unknown)
		s.applied(p, framing || c.lastCmd != nil && (c.lastCmd.Name == "PUBLISH" || c.lastCmd.Name == "SELECT" || c.ranTableMessage()))
		// Serve blocked clients last, so that their writes follow the master's command in the AOF.
		s.keyWaits.Serve()
	}
}

// applied appends executed bytes of the master's stream to the local backlog. A transaction is appended
// only once complete. noChange means that p modifies no data.
func (s *Server) applied(p []byte, noChange bool) {
	c := s.master
	s.masterDB = c.ctx.DBIndex
	if c.multi != nil || len(s.unapplied) > 0 {
		s.unapplied = append(s.unapplied, p...)
		p = s.unapplied
		noChange = false
	}
	if c.multi != nil {
		return
	}
	if noChange {
		s.repl.AppliedMessages(p, s.masterDB)
	} else {
		s.repl.Applied(p, s.masterDB)
	}
	s.unapplied = s.unapplied[:0]
	s.ackDue = s.ackDue || s.repl.Keeping() // in no-loss mode the master waits for this ACK
	s.wakeReplicas()
}

// loadFromMaster renames a received snapshot to dbfilename and loads it incrementally, replacing the
// dataset.
func (s *Server) loadFromMaster(full *replication.FullSync) {
	path := filepath.Join(s.cfg.Dir, s.cfg.DBFilename)
	s.postponeRewrite()
	keep := s.aof.Suspend()
	ctx, stop := context.WithCancel(s.loop.Context())
	alive := make(chan struct{})
	s.loop.Go(func() {
		defer close(alive)
		full.Conn.KeepAlive(ctx)
	})
	done := func(err error) {
		stop()
		s.dirtyAtSync = s.dirty
		s.loop.Go(func() { // wait for the keepalive goroutine without blocking the event loop
			<-alive
			if !s.loop.Post(func() { s.loadedFromMaster(full, err) }) {
				replication.Outcome{Full: full}.Discard()
			}
		})
	}
	s.loop.Go(func() {
		err := os.Rename(full.Path, path)
		if err == nil {
			keep(path)
		}
		s.loop.Post(func() {
			if err != nil {
				s.log.Warn().Msgf("Failed trying to rename the temp DB into %s in MASTER <-> REPLICA synchronization: %s",
					s.cfg.DBFilename, err)
				full.Remove()
				done(err)
				return
			}
			s.loadReplica(path, full, done)
		})
	})
}

func (s *Server) loadedFromMaster(full *replication.FullSync, err error) {
	s.repl.Loaded(full, err, s.loop.Now())
	if err == nil {
		s.aof.Resume(s.dirty != s.dirtyAtSync)
	}
	s.applyReplActions()
}
