package indexes

import (
	"math"
	"strconv"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/command"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/suggest"
)

// FT.SUGGET key prefix [FUZZY] [WITHSCORES] [WITHPAYLOADS] [MAX n]
func (s *Set) cmdFTSugGet(ctx *command.Ctx) error {
	most, fuzzy, scores, payloads := 5, false, false, false
	for rest := ctx.Args[3:]; len(rest) > 0; rest = rest[1:] {
		switch {
		case resp.Is(rest[0], "FUZZY"):
			fuzzy = true
		case resp.Is(rest[0], "WITHSCORES"):
			scores = true
		case resp.Is(rest[0], "WITHPAYLOADS"):
			payloads = true
		case resp.Is(rest[0], "MAX") && len(rest) > 1:
			n, err := strconv.Atoi(string(rest[1]))
			if err != nil || n < 1 || n > math.MaxInt32 {
				return resp.Errorf("ERR invalid MAX")
			}
			most, rest = n, rest[1:]
		default:
			return resp.ErrSyntax
		}
	}
	e, there, err := ctx.ReadKind(ctx.Args[1], keyspace.Suggestions)
	if err != nil {
		return err
	}
	if !there {
		ctx.Out.Array(0)
		return nil
	}
	set, frozen := e.Object().(*suggest.Set), false
	find := set.Search(string(ctx.Args[2]), fuzzy, most)
	s.host.InSlices(ctx, func(more func() bool) bool {
		done := find.Step(more)
		if !done && !frozen { // others may change it now
			set.Freeze()
			frozen = true
		}
		return done
	}, func() error {
		found := find.Found()
		ctx.Out.Array(len(found) * (1 + bit.Of(scores) + bit.Of(payloads)))
		for _, one := range found {
			ctx.Out.BulkString(one.Text)
			if scores {
				ctx.Out.Double(one.Score)
			}
			if payloads && one.Payload == "" {
				ctx.Out.Null()
			} else if payloads {
				ctx.Out.BulkString(one.Payload)
			}
		}
		return nil
	})
	return nil
}
