package wasm

import (
	"errors"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/script"
)

// call holds the state of one module command invocation.
type call struct {
	host   Host // nil during module initialization
	poll   func() error
	polled time.Time
	args   [][]byte
	values []script.Value // indexed by handle
	wait   int64

	hostErr      error // first error from the host; the command fails with it
	hostErrCount int
	bytesCopied  int          // by host functions, since copying last triggered a poll
	output       replyBuilder // the module's reply
	reply        []byte       // reply of the module's last nested command
	callArgs     [][]byte
	buf          []byte // backs callArgs

	inHost any    // non-nil during a call into the server
	stack  []byte // stack trace of a panic in the server
}

func (c *call) begin(args [][]byte, host Host, out *resp.Writer) {
	c.host, c.poll, c.polled = host, nil, time.Time{}
	c.args, c.wait, c.hostErrCount, c.bytesCopied = args, Replied, 0, 0
	c.output = replyBuilder{out: out, from: len(out.Buf), open: c.output.open[:0]}
}

// maxRetainedBuf is the largest buffer, in bytes, that is reused between calls.
const maxRetainedBuf = 64 << 10

// end clears the per-call state.
func (c *call) end() {
	clear(c.values)
	clear(c.callArgs)
	c.host, c.args, c.hostErr, c.reply, c.values, c.callArgs = nil, nil, nil, nil, c.values[:0], c.callArgs[:0]
	c.output.out = nil
	if cap(c.buf) > maxRetainedBuf {
		c.buf = nil
	}
}

var errNoReply = errors.New("the command ended without a complete reply")

// result returns the error, if any, of a command that returned without trapping.
func (c *call) result() error {
	switch {
	case c.hostErr != nil:
		return c.hostErr
	case c.output.failed != nil:
		return c.output.failed
	case c.wait == Replied && !c.output.done:
		return resp.NewError("ERR " + errNoReply.Error())
	}
	return nil
}

// maxHostErrors is the number of host errors that a module may ignore in one call.
const maxHostErrors = 10000

// recordHostErr records an error from the host, and traps if the module keeps ignoring errors.
func (c *call) recordHostErr(err error) {
	if c.hostErr == nil {
		c.hostErr = err
	}
	if c.hostErrCount++; c.hostErrCount > maxHostErrors {
		trap(c.hostErr)
	}
}

// replyBuilder checks that a module's reply calls form exactly one complete reply.
type replyBuilder struct {
	out    *resp.Writer
	from   int   // offset of the reply in out
	open   []int // elements still expected by each open aggregate
	done   bool
	failed error // set if the top-level reply is an error
}

// Limits of a reply.
const (
	maxReplyDepth = 128
	maxReplyBytes = 512 << 20
)

// next accounts for one more reply element, which has the given number of children.
func (r *replyBuilder) next(parts int) error {
	switch {
	case r.done:
		return errors.New("the command replied twice")
	case len(r.open) == maxReplyDepth:
		return errors.New("a reply is nested too deeply")
	case len(r.out.Buf)-r.from > maxReplyBytes:
		return errors.New("a reply is too long")
	}
	if n := len(r.open); n > 0 {
		r.open[n-1]--
	}
	if parts > 0 {
		r.open = append(r.open, parts)
	}
	for len(r.open) > 0 && r.open[len(r.open)-1] == 0 {
		r.open = r.open[:len(r.open)-1]
	}
	r.done = len(r.open) == 0
	return nil
}
