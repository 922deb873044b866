package node

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// DebugCommands returns the DEBUG subcommands used by cluster tests.
func (n *Node) DebugCommands() []command.Row {
	return []command.Row{
		{Name: "CLUSTERLINK", Run: n.cmdDebugClusterLink},
		{Name: "DROP-CLUSTER-PACKET-FILTER", Run: n.cmdDebugDropPackets},
	}
}

// DEBUG CLUSTERLINK KILL <to | from | all> node-id
func (n *Node) cmdDebugClusterLink(ctx *command.Ctx) error {
	if len(ctx.Args) != 5 || !resp.Is(ctx.Args[2], "KILL") {
		return resp.BadSubcommand("DEBUG", ctx.Args[1])
	}
	if n.State == nil {
		return resp.Errorf("ERR Debug option only available for cluster mode enabled setup!")
	}
	node := n.Node(string(ctx.Args[4]))
	if node == nil {
		return resp.Errorf("ERR Unknown node %s", ctx.Args[4])
	}
	all := resp.Is(ctx.Args[3], "ALL")
	to, from := all || resp.Is(ctx.Args[3], "TO"), all || resp.Is(ctx.Args[3], "FROM")
	if !to && !from {
		return resp.Errorf("ERR Unknown direction %s", ctx.Args[3])
	}
	n.Disconnect(node, to, from)
	n.step()
	ctx.Out.Status("OK")
	return nil
}

// DEBUG DROP-CLUSTER-PACKET-FILTER type
func (n *Node) cmdDebugDropPackets(ctx *command.Ctx) error {
	if len(ctx.Args) != 3 {
		return resp.BadSubcommand("DEBUG", ctx.Args[1])
	}
	t, ok := resp.ParseInt(ctx.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	n.bus.dropPackets, n.bus.dropType = t >= 0, int(t)
	ctx.Out.Status("OK")
	return nil
}
