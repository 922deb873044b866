package sentinel

import (
	"errors"
	"os"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
)

// This file applies [frontend.Reserve], the connections beyond maxclients, to sessions. Times are the
// process uptime.

// regular returns the number of sessions that count toward maxclients. cs.mu must be held.
func (cs *clients) regular() int { return len(cs.byID) - cs.reserve.Len() }

// fillFreeSlots moves sessions out of the reserve while maxclients allows. cs.mu must be held.
func (cs *clients) fillFreeSlots(at time.Duration) {
	for cs.regular() < cs.max {
		c, ok := cs.reserve.Successor()
		if !ok {
			return
		}
		if standing, _ := cs.reserve.Standing(c); standing == frontend.Unidentified {
			cs.total++
		}
		cs.reserve.Remove(c)
		cs.unauthenticated.Add(c, &c.unauthEntry, at)
	}
}

// enterReserve puts c on probation, and reports whether there was room. cs.mu must be held.
func (cs *clients) enterReserve(c *session, at time.Duration) bool {
	if cs.reserve.Len() >= frontend.ReserveSize {
		victim, ok := cs.reserve.Victim()
		if !ok {
			return false
		}
		cs.setStanding(victim, frontend.Refused, at)
		cs.reserve.Remove(victim)
		cs.forget(victim)
		_ = victim.conn.SetReadDeadline(time.Now()) // its goroutine sends the error
	}
	c.reserved = true
	cs.reserve.Add(c, at)
	if _, embedded := c.conn.(embeddedConn); embedded {
		cs.setStanding(c, frontend.Control, at)
	}
	return true
}

// setStanding updates the standing of a session in the reserve, and counts its admission or rejection. cs.mu
// must be held.
func (cs *clients) setStanding(c *session, standing frontend.Standing, at time.Duration) {
	was, _ := cs.reserve.Standing(c)
	cs.reserve.Update(c, standing, at)
	switch {
	case standing == frontend.Refused && was != standing:
		cs.rejected++
		c.refused.Store(true)
	case was == frontend.Unidentified && standing > was:
		cs.total++
	}
}

// review passes the standing of c to decide if c is still in the reserve, and applies the result. It returns
// frontend.ErrTooMany if the session must end.
func (c *session) review(decide func(was frontend.Standing) frontend.Standing) error {
	if !c.reserved {
		return nil
	}
	cs, at := c.s.clients, time.Since(c.s.started)
	cs.mu.Lock()
	defer cs.mu.Unlock()
	cs.fillFreeSlots(at)
	was, reserved := cs.reserve.Standing(c)
	if reserved {
		cs.setStanding(c, decide(was), at)
	}
	if c.refused.Load() {
		c.closeAfterReply = true
		return frontend.ErrTooMany
	}
	c.reserved = reserved
	return nil
}

// reviewCommand calls review before a command. err is the result of looking it up.
func (c *session) reviewCommand(cmd *command, args [][]byte, err error) error {
	return c.review(func(was frontend.Standing) frontend.Standing {
		var spec *frontend.Spec
		if err == nil {
			spec = &cmd.Spec
		}
		user := c.user
		if c.needsAuth() {
			user = nil
		}
		return frontend.RoleSentinel.StandingAfter(was, user, spec, args)
	})
}

// reserveDeadline returns when c must leave the reserve, or the zero time.
func (c *session) reserveDeadline() time.Time {
	if !c.reserved {
		return time.Time{}
	}
	cs := c.s.clients
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if at, ok := cs.reserve.Deadline(c); ok {
		return c.s.started.Add(at)
	}
	return time.Time{}
}

// readFailed handles a read error. It returns the error that ends the session, or nil if only the session's
// time in the reserve was up and it has got a regular slot.
func (c *session) readFailed(err error) error {
	if !c.reserved || !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	if c.review(func(frontend.Standing) frontend.Standing { return frontend.Refused }) == nil {
		return nil
	}
	c.w.Error(frontend.ErrTooMany.Error())
	return errors.Join(errSessionDone, c.flush())
}
