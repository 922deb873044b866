package command

import (
	"errors"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/vectors"
)

// Defaults and limits of VSIM.
const (
	defaultVSimCount     = 10
	defaultVSimEF        = 100
	filterEFPerResult    = 100 // the default FILTER-EF is COUNT times this
	maxFilterEF          = 1 << 30
	defaultVSimEpsilon   = 2        // default EPSILON; accepts any distance
	maxInlineVectorBytes = 16 << 20 // bytes a query may scan on the event loop, about 1 ms
	maxVSimCount         = 1 << 30
	vectorScoreText      = "WITHSCORES"
)

// vectorSearch holds the parsed arguments of VSIM.
type vectorSearch struct {
	vectors.Query
	scores, attributes bool
}

// VSIM key ELE element | FP32 blob | VALUES n value [value ...] [WITHSCORES] [WITHATTRIBS]
// [COUNT n] [EPSILON d] [EF ef] [FILTER expression] [FILTER-EF n] [TRUTH] [NOTHREAD]
func cmdVSim(c *Ctx) error {
	s, exists, err := c.vectorsToRead(c.Args[1])
	if err != nil {
		return err
	}
	if !exists {
		c.Out.Array(0)
		return nil
	}
	v := vectorSearch{Query: vectors.Query{Count: defaultVSimCount, Epsilon: defaultVSimEpsilon}}
	rest, err := v.parseTarget(s, c.Args[2:])
	if err != nil {
		return err
	}
	if err := v.parseOptions(rest); err != nil {
		return err
	}
	effort := s.Effort(&v.Query)
	if effort > maxInlineVectorBytes {
		v.Vector = slices.Clone(v.Vector)
	}
	c.runVectorQuery(s, effort, func(o *resp.Writer, s *vectors.Set) { v.reply(o, s, s.Search(&v.Query)) })
	return nil
}

// parseTarget parses the element or vector to search for, and returns the remaining arguments.
func (v *vectorSearch) parseTarget(s *vectors.Set, args [][]byte) (rest [][]byte, err error) {
	if resp.Is(args[0], "ELE") {
		p, exists := s.Place(args[1])
		if !exists {
			return nil, errVectorElement
		}
		v.Place = p
		return args[2:], nil
	}
	vec, n, err := parseVector(args)
	if err != nil {
		return nil, err
	}
	if dim := len(vec) / floatBytes; dim != s.Dim && dim != s.Input {
		return nil, errVectorDim(dim, s.Dim)
	}
	v.Vector = vec
	return args[n:], nil
}

func (v *vectorSearch) parseOptions(args [][]byte) error {
	for i := 0; i < len(args); i++ {
		hasMore := i+1 < len(args)
		var err error
		switch arg := args[i]; {
		case resp.Is(arg, "NOTHREAD"): // ignored; runVectorQuery decides where the query runs
		case resp.Is(arg, "TRUTH"):
			v.Exact = true
		case resp.Is(arg, vectorScoreText):
			v.scores = true
		case resp.Is(arg, "WITHATTRIBS"):
			v.attributes = true
		case !hasMore:
			return resp.Errorf("ERR syntax error in VSIM command")
		default:
			i++
			err = v.parseValue(arg, args[i])
		}
		if err != nil {
			return err
		}
	}
	if v.EF == 0 {
		v.EF = defaultVSimEF
	}
	v.EF = max(v.EF, v.Count)
	if v.Look == 0 {
		v.Look = min(v.Count, maxFilterEF/filterEFPerResult) * filterEFPerResult
	}
	return nil
}

// parseValue parses an option that has a value.
func (v *vectorSearch) parseValue(name, value []byte) (err error) {
	read := func(limit int64, text string) int {
		var n int64
		n, err = parseIntInRange(value, 1, limit, text)
		return int(n)
	}
	switch {
	case resp.Is(name, "COUNT"):
		v.Count = read(maxVSimCount, "ERR invalid COUNT")
	case resp.Is(name, "EF"):
		v.EF = read(maxVectorEF, "ERR invalid EF")
	case resp.Is(name, "FILTER-EF"):
		v.Look = read(maxFilterEF, "ERR invalid FILTER-EF")
	case resp.Is(name, "EPSILON"):
		d, ok := resp.ParseFloat(value)
		if !ok || d <= 0 {
			return resp.Errorf("ERR invalid EPSILON")
		}
		v.Epsilon = d
	case resp.Is(name, "FILTER"):
		var filterErr *vectors.FilterError
		if v.Filter, err = vectors.ParseFilter(value); errors.As(err, &filterErr) {
			return resp.Errorf("ERR %s", filterErr)
		}
	default:
		return resp.Errorf("ERR syntax error in VSIM command")
	}
	return err
}

func (v *vectorSearch) reply(o *resp.Writer, s *vectors.Set, found []vectors.Found) {
	itemsPerResult := 1
	if v.scores {
		itemsPerResult++
	}
	if v.attributes {
		itemsPerResult++
	}
	switch {
	case itemsPerResult == 1 || !o.RESP3:
		o.Array(len(found) * itemsPerResult)
	default:
		o.Map(len(found))
	}
	for _, f := range found {
		o.Bulk(s.Name(f.Place))
		if o.RESP3 && itemsPerResult == 3 {
			o.Array(2)
		}
		if v.scores {
			o.Double(f.Score)
		}
		if v.attributes {
			writeAttributes(o, s, f.Place)
		}
	}
}

// runVectorQuery calls work to write the reply; effort estimates how many bytes it scans. An expensive
// query runs in the background on a copy-on-write snapshot of s, if the client can block.
func (c *Ctx) runVectorQuery(s *vectors.Set, effort int, work func(o *resp.Writer, s *vectors.Set)) {
	if effort > maxInlineVectorBytes {
		frozen := s.Freeze().(*vectors.Set)
		if c.Host.Aside(c, func(o *resp.Writer) { work(o, frozen) }) {
			return
		}
	}
	work(c.Out, s)
}
