package drill

import (
	"time"

	"github.com/vedette-ha/vedette/internal/tools/admin"
)

// Deed is a kind of order.
type Deed string

// What can be ordered. Sentinel and Redis have a command for each but the first three.
const (
	Say   Deed = "say"   // only a line for the people who watch
	Break Deed = "break" // the operator's means that break Node
	Mend  Deed = "mend"  // the operator's means that mend Node

	Failover   Deed = "failover"    // SENTINEL FAILOVER, asked of the sentinel Node
	Stop       Deed = "stop"        // SHUTDOWN of a data server, with its data saved
	StopGuard  Deed = "stop-guard"  // SHUTDOWN of a sentinel
	Freeze     Deed = "freeze"      // CLIENT PAUSE …: Node answers nobody, For so long
	HoldWrites Deed = "hold-writes" // CLIENT PAUSE … WRITE
	FreeWrites Deed = "free-writes" // CLIENT UNPAUSE
	Follow     Deed = "follow"      // REPLICAOF To, and its clients are disconnected
	Move       Deed = "move"        // the slots of [Means] go to the master To, within For
	MoveBack   Deed = "move-back"   // and back to the master of the drill: Node, or its successor
	Arm        Deed = "arm"         // SENTINEL SIMULATE-FAILURE crash-after-election
	Disarm     Deed = "disarm"      // and no crash any more
)

// Order is something to be done to the deployment. The zero For and To mean nothing.
type Order struct {
	ID   int // for [Done]
	Do   Deed
	Node string // host:port
	Role string // of Node: master, replica or sentinel
	For  time.Duration
	To   string // host:port
	Text string // in words: "is shut down"
	// Strikes says that this is the blow the set must recover from: times count from it.
	Strikes bool
}

// Event is what a [Machine] is told.
type Event interface{ when() time.Time }

type (
	// Seen is a look at the deployment. It may have begun before the last order was carried
	// out, and then shows nothing of that.
	Seen struct {
		Began, At time.Time
		Picture   *admin.Snapshot
	}
	// Done says what became of an order; Err is nil if it was carried out. It comes once for each
	// order but Say, within a time limit.
	Done struct {
		At  time.Time
		ID  int
		Err error
	}
	// Interrupted ends the drill early: things are put back from now on.
	Interrupted struct {
		At  time.Time
		Why string
	}
)

func (e Seen) when() time.Time        { return e.At }
func (e Done) when() time.Time        { return e.At }
func (e Interrupted) when() time.Time { return e.At }
