package node

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/persist"
)

// CLUSTER DEFINITIONS
//
// The reply lists the commands that recreate this node's modules, search indexes and dictionaries on a new shard.
func (n *Node) cmdDefinitions(ctx *command.Ctx) error {
	host, ok := n.host.(definitionSource)
	if !ok {
		return resp.Errorf("ERR this server cannot list its function libraries, modules, search indexes and ACL users")
	}
	var commands []string
	for _, d := range host.Definitions() {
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

// definitionSource is an optional extension of [Host]. Host is a public API, so adding a method would
// break its implementers.
type definitionSource interface {
	// Definitions returns the commands that create the modules and search indexes.
	Definitions() []persist.Aux
}
