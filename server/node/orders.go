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

// clusterOrders are the subcommands of CLUSTER by which sentinels lead a cluster. They are answered when
// nodes.conf has what they changed.
func (n *Node) clusterOrders() []command.Row {
	return []command.Row{
		{Name: "CLUSTER OBEY", Run: n.cmdObey},
		{Name: "CLUSTER LEAD", Run: n.addressed(7, n.cmdLead)},
		{Name: "CLUSTER FOLLOW", Run: n.addressed(6, n.cmdFollow)},
		{Name: "CLUSTER FREE", Run: n.cmdFree},
	}
}

// addressed checks the option NODE node-id, which follows the first arity words of an order and names its recipient.
func (n *Node) addressed(arity int, run func(*command.Ctx) error) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		switch option := ctx.Args[arity:]; {
		case len(option) == 0: // an older sentinel
		case len(option) != 2 || !resp.Is(option[0], "NODE"):
			return resp.ErrSyntax
		case string(option[1]) != n.Myself().ID:
			return resp.Errorf("WRONGNODE This is node %s", n.Myself().ID)
		}
		return run(ctx)
	}
}

var errNoSentinel = resp.Errorf("ERR Only sentinels give this order")

// orderArg reads the id of the sentinels and the number of the change, which begin each order.
func orderArg(ctx *command.Ctx) (o cluster.Order, err error) {
	if !strings.HasPrefix(clientOf(ctx).Name(), frontend.SentinelName) {
		return o, errNoSentinel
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

// slotsArg reads slots; an empty word are none.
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

// obeyed answers an order.
func (n *Node) obeyed(ctx *command.Ctx, err error) error {
	switch {
	case errors.Is(err, cluster.ErrNotYet):
		return resp.Errorf("NOTYET %s", err)
	case err != nil:
		return resp.Errorf("ERR %s", err)
	}
	n.step()
	n.releaseSlots()
	n.heedLog()
	n.updateGate()
	if !n.Saving() {
		ctx.Out.Status("OK")
		return nil
	}
	return n.cmdSaveConfig(ctx)
}

// CLUSTER OBEY sentinels change
func (n *Node) cmdObey(ctx *command.Ctx) error {
	o, err := orderArg(ctx)
	if err != nil {
		return err
	}
	return n.obeyed(ctx, n.Obey(o))
}

// CLUSTER LEAD sentinels change epoch question slots [NODE node-id]
func (n *Node) cmdLead(ctx *command.Ctx) error {
	o, err := orderArg(ctx)
	if err != nil {
		return err
	}
	epoch, err := epochArg(ctx.Args[4])
	if err != nil {
		return err
	}
	asked, ok := resp.ParseInt(ctx.Args[5])
	if !ok {
		return resp.ErrNotInteger
	}
	slots, err := slotsArg(ctx.Args[6])
	if err != nil {
		return err
	}
	if err := n.CheckLead(slots, n.space.DB(0).IsStaged); err != nil {
		return n.obeyed(ctx, err)
	}
	return n.obeyed(ctx, n.LeadBy(o, epoch, time.UnixMilli(asked), slots))
}

// CLUSTER FOLLOW sentinels change epoch master-id [NODE node-id]
func (n *Node) cmdFollow(ctx *command.Ctx) error {
	o, err := orderArg(ctx)
	if err != nil {
		return err
	}
	epoch, err := epochArg(ctx.Args[4])
	if err != nil {
		return err
	}
	return n.obeyed(ctx, n.tryFollow(&followOrder{o, epoch, string(ctx.Args[5])}))
}

// followOrder holds the arguments of CLUSTER FOLLOW.
type followOrder struct {
	cluster.Order
	epoch  uint64
	master string
}

// tryFollow executes the order, or keeps it for retryDemotion.
func (n *Node) tryFollow(o *followOrder) error {
	n.demotion = nil
	if err := n.CheckFollow(o.master); err != nil {
		n.demotion = o
		return err
	}
	return n.FollowBy(o.Order, o.epoch, o.master)
}

// retryDemotion repeats an order that came before the bus had told this master of its successor. In no-loss mode the
// sentinels do not repeat it, because NOLOSS FOLLOW has changed the role that INFO reports.
func (n *Node) retryDemotion() {
	if o := n.demotion; o != nil && n.Myself().IsMaster() && n.LogDecides() && n.Myself().SlotCount() > 0 {
		_ = n.tryFollow(o) // an outdated order changes nothing
	} else {
		n.demotion = nil
	}
}

// CLUSTER FREE [sentinels change [epoch [slots]]]
//
// The epoch and the slots are the last that the log gave to this node, 0 and none if it does not lead;
// without an epoch the log had decided nothing. For the forms that operators use, see freeByOperator.
func (n *Node) cmdFree(ctx *command.Ctx) error {
	if len(ctx.Args) == 2 || len(ctx.Args) == 4 && resp.Is(ctx.Args[2], "FORCE") {
		return n.freeByOperator(ctx)
	}
	if len(ctx.Args) == 3 || len(ctx.Args) > 6 {
		return resp.BadArity(ctx.Cmd.Full)
	}
	o, err := orderArg(ctx)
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
		last.Epoch, last.Slots = 0, nil // they are for the node that had this address before
	}
	return n.obeyed(ctx, n.Free(o, last))
}

// AppendInfo is what INFO tells sentinels: who this node is, the last change of who decides, and if
// it obeys sentinels which ones, in which epoch its shard is led, and what an order to lead has to name.
func (n *Node) AppendInfo(b []byte) []byte {
	log, change := n.Authority()
	b = info.Append(b, "cluster_node", n.Myself().ID, "cluster_change", change, "cluster_named_orders", 1)
	if n.Outside() {
		b = info.Append(b, "cluster_alone", 1)
	}
	if log == "" && n.VotesDecide() {
		return b
	}
	epoch := n.Myself().ConfigEpoch
	if m := n.Myself().Master; m != nil {
		epoch = m.ConfigEpoch
	}
	if log != "" {
		b = info.Append(b, "cluster_sentinels", log)
	}
	b = info.Append(b, "cluster_epoch", epoch)
	if asked, wanted := n.Question(); wanted {
		b = info.Append(b, "cluster_question", asked.UnixMilli())
	}
	if wish := n.wish(); wish != "" {
		b = info.Append(b, "cluster_wish", wish)
	}
	return b
}

// whileVotesDecide refuses what would interfere with sentinels that lead the cluster.
func (n *Node) whileVotesDecide(rows []command.Row) {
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

// allowedUnderSupervision reports whether a command changes no owner: it is for a node that joins or leaves the
// cluster, or closes a slot.
func (n *Node) allowedUnderSupervision(name string, ctx *command.Ctx) bool {
	log, _ := n.Authority()
	switch name {
	case "REPLICATE":
		return log == ""
	case "SETSLOT":
		return len(ctx.Args) == 4 && resp.Is(ctx.Args[3], "STABLE")
	case "RESET": // HARD: it is another node then
		return n.Myself().SlotCount() == 0 && len(ctx.Args) == 3 && resp.Is(ctx.Args[2], "HARD")
	}
	return false
}

// leaveSentinels is for a node that has left its cluster. It is nobody's copy of the data any more, and
// sentinels that still watch it are told to look.
func (n *Node) leaveSentinels() {
	n.repl.LeaveSet()
	n.host.Replicate()
	n.alertSentinels()
}

// Outside reports whether this node is in no cluster: it knows no other node, and has no slots.
func (n *Node) Outside() bool { return len(n.Nodes()) == 1 && n.Myself().SlotCount() == 0 }

// listPredecessors lists former masters as waiting replicas in INFO. Sentinels cannot otherwise find one that has
// returned at a new address.
func (n *Node) listPredecessors() {
	for _, former := range n.Predecessors() {
		at := n.masterAddr(former)
		n.repl.Introduced(&replication.Peer{IP: at.Host, Port: at.Port}, "", n.loop.Now())
	}
}
