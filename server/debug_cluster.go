package server

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// debugClusterRows are the subcommands for tests of a cluster.
func (s *Server) debugClusterRows() []command.Row {
	return []command.Row{
		{Name: "CLUSTERLINK", Run: s.cmdDebugClusterLink},
		{Name: "DROP-CLUSTER-PACKET-FILTER", Run: s.cmdDebugDropPackets},
	}
}

// DEBUG CLUSTERLINK KILL <to | from | all> node-id
func (s *Server) cmdDebugClusterLink(ctx *command.Ctx) error {
	if len(ctx.Args) != 5 || !resp.Is(ctx.Args[2], "KILL") {
		return debugUnknown(ctx)
	}
	if s.cluster == nil {
		return resp.Errorf("ERR Debug option only available for cluster mode enabled setup!")
	}
	n := s.cluster.Node(string(ctx.Args[4]))
	if n == nil {
		return resp.Errorf("ERR Unknown node %s", ctx.Args[4])
	}
	all := resp.Is(ctx.Args[3], "ALL")
	to, from := all || resp.Is(ctx.Args[3], "TO"), all || resp.Is(ctx.Args[3], "FROM")
	if !to && !from {
		return resp.Errorf("ERR Unknown direction %s", ctx.Args[3])
	}
	s.cluster.Disconnect(n, to, from)
	s.cluster.step()
	ctx.Out.Status("OK")
	return nil
}

// DEBUG DROP-CLUSTER-PACKET-FILTER type
func (s *Server) cmdDebugDropPackets(ctx *command.Ctx) error {
	if len(ctx.Args) != 3 {
		return debugUnknown(ctx)
	}
	t, ok := resp.ParseInt(ctx.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	if s.cluster != nil {
		s.cluster.bus.deaf, s.cluster.bus.deafTo = t >= 0, int(t)
	}
	ctx.Out.Status("OK")
	return nil
}
