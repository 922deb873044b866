package command

import (
	"slices"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// readOptions holds the arguments of XREAD and XREADGROUP.
type readOptions struct {
	count           int // maximum entries per stream; 0 means no limit
	blocks          bool
	timeout         time.Duration
	noAck           bool
	claims          bool
	minIdle         int64         // CLAIM minimum idle time, in ms
	retry           time.Duration // time until a pending entry becomes claimable, or 0
	group, consumer []byte        // nil for XREAD
	keys, idArgs    [][]byte
	ids             []stream.ID // exclusive start ID for each key
}

var (
	errReadGroup    = resp.NewError("ERR The GROUP option is only supported by XREADGROUP. You called XREAD instead.")
	errReadNoAck    = resp.NewError("ERR The NOACK option is only supported by XREADGROUP. You called XREAD instead.")
	errMissingGroup = resp.NewError("ERR Missing GROUP option for XREADGROUP")
	errReadNew      = resp.NewError("ERR The > ID can be specified only when calling XREADGROUP using the GROUP <group> <consumer> option.")
	errGroupDollar  = resp.NewError("ERR The $ ID is meaningless in the context of XREADGROUP: you want to read the history of this consumer by specifying a proper ID, or use the > ID to get new messages. The $ ID would just return an empty result set.")
)

// parseRead parses the options of XREAD, or of XREADGROUP.
func (c *Ctx) parseRead(group bool) (o readOptions, err error) {
	args := c.Args[1:]
	for ; len(args) > 0 && o.keys == nil; args = args[1:] {
		consumed := 0
		switch more := len(args) - 1; {
		case more > 0 && resp.Is(args[0], "STREAMS"):
			if o.keys, o.idArgs, err = c.splitStreams(args[1:], group); err != nil {
				return o, err
			}
		case more > 0 && resp.Is(args[0], "BLOCK"):
			o.timeout, err = c.TimeoutMillis(args[1])
			o.blocks, consumed = true, 1
		case more > 0 && resp.Is(args[0], "COUNT"):
			n, ok := resp.ParseInt(args[1])
			if !ok {
				return o, resp.ErrNotInteger
			}
			o.count, consumed = int(max(n, 0)), 1
		case more > 1 && resp.Is(args[0], "GROUP"):
			if !group {
				return o, errReadGroup
			}
			o.group, o.consumer, consumed = args[1], args[2], 2
		case more > 0 && resp.Is(args[0], "CLAIM"):
			consumed, err = 1, o.parseClaim(args[1], group)
		case resp.Is(args[0], "NOACK"):
			if !group {
				return o, errReadNoAck
			}
			o.noAck = true
		default:
			return o, resp.ErrSyntax
		}
		if err != nil {
			return o, err
		}
		args = args[consumed:]
	}
	switch {
	case o.keys == nil:
		return o, resp.ErrSyntax
	case group && o.group == nil:
		return o, errMissingGroup
	}
	return o, nil
}

func (c *Ctx) splitStreams(args [][]byte, group bool) (keys, ids [][]byte, err error) {
	n := len(args) / 2
	if len(args)%2 == 0 {
		return args[:n], args[n:], nil
	}
	symbol := '$'
	if group {
		symbol = '>'
	}
	return nil, nil, resp.Errorf("ERR Unbalanced '%s' list of streams: for each stream key an ID or '%c' must be specified.", c.Cmd.Full, symbol)
}

// XREAD [COUNT n] [BLOCK ms] STREAMS key [key …] id [id …]
func cmdXRead(c *Ctx) error {
	o, err := c.parseRead(false)
	if err != nil {
		return err
	}
	o.ids = c.scratchIDs(len(o.keys))
	for i, key := range o.keys {
		s, err := c.readStream(key)
		if err != nil {
			return err
		}
		if o.ids[i], err = c.readAfter(s, o.idArgs[i]); err != nil {
			return err
		}
	}
	mark, n := c.beginArray(), 0
	for i, key := range o.keys {
		s, err := c.readStream(key)
		if err != nil {
			return err
		}
		if s == nil {
			continue
		}
		last, nonEmpty := s.LastValid(c.Streams)
		if !nonEmpty || !o.ids[i].Less(last) {
			continue
		}
		from, _ := o.ids[i].Next()
		c.beginStream(key)
		c.replyNew(s, from, o.count)
		n++
	}
	return c.endRead(mark, n, &o)
}

// readAfter resolves an ID argument of XREAD to the exclusive start ID. s is nil if the key is missing.
func (c *Ctx) readAfter(s *stream.Stream, arg []byte) (id stream.ID, err error) {
	switch {
	case isChar(arg, '>'):
		return id, errReadNew
	case !isChar(arg, '$') && !isChar(arg, '+'):
		return parseID(arg, 0)
	case s == nil:
		return id, nil
	}
	if last, nonEmpty := s.LastValid(c.Streams); nonEmpty && isChar(arg, '+') {
		id, _ = last.Prev()
		return id, nil
	}
	return s.LastID(), nil
}

// beginStream writes the header and key of one stream's section of the reply.
func (c *Ctx) beginStream(key []byte) {
	if !c.Out.RESP3 {
		c.Out.Array(2)
	}
	c.Out.Bulk(key)
}

func (c *Ctx) replyNew(s *stream.Stream, from stream.ID, count int) {
	mark, n := c.beginArray(), 0
	for it := s.Range(c.Streams, from, stream.MaxID); it.Next(); {
		c.replyEntry(&it)
		if n++; n == count {
			break
		}
	}
	c.endArray(mark, n)
}

// endRead completes the reply of n streams that starts at mark. If n is 0, it blocks the client or
// replies with null.
func (c *Ctx) endRead(mark, n int, o *readOptions) error {
	if n > 0 {
		c.endArray(mark, n)
		if c.Out.RESP3 {
			c.Out.Buf[mark] = '%'
		}
		return nil
	}
	c.Out.Buf = c.Out.Buf[:mark]
	if !o.blocks || !c.Block(o.wait(c.Args)) {
		c.Out.NullArray()
	}
	return nil
}

// wait returns the Wait for a blocked read. The XREAD arguments $ and + are pinned to the IDs they
// resolved to.
func (o *readOptions) wait(args [][]byte) Wait {
	w := Wait{Kind: keyspace.Stream, Keys: o.keys, Timeout: o.timeout, OrGone: o.group != nil, Retry: o.retry}
	for i, arg := range o.idArgs {
		if !isChar(arg, '$') && !isChar(arg, '+') {
			continue
		}
		if w.Args == nil {
			w.Args = slices.Clone(args)
		}
		w.Args[len(args)-len(o.idArgs)+i] = o.ids[i].Append(nil)
	}
	return w
}

// XREADGROUP GROUP group consumer [COUNT n] [BLOCK ms] [CLAIM min-idle-ms] [NOACK] STREAMS key [key …] id [id …]
func cmdXReadGroup(c *Ctx) error {
	o, err := c.parseRead(true)
	if err != nil {
		return err
	}
	o.ids = c.scratchIDs(len(o.keys))
	for i, key := range o.keys {
		if o.ids[i], err = c.groupReadAfter(&o, key, o.idArgs[i]); err != nil {
			return err
		}
	}
	c.NoEffect()
	mark, n := c.beginArray(), 0
	for i, key := range o.keys {
		s, err := c.editReadStream(key)
		if err != nil {
			return err
		}
		if c.readForGroup(s, &o, i) {
			n++
		}
	}
	return c.endRead(mark, n, &o)
}

// groupReadAfter returns the id after which XREADGROUP reads its consumer's pending entries, or
// MaxID if it reads new ones.
func (c *Ctx) groupReadAfter(o *readOptions, key, arg []byte) (id stream.ID, err error) {
	s, err := c.readStream(key)
	if err != nil {
		return id, err
	}
	if s == nil || s.Group(o.group) == nil {
		return id, resp.Errorf("NOGROUP No such key '%s' or consumer group '%s' in XREADGROUP with GROUP option", key, o.group)
	}
	switch {
	case isChar(arg, '$'):
		return id, errGroupDollar
	case isChar(arg, '>'):
		return stream.MaxID, nil
	}
	return parseID(arg, 0)
}

// readForGroup writes the XREADGROUP result for stream i, and reports whether it wrote anything. A read
// of pending entries always writes a result, even an empty one.
func (c *Ctx) readForGroup(s *stream.Stream, o *readOptions, i int) bool {
	key, after := o.keys[i], o.ids[i]
	g := s.EditGroup(o.group)
	consumer, isNew := c.touchConsumer(key, g, o.consumer)
	last, nonEmpty := s.LastValid(c.Streams)
	isBehind := nonEmpty && g.LastID.Less(last)
	if isNew && (o.noAck || !isBehind || after != stream.MaxID) {
		c.consumerEffect(key, g, o.consumer)
	}
	if after != stream.MaxID {
		c.AddDirty(1)
		c.beginStream(key)
		c.replyHistory(s, g, consumer, after, o.count)
		return true
	}
	var idle []stream.ID
	if o.claims {
		var wait time.Duration
		if idle, wait = c.claimable(s, g, o.minIdle, o.count); wait > 0 && (o.retry == 0 || wait < o.retry) {
			o.retry = wait
		}
	}
	if !isBehind && len(idle) == 0 {
		return false
	}
	c.AddDirty(1)
	c.beginStream(key)
	mark, n := c.beginArray(), len(idle)
	for _, id := range idle {
		c.redeliver(key, s, g, consumer, id)
	}
	if isBehind && (o.count == 0 || n < o.count) {
		n = c.deliver(s, g, consumer, o, key, n)
	}
	c.endArray(mark, n)
	return true
}

// deliver writes the entries not yet delivered to the group and, unless NOACK is set, makes them
// pending. n is the number of entries already in the reply; the new total is returned. It ends by
// propagating XGROUP SETID, because XCLAIM does not carry the entries-read counter.
func (c *Ctx) deliver(s *stream.Stream, g *stream.Group, to *stream.Consumer, o *readOptions, key []byte, n int) int {
	from, _ := g.LastID.Next()
	for it := s.Range(c.Streams, from, stream.MaxID); it.Next(); {
		id, mark := it.ID(), len(c.Out.Buf)
		s.Advance(g, id)
		if c.replyEntry(&it); o.claims {
			c.extendEntry(mark, 0, 0)
		}
		if !o.noAck {
			g.Deliver(id, to, c.Now, 1)
			to.ActiveAt = c.Now
			p, _ := g.Pending(id)
			c.claimEffect(key, g, id, nil, p)
		}
		if n++; n == o.count {
			break
		}
	}
	c.groupIDEffect(key, g)
	return n
}

// replyHistory replies with a consumer's pending entries after an id, and counts this as another
// delivery. Entries deleted since have no fields.
func (c *Ctx) replyHistory(s *stream.Stream, g *stream.Group, consumer *stream.Consumer, after stream.ID, count int) {
	mark, n := c.beginArray(), 0
	id, ok := after.Next()
	for ok && (count == 0 || n < count) {
		if id, ok = consumer.NextPending(id); !ok {
			break
		}
		if c.replyEntryOf(s, id) {
			p, _ := g.Pending(id)
			g.Deliver(id, consumer, c.Now, nextDelivery(p.Deliveries))
		} else {
			c.Out.Array(2)
			c.replyID(id)
			c.Out.NullArray()
		}
		n++
		id, ok = id.Next()
	}
	c.endArray(mark, n)
}
