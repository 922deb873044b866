package server

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/redact"
	"github.com/vedette-ha/vedette/server/slow"
)

// account records a completed command in the statistics, slow log, latency monitor and hot-key tracker.
func (s *Server) account(c *session, cmd *command.Command, args [][]byte, took time.Duration, replyBytes int) {
	s.stats.Commands++
	if c.sentinel || c.class == classReplica || strings.HasPrefix(c.attrs.Name, frontend.SentinelName) {
		s.stats.InternalCommands++
	}
	c.calls++
	cmd.Stats.Record(took, s.cfg.LatencyTracking)
	if s.requests.Spend(took) {
		s.profileCall(c, cmd, args, took)
	}
	if s.slowlog.Wants(cmd, took) {
		s.slowlog.Add(s.logEntry(c, cmd, args, took))
	}
	if s.latency.Wants(took) {
		s.latency.Add(slow.EventOf(cmd), s.loop.TurnWall, took)
	}
	request, reply := requestBytes(args), int64(max(replyBytes, 0))
	if s.slowlog.WantsSizes(cmd, request, reply) {
		s.slowlog.AddSizes(s.logEntry(c, cmd, args, took), request, reply)
	}
	if s.hotkeys.Active() {
		s.hotkeys.Record(s.loop.TurnWall, cmd, args, took, request+reply)
	}
}

func (s *Server) logEntry(c *session, cmd *command.Command, args [][]byte, took time.Duration) slow.Entry {
	return slow.Entry{At: s.loop.TurnWall / 1000, Took: took, Args: redact.Args(s.cfg, cmd, args), Addr: c.Addr(), Name: c.attrs.Name}
}

// requestBytes estimates the RESP size of a command, counting each length prefix as one digit.
func requestBytes(args [][]byte) int64 {
	n := len("*1\r\n") + len(args)*len("$1\r\n\r\n")
	for _, arg := range args {
		n += len(arg)
	}
	return int64(n)
}

// blockedOnDisk notes a disk operation that ran on the event loop.
func (s *Server) blockedOnDisk(took time.Duration) {
	if s.requests.diskTime += took; took >= slow.BlameThreshold {
		s.stats.Stalls.Spent(info.StallDisk, "", took, true)
	}
}

// recordLatency reports a non-command event to the latency monitor.
func (s *Server) recordLatency(event string, took time.Duration) {
	if s.latency.Wants(took) {
		s.latency.Add(event, s.loop.TurnWall, took)
	}
}
