package command

import (
	"bytes"
	"math"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
	"github.com/vedette-ha/vedette/server/keyspace/stream"
)

var (
	errStreamID         = resp.NewError("ERR Invalid stream ID specified as stream command argument")
	errTwoTrims         = resp.NewError("ERR syntax error, MAXLEN and MINID options at the same time are not compatible")
	errNoTrim           = resp.NewError("ERR syntax error, XTRIM must be called with a trimming strategy")
	errLimitWithoutTrim = resp.NewError("ERR syntax error, LIMIT cannot be used without specifying a trimming strategy")
	errLimitNeedsApprox = resp.NewError("ERR syntax error, LIMIT cannot be used without the special ~ option")
	errMaxLen           = resp.NewError("ERR The MAXLEN argument must be >= 0.")
	errLimit            = resp.NewError("ERR The LIMIT argument must be >= 0.")
	errFromID           = resp.NewError("ERR invalid start ID for the interval")
	errToID             = resp.NewError("ERR invalid end ID for the interval")
)

// A stream ID argument must be shorter than idLenLimit bytes.
const idLenLimit = 128

// parseID parses a stream ID of the form "ms-seq" or "ms". In the second form, the sequence number is
// defaultSeq.
func parseID(arg []byte, defaultSeq uint64) (stream.ID, error) {
	id, auto, err := parseNewID(arg, defaultSeq)
	if auto {
		return id, errStreamID
	}
	return id, err
}

// parseNewID is like parseID, but also accepts XADD's "ms-*" form, for which auto is true.
func parseNewID(arg []byte, defaultSeq uint64) (id stream.ID, auto bool, err error) {
	if len(arg) >= idLenLimit {
		return id, false, errStreamID
	}
	ms, seq, hasSeq := bytes.Cut(cString(arg), []byte("-"))
	var ok bool
	if id.MS, ok = parseUnsigned(ms); !ok {
		return id, false, errStreamID
	}
	switch {
	case !hasSeq:
		id.Seq = defaultSeq
		return id, false, nil
	case len(seq) == 1 && seq[0] == '*':
		return id, true, nil
	}
	if id.Seq, ok = parseUnsigned(seq); !ok {
		return id, false, errStreamID
	}
	return id, false, nil
}

// parseAnyID is like parseID, but also accepts "-" and "+", the minimum and maximum IDs.
func parseAnyID(arg []byte, defaultSeq uint64) (stream.ID, error) {
	switch s := cString(arg); {
	case len(arg) < idLenLimit && len(s) == 1 && s[0] == '-':
		return stream.ID{}, nil
	case len(arg) < idLenLimit && len(s) == 1 && s[0] == '+':
		return stream.MaxID, nil
	}
	return parseID(arg, defaultSeq)
}

// parseFrom and parseTo parse the bounds of an ID range. A leading "(" makes a bound exclusive.
func parseFrom(arg []byte) (stream.ID, error) {
	if len(arg) < 2 || arg[0] != '(' {
		return parseAnyID(arg, 0)
	}
	id, err := parseID(arg[1:], 0)
	if err != nil {
		return id, err
	}
	id, ok := id.Next()
	if !ok {
		return id, errFromID
	}
	return id, nil
}

func parseTo(arg []byte) (stream.ID, error) {
	if len(arg) < 2 || arg[0] != '(' {
		return parseAnyID(arg, math.MaxUint64)
	}
	id, err := parseID(arg[1:], math.MaxUint64)
	if err != nil {
		return id, err
	}
	id, ok := id.Prev()
	if !ok {
		return id, errToID
	}
	return id, nil
}

// cString truncates b at the first NUL byte.
func cString(b []byte) []byte {
	if before, _, ok := bytes.Cut(b, []byte{0}); ok {
		return before
	}
	return b
}

// parseUnsigned parses one part of a stream ID as Redis does: as a non-negative canonical integer,
// falling back to strtoull syntax.
func parseUnsigned(s []byte) (uint64, bool) {
	if n, ok := resp.ParseInt(s); ok {
		return uint64(n), n >= 0
	}
	s = bytes.TrimLeft(s, " \t\n\v\f\r")
	negative := len(s) > 0 && s[0] == '-'
	if negative || len(s) > 0 && s[0] == '+' {
		s = s[1:]
	}
	n := uint64(0)
	for _, ch := range s {
		d := uint64(ch - '0')
		if ch < '0' || ch > '9' || n > math.MaxUint64/10 || n*10 > math.MaxUint64-d {
			return 0, false
		}
		n = n*10 + d
	}
	if negative {
		n = -n
	}
	return n, len(s) > 0
}

// addOptions holds the options of XADD and XTRIM.
type addOptions struct {
	trims    bool
	trim     stream.Trim
	trimAt   int // index of the trim threshold in Args
	limited  bool
	noCreate bool
	mode     refMode
	producer []byte // producer ID from IDMP or IDMPAUTO, or nil
	iid      []byte // idempotent ID from IDMP
	id       stream.ID
	idGiven  bool
	autoSeq  bool
	idAt     int // index of the entry ID in Args, or len(Args) if absent
}

// parseAddOptions parses the options of XADD, or of XTRIM.
func (c *Ctx) parseAddOptions(xadd bool) (o addOptions, err error) {
	i := 2
	for ; i < len(c.Args) && !(xadd && isChar(c.Args[i], '*')); i++ {
		more := len(c.Args) - 1 - i
		switch arg := c.Args[i]; {
		case more > 0 && (resp.Is(arg, "MAXLEN") || resp.Is(arg, "MINID")):
			if i, err = c.parseThreshold(&o, i, resp.Is(arg, "MINID")); err != nil {
				return o, err
			}
		case more > 0 && resp.Is(arg, "LIMIT"):
			i++
			n, ok := resp.ParseInt(c.Args[i])
			if !ok {
				return o, resp.ErrNotInteger
			}
			if n < 0 {
				return o, errLimit
			}
			o.trim.Limit, o.limited = int(n), true
		case xadd && resp.Is(arg, "NOMKSTREAM"):
			o.noCreate = true
		case o.mode == noRefMode && parseRefMode(arg) != noRefMode:
			o.mode = parseRefMode(arg)
		case xadd && (more > 1 && resp.Is(arg, "IDMP") || more > 0 && resp.Is(arg, "IDMPAUTO")):
			end := i + 1 + bit.Of(resp.Is(arg, "IDMP"))
			if err = o.parseProducer(c.Args[i : end+1]); err != nil {
				return o, err
			}
			i = end
		case xadd:
			o.idGiven, o.idAt = true, i
			if o.id, o.autoSeq, err = parseNewID(arg, 0); err != nil {
				return o, err
			}
			if o.producer != nil && !c.Obey {
				return o, errIdmpGivenID
			}
			return o, o.checkLimit(c)
		default:
			return o, resp.ErrSyntax
		}
	}
	o.idAt = i
	if o.trim.Limit == 0 && !xadd && !o.trims {
		return o, errNoTrim
	}
	return o, o.checkLimit(c)
}

func isChar(arg []byte, ch byte) bool { return len(cString(arg)) == 1 && arg[0] == ch }

// parseThreshold parses the MAXLEN or MINID option at Args[i] and returns the index of its last
// argument.
func (c *Ctx) parseThreshold(o *addOptions, i int, byID bool) (end int, err error) {
	if o.trims {
		return i, errTwoTrims
	}
	more := len(c.Args) - 1 - i
	i++
	if more >= 2 && (isChar(c.Args[i], '~') || isChar(c.Args[i], '=')) {
		o.trim.Approx = c.Args[i][0] == '~'
		i++
	}
	o.trims, o.trimAt, o.trim.ByID = true, i, byID
	if byID {
		o.trim.MinID, err = parseID(c.Args[i], 0)
		return i, err
	}
	n, ok := resp.ParseInt(c.Args[i])
	if !ok {
		return i, resp.ErrNotInteger
	}
	if n < 0 {
		return i, errMaxLen
	}
	o.trim.MaxLen = uint64(n)
	return i, nil
}

// Constants for the default LIMIT of an approximate trim.
const (
	trimNodes        = 100 // multiplied by stream-node-max-entries
	defaultTrimLimit = 10000
	maxTrimLimit     = 1000000
)

// checkLimit validates the LIMIT option and applies its default. Commands from the master trim without
// a limit.
func (o *addOptions) checkLimit(c *Ctx) error {
	switch {
	case o.trim.Limit != 0 && !o.trims:
		return errLimitWithoutTrim
	case c.Obey:
		o.trim.Limit = 0
	case o.limited && !o.trim.Approx:
		return errLimitNeedsApprox
	case !o.limited && o.trim.Approx:
		o.trim.Limit = min(trimNodes*c.Opt.StreamNodeEntries, maxTrimLimit)
		if o.trim.Limit <= 0 {
			o.trim.Limit = defaultTrimLimit
		}
	}
	return nil
}
