package node

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/info"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/cluster"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/loop"
)

// This file implements the commands for atomic slot migration and the client pause during its handover.
// migration_source.go sends slots, and migration_target.go receives them.

// migrationState tracks this node's incoming and outgoing slot migrations.
type migrationState struct {
	history  []*migrationRecord   // oldest first
	queue    []*outgoingMigration // outgoing migrations; only the first is running
	imports  []*importTask        // oldest first
	incoming []*Arrival
	// discarding is the number of failed incoming migrations whose keys are about to be deleted.
	discarding int
	// pauseExpired is true once migrating slots have been paused for longer than maxSlotPause. Commands
	// on them then fail instead of blocking.
	pauseExpired bool

	request *assignRequest // pending request that the sentinels reassign slots, or nil
	// stagedUnresolved is set while keys imported before a restart stay hidden until the sentinels
	// decide who owns their slots.
	stagedUnresolved bool
}

// maxMigrationHistory is the number of migrations that CLUSTER GETSLOTMIGRATIONS retains.
const maxMigrationHistory = 100

// migrationRecord is the status of one migration, as reported to clients.
type migrationRecord struct {
	name             string
	outgoing         bool // this node is the source
	slots            string
	source, target   string // node IDs
	created, updated int64  // Unix seconds
	state            string
	message          string
}

// Migration states. Only the last three are final.
const (
	stateWaiting  = "waiting"
	stateSnapshot = "snapshot"
	stateWrites   = "writes"
	stateHandover = "handover"
	stateSuccess  = "success"
	stateFailed   = "failed"
	stateCanceled = "cancelled"
)

// finished reports whether the migration is in a final state.
func (r *migrationRecord) finished() bool {
	return r.state == stateSuccess || r.state == stateFailed || r.state == stateCanceled
}

func (n *Node) recordMigration(r migrationRecord) *migrationRecord {
	r.created = n.loop.TurnWall / 1000
	n.migration.history = append(n.migration.history, &r)
	if len(n.migration.history) > maxMigrationHistory {
		if i := slices.IndexFunc(n.migration.history, (*migrationRecord).finished); i >= 0 {
			n.migration.history = slices.Delete(n.migration.history, i, i+1)
		}
	}
	n.setState(&r, stateWaiting, "")
	return &r
}

// setState updates the state, message and timestamp of r.
func (n *Node) setState(r *migrationRecord, state, message string) {
	r.state, r.message, r.updated = state, message, n.loop.TurnWall/1000
}

// migrationCommands returns the Valkey and Redis slot migration commands, plus the internal
// RECEIVESLOTS that a source sends to its target.
func (n *Node) migrationCommands() []command.Row {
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
	var all []*outgoingMigration
	var names []string
	for args := ctx.Args[2:]; len(args) > 0; {
		word := slices.IndexFunc(args, func(a []byte) bool { return resp.Is(a, "NODE") })
		if !resp.Is(args[0], "SLOTSRANGE") || word < 3 || word%2 == 0 || word+1 >= len(args) {
			return resp.ErrSyntax
		}
		slots, err := parseSlotRanges(args[1:word])
		if err != nil {
			return err
		}
		id := string(args[word+1])
		if err := cmp.Or(n.CanMove(slots, id), n.checkMayQueue()); err != nil {
			return migrationErrorReply(err)
		}
		all = append(all, &outgoingMigration{node: n, slots: slots, to: id})
		name := newID()
		if args = args[word+2:]; len(args) > 1 && resp.Is(args[0], "NAME") && len(args[1]) == len(name) {
			name, args = string(args[1]), args[2:]
		}
		names = append(names, name)
	}
	if slot, duplicate := n.findDuplicateSlot(all); duplicate {
		return resp.Errorf("ERR Slot %d is already being migrated", slot)
	}
	for i, m := range all {
		m.record = n.recordMigration(migrationRecord{name: names[i], outgoing: true, slots: formatSlotRanges(m.slots), source: n.Myself().ID, target: m.to})
		n.migration.queue = append(n.migration.queue, m)
	}
	n.startNextMigration()
	ctx.Out.Status("OK")
	return nil
}

// findDuplicateSlot returns a slot that occurs twice among the queued migrations and more.
func (n *Node) findDuplicateSlot(more []*outgoingMigration) (slot int, duplicate bool) {
	var seen [cluster.Slots]bool
	for _, m := range slices.Concat(n.migration.queue, more) {
		for _, slot := range m.slots {
			if seen[slot] {
				return slot, true
			}
			seen[slot] = true
		}
	}
	return 0, false
}

// formatSlotRanges formats slots as Valkey does, for example "0-9 20-29".
func formatSlotRanges(slots []int) string {
	fields := strings.Split(cluster.FormatSlots(slots), ",")
	for i, w := range fields {
		if !strings.Contains(w, "-") {
			fields[i] = w + "-" + w
		}
	}
	return strings.Join(fields, " ")
}

// CLUSTER GETSLOTMIGRATIONS
func (n *Node) cmdGetSlotMigrations(ctx *command.Ctx) error {
	o := ctx.Out
	o.Array(len(n.migration.history))
	for _, r := range slices.Backward(n.migration.history) {
		operation := "IMPORT"
		if r.outgoing {
			operation = "EXPORT"
		}
		fields := []string{"name", r.name, "operation", operation, "slot_ranges", r.slots, "target_node", r.target, "source_node", r.source,
			"state", r.state, "message", r.message}
		times := []int64{r.created, r.updated, r.updated}
		o.Map(len(fields)/2 + len(times) + 1)
		for _, w := range fields {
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
	for _, m := range slices.Clone(n.migration.queue) {
		m.abort(errMigrationCanceled)
	}
	ctx.Out.Status("OK")
	return nil
}

const (
	// maxSlotPause is how long commands block on slots that are being handed over. After that they fail
	// with TRYAGAIN.
	maxSlotPause = 2 * time.Second
	// takeReplyTimeout is how long a migration source waits for a reply after asking the target to take
	// ownership of the slots (RECEIVESLOTS TAKE).
	takeReplyTimeout = 5 * time.Second
	// takeWindow is how long a migration target accepts a request to take ownership of the slots
	// (RECEIVESLOTS TAKE). It runs from the target's last reply to RECEIVESLOTS STATE. This keeps the
	// target from claiming the slots after the source has timed out.
	takeWindow = 2 * time.Second
)

// ErrHeld means that a command's slot is paused. The server must block the command and retry it after
// [Host.Released].
var ErrHeld error = redirection{resp.Errorf("TRYAGAIN This slot is migrating to another node"), slotElsewhere}

var errPauseExpired = redirection{resp.Errorf("TRYAGAIN This slot is migrating to another node, and the handover is taking longer than usual"), slotElsewhere}

// pauseSlots blocks commands on slots while they are handed over. It returns the timer that enforces
// maxSlotPause.
func (n *Node) pauseSlots(slots []int, to string) *loop.Timer {
	n.HoldSlots(slots, to)
	n.migration.pauseExpired = false
	return n.loop.After(maxSlotPause, func() {
		n.migration.pauseExpired = true
		n.host.Released()
	})
}

// AppendHeldSlots appends cluster_held_slots to INFO cluster if slots are unavailable because a
// migration stalled while transferring their ownership.
func (n *Node) AppendHeldSlots(b []byte) []byte {
	if q := n.migration.queue; n.migration.pauseExpired && len(q) > 0 && q[0].pauseTimer != nil {
		b = info.Append(b, "cluster_held_slots", len(q[0].slots))
	}
	return b
}

// unpauseSlots resumes the blocked commands, which then execute locally or are redirected.
func (n *Node) unpauseSlots(t *loop.Timer) {
	n.loop.Cancel(t)
	n.HoldSlots(nil, "")
	n.host.Released()
}

// SlotsInTransit reports whether a slot is open or being migrated to or from this node, or whether keys
// of an earlier migration are still hidden.
func (n *Node) SlotsInTransit() bool {
	m, db := &n.migration, n.space.DB(0)
	if len(m.queue)+len(m.incoming)+m.discarding+len(n.outdated)+len(db.StagedSlots()) > 0 || m.request != nil {
		return true
	}
	for slot := range cluster.Slots {
		if n.Migrating(slot) != nil || n.Importing(slot) != nil {
			return true
		}
	}
	return slices.ContainsFunc(m.imports, func(t *importTask) bool { return !t.finished() })
}

// Changed must be called with every propagated command. It forwards writes on migrating slots to the
// target. FLUSHALL and FLUSHDB abort all migrations.
func (n *Node) Changed(args [][]byte) {
	if len(n.migration.queue) == 0 && len(n.migration.incoming) == 0 {
		return
	}
	cmd := n.host.Command(args[0])
	if cmd != nil && cmd.IsContainer() && len(args) > 1 {
		cmd = cmd.Sub(args[1])
	}
	if cmd != nil && (cmd.Name == "FLUSHALL" || cmd.Name == "FLUSHDB") {
		for _, r := range n.migration.incoming {
			r.Fail(errFlushed)
		}
		for _, m := range slices.Clone(n.migration.queue) {
			m.abort(errFlushed)
		}
		return
	}
	if len(n.migration.queue) > 0 && n.migration.queue[0].capturing {
		n.migration.queue[0].captureWrite(cmd, args)
	}
}

// propagateSlots sends a control message about slots to the replicas and the AOF; see [Node.Hear].
func (n *Node) propagateSlots(prefix string, slots []int) {
	if len(slots) > 0 {
		slots = slices.Compact(slices.Sorted(slices.Values(slots)))
		n.host.Tell([]byte("PING"), []byte(prefix+cluster.FormatSlots(slots)))
	}
}

// parseSlotRanges expands start-slot end-slot pairs into a sorted list, rejecting duplicates.
func parseSlotRanges(args [][]byte) (slots []int, err error) {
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
