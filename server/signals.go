package server

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/signals"
	"github.com/vedette-ha/vedette/internal/symptoms"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/clients"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
)

// This file records the server's refusals as signals. Except for CLIENT KILL, nothing here runs for a command that
// succeeds.

const httpPortSignal = "http-port"

// example describes c as the client of a signal.
func (c *session) example() info.Example {
	e := info.Example{Client: c.Addr(), ClientName: cmp.Or(c.attrs.Name, c.attrs.LibName)}
	if c.user != nil && c.authSatisfied() {
		e.User = c.user.Name()
	}
	if c.lastCmd != nil {
		e.Command = c.lastCmd.Full
	}
	return e
}

func (c *session) request() signals.Request {
	return signals.Request{Example: c.example(), Sentinel: strings.HasPrefix(c.attrs.Name, frontend.SentinelName)}
}

// noteRejection records a command that was not allowed to run. cmd is nil if it is unknown.
func (c *session) noteRejection(cmd *command.Command, args [][]byte, err error) {
	if c.class == classMaster || isWriteTooLarge(err) { // a replica reports that it has diverged
		return
	}
	req := c.request()
	req.Name = args[0]
	if cmd != nil && strings.HasPrefix(err.Error(), "NOPERM User") {
		err = resp.NewError(err.Error() + c.deniedCategory(cmd))
	}
	c.srv.signals.Command(req, err)
}

// deniedCategory completes the denial of cmd if the user seems to lack its whole ACL category, so that the
// remedy can restore that.
func (c *session) deniedCategory(cmd *command.Command) string {
	lacks := func(a, b, d string) bool { return !c.user.MayRun(a) && !c.user.MayRun(b) && !c.user.MayRun(d) }
	switch {
	case cmd.Has(command.Write) && lacks("set", "del", "hset"):
		return info.DeniedCategory + "@write"
	case cmd.Has(command.ReadOnly) && lacks("get", "exists", "hget"):
		return info.DeniedCategory + "@read"
	}
	return ""
}

// replyError replies with the error of a running command.
func (s *Server) replyError(c *session, err error) {
	reply := s.writeError(c, err)
	if _, fromScript := err.(scriptError); !fromScript && signals.Counts(reply) {
		c.noteFailure(reply)
	} else if c.ctx.Cmd != nil && c.isApplication() {
		s.requests.failures.Error(c.ctx.Cmd, c.example, reply, fromScript)
	}
}

// scriptError is an error that a script has raised itself. It is an application error, whatever its prefix, and
// may contain values.
type scriptError struct{ error }

func (e scriptError) Unwrap() error { return e.error }

// noteFailure records an error from a running command that is about the server.
func (c *session) noteFailure(err *resp.Error) {
	if s := c.srv; c == s.scripts.caller && s.running != nil {
		c = s.running
	}
	if c.class != classMaster && !isWriteTooLarge(err) {
		req := c.request()
		req.Executed = true
		c.srv.signals.Command(req, err)
	}
}

// noteClose records a disconnection that the client did not ask for.
func (c *session) noteClose(reason disconnect.Reason) {
	var name, text string
	class := info.SignalRefusal
	switch reason {
	case disconnect.HardLimit, disconnect.SoftLimit:
		name, text = info.SignalOutputBuffer, "client-output-buffer-limit normal"
		if c.class == classPubSub {
			text = "client-output-buffer-limit pubsub"
		} else if c.class == classReplica {
			text = "client-output-buffer-limit replica"
		}
	case disconnect.QueryLimit:
		name, text = info.SignalQueryBuffer, "client-query-buffer-limit"
	case disconnect.Evicted:
		name, text = info.SignalEvicted, "maxmemory-clients"
		if c.srv.cfg.MaxMemoryClients == 0 {
			text = info.ClientMemoryLimit
		}
	case disconnect.Idle:
		if int64(c.srv.cfg.Timeout)*1000 >= clients.IdleAfterMs {
			return
		}
		name, text = info.SignalIdleTimeout, fmt.Sprintf("timeout %d", c.srv.cfg.Timeout)
	case disconnect.NoAuth:
		name, class, text = "login-timeout", info.SignalProbe, "the client did not log in"
	case disconnect.HTTP:
		name, class, text = info.SignalProtocol, info.SignalProbe, "an HTTP request"
	default: // requested, part of a role change, or recorded where it is decided
		return
	}
	e := c.example()
	if reason == disconnect.Evicted || reason == disconnect.QueryLimit {
		e.Command = c.holdingCommand()
	}
	if e.Text = text; e.User == "" {
		class = info.SignalProbe
	}
	c.srv.signals.Record(name, class, e)
}

// noteHangup records that c has disconnected without waiting for its reply.
func (c *session) noteHangup() {
	const minPatienceMs = 20 // a half-close follows the request sooner
	var text string
	switch waitedMs := c.srv.loop.TurnWall - c.lastActive; {
	case !c.isClient() || c.control:
		return
	case c.isBlocked() && c.blocked.timedOut != nil:
		text = info.LeftBlocked
	case (c.isBlocked() || c.hold.Held()) && waitedMs >= minPatienceMs:
		text = fmt.Sprintf("the client disconnected after waiting for %d ms", waitedMs)
	default:
		return
	}
	e := c.example()
	e.Text = text
	c.srv.signals.Record(info.SignalClientTimeout, info.SignalProbe, e)
}

// recordSymptoms ends a period for the TCP connections of clients. Proxies observe their tunnels themselves.
func (s *Server) recordSymptoms() {
	clients := &s.requests.symptoms
	clients.SetMaster(fmt.Sprint(s.cfg.ReplicaOf))
	for _, c := range s.sessions.All() {
		recent := s.loop.TurnWall-c.lastActive < symptoms.WatchFor.Milliseconds() || c.wantWrite
		if !recent || c.conn == nil || !c.isClient() || c.control || c.isTunneled() || c.isTunnel() {
			continue
		}
		pending := 0
		if c.wantWrite { // otherwise the output is held
			pending = c.pendingBytes()
		}
		clients.Observe(&c.tcp, c.Addr(), pending, func() (symptoms.TCP, bool) { return netpoll.StateOf(c.conn) })
	}
	for _, found := range clients.Rotate() {
		s.signals.Record(found.Name, found.Class, found.Example)
	}
}

// recordFanOut names what multiplies the cost of commands, while the server is slow.
func (s *Server) recordFanOut() {
	const manyPatterns, manyMonitors = 1000, 5
	var text string
	if n := s.pubsub.Len(frontend.Patterns); n >= manyPatterns {
		text = fmt.Sprintf("each PUBLISH and keyspace notification is matched against %d PSUBSCRIBE patterns", n)
	} else if n := len(s.monitors); n >= manyMonitors {
		text = fmt.Sprintf("each command is copied to %d MONITOR clients", n)
	}
	if text != "" && (s.requests.Slow().Cause != "" || s.stats.Stalls.Sustained(s.loop.Now())) {
		s.signals.Record(info.SignalFanOut, info.SignalProbe, info.Example{Text: text})
	}
}

// noteKill records that c disconnects another client with CLIENT KILL. Role changes, Vedette's tools and the
// removal of idle connections are routine.
func (c *session) noteKill(victim *session) {
	own := c.sentinel || frontend.IsSentinelName(c.attrs.Name) || strings.HasPrefix(c.attrs.Name, "vedette-")
	if own || victim == c || c.srv.loop.TurnWall-victim.lastActive >= clients.IdleAfterMs {
		return
	}
	e := c.example()
	e.Text = "CLIENT KILL disconnected an active client"
	c.srv.signals.Record(info.SignalClientKill, info.SignalRefusal, e)
}

// isApplication reports whether c's failures are those of an application.
func (c *session) isApplication() bool { return !c.control && c.conn != nil }

// noteSilentFailure counts a call of cmd that has failed without an error reply.
func (c *session) noteSilentFailure(cmd *command.Command, text string) {
	if c.isApplication() {
		c.srv.requests.failures.Silent(cmd, c.example, text)
	}
}
