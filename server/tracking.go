package server

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/caches"
	"github.com/vedette-ha/vedette/server/command"
)

// tracked is what clients with CLIENT TRACKING may have cached. A key is remembered when
// such a client reads it, and forgotten when its holders have been told that it changed:
// they are told once, until they read it again. As in Redis, keys of the same name in
// different databases count as one.
type tracked struct {
	sessions int           // that track
	keys     *caches.Table // nil: nobody tracks
	prefixes caches.Prefixes[*session]
	behind   int // how often in a row limitCaches did not reach the limit
}

// trackingChannel is where clients of RESP2 hear of invalid keys.
const trackingChannel = "__redis__:invalidate"

// CLIENT TRACKING on|off [REDIRECT id] [PREFIX prefix ...] [BCAST] [OPTIN] [OPTOUT] [NOLOOP]
func (s *Server) cmdClientTracking(ctx *command.Ctx) error {
	c := sessionOf(ctx)
	next, err := c.tracks.Next(ctx.Args[2:], func(id int64) bool { return s.sessions.Has(uint64(id)) })
	if err != nil {
		return err
	}
	s.setTracking(c, next)
	ctx.Out.Status("OK")
	return nil
}

// setTracking has a client track as next says, or not at all. What it holds already stays
// known: it is forgotten when it changes, or at once if nobody tracks any more.
func (s *Server) setTracking(c *session, next tracking.Mode) {
	k, was := &s.caches, c.tracks
	if !was.On && !next.On {
		return
	}
	c.tracks = next
	for _, p := range next.Prefixes { // first: what is in both must not lose its changes
		k.prefixes.Add(p, c)
	}
	for _, p := range was.Prefixes {
		if _, stays := slices.BinarySearch(next.Prefixes, p); !stays {
			k.prefixes.Remove(p, c)
		}
	}
	k.sessions += bit.Of(next.On) - bit.Of(was.On)
	switch {
	case k.sessions == 0:
		*k = tracked{}
	case k.keys == nil:
		k.keys = caches.NewTable()
	}
}

// remember notes which keys the command that ran has read, if its client tracks them.
func (s *Server) remember(c *session, cmd *command.Command, args [][]byte) {
	if c == s.scripts.caller {
		c = s.scripts.run.by
	}
	if !c.tracks.Remembers() || cmd.Script {
		return
	}
	if cmd.MovableKeys() {
		refs, _ := cmd.Keys(args)
		for _, ref := range refs {
			s.caches.keys.Add(args[ref.Pos], c.id)
		}
	} else if first, last, step := cmd.LegacyRange(); first > 0 {
		if last < 0 {
			last += len(args)
		}
		for i := first; i <= last; i += step {
			s.caches.keys.Add(args[i], c.id)
		}
	}
	s.limitCaches()
}

// limitEffort is how many keys are forgotten at a time beyond tracking-table-max-keys; it
// grows as long as that is not enough.
const limitEffort = 100

// limitCaches has some clients drop keys at random while there are more than
// tracking-table-max-keys.
func (s *Server) limitCaches() {
	k, limit := &s.caches, s.cfg.TrackingTableMaxKeys
	if limit == 0 || k.keys == nil {
		return
	}
	for range limitEffort * (k.behind + 1) {
		if int64(k.keys.Len()) <= limit {
			k.behind = 0
			return
		}
		s.invalidate(k.keys.Any(), nil)
	}
	k.behind++
}

// changed tells clients that may have cached a key that it has changed. by is the client that
// changed it; nil if no client did, for example when it expired.
func (s *Server) changed(key []byte, by *session) {
	s.caches.prefixes.Changed(key, by)
	s.invalidate(key, by)
}

// invalidate tells the holders of a key to drop it, and forgets them.
func (s *Server) invalidate(key []byte, by *session) {
	s.caches.keys.Take(key, func(id uint64) {
		c := s.sessions.Get(id)
		if c == nil || !c.tracks.On || c.tracks.BCast || c.tracks.NoLoop && c == by {
			return
		}
		s.tellInvalid(c, func(o *resp.Writer) {
			o.Array(1)
			o.Bulk(key)
		})
	})
}

// tellBroadcasts tells those with BCAST what has changed in this turn.
func (s *Server) tellBroadcasts() {
	s.caches.prefixes.Tell(func(c *session) bool { return c.tracks.NoLoop }, func(c *session, keys []string) {
		s.tellInvalid(c, func(o *resp.Writer) {
			o.Array(len(keys))
			for _, key := range keys {
				o.BulkString(key)
			}
		})
	})
}

// invalidateAll tells all who track to drop everything: the data is gone, or another's.
func (s *Server) invalidateAll() {
	k := &s.caches
	if k.sessions == 0 {
		return
	}
	s.eachSession(func(c *session) {
		if c.tracks.On {
			s.tellInvalid(c, (*resp.Writer).Null)
		}
	})
	k.keys = caches.NewTable()
}

// tellInvalid sends a client that tracks, or the one it redirects to, which keys are
// invalid; what writes them.
func (s *Server) tellInvalid(c *session, what func(*resp.Writer)) {
	to := c
	if id := c.tracks.Redirect; id != 0 {
		if to = s.sessions.Get(uint64(id)); to == nil {
			c.tracks.Broken = true
			if c.out.RESP3 {
				o := s.pushTo(c)
				o.Push(2)
				o.BulkString("tracking-redir-broken")
				o.Int(id)
				s.pushed(c, o)
			}
			return
		}
	}
	if to.doomed != goesOn || to.leaves != goesOn || !to.out.RESP3 && (c.tracks.Redirect == 0 || to.subs.Count() == 0) {
		return
	}
	o := s.pushTo(to)
	if to.out.RESP3 {
		o.Push(2)
		o.BulkString("invalidate")
	} else {
		o.Push(3)
		o.BulkString("message")
		o.BulkString(trackingChannel)
	}
	what(o)
	s.pushed(to, o)
}
