package node

import (
	"errors"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
)

// sentinelCommands returns the CLUSTER subcommands that supervising sentinels send. Each replies only
// after its changes are saved to nodes.conf.
func (n *Node) sentinelCommands() []command.Row {
	return []command.Row{
		{Name: "CLUSTER OBEY", Run: n.cmdObey},
		{Name: "CLUSTER LEAD", Run: n.checkRecipient(7, n.cmdLead)},
		{Name: "CLUSTER FOLLOW", Run: n.checkRecipient(6, n.cmdFollow)},
		{Name: "CLUSTER FREE", Run: n.cmdFree},
	}
}

// checkRecipient wraps a command so that it fails if it is addressed to another node. The recipient is
// given by an optional NODE node-id after the first arity arguments.
func (n *Node) checkRecipient(arity int, run func(*command.Ctx) error) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		switch option := ctx.Args[arity:]; {
		case len(option) == 0: // older sentinels omit NODE
		case len(option) != 2 || !resp.Is(option[0], "NODE"):
			return resp.ErrSyntax
		case string(option[1]) != n.Myself().ID:
			return resp.Errorf("WRONGNODE This is node %s", n.Myself().ID)
		}
		return run(ctx)
	}
}

var errNotSentinel = resp.Errorf("ERR Only sentinels may send this command")

// parseFencingToken checks that the client is a sentinel, and parses the first two arguments of each
// sentinel command. They are the sentinel cluster's ID and a number that increases whenever supervision
// starts or ends. They let the node reject foreign or stale commands.
func parseFencingToken(ctx *command.Ctx) (o cluster.Order, err error) {
	if !strings.HasPrefix(clientOf(ctx).Name(), frontend.SentinelName) {
		return o, errNotSentinel
	}
	o.Log = string(ctx.Args[2])
	o.Change, err = epochArg(ctx.Args[3])
	return o, err
}

func epochArg(arg []byte) (uint64, error) {
	n, ok := resp.ParseInt(arg)
	if !ok || n < 0 {
		return 0, resp.ErrNotInteger
	}
	return uint64(n), nil
}

// slotsArg parses a list of slot ranges. An empty argument means no slots.
func slotsArg(arg []byte) ([]int, error) {
	if len(arg) == 0 {
		return nil, nil
	}
	slots, err := cluster.ParseSlots(string(arg))
	if err != nil {
		return nil, errBadSlot
	}
	return slots, nil
}

// replyToSentinel replies with err, or applies the command's effects and replies OK once they are
// persisted.
func (n *Node) replyToSentinel(ctx *command.Ctx, err error) error {
	switch {
	case errors.Is(err, cluster.ErrNotYet):
		return resp.Errorf("NOTYET %s", err)
	case err != nil:
		return resp.Errorf("ERR %s", err)
	}
	n.step()
	n.releaseSlots()
	n.applySentinelDecision()
	n.updateGate()
	if !n.Saving() {
		ctx.Out.Status("OK")
		return nil
	}
	return n.cmdSaveConfig(ctx)
}

// CLUSTER OBEY sentinel-cluster-id change-number
func (n *Node) cmdObey(ctx *command.Ctx) error {
	o, err := parseFencingToken(ctx)
	if err != nil {
		return err
	}
	return n.replyToSentinel(ctx, n.Obey(o))
}

// CLUSTER LEAD sentinel-cluster-id change-number epoch challenge slots [NODE node-id]
func (n *Node) cmdLead(ctx *command.Ctx) error {
	o, err := parseFencingToken(ctx)
	if err != nil {
		return err
	}
	epoch, err := epochArg(ctx.Args[4])
	if err != nil {
		return err
	}
	challenge, ok := resp.ParseInt(ctx.Args[5])
	if !ok {
		return resp.ErrNotInteger
	}
	slots, err := slotsArg(ctx.Args[6])
	if err != nil {
		return err
	}
	if err := n.CheckLead(slots, n.space.DB(0).IsStaged); err != nil {
		return n.replyToSentinel(ctx, err)
	}
	return n.replyToSentinel(ctx, n.LeadBy(o, epoch, time.UnixMilli(challenge), slots))
}

// CLUSTER FOLLOW sentinel-cluster-id change-number epoch master-id [NODE node-id]
func (n *Node) cmdFollow(ctx *command.Ctx) error {
	o, err := parseFencingToken(ctx)
	if err != nil {
		return err
	}
	epoch, err := epochArg(ctx.Args[4])
	if err != nil {
		return err
	}
	return n.replyToSentinel(ctx, n.tryFollow(&followCommand{o, epoch, string(ctx.Args[5])}))
}

// followCommand holds the arguments of CLUSTER FOLLOW.
type followCommand struct {
	cluster.Order
	epoch  uint64
	master string
}

// tryFollow executes CLUSTER FOLLOW. If the new master appears to be in another shard, it saves the
// command for retryDemotion.
func (n *Node) tryFollow(o *followCommand) error {
	n.demotion = nil
	if err := n.CheckFollow(o.master); err != nil {
		n.demotion = o
		return err
	}
	return n.FollowBy(o.Order, o.epoch, o.master)
}

// retryDemotion retries a sentinel's command to become a replica (CLUSTER FOLLOW) that arrived before
// this master learned of its successor from the bus. In no-loss mode (synchronous replication) the
// sentinels do not resend it, because their NOLOSS FOLLOW command has already made INFO report a
// replica.
func (n *Node) retryDemotion() {
	if o := n.demotion; o != nil && n.Myself().IsMaster() && n.LogDecides() && n.Myself().SlotCount() > 0 {
		_ = n.tryFollow(o) // a stale command has no effect
	} else {
		n.demotion = nil
	}
}

// CLUSTER FREE [sentinel-cluster-id change-number [epoch [slots]]]
//
// epoch and slots are this node's final assignment, or 0 and empty if it is not a master. epoch is
// omitted if no slot map was committed. For the forms that operators use, see freeByOperator.
func (n *Node) cmdFree(ctx *command.Ctx) error {
	if len(ctx.Args) == 2 || len(ctx.Args) == 4 && resp.Is(ctx.Args[2], "FORCE") {
		return n.freeByOperator(ctx)
	}
	if len(ctx.Args) == 3 || len(ctx.Args) > 6 {
		return resp.BadArity(ctx.Cmd.Full)
	}
	o, err := parseFencingToken(ctx)
	if err != nil {
		return err
	}
	last := cluster.Last{Decided: len(ctx.Args) > 4}
	if last.Decided {
		if last.Epoch, err = epochArg(ctx.Args[4]); err != nil {
			return err
		}
	}
	if len(ctx.Args) > 5 {
		if last.Slots, err = slotsArg(ctx.Args[5]); err != nil {
			return err
		}
	}
	if n.CheckLead(last.Slots, n.space.DB(0).IsStaged) != nil {
		// Ignore the epoch and slots: they were meant for the previous node at this address.
		last.Epoch, last.Slots = 0, nil
	}
	return n.replyToSentinel(ctx, n.Free(o, last))
}

// AppendInfo appends the INFO fields that sentinels read: the node ID and the change number (fencing
// token) of their commands. Under supervision it adds the sentinel cluster's ID, the shard's epoch, a
// timestamp that a sentinel echoes to renew the master's lease, and any pending migration request.
func (n *Node) AppendInfo(b []byte) []byte {
	supervisor, change := n.Authority()
	b = info.Append(b, "cluster_node", n.Myself().ID, "cluster_change", change, "cluster_named_orders", 1)
	if n.Outside() {
		b = info.Append(b, "cluster_alone", 1)
	}
	if supervisor == "" && n.VotesDecide() {
		return b
	}
	epoch := n.Myself().ConfigEpoch
	if m := n.Myself().Master; m != nil {
		epoch = m.ConfigEpoch
	}
	if supervisor != "" {
		b = info.Append(b, "cluster_sentinels", supervisor)
	}
	if n.Forgotten() {
		b = info.Append(b, "cluster_forgotten", 1)
	}
	b = info.Append(b, "cluster_epoch", epoch)
	if challenge, wanted := n.Question(); wanted {
		b = info.Append(b, "cluster_question", challenge.UnixMilli())
	}
	if request := n.pendingRequest(); request != "" {
		b = info.Append(b, "cluster_wish", request)
	}
	return b
}

// restrictUnderSupervision wraps the commands that change slots, epochs or roles, so that they fail
// while sentinels supervise the cluster.
func (n *Node) restrictUnderSupervision(rows []command.Row) {
	for i := range rows {
		run := rows[i].Run
		switch name := strings.TrimPrefix(rows[i].Name, "CLUSTER "); name {
		case "ADDSLOTS", "ADDSLOTSRANGE", "DELSLOTS", "DELSLOTSRANGE", "FLUSHSLOTS", "SETSLOT", "BUMPEPOCH",
			"SET-CONFIG-EPOCH", "FAILOVER", "REPLICATE", "RESET":
			rows[i].Run = func(ctx *command.Ctx) error {
				if err := n.Led(); err != nil && !n.allowedUnderSupervision(name, ctx) {
					return resp.Errorf("ERR %s", err)
				}
				return run(ctx)
			}
		}
	}
}

// allowedUnderSupervision reports whether a CLUSTER subcommand may run although sentinels control the
// slot map. It may if it changes no slot owner: it adds or removes a node, or marks a slot stable.
func (n *Node) allowedUnderSupervision(name string, ctx *command.Ctx) bool {
	supervisor, _ := n.Authority()
	switch name {
	case "REPLICATE":
		return supervisor == ""
	case "SETSLOT":
		return len(ctx.Args) == 4 && resp.Is(ctx.Args[3], "STABLE")
	case "RESET": // only HARD is allowed, because it gives the node a new ID
		return n.Myself().SlotCount() == 0 && len(ctx.Args) == 3 && resp.Is(ctx.Args[2], "HARD")
	}
	return false
}

// leaveSentinels is called when this node leaves its cluster. The node stops being an in-sync member
// for no-loss mode (synchronous replication), and prompts any monitoring sentinels to poll INFO.
func (n *Node) leaveSentinels() {
	n.repl.LeaveSet()
	n.host.Replicate()
	n.alertSentinels()
}

// Outside reports whether this node is in no cluster: it knows no other node, and has no slots.
func (n *Node) Outside() bool { return len(n.Nodes()) == 1 && n.Myself().SlotCount() == 0 }

// listPredecessors makes INFO list this shard's former masters as replicas that are waiting to sync.
// Sentinels cannot otherwise find a former master that has returned at a new address.
func (n *Node) listPredecessors() {
	for _, former := range n.Predecessors() {
		at := n.masterAddr(former)
		n.repl.Introduced(&replication.Peer{IP: at.Host, Port: at.Port}, "", n.loop.Now())
	}
}
