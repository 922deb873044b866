package command

import (
	"math"

	"github.com/vedette-ha/vedette/internal/frontend"
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
)

const policySwitchNote = " Please note that when switching between policies at runtime LRU and LFU data will take some time to adjust."

var (
	errNoLFU = resp.Errorf("ERR An LFU maxmemory policy is not selected, access frequency not tracked." + policySwitchNote)
	errLFU   = resp.Errorf("ERR An LFU maxmemory policy is selected, idle time not tracked." + policySwitchNote)
)

// objectCommands returns the OBJECT subcommands. See https://redis.io/docs/latest/commands/object/
func objectCommands() []Row {
	return []Row{
		{Name: "OBJECT ENCODING", Run: func(c *Ctx) error {
			return c.object(func(e keyspace.Entry) error {
				c.Out.BulkString(e.Encoding().String())
				return nil
			})
		}},
		{Name: "OBJECT REFCOUNT", Run: func(c *Ctx) error {
			return c.object(func(e keyspace.Entry) error {
				c.Out.Int(c.RefCount(e))
				return nil
			})
		}},
		{Name: "OBJECT IDLETIME", Run: func(c *Ctx) error {
			return c.object(func(e keyspace.Entry) error {
				if c.Opt.LFU {
					return errLFU
				}
				c.Out.Int(e.IdleSeconds())
				return nil
			})
		}},
		{Name: "OBJECT FREQ", Run: func(c *Ctx) error {
			return c.object(func(e keyspace.Entry) error {
				if !c.Opt.LFU {
					return errNoLFU
				}
				c.Out.Int(int64(e.Freq()))
				return nil
			})
		}},
		{Name: "OBJECT HELP", Run: cmdObjectHelp},
	}
}

// object calls show for the key in Args[2] without updating its LRU/LFU data. It replies with null if
// the key is missing.
func (c *Ctx) object(show func(keyspace.Entry) error) error {
	e, ok := c.DB.Peek(c.Args[2])
	if !ok {
		c.Lookups.Misses++
		c.Out.Null()
		return nil
	}
	c.Lookups.Hits++
	return show(e)
}

// Redis uses shared objects for integers below sharedIntegers, and reports sharedRefCount as their
// reference count.
const (
	sharedIntegers = 10000
	sharedRefCount = math.MaxInt32
)

// RefCount returns the OBJECT REFCOUNT of e. Vedette never shares values, but reports what Redis would.
func (c *Ctx) RefCount(e keyspace.Entry) int64 {
	if e.Encoding() != keyspace.Int || !c.Opt.SharedIntegers {
		return 1
	}
	if v, ok := resp.ParseInt(e.Bytes()); !ok || v < 0 || v >= sharedIntegers {
		return 1
	}
	return sharedRefCount
}

// OBJECT HELP
func cmdObjectHelp(c *Ctx) error {
	c.Help(
		"ENCODING <key>",
		"    Return the internal encoding of the value stored at <key>.",
		"FREQ <key>",
		"    Return the logarithmic access frequency counter of <key>. Requires an LFU",
		"    maxmemory policy.",
		"IDLETIME <key>",
		"    Return the approximate number of seconds since <key> was last accessed.",
		"REFCOUNT <key>",
		"    Return the reference count of the value stored at <key>.",
	)
	return nil
}

// Help writes the reply to a HELP subcommand, adding Redis's standard header and footer to lines.
func (c *Ctx) Help(lines ...string) {
	name := c.Cmd.Name
	if c.Cmd.Parent != nil {
		name = c.Cmd.Parent.Name
	}
	frontend.Help(c.Out, name, lines...)
}
