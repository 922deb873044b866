package server

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/frontend/tracking"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/caches"
	"github.com/vedette-ha/vedette/server/command"
)

// trackingState records which keys CLIENT TRACKING clients may have cached. A key is added when such a
// client reads it and removed when it is invalidated, so a client gets one invalidation until it reads
// the key again. As in Redis, the database number is ignored.
type trackingState struct {
	sessions int           // number of sessions with tracking enabled
	keys     *caches.Table // nil if sessions is 0
	prefixes caches.Prefixes[*session]
	behind   int // consecutive limitTrackingTable calls that ended over the limit
}

// trackingChannel is the Pub/Sub channel that carries invalidations to RESP2 clients.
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

// setTracking changes c's tracking mode. Keys already tracked stay in the table until they change or
// the last client disables tracking.
func (s *Server) setTracking(c *session, next tracking.Mode) {
	k, was := &s.caches, c.tracks
	if !was.On && !next.On {
		return
	}
	c.tracks = next
	for _, p := range next.Prefixes { // add before removing, so retained prefixes keep their pending changes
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
		*k = trackingState{}
	case k.keys == nil:
		k.keys = caches.NewTable()
	}
}

// trackReadKeys records the keys read by a command if its client has tracking enabled.
func (s *Server) trackReadKeys(c *session, cmd *command.Command, args [][]byte) {
	if c == s.scripts.caller {
		c = s.scripts.run.client
	}
	if !c.tracks.TracksReads() || cmd.Script {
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
	s.limitTrackingTable()
}

// trackingEvictBatch is the base number of keys that limitTrackingTable evicts per call. The batch
// grows while the table stays over the limit.
const trackingEvictBatch = 100

// limitTrackingTable invalidates random keys while the table exceeds tracking-table-max-keys.
func (s *Server) limitTrackingTable() {
	k, limit := &s.caches, s.cfg.TrackingTableMaxKeys
	if limit == 0 || k.keys == nil {
		return
	}
	for range trackingEvictBatch * (k.behind + 1) {
		if int64(k.keys.Len()) <= limit {
			k.behind = 0
			return
		}
		s.invalidate(k.keys.Any(), nil)
	}
	k.behind++
}

// trackedKeyChanged invalidates a modified key in client-side caches. writer is the client that
// modified it, or nil, for example on expiry.
func (s *Server) trackedKeyChanged(key []byte, writer *session) {
	s.caches.prefixes.Changed(key, writer)
	s.invalidate(key, writer)
}

// invalidate sends an invalidation to each client tracking key and removes the key from the table.
func (s *Server) invalidate(key []byte, writer *session) {
	s.caches.keys.Take(key, func(id uint64) {
		c := s.sessions.Get(id)
		if c == nil || !c.tracks.On || c.tracks.BCast || c.tracks.NoLoop && c == writer {
			return
		}
		s.sendInvalidation(c, func(o *resp.Writer) {
			o.Array(1)
			o.Bulk(key)
		})
	})
}

// sendBroadcasts sends this event-loop iteration's invalidations to BCAST clients.
func (s *Server) sendBroadcasts() {
	s.caches.prefixes.Tell(func(c *session) bool { return c.tracks.NoLoop }, func(c *session, keys []string) {
		s.sendInvalidation(c, func(o *resp.Writer) {
			o.Array(len(keys))
			for _, key := range keys {
				o.BulkString(key)
			}
		})
	})
}

// invalidateAll tells all tracking clients to drop their entire cache, for example after the dataset is
// flushed or replaced.
func (s *Server) invalidateAll() {
	k := &s.caches
	if k.sessions == 0 {
		return
	}
	s.eachSession(func(c *session) {
		if c.tracks.On {
			s.sendInvalidation(c, (*resp.Writer).Null)
		}
	})
	k.keys = caches.NewTable()
}

// sendInvalidation sends an invalidation message to c or its REDIRECT target. writeKeys writes the
// payload.
func (s *Server) sendInvalidation(c *session, writeKeys func(*resp.Writer)) {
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
	if to.closeASAP != notClosing || to.closeAfterReply != notClosing || !to.out.RESP3 && (c.tracks.Redirect == 0 || to.subs.Count() == 0) {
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
	writeKeys(o)
	s.pushed(to, o)
}
