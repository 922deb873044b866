package node

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
)

// Commands returns the command table entries of the cluster commands; see
// https://redis.io/docs/latest/commands/?group=cluster
func (n *Node) Commands() []command.Row {
	rows := []command.Row{
		{Name: "ASKING", Run: cmdAsking},
		{Name: "CLUSTER ADDSLOTS", Run: n.changesCluster(n.cmdAddSlots)},
		{Name: "CLUSTER ADDSLOTSRANGE", Run: n.changesCluster(n.cmdAddSlotsRange)},
		{Name: "CLUSTER DELSLOTS", Run: n.changesCluster(n.cmdDelSlots)},
		{Name: "CLUSTER DELSLOTSRANGE", Run: n.changesCluster(n.cmdDelSlotsRange)},
		{Name: "CLUSTER FLUSHSLOTS", Run: n.changesCluster(n.cmdFlushSlots)},
		{Name: "CLUSTER SETSLOT", Run: n.cmdSetSlot},
		{Name: "CLUSTER BUMPEPOCH", Run: n.changesCluster(n.cmdBumpEpoch)},
		{Name: "CLUSTER SET-CONFIG-EPOCH", Run: n.changesCluster(n.cmdSetConfigEpoch)},
		{Name: "CLUSTER FORGET", Run: n.changesCluster(n.cmdForget)},
		{Name: "CLUSTER RESET", Run: n.changesCluster(n.cmdClusterReset)},
		{Name: "CLUSTER SAVECONFIG", Run: n.cmdSaveConfig},
		{Name: "CLUSTER MEET", Run: n.cmdClusterMeet},
		{Name: "CLUSTER REPLICATE", Run: n.changesCluster(n.cmdReplicate)},
		{Name: "CLUSTER FAILOVER", Run: n.changesCluster(n.cmdClusterFailover)},
		{Name: "CLUSTER DEFINITIONS", Run: n.cmdDefinitions},
		{Name: "CLUSTER HELP", Run: cmdClusterHelp},
	}
	n.restrictUnderSupervision(rows)
	rows = slices.Concat(rows, n.readOnlyCommands(), n.sentinelCommands(), n.migrationCommands())
	if !n.cfg.ClusterEnabled {
		for i := range rows {
			if rows[i].Name != "CLUSTER KEYSLOT" { // KEYSLOT also works outside cluster mode, as in Valkey
				rows[i].Run = func(*command.Ctx) error { return errDisabled }
			}
		}
	}
	n.withReplicated(rows)
	// Outside cluster mode, READONLY and READWRITE apply to clients that have sent CLIENT CAPA
	// redirect.
	return append(rows, command.Row{Name: "READONLY", Run: cmdReadonly}, command.Row{Name: "READWRITE", Run: cmdReadwrite})
}

var errDisabled = resp.Errorf("ERR This instance has cluster support disabled")

// changesCluster wraps a command that modifies the cluster configuration. Its reply is deferred until
// the change is saved to nodes.conf and broadcast. In a transaction, the EXEC reply is deferred
// instead.
func (n *Node) changesCluster(run func(*command.Ctx) error) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		mark := len(ctx.Out.Buf)
		err := run(ctx)
		n.step()
		n.releaseSlots()
		if c := clientOf(ctx); err == nil && c.InExec() {
			c.InCluster().changed = true
		} else if err == nil {
			n.file.deferReply(ctx, mark)
		}
		return err
	}
}

// Executed must be called after EXEC. If the transaction changed the cluster configuration, it defers
// the reply, which starts at offset mark of the output buffer.
func (n *Node) Executed(ctx *command.Ctx, mark int) {
	if c := clientOf(ctx).InCluster(); c.changed {
		c.changed = false
		n.file.deferReply(ctx, mark)
	}
}

// deferReply withholds the output after offset mark until all pending writes of nodes.conf complete.
func (f *nodesFile) deferReply(ctx *command.Ctx, mark int) {
	if f.idle() || !ctx.Session.MayWait() {
		return
	}
	o := ctx.Out
	reply := bytes.Clone(o.Buf[mark:])
	o.Buf = o.Buf[:mark]
	f.replyWhen(ctx.Session, f.idle, func(error) error {
		o.Buf = append(o.Buf, reply...)
		return nil
	})
}

// replyWhen blocks client c until done returns true or a write of nodes.conf fails, and then calls
// reply.
func (f *nodesFile) replyWhen(c command.Client, done func() bool, reply func(error) error) {
	respond := c.Later(nil)
	f.wait(done, func(err error) { respond(func() error { return reply(err) }) })
}

// replyToSource replies to a migration source once nodes.conf is saved. If the save fails, the outcome
// is unknown, so it closes the connection instead.
func (f *nodesFile) replyToSource(c Client, reply func()) {
	f.replyWhen(c, f.idle, func(err error) error {
		if err != nil {
			c.HangUp()
		} else {
			reply()
		}
		return nil
	})
}

// replyOK replies OK if err is nil, and otherwise returns err with an ERR prefix.
func replyOK(ctx *command.Ctx, err error) error {
	if err != nil {
		return resp.NewError("ERR " + err.Error())
	}
	ctx.Out.Status("OK")
	return nil
}

// ASKING
func cmdAsking(ctx *command.Ctx) error {
	clientOf(ctx).InCluster().Asking = true
	ctx.Out.Status("OK")
	return nil
}

// READONLY
func cmdReadonly(ctx *command.Ctx) error {
	clientOf(ctx).InCluster().ReadsReplica = true
	ctx.Out.Status("OK")
	return nil
}

// READWRITE
func cmdReadwrite(ctx *command.Ctx) error {
	clientOf(ctx).InCluster().ReadsReplica = false
	ctx.Out.Status("OK")
	return nil
}

var errBadSlot = resp.Errorf("ERR Invalid or out of range slot")

func slotArg(arg []byte) (int, error) {
	n, ok := resp.ParseInt(arg)
	if !ok || n < 0 || n >= slot.Count {
		return 0, errBadSlot
	}
	return int(n), nil
}

func slotArgs(args [][]byte) (slots []int, err error) {
	for _, arg := range args {
		n, err := slotArg(arg)
		if err != nil {
			return nil, err
		}
		slots = append(slots, n)
	}
	return slots, nil
}

// slotRanges expands the command's start-slot end-slot pairs into a list of slots.
func slotRanges(ctx *command.Ctx) (slots []int, err error) {
	if len(ctx.Args)%2 != 0 {
		return nil, resp.BadArity(ctx.Cmd.Full)
	}
	ends, err := slotArgs(ctx.Args[2:])
	if err != nil {
		return nil, err
	}
	for i := 0; i < len(ends); i += 2 {
		if ends[i] > ends[i+1] {
			return nil, resp.Errorf("ERR start slot number %d is greater than end slot number %d", ends[i], ends[i+1])
		}
		for n := ends[i]; n <= ends[i+1]; n++ {
			if slots = append(slots, n); len(slots) > slot.Count {
				// More slots than exist means duplicates, which the caller reports.
				return slots, nil
			}
		}
	}
	return slots, nil
}

// CLUSTER ADDSLOTS slot [slot ...]
func (n *Node) cmdAddSlots(ctx *command.Ctx) error {
	slots, err := slotArgs(ctx.Args[2:])
	if err != nil {
		return err
	}
	return replyOK(ctx, n.AddSlots(slots))
}

// CLUSTER ADDSLOTSRANGE start-slot end-slot [start-slot end-slot ...]
func (n *Node) cmdAddSlotsRange(ctx *command.Ctx) error {
	slots, err := slotRanges(ctx)
	if err != nil {
		return err
	}
	return replyOK(ctx, n.AddSlots(slots))
}

// CLUSTER DELSLOTS slot [slot ...]
func (n *Node) cmdDelSlots(ctx *command.Ctx) error {
	slots, err := slotArgs(ctx.Args[2:])
	if err != nil {
		return err
	}
	return replyOK(ctx, n.delSlots(slots))
}

// CLUSTER DELSLOTSRANGE start-slot end-slot [start-slot end-slot ...]
func (n *Node) cmdDelSlotsRange(ctx *command.Ctx) error {
	slots, err := slotRanges(ctx)
	if err != nil {
		return err
	}
	return replyOK(ctx, n.delSlots(slots))
}

func (n *Node) delSlots(slots []int) error {
	if err := n.checkMayMoveSlots(); err != nil && slices.ContainsFunc(slots, n.Held().Has) {
		return err
	}
	return n.DelSlots(slots)
}

// CLUSTER FLUSHSLOTS
func (n *Node) cmdFlushSlots(ctx *command.Ctx) error {
	if err := n.checkMayMoveSlots(); err != nil {
		return replyOK(ctx, err)
	}
	return replyOK(ctx, n.FlushSlots(n.space.DB(0).Len()))
}

// CLUSTER SETSLOT slot IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE
func (n *Node) cmdSetSlot(ctx *command.Ctx) error {
	if !n.Myself().IsMaster() {
		return resp.Errorf("ERR Please use SETSLOT only with masters.")
	}
	number, err := slotArg(ctx.Args[2])
	if err != nil {
		return err
	}
	// Send the slot's MIGRATING state to the replicas on return. In a transaction, the next tick sends
	// it instead.
	if clientOf(ctx).MayWait() {
		defer n.replicateMigrating(number)
	}
	id := ""
	if len(ctx.Args) == 5 {
		id = string(ctx.Args[4])
	}
	// A stale master may still record the new owner of another shard's slot, which repairs a cluster.
	moves := id != "" && (n.Held().Has(number) || resp.Is(ctx.Args[3], "IMPORTING"))
	if err := n.checkMayMoveSlots(); err != nil && moves {
		return replyOK(ctx, err)
	}
	switch word := ctx.Args[3]; {
	case resp.Is(word, "MIGRATING") && id != "":
		return replyOK(ctx, n.SetMigrating(number, id))
	case resp.Is(word, "IMPORTING") && id != "":
		// This node lost the slot earlier and still has old keys in it, which block the import. Delete
		// them now, since redis-cli does not retry.
		if n.Outdated(number) && clientOf(ctx).MayWait() {
			n.deleteOutdated()
		}
		return replyOK(ctx, n.SetImporting(number, id))
	case resp.Is(word, "STABLE") && len(ctx.Args) == 4:
		n.SetStable(number)
		return replyOK(ctx, nil)
	case resp.Is(word, "NODE") && id != "":
		imported := n.Importing(number) != nil && id == n.Myself().ID
		err := n.SetOwner(number, id, n.slotLen(number))
		n.releaseSlots()
		if err == nil && imported {
			n.step()
			// Persist the ownership first, because the migration source gives up the slot after our OK.
			return n.replyWhenSaved(ctx, func() bool {
				return n.Keeps(number) || n.Owner(number) != n.Myself()
			})
		}
		return replyOK(ctx, err)
	}
	return resp.Errorf("ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP")
}

// CLUSTER BUMPEPOCH
func (n *Node) cmdBumpEpoch(ctx *command.Ctx) error {
	epoch, bumped := n.BumpEpoch()
	word := "STILL"
	if bumped {
		word = "BUMPED"
	}
	ctx.Out.Status(fmt.Sprintf("%s %d", word, epoch))
	return nil
}

// CLUSTER SET-CONFIG-EPOCH config-epoch
func (n *Node) cmdSetConfigEpoch(ctx *command.Ctx) error {
	epoch, ok := resp.ParseInt(ctx.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	return replyOK(ctx, n.SetConfigEpoch(epoch))
}

// CLUSTER FORGET node-id
func (n *Node) cmdForget(ctx *command.Ctx) error {
	return replyOK(ctx, n.Forget(string(ctx.Args[2])))
}

// CLUSTER RESET [HARD | SOFT]
func (n *Node) cmdClusterReset(ctx *command.Ctx) error {
	if len(ctx.Args) > 3 {
		return resp.BadSubcommand("CLUSTER", ctx.Args[1])
	}
	hard := len(ctx.Args) == 3 && resp.Is(ctx.Args[2], "HARD")
	if len(ctx.Args) == 3 && !hard && !resp.Is(ctx.Args[2], "SOFT") {
		return resp.ErrSyntax
	}
	if n.repl.Loads() {
		return resp.ErrLoading
	}
	wasReplica, former := !n.Myself().IsMaster(), n.slotsToRedirect()
	err := n.Reset(hard, n.space.DB(0).Len())
	if err == nil {
		n.former = former
	}
	if err == nil && hard {
		n.leaveSentinels()
	}
	if err == nil && wasReplica {
		n.host.DeleteAll()
	}
	return replyOK(ctx, err)
}

// CLUSTER SAVECONFIG
func (n *Node) cmdSaveConfig(ctx *command.Ctx) error {
	f := &n.file
	switch {
	case !clientOf(ctx).MayWait():
	case f.idle():
		f.save(n.File())
	default:
		n.Hurry()
	}
	return n.replyWhenSaved(ctx, f.idle)
}

// replyWhenSaved replies OK once done reports that the change is in nodes.conf. If the client cannot
// block, the file is written synchronously.
func (n *Node) replyWhenSaved(ctx *command.Ctx, done func() bool) error {
	c, f := clientOf(ctx), &n.file
	reply := func(err error) error {
		if err != nil {
			return resp.Errorf("ERR error saving the cluster node config: %v", stripPath(err))
		}
		ctx.Out.Status("OK")
		return nil
	}
	if !c.MayWait() {
		return reply(f.writeNow(n.File()))
	}
	f.replyWhen(c, done, reply)
	return nil
}

// CLUSTER MEET ip port [cluster-bus-port]
func (n *Node) cmdClusterMeet(ctx *command.Ctx) error {
	if n.bus.listeners == nil {
		return resp.Errorf("ERR Other nodes cannot reach this server: the embedding program supplied no cluster bus listener")
	}
	if len(ctx.Args) > 5 {
		return resp.BadSubcommand("CLUSTER", ctx.Args[1])
	}
	port, ok := resp.ParseInt(ctx.Args[3])
	if !ok {
		return resp.Errorf("ERR Invalid TCP base port specified: %s", ctx.Args[3])
	}
	busPort := port + busPortOffset
	if len(ctx.Args) == 5 {
		if busPort, ok = resp.ParseInt(ctx.Args[4]); !ok {
			return resp.Errorf("ERR Invalid TCP bus port specified: %s", ctx.Args[4])
		}
	}
	ip, err := netip.ParseAddr(string(ctx.Args[2]))
	if err != nil || port <= 0 || port > maxPort || busPort <= 0 || busPort > maxPort {
		return resp.Errorf("ERR Invalid node address specified: %s:%s", ctx.Args[2], ctx.Args[3])
	}
	n.Meet(ip.String(), int(port), int(busPort))
	ctx.Out.Status("OK")
	return nil
}

// CLUSTER REPLICATE node-id
func (n *Node) cmdReplicate(ctx *command.Ctx) error {
	return replyOK(ctx, n.Replicate(string(ctx.Args[2]), n.space.DB(0).Len()))
}

// CLUSTER FAILOVER [FORCE | TAKEOVER]
func (n *Node) cmdClusterFailover(ctx *command.Ctx) error {
	mode := cluster.Coordinated
	switch {
	case len(ctx.Args) == 2:
	case len(ctx.Args) == 3 && resp.Is(ctx.Args[2], "FORCE"):
		mode = cluster.Force
	case len(ctx.Args) == 3 && resp.Is(ctx.Args[2], "TAKEOVER"):
		mode = cluster.Takeover
	case len(ctx.Args) == 3:
		return resp.ErrSyntax
	default:
		return resp.BadSubcommand("CLUSTER", ctx.Args[1])
	}
	return replyOK(ctx, n.Failover(mode))
}
