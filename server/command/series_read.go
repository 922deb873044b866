package command

import (
	"math"
	"strconv"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/keyspace"
	"github.com/vedette-ha/vedette/server/keyspace/series"
)

// tsReadOptions holds the arguments of TS.READ.
type tsReadOptions struct {
	from         int64
	maxCount     int64 // MAX_COUNT; -1 returns all samples
	blocks       bool
	timeout      time.Duration
	minCount     int64 // block until this many samples are available
	maxCountArgs [][]byte
}

// TS.READ key timestamp|-|+|$ [BLOCK milliseconds min_count] [MAX_COUNT max_count]
func cmdTSRead(c *Ctx) error {
	o, err := c.parseTSRead()
	if err != nil {
		return err
	}
	s, exists, err := readObject[*series.Series](c, c.Args[1], keyspace.Series)
	if err != nil {
		return errTSType
	}
	if !exists {
		s = series.New(series.Options{}, nil)
	}
	if o.from, err = c.readFrom(s, c.Args[2]); err != nil {
		return err
	}
	if o.blocks && s.CountFrom(o.from, o.minCount) < o.minCount {
		if !c.Block(o.wait(c.Args, exists)) {
			return resp.Errorf("ERR TSDB: BLOCK is not possible in a transaction or a script")
		}
		return nil
	}
	q := seriesRange{Query: series.Query{From: o.from, To: math.MaxInt64}, count: o.maxCount}
	return c.replyRange(c.Args[1], s, &q)
}

func (c *Ctx) parseTSRead() (o tsReadOptions, err error) {
	o.maxCount = -1
	for args := c.Args[3:]; len(args) > 0; {
		switch {
		case resp.Is(args[0], "BLOCK") && len(args) > 2 && !o.blocks:
			if o.timeout, err = c.TimeoutMillis(args[1]); err != nil {
				return o, err
			}
			if o.minCount, err = parseIntInRange(args[2], 1, math.MaxInt32, "ERR TSDB: min_count must be a positive integer"); err != nil {
				return o, err
			}
			o.blocks, args = true, args[3:]
		case resp.Is(args[0], "MAX_COUNT") && len(args) > 1 && o.maxCount < 0:
			if o.maxCount, err = parseIntInRange(args[1], 1, math.MaxInt64, "ERR TSDB: max_count must be a positive integer"); err != nil {
				return o, err
			}
			o.maxCountArgs, args = args[:2], args[2:]
		default:
			return o, resp.Errorf("ERR wrong number of arguments for 'ts.read' command")
		}
	}
	if o.maxCount >= 0 && o.minCount > o.maxCount {
		return o, resp.Errorf("ERR TSDB: min_count must not be greater than max_count")
	}
	return o, nil
}

// readFrom resolves the start argument of TS.READ to a timestamp.
func (c *Ctx) readFrom(s *series.Series, arg []byte) (int64, error) {
	last, hasSamples := s.Newest()
	switch {
	case isChar(arg, '-'):
		return s.First(), nil
	case !isChar(arg, '+') && !isChar(arg, '$'):
		return c.sampleTime(arg)
	case !hasSamples:
		return 0, nil
	case isChar(arg, '$') && last.Time < math.MaxInt64:
		return last.Time + 1, nil
	}
	return last.Time, nil
}

// wait returns the Wait for a blocked TS.READ. It pins "+" or "$" to the resolved timestamp. On timeout
// or key deletion, the client receives the samples available then.
func (o *tsReadOptions) wait(args [][]byte, exists bool) Wait {
	from := strconv.AppendInt(nil, o.from, 10)
	retryArgs := append([][]byte{args[0], args[1], from}, args[3:]...)
	return Wait{Kind: keyspace.Series, Keys: args[1:2], Timeout: o.timeout, OrGone: exists, Args: retryArgs,
		AtEnd: append(retryArgs[:3:3], o.maxCountArgs...)}
}
