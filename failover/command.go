package failover

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Command is one entry of the log.
type Command struct {
	// ID is unique to the proposal. A second entry with the same ID changes nothing and has the
	// first result, so a proposal whose outcome is unknown may be sent again. Without an ID no
	// result is remembered.
	ID string
	// From is the id of the sentinel that proposes.
	From string
	// At is the proposer's wall clock, for the history and the 60 s rule of Remove.
	// No decision about a failover depends on it.
	At   time.Time
	Body Body
}

// Body is what a Command does. Each is a struct in the file of its subject, with its
// methods next to it; [commands] lists them all.
type Body interface {
	// kind names the command in the log.
	kind() string
	// master returns the name of the master it is about, empty if it is about more than one.
	master() string
	// apply carries out the command e, whose Body this is, on a. It is deterministic. A command
	// that rests on an outdated state is rejected and changes nothing.
	apply(a *Agreed, e Command) Result
}

// commands is every command there is, for decoding.
var commands = []decoder{
	decoderOf[Form](), decoderOf[Merge](), decoderOf[Monitor](), decoderOf[Remove](), decoderOf[Set](),
	decoderOf[Reset](), decoderOf[LearnReplica](), decoderOf[Learn](), decoderOf[NewEpoch](),
	decoderOf[Claim](), decoderOf[Select](), decoderOf[TargetFailed](), decoderOf[Switch](), decoderOf[End](),
	decoderOf[Abort](), decoderOf[Takeover](), decoderOf[Adopt](),
	decoderOf[Refuse](), decoderOf[Pause](), decoderOf[Resume](), decoderOf[Lead](), decoderOf[CopySet](), decoderOf[Left](),
	decoderOf[ClusterBegin](), decoderOf[ClusterMap](), decoderOf[ClusterEnd](), decoderOf[ClusterFreed](), decoderOf[ClusterGive](),
	decoderOf[ClusterLeave](), decoderOf[Confirm](), decoderOf[Progress](),
	decoderOf[Inherit](), decoderOf[ReclaimNoLoss](), decoderOf[ReclaimShards](), decoderOf[Discard](),
}

// envelopeVersion is raised when an older reader must not apply what a newer one
// wrote. New kinds do not need it: an unknown kind is rejected by Apply.
const envelopeVersion = 1

type envelope struct {
	Version int             `json:"v"`
	ID      string          `json:"id,omitempty"`
	From    string          `json:"from,omitempty"`
	At      time.Time       `json:"at"`
	Kind    string          `json:"kind"`
	Body    json.RawMessage `json:"body"`
}

// MaxCommandBytes is the limit for an encoded command: far above a Form of a thousand masters.
const MaxCommandBytes = 16 << 20

// Encode returns the bytes for the log.
func (c Command) Encode() ([]byte, error) {
	body, err := json.Marshal(c.Body)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", c.Body.kind(), err)
	}
	return json.Marshal(envelope{
		Version: envelopeVersion, ID: c.ID, From: c.From, At: c.At.UTC().Round(0),
		Kind: c.Body.kind(), Body: body,
	})
}

// Kind returns the word that names the command in the log and in messages.
func (c Command) Kind() string {
	if c.Body == nil {
		return "none"
	}
	return c.Body.kind()
}

// Master returns the name of the master a command is about, empty if it is about more
// than one.
func (c Command) Master() string {
	if c.Body == nil {
		return ""
	}
	return c.Body.master()
}

// Unknown is a command of a newer version. It is rejected.
type Unknown struct{ Name string }

func (u Unknown) kind() string { return u.Name }
func (Unknown) master() string { return "" }

func (u Unknown) apply(*Agreed, Command) Result {
	return Result{Reason: UnknownCommand, Text: u.Name}
}

// DecodeCommand reads what Encode wrote. A kind it does not know becomes [Unknown]; a
// newer envelope is an error.
func DecodeCommand(b []byte) (Command, error) {
	if len(b) > MaxCommandBytes {
		return Command{}, errors.New("decode command: too long")
	}
	var e envelope
	if err := json.Unmarshal(b, &e); err != nil {
		return Command{}, fmt.Errorf("decode command: %w", err)
	}
	if e.Version != envelopeVersion {
		return Command{}, fmt.Errorf("decode command: version %d, this program knows %d",
			e.Version, envelopeVersion)
	}
	body, err := decodeBody(e.Kind, e.Body)
	if err != nil {
		return Command{}, fmt.Errorf("decode command %s: %w", e.Kind, err)
	}
	return Command{ID: e.ID, From: e.From, At: e.At, Body: body}, nil
}

func decodeBody(kind string, b []byte) (Body, error) {
	for _, c := range commands {
		if c.kind == kind {
			return c.decode(b)
		}
	}
	return Unknown{Name: kind}, nil
}

// decoder reads the commands of one kind.
type decoder struct {
	kind   string
	decode func([]byte) (Body, error)
}

func decoderOf[T Body]() decoder {
	var zero T
	return decoder{zero.kind(), func(b []byte) (Body, error) {
		var v T
		if err := json.Unmarshal(b, &v); err != nil {
			return nil, err
		}
		return v, nil
	}}
}
