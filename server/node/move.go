package node

import (
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/loop"
)

// Slots that move at once from one master to another: this file has the commands, and what clients
// notice. move_source.go sends slots, move_target.go receives them.

// moves are the moves of slots from this node and to it.
type moves struct {
	log        []*moveRecord // the newest last
	queue      []*sentMove   // the first one is on its way
	imports    []*importTask // the newest last
	received   []*Arrival
	discarding int  // failed arrivals whose keys are about to be deleted
	late       bool // slots are held for too long: commands on them are refused

	question  *question // to the log, nil if there is none
	unsettled bool      // there are keys of a move that the log decided on while this server was down
}

// movesKept is how many moves CLUSTER GETSLOTMIGRATIONS lists.
const movesKept = 100

// moveRecord is what is known of a move.
type moveRecord struct {
	name             string
	sent             bool // from here to another node
	slots            string
	source, target   string // ids
	created, updated int64  // Unix s
	state            string
	message          string
}

// The states of a move. Other words mean that it goes on.
const (
	moveWaits     = "waiting"
	moveSnapshot  = "snapshot"
	moveWrites    = "writes"
	moveHandover  = "handover"
	moveSuccess   = "success"
	moveFailed    = "failed"
	moveCancelled = "cancelled"
)

// over reports whether nothing more happens to the move.
func (r *moveRecord) over() bool {
	return r.state == moveSuccess || r.state == moveFailed || r.state == moveCancelled
}

func (n *Node) newMove(r moveRecord) *moveRecord {
	r.created = n.loop.TurnWall / 1000
	n.moves.log = append(n.moves.log, &r)
	if len(n.moves.log) > movesKept {
		if i := slices.IndexFunc(n.moves.log, (*moveRecord).over); i >= 0 {
			n.moves.log = slices.Delete(n.moves.log, i, i+1)
		}
	}
	n.mark(&r, moveWaits, "")
	return &r
}

// mark notes how far a move has come.
func (n *Node) mark(r *moveRecord, state, message string) {
	r.state, r.message, r.updated = state, message, n.loop.TurnWall/1000
}

// moveCommands are those of Valkey, and what its source says to the target.
func (n *Node) moveCommands() []command.Row {
	return []command.Row{
		{Name: "CLUSTER MIGRATESLOTS", Run: n.cmdMigrateSlots},
		{Name: "CLUSTER GETSLOTMIGRATIONS", Run: n.cmdGetSlotMigrations},
		{Name: "CLUSTER CANCELSLOTMIGRATIONS", Run: n.cmdCancelSlotMigrations},
		{Name: "CLUSTER MIGRATION", Run: n.cmdMigration},
		{Name: "CLUSTER RECEIVESLOTS", Run: n.cmdReceiveSlots},
	}
}

// CLUSTER MIGRATESLOTS SLOTSRANGE start-slot end-slot [start-slot end-slot ...] NODE node-id [SLOTSRANGE ...]
//
// A target that runs CLUSTER MIGRATION IMPORT adds NAME and its task id after its node id.
func (n *Node) cmdMigrateSlots(ctx *command.Ctx) error {
	var all []*sentMove
	var names []string
	for args := ctx.Args[2:]; len(args) > 0; {
		word := slices.IndexFunc(args, func(a []byte) bool { return resp.Is(a, "NODE") })
		if !resp.Is(args[0], "SLOTSRANGE") || word < 3 || word%2 == 0 || word+1 >= len(args) {
			return resp.ErrSyntax
		}
		slots, err := rangesOf(args[1:word])
		if err != nil {
			return err
		}
		id := string(args[word+1])
		if err := n.CanMove(slots, id); err != nil {
			return moveRefused(err)
		}
		all = append(all, &sentMove{node: n, slots: slots, to: id})
		name := newID()
		if args = args[word+2:]; len(args) > 1 && resp.Is(args[0], "NAME") && len(args[1]) == len(name) {
			name, args = string(args[1]), args[2:]
		}
		names = append(names, name)
	}
	if slot, twice := n.movesTwice(all); twice {
		return resp.Errorf("ERR Slot %d is moving already", slot)
	}
	for i, m := range all {
		m.record = n.newMove(moveRecord{name: names[i], sent: true, slots: moveRanges(m.slots), source: n.Myself().ID, target: m.to})
		n.moves.queue = append(n.moves.queue, m)
	}
	n.nextMove()
	ctx.Out.Status("OK")
	return nil
}

// movesTwice finds a slot that is in two moves, those that have begun included.
func (n *Node) movesTwice(more []*sentMove) (slot int, twice bool) {
	var seen [cluster.Slots]bool
	for _, m := range slices.Concat(n.moves.queue, more) {
		for _, slot := range m.slots {
			if seen[slot] {
				return slot, true
			}
			seen[slot] = true
		}
	}
	return 0, false
}

// moveRanges writes slots as Valkey does: 0-9 20-29.
func moveRanges(slots []int) string {
	words := strings.Split(cluster.FormatSlots(slots), ",")
	for i, w := range words {
		if !strings.Contains(w, "-") {
			words[i] = w + "-" + w
		}
	}
	return strings.Join(words, " ")
}

// CLUSTER GETSLOTMIGRATIONS
func (n *Node) cmdGetSlotMigrations(ctx *command.Ctx) error {
	o := ctx.Out
	o.Array(len(n.moves.log))
	for _, r := range slices.Backward(n.moves.log) {
		operation := "IMPORT"
		if r.sent {
			operation = "EXPORT"
		}
		words := []string{"name", r.name, "operation", operation, "slot_ranges", r.slots, "target_node", r.target, "source_node", r.source,
			"state", r.state, "message", r.message}
		times := []int64{r.created, r.updated, r.updated}
		o.Map(len(words)/2 + len(times) + 1)
		for _, w := range words {
			o.BulkString(w)
		}
		for i, name := range []string{"create_time", "last_update_time", "last_ack_time"} {
			o.BulkString(name)
			o.Int(times[i])
		}
		o.BulkString("cow_size")
		o.Int(0)
	}
	return nil
}

// CLUSTER CANCELSLOTMIGRATIONS
func (n *Node) cmdCancelSlotMigrations(ctx *command.Ctx) error {
	for _, m := range slices.Clone(n.moves.queue) {
		m.giveUp(errMoveCancelled)
	}
	ctx.Out.Status("OK")
	return nil
}

const (
	// holdMost is how long commands on slots that are changing hands wait; then they are refused.
	holdMost = 2 * time.Second
	// takeAnswerMost is how long the source waits for the word that the target has the slots.
	takeAnswerMost = 5 * time.Second
	// takeWithin is how old the target's last word to the source may be when it takes the slots: so it
	// never does after the source has stopped waiting.
	takeWithin = 2 * time.Second
)

// ErrHeld is the refusal of a command that must wait for [Host.Released], and is then tried again.
var ErrHeld error = redirection{resp.Errorf("TRYAGAIN This slot is moving to another node"), slotElsewhere}

var errSlotLate = redirection{resp.Errorf("TRYAGAIN This slot is moving to another node, which takes longer than usual"), slotElsewhere}

// holdSlots makes commands on these slots wait, which go to another master.
func (n *Node) holdSlots(slots []int, to string) *loop.Timer {
	n.HoldSlots(slots, to)
	n.moves.late = false
	return n.loop.After(holdMost, func() {
		n.moves.late = true
		n.host.Released()
	})
}

// AppendHeldSlots appends to INFO cluster how many slots are refused because their handover has stalled, if any.
func (n *Node) AppendHeldSlots(b []byte) []byte {
	if q := n.moves.queue; n.moves.late && len(q) > 0 && q[0].held != nil {
		b = info.Append(b, "cluster_held_slots", len(q[0].slots))
	}
	return b
}

// releaseHeld lets them go on: here, or where the slots are now.
func (n *Node) releaseHeld(t *loop.Timer) {
	n.loop.Cancel(t)
	n.HoldSlots(nil, "")
	n.host.Released()
}

// Changed hears of each change to the data: the target of a move must, too.
func (n *Node) Changed(args [][]byte) {
	if len(n.moves.queue) == 0 && len(n.moves.received) == 0 {
		return
	}
	cmd := n.host.Command(args[0])
	if cmd != nil && cmd.IsContainer() && len(args) > 1 {
		cmd = cmd.Sub(args[1])
	}
	if cmd != nil && (cmd.Name == "FLUSHALL" || cmd.Name == "FLUSHDB") {
		for _, r := range n.moves.received {
			r.Fail(errMoveFlushed)
		}
		for _, m := range slices.Clone(n.moves.queue) {
			m.giveUp(errMoveFlushed)
		}
		return
	}
	if len(n.moves.queue) > 0 && n.moves.queue[0].follows {
		n.moves.queue[0].follow(cmd, args)
	}
}

// tellSlots sends replicas, and the append-only file, a message about slots; see [Node.Hear].
func (n *Node) tellSlots(mark string, slots []int) {
	if len(slots) > 0 {
		slots = slices.Compact(slices.Sorted(slices.Values(slots)))
		n.host.Tell([]byte("PING"), []byte(mark+cluster.FormatSlots(slots)))
	}
}

// rangesOf reads pairs of a first and a last slot.
func rangesOf(args [][]byte) (slots []int, err error) {
	ends, err := slotArgs(args)
	if err != nil {
		return nil, err
	}
	var seen [cluster.Slots]bool
	for i := 0; i < len(ends); i += 2 {
		if ends[i] > ends[i+1] {
			return nil, resp.Errorf("ERR start slot number %d is greater than end slot number %d", ends[i], ends[i+1])
		}
		for slot := ends[i]; slot <= ends[i+1]; slot++ {
			if seen[slot] {
				return nil, resp.Errorf("ERR Slot %d specified multiple times", slot)
			}
			seen[slot] = true
			slots = append(slots, slot)
		}
	}
	slices.Sort(slots)
	return slots, nil
}
