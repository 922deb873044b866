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

// runAttempt tries to reach the master on a goroutine of its own.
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
		greeted := a.State() == replication.LinkHandshake
		if !s.loop.Post(func() { s.attempted(a, o, err) }) {
			o.Discard()
		}
		if err != nil && greeted && !s.secureLinks.Load() { // it may take a second, so the next attempt does not wait
			s.explainAttempt(ctx, net.JoinHostPort(host, strconv.Itoa(port)), err)
		}
	})
}

// explainAttempt logs if our master did not answer because it speaks TLS and we do not.
func (s *Server) explainAttempt(ctx context.Context, addr string, err error) {
	var language tlsconfig.LanguageError
	if errors.As(tlsconfig.Explain(ctx, s.dialMaster, "tcp", addr, err), &language) {
		s.log.Warn().Msgf("Cannot speak to MASTER %s: %s. Set tls-replication yes, or follow its plain port", addr, language)
		s.loop.Post(func() { s.repl.Explain(language.Error()) })
	}
}

func (s *Server) attempted(a *replication.Attempt, o replication.Outcome, err error) {
	delete(s.attempts, a)
	s.repl.Attempted(a, o, err, s.loop.Now())
	s.actReplication()
}

// openMaster makes a session of the connection on which our master's stream comes.
func (s *Server) openMaster(link *replication.MasterConn) {
	c := s.newSession()
	conn, err := s.loop.Poller.Add(link.Conn, c)
	if err != nil {
		s.log.Warn().Err(err).Msg("The connection to the master cannot be used")
		s.repl.MasterLost(false, s.loop.Now())
		return
	}
	conn.SetKeepAlive(time.Duration(s.cfg.TCPKeepAlive) * time.Second)
	c.conn, c.class, c.upload, c.authenticated = conn, classMaster, link, true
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

// closeMaster ends that session; the Node knows.
func (s *Server) closeMaster() {
	if c := s.master; c != nil {
		s.forgetMaster()
		c.close(byReplication)
	}
}

// forgetMaster forgets the state of our master's session, except which database its stream has selected:
// a stream that is continued does not select it again.
func (s *Server) forgetMaster() {
	s.master.upload = nil
	s.master = nil
	s.unapplied = nil // half a transaction, which the master will send again
}

// sendAck writes an acknowledgement to our master.
func (s *Server) sendAck(p []byte) {
	if c := s.master; c != nil {
		c.borrowOutput()
		c.out.Buf = append(c.out.Buf, p...)
		c.queueOutput()
	}
}

// streamed takes note of bytes that a replica or our master has sent. isCommand tells that
// they were a command, not an empty line.
func (c *session) streamed(p []byte, isCommand bool) {
	s := c.srv
	switch {
	case c.replica != nil && !isCommand:
		s.repl.Heard(c.replica, s.loop.Now())
	case c == s.master:
		framing := !isCommand || c.lastCmd != nil && (c.lastCmd.Name == "PING" && len(c.ctx.Args) == 1 || c.lastCmd.Name == "REPLCONF")
		framing = framing || c.lastCmd != nil && c.lastCmd.Parent != nil && c.lastCmd.Parent.Name == "CLUSTER" && !c.lastCmd.Has(command.Write)
		unknown := c.lastCmd == nil || c.lastCmd.Run == nil // it would keep the append-only file from loading
		s.aof.Applied(s.repl.Stream().Offset()+replication.Offset(len(s.unapplied)), p, framing || unknown)
		s.applied(p, framing || c.lastCmd != nil && (c.lastCmd.Name == "PUBLISH" || c.lastCmd.Name == "SELECT"))
		s.serveReady() // whose writes come after this one in the append-only file
	}
}

// applied passes bytes of our master's stream on to our own history, once they have
// taken effect: a transaction as a whole. idle tells that they change no data.
func (s *Server) applied(p []byte, idle bool) {
	c := s.master
	s.masterDB = c.ctx.DBIndex
	if c.multi != nil || len(s.unapplied) > 0 {
		s.unapplied = append(s.unapplied, p...)
		p = s.unapplied
		idle = false
	}
	if c.multi != nil {
		return
	}
	if idle {
		s.repl.AppliedMessages(p, s.masterDB)
	} else {
		s.repl.Applied(p, s.masterDB)
	}
	s.unapplied = s.unapplied[:0]
	s.ackDue = s.ackDue || s.repl.Keeping() // the leader waits for it
	s.wakeReplicas()
}

// loadFromMaster puts a received snapshot in the place of our data: it takes the
// name of our own file, as it is our data now, and is loaded in slices.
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
		s.received = s.dirty
		s.loop.Go(func() { // the loop does not wait for a last newline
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
		s.aof.Resume(s.dirty != s.received)
	}
	s.actReplication()
}
