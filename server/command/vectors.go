package command

import (
	"encoding/binary"
	"math"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/vectors"
	"github.com/vedette-ha/vedette/server/search/vector"
)

// VectorCommands returns the vector set commands. See
// https://redis.io/docs/latest/commands/?group=vector_set
func VectorCommands() []Row {
	return []Row{
		{Name: "VADD", Run: cmdVAdd},
		{Name: "VREM", Run: cmdVRem},
		{Name: "VSIM", Run: cmdVSim},
		{Name: "VCARD", Run: cmdVCard},
		{Name: "VDIM", Run: cmdVDim},
		{Name: "VEMB", Run: cmdVEmb},
		{Name: "VGETATTR", Run: cmdVGetAttr},
		{Name: "VSETATTR", Run: cmdVSetAttr},
		{Name: "VISMEMBER", Run: cmdVIsMember},
		{Name: "VINFO", Run: cmdVInfo},
		{Name: "VLINKS", Run: cmdVLinks},
		{Name: "VRANDMEMBER", Run: cmdVRandMember},
		{Name: "VRANGE", Run: cmdVRange},
	}
}

var (
	errVector          = resp.NewError("ERR invalid vector specification")
	errVectorOption    = resp.NewError("ERR invalid option after element")
	errVectorEF        = resp.NewError("ERR invalid EF")
	errVectorLinks     = resp.NewError("ERR invalid M")
	errVectorStorage   = resp.NewError("ERR asked quantization mismatch with existing vector set")
	errVectorMMismatch = resp.NewError("ERR asked M value mismatch with existing vector set")
	errVectorReduced   = resp.NewError("ERR cannot add projection to existing set without projection")
	errVectorElement   = resp.NewError("ERR element not found in set")
	errVectorNoKey     = resp.NewError("ERR key does not exist")
)

const (
	maxVectorEF    = 1_000_000
	minVectorLinks = 4
	floatBytes     = 4
)

func (c *Ctx) vectorsToRead(key []byte) (*vectors.Set, bool, error) {
	return readObject[*vectors.Set](c, key, keyspace.Vectors)
}

// changedVectors reports that the vector set at key was modified. Vector sets publish no keyspace
// events.
func (c *Ctx) changedVectors(key []byte) {
	c.AddDirty(1)
	c.Host.Touch(c.DBIndex, key)
}

// parseVector parses "FP32 blob" or "VALUES n v ...". It returns the vector as little-endian float32s,
// and the number of arguments consumed.
func parseVector(args [][]byte) (vec []byte, n int, err error) {
	switch {
	case len(args) >= 2 && resp.Is(args[0], "FP32"):
		vec, n = args[1], 2
	case len(args) >= 2 && resp.Is(args[0], "VALUES"):
		count, ok := resp.ParseInt(args[1])
		if !ok || count < 1 || count > vector.DimMax || int(count) > len(args)-2 {
			return nil, 0, errVector
		}
		for _, arg := range args[2:][:count] {
			x, ok := resp.ParseFloat(arg)
			if !ok {
				return nil, 0, errVector
			}
			vec = binary.LittleEndian.AppendUint32(vec, math.Float32bits(float32(x)))
		}
		n = int(count) + 2
	}
	if len(vec) == 0 || len(vec)%floatBytes != 0 || len(vec) > vector.DimMax*floatBytes || !isFinite(vec) {
		return nil, 0, errVector
	}
	return vec, n, nil
}

// isFinite reports whether the Euclidean norm of vec is a finite float32.
func isFinite(vec []byte) bool {
	sum := 0.0
	for i := 0; i < len(vec); i += floatBytes {
		x := float64(math.Float32frombits(binary.LittleEndian.Uint32(vec[i:])))
		sum += x * x
	}
	return math.Sqrt(sum) <= math.MaxFloat32
}

// vectorAdd holds the parsed arguments of VADD.
type vectorAdd struct {
	vectors.Options
	vec, element  []byte
	ef            int
	attributes    []byte
	hasAttributes bool
}

func parseVAdd(args [][]byte) (a vectorAdd, err error) {
	if len(args) >= 2 && resp.Is(args[0], "REDUCE") {
		n, ok := resp.ParseInt(args[1])
		if !ok || n < 1 || n > vector.DimMax {
			return a, errVector
		}
		a.Dim, args = int(n), args[2:]
	}
	vec, n, err := parseVector(args)
	if err != nil {
		return a, err
	}
	dim := len(vec) / floatBytes
	if a.Dim > 0 {
		a.Input = dim
	} else {
		a.Dim = dim
	}
	if a.Dim > dim || a.Input*a.Dim > vectors.MatrixMax {
		return a, errVector
	}
	if args = args[n:]; len(args) == 0 {
		return a, resp.BadArity("vadd")
	}
	a.vec, a.element = vec, args[0]
	a.Storage, a.Links, a.ef = vector.Q8, vector.Links, vector.BuildEF
	return a, a.parseOptions(args[1:])
}

func (a *vectorAdd) parseOptions(args [][]byte) error {
	for i := 0; i < len(args); i++ {
		hasMore := i+1 < len(args)
		switch arg := args[i]; {
		case resp.Is(arg, "CAS"): // ignored; it only affects threading in Redis
		case resp.Is(arg, "NOQUANT"):
			a.Storage = vector.Exact
		case resp.Is(arg, "Q8"):
			a.Storage = vector.Q8
		case resp.Is(arg, "BIN"):
			a.Storage = vector.Binary
		case resp.Is(arg, "EF") && hasMore:
			i++
			n, ok := resp.ParseInt(args[i])
			if !ok || n < 1 || n > maxVectorEF {
				return errVectorEF
			}
			a.ef = int(n)
		case resp.Is(arg, "M") && hasMore:
			i++
			n, ok := resp.ParseInt(args[i])
			if !ok || n < minVectorLinks || n > vector.LinksMax {
				return errVectorLinks
			}
			a.Links = int(n)
		case resp.Is(arg, "SETATTR") && hasMore:
			i++
			a.attributes, a.hasAttributes = args[i], true
		default:
			return errVectorOption
		}
	}
	return nil
}

// checkCompatible returns an error if the VADD arguments conflict with the parameters of the existing
// set s.
func (a *vectorAdd) checkCompatible(s *vectors.Set) error {
	switch {
	case a.Storage != s.Storage:
		return errVectorStorage
	case a.Links != s.Options.Links:
		return errVectorMMismatch
	case a.Input != 0 && s.Input == 0:
		return errVectorReduced
	case a.Input != 0 && a.Input != s.Input:
		return resp.Errorf("ERR Input dimension mismatch for projection - got %d but projection expects %d", a.Input, s.Input)
	case a.Dim != s.Dim:
		return errVectorDim(a.Dim, s.Dim)
	}
	return nil
}

func errVectorDim(got, has int) error {
	return resp.Errorf("ERR Vector dimension mismatch - got %d but set has %d", got, has)
}

// VADD key [REDUCE dim] FP32 blob | VALUES n value [value ...] element [CAS]
// [NOQUANT | Q8 | BIN] [EF ef] [SETATTR attributes] [M links]
func cmdVAdd(c *Ctx) error {
	a, err := parseVAdd(c.Args[2:])
	if err != nil {
		return err
	}
	key := c.Args[1]
	s, exists, err := mutableObject[*vectors.Set](c, key, keyspace.Vectors)
	if err != nil {
		return err
	}
	if exists {
		err = a.checkCompatible(s)
	} else {
		s, err = vectors.New(a.Options)
	}
	if err != nil {
		return err
	}
	isNew := s.Put(a.element, a.vec, a.ef)
	if a.hasAttributes {
		p, _ := s.Place(a.element)
		s.SetAttributes(p, a.attributes)
	}
	if !exists {
		if err := c.StoreObject(key, s); err != nil {
			return err
		}
	}
	c.changedVectors(key)
	c.Out.Bool(isNew)
	return nil
}

// VREM key element
func cmdVRem(c *Ctx) error {
	key := c.Args[1]
	e, exists, err := c.FindKind(key, keyspace.Vectors)
	if err != nil {
		return err
	}
	if exists {
		_, exists = e.Object().(*vectors.Set).Place(c.Args[2])
	}
	if exists {
		o, _ := e.MutableObject()
		s := o.(*vectors.Set)
		if s.Remove(c.Args[2]); s.Len() == 0 {
			c.DB.Delete(key)
		}
		c.changedVectors(key)
	}
	c.Out.Bool(exists)
	return nil
}

// VSETATTR key element attributes
func cmdVSetAttr(c *Ctx) error {
	key := c.Args[1]
	e, exists, err := c.FindKind(key, keyspace.Vectors)
	if err != nil {
		return err
	}
	p := uint32(0)
	if exists {
		p, exists = e.Object().(*vectors.Set).Place(c.Args[2])
	}
	if exists {
		o, _ := e.MutableObject()
		o.(*vectors.Set).SetAttributes(p, c.Args[3])
		c.changedVectors(key)
	}
	c.Out.Bool(exists)
	return nil
}
