package cluster

import (
	"time"

	"github.com/vedette-ha/vedette/server/cluster/wire"
)

// An Action is something that the loop must do; see [State.Take].
type Action interface{ action() }

type (
	// Save asks for Text to replace nodes.conf: on disk before the name changes. The loop then
	// calls Saved; until then no other Save comes.
	Save struct{ Text []byte }

	// Note asks for Text at the end of nodes.conf, where the crash of this process does not undo it. It
	// need not be on disk: a Save follows soon. The loop then calls Noted; until then no Save comes.
	Note struct{ Text []byte }

	// Follow asks for the replication of Master. It comes again when its address changes. Our
	// keys are replaced by its.
	Follow struct{ Master *Node }

	// Lead ends replication: this server is a master from now on.
	Lead struct{}

	// DeleteKeys asks to delete the keys of slots that another master took, little by little. The
	// loop calls Deleted when those of a slot are gone; if a slot is no longer Outdated, they stay.
	DeleteKeys struct{ Slots []int }

	// PauseWrites asks to hold writes back, and to keep the replication offset where it is,
	// until ResumeWrites or that time.
	PauseWrites struct{ Until time.Time }

	// ResumeWrites ends that.
	ResumeWrites struct{}

	// Dial asks for a connection to the bus port of a node; then the loop calls Connected or Lost.
	Dial struct {
		Link *Link
		Host string // an IP or, if it does not answer, a name
		Port int
	}

	// HangUp closes a connection, or gives up dialling. The loop does not call Lost for it.
	HangUp struct{ Link *Link }

	// Send writes a packet. Several in a row may share one, which nobody changes any more.
	Send struct {
		Link   *Link
		Packet *wire.Packet
	}

	// Deliver hands a message of another node to our own subscribers.
	Deliver struct {
		Channel, Message []byte
		Sharded          bool
	}

	// Changed reports that the state of the cluster is another one, for the log.
	Changed struct{ Up bool }

	// Log is a line for the log.
	Log struct {
		Warning bool
		Text    string
	}
)

func (Save) action()         {}
func (Note) action()         {}
func (Follow) action()       {}
func (Lead) action()         {}
func (DeleteKeys) action()   {}
func (PauseWrites) action()  {}
func (ResumeWrites) action() {}
func (Dial) action()         {}
func (HangUp) action()       {}
func (Send) action()         {}
func (Deliver) action()      {}
func (Changed) action()      {}
func (Log) action()          {}

// Take returns what has been decided since the last call, in order.
func (s *State) Take() []Action {
	a := s.actions
	s.actions = nil
	return a
}

func (s *State) do(a Action) { s.actions = append(s.actions, a) }
