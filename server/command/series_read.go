package command

import (
	"math"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// readSeries is what TS.READ asks for.
type readSeries struct {
	from     int64
	most     int64 // -1: all
	blocks   bool
	timeout  time.Duration
	atLeast  int64 // samples, before the time is up
	maxWords [][]byte
}

// TS.READ key timestamp|-|+|$ [BLOCK milliseconds min_count] [MAX_COUNT max_count]
func cmdTSRead(c *Ctx) error {
	o, err := c.parseReadSeries()
	if err != nil {
		return err
	}
	s, there, err := readObject[*series.Series](c, c.Args[1], keyspace.Series)
	if err != nil {
		return errTSType
	}
	if !there {
		s = series.New(series.Options{}, nil)
	}
	if o.from, err = c.readFrom(s, c.Args[2]); err != nil {
		return err
	}
	if o.blocks && s.CountFrom(o.from, o.atLeast) < o.atLeast {
		if !c.Block(o.wait(c.Args, there)) {
			return resp.Errorf("ERR TSDB: BLOCK is not possible in a transaction or a script")
		}
		return nil
	}
	q := seriesRange{Query: series.Query{From: o.from, To: math.MaxInt64}, count: o.most}
	return c.replyRange(c.Args[1], s, &q)
}

func (c *Ctx) parseReadSeries() (o readSeries, err error) {
	o.most = -1
	for words := c.Args[3:]; len(words) > 0; {
		switch {
		case resp.Is(words[0], "BLOCK") && len(words) > 2 && !o.blocks:
			if o.timeout, err = c.TimeoutMillis(words[1]); err != nil {
				return o, err
			}
			if o.atLeast, err = number(words[2], 1, math.MaxInt32, "ERR TSDB: min_count must be a positive integer"); err != nil {
				return o, err
			}
			o.blocks, words = true, words[3:]
		case resp.Is(words[0], "MAX_COUNT") && len(words) > 1 && o.most < 0:
			if o.most, err = number(words[1], 1, math.MaxInt64, "ERR TSDB: max_count must be a positive integer"); err != nil {
				return o, err
			}
			o.maxWords, words = words[:2], words[2:]
		default:
			return o, resp.Errorf("ERR wrong number of arguments for 'ts.read' command")
		}
	}
	if o.most >= 0 && o.atLeast > o.most {
		return o, resp.Errorf("ERR TSDB: min_count must not be greater than max_count")
	}
	return o, nil
}

// readFrom is the time from which TS.READ reads.
func (c *Ctx) readFrom(s *series.Series, arg []byte) (int64, error) {
	last, some := s.Newest()
	switch {
	case isWord(arg, '-'):
		return s.First(), nil
	case !isWord(arg, '+') && !isWord(arg, '$'):
		return c.sampleTime(arg)
	case !some:
		return 0, nil
	case isWord(arg, '$') && last.Time < math.MaxInt64:
		return last.Time + 1, nil
	}
	return last.Time, nil
}

// wait returns what TS.READ waits for. It goes on from the time that "+" or "$" mean now, and
// answers with what there is when the time is up or the key goes.
func (o *readSeries) wait(args [][]byte, there bool) Wait {
	from := strconv.AppendInt(nil, o.from, 10)
	again := append([][]byte{args[0], args[1], from}, args[3:]...)
	return Wait{Kind: keyspace.Series, Keys: args[1:2], Timeout: o.timeout, OrGone: there, Args: again,
		AtEnd: append(again[:3:3], o.maxWords...)}
}
