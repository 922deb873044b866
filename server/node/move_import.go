package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/vedette-ha/vedette/internal/client"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// CLUSTER MIGRATION is Redis's interface to atomic slot migration, and is sent to the target. The
// target asks the source for CLUSTER MIGRATESLOTS, and then mirrors the state that the source reports.

// importTask is a migration that this node has requested.
type importTask struct {
	moveRecord
	cancel chan struct{} // holds a request to cancel
}

// importPoll is how often the source is asked for the state.
const importPoll = 100 * time.Millisecond

// CLUSTER MIGRATION IMPORT start-slot end-slot [...] | STATUS ID id | STATUS ALL | CANCEL ID id | CANCEL ALL
func (n *Node) cmdMigration(ctx *command.Ctx) error {
	verb, args := ctx.Args[2], ctx.Args[3:]
	if resp.Is(verb, "IMPORT") && len(args)%2 == 0 {
		return n.beginImport(ctx, args)
	}
	all := len(args) == 1 && resp.Is(args[0], "ALL")
	if !all && (len(args) != 2 || !resp.Is(args[0], "ID")) {
		return resp.ErrSyntax
	}
	named := func(r *moveRecord) bool { return all || r.name == string(args[1]) }
	switch {
	case resp.Is(verb, "STATUS"):
		n.writeMigrations(ctx.Out, named)
	case resp.Is(verb, "CANCEL"):
		ctx.Out.Int(n.cancelMigrations(named))
	default:
		return resp.ErrSyntax
	}
	return nil
}

func (n *Node) beginImport(ctx *command.Ctx, ranges [][]byte) error {
	slots, err := rangesOf(ranges)
	if err != nil {
		return err
	}
	source := n.Owner(slots[0])
	if source == nil || source == n.Myself() {
		return resp.Errorf("ERR Slot %d does not belong to another master", slots[0])
	}
	if err := n.CanReceive(slots, source.ID); err != nil {
		return moveRefused(err)
	}
	if len(n.moves.imports) >= movesKept {
		i := slices.IndexFunc(n.moves.imports, (*importTask).over)
		if i < 0 {
			return resp.Errorf("ERR Too many imports are in progress")
		}
		n.moves.imports = slices.Delete(n.moves.imports, i, i+1)
	}
	t := &importTask{moveRecord{name: newID(), slots: moveRanges(slots), source: source.ID, target: n.Myself().ID,
		created: n.loop.TurnWall / 1000}, make(chan struct{}, 1)}
	n.mark(&t.moveRecord, moveWaits, "")
	n.moves.imports = append(n.moves.imports, t)
	request := []any{"CLUSTER", "MIGRATESLOTS", "SLOTSRANGE"}
	for _, end := range ranges {
		request = append(request, string(end))
	}
	request = append(request, "NODE", t.target, "NAME", t.name)
	addr, o := n.moveEndpoint(source.ID)
	n.loop.Go(func() {
		if err := n.superviseImport(t, addr, o, request); err != nil {
			n.loop.Post(func() { n.mark(&t.moveRecord, moveFailed, err.Error()) })
		}
	})
	ctx.Out.BulkString(t.name)
	return nil
}

// superviseImport runs in the background until the source reports the end of the migration.
func (n *Node) superviseImport(t *importTask, addr string, o client.Options, request []any) error {
	dialling, cancel := context.WithTimeout(n.loop.Context(), moveSilence)
	defer cancel()
	conn, err := client.Dial(dialling, "tcp", addr, o)
	if err != nil {
		return fmt.Errorf("cannot reach the source: %w", err)
	}
	defer conn.Close()
	do := func(args ...any) (resp.Value, error) {
		ctx, cancel := context.WithTimeout(n.loop.Context(), moveSilence)
		defer cancel()
		return conn.Do(ctx, args...)
	}
	for _, err = do(request...); err == nil; {
		var list resp.Value
		if list, err = do("CLUSTER", "GETSLOTMIGRATIONS"); err != nil {
			break
		}
		r, known := findMove(list, t.name)
		if !known {
			return errors.New("the source has forgotten the migration")
		}
		if n.loop.Post(func() { n.mark(&t.moveRecord, r.state, r.message) }); r.over() {
			return nil
		}
		select {
		case <-t.cancel:
			_, err = do("CLUSTER", "MIGRATION", "CANCEL", "ID", t.name)
		case <-time.After(importPoll):
		case <-n.loop.Context().Done():
			return nil
		}
	}
	return fmt.Errorf("request to the source: %w", err)
}

// findMove reads the state of a migration from a reply to CLUSTER GETSLOTMIGRATIONS.
func findMove(list resp.Value, name string) (moveRecord, bool) {
	for _, move := range list.Array {
		fields := make(map[string]string)
		for i := 0; i+1 < len(move.Array); i += 2 {
			fields[move.Array[i].Text()] = move.Array[i+1].Text()
		}
		if fields["name"] == name {
			return moveRecord{state: fields["state"], message: fields["message"]}, true
		}
	}
	return moveRecord{}, false
}

// cancelMigrations asks migrations to end, and counts them. One that is being handed over completes.
func (n *Node) cancelMigrations(named func(*moveRecord) bool) (count int64) {
	for _, m := range slices.Clone(n.moves.queue) {
		if named(m.record) {
			m.giveUp(errMoveCancelled)
			count++
		}
	}
	for _, t := range n.moves.imports {
		if named(&t.moveRecord) && !t.over() {
			select {
			case t.cancel <- struct{}{}:
			default: // requested already
			}
			count++
		}
	}
	return count
}

// migrations returns one record for each migration from or to this node.
func (n *Node) migrations() (all []*moveRecord) {
	for _, t := range slices.Backward(n.moves.imports) {
		all = append(all, &t.moveRecord)
	}
	for _, r := range slices.Backward(n.moves.log) {
		i := slices.IndexFunc(all, func(other *moveRecord) bool { return other.name == r.name })
		if i < 0 {
			all = append(all, r)
		} else if r.state == moveSuccess && all[i].state == moveFailed { // only the supervision failed
			all[i] = r
		}
	}
	return all
}

func (n *Node) writeMigrations(o *resp.Writer, named func(*moveRecord) bool) {
	all := slices.DeleteFunc(n.migrations(), func(r *moveRecord) bool { return !named(r) })
	states := strings.NewReplacer(moveSuccess, "completed", moveCancelled, "canceled")
	o.Array(len(all))
	for _, r := range all {
		operation, ended := "import", int64(0)
		if r.sent {
			operation = "migrate"
		}
		if r.over() {
			ended = r.updated
		}
		words := []string{"id", r.name, "slots", r.slots, "source", r.source, "dest", r.target, "operation", operation,
			"state", states.Replace(r.state), "last_error", r.message}
		numbers := []int64{-1, 1000 * r.created, 1000 * r.created, 1000 * ended, -1} // -1: not measured
		o.Map(len(words)/2 + len(numbers))
		for _, w := range words {
			o.BulkString(w)
		}
		for i, name := range []string{"retries", "create_time", "start_time", "end_time", "write_pause_ms"} {
			o.BulkString(name)
			o.Int(numbers[i])
		}
	}
}
