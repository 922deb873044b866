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

// sizeSamples is the number of elements from which a size is estimated, as in the keyspace's memory accounting.
const sizeSamples = 5

// checkFits refuses a new object that exceeds valueLimit, or that checkGrowth refuses. o may be nil.
func (c *Ctx) checkFits(o keyspace.Object) error {
	limit := c.valueLimit()
	if o == nil || limit == math.MaxInt64 {
		return nil
	}
	size := o.MemoryUsage(sizeSamples)
	if err := c.checkGrowth(size); err != nil {
		return err
	}
	if size > limit {
		return errValueExceedsMaxmemory
	}
	return nil
}

// checkGrowth returns an error if the command may not add n bytes to the dataset. A command that can add far more than
// the size of its arguments calls it before it changes anything.
func (c *Ctx) checkGrowth(n int64) error {
	if c.isUnchecked(n) {
		return nil
	}
	return c.Opt.AdmitGrowth(n)
}

// checkReplacement is like checkGrowth for a value of n bytes that replaces key in db, if that exists.
func (c *Ctx) checkReplacement(db *keyspace.DB, key []byte, n int64) error {
	if c.isUnchecked(n) {
		return nil
	}
	if old, exists := db.Peek(key); exists {
		n -= old.MemoryUsage(sizeSamples)
	}
	return c.checkGrowth(n)
}

func (c *Ctx) isUnchecked(n int64) bool {
	return n < keyspace.OwnMin || c.Obey || c.Opt.AdmitGrowth == nil
}

// workBudget is the work that one command may do, in units of one byte scanned: a few tenths of a second.
const workBudget = 512 << 20

// spend charges work, in bytes scanned, to the command and reports whether the total is still within
// workBudget. Call it before doing the work.
func (c *Ctx) spend(work int) bool {
	c.workSpent += work
	return c.workSpent <= workBudget || c.Obey
}

// valueSize estimates the memory of v in bytes.
func valueSize(v keyspace.Value) int64 {
	if v.Object != nil {
		return v.Object.MemoryUsage(sizeSamples)
	}
	return int64(len(v.Bytes))
}
