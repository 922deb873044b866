package command

import (
	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// TopCommands returns the Top-K commands. See https://redis.io/docs/latest/commands/?group=topk
func TopCommands() []Row {
	return []Row{
		{Name: "TOPK.RESERVE", Run: cmdTopKReserve},
		{Name: "TOPK.ADD", Run: cmdTopKAdd},
		{Name: "TOPK.INCRBY", Run: cmdTopKIncrBy},
		{Name: "TOPK.QUERY", Run: cmdTopKQuery},
		{Name: "TOPK.COUNT", Run: cmdTopKCount},
		{Name: "TOPK.LIST", Run: cmdTopKList},
		{Name: "TOPK.INFO", Run: cmdTopKInfo},
	}
}

// TOPK.RESERVE key topk [width depth decay]
func cmdTopKReserve(c *Ctx) error {
	if len(c.Args) != 3 && len(c.Args) != 6 {
		return resp.Errorf("ERR wrong number of arguments for 'topk.reserve' command")
	}
	k, err := parseIntInRange(c.Args[2], 1, sketch.TopMax, "TopK: invalid k")
	if err != nil {
		return err
	}
	width, depth, decay := int64(8), int64(7), 0.9
	if len(c.Args) == 6 {
		if width, err = parseIntInRange(c.Args[3], 1, sketch.CountsMax, "TopK: invalid width"); err != nil {
			return err
		}
		if depth, err = parseIntInRange(c.Args[4], 1, sketch.DepthMax, "TopK: invalid depth"); err != nil {
			return err
		}
		var ok bool
		if decay, ok = resp.ParseFloat(c.Args[5]); !ok || !(decay > 0 && decay <= 1) {
			return resp.Errorf("TopK: invalid decay value. must be '<= 1' & '> 0'")
		}
	}
	if width*depth > sketch.CountsMax/2 {
		return resp.Errorf("TopK: invalid width: more than %d cells", sketch.CountsMax/2)
	}
	if _, taken := c.Find(c.Args[1]); taken {
		return resp.Errorf("TopK: key already exists")
	}
	if err := c.createObject(c.Args[1], sketch.NewTop(int(k), int(width), int(depth), decay)); err != nil {
		return err
	}
	c.Out.Status("OK")
	return nil
}

// topAt looks up the Top-K sketch at Args[1], and checks that hashing items is within the work limit.
func (c *Ctx) topAt(items [][]byte) (*sketch.Top, error) {
	t, exists, err := readObject[*sketch.Top](c, c.Args[1], keyspace.Top)
	switch {
	case err != nil:
		return nil, err
	case !exists:
		return nil, resp.Errorf("TopK: key does not exist")
	}
	if _, _, depth, _ := t.Params(); sketch.TooMuch(items, depth) {
		return nil, errSketchWork
	}
	return t, nil
}

// TOPK.ADD key item [item ...]
func cmdTopKAdd(c *Ctx) error { return c.topAdd(1) }

// TOPK.INCRBY key item increment [item increment ...]
func cmdTopKIncrBy(c *Ctx) error {
	if len(c.Args)%2 != 0 {
		return resp.Errorf("ERR wrong number of arguments for 'topk.incrby' command")
	}
	return c.topAdd(2)
}

// topAdd implements TOPK.ADD (step 1) and TOPK.INCRBY (step 2). step is the number of arguments per
// item.
func (c *Ctx) topAdd(step int) error {
	args := c.Args[2:]
	by := make([]uint32, 0, len(args)/step)
	for i := 0; i < len(args); i += step {
		n := int64(1)
		if step == 2 {
			var err error
			if n, err = parseIntInRange(args[i+1], 1, sketch.IncrementMax,
				"TopK: increment must be an integer greater or equal to 1 and smaller or equal to 100,000"); err != nil {
				return err
			}
		}
		by = append(by, uint32(n))
	}
	if _, err := c.topAt(args); err != nil {
		return err
	}
	t, _, err := mutableObject[*sketch.Top](c, c.Args[1], keyspace.Top)
	if err != nil {
		return err
	}
	c.Out.Array(len(by))
	for i, n := range by {
		if out := t.Add(args[i*step], n); out != nil {
			c.Out.Bulk(out)
		} else {
			c.Out.Null()
		}
	}
	c.changedObject(c.Args[1])
	return nil
}

// TOPK.QUERY key item [item ...]
func cmdTopKQuery(c *Ctx) error {
	t, err := c.topAt(c.Args[2:])
	if err != nil {
		return err
	}
	c.Out.Array(len(c.Args) - 2)
	for _, item := range c.Args[2:] {
		c.Out.Bool(t.Has(item))
	}
	return nil
}

// TOPK.COUNT key item [item ...]
func cmdTopKCount(c *Ctx) error {
	t, err := c.topAt(c.Args[2:])
	if err != nil {
		return err
	}
	c.Out.Array(len(c.Args) - 2)
	for _, item := range c.Args[2:] {
		c.Out.Int(int64(t.Count(item)))
	}
	return nil
}

// TOPK.LIST key [WITHCOUNT]
func cmdTopKList(c *Ctx) error {
	withCount := len(c.Args) == 3
	if len(c.Args) > 3 || withCount && !resp.Is(c.Args[2], "WITHCOUNT") {
		return resp.Errorf("ERR WITHCOUNT keyword expected")
	}
	t, err := c.topAt(nil)
	if err != nil {
		return err
	}
	names, counts := t.List()
	if withCount {
		c.Out.Array(2 * len(names))
	} else {
		c.Out.Array(len(names))
	}
	for i, name := range names {
		c.Out.Bulk(name)
		if withCount {
			c.Out.Int(int64(counts[i]))
		}
	}
	return nil
}

// TOPK.INFO key
func cmdTopKInfo(c *Ctx) error {
	t, err := c.topAt(nil)
	if err != nil {
		return err
	}
	k, width, depth, decay := t.Params()
	c.Out.Map(4)
	for _, p := range []infoField{{"k", int64(k)}, {"width", int64(width)}, {"depth", int64(depth)}} {
		c.Out.Status(p.name)
		c.Out.Int(p.value)
	}
	c.Out.Status("decay")
	c.Out.Double(decay)
	return nil
}
