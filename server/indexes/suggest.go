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
	limit, fuzzy, scores, payloads := 5, false, false, false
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
			limit, rest = n, rest[1:]
		default:
			return resp.ErrSyntax
		}
	}
	e, exists, err := ctx.ReadKind(ctx.Args[1], keyspace.Suggestions)
	if err != nil {
		return err
	}
	if !exists {
		ctx.Out.Array(0)
		return nil
	}
	set, frozen := e.Object().(*suggest.Set), false
	find := set.Search(string(ctx.Args[2]), fuzzy, limit)
	s.host.InSlices(ctx, func(more func() bool) bool {
		done := find.Step(more)
		if !done && !frozen { // snapshot the set, since other clients may modify it once we yield
			set.Freeze()
			frozen = true
		}
		return done
	}, func() error {
		found := find.Found()
		ctx.Out.Array(len(found) * (1 + bit.Of(scores) + bit.Of(payloads)))
		for _, match := range found {
			ctx.Out.BulkString(match.Text)
			if scores {
				ctx.Out.Double(match.Score)
			}
			if payloads && match.Payload == "" {
				ctx.Out.Null()
			} else if payloads {
				ctx.Out.BulkString(match.Payload)
			}
		}
		return nil
	})
	return nil
}
