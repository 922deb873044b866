package server

import (
	"bytes"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/node"
)

// endless is the connection of a source that has always sent more.
type endless struct {
	nowhere
	reads int
}

func (e *endless) Read(p []byte) (int, error) {
	e.reads++
	command := request("SET", "key", "value")
	return copy(p, bytes.Repeat(command, len(p)/len(command))), nil
}

// The target of a move takes more of it in a turn while turns take long: with one slice in each, the keys would
// arrive ever more slowly on a busy machine.
func TestMoveGetsOnWhileTurnsTakeLong(t *testing.T) {
	c, source := direct(t), &endless{}
	c.conn, c.cluster.Receives = source, &node.Arrival{}
	most := func(last time.Duration) (reads int) { // of some turns: something else may have the processor in one
		for range 30 {
			before := source.reads
			c.srv.startIteration()
			c.srv.lastIteration = last
			c.srv.handle(&netpoll.Event{Owner: c, Readable: true})
			reads = max(reads, source.reads-before)
		}
		return reads
	}
	short, long := most(0), most(time.Second)
	if long < 2*short || short == 0 {
		t.Errorf("%d slices in a turn after long ones, %d after short ones", long, short)
	}
}
