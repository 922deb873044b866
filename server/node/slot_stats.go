package node

import (
	"cmp"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/command"
)

// CLUSTER SLOT-STATS SLOTSRANGE start-slot end-slot | ORDERBY metric [LIMIT count] [ASC | DESC]
//
// It reports the slots of this node's shard. The only metric is key-count.
func (n *Node) cmdSlotStats(ctx *command.Ctx) (err error) {
	var slots []int
	switch args := ctx.Args[2:]; {
	case resp.Is(args[0], "SLOTSRANGE") && len(args) == 3:
		slots, err = parseSlotRanges(args[1:])
		slots = slices.DeleteFunc(slots, n.ofOtherShard)
	case resp.Is(args[0], "ORDERBY"):
		slots, err = n.slotsByKeyCount(args[1:])
	default:
		err = resp.BadSubcommand("CLUSTER", ctx.Args[1])
	}
	if err != nil {
		return err
	}
	ctx.Out.Array(len(slots))
	for _, number := range slots {
		ctx.Out.Array(2)
		ctx.Out.Int(int64(number))
		ctx.Out.Map(1)
		ctx.Out.BulkString("key-count")
		ctx.Out.Int(int64(n.slotLen(number)))
	}
	return nil
}

func (n *Node) ofOtherShard(number int) bool {
	owner := n.Owner(number)
	return owner == nil || owner != n.Myself() && owner != n.Myself().Master
}

// slotsByKeyCount returns the slots that the arguments after ORDERBY ask for.
func (n *Node) slotsByKeyCount(args [][]byte) (slots []int, err error) {
	if !resp.Is(args[0], "KEY-COUNT") {
		return nil, resp.Errorf("ERR Unrecognized sort metric for ORDERBY.")
	}
	limit, order := int64(16), -1
	for args = args[1:]; len(args) > 0; args = args[1:] {
		switch {
		case resp.Is(args[0], "ASC"):
			order = 1
		case resp.Is(args[0], "DESC"):
			order = -1
		case resp.Is(args[0], "LIMIT") && len(args) > 1:
			args = args[1:]
			var ok bool
			if limit, ok = resp.ParseInt(args[0]); !ok || limit < 1 || limit > slot.Count {
				return nil, resp.Errorf("ERR Limit has to lie in between 1 and 16384 (maximum number of slots).")
			}
		default:
			return nil, resp.ErrSyntax
		}
	}
	for number := range slot.Count {
		if !n.ofOtherShard(number) {
			slots = append(slots, number)
		}
	}
	slices.SortStableFunc(slots, func(a, b int) int { return order * cmp.Compare(n.slotLen(a), n.slotLen(b)) })
	return slots[:min(int(limit), len(slots))], nil
}
