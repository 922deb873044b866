package command

import (
	"errors"
	"slices"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace/vectors"
)

// The defaults of VSIM.
const (
	vectorCount     = 10
	vectorSearchEF  = 100
	vectorLook      = 100 // FILTER-EF for each element that is asked for
	vectorLookMax   = 1 << 30
	vectorEpsilon   = 2        // all scores
	vectorAsideMin  = 16 << 20 // bytes that a search reads on the loop at most: about a millisecond
	vectorCountMax  = 1 << 30
	vectorScoreText = "WITHSCORES"
)

// vectorSearch is VSIM as it was read.
type vectorSearch struct {
	vectors.Query
	scores, attributes bool
}

// VSIM key ELE element | FP32 blob | VALUES n value [value ...] [WITHSCORES] [WITHATTRIBS]
// [COUNT n] [EPSILON d] [EF ef] [FILTER expression] [FILTER-EF n] [TRUTH] [NOTHREAD]
func cmdVSim(c *Ctx) error {
	s, there, err := c.vectorsToRead(c.Args[1])
	if err != nil {
		return err
	}
	if !there {
		c.Out.Array(0)
		return nil
	}
	v := vectorSearch{Query: vectors.Query{Count: vectorCount, Epsilon: vectorEpsilon}}
	rest, err := v.target(s, c.Args[2:])
	if err != nil {
		return err
	}
	if err := v.parseOptions(rest); err != nil {
		return err
	}
	effort := s.Effort(&v.Query)
	if effort > vectorAsideMin {
		v.Vector = slices.Clone(v.Vector)
	}
	c.aside(s, effort, func(o *resp.Writer, s *vectors.Set) { v.reply(o, s, s.Search(&v.Query)) })
	return nil
}

// target reads the element or vector to search for, and returns the arguments after it.
func (v *vectorSearch) target(s *vectors.Set, args [][]byte) (rest [][]byte, err error) {
	if resp.Is(args[0], "ELE") {
		p, there := s.Place(args[1])
		if !there {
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
		case resp.Is(arg, "NOTHREAD"): // the server chooses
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
		v.EF = vectorSearchEF
	}
	v.EF = max(v.EF, v.Count)
	if v.Look == 0 {
		v.Look = min(v.Count, vectorLookMax/vectorLook) * vectorLook
	}
	return nil
}

// parseValue reads an option that has a value.
func (v *vectorSearch) parseValue(name, value []byte) (err error) {
	read := func(most int64, text string) int {
		var n int64
		n, err = number(value, 1, most, text)
		return int(n)
	}
	switch {
	case resp.Is(name, "COUNT"):
		v.Count = read(vectorCountMax, "ERR invalid COUNT")
	case resp.Is(name, "EF"):
		v.EF = read(vectorEFMax, "ERR invalid EF")
	case resp.Is(name, "FILTER-EF"):
		v.Look = read(vectorLookMax, "ERR invalid FILTER-EF")
	case resp.Is(name, "EPSILON"):
		d, ok := resp.ParseFloat(value)
		if !ok || d <= 0 {
			return resp.Errorf("ERR invalid EPSILON")
		}
		v.Epsilon = d
	case resp.Is(name, "FILTER"):
		var wrong *vectors.FilterError
		if v.Filter, err = vectors.ParseFilter(value); errors.As(err, &wrong) {
			return resp.Errorf("ERR %s", wrong)
		}
	default:
		return resp.Errorf("ERR syntax error in VSIM command")
	}
	return err
}

func (v *vectorSearch) reply(o *resp.Writer, s *vectors.Set, found []vectors.Found) {
	each := 1
	if v.scores {
		each++
	}
	if v.attributes {
		each++
	}
	switch {
	case each == 1 || !o.RESP3:
		o.Array(len(found) * each)
	default:
		o.Map(len(found))
	}
	for _, f := range found {
		o.Bulk(s.Name(f.Place))
		if o.RESP3 && each == 3 {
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

// aside has work write a reply, for which it reads about effort bytes of a set. If that takes
// long, it happens on another goroutine, with the set as it is now, unless the client may not
// wait.
func (c *Ctx) aside(s *vectors.Set, effort int, work func(o *resp.Writer, s *vectors.Set)) {
	if effort > vectorAsideMin {
		frozen := s.Freeze().(*vectors.Set)
		if c.Host.Aside(c, func(o *resp.Writer) { work(o, frozen) }) {
			return
		}
	}
	work(c.Out, s)
}
