package node

import (
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/replyversion"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/config"
)

// listTimeSlice is the time budget for indexing keys by slot in one event-loop iteration.
const listTimeSlice = time.Millisecond

// readOnlyCommands returns the CLUSTER subcommands that do not change state.
func (n *Node) readOnlyCommands() []command.Row {
	return []command.Row{
		{Name: "CLUSTER INFO", Run: func(ctx *command.Ctx) error {
			ctx.Out.Verbatim("txt", n.Info())
			return nil
		}},
		{Name: "CLUSTER MYID", Run: func(ctx *command.Ctx) error {
			ctx.Out.BulkString(n.Myself().ID)
			return nil
		}},
		{Name: "CLUSTER MYSHARDID", Run: func(ctx *command.Ctx) error {
			ctx.Out.BulkString(n.Myself().Shard)
			return nil
		}},
		{Name: "CLUSTER NODES", Run: n.cmdClusterNodes},
		{Name: "CLUSTER SLOTS", Run: n.cmdClusterSlots},
		{Name: "CLUSTER SHARDS", Run: n.cmdClusterShards},
		{Name: "CLUSTER LINKS", Run: n.cmdClusterLinks},
		{Name: "CLUSTER REPLICAS", Run: n.cmdClusterReplicas},
		{Name: "CLUSTER SLAVES", Run: n.cmdClusterReplicas},
		{Name: "CLUSTER COUNT-FAILURE-REPORTS", Run: n.cmdFailureReports},
		{Name: "CLUSTER SLOT-STATS", Run: n.cmdSlotStats},
		{Name: "CLUSTER KEYSLOT", Run: cmdKeySlot},
		{Name: "CLUSTER COUNTKEYSINSLOT", Run: n.cmdCountKeysInSlot},
		{Name: "CLUSTER GETKEYSINSLOT", Run: n.cmdGetKeysInSlot},
	}
}

// otherPort reports whether to advertise Address.OtherPort to c. That is the case if c uses TLS and the
// cluster bus does not, or vice versa.
func (n *Node) otherPort(c Client) bool { return c.CameByTLS() != n.cfg.TLS.Cluster }

// CLUSTER NODES
func (n *Node) cmdClusterNodes(ctx *command.Ctx) error {
	lines := n.Lines(n.Nodes(), n.otherPort(clientOf(ctx)))
	ctx.Out.Verbatim("txt", strings.Join(lines, "\n")+"\n")
	return nil
}

// CLUSTER REPLICAS node-id
func (n *Node) cmdClusterReplicas(ctx *command.Ctx) error {
	node := n.Node(string(ctx.Args[2]))
	switch {
	case node == nil:
		return resp.Errorf("ERR Unknown node %s", ctx.Args[2])
	case !node.IsMaster():
		return resp.Errorf("ERR The specified node is not a master")
	}
	lines := n.Lines(n.Replicas(node), n.otherPort(clientOf(ctx)))
	ctx.Out.Array(len(lines))
	for _, line := range lines {
		ctx.Out.BulkString(line)
	}
	return nil
}

// CLUSTER SLOTS
func (n *Node) cmdClusterSlots(ctx *command.Ctx) error {
	ranges := n.Ranges()
	ctx.Out.Array(len(ranges))
	for _, r := range ranges {
		nodes := []*cluster.Node{r.Owner}
		for _, node := range n.Replicas(r.Owner) {
			if node.Flags&cluster.Failed == 0 && n.OffsetOf(node) != 0 && (node.Connected || node == n.Myself()) {
				nodes = append(nodes, node)
			}
		}
		ctx.Out.Array(2 + len(nodes))
		ctx.Out.Int(int64(r.First))
		ctx.Out.Int(int64(r.Last))
		for _, node := range nodes {
			n.writeNode(ctx, node)
		}
	}
	return nil
}

// writeNode writes a CLUSTER SLOTS node entry: endpoint, port, ID and address metadata.
func (n *Node) writeNode(ctx *command.Ctx, node *cluster.Node) {
	host, port := n.endpointOf(clientOf(ctx), node)
	o, kind := ctx.Out, n.cfg.ClusterEndpointType
	o.Array(3 + n.cfg.ReplyVersion.Count(replyversion.Redis70, 1))
	if kind == config.EndpointUnknown {
		o.Null()
	} else {
		o.BulkString(host)
	}
	o.Int(int64(port))
	o.BulkString(node.ID)
	if !n.cfg.ReplyVersion.Has(replyversion.Redis70) {
		return
	}
	var more []string
	if kind != config.EndpointIP {
		more = append(more, "ip", node.IP)
	}
	if kind != config.EndpointHostname && node.Hostname != "" {
		more = append(more, "hostname", node.Hostname)
	}
	o.Map(len(more) / 2)
	for _, word := range more {
		o.BulkString(word)
	}
}

// CLUSTER SHARDS
func (n *Node) cmdClusterShards(ctx *command.Ctx) error {
	shards := n.Shards()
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
		for _, node := range shard.Nodes {
			n.writeShardNode(ctx, node)
		}
	}
	return nil
}

func (n *Node) writeShardNode(ctx *command.Ctx, node *cluster.Node) {
	host, _ := n.endpointOf(clientOf(ctx), node)
	plain, secure := node.Port, node.OtherPort
	if n.cfg.TLS.Cluster {
		plain, secure = secure, plain
	}
	role := "master"
	if !node.IsMaster() {
		role = "replica"
	}
	pairs := []any{"id", node.ID}
	if plain != 0 {
		pairs = append(pairs, "port", plain)
	}
	if secure != 0 {
		pairs = append(pairs, "tls-port", secure)
	}
	pairs = append(pairs, "ip", node.IP, "endpoint", host)
	if node.Hostname != "" {
		pairs = append(pairs, "hostname", node.Hostname)
	}
	pairs = append(pairs, "role", role, "replication-offset", int(n.OffsetOf(node)), "health", n.Health(node))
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

// Unsent returns the number of bytes queued on all bus links.
func (n *Node) Unsent() int64 { return int64(n.bus.queued) }

// CLUSTER LINKS
func (n *Node) cmdClusterLinks(ctx *command.Ctx) error {
	links := n.Links()
	o := ctx.Out
	o.Array(len(links))
	for _, l := range links {
		direction := "from"
		if l.Outbound {
			direction = "to"
		}
		events, queued := "r", l.Conn.(*busLink).queued
		if queued > 0 {
			events = "rw"
		}
		o.Map(6)
		for _, v := range []string{"direction", direction, "node", l.Node.ID, "create-time"} {
			o.BulkString(v)
		}
		o.Int(l.Since.UnixMilli())
		o.BulkString("events")
		o.BulkString(events)
		o.BulkString("send-buffer-allocated")
		o.Int(int64(queued))
		o.BulkString("send-buffer-used")
		o.Int(int64(queued))
	}
	return nil
}

// CLUSTER COUNT-FAILURE-REPORTS node-id
func (n *Node) cmdFailureReports(ctx *command.Ctx) error {
	reports, err := n.FailureReports(string(ctx.Args[2]))
	if err != nil {
		return resp.NewError("ERR " + err.Error())
	}
	ctx.Out.Int(int64(reports))
	return nil
}

// CLUSTER KEYSLOT key
func cmdKeySlot(ctx *command.Ctx) error {
	ctx.Out.Int(int64(slot.Of(ctx.Args[2])))
	return nil
}

// CLUSTER COUNTKEYSINSLOT slot
func (n *Node) cmdCountKeysInSlot(ctx *command.Ctx) error {
	number, ok := resp.ParseInt(ctx.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	if number < 0 || number >= slot.Count {
		return resp.Errorf("ERR Invalid slot")
	}
	ctx.Out.Int(int64(n.slotLen(int(number))))
	return nil
}

// CLUSTER GETKEYSINSLOT slot count
func (n *Node) cmdGetKeysInSlot(ctx *command.Ctx) error {
	number, ok1 := resp.ParseInt(ctx.Args[2])
	limit, ok2 := resp.ParseInt(ctx.Args[3])
	if !ok1 || !ok2 {
		return resp.ErrNotInteger
	}
	if number < 0 || number >= slot.Count || limit < 0 {
		return resp.Errorf("ERR Invalid slot or number of keys")
	}
	db, c := n.space.DB(0), clientOf(ctx)
	count := int(min(limit, maxSlotKeys))
	more := n.loop.Within(listTimeSlice)
	if !c.MayWait() {
		more = nil
	}
	if n.slotLen(int(number)) == 0 || db.ListSlots(more) {
		return n.writeSlotKeys(ctx.Out, int(number), count)
	}
	disconnected := false
	respond := c.Later(func() { disconnected = true })
	// list indexes keys by slot for one time slice per event-loop iteration, and replies when the index
	// is complete.
	var list func()
	list = func() {
		switch {
		case disconnected:
		case db.ListSlots(n.loop.Within(listTimeSlice)):
			respond(func() error { return n.writeSlotKeys(ctx.Out, int(number), count) })
		default:
			n.loop.After(time.Microsecond, list)
		}
	}
	n.loop.After(time.Microsecond, list)
	return nil
}

// maxSlotKeys is an upper bound on the number of keys in a slot.
const maxSlotKeys = 1 << 32

func (n *Node) writeSlotKeys(o *resp.Writer, number, count int) error {
	total := n.slotLen(number)
	if o.Array(min(count, total)); total > 0 {
		n.space.DB(0).SlotKeys(number, count, func(key []byte) { o.Bulk(key) })
	}
	return nil
}

// CLUSTER HELP
func cmdClusterHelp(ctx *command.Ctx) error {
	ctx.Help(
		"ADDSLOTS <slot> [<slot> ...]",
		"    Assign unassigned slots to this node.",
		"ADDSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
		"    Like ADDSLOTS, for inclusive slot ranges.",
		"BUMPEPOCH",
		"    Give this node the highest config epoch.",
		"CANCELSLOTMIGRATIONS",
		"    Cancel this node's outgoing slot migrations.",
		"COUNT-FAILURE-REPORTS <node-id>",
		"    Count the masters that report a node as failing.",
		"COUNTKEYSINSLOT <slot>",
		"    Count the keys of a slot on this node.",
		"DELSLOTS <slot> [<slot> ...]",
		"    Mark slots as unassigned in this node's view.",
		"DELSLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...]",
		"    Like DELSLOTS, for inclusive slot ranges.",
		"FAILOVER [FORCE|TAKEOVER]",
		"    Make this replica the master of its shard.",
		"FANOUT LOCAL",
		"    Limit the search and time series commands of this connection to this node.",
		"FLUSHSLOTS",
		"    Unassign all slots of this node, which must have no keys.",
		"FORGET <node-id>",
		"    Remove another node.",
		"FREE [FORCE <sentinels-id>]",
		"    End sentinel supervision and re-enable elections, after the sentinels are lost.",
		"GETKEYSINSLOT <slot> <count>",
		"    Return up to <count> keys of a slot on this node.",
		"GETSLOTMIGRATIONS",
		"    List this node's incoming and outgoing slot migrations.",
		"INFO",
		"    Show the state of the cluster.",
		"KEYSLOT <key>",
		"    Show the slot of a key.",
		"LINKS",
		"    Show the connections to other nodes.",
		"MEET <ip> <port> [<bus-port>]",
		"    Join the cluster of another node.",
		"MIGRATESLOTS SLOTSRANGE <start slot> <end slot> [<start slot> <end slot> ...] NODE <node-id> [SLOTSRANGE ...]",
		"    Atomically migrate slots and their keys to another master.",
		"MIGRATION IMPORT <start slot> <end slot> [...] | STATUS (ID <id>|ALL) | CANCEL (ID <id>|ALL)",
		"    Import slots from another master, or show or cancel migrations.",
		"MYID",
		"    Show this node's ID.",
		"MYSHARDID",
		"    Show this node's shard ID.",
		"NODES",
		"    List the nodes in nodes.conf format.",
		"REPLICAS <node-id>",
		"    List the replicas of a node.",
		"REPLICATE <node-id>",
		"    Make this node a replica.",
		"RESET [HARD|SOFT]",
		"    Forget all other nodes and slots. HARD also resets the node ID and epochs.",
		"SAVECONFIG",
		"    Write nodes.conf.",
		"SET-CONFIG-EPOCH <epoch>",
		"    Set the initial config epoch of a new node.",
		"SETSLOT <slot> (IMPORTING <node-id>|MIGRATING <node-id>|STABLE|NODE <node-id>)",
		"    Set a slot's migration state or owner.",
		"SHARDS",
		"    Show each master with its slots and replicas.",
		"SLOT-STATS SLOTSRANGE <start slot> <end slot> | ORDERBY key-count [LIMIT <count>] [ASC|DESC]",
		"    Show the number of keys in the slots of this shard.",
		"SLOTS",
		"    Show the mapping of slots to nodes.",
	)
	return nil
}
