package node

import (
	"slices"

	"github.com/vedette-ha/vedette/server/command"
)

// CLUSTER DEFINITIONS
//
// The reply lists the commands that recreate this node's modules, search indexes and dictionaries on a new shard.
func (n *Node) cmdDefinitions(ctx *command.Ctx) error {
	var commands []string
	for _, d := range n.host.Definitions() {
		if d.Later != nil {
			commands = slices.AppendSeq(commands, d.Later)
		} else {
			commands = append(commands, d.Value)
		}
	}
	ctx.Out.Array(len(commands))
	for _, encoded := range commands { // already RESP-encoded
		ctx.Out.Buf = append(ctx.Out.Buf, encoded...)
	}
	return nil
}
