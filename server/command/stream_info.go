package command

import (
	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

// streamInfoCommands returns the XINFO subcommands. See https://redis.io/docs/latest/commands/xinfo/
func streamInfoCommands() []Row {
	return []Row{
		{Name: "XINFO STREAM", Run: cmdXInfoStream},
		{Name: "XINFO GROUPS", Run: cmdXInfoGroups},
		{Name: "XINFO CONSUMERS", Run: cmdXInfoConsumers},
		{Name: "XINFO HELP", Run: cmdXInfoHelp},
	}
}

// infoStream returns the stream at Args[2]. A missing key is an error.
func (c *Ctx) infoStream() (*stream.Stream, error) {
	s, err := c.readStream(c.Args[2])
	if err == nil && s == nil {
		err = resp.ErrNoSuchKey
	}
	return s, err
}

// defaultXInfoCount is the default COUNT of XINFO STREAM FULL.
const defaultXInfoCount = 10

// XINFO STREAM key [FULL [COUNT n]]
func cmdXInfoStream(c *Ctx) error {
	s, err := c.infoStream()
	if err != nil {
		return err
	}
	o := c.Args[3:]
	switch {
	case len(o) == 0:
		c.replyStreamInfo(s)
		return nil
	case len(o) != 1 && len(o) != 3, !resp.Is(o[0], "FULL"), len(o) == 3 && !resp.Is(o[1], "COUNT"):
		return c.errSubcommand()
	}
	count := int64(defaultXInfoCount)
	if len(o) == 3 {
		var ok bool
		if count, ok = resp.ParseInt(o[2]); !ok {
			return resp.ErrNotInteger
		}
		if count < 0 {
			count = defaultXInfoCount
		}
	}
	c.replyStreamFull(s, int(count))
	return nil
}

func (c *Ctx) infoInt(name string, n int64) {
	c.Out.BulkString(name)
	c.Out.Int(n)
}

func (c *Ctx) infoID(name string, id stream.ID) {
	c.Out.BulkString(name)
	c.replyID(id)
}

// replyStreamHead begins the map of XINFO STREAM. The caller adds more pairs.
func (c *Ctx) replyStreamHead(s *stream.Stream, more int) {
	v := c.Opt.ReplyVersion
	c.Out.Map(4 + v.Count(replyversion.Redis70, 3) + v.Count(replyversion.Redis86, 6) + more)
	c.infoInt("length", int64(s.Len()))
	c.infoInt("radix-tree-keys", int64(s.Nodes()))
	c.infoInt("radix-tree-nodes", int64(s.RadixNodes()))
	c.infoID("last-generated-id", s.LastID())
	if v.Has(replyversion.Redis70) {
		c.infoID("max-deleted-entry-id", s.MaxDeletedID())
		c.infoInt("entries-added", int64(s.Added()))
		c.infoID("recorded-first-entry-id", s.FirstID())
	}
	if v.Has(replyversion.Redis86) {
		c.replyIdempotence(s)
	}
}

func (c *Ctx) replyStreamInfo(s *stream.Stream) {
	c.replyStreamHead(s, 3)
	c.infoInt("groups", int64(len(s.Groups())))
	c.Out.BulkString("first-entry")
	it := s.Range(c.Streams, stream.ID{}, stream.MaxID)
	c.replyEntryOrNull(&it)
	c.Out.BulkString("last-entry")
	it = s.RevRange(c.Streams, stream.ID{}, stream.MaxID)
	c.replyEntryOrNull(&it)
}

func (c *Ctx) replyEntryOrNull(it *stream.Iter) {
	if it.Next() {
		c.replyEntry(it)
		return
	}
	c.Out.Null()
}

func (c *Ctx) replyStreamFull(s *stream.Stream, count int) {
	c.replyStreamHead(s, 2)
	c.Out.BulkString("entries")
	c.replyNew(s, stream.ID{}, count)
	c.Out.BulkString("groups")
	c.Out.Array(len(s.Groups()))
	for _, g := range s.Groups() {
		c.replyGroupFull(s, g, count)
	}
}

func (c *Ctx) replyGroupFull(s *stream.Stream, g *stream.Group, count int) {
	v := c.Opt.ReplyVersion
	c.Out.Map(5 + v.Count(replyversion.Redis70, 2) + v.Count(replyversion.Redis88, 1))
	c.Out.BulkString("name")
	c.Out.Bulk(g.Name())
	c.replyProgress(s, g)
	c.infoInt("pel-count", int64(g.PendingCount()))
	if v.Has(replyversion.Redis88) {
		c.infoInt("nacked-count", int64(g.ReleasedCount()))
	}
	c.Out.BulkString("pending")
	mark, n := c.beginArray(), 0
	for id, p := range g.All(stream.ID{}) {
		c.Out.Array(4)
		c.replyID(id)
		c.Out.Bulk(g.Holder(*p).Name())
		c.Out.Int(p.DeliveredAt)
		c.Out.Int(int64(p.Deliveries))
		if n++; n == count {
			break
		}
	}
	c.endArray(mark, n)
	c.Out.BulkString("consumers")
	c.Out.Array(g.ConsumerCount())
	for consumer := range g.Consumers() {
		c.replyConsumerFull(g, consumer, count)
	}
}

// replyProgress writes the last-delivered-id, entries-read and lag fields of a group.
func (c *Ctx) replyProgress(s *stream.Stream, g *stream.Group) {
	c.infoID("last-delivered-id", g.LastID)
	if !c.Opt.ReplyVersion.Has(replyversion.Redis70) {
		return
	}
	c.Out.BulkString("entries-read")
	if g.EntriesRead == stream.ReadUnknown {
		c.Out.Null()
	} else {
		c.Out.Int(g.EntriesRead)
	}
	c.Out.BulkString("lag")
	if lag, ok := s.Lag(g); ok {
		c.Out.Int(lag)
	} else {
		c.Out.Null()
	}
}

func (c *Ctx) replyConsumerFull(g *stream.Group, of *stream.Consumer, count int) {
	c.Out.Map(4 + c.Opt.ReplyVersion.Count(replyversion.Redis72, 1))
	c.Out.BulkString("name")
	c.Out.Bulk(of.Name())
	c.infoInt("seen-time", of.SeenAt)
	if c.Opt.ReplyVersion.Has(replyversion.Redis72) {
		c.infoInt("active-time", of.ActiveAt)
	}
	c.infoInt("pel-count", int64(of.PendingCount()))
	c.Out.BulkString("pending")
	mark, n := c.beginArray(), 0
	held := g.Held(of, stream.ID{})
	for id, p, more := held.Next(); more; id, p, more = held.Next() {
		c.Out.Array(3)
		c.replyID(id)
		c.Out.Int(p.DeliveredAt)
		c.Out.Int(int64(p.Deliveries))
		if n++; n == count {
			break
		}
	}
	c.endArray(mark, n)
}

// XINFO GROUPS key
func cmdXInfoGroups(c *Ctx) error {
	s, err := c.infoStream()
	if err != nil {
		return err
	}
	c.Out.Array(len(s.Groups()))
	for _, g := range s.Groups() {
		c.Out.Map(4 + c.Opt.ReplyVersion.Count(replyversion.Redis70, 2))
		c.Out.BulkString("name")
		c.Out.Bulk(g.Name())
		c.infoInt("consumers", int64(g.ConsumerCount()))
		c.infoInt("pending", int64(g.PendingCount()))
		c.replyProgress(s, g)
	}
	return nil
}

// XINFO CONSUMERS key group
func cmdXInfoConsumers(c *Ctx) error {
	s, err := c.infoStream()
	if err != nil {
		return err
	}
	g := s.Group(c.Args[3])
	if g == nil {
		return errNoGroup(c.Args[3], c.Args[2])
	}
	c.Out.Array(g.ConsumerCount())
	for consumer := range g.Consumers() {
		inactive := int64(-1)
		if consumer.ActiveAt != -1 {
			inactive = c.Now - consumer.ActiveAt
		}
		c.Out.Map(3 + c.Opt.ReplyVersion.Count(replyversion.Redis72, 1))
		c.Out.BulkString("name")
		c.Out.Bulk(consumer.Name())
		c.infoInt("pending", int64(consumer.PendingCount()))
		c.infoInt("idle", max(c.Now-consumer.SeenAt, 0))
		if c.Opt.ReplyVersion.Has(replyversion.Redis72) {
			c.infoInt("inactive", inactive)
		}
	}
	return nil
}

// XINFO HELP
func cmdXInfoHelp(c *Ctx) error {
	c.Help(
		"CONSUMERS <key> <groupname>",
		"    List the consumers of a group.",
		"GROUPS <key>",
		"    List the groups of a stream.",
		"STREAM <key> [FULL [COUNT <count>]",
		"    Show information about a stream. FULL includes its entries and groups.",
	)
	return nil
}
