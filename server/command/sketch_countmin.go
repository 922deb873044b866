package command

import (
	"math"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/sketch"
)

// CountsCommands returns the count-min sketch commands. See
// https://redis.io/docs/latest/commands/?group=cms
func CountsCommands() []Row {
	return []Row{
		{Name: "CMS.INITBYDIM", Run: cmdCMSInitByDim},
		{Name: "CMS.INITBYPROB", Run: cmdCMSInitByProb},
		{Name: "CMS.INCRBY", Run: cmdCMSIncrBy},
		{Name: "CMS.QUERY", Run: cmdCMSQuery},
		{Name: "CMS.MERGE", Run: cmdCMSMerge},
		{Name: "CMS.INFO", Run: cmdCMSInfo},
	}
}

var (
	errCMSNoKey   = resp.NewError("CMS: key does not exist")
	errSketchWork = resp.NewError("ERR the items are too many or too long for one command: each item is hashed once per sketch row")
)

// CMS.INITBYDIM key width depth
func cmdCMSInitByDim(c *Ctx) error {
	width, err := parseIntInRange(c.Args[2], 1, sketch.CountsMax, "CMS: invalid width")
	if err != nil {
		return err
	}
	depth, err := parseIntInRange(c.Args[3], 1, sketch.DepthMax, "CMS: invalid depth")
	if err != nil {
		return err
	}
	return c.createCounts(width, depth)
}

// CMS.INITBYPROB key error probability
func cmdCMSInitByProb(c *Ctx) error {
	over, ok := resp.ParseFloat(c.Args[2])
	if !ok || !(over > 0 && over < 1) {
		return resp.Errorf("CMS: invalid overestimation value")
	}
	probability, ok := resp.ParseFloat(c.Args[3])
	if !ok || !(probability > 0 && probability < 1) {
		return resp.Errorf("CMS: invalid prob value")
	}
	width := math.Ceil(2 / over)
	if width > sketch.CountsMax {
		return resp.Errorf("CMS: invalid overestimation value")
	}
	return c.createCounts(int64(width), int64(math.Ceil(-math.Log2(probability))))
}

func (c *Ctx) createCounts(width, depth int64) error {
	if width*depth > sketch.CountsMax {
		return resp.Errorf("CMS: invalid width: more than %d counters", sketch.CountsMax)
	}
	if _, taken := c.Find(c.Args[1]); taken {
		return resp.Errorf("CMS: key already exists")
	}
	if err := c.createObject(c.Args[1], sketch.NewCounts(int(width), int(depth))); err != nil {
		return err
	}
	c.Out.Status("OK")
	return nil
}

// CMS.INCRBY key item increment [item increment ...]
func cmdCMSIncrBy(c *Ctx) error {
	items := c.Args[2:]
	if len(items)%2 != 0 {
		return resp.Errorf("ERR wrong number of arguments for 'cms.incrby' command")
	}
	by := make([]uint64, 0, len(items)/2)
	for i := 1; i < len(items); i += 2 {
		n, ok := resp.ParseInt(items[i])
		if !ok {
			return resp.Errorf("CMS: Cannot parse number")
		}
		if n < 0 {
			return resp.Errorf("CMS: Number cannot be negative")
		}
		by = append(by, uint64(n))
	}
	s, exists, err := mutableObject[*sketch.Counts](c, c.Args[1], keyspace.Counts)
	if err != nil {
		return err
	}
	if !exists {
		return errCMSNoKey
	}
	if _, depth := s.Size(); sketch.TooMuch(items, depth) {
		return errSketchWork
	}
	c.Out.Array(len(by))
	for i, n := range by {
		if count, err := s.Add(items[2*i], n); err != nil {
			c.Out.Error(err.Error())
		} else {
			c.Out.Int(int64(count))
		}
	}
	c.changedObject(c.Args[1])
	return nil
}

// CMS.QUERY key item [item ...]
func cmdCMSQuery(c *Ctx) error {
	s, exists, err := readObject[*sketch.Counts](c, c.Args[1], keyspace.Counts)
	if err != nil {
		return err
	}
	if !exists {
		return errCMSNoKey
	}
	if _, depth := s.Size(); sketch.TooMuch(c.Args[2:], depth) {
		return errSketchWork
	}
	c.Out.Array(len(c.Args) - 2)
	for _, item := range c.Args[2:] {
		c.Out.Int(int64(s.Count(item)))
	}
	return nil
}

// CMS.MERGE destination numKeys source [source ...] [WEIGHTS weight [weight ...]]
func cmdCMSMerge(c *Ctx) error {
	into, exists, err := readObject[*sketch.Counts](c, c.Args[1], keyspace.Counts)
	if err != nil {
		return err
	}
	if !exists {
		return errCMSNoKey
	}
	n, err := parseIntInRange(c.Args[2], 1, math.MaxInt32, "CMS: invalid numkeys")
	if err != nil {
		return err
	}
	rest := c.Args[3:]
	if int64(len(rest)) < n {
		return resp.Errorf("CMS: wrong number of keys")
	}
	weights := make([]int64, n)
	for i := range weights {
		weights[i] = 1
	}
	if given := rest[n:]; len(given) > 0 {
		if !resp.Is(given[0], "WEIGHTS") || int64(len(given)) != n+1 {
			return resp.Errorf("CMS: wrong number of keys/weights")
		}
		for i := range weights {
			if weights[i], err = parseIntInRange(given[i+1], math.MinInt64, math.MaxInt64, "CMS: invalid weight value"); err != nil {
				return err
			}
		}
	}
	from := make([]*sketch.Counts, n)
	width, depth := into.Size()
	for i := range from {
		if from[i], exists, err = readObject[*sketch.Counts](c, rest[i], keyspace.Counts); err != nil {
			return err
		}
		if !exists {
			return errCMSNoKey
		}
		if w, d := from[i].Size(); w != width || d != depth {
			return resp.Errorf("CMS: width/depth is not equal")
		}
	}
	const counterCost = 2
	if !c.spend(counterCost * sketch.MergeWork(from)) {
		return resp.Errorf("CMS: too many counters for one MERGE: merge fewer or smaller sketches")
	}
	sum := sketch.MergeCounts(from, weights)
	if sum == nil {
		return resp.Errorf("CMS: MERGE overflow")
	}
	if err := c.createObject(c.Args[1], sum); err != nil {
		return err
	}
	c.Out.Status("OK")
	return nil
}

// CMS.INFO key
func cmdCMSInfo(c *Ctx) error {
	s, exists, err := readObject[*sketch.Counts](c, c.Args[1], keyspace.Counts)
	if err != nil {
		return err
	}
	if !exists {
		return errCMSNoKey
	}
	width, depth := s.Size()
	c.writeInfoFields([]infoField{{"width", int64(width)}, {"depth", int64(depth)}, {"count", int64(s.Total())}})
	return nil
}
