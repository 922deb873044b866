package wasm

import (
	"errors"
	"time"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/server/script"
)

// call is one run of one command.
type call struct {
	host   Host // nil while a module starts
	poll   func() error
	polled time.Time
	args   [][]byte
	values []script.Value // by the numbers that the module has for them
	wait   int64

	refused error   // what the server refused first: the command fails with it
	again   int     // how often it has refused something since
	moved   int     // bytes that were copied since others could speak
	answer  replies // of the module
	reply   []byte  // of the last command that the module called
	words   [][]byte
	buf     []byte // of words

	away  any    // not nil while the server works for the module
	stack []byte // where it stopped
}

func (c *call) begin(args [][]byte, host Host, out *resp.Writer) {
	c.host, c.poll, c.polled = host, nil, time.Time{}
	c.args, c.wait, c.again, c.moved = args, Replied, 0, 0
	c.answer = replies{out: out, from: len(out.Buf), open: c.answer.open[:0]}
}

// kept is how large the memory may be that a call leaves for the next, in bytes.
const kept = 64 << 10

// end forgets what belongs to the call.
func (c *call) end() {
	clear(c.values)
	clear(c.words)
	c.host, c.args, c.refused, c.reply, c.values, c.words = nil, nil, nil, nil, c.values[:0], c.words[:0]
	c.answer.out = nil
	if cap(c.buf) > kept {
		c.buf = nil
	}
}

var errNoReply = errors.New("the command ended without a complete reply")

// verdict is what comes of a command that has returned: an error if it failed.
func (c *call) verdict() error {
	switch {
	case c.refused != nil:
		return c.refused
	case c.answer.failed != nil:
		return c.answer.failed
	case c.wait == Replied && !c.answer.done:
		return resp.NewError("ERR " + errNoReply.Error())
	}
	return nil
}

// refusalsMost is how often a module may go on after the server has refused something.
const refusalsMost = 10000

// refuse notes why the server does not do what the module asks. One that does not care is ended.
func (c *call) refuse(err error) {
	if c.refused == nil {
		c.refused = err
	}
	if c.again++; c.again > refusalsMost {
		stop(c.refused)
	}
}

// replies checks that a module's replies are one whole one.
type replies struct {
	out    *resp.Writer
	from   int   // where it begins in out
	open   []int // how many parts are missing, of each array within arrays
	done   bool
	failed error // the reply is an error
}

// Limits of a reply.
const (
	nestingMost = 128
	replyMost   = 512 << 20
)

// next prepares for one more part, which consists of a number of parts itself.
func (r *replies) next(parts int) error {
	switch {
	case r.done:
		return errors.New("the command replied twice")
	case len(r.open) == nestingMost:
		return errors.New("a reply has too many arrays within arrays")
	case len(r.out.Buf)-r.from > replyMost:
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
