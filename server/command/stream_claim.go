package command

import (
	"math"

	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// pendingOptions holds the arguments of the extended form of XPENDING.
type pendingOptions struct {
	from, to stream.ID
	count    int64
	minIdle  int64
	consumer []byte // consumer to filter by; nil means all consumers
}

func (c *Ctx) parsePending() (o pendingOptions, err error) {
	args := c.Args[3:]
	if resp.Is(args[0], "IDLE") {
		var ok bool
		if o.minIdle, ok = resp.ParseInt(args[1]); !ok {
			return o, resp.ErrNotInteger
		}
		if len(c.Args) < 8 {
			return o, resp.ErrSyntax
		}
		args = args[2:]
	}
	n, ok := resp.ParseInt(args[2])
	if !ok {
		return o, resp.ErrNotInteger
	}
	o.count = max(n, 0)
	if o.from, err = parseFrom(args[0]); err != nil {
		return o, err
	}
	if o.to, err = parseTo(args[1]); err != nil {
		return o, err
	}
	if len(args) > 3 {
		o.consumer = args[3]
	}
	return o, nil
}

// XPENDING key group [[IDLE ms] start end count [consumer]]
func cmdXPending(c *Ctx) error {
	n := len(c.Args)
	if n != 3 && (n < 6 || n > 9) {
		return resp.ErrSyntax
	}
	var o pendingOptions
	var err error
	if n > 3 {
		if o, err = c.parsePending(); err != nil {
			return err
		}
	}
	s, err := c.readStream(c.Args[1])
	if err != nil {
		return err
	}
	var g *stream.Group
	if s != nil {
		g = s.Group(c.Args[2])
	}
	switch {
	case g == nil:
		return errNoKeyOrGroup(c.Args[1], c.Args[2])
	case n == 3:
		c.replyPendingSummary(g)
	default:
		c.replyPending(g, &o)
	}
	return nil
}

func (c *Ctx) replyPendingSummary(g *stream.Group) {
	c.Out.Array(4)
	c.Out.Int(int64(g.PendingCount()))
	first, last, ok := g.PendingRange()
	if !ok {
		c.Out.Null()
		c.Out.Null()
		c.Out.NullArray()
		return
	}
	c.replyID(first)
	c.replyID(last)
	mark, n := c.beginArray(), 0
	for consumer := range g.Consumers() {
		if consumer.PendingCount() == 0 {
			continue
		}
		c.Out.Array(2)
		c.Out.Bulk(consumer.Name())
		c.Out.BulkInt(int64(consumer.PendingCount()))
		n++
	}
	c.endArray(mark, n)
}

func (c *Ctx) replyPending(g *stream.Group, o *pendingOptions) {
	var owner *stream.Consumer
	if o.consumer != nil {
		owner = g.Consumer(o.consumer)
	}
	if o.count == 0 || o.consumer != nil && owner == nil {
		c.Out.Array(0)
		return
	}
	mark, n := c.beginArray(), 0
	held := g.Held(owner, o.from)
	for int64(n) < o.count {
		id, p, more := held.Next()
		if !more || o.to.Less(id) {
			break
		}
		if o.minIdle != 0 && !p.Released() && c.Now-p.DeliveredAt < o.minIdle {
			continue
		}
		c.Out.Array(4)
		c.replyID(id)
		c.Out.Bulk(g.Holder(*p).Name())
		if p.Released() {
			c.Out.Int(-1)
		} else {
			c.Out.Int(max(c.Now-p.DeliveredAt, 0))
		}
		c.Out.Int(int64(p.Deliveries))
		n++
	}
	c.endArray(mark, n)
}

// claimOptions holds the XCLAIM arguments that follow the consumer name.
type claimOptions struct {
	minIdle    int64
	ids        []stream.ID
	delivered  int64 // Unix ms
	retryCount int64 // -1: not given
	force      bool
	justID     bool
	lastID     stream.ID
}

func (c *Ctx) parseClaim() (o claimOptions, err error) {
	var ok bool
	if o.minIdle, ok = resp.ParseInt(c.Args[4]); !ok {
		return o, resp.Errorf("ERR Invalid min-idle-time argument for XCLAIM")
	}
	o.minIdle = max(o.minIdle, 0)
	args := c.Args[5:]
	for ; len(args) > 0; args = args[1:] {
		id, err := parseID(args[0], 0)
		if err != nil {
			break
		}
		o.ids = append(o.ids, id)
	}
	o.delivered, o.retryCount = -1, -1
	for ; len(args) > 0; args = args[1:] {
		consumed, err := o.parse(args, c.Now)
		if err != nil {
			return o, err
		}
		args = args[consumed:]
	}
	if o.delivered < 0 || o.delivered > c.Now {
		o.delivered = c.Now
	}
	return o, nil
}

// parse parses the option at args[0] and returns the number of values it consumed.
func (o *claimOptions) parse(args [][]byte, now int64) (consumed int, err error) {
	number := func(into *int64, name string) (int, error) {
		n, ok := resp.ParseInt(args[1])
		if !ok {
			return 1, resp.Errorf("ERR Invalid %s option argument for XCLAIM", name)
		}
		*into = n
		return 1, nil
	}
	switch more := len(args) > 1; {
	case resp.Is(args[0], "FORCE"):
		o.force = true
	case resp.Is(args[0], "JUSTID"):
		o.justID = true
	case more && resp.Is(args[0], "IDLE"):
		consumed, err = number(&o.delivered, "IDLE")
		o.delivered = now - o.delivered
		return consumed, err
	case more && resp.Is(args[0], "TIME"):
		return number(&o.delivered, "TIME")
	case more && resp.Is(args[0], "RETRYCOUNT"):
		return number(&o.retryCount, "RETRYCOUNT")
	case more && resp.Is(args[0], "LASTID"):
		o.lastID, err = parseID(args[1], 0)
		return 1, err
	default:
		return 0, resp.Errorf("ERR Unrecognized XCLAIM option '%s'", args[0])
	}
	return 0, nil
}

// XCLAIM key group consumer min-idle-ms id [id …] [IDLE ms] [TIME unix-ms] [RETRYCOUNT n] [FORCE] [JUSTID] [LASTID id]
func cmdXClaim(c *Ctx) error {
	key := c.Args[1]
	s, err := c.editReadStream(key)
	if err != nil {
		return err
	}
	var g *stream.Group
	if s != nil {
		g = s.EditGroup(c.Args[2])
	}
	if g == nil {
		return errNoKeyOrGroup(key, c.Args[2])
	}
	o, err := c.parseClaim()
	if err != nil {
		return err
	}
	c.NoEffect()
	propagateLastID := g.LastID.Less(o.lastID)
	if propagateLastID {
		g.LastID = o.lastID
	}
	consumer, isNew := c.touchConsumer(key, g, c.Args[3])
	mark, n := c.beginArray(), 0
	for i, id := range o.ids {
		claimed, propagated := c.claim(s, g, consumer, &o, id, c.Args[5+i])
		if claimed {
			n++
		}
		propagateLastID = propagateLastID && !propagated
	}
	if propagateLastID {
		c.groupIDEffect(key, g)
		c.AddDirty(1)
	}
	if isNew && n == 0 {
		c.consumerEffect(key, g, c.Args[3])
	}
	if n > 0 && g.TracksIdle() {
		c.Host.Ready(c.DBIndex, key) // IDLE or TIME may have made an entry claimable sooner
	}
	c.endArray(mark, n)
	return nil
}

// claim transfers an entry to a consumer and writes it to the reply, if the options allow. propagated
// reports whether an XCLAIM, which carries the group's last ID, was propagated.
func (c *Ctx) claim(s *stream.Stream, g *stream.Group, to *stream.Consumer, o *claimOptions, id stream.ID, arg []byte) (claimed, propagated bool) {
	p, pending := g.Pending(id)
	if !s.Has(c.Streams, id) {
		if pending {
			c.dropDeleted(g, id, arg, p)
		}
		return false, pending && !p.Released()
	}
	switch {
	case !pending && !o.force:
		return false, false
	case !pending:
		p.Deliveries = 1
	case o.minIdle > 0 && !p.Released() && c.Now-p.DeliveredAt < o.minIdle:
		return false, false
	}
	if o.retryCount >= 0 {
		p.Deliveries = uint64(o.retryCount)
	} else if !o.justID {
		p.Deliveries = nextDelivery(p.Deliveries)
	}
	g.Deliver(id, to, o.delivered, p.Deliveries)
	to.ActiveAt = c.Now
	c.replyClaimed(s, id, o.justID)
	p, _ = g.Pending(id)
	c.claimEffect(c.Args[1], g, id, arg, p)
	c.AddDirty(1)
	return true, true
}

func (c *Ctx) replyClaimed(s *stream.Stream, id stream.ID, justID bool) {
	if justID {
		c.replyID(id)
		return
	}
	c.replyEntryOf(s, id)
}

// dropDeleted removes a deleted stream entry from the pending entries list. This is propagated as
// XCLAIM, which makes a replica drop the entry too.
func (c *Ctx) dropDeleted(g *stream.Group, id stream.ID, arg []byte, p stream.Pending) {
	if p.Released() { // the entry has no owner, and XCLAIM would create a consumer
		c.Effect(wordXACK, c.Args[1], g.Name(), id.Append(nil))
	} else {
		c.claimEffect(c.Args[1], g, id, arg, p)
	}
	c.AddDirty(1)
	g.Ack(id)
}

// autoClaimOptions holds the XAUTOCLAIM arguments that follow the consumer name.
type autoClaimOptions struct {
	minIdle int64
	from    stream.ID
	count   int64
	justID  bool
}

// XAUTOCLAIM scans at most attemptsFactor*COUNT pending entries. maxAutoClaimCount keeps that product
// from overflowing.
const (
	attemptsFactor    = 10
	maxAutoClaimCount = math.MaxInt64 / stream.IDLen
)

func (c *Ctx) parseAutoClaim() (o autoClaimOptions, err error) {
	var ok bool
	if o.minIdle, ok = resp.ParseInt(c.Args[4]); !ok {
		return o, resp.Errorf("ERR Invalid min-idle-time argument for XAUTOCLAIM")
	}
	o.minIdle = max(o.minIdle, 0)
	if o.from, err = parseFrom(c.Args[5]); err != nil {
		return o, err
	}
	o.count = 100
	args := c.Args[6:]
	for ; len(args) > 0; args = args[1:] {
		switch {
		case len(args) > 1 && resp.Is(args[0], "COUNT"):
			o.count, ok = resp.ParseInt(args[1])
			if !ok || o.count < 1 || o.count > maxAutoClaimCount {
				return o, resp.Errorf("ERR COUNT must be > 0")
			}
			args = args[1:]
		case resp.Is(args[0], "JUSTID"):
			o.justID = true
		default:
			return o, resp.ErrSyntax
		}
	}
	return o, nil
}

// XAUTOCLAIM key group consumer min-idle-ms start [COUNT n] [JUSTID]
func cmdXAutoClaim(c *Ctx) error {
	key := c.Args[1]
	e, exists := c.Read(key)
	o, err := c.parseAutoClaim()
	if err != nil {
		return err
	}
	var g *stream.Group
	s, err := c.editStreamOf(e, exists)
	if err != nil {
		return err
	}
	if s != nil {
		g = s.EditGroup(c.Args[2])
	}
	if g == nil {
		return errNoKeyOrGroup(key, c.Args[2])
	}
	c.NoEffect()
	consumer, isNew := c.touchConsumer(key, g, c.Args[3])
	if n := c.autoClaim(s, g, consumer, &o); isNew && n == 0 {
		c.consumerEffect(key, g, c.Args[3])
	}
	return nil
}

// autoClaim replies with the id to continue from, the claimed entries, and the ids of pending
// entries that were deleted from the stream. It returns how many entries were claimed.
func (c *Ctx) autoClaim(s *stream.Stream, g *stream.Group, to *stream.Consumer, o *autoClaimOptions) (n int) {
	var deleted []stream.ID
	c.Out.Array(2 + c.Opt.ReplyVersion.Count(replyversion.Redis70, 1))
	cursorAt := len(c.Out.Buf)
	mark := c.beginArray()
	id, p, more := g.NextPending(o.from)
	remaining := o.count
	for attempts := o.count * attemptsFactor; more && attempts > 0 && remaining > 0; attempts-- {
		switch {
		case !s.Has(c.Streams, id):
			c.dropDeleted(g, id, nil, p)
			deleted = append(deleted, id)
			remaining--
		case o.minIdle == 0 || p.Released() || c.Now-p.DeliveredAt >= o.minIdle:
			if !o.justID {
				p.Deliveries = nextDelivery(p.Deliveries)
			}
			g.Deliver(id, to, c.Now, p.Deliveries)
			to.ActiveAt = c.Now
			c.replyClaimed(s, id, o.justID)
			p, _ = g.Pending(id)
			c.claimEffect(c.Args[1], g, id, nil, p)
			c.AddDirty(1)
			n++
			remaining--
		}
		if id, more = id.Next(); more {
			id, p, more = g.NextPending(id)
		}
	}
	c.endArray(mark, n)
	if !more {
		id = stream.ID{}
	}
	c.insertID(cursorAt, id)
	if !c.Opt.ReplyVersion.Has(replyversion.Redis70) {
		return n
	}
	c.Out.Array(len(deleted))
	for _, id := range deleted {
		c.replyID(id)
	}
	return n
}
