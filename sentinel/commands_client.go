package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
)

// clientCommands: https://redis.io/docs/latest/commands/?group=connection
func clientCommands() []row {
	rows := []row{
		{Name: "CLIENT CACHING", Run: clientCaching},
		{Name: "CLIENT GETREDIR", Run: clientGetRedir},
		{Name: "CLIENT HELP", Run: func(_ context.Context, c *session, _ [][]byte) error {
			frontend.OfSentinel.ClientHelp(&c.w)
			return nil
		}},
		{Name: "CLIENT ID", Run: clientID},
		{Name: "CLIENT INFO", Run: clientInfo},
		{Name: "CLIENT KILL", Run: func(_ context.Context, c *session, args [][]byte) error {
			return c.s.sessions().Kill(&c.w, c, args)
		}},
		{Name: "CLIENT LIST", Run: func(_ context.Context, c *session, args [][]byte) error {
			return c.s.sessions().List(&c.w, c, args)
		}},
		{Name: "CLIENT PAUSE", Run: clientPause},
		{Name: "CLIENT TRACKING", Run: clientTracking},
		{Name: "CLIENT TRACKINGINFO", Run: clientTrackingInfo},
		{Name: "CLIENT UNBLOCK", Run: clientUnblock},
		{Name: "CLIENT UNPAUSE", Run: clientUnpause},
	}
	for _, said := range frontend.SaidCommands() {
		rows = append(rows, row{Name: said.Name, Run: func(_ context.Context, c *session, args [][]byte) error {
			defer c.noteSaid()
			return said.Run(&c.said, &c.w, args)
		}})
	}
	return rows
}

// sessions are the clients for CLIENT LIST and CLIENT KILL.
func (s *Sentinel) sessions() *frontend.Clients[*session] {
	now := time.Now()
	return &frontend.Clients[*session]{
		Each: func(fn func(*session)) {
			for _, c := range s.clients.list(func(*session) bool { return true }) {
				fn(c)
			}
		},
		Get:   s.clients.get,
		Users: s.users,
		ID:    func(c *session) int64 { return c.id },
		Type:  (*session).class, Addr: (*session).remote, LocalAddr: (*session).local, User: (*session).userNow,
		Age:  func(c *session) int64 { return int64(now.Sub(c.opened).Seconds()) },
		Line: func(b []byte, c *session) []byte { return append(b, c.describe(now)...) },
		End:  (*session).end,
	}
}

// end ends the session; its own command has to be answered first.
func (c *session) end(own bool) {
	if own {
		c.leaving = true
	} else {
		c.kill()
	}
}

// noteSaid tells others what the client has said about itself.
func (c *session) noteSaid() {
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	c.stats.said = c.said
}

func clientID(_ context.Context, c *session, _ [][]byte) error {
	c.w.Int(c.id)
	return nil
}

func clientInfo(_ context.Context, c *session, _ [][]byte) error {
	c.w.Verbatim("txt", c.describe(time.Now())+"\n")
	return nil
}

// No command blocks on a sentinel, so there is never anyone to unblock.
func clientUnblock(_ context.Context, c *session, args [][]byte) error {
	if _, _, err := frontend.ParseUnblock(args); err != nil {
		return err
	}
	c.w.Int(0)
	return nil
}
