package compat

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/slot"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// SlotCommands implements what masters in a Redis 8 or Valkey 9 cluster propagate when they migrate slots. The
// commands also work outside cluster mode, since a standalone server may replicate such a master or load its AOF.
type SlotCommands struct {
	// Replicated reports whether a command comes from the master or from AOF replay.
	Replicated func(*command.Ctx) bool
	// Delete deletes keys, propagates that, and returns those that existed.
	Delete func(db int, keys [][]byte) [][]byte
}

// Rows returns the entries of the command table.
func (s *SlotCommands) Rows() []command.Row {
	return []command.Row{
		{Name: "CLUSTER FLUSHSLOT", Run: s.cmdFlushSlot},
		{Name: "CLUSTER SYNCSLOTS", Run: s.cmdSyncSlots},
		{Name: "TRIMSLOTS", Run: s.cmdTrimSlots},
	}
}

// The errors of the slot commands.
var (
	ErrOnlyReplicated = resp.Errorf("ERR This command is only accepted from a master. " +
		"Use vedette cluster move, which migrates slots key by key between different products")
	ErrInvalidSlot = resp.Errorf("ERR Invalid or out of range slot")
)

// CLUSTER SYNCSLOTS word ...
//
// It changes no data: the master propagates the keys, and their deletion if the migration fails.
func (s *SlotCommands) cmdSyncSlots(ctx *command.Ctx) error {
	if !s.Replicated(ctx) {
		return ErrOnlyReplicated
	}
	ctx.Out.Status("OK")
	return nil
}

// CLUSTER FLUSHSLOT slot [SYNC | ASYNC]
func (s *SlotCommands) cmdFlushSlot(ctx *command.Ctx) error {
	if !ctx.Opt.Cluster && !s.Replicated(ctx) {
		return resp.Errorf("ERR This instance has cluster support disabled")
	}
	if mode := ctx.Args[3:]; len(mode) > 1 || len(mode) == 1 && !resp.Is(mode[0], "SYNC") && !resp.Is(mode[0], "ASYNC") {
		return resp.ErrSyntax
	}
	return s.deleteSlots(ctx, [][]byte{ctx.Args[2], ctx.Args[2]})
}

// TRIMSLOTS RANGES numranges first last [first last ...]
func (s *SlotCommands) cmdTrimSlots(ctx *command.Ctx) error {
	if !s.Replicated(ctx) {
		return ErrOnlyReplicated
	}
	ranges := ctx.Args[3:]
	if n, ok := resp.ParseInt(ctx.Args[2]); !ok || !resp.Is(ctx.Args[1], "RANGES") || len(ranges)%2 != 0 || n != int64(len(ranges)/2) {
		return resp.ErrSyntax
	}
	return s.deleteSlots(ctx, ranges)
}

// deleteChunk is the maximum number of keys per propagated DEL.
const deleteChunk = 1000

// deleteSlots deletes the keys of slot ranges, given as pairs, in all databases. It propagates DEL, which
// every replica knows.
func (s *SlotCommands) deleteSlots(ctx *command.Ctx, ranges [][]byte) error {
	var chosen [slot.Count]bool
	for pair := range slices.Chunk(ranges, 2) {
		first, ok1 := resp.ParseInt(pair[0])
		last, ok2 := resp.ParseInt(pair[1])
		if !ok1 || !ok2 || first < 0 || first > last || last >= slot.Count {
			return ErrInvalidSlot
		}
		for n := first; n <= last; n++ {
			chosen[n] = true
		}
	}
	for i := range ctx.Space.Databases() {
		for keys := range slices.Chunk(keysInSlots(ctx.Space.DB(i), &chosen, ctx.Opt.Cluster), deleteChunk) {
			s.Delete(i, keys)
		}
	}
	ctx.Out.Status("OK")
	return nil
}

func keysInSlots(db *keyspace.DB, chosen *[slot.Count]bool, indexed bool) (keys [][]byte) {
	add := func(key []byte) { keys = append(keys, slices.Clone(key)) }
	if !indexed {
		db.Each(func(e keyspace.Entry) bool {
			if chosen[slot.Of(e.Key())] {
				add(e.Key())
			}
			return true
		})
		return keys
	}
	for n, is := range chosen {
		if is && db.SlotLen(n) > 0 {
			db.ListSlots(nil)
			db.SlotKeys(n, db.SlotLen(n), add)
		}
	}
	return keys
}
