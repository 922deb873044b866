package server

import (
	"bytes"
	"testing"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/node"
)

// endlessConn simulates a migration source that always has more data.
type endlessConn struct {
	discardConn
	reads int
}

func (e *endlessConn) Read(p []byte) (int, error) {
	e.reads++
	command := request("SET", "key", "value")
	return copy(p, bytes.Repeat(command, len(p)/len(command))), nil
}

// A migration target reads more chunks per event-loop iteration when iterations are slow. With one
// chunk each, migration would crawl on a busy host.
func TestMigrationScalesWithIterationTime(t *testing.T) {
	c, source := newDirectSession(t), &endlessConn{}
	c.conn, c.cluster.Receives = source, &node.Arrival{}
	maxReads := func(last time.Duration) (reads int) { // best of 30, in case of preemption
		for range 30 {
			before := source.reads
			c.srv.startIteration()
			c.srv.lastIteration = last
			c.srv.handle(&netpoll.Event{Owner: c, Readable: true})
			reads = max(reads, source.reads-before)
		}
		return reads
	}
	short, long := maxReads(0), maxReads(time.Second)
	if long < 2*short || short == 0 {
		t.Errorf("%d chunks read after a slow iteration, %d after a fast one", long, short)
	}
}
