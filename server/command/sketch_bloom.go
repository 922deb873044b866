package command

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// BloomCommands returns the Bloom filter commands. See https://redis.io/docs/latest/commands/?group=bf
func BloomCommands() []Row {
	return []Row{
		{Name: "BF.RESERVE", Run: cmdBFReserve},
		{Name: "BF.ADD", Run: cmdBFAdd},
		{Name: "BF.MADD", Run: cmdBFMAdd},
		{Name: "BF.INSERT", Run: cmdBFInsert},
		{Name: "BF.EXISTS", Run: cmdBFExists},
		{Name: "BF.MEXISTS", Run: cmdBFMExists},
		{Name: "BF.CARD", Run: cmdBFCard},
		{Name: "BF.INFO", Run: cmdBFInfo},
		{Name: "BF.SCANDUMP", Run: cmdBFScanDump},
		{Name: "BF.LOADCHUNK", Run: cmdBFLoadChunk},
	}
}

// errFilterSize starts with the same text as Redis's error for a filter that cannot be allocated.
var errFilterSize = resp.Errorf("ERR Insufficient memory to create filter: it would take more than %d MB", sketch.MemoryMax>>20)

// BF.RESERVE key error_rate capacity [EXPANSION expansion] [NONSCALING]
func cmdBFReserve(c *Ctx) error {
	o := c.Opt.Defaults.Bloom
	var err error
	var ok bool
	if o.Rate, ok = resp.ParseFloat(c.Args[2]); !ok {
		return resp.Errorf("ERR bad error rate")
	}
	if !(o.Rate > 0 && o.Rate < 1) {
		return resp.Errorf("ERR error rate must be in the range (0.000000, 1.000000)")
	}
	if o.Capacity, ok = resp.ParseInt(c.Args[3]); !ok {
		return resp.Errorf("ERR bad capacity")
	}
	if o.Capacity < 1 || o.Capacity > sketch.BloomCapacityMax {
		return resp.Errorf("ERR capacity must be in the range [1, %d]", sketch.BloomCapacityMax)
	}
	nonScaling, expands := false, false
	for args := c.Args[4:]; len(args) > 0; args = args[1:] {
		switch {
		case resp.Is(args[0], "NONSCALING"):
			nonScaling = true
		case resp.Is(args[0], "EXPANSION") && len(args) > 1:
			if o.Expansion, err = parseIntInRange(args[1], 0, sketch.BloomExpansionMax, "ERR bad expansion"); err != nil {
				return err
			}
			expands, args = o.Expansion > 0, args[1:]
		default:
			return resp.ErrSyntax
		}
	}
	if nonScaling && expands {
		return resp.Errorf("Nonscaling filters cannot expand")
	}
	if nonScaling {
		o.Expansion = 0
	}
	if _, taken, err := c.FindKind(c.Args[1], keyspace.Bloom); err != nil {
		return err
	} else if taken {
		return resp.Errorf("ERR item exists")
	}
	if _, err := c.createBloom(c.Args[1], o); err != nil {
		return err
	}
	c.Out.Status("OK")
	return nil
}

// BF.ADD key item
func cmdBFAdd(c *Ctx) error {
	b, err := c.getOrCreateBloom(c.Opt.Defaults.Bloom, false)
	if err != nil {
		return err
	}
	added, err := b.AddWithin(c.Args[2], c.valueLimit())
	if err != nil {
		return filterError("ERR ", err)
	}
	if added {
		c.addedItems(0)
	}
	c.Out.Bool(added)
	return nil
}

// BF.MADD key item [item ...]
func cmdBFMAdd(c *Ctx) error { return c.bloomAdd(c.Opt.Defaults.Bloom, false, c.Args[2:]) }

// BF.INSERT key [CAPACITY capacity] [ERROR error] [EXPANSION expansion] [NOCREATE] [NONSCALING] ITEMS item [item ...]
func cmdBFInsert(c *Ctx) error {
	o, noCreate := c.Opt.Defaults.Bloom, false
	nonScaling := false
	args := c.Args[2:]
	for ; len(args) > 0 && !resp.Is(args[0], "ITEMS"); args = args[1:] {
		var err error
		switch {
		case resp.Is(args[0], "NOCREATE"):
			noCreate = true
			continue
		case resp.Is(args[0], "NONSCALING"):
			nonScaling = true
			continue
		case len(args) < 2:
			return resp.Errorf("Unknown argument received")
		case resp.Is(args[0], "CAPACITY"):
			o.Capacity, err = parseIntInRange(args[1], 1, sketch.BloomCapacityMax, "Bad capacity")
		case resp.Is(args[0], "EXPANSION"):
			o.Expansion, err = parseIntInRange(args[1], 0, sketch.BloomExpansionMax, "Bad expansion")
		case resp.Is(args[0], "ERROR"):
			var ok bool
			if o.Rate, ok = resp.ParseFloat(args[1]); !ok || !(o.Rate > 0 && o.Rate < 1) {
				err = resp.Errorf("Bad error rate")
			}
		default:
			err = resp.Errorf("Unknown argument received")
		}
		if err != nil {
			return err
		}
		args = args[1:]
	}
	if len(args) < 2 {
		return resp.Errorf("ERR wrong number of arguments for 'bf.insert' command")
	}
	if nonScaling {
		o.Expansion = 0
	}
	return c.bloomAdd(o, noCreate, args[1:])
}

// getOrCreateBloom returns the filter at Args[1] for modification. It creates a missing filter unless
// noCreate is set.
func (c *Ctx) getOrCreateBloom(o BloomOptions, noCreate bool) (*sketch.Bloom, error) {
	b, exists, err := mutableObject[*sketch.Bloom](c, c.Args[1], keyspace.Bloom)
	if err != nil || exists {
		return b, err
	}
	if noCreate {
		return nil, resp.Errorf("ERR not found")
	}
	return c.createBloom(c.Args[1], o)
}

// addedItems reports and propagates an addition to a filter. The last numRejected arguments are items
// that were not added. They are not propagated, because a replica ignores the memory limit and would
// accept them.
func (c *Ctx) addedItems(numRejected int) {
	c.changedObject(c.Args[1])
	c.Effect(c.Args[:len(c.Args)-numRejected]...)
}

// bloomAdd adds items to the filter, stopping at the first one that does not fit.
func (c *Ctx) bloomAdd(o BloomOptions, noCreate bool, items [][]byte) error {
	b, err := c.getOrCreateBloom(o, noCreate)
	if err != nil {
		return err
	}
	results := make([]bool, 0, len(items))
	changed, limit := false, c.valueLimit()
	var addErr error
	for _, item := range items {
		var added bool
		if added, addErr = b.AddWithin(item, limit); addErr != nil {
			break
		}
		results = append(results, added)
		changed = changed || added
	}
	if changed {
		c.addedItems(len(items) - len(results))
	}
	n := len(results)
	if addErr != nil {
		n++
	}
	c.Out.Array(n)
	for _, added := range results {
		c.Out.Bool(added)
	}
	if addErr != nil {
		c.Out.Error(filterError("ERR ", addErr).Error())
	}
	return nil
}

// bloomAt returns the filter at key, or nil if the key is missing or has another type.
func (c *Ctx) bloomAt(key []byte) *sketch.Bloom {
	b, _, err := readObject[*sketch.Bloom](c, key, keyspace.Bloom)
	if err != nil {
		return nil
	}
	return b
}

// BF.EXISTS key item
func cmdBFExists(c *Ctx) error {
	b := c.bloomAt(c.Args[1])
	c.Out.Bool(b != nil && b.Has(c.Args[2]))
	return nil
}

// BF.MEXISTS key item [item ...]
func cmdBFMExists(c *Ctx) error {
	b := c.bloomAt(c.Args[1])
	c.Out.Array(len(c.Args) - 2)
	for _, item := range c.Args[2:] {
		c.Out.Bool(b != nil && b.Has(item))
	}
	return nil
}

// BF.CARD key
func cmdBFCard(c *Ctx) error {
	b, exists, err := readObject[*sketch.Bloom](c, c.Args[1], keyspace.Bloom)
	if err != nil {
		return err
	}
	n := 0
	if exists {
		n = b.Len()
	}
	c.Out.Int(int64(n))
	return nil
}

// BF.INFO key [CAPACITY | SIZE | FILTERS | ITEMS | EXPANSION]
func cmdBFInfo(c *Ctx) error {
	b, exists, err := readObject[*sketch.Bloom](c, c.Args[1], keyspace.Bloom)
	if err != nil {
		return err
	}
	if !exists {
		return resp.Errorf("ERR not found")
	}
	i := b.Info()
	if i.Expansion == 0 {
		i.Expansion = nullInfoValue
	}
	all := []infoField{{"Capacity", i.Capacity}, {"Size", i.Size}, {"Number of filters", i.Filters},
		{"Number of items inserted", i.Items}, {"Expansion rate", i.Expansion}}
	if len(c.Args) == 2 {
		c.writeInfoFields(all)
		return nil
	}
	for n, word := range []string{"CAPACITY", "SIZE", "FILTERS", "ITEMS", "EXPANSION"} {
		if len(c.Args) == 3 && resp.Is(c.Args[2], word) {
			if c.Out.RESP3 {
				c.writeInfoFields(all[n : n+1])
			} else {
				c.Out.Array(1)
				c.writeInfoValue(all[n])
			}
			return nil
		}
	}
	return resp.Errorf("ERR Invalid information value")
}

// chunkDumper is a filter that supports SCANDUMP.
type chunkDumper interface {
	Chunk(cursor int64) (int64, []byte)
}

func (c *Ctx) scanDump(v chunkDumper, exists bool, err error) error {
	if err != nil {
		return err
	}
	if !exists {
		return resp.Errorf("ERR not found")
	}
	cursor, ok := resp.ParseInt(c.Args[2])
	if !ok || cursor < 0 {
		return resp.Errorf("ERR Second argument must be numeric")
	}
	next, data := v.Chunk(cursor)
	c.Out.Array(2)
	c.Out.Int(next)
	c.Out.Bulk(data)
	return nil
}

// BF.SCANDUMP key cursor
func cmdBFScanDump(c *Ctx) error {
	b, exists, err := readObject[*sketch.Bloom](c, c.Args[1], keyspace.Bloom)
	return c.scanDump(b, exists, err)
}

// BF.LOADCHUNK key cursor data
func cmdBFLoadChunk(c *Ctx) error {
	return loadChunk(c, keyspace.Bloom, sketch.BloomOf)
}

// chunkLoader is a filter that supports LOADCHUNK.
type chunkLoader interface {
	keyspace.Object
	Load(cursor int64, data []byte) error
}

// loadChunk implements LOADCHUNK. The chunk with cursor 1 is the header and creates the filter; later
// chunks fill in its data.
func loadChunk[T chunkLoader](c *Ctx, k keyspace.Kind, fromHeader func(header []byte) (T, error)) error {
	cursor, ok := resp.ParseInt(c.Args[2])
	if !ok || cursor < 1 {
		return resp.Errorf("ERR Second argument must be numeric")
	}
	v, exists, err := mutableObject[T](c, c.Args[1], k)
	if err != nil {
		return err
	}
	if cursor == 1 {
		if exists {
			return resp.Errorf("ERR received bad data")
		}
		v, err := fromHeader(c.Args[3])
		if err != nil {
			return resp.Errorf("ERR %v", err)
		}
		if err := c.createObject(c.Args[1], v); err != nil {
			return err
		}
		c.Out.Status("OK")
		return nil
	}
	if !exists {
		return resp.Errorf("ERR not found")
	}
	if err := v.Load(cursor, c.Args[3]); err != nil {
		return resp.Errorf("ERR %v", err)
	}
	c.changedObject(c.Args[1])
	c.Out.Status("OK")
	return nil
}
