package node

import (
	"cmp"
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
	migrationRecord
	cancel chan struct{} // buffers one cancellation request
}

// importPollInterval is how often the target polls the source for the state of a migration.
const importPollInterval = 100 * time.Millisecond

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
	match := func(r *migrationRecord) bool { return all || r.name == string(args[1]) }
	switch {
	case resp.Is(verb, "STATUS"):
		n.writeMigrations(ctx.Out, match)
	case resp.Is(verb, "CANCEL"):
		ctx.Out.Int(n.cancelMigrations(match))
	default:
		return resp.ErrSyntax
	}
	return nil
}

func (n *Node) beginImport(ctx *command.Ctx, ranges [][]byte) error {
	slots, err := parseSlotRanges(ranges)
	if err != nil {
		return err
	}
	source := n.Owner(slots[0])
	if source == nil || source == n.Myself() {
		return resp.Errorf("ERR Slot %d does not belong to another master", slots[0])
	}
	if err := cmp.Or(n.CanReceive(slots, source.ID), n.checkMayQueue()); err != nil {
		return migrationErrorReply(err)
	}
	if len(n.migration.imports) >= maxMigrationHistory {
		i := slices.IndexFunc(n.migration.imports, (*importTask).finished)
		if i < 0 {
			return resp.Errorf("ERR Too many imports are in progress")
		}
		n.migration.imports = slices.Delete(n.migration.imports, i, i+1)
	}
	t := &importTask{migrationRecord{name: newID(), slots: formatSlotRanges(slots), source: source.ID, target: n.Myself().ID,
		created: n.loop.TurnWall / 1000}, make(chan struct{}, 1)}
	n.setState(&t.migrationRecord, stateWaiting, "")
	n.migration.imports = append(n.migration.imports, t)
	request := []any{"CLUSTER", "MIGRATESLOTS", "SLOTSRANGE"}
	for _, end := range ranges {
		request = append(request, string(end))
	}
	request = append(request, "NODE", t.target, "NAME", t.name)
	addr, o := n.migrationEndpoint(source.ID)
	n.loop.Go(func() {
		if err := n.monitorImport(t, addr, o, request); err != nil {
			n.loop.Post(func() { n.setState(&t.migrationRecord, stateFailed, err.Error()) })
		}
	})
	ctx.Out.BulkString(t.name)
	return nil
}

// monitorImport runs in the background until the source reports the end of the migration.
func (n *Node) monitorImport(t *importTask, addr string, o client.Options, request []any) error {
	dialCtx, cancel := context.WithTimeout(n.loop.Context(), migrationIOTimeout)
	defer cancel()
	conn, err := client.Dial(dialCtx, "tcp", addr, o)
	if err != nil {
		return fmt.Errorf("cannot reach the source: %w", err)
	}
	defer conn.Close()
	do := func(args ...any) (resp.Value, error) {
		ctx, cancel := context.WithTimeout(n.loop.Context(), migrationIOTimeout)
		defer cancel()
		return conn.Do(ctx, args...)
	}
	for _, err = do(request...); err == nil; {
		var list resp.Value
		if list, err = do("CLUSTER", "GETSLOTMIGRATIONS"); err != nil {
			break
		}
		r, known := findMigration(list, t.name)
		if !known {
			return errors.New("the source no longer lists the migration")
		}
		if n.loop.Post(func() { n.setState(&t.migrationRecord, r.state, r.message) }); r.finished() {
			return nil
		}
		select {
		case <-t.cancel:
			_, err = do("CLUSTER", "MIGRATION", "CANCEL", "ID", t.name)
		case <-time.After(importPollInterval):
		case <-n.loop.Context().Done():
			return nil
		}
	}
	return fmt.Errorf("request to the source: %w", err)
}

// findMigration reads the state of a migration from a reply to CLUSTER GETSLOTMIGRATIONS.
func findMigration(list resp.Value, name string) (migrationRecord, bool) {
	for _, move := range list.Array {
		fields := make(map[string]string)
		for i := 0; i+1 < len(move.Array); i += 2 {
			fields[move.Array[i].Text()] = move.Array[i+1].Text()
		}
		if fields["name"] == name {
			return migrationRecord{state: fields["state"], message: fields["message"]}, true
		}
	}
	return migrationRecord{}, false
}

// cancelMigrations requests cancellation of the matching migrations and returns their number. One that
// is already committing its handover still completes.
func (n *Node) cancelMigrations(match func(*migrationRecord) bool) (count int64) {
	for _, m := range slices.Clone(n.migration.queue) {
		if match(m.record) {
			m.abort(errMigrationCanceled)
			count++
		}
	}
	for _, t := range n.migration.imports {
		if match(&t.migrationRecord) && !t.finished() {
			select {
			case t.cancel <- struct{}{}:
			default: // cancellation was already requested
			}
			count++
		}
	}
	return count
}

// listMigrations returns one record for each incoming or outgoing migration.
func (n *Node) listMigrations() (all []*migrationRecord) {
	for _, t := range slices.Backward(n.migration.imports) {
		all = append(all, &t.migrationRecord)
	}
	for _, r := range slices.Backward(n.migration.history) {
		i := slices.IndexFunc(all, func(other *migrationRecord) bool { return other.name == r.name })
		if i < 0 {
			all = append(all, r)
		} else if r.state == stateSuccess && all[i].state == stateFailed {
			// The migration succeeded; only this node's polling of the source failed.
			all[i] = r
		}
	}
	return all
}

func (n *Node) writeMigrations(o *resp.Writer, match func(*migrationRecord) bool) {
	all := slices.DeleteFunc(n.listMigrations(), func(r *migrationRecord) bool { return !match(r) })
	states := strings.NewReplacer(stateSuccess, "completed", stateCanceled, "canceled")
	o.Array(len(all))
	for _, r := range all {
		operation, ended := "import", int64(0)
		if r.outgoing {
			operation = "migrate"
		}
		if r.finished() {
			ended = r.updated
		}
		fields := []string{"id", r.name, "slots", r.slots, "source", r.source, "dest", r.target, "operation", operation,
			"state", states.Replace(r.state), "last_error", r.message}
		// The retries and write_pause_ms fields are not measured, so they are reported as -1.
		numbers := []int64{-1, 1000 * r.created, 1000 * r.created, 1000 * ended, -1}
		o.Map(len(fields)/2 + len(numbers))
		for _, w := range fields {
			o.BulkString(w)
		}
		for i, name := range []string{"retries", "create_time", "start_time", "end_time", "write_pause_ms"} {
			o.BulkString(name)
			o.Int(numbers[i])
		}
	}
}
