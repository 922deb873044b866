package server

import (
	"strconv"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

const (
	blockedSlots = "slots" // for the keys of slots to be listed
	// listSlice is how long the loop looks for the keys of slots in one turn.
	listSlice = time.Millisecond
)

// clusterViews are the subcommands of CLUSTER that change nothing.
func (s *Server) clusterViews() []command.Row {
	return []command.Row{
		{Name: "CLUSTER INFO", Run: func(ctx *command.Ctx) error {
			ctx.Out.Verbatim("txt", s.cluster.Info())
			return nil
		}},
		{Name: "CLUSTER MYID", Run: func(ctx *command.Ctx) error {
			ctx.Out.BulkString(s.cluster.Myself().ID)
			return nil
		}},
		{Name: "CLUSTER MYSHARDID", Run: func(ctx *command.Ctx) error {
			ctx.Out.BulkString(s.cluster.Myself().Shard)
			return nil
		}},
		{Name: "CLUSTER NODES", Run: s.cmdClusterNodes},
		{Name: "CLUSTER SLOTS", Run: s.cmdClusterSlots},
		{Name: "CLUSTER SHARDS", Run: s.cmdClusterShards},
		{Name: "CLUSTER LINKS", Run: s.cmdClusterLinks},
		{Name: "CLUSTER REPLICAS", Run: s.cmdClusterReplicas},
		{Name: "CLUSTER SLAVES", Run: s.cmdClusterReplicas},
		{Name: "CLUSTER COUNT-FAILURE-REPORTS", Run: s.cmdFailureReports},
		{Name: "CLUSTER KEYSLOT", Run: cmdKeySlot},
		{Name: "CLUSTER COUNTKEYSINSLOT", Run: s.cmdCountKeysInSlot},
		{Name: "CLUSTER GETKEYSINSLOT", Run: s.cmdGetKeysInSlot},
	}
}

// cameByTLS reports whether the session came to the port for TLS.
func (c *session) cameByTLS() bool {
	tls := c.srv.cfg.TLSPort
	return c.conn != nil && tls != 0 && strings.HasSuffix(c.conn.LocalAddr(), ":"+strconv.Itoa(tls))
}

// otherPort reports whether a client is told the other port of nodes: it came without TLS and
// the bus has it, or the reverse.
func (c *session) otherPort() bool { return c.cameByTLS() != c.srv.cfg.TLS.Cluster }

// CLUSTER NODES
func (s *Server) cmdClusterNodes(ctx *command.Ctx) error {
	lines := s.cluster.Lines(s.cluster.Nodes(), sessionOf(ctx).otherPort())
	ctx.Out.Verbatim("txt", strings.Join(lines, "\n")+"\n")
	return nil
}

// CLUSTER REPLICAS node-id
func (s *Server) cmdClusterReplicas(ctx *command.Ctx) error {
	n := s.cluster.Node(string(ctx.Args[2]))
	switch {
	case n == nil:
		return resp.Errorf("ERR Unknown node %s", ctx.Args[2])
	case !n.IsMaster():
		return resp.Errorf("ERR The specified node is not a master")
	}
	lines := s.cluster.Lines(s.cluster.Replicas(n), sessionOf(ctx).otherPort())
	ctx.Out.Array(len(lines))
	for _, line := range lines {
		ctx.Out.BulkString(line)
	}
	return nil
}

// CLUSTER SLOTS
func (s *Server) cmdClusterSlots(ctx *command.Ctx) error {
	ranges := s.cluster.Ranges()
	ctx.Out.Array(len(ranges))
	for _, r := range ranges {
		nodes := []*cluster.Node{r.Owner}
		for _, n := range s.cluster.Replicas(r.Owner) {
			if n.Flags&cluster.Failed == 0 && s.cluster.OffsetOf(n) != 0 {
				nodes = append(nodes, n)
			}
		}
		ctx.Out.Array(2 + len(nodes))
		ctx.Out.Int(int64(r.First))
		ctx.Out.Int(int64(r.Last))
		for _, n := range nodes {
			s.writeNode(ctx, n)
		}
	}
	return nil
}

// writeNode describes a node as CLUSTER SLOTS does: where it is, its id, and what else there
// is to know of its address.
func (s *Server) writeNode(ctx *command.Ctx, n *cluster.Node) {
	host, port := s.cluster.endpointOf(sessionOf(ctx), n)
	o, kind := ctx.Out, s.cfg.ClusterEndpointType
	o.Array(4)
	if kind == config.EndpointUnknown {
		o.Null()
	} else {
		o.BulkString(host)
	}
	o.Int(int64(port))
	o.BulkString(n.ID)
	var more []string
	if kind != config.EndpointIP {
		more = append(more, "ip", n.IP)
	}
	if kind != config.EndpointHostname && n.Hostname != "" {
		more = append(more, "hostname", n.Hostname)
	}
	o.Map(len(more) / 2)
	for _, word := range more {
		o.BulkString(word)
	}
}

// CLUSTER SHARDS
func (s *Server) cmdClusterShards(ctx *command.Ctx) error {
	shards := s.cluster.Shards()
	ctx.Out.Array(len(shards))
	for _, shard := range shards {
		ctx.Out.Map(2)
		ctx.Out.BulkString("slots")
		ctx.Out.Array(2 * len(shard.Slots))
		for _, r := range shard.Slots {
			ctx.Out.Int(int64(r.First))
			ctx.Out.Int(int64(r.Last))
		}
		ctx.Out.BulkString("nodes")
		ctx.Out.Array(len(shard.Nodes))
		for _, n := range shard.Nodes {
			s.writeShardNode(ctx, n)
		}
	}
	return nil
}

func (s *Server) writeShardNode(ctx *command.Ctx, n *cluster.Node) {
	host, _ := s.cluster.endpointOf(sessionOf(ctx), n)
	plain, secure := n.Port, n.OtherPort
	if s.cfg.TLS.Cluster {
		plain, secure = secure, plain
	}
	role := "master"
	if !n.IsMaster() {
		role = "replica"
	}
	pairs := []any{"id", n.ID}
	if plain != 0 {
		pairs = append(pairs, "port", plain)
	}
	if secure != 0 {
		pairs = append(pairs, "tls-port", secure)
	}
	pairs = append(pairs, "ip", n.IP, "endpoint", host)
	if n.Hostname != "" {
		pairs = append(pairs, "hostname", n.Hostname)
	}
	pairs = append(pairs, "role", role, "replication-offset", int(s.cluster.OffsetOf(n)), "health", s.cluster.Health(n))
	ctx.Out.Map(len(pairs) / 2)
	for _, v := range pairs {
		switch v := v.(type) {
		case int:
			ctx.Out.Int(int64(v))
		case string:
			ctx.Out.BulkString(v)
		}
	}
}

// CLUSTER LINKS
func (s *Server) cmdClusterLinks(ctx *command.Ctx) error {
	links := s.cluster.Links()
	o := ctx.Out
	o.Array(len(links))
	for _, l := range links {
		direction := "from"
		if l.Outbound {
			direction = "to"
		}
		o.Map(6)
		for _, v := range []string{"direction", direction, "node", l.Node.ID, "create-time"} {
			o.BulkString(v)
		}
		o.Int(l.Since.UnixMilli())
		o.BulkString("events")
		o.BulkString("r")
		o.BulkString("send-buffer-allocated")
		o.Int(0)
		o.BulkString("send-buffer-used")
		o.Int(0)
	}
	return nil
}

// CLUSTER COUNT-FAILURE-REPORTS node-id
func (s *Server) cmdFailureReports(ctx *command.Ctx) error {
	n, err := s.cluster.FailureReports(string(ctx.Args[2]))
	if err != nil {
		return resp.NewError("ERR " + err.Error())
	}
	ctx.Out.Int(int64(n))
	return nil
}

// CLUSTER KEYSLOT key
func cmdKeySlot(ctx *command.Ctx) error {
	ctx.Out.Int(int64(slot.Of(ctx.Args[2])))
	return nil
}

// CLUSTER COUNTKEYSINSLOT slot
func (s *Server) cmdCountKeysInSlot(ctx *command.Ctx) error {
	n, ok := resp.ParseInt(ctx.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	if n < 0 || n >= slot.Count {
		return resp.Errorf("ERR Invalid slot")
	}
	ctx.Out.Int(int64(s.cluster.slotLen(int(n))))
	return nil
}

// CLUSTER GETKEYSINSLOT slot count
func (s *Server) cmdGetKeysInSlot(ctx *command.Ctx) error {
	number, ok1 := resp.ParseInt(ctx.Args[2])
	n, ok2 := resp.ParseInt(ctx.Args[3])
	if !ok1 || !ok2 {
		return resp.ErrNotInteger
	}
	if number < 0 || number >= slot.Count || n < 0 {
		return resp.Errorf("ERR Invalid slot or number of keys")
	}
	db, c := s.space.DB(0), sessionOf(ctx)
	count := int(min(n, slotKeysMost))
	more := s.loop.Within(listSlice)
	if !c.mayWait() {
		more = nil
	}
	if s.cluster.slotLen(int(number)) == 0 || db.ListSlots(more) {
		s.writeSlotKeys(&c.out, int(number), count)
		return nil
	}
	c.blockFor(&blocked{kind: blockedSlots}, 0)
	s.listSlotsFor(c, c.blocked, func() { s.writeSlotKeys(&c.out, int(number), count) })
	return nil
}

// slotKeysMost stands for all keys that a slot can have.
const slotKeysMost = 1 << 32

// listSlotsFor looks for the keys of slots, a slice a turn, and then answers the session.
func (s *Server) listSlotsFor(c *session, b *blocked, reply func()) {
	s.loop.After(time.Microsecond, func() {
		switch {
		case c.blocked != b: // it is gone
		case s.space.DB(0).ListSlots(s.loop.Within(listSlice)):
			c.endWait(reply)
		default:
			s.listSlotsFor(c, b, reply)
		}
	})
}

func (s *Server) writeSlotKeys(o *resp.Writer, number, count int) {
	db, there := s.space.DB(0), s.cluster.slotLen(number)
	if there == 0 {
		o.Array(0)
		return
	}
	o.Array(min(count, there))
	db.SlotKeys(number, count, func(key []byte) { o.Bulk(key) })
}

// CLUSTER HELP
func cmdClusterHelp(ctx *command.Ctx) error {
	ctx.Help(
		"ADDSLOTS <slot> [<slot> ...]",
		"    Give slots without an owner to this node.",
		"ADDSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
		"    ADDSLOTS for all slots from a first to a last one.",
		"BUMPEPOCH",
		"    Make this node's claim to its slots the newest.",
		"CANCELSLOTMIGRATIONS",
		"    End the moves of slots from this node.",
		"COUNT-FAILURE-REPORTS <node-id>",
		"    Count the masters that say that a node has failed.",
		"COUNTKEYSINSLOT <slot>",
		"    Count the keys of a slot on this node.",
		"DELSLOTS <slot> [<slot> ...]",
		"    Forget who owns slots.",
		"DELSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
		"    DELSLOTS for all slots from a first to a last one.",
		"FAILOVER [FORCE|TAKEOVER]",
		"    Make this replica the master of its shard.",
		"FLUSHSLOTS",
		"    Forget the slots of this node, which must be empty.",
		"FORGET <node-id>",
		"    Remove another node.",
		"FREE",
		"    Let votes decide again, after the loss of the sentinels that led this node.",
		"GETKEYSINSLOT <slot> <count>",
		"    Name up to <count> keys of a slot on this node.",
		"GETSLOTMIGRATIONS",
		"    List the moves of slots from and to this node.",
		"INFO",
		"    Show the state of the cluster.",
		"KEYSLOT <key>",
		"    Show the slot of a key.",
		"LINKS",
		"    Show the connections to other nodes.",
		"MEET <ip> <port> [<bus-port>]",
		"    Join the cluster of another node.",
		"MIGRATESLOTS SLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...] NODE <node-id> [SLOTSRANGE ...]",
		"    Move slots with their keys to another master.",
		"MYID",
		"    Show the id of this node.",
		"MYSHARDID",
		"    Show the id that this node shares with its master or replicas.",
		"NODES",
		"    List the nodes, in the form of nodes.conf.",
		"REPLICAS <node-id>",
		"    List the replicas of a node.",
		"REPLICATE <node-id>",
		"    Make this node a replica.",
		"RESET [HARD|SOFT]",
		"    Forget the cluster; HARD: also who this node is.",
		"SAVECONFIG",
		"    Write nodes.conf.",
		"SET-CONFIG-EPOCH <epoch>",
		"    Give a new node its first epoch.",
		"SETSLOT <slot> (IMPORTING <node-id>|MIGRATING <node-id>|STABLE|NODE <node-id>)",
		"    Open a slot, close it, or give it to a node.",
		"SHARDS",
		"    Show each master with its slots and replicas.",
		"SLOTS",
		"    Show which nodes have which slots.",
	)
	return nil
}
