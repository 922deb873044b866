package server

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/vedette-ha/vedette/internal/netpoll"
	"github.com/vedette-ha/vedette/server/node"
)

// endlessConn simulates a migration source that always has more data.
type endlessConn struct {
	discardConn
	chunkTime time.Duration // the virtual time that each chunk takes
	reads     int
}

func (e *endlessConn) Read(p []byte) (int, error) {
	e.reads++
	time.Sleep(e.chunkTime)
	command := request("SET", "key", "value")
	return copy(p, bytes.Repeat(command, len(p)/len(command))), nil
}

// A migration target reads more chunks per event-loop iteration when iterations are slow. With one
// chunk each, migration would crawl on a busy host.
func TestMigrationScalesWithIterationTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, source := newDirectSession(t), &endlessConn{chunkTime: 500 * time.Microsecond}
		c.conn, c.cluster.Receives = source, &node.Arrival{}
		cases := []struct {
			lastIteration time.Duration
			wantReads     int
		}{
			{lastIteration: 0, wantReads: 1},
			{lastIteration: 20 * time.Millisecond, wantReads: 4},
			{lastIteration: time.Second, wantReads: 10}, // the longest time slice
		}
		for _, test := range cases {
			source.reads = 0
			c.srv.startIteration()
			c.srv.lastIteration = test.lastIteration
			c.srv.handle(&netpoll.Event{Owner: c, Readable: true})
			if source.reads != test.wantReads {
				t.Errorf("read %d chunks after an iteration of %v, want %d", source.reads, test.lastIteration, test.wantReads)
			}
		}
	})
}
