package command

import (
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// CuckooCommands returns the cuckoo filter commands. See
// https://redis.io/docs/latest/commands/?group=cf
func CuckooCommands() []Row {
	return []Row{
		{Name: "CF.RESERVE", Run: cmdCFReserve},
		{Name: "CF.ADD", Run: cmdCFAdd},
		{Name: "CF.ADDNX", Run: cmdCFAddNX},
		{Name: "CF.INSERT", Run: cmdCFInsert},
		{Name: "CF.INSERTNX", Run: cmdCFInsertNX},
		{Name: "CF.EXISTS", Run: cmdCFExists},
		{Name: "CF.MEXISTS", Run: cmdCFMExists},
		{Name: "CF.COUNT", Run: cmdCFCount},
		{Name: "CF.DEL", Run: cmdCFDel},
		{Name: "CF.INFO", Run: cmdCFInfo},
		{Name: "CF.SCANDUMP", Run: cmdCFScanDump},
		{Name: "CF.LOADCHUNK", Run: cmdCFLoadChunk},
	}
}

func checkCuckooCapacity(n, bucket int64) error {
	if n < 2*bucket || n > sketch.CuckooCapacityMax {
		return resp.Errorf("Capacity must be in the range [2 * BUCKETSIZE, %d]", sketch.CuckooCapacityMax)
	}
	return nil
}

// CF.RESERVE key capacity [BUCKETSIZE bucketsize] [MAXITERATIONS maxiterations] [EXPANSION expansion]
func cmdCFReserve(c *Ctx) error {
	o, ok := c.Opt.Defaults.Cuckoo, false
	if o.Capacity, ok = resp.ParseInt(c.Args[2]); !ok {
		return resp.Errorf("Bad capacity")
	}
	for args := c.Args[3:]; len(args) > 0; args = args[2:] {
		if len(args) < 2 {
			return resp.ErrSyntax
		}
		var err error
		switch {
		case resp.Is(args[0], "BUCKETSIZE"):
			o.Bucket, err = parseIntInRange(args[1], 1, sketch.CuckooBucketMax, "BUCKETSIZE: value must be in the range [1, 255]")
		case resp.Is(args[0], "MAXITERATIONS"):
			o.Iterations, err = parseIntInRange(args[1], 1, 65535, "MAXITERATIONS: value must be in the range [1, 65535]")
		case resp.Is(args[0], "EXPANSION"):
			o.Expansion, err = parseIntInRange(args[1], 0, 32768, "EXPANSION: value must be in the range [0, 32768]")
		default:
			err = resp.ErrSyntax
		}
		if err != nil {
			return err
		}
	}
	if err := checkCuckooCapacity(o.Capacity, o.Bucket); err != nil {
		return err
	}
	if _, taken, err := c.FindKind(c.Args[1], keyspace.Cuckoo); err != nil {
		return err
	} else if taken {
		return resp.Errorf("ERR item exists")
	}
	if _, err := c.createCuckoo(c.Args[1], o); err != nil {
		return err
	}
	c.Out.Status("OK")
	return nil
}

// getOrCreateCuckoo returns the filter at Args[1] for modification. It creates a missing filter unless
// noCreate is set.
func (c *Ctx) getOrCreateCuckoo(o CuckooOptions, noCreate bool) (*sketch.Cuckoo, error) {
	f, exists, err := mutableObject[*sketch.Cuckoo](c, c.Args[1], keyspace.Cuckoo)
	if err != nil || exists {
		return f, err
	}
	if noCreate {
		return nil, resp.Errorf("ERR not found")
	}
	return c.createCuckoo(c.Args[1], o)
}

// CF.ADD key item
func cmdCFAdd(c *Ctx) error { return c.cuckooAdd(false) }

// CF.ADDNX key item
func cmdCFAddNX(c *Ctx) error { return c.cuckooAdd(true) }

func (c *Ctx) cuckooAdd(nx bool) error {
	f, err := c.getOrCreateCuckoo(c.Opt.Defaults.Cuckoo, false)
	if err != nil {
		return err
	}
	if nx && f.Has(c.Args[2]) {
		c.Out.Bool(false)
		return nil
	}
	if err := f.AddWithin(c.Args[2], c.valueLimit()); err != nil {
		return filterError("", err)
	}
	c.addedItems(0)
	c.Out.Bool(true)
	return nil
}

// CF.INSERT key [CAPACITY capacity] [NOCREATE] ITEMS item [item ...]
func cmdCFInsert(c *Ctx) error { return c.cuckooInsert(false) }

// CF.INSERTNX key [CAPACITY capacity] [NOCREATE] ITEMS item [item ...]
func cmdCFInsertNX(c *Ctx) error { return c.cuckooInsert(true) }

func (c *Ctx) cuckooInsert(nx bool) error {
	o, noCreate := c.Opt.Defaults.Cuckoo, false
	args := c.Args[2:]
	for ; len(args) > 0 && !resp.Is(args[0], "ITEMS"); args = args[1:] {
		switch {
		case resp.Is(args[0], "NOCREATE"):
			noCreate = true
		case resp.Is(args[0], "CAPACITY") && len(args) > 1:
			var ok bool
			if o.Capacity, ok = resp.ParseInt(args[1]); !ok {
				return resp.Errorf("Bad capacity")
			}
			if err := checkCuckooCapacity(o.Capacity, o.Bucket); err != nil {
				return err
			}
			args = args[1:]
		default:
			return resp.Errorf("Unknown argument received")
		}
	}
	if len(args) < 2 {
		return resp.Errorf("ERR wrong number of arguments for '%s' command", c.Cmd.Full)
	}
	f, err := c.getOrCreateCuckoo(o, noCreate)
	if err != nil {
		return err
	}
	c.Out.Array(len(args) - 1)
	head, limit := len(c.Args)-len(args)+1, c.valueLimit()
	effect := slices.Clone(c.Args[:head]) // propagate only the added items; see addedItems
	for _, item := range args[1:] {
		result := int64(0)
		if !nx || !f.Has(item) {
			result = 1
			if f.AddWithin(item, limit) != nil {
				result = -1
			}
		}
		if result == 1 {
			effect = append(effect, item)
		}
		if c.Out.RESP3 && !nx {
			c.Out.Bool(result == 1)
		} else {
			c.Out.Int(result)
		}
	}
	if len(effect) > head {
		c.changedObject(c.Args[1])
		c.Effect(effect...)
	}
	return nil
}

// cuckooAt returns the filter at key, or nil if the key is missing or has another type.
func (c *Ctx) cuckooAt(key []byte) *sketch.Cuckoo {
	f, _, err := readObject[*sketch.Cuckoo](c, key, keyspace.Cuckoo)
	if err != nil {
		return nil
	}
	return f
}

// CF.EXISTS key item
func cmdCFExists(c *Ctx) error {
	f := c.cuckooAt(c.Args[1])
	c.Out.Bool(f != nil && f.Has(c.Args[2]))
	return nil
}

// CF.MEXISTS key item [item ...]
func cmdCFMExists(c *Ctx) error {
	f := c.cuckooAt(c.Args[1])
	c.Out.Array(len(c.Args) - 2)
	for _, item := range c.Args[2:] {
		c.Out.Bool(f != nil && f.Has(item))
	}
	return nil
}

// CF.COUNT key item
func cmdCFCount(c *Ctx) error {
	n := int64(0)
	if f := c.cuckooAt(c.Args[1]); f != nil {
		n = f.Count(c.Args[2])
	}
	c.Out.Int(n)
	return nil
}

// CF.DEL key item
func cmdCFDel(c *Ctx) error {
	f, exists, err := mutableObject[*sketch.Cuckoo](c, c.Args[1], keyspace.Cuckoo)
	if err != nil {
		return err
	}
	if !exists {
		return resp.Errorf("Not found")
	}
	deleted := f.Delete(c.Args[2])
	if deleted {
		c.changedObject(c.Args[1])
	}
	c.Out.Bool(deleted)
	return nil
}

// CF.INFO key
func cmdCFInfo(c *Ctx) error {
	f, exists, err := readObject[*sketch.Cuckoo](c, c.Args[1], keyspace.Cuckoo)
	if err != nil {
		return err
	}
	if !exists {
		return resp.Errorf("ERR not found")
	}
	i := f.Info()
	c.writeInfoFields([]infoField{{"Size", i.Size}, {"Number of buckets", i.Buckets}, {"Number of filters", i.Filters},
		{"Number of items inserted", i.Items}, {"Number of items deleted", i.Deleted}, {"Bucket size", i.BucketSize},
		{"Expansion rate", i.Expansion}, {"Max iterations", i.Iterations}})
	return nil
}

// CF.SCANDUMP key cursor
func cmdCFScanDump(c *Ctx) error {
	f, exists, err := readObject[*sketch.Cuckoo](c, c.Args[1], keyspace.Cuckoo)
	return c.scanDump(f, exists, err)
}

// CF.LOADCHUNK key cursor data
func cmdCFLoadChunk(c *Ctx) error { return loadChunk(c, keyspace.Cuckoo, sketch.CuckooOf) }
