package resume

import (
	"bytes"
	"fmt"

	"github.com/vedette-ha/vedette/internal/resp"
	"github.com/vedette-ha/vedette/internal/text/bit"
)

// Position says which Pub/Sub messages a subscriber has received: those up to Offset in the replication stream
// with the ID ReplID, and the first Delivered after that which match its subscriptions. The zero value is unknown.
type Position struct {
	ReplID            string
	Offset, Delivered int64
	// Strict means that the subscriber must be disconnected if the following messages cannot be replayed. Servers
	// set it in no-loss mode.
	Strict bool

	// Likewise, it has the keyspace notifications of one server Process up to the number Notification, and the
	// first Notified after that.
	Process                string
	Notification, Notified int64
}

// Known reports whether a replay can begin at p.
func (p Position) Known() bool { return p.ReplID != "" }

// String returns the encoding that [ParsePosition] reads.
func (p Position) String() string {
	return fmt.Sprintf("%s:%d:%d:%d:%s:%d:%d", p.ReplID, p.Offset, p.Delivered, bit.Of(p.Strict), p.Process, p.Notification, p.Notified)
}

// ParsePosition decodes a position. It ignores further fields, which later versions may add.
func ParsePosition(text []byte) (p Position, ok bool) {
	const maxBytes = 256
	fields := bytes.SplitN(text, []byte(":"), 8)
	if len(fields) < 7 || len(text) > maxBytes {
		return p, false
	}
	var numbers [7]int64
	for _, i := range [...]int{1, 2, 3, 5, 6} {
		if numbers[i], ok = resp.ParseInt(fields[i]); !ok || numbers[i] < 0 {
			return p, false
		}
	}
	return Position{string(fields[0]), numbers[1], numbers[2], numbers[3] != 0, string(fields[4]), numbers[5], numbers[6]}, true
}

// WantNotes is the number in a [Suspend] marker that asks the server for notes. Older servers ignore it.
const WantNotes = 1 << 32

var wantNotesMarker = string(AppendMarker(nil, Suspend, WantNotes))

// WantsNotes reports whether line is that marker.
func WantsNotes(line []byte) bool { return string(line) == wantNotesMarker }

// A note is a line from the server that keeps a subscriber's [Position] current. It stands between two RESP
// frames, and the proxy never forwards it.
const (
	NoteType         = '@'      // the first byte, which is no RESP type
	NoteCounted      = "@\r\n"  // the next frame is a message that counts toward Position.Delivered
	NoteNotification = "@k\r\n" // the next frame counts toward Position.Notified
	NoteDropped      = "@u\r\n" // the next frame ends the subscription to a shard channel whose slot has moved
	NoteGap          = "@!\r\n" // the subscriber may have missed messages
	NoteCheckpoint   = "@="     // followed by the subscriber's position and CRLF
)

// Checkpoint returns the note that announces p.
func (p Position) Checkpoint() string { return NoteCheckpoint + p.String() + "\r\n" }
