package command

import (
	"math"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// Redelivery: XNACK releases pending entries from their consumer, and XREADGROUP CLAIM claims released
// and idle entries.

// maxDeliveries is the delivery count of XNACK FATAL. Further deliveries do not raise it.
const maxDeliveries = math.MaxInt64

func nextDelivery(n uint64) uint64 { return min(n, maxDeliveries-1) + 1 }

// nackOptions are the arguments of XNACK after the group.
type nackOptions struct {
	silent bool
	count  int64 // new delivery count, or -1 to derive it from the current one
	force  bool
	ids    []stream.ID
}

var (
	errNackMode    = resp.NewError("ERR mode must be SILENT, FAIL, or FATAL")
	errNackIDCount = resp.NewError("ERR numids must be a positive integer")
	errNackIDs     = resp.NewError("ERR number of IDs doesn't match numids")
	errNackRetries = resp.NewError("ERR Invalid RETRYCOUNT value, must be >= 0")
)

func (c *Ctx) parseNack() (o nackOptions, err error) {
	o.count = -1
	switch mode := c.Args[3]; {
	case resp.Is(mode, "SILENT"):
		o.silent = true
	case resp.Is(mode, "FATAL"):
		o.count = maxDeliveries
	case !resp.Is(mode, "FAIL"):
		return o, errNackMode
	}
	for args := c.Args[4:]; len(args) > 0 && err == nil; {
		args, err = o.parse(c, args)
	}
	if err == nil && o.ids == nil {
		err = resp.ErrSyntax
	}
	return o, err
}

// parse parses the option that args begins with, and returns the rest.
func (o *nackOptions) parse(c *Ctx, args [][]byte) (rest [][]byte, err error) {
	switch {
	case resp.Is(args[0], "FORCE"):
		o.force = true
		return args[1:], nil
	case len(args) > 1 && resp.Is(args[0], "RETRYCOUNT"):
		var ok bool
		if o.count, ok = resp.ParseInt(args[1]); !ok {
			return nil, resp.ErrNotInteger
		} else if o.count < 0 {
			return nil, errNackRetries
		}
		return args[2:], nil
	case len(args) > 1 && resp.Is(args[0], "IDS") && o.ids == nil:
		n, ok := resp.ParseInt(args[1])
		if !ok || n < 1 {
			return nil, errNackIDCount
		} else if n > int64(len(args)-2) {
			return nil, errNackIDs
		}
		o.ids, err = c.parseIDs(args[2 : 2+n])
		return args[2+n:], err
	}
	return nil, resp.Errorf("ERR Unrecognized XNACK option '%s'", args[0])
}

// XNACK key group SILENT | FAIL | FATAL IDS numids id [id ...] [RETRYCOUNT count] [FORCE]
func cmdXNack(c *Ctx) error {
	key := c.Args[1]
	s, err := c.editStream(key)
	if err != nil {
		return err
	}
	if s == nil || s.Group(c.Args[2]) == nil {
		return errNoKeyOrGroup(key, c.Args[2])
	}
	o, err := c.parseNack()
	if err != nil {
		return err
	}
	g, n := s.EditGroup(c.Args[2]), 0
	for _, id := range o.ids {
		p, pending := g.Pending(id)
		switch {
		case !pending && !(o.force && s.Has(c.Streams, id)):
			continue
		case o.count >= 0:
			p.Deliveries = uint64(o.count)
		case o.silent && p.Deliveries > 0:
			p.Deliveries--
		}
		g.Release(id, p.Deliveries)
		n++
	}
	if c.AddDirty(n); n > 0 {
		c.Host.Ready(c.DBIndex, key)
	}
	c.Out.Int(int64(n))
	return nil
}

var (
	errReadClaim    = resp.NewError("ERR The CLAIM option is only supported by XREADGROUP. You called XREAD instead.")
	errIdleInteger  = resp.NewError("ERR min-idle-time is not an integer or out of range")
	errIdleNegative = resp.NewError("ERR min-idle-time must be a positive integer")
)

// parseClaim parses the value of XREADGROUP's CLAIM.
func (o *readOptions) parseClaim(arg []byte, group bool) error {
	n, ok := resp.ParseInt(arg)
	switch {
	case !group:
		return errReadClaim
	case !ok:
		return errIdleInteger
	case n < 0:
		return errIdleNegative
	}
	o.claims, o.minIdle = true, n
	return nil
}

// claimable returns up to count pending entries that XNACK has released or that have been idle for
// minIdle ms, longest idle first. wait is the time until the next entry qualifies, or 0. Entries
// deleted from the stream are skipped but stay pending.
func (c *Ctx) claimable(s *stream.Stream, g *stream.Group, minIdle int64, count int) (ids []stream.ID, wait time.Duration) {
	var deleted []stream.ID
	for id, p := range g.ByIdle() {
		if left := minIdle - max(c.Now-p.DeliveredAt, 0); left > 0 && !p.Released() {
			wait = time.Duration(min(left, maxTimeout.Milliseconds())) * time.Millisecond
			break
		}
		if !s.Has(c.Streams, id) {
			deleted = append(deleted, id)
		} else if ids = append(ids, id); len(ids) == count {
			break
		}
	}
	for _, id := range deleted {
		g.SkipIdle(id)
	}
	return ids, wait
}

// redeliver assigns a pending entry to a consumer and writes it to the reply.
func (c *Ctx) redeliver(key []byte, s *stream.Stream, g *stream.Group, to *stream.Consumer, id stream.ID) {
	p, _ := g.Pending(id)
	mark := len(c.Out.Buf)
	c.replyEntryOf(s, id)
	c.extendEntry(mark, max(c.Now-p.DeliveredAt, 0), p.Deliveries)
	g.Deliver(id, to, c.Now, nextDelivery(p.Deliveries))
	to.ActiveAt = c.Now
	p, _ = g.Pending(id)
	c.claimEffect(key, g, id, nil, p)
}

// extendEntry appends the idle time and delivery count of XREADGROUP CLAIM to the entry written at
// mark.
func (c *Ctx) extendEntry(mark int, idleMS int64, deliveries uint64) {
	c.endArray(mark, 4)
	c.Out.Int(idleMS)
	c.Out.Int(int64(deliveries))
}
