package command

import (
	"bytes"
	"math"
	"math/rand/v2"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/vectors"
	"github.com/vedette-ha/vedette/server/search/vector"
)

// vectorStorageNames holds the quantization names used in VINFO and VEMB replies.
var vectorStorageNames = [...]string{vector.Exact: "f32", vector.Q8: "int8", vector.Binary: "bin"}

// VCARD key
func cmdVCard(c *Ctx) error {
	s, exists, err := c.vectorsToRead(c.Args[1])
	if err != nil {
		return err
	}
	n := 0
	if exists {
		n = s.Len()
	}
	c.Out.Int(int64(n))
	return nil
}

// VDIM key
func cmdVDim(c *Ctx) error {
	s, exists, err := c.vectorsToRead(c.Args[1])
	if err != nil {
		return err
	}
	if !exists {
		return errVectorNoKey
	}
	c.Out.Int(int64(s.Dim))
	return nil
}

// vectorElement looks up the element Args[2] in the vector set at Args[1].
func (c *Ctx) vectorElement() (s *vectors.Set, p uint32, exists bool, err error) {
	s, exists, err = c.vectorsToRead(c.Args[1])
	if exists {
		p, exists = s.Place(c.Args[2])
	}
	return s, p, exists, err
}

// VISMEMBER key element
func cmdVIsMember(c *Ctx) error {
	_, _, exists, err := c.vectorElement()
	if err != nil {
		return err
	}
	c.Out.Bool(exists)
	return nil
}

// VGETATTR key element
func cmdVGetAttr(c *Ctx) error {
	s, p, exists, err := c.vectorElement()
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Null()
		return nil
	}
	writeAttributes(c.Out, s, p)
	return nil
}

func writeAttributes(o *resp.Writer, s *vectors.Set, p uint32) {
	if a := s.Attributes(p); len(a) > 0 {
		o.Bulk(a)
	} else {
		o.Null()
	}
}

// VEMB key element [RAW]
func cmdVEmb(c *Ctx) error {
	isRaw := len(c.Args) == 4 && resp.Is(c.Args[3], "RAW")
	if len(c.Args) > 3 && !isRaw {
		return resp.Errorf("ERR invalid option")
	}
	s, p, exists, err := c.vectorElement()
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Null()
		return nil
	}
	if !isRaw {
		all := s.Numbers(p)
		c.Out.Array(len(all))
		for _, x := range all {
			c.Out.Double(x)
		}
		return nil
	}
	numbers, norm, largest := s.Stored(p)
	parts := 3
	if s.Storage == vector.Q8 {
		parts = 4
	}
	c.Out.Array(parts)
	c.Out.Status(vectorStorageNames[s.Storage])
	c.Out.Bulk(numbers)
	c.Out.Double(float64(norm))
	if s.Storage == vector.Q8 {
		c.Out.Double(float64(largest))
	}
	return nil
}

// VINFO key
func cmdVInfo(c *Ctx) error {
	s, exists, err := c.vectorsToRead(c.Args[1])
	if err != nil {
		return err
	}
	if !exists {
		c.Out.NullArray()
		return nil
	}
	numbers := []infoField{
		{"hnsw-m", int64(s.Options.Links)}, {"vector-dim", int64(s.Dim)}, {"projection-input-dim", int64(s.Input)}, {"size", int64(s.Len())},
		{"max-level", int64(s.Layers())}, {"attributes-count", int64(s.AttributesCount())}, {"vset-uid", int64(s.ID)},
		{"hnsw-max-node-uid", int64(s.Added)},
	}
	c.Out.Map(1 + len(numbers))
	c.Out.Status("quant-type")
	c.Out.Status(vectorStorageNames[s.Storage])
	for _, p := range numbers {
		c.Out.Status(p.name)
		c.writeInfoValue(p)
	}
	return nil
}

// VLINKS key element [WITHSCORES]
func cmdVLinks(c *Ctx) error {
	withScores := len(c.Args) == 4 && resp.Is(c.Args[3], "WITHSCORES")
	if len(c.Args) > 3 && !withScores {
		return resp.ErrSyntax
	}
	s, p, exists, err := c.vectorElement()
	if err != nil {
		return err
	}
	if !exists {
		c.Out.NullArray()
		return nil
	}
	layers := s.Links(p)
	c.Out.Array(len(layers))
	for i := len(layers) - 1; i >= 0; i-- {
		if withScores {
			c.Out.Map(len(layers[i]))
		} else {
			c.Out.Array(len(layers[i]))
		}
		for _, q := range layers[i] {
			if c.Out.Bulk(s.Name(q)); withScores {
				c.Out.Double(s.Similarity(p, q))
			}
		}
	}
	return nil
}

// VRANDMEMBER key [count]
func cmdVRandMember(c *Ctx) error {
	if len(c.Args) > 3 {
		return resp.BadArity("vrandmember")
	}
	n, ok := int64(1), true
	if len(c.Args) == 3 {
		n, ok = resp.ParseInt(c.Args[2])
	}
	if !ok || n == math.MinInt64 {
		return resp.Errorf("ERR COUNT value is not an integer")
	}
	s, exists, err := c.vectorsToRead(c.Args[1])
	switch {
	case err != nil:
		return err
	case len(c.Args) == 2 && !exists:
		c.Out.Null()
	case !exists || n == 0:
		c.Out.Array(0)
	case len(c.Args) == 2:
		c.Out.Bulk(s.Name(rand.Uint32N(uint32(s.Len()))))
	case -n > maxRandomReplyBytes/int64(len("$0\r\n\r\n")):
		return resp.ErrOutOfRange
	case n < 0:
		c.runVectorQuery(s, int(-n)*nameLookupCost, func(o *resp.Writer, s *vectors.Set) { repeatedVectors(o, s, int(-n)) })
	default:
		count := int(min(n, int64(s.Len())))
		c.runVectorQuery(s, count*nameLookupCost, func(o *resp.Writer, s *vectors.Set) { randomVectors(o, s, count) })
	}
	return nil
}

// nameLookupCost is the cost of one random access to an element name, in equivalent bytes scanned.
const nameLookupCost = 4096

// repeatedVectors replies with n element names sampled with replacement.
func repeatedVectors(o *resp.Writer, s *vectors.Set, n int) {
	start := len(o.Buf)
	o.Array(n)
	for range n {
		if o.Bulk(s.Name(rand.Uint32N(uint32(s.Len())))); len(o.Buf)-start > maxRandomReplyBytes {
			o.Buf = o.Buf[:start]
			o.Error(resp.ErrOutOfRange.Error())
			return
		}
	}
}

// randomVectors replies with n distinct element names, sampled with Floyd's algorithm.
func randomVectors(o *resp.Writer, s *vectors.Set, n int) {
	o.Array(n)
	drawn := make(map[uint32]bool, n)
	for i := s.Len() - n; i < s.Len(); i++ {
		p := rand.Uint32N(uint32(i) + 1)
		if drawn[p] {
			p = uint32(i)
		}
		drawn[p] = true
		o.Bulk(s.Name(p))
	}
}

// VRANGE key start end [count]
func cmdVRange(c *Ctx) error {
	if len(c.Args) > 5 {
		return resp.BadArity("vrange")
	}
	from, ok1 := parseLexBound(c.Args[2])
	to, ok2 := parseLexBound(c.Args[3])
	count := int64(-1)
	switch {
	case !ok1:
		return resp.Errorf("ERR invalid start range format")
	case !ok2:
		return resp.Errorf("ERR invalid end range format")
	case from.infinite > 0 || to.infinite < 0:
		return resp.Errorf("ERR '-' can only be used as first argument, '+' only as second")
	}
	if len(c.Args) == 5 {
		var ok bool
		if count, ok = resp.ParseInt(c.Args[4]); !ok {
			return resp.Errorf("ERR invalid COUNT value")
		}
	}
	s, exists, err := c.vectorsToRead(c.Args[1])
	if err != nil {
		return err
	}
	if !exists || count == 0 {
		c.Out.Array(0)
		return nil
	}
	lower, upper := bytes.Clone(from.member), bytes.Clone(to.member)
	within := func(name []byte) bool {
		low, high := bytes.Compare(name, lower), bytes.Compare(name, upper)
		return (from.infinite != 0 || low > 0 || low == 0 && !from.exclusive) && (to.infinite != 0 || high < 0 || high == 0 && !to.exclusive)
	}
	const perName = 100 // cost in equivalent bytes scanned
	c.runVectorQuery(s, s.Len()*perName, func(o *resp.Writer, s *vectors.Set) {
		names := s.Names(int(count), within)
		o.Array(len(names))
		for _, name := range names {
			o.Bulk(name)
		}
	})
	return nil
}
