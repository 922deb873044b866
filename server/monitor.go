package server

import (
	"fmt"
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/internal/disconnect"
	"github.com/vedette-ha/vedette/server/internal/redact"
)

// MONITOR
func (s *Server) cmdMonitor(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	if c.inExec || c.deniesBlocking() {
		return resp.Errorf("ERR MONITOR isn't allowed for DENY BLOCKING client")
	}
	if c.class == classReplica || c.monitor {
		return nil // ignored without a reply
	}
	c.monitor = true
	s.monitors = append(s.monitors, c)
	ctx.Out.Status("OK")
	return nil
}

func (s *Server) removeMonitor(c *session) {
	if !c.monitor {
		return
	}
	c.monitor = false
	if i := slices.Index(s.monitors, c); i >= 0 {
		s.monitors = slices.Delete(s.monitors, i, i+1)
	}
}

// feedMonitors sends an executed command to all MONITOR clients, unless it is a proxy's probe.
func (s *Server) feedMonitors(c *session, cmd *command.Command, args [][]byte) {
	probe := cmd.Name == "PING" && len(args) == 2 && c.isProbe(args[1])
	if !s.loads.Active() && !cmd.Has(command.Admin|command.SkipMonitor) && !probe {
		s.showMonitors(c, cmd, args)
	}
}

func (s *Server) showMonitors(c *session, cmd *command.Command, args [][]byte) {
	line := monitorLine(time.Now(), c, redact.Args(s.cfg, cmd, args))
	for _, m := range s.monitors {
		if m.closeAfterReply != disconnect.None {
			continue // the client is closing, for example after QUIT
		}
		if limit := s.cfg.ClientOutputBufferLimits[classPubSub].Hard; limit > 0 && m.limitedBytes() >= limit {
			m.scheduleClose(disconnect.HardLimit) // the Pub/Sub limit applies because other clients drive the output
			continue
		}
		m.borrowOutput()
		m.out.Status(line)
		m.queueOutput()
		m.checkHardLimit()
	}
}

// monitorLine formats a MONITOR line: time, database, client and quoted arguments.
func monitorLine(now time.Time, c *session, args [][]byte) string {
	line := fmt.Appendf(nil, "%d.%06d [%d %s] ", now.Unix(), now.Nanosecond()/1000, c.ctx.DBIndex, c.monitorAddr())
	for i, a := range args {
		if i > 0 {
			line = append(line, ' ')
		}
		line = appendQuoted(line, a)
	}
	return string(line)
}

func (c *session) monitorAddr() string {
	if c == c.srv.scripts.caller {
		return "lua"
	}
	if c.conn != nil && c.conn.Unix() {
		return "unix:" + c.srv.cfg.UnixSocket
	}
	return c.Addr()
}

// appendQuoted appends b in quotes, escaping non-printable bytes as Redis does.
func appendQuoted(dst, b []byte) []byte {
	dst = append(dst, '"')
	for _, ch := range b {
		switch {
		case ch == '\\' || ch == '"':
			dst = append(dst, '\\', ch)
		case ch == '\n':
			dst = append(dst, `\n`...)
		case ch == '\r':
			dst = append(dst, `\r`...)
		case ch == '\t':
			dst = append(dst, `\t`...)
		case ch == '\a':
			dst = append(dst, `\a`...)
		case ch == '\b':
			dst = append(dst, `\b`...)
		case ch >= ' ' && ch <= '~':
			dst = append(dst, ch)
		default:
			dst = fmt.Appendf(dst, `\x%02x`, ch)
		}
	}
	return append(dst, '"')
}
