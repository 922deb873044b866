package server

import (
	"math/bits"
	"slices"
	"strings"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/command"
)

// The sizes between which the buffers for replies are fitted to what sessions need,
// in bytes.
const (
	replyBufferMin = 1 << 10
	replyBufferMax = 16 << 10
)

const (
	// spareMax is the most a session gets before it has something to reply.
	spareMax = 1 << 20
	// sparesMost is how many bytes the kept buffers may have together; each may have a fourth.
	sparesMost = 64 << 20
)

// replyPeakPeriod is how long a session's largest reply is remembered, in ms.
const replyPeakPeriod = 5000

// replyFit is the size of the buffer that a session gets for its replies. Most sessions
// need little, and not for long: they start with the largest size and come down to what
// they use. A new buffer is only as large as the session has needed so far.
type replyFit struct {
	size   int
	peak   int   // the most that was needed since peakAt, up to size; at first size
	need   int   // the same, but at first 0, and up to spareMax
	peakAt int64 // Unix ms; 0: the session is new
}

// note keeps how much of its buffer a session has used.
func (f *replyFit) note(n int) {
	f.peak, f.need = max(f.peak, min(n, f.size)), max(f.need, min(n, spareMax))
}

// room is how large a new buffer is made, in bytes.
func (f *replyFit) room() int { return max(replyBufferMin, f.need) }

// fit halves or doubles the size. The result is below zero if the buffer shrinks, above
// it if it grows.
func (f *replyFit) fit() int {
	switch {
	case f.size/2 >= replyBufferMin && f.peak < f.size/2:
		f.size = max(replyBufferMin, f.peak+1)
		return -1
	case f.size < replyBufferMax && f.peak == f.size:
		f.size = min(f.size*2, replyBufferMax)
		return 1
	}
	return 0
}

// fitReplyBuffer is done for each session about once a second.
func (s *Server) fitReplyBuffer(c *session) {
	if s.debug.fixedReplyBuffers {
		return
	}
	switch c.fit.fit() {
	case -1:
		s.stats.replyShrinks++
	case 1:
		s.stats.replyExpands++
	}
	if period := s.debug.replyPeakPeriod; period >= 0 && s.loop.TurnWall-c.fit.peakAt > period {
		c.fit.peak, c.fit.peakAt = min(c.outputEnd(), c.fit.size), s.loop.TurnWall
		c.fit.need = c.fit.peak
	}
}

// spareBuffers are emptied buffers for the next replies, by size: a session that needs little
// does not get, and is not counted with, what somebody else needed.
type spareBuffers struct {
	kept  [spareSizes + 1][][]byte // the last ones are larger than spareMax
	idle  [spareSizes + 1]int      // how many of the first ones were not used since they were last trimmed
	bytes int
}

// spareSizes is how many sizes there are: powers of two from replyBufferMin to spareMax.
const spareSizes = 11

// take returns an empty buffer with room for n bytes, up to spareMax.
func (p *spareBuffers) take(n int) []byte {
	i := bits.Len(uint(max(n, replyBufferMin)-1)) - bits.Len(replyBufferMin-1)
	last := len(p.kept[i]) - 1
	if last < 0 {
		return make([]byte, 0, replyBufferMin<<i)
	}
	return p.remove(i, last)
}

// large returns an empty buffer with room for n bytes and not much more, or nil if there is none.
func (p *spareBuffers) large(n int) []byte {
	if n <= spareMax {
		return p.take(n)
	}
	for at, buf := range slices.Backward(p.kept[spareSizes]) {
		if cap(buf) >= n && cap(buf)-n <= n/8 {
			return p.remove(spareSizes, at)
		}
	}
	return nil
}

func (p *spareBuffers) remove(i, at int) []byte {
	buf, last := p.kept[i][at], len(p.kept[i])-1
	copy(p.kept[i][at:], p.kept[i][at+1:])
	p.kept[i][last] = nil // so that this list does not keep its memory
	p.kept[i] = p.kept[i][:last]
	p.idle[i] = min(p.idle[i], at)
	p.bytes -= cap(buf)
	return buf
}

// put keeps the memory of buf, unless there is enough.
func (p *spareBuffers) put(buf []byte) (kept bool) {
	n := cap(buf)
	if n < replyBufferMin || n > sparesMost/4 || p.bytes+n > sparesMost {
		return false
	}
	i := bits.Len(uint(n)) - bits.Len(replyBufferMin)
	if n > spareMax {
		i = spareSizes
	}
	p.kept[i] = append(p.kept[i], buf[:0])
	p.bytes += n
	return true
}

// trim gives up the buffers that were not used since it was last called.
func (p *spareBuffers) trim() {
	for i, idle := range p.idle {
		for _, buf := range p.kept[i][:idle] {
			p.bytes -= cap(buf)
		}
		p.kept[i] = slices.Delete(p.kept[i], 0, idle)
		p.idle[i] = len(p.kept[i])
	}
}

// DEBUG REPLYBUFFER PEAK-RESET-TIME NEVER | RESET | milliseconds
// DEBUG REPLYBUFFER RESIZING 0 | 1
func (s *Server) cmdDebugReplyBuffer(ctx *command.Ctx) error {
	if len(ctx.Args) != 4 {
		return debugUnknown(ctx)
	}
	value := ctx.Args[3]
	switch strings.ToUpper(string(ctx.Args[2])) {
	case "PEAK-RESET-TIME":
		switch n, ok := resp.ParseInt(value); {
		case resp.Is(value, "NEVER"):
			s.debug.replyPeakPeriod = -1
		case resp.Is(value, "RESET"):
			s.debug.replyPeakPeriod = replyPeakPeriod
		case ok:
			s.debug.replyPeakPeriod = n
		default:
			return resp.ErrNotInteger
		}
	case "RESIZING":
		s.debug.fixedReplyBuffers = !debugOn(value)
	default:
		return debugUnknown(ctx)
	}
	ctx.Out.Status("OK")
	return nil
}
