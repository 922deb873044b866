package node

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/replication"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
)

// withReplicated adds handling for the CLUSTER subcommands that a Valkey master propagates to its
// replicas. Outside cluster mode they are ignored.
func (n *Node) withReplicated(rows []command.Row) {
	for i := range rows {
		var replicated func(args [][]byte)
		switch rows[i].Name {
		case "CLUSTER SETSLOT":
			replicated = n.replicatedSetSlot
		case "CLUSTER FAILOVER":
			replicated = n.replicatedFailover
		default:
			continue
		}
		run := rows[i].Run
		rows[i].Run = func(ctx *command.Ctx) error {
			if !ctx.Obey {
				return run(ctx)
			}
			if n.cfg.ClusterEnabled {
				replicated(ctx.Args[2:])
			}
			ctx.Out.Status("OK")
			return nil
		}
	}
}

// replicatedSetSlot records the master's MIGRATING state, so that the migration can continue after a
// failover. Ownership changes are learned from the bus.
func (n *Node) replicatedSetSlot(args [][]byte) {
	slot, err := slotArg(args[0])
	if err != nil {
		return
	}
	target := ""
	if len(args) > 2 && resp.Is(args[1], "MIGRATING") {
		target = string(args[2])
	}
	n.setMigrating(slot, target)
}

// replicatedFailover handles FORCE REPLICAID id, by which a master that shuts down chooses its successor.
func (n *Node) replicatedFailover(args [][]byte) {
	chosen := len(args) == 3 && resp.Is(args[1], "REPLICAID") && string(args[2]) == n.Myself().ID
	// live is false during AOF replay, when an old command must not start a failover.
	live := n.repl.LinkState() == replication.LinkConnected
	if !chosen || !live || !n.VotesDecide() || n.checkPromotion() != nil {
		return
	}
	if err := n.Failover(cluster.Force); err != nil {
		n.log.Warn().Err(err).Msg("The failover that the master requested cannot start")
	}
	n.step()
}
