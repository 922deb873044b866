package sentinel

import (
	"context"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
)

// clientCommands: https://redis.io/docs/latest/commands/?group=connection
func clientCommands() []commandEntry {
	rows := []commandEntry{
		{Name: "CLIENT CACHING", Run: clientCaching},
		{Name: "CLIENT GETREDIR", Run: clientGetRedir},
		{Name: "CLIENT HELP", Run: func(_ context.Context, c *session, _ [][]byte) error {
			frontend.RoleSentinel.ClientHelp(&c.w)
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
	for _, cmd := range frontend.ClientAttrCommands() {
		rows = append(rows, commandEntry{Name: cmd.Name, Run: func(_ context.Context, c *session, args [][]byte) error {
			defer c.publishAttrs()
			return cmd.Run(&c.attrs, &c.w, args)
		}})
	}
	return rows
}

// sessions adapts the session registry for CLIENT LIST and CLIENT KILL.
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
		Type:  (*session).class, Addr: (*session).remote, LocalAddr: (*session).local, User: (*session).currentUser,
		Age:  func(c *session) int64 { return int64(now.Sub(c.opened).Seconds()) },
		Line: func(b []byte, c *session) []byte { return append(b, c.describe(now)...) },
		End:  (*session).disconnect,
	}
}

// disconnect closes the session, either immediately or after the reply to its current command.
func (c *session) disconnect(afterReply bool) {
	if afterReply {
		c.closeAfterReply = true
	} else {
		c.kill()
	}
}

// publishAttrs copies the client's attributes (name, library and so on) to c.stats, where other
// goroutines can read them.
func (c *session) publishAttrs() {
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	c.stats.attrs = c.attrs
}

func clientID(_ context.Context, c *session, _ [][]byte) error {
	c.w.Int(c.id)
	return nil
}

func clientInfo(_ context.Context, c *session, _ [][]byte) error {
	c.w.Verbatim("txt", c.describe(time.Now())+"\n")
	return nil
}

// clientUnblock always replies 0, because a sentinel has no blocked clients.
func clientUnblock(_ context.Context, c *session, args [][]byte) error {
	if _, _, err := frontend.ParseUnblock(args); err != nil {
		return err
	}
	c.w.Int(0)
	return nil
}
