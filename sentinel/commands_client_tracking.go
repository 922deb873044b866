package sentinel

import (
	"context"

	"github.com/vedette-ha/vedette/internal/frontend/tracking"
)

// A sentinel has no keys, so it never sends invalidations. Like Redis Sentinel, it accepts the tracking
// commands for clients that enable tracking on every connection.

// CLIENT TRACKING on|off [REDIRECT id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]
func clientTracking(_ context.Context, c *session, args [][]byte) error {
	next, err := c.tracking.Next(args[2:], func(id int64) bool {
		_, ok := c.s.clients.get(id)
		return ok
	})
	if err != nil {
		return err
	}
	c.setTracking(next)
	c.w.Status("OK")
	return nil
}

func (c *session) setTracking(m tracking.Mode) {
	c.tracking = m
	c.stats.mu.Lock()
	defer c.stats.mu.Unlock()
	c.stats.tracking = m
}

// CLIENT CACHING yes|no
func clientCaching(_ context.Context, c *session, args [][]byte) error {
	if err := c.tracking.SetCaching(args[2]); err != nil {
		return err
	}
	c.w.Status("OK")
	return nil
}

// CLIENT TRACKINGINFO
func clientTrackingInfo(_ context.Context, c *session, _ [][]byte) error {
	c.tracking.WriteInfo(&c.w)
	return nil
}

// CLIENT GETREDIR
func clientGetRedir(_ context.Context, c *session, _ [][]byte) error {
	c.w.Int(c.tracking.Redir())
	return nil
}
