package server

import (
	"bytes"
	"fmt"
	"net/netip"
	"slices"

	"github.com/vedette-ha/vedette/internal/port"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
)

const blockedNodes = "nodes.conf" // a change of the cluster is on its way to the disk

// clusterCommands: https://redis.io/docs/latest/commands/?group=cluster
func (s *Server) clusterCommands() []command.Row {
	rows := []command.Row{
		{Name: "ASKING", Run: cmdAsking},
		{Name: "READONLY", Run: cmdReadonly},
		{Name: "READWRITE", Run: cmdReadwrite},
		{Name: "CLUSTER ADDSLOTS", Run: s.changesCluster(s.cmdAddSlots)},
		{Name: "CLUSTER ADDSLOTSRANGE", Run: s.changesCluster(s.cmdAddSlotsRange)},
		{Name: "CLUSTER DELSLOTS", Run: s.changesCluster(s.cmdDelSlots)},
		{Name: "CLUSTER DELSLOTSRANGE", Run: s.changesCluster(s.cmdDelSlotsRange)},
		{Name: "CLUSTER FLUSHSLOTS", Run: s.changesCluster(s.cmdFlushSlots)},
		{Name: "CLUSTER SETSLOT", Run: s.cmdSetSlot},
		{Name: "CLUSTER BUMPEPOCH", Run: s.changesCluster(s.cmdBumpEpoch)},
		{Name: "CLUSTER SET-CONFIG-EPOCH", Run: s.changesCluster(s.cmdSetConfigEpoch)},
		{Name: "CLUSTER FORGET", Run: s.changesCluster(s.cmdForget)},
		{Name: "CLUSTER RESET", Run: s.changesCluster(s.cmdClusterReset)},
		{Name: "CLUSTER SAVECONFIG", Run: s.cmdSaveConfig},
		{Name: "CLUSTER MEET", Run: s.cmdClusterMeet},
		{Name: "CLUSTER REPLICATE", Run: s.changesCluster(s.cmdReplicate)},
		{Name: "CLUSTER FAILOVER", Run: s.changesCluster(s.cmdClusterFailover)},
		{Name: "CLUSTER HELP", Run: cmdClusterHelp},
	}
	s.whileVotesDecide(rows)
	rows = slices.Concat(rows, s.clusterViews(), s.clusterOrders(), s.moveCommands())
	if !s.cfg.ClusterEnabled {
		for i := range rows {
			rows[i].Run = refuse("ERR This instance has cluster support disabled")
		}
	}
	return rows
}

// changesCluster is for commands after which the cluster is another one. They are answered
// when nodes.conf says so and the other nodes have been told; in a transaction, EXEC is.
func (s *Server) changesCluster(run func(*command.Ctx) error) func(*command.Ctx) error {
	return func(ctx *command.Ctx) error {
		mark := len(ctx.Out.Buf)
		err := run(ctx)
		s.cluster.step()
		s.cluster.releaseSlots()
		c := sessionOf(ctx)
		if err == nil && c.inExec {
			c.execSaves = true
		} else if err == nil {
			s.cluster.file.holdReply(c, mark)
		}
		return err
	}
}

// holdReply keeps what was written since mark until all that was to be written is in the file.
func (f *nodesFile) holdReply(c *session, mark int) {
	if f.idle() || !c.mayWait() {
		return
	}
	reply := bytes.Clone(c.out.Buf[mark:])
	c.out.Buf = c.out.Buf[:mark]
	f.answer(c, f.idle, func(error) { c.out.Buf = append(c.out.Buf, reply...) })
}

// answer makes a session wait until there is true, or the file cannot be written.
func (f *nodesFile) answer(c *session, there func() bool, reply func(error)) {
	c.blockFor(&blocked{kind: blockedNodes}, 0)
	b := c.blocked
	f.wait(there, func(err error) {
		if c.blocked == b {
			c.endWait(func() { reply(err) })
		}
	})
}

// changed answers a command of which the text of the error is Redis's, without "ERR ".
func changed(ctx *command.Ctx, err error) error {
	if err != nil {
		return resp.NewError("ERR " + err.Error())
	}
	ctx.Out.Status("OK")
	return nil
}

// ASKING
func cmdAsking(ctx *command.Ctx) error {
	sessionOf(ctx).asking = true
	ctx.Out.Status("OK")
	return nil
}

// READONLY
func cmdReadonly(ctx *command.Ctx) error {
	sessionOf(ctx).readsReplica = true
	ctx.Out.Status("OK")
	return nil
}

// READWRITE
func cmdReadwrite(ctx *command.Ctx) error {
	sessionOf(ctx).readsReplica = false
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

// slotRanges reads pairs of a first and a last slot.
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
				return slots, nil // some come twice: who uses them says which
			}
		}
	}
	return slots, nil
}

// CLUSTER ADDSLOTS slot [slot ...]
func (s *Server) cmdAddSlots(ctx *command.Ctx) error {
	slots, err := slotArgs(ctx.Args[2:])
	if err != nil {
		return err
	}
	return changed(ctx, s.cluster.AddSlots(slots))
}

// CLUSTER ADDSLOTSRANGE start-slot end-slot [start-slot end-slot ...]
func (s *Server) cmdAddSlotsRange(ctx *command.Ctx) error {
	slots, err := slotRanges(ctx)
	if err != nil {
		return err
	}
	return changed(ctx, s.cluster.AddSlots(slots))
}

// CLUSTER DELSLOTS slot [slot ...]
func (s *Server) cmdDelSlots(ctx *command.Ctx) error {
	slots, err := slotArgs(ctx.Args[2:])
	if err != nil {
		return err
	}
	return changed(ctx, s.cluster.DelSlots(slots))
}

// CLUSTER DELSLOTSRANGE start-slot end-slot [start-slot end-slot ...]
func (s *Server) cmdDelSlotsRange(ctx *command.Ctx) error {
	slots, err := slotRanges(ctx)
	if err != nil {
		return err
	}
	return changed(ctx, s.cluster.DelSlots(slots))
}

// CLUSTER FLUSHSLOTS
func (s *Server) cmdFlushSlots(ctx *command.Ctx) error {
	return changed(ctx, s.cluster.FlushSlots(s.space.DB(0).Len()))
}

// CLUSTER SETSLOT slot IMPORTING node-id | MIGRATING node-id | NODE node-id | STABLE
func (s *Server) cmdSetSlot(ctx *command.Ctx) error {
	if !s.cluster.Myself().IsMaster() {
		return resp.Errorf("ERR Please use SETSLOT only with masters.")
	}
	number, err := slotArg(ctx.Args[2])
	if err != nil {
		return err
	}
	id := ""
	if len(ctx.Args) == 5 {
		id = string(ctx.Args[4])
	}
	switch word := ctx.Args[3]; {
	case resp.Is(word, "MIGRATING") && id != "":
		return changed(ctx, s.cluster.SetMigrating(number, id))
	case resp.Is(word, "IMPORTING") && id != "":
		if s.cluster.Outdated(number) && sessionOf(ctx).mayWait() { // redis-cli does not try again
			s.cluster.deleteOutdated()
		}
		return changed(ctx, s.cluster.SetImporting(number, id))
	case resp.Is(word, "STABLE") && len(ctx.Args) == 4:
		s.cluster.SetStable(number)
		return changed(ctx, nil)
	case resp.Is(word, "NODE") && id != "":
		imported := s.cluster.Importing(number) != nil && id == s.cluster.Myself().ID
		err := s.cluster.SetOwner(number, id, s.cluster.slotLen(number))
		s.cluster.releaseSlots()
		if err == nil && imported {
			s.cluster.step()
			return s.kept(ctx, func() bool { // the source gives the slot up when we say so
				return s.cluster.Keeps(number) || s.cluster.Owner(number) != s.cluster.Myself()
			})
		}
		return changed(ctx, err)
	}
	return resp.Errorf("ERR Invalid CLUSTER SETSLOT action or number of arguments. Try CLUSTER HELP")
}

// CLUSTER BUMPEPOCH
func (s *Server) cmdBumpEpoch(ctx *command.Ctx) error {
	epoch, bumped := s.cluster.BumpEpoch()
	word := "STILL"
	if bumped {
		word = "BUMPED"
	}
	ctx.Out.Status(fmt.Sprintf("%s %d", word, epoch))
	return nil
}

// CLUSTER SET-CONFIG-EPOCH config-epoch
func (s *Server) cmdSetConfigEpoch(ctx *command.Ctx) error {
	epoch, ok := resp.ParseInt(ctx.Args[2])
	if !ok {
		return resp.ErrNotInteger
	}
	return changed(ctx, s.cluster.SetConfigEpoch(epoch))
}

// CLUSTER FORGET node-id
func (s *Server) cmdForget(ctx *command.Ctx) error {
	return changed(ctx, s.cluster.Forget(string(ctx.Args[2])))
}

// CLUSTER RESET [HARD | SOFT]
func (s *Server) cmdClusterReset(ctx *command.Ctx) error {
	if len(ctx.Args) > 3 {
		return resp.BadSubcommand("CLUSTER", ctx.Args[1])
	}
	hard := len(ctx.Args) == 3 && resp.Is(ctx.Args[2], "HARD")
	if len(ctx.Args) == 3 && !hard && !resp.Is(ctx.Args[2], "SOFT") {
		return resp.ErrSyntax
	}
	copies := !s.cluster.Myself().IsMaster()
	err := s.cluster.Reset(hard, s.space.DB(0).Len())
	if err == nil && hard {
		s.leaveSentinels()
	}
	if err == nil && copies {
		s.deleteAll(true)
	}
	return changed(ctx, err)
}

// CLUSTER SAVECONFIG
func (s *Server) cmdSaveConfig(ctx *command.Ctx) error {
	f := &s.cluster.file
	switch {
	case !sessionOf(ctx).mayWait():
	case f.idle():
		f.save(s.cluster.File())
	default:
		s.cluster.Hurry()
	}
	return s.kept(ctx, f.idle)
}

// kept answers OK when nodes.conf has what there asks for.
func (s *Server) kept(ctx *command.Ctx, there func() bool) error {
	c, f := sessionOf(ctx), &s.cluster.file
	reply := func(err error) error {
		if err != nil {
			return resp.Errorf("ERR error saving the cluster node config: %v", reason(err))
		}
		c.out.Status("OK")
		return nil
	}
	if !c.mayWait() {
		return reply(f.writeNow(s.cluster.File()))
	}
	f.answer(c, there, func(err error) {
		if err := reply(err); err != nil {
			s.replyError(c, err)
		}
	})
	return nil
}

// CLUSTER MEET ip port [cluster-bus-port]
func (s *Server) cmdClusterMeet(ctx *command.Ctx) error {
	if s.alone() {
		return resp.Errorf("ERR Other nodes cannot reach this server: the program that runs it gave it listeners of its own, and none is for them")
	}
	if len(ctx.Args) > 5 {
		return resp.BadSubcommand("CLUSTER", ctx.Args[1])
	}
	port, ok := resp.ParseInt(ctx.Args[3])
	if !ok {
		return resp.Errorf("ERR Invalid TCP base port specified: %s", ctx.Args[3])
	}
	busPort := port + busPortAbove
	if len(ctx.Args) == 5 {
		if busPort, ok = resp.ParseInt(ctx.Args[4]); !ok {
			return resp.Errorf("ERR Invalid TCP bus port specified: %s", ctx.Args[4])
		}
	}
	ip, err := netip.ParseAddr(string(ctx.Args[2]))
	if err != nil || port <= 0 || port > maxPort || busPort <= 0 || busPort > maxPort {
		return resp.Errorf("ERR Invalid node address specified: %s:%s", ctx.Args[2], ctx.Args[3])
	}
	s.cluster.Meet(ip.String(), int(port), int(busPort))
	ctx.Out.Status("OK")
	return nil
}

// CLUSTER REPLICATE node-id
func (s *Server) cmdReplicate(ctx *command.Ctx) error {
	return changed(ctx, s.cluster.Replicate(string(ctx.Args[2]), s.space.DB(0).Len()))
}

// CLUSTER FAILOVER [FORCE | TAKEOVER]
func (s *Server) cmdClusterFailover(ctx *command.Ctx) error {
	how := cluster.Coordinated
	switch {
	case len(ctx.Args) == 2:
	case len(ctx.Args) == 3 && resp.Is(ctx.Args[2], "FORCE"):
		how = cluster.Force
	case len(ctx.Args) == 3 && resp.Is(ctx.Args[2], "TAKEOVER"):
		how = cluster.Takeover
	case len(ctx.Args) == 3:
		return resp.ErrSyntax
	default:
		return resp.BadSubcommand("CLUSTER", ctx.Args[1])
	}
	return changed(ctx, s.cluster.Failover(how))
}

// unsubscribeSlots ends the subscriptions to the channels of slots that are served elsewhere.
func (s *Server) unsubscribeSlots(left []int) {
	for _, name := range s.pubsub.Names(port.Shards) {
		if !isIn(left, name) {
			continue
		}
		for _, c := range s.pubsub.Audience(port.Shards, name) {
			o := s.pushTo(c)
			s.pubsub.Unsubscribe(o, c, &c.subs, port.Shards, [][]byte{[]byte(name)})
			s.pushed(c, o)
			c.updateClass()
		}
	}
}

// spoilSlots makes EXEC fail for those who watch keys of slots that are served elsewhere.
func (s *Server) spoilSlots(left []int) {
	var who []*session
	for key, watching := range s.watched[0] {
		if isIn(left, key) {
			for c := range watching.All() {
				who = append(who, c)
			}
		}
	}
	for _, c := range who {
		c.spoil()
	}
}

// isIn tells whether the slot of a key or channel is one of some, which are in order.
func isIn(slots []int, word string) bool {
	_, found := slices.BinarySearch(slots, slot.Of([]byte(word)))
	return found
}

// refuse answers every call with the same error.
func refuse(text string) func(*command.Ctx) error {
	return func(*command.Ctx) error { return resp.NewError(text) }
}
