package command

import (
	"math"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

// Limits for commands whose cost is not proportional to their arguments. They do not apply to
// commands from the master or the append-only file, which have already been accepted.

var errValueExceedsMaxmemory = resp.NewError("OOM command not allowed: the value would be larger than 'maxmemory' permits")

// valueLimit is the size in bytes that a single value may reach. A larger one would cause all other
// keys to be evicted, and then itself.
func (c *Ctx) valueLimit() int64 {
	if c.Obey || c.Opt.ValueLimit == nil {
		return math.MaxInt64
	}
	return c.Opt.ValueLimit()
}

// checkFits refuses a new object that exceeds valueLimit. o may be nil.
func (c *Ctx) checkFits(o keyspace.Object) error {
	const samples = 5 // elements sampled, as in the keyspace's memory accounting
	if limit := c.valueLimit(); o != nil && limit < math.MaxInt64 && o.MemoryUsage(samples) > limit {
		return errValueExceedsMaxmemory
	}
	return nil
}

// workBudget is the work that one command may do, in units of one byte scanned: a few tenths of a second.
const workBudget = 512 << 20

// spend charges work, in bytes scanned, to the command and reports whether the total is still within
// workBudget. Call it before doing the work.
func (c *Ctx) spend(work int) bool {
	c.workSpent += work
	return c.workSpent <= workBudget || c.Obey
}
