package state

import (
	"encoding/json"
	"errors"
	"fmt"
	"time"
)

// Command is one entry in the Raft log.
type Command struct {
	// ID makes the proposal idempotent: a second entry with the same ID changes nothing and returns the
	// first result, so retries are safe. An empty ID disables deduplication.
	ID string
	// From is the ID of the proposing sentinel.
	From string
	// At is the proposer's wall clock, used for the history and to deduplicate Remove commands within
	// 60 s. After a restart, a sentinel also times a pause and failover-min-interval from it, so clock skew can
	// shift those. No safety decision depends on it.
	At   time.Time
	Body Body
}

// Body is the payload of a Command. All implementations are listed in [commands].
type Body interface {
	// kind returns the type tag used in the Raft log.
	kind() string
	// master returns the name of the affected master, or "" if there are several.
	master() string
	// apply executes the body on a; e is the enclosing command. It must be deterministic, and must
	// reject a stale command without changing the state.
	apply(a *Agreed, e Command) Result
}

// commands holds a decoder for every command type.
var commands = []decoder{
	decoderOf[Form](), decoderOf[Merge](), decoderOf[Monitor](), decoderOf[Remove](), decoderOf[Set](),
	decoderOf[Reset](), decoderOf[LearnReplica](), decoderOf[Learn](), decoderOf[NewEpoch](),
	decoderOf[Claim](), decoderOf[Select](), decoderOf[TargetFailed](), decoderOf[Switch](), decoderOf[End](),
	decoderOf[Abort](), decoderOf[Takeover](), decoderOf[Adopt](),
	decoderOf[Refuse](), decoderOf[Pause](), decoderOf[Resume](), decoderOf[StartTerm](), decoderOf[ChangeInSyncSet](), decoderOf[LostWrites](),
	decoderOf[ClusterBegin](), decoderOf[ClusterMap](), decoderOf[ClusterEnd](), decoderOf[ClusterFreed](), decoderOf[TransferSlots](),
	decoderOf[ClusterLeave](), decoderOf[Confirm](), decoderOf[Progress](),
	decoderOf[Inherit](), decoderOf[ReclaimNoLoss](), decoderOf[ReclaimShards](), decoderOf[Discard](), decoderOf[Desire](),
	decoderOf[Acknowledge](),
	decoderOf[Migrate](), decoderOf[ActivateSite](), decoderOf[RecordRoster](), decoderOf[ConfirmSite](),
	decoderOf[RecordIncident](), decoderOf[LiftQuarantine](), decoderOf[ExemptJob](),
	decoderOf[AdmitVoter](), decoderOf[Barrier](), decoderOf[RecordStart](),
}

// envelopeVersion must be incremented when older versions must not apply new entries. Adding a command
// kind does not require this, because Apply rejects unknown kinds.
const envelopeVersion = 1

type envelope struct {
	Version int             `json:"v"`
	ID      string          `json:"id,omitempty"`
	From    string          `json:"from,omitempty"`
	At      time.Time       `json:"at"`
	Kind    string          `json:"kind"`
	Body    json.RawMessage `json:"body"`
}

// MaxCommandBytes is the size limit for an encoded command. It is far above the size of a bootstrap
// command (Form) with a thousand masters.
const MaxCommandBytes = 16 << 20

// Encode serializes c for the Raft log.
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

// Kind returns the command's type tag, as used in the Raft log and in messages.
func (c Command) Kind() string {
	if c.Body == nil {
		return "none"
	}
	return c.Body.kind()
}

// Master returns the name of the affected master, or "" if there are several.
func (c Command) Master() string {
	if c.Body == nil {
		return ""
	}
	return c.Body.master()
}

// Unknown is a command from a newer version. Apply rejects it.
type Unknown struct{ Name string }

func (u Unknown) kind() string { return u.Name }
func (Unknown) master() string { return "" }

func (u Unknown) apply(*Agreed, Command) Result {
	return Result{Reason: UnknownCommand, Text: u.Name}
}

// DecodeCommand decodes the output of Encode. An unrecognized kind yields [Unknown]; an unsupported
// envelope version is an error.
func DecodeCommand(b []byte) (Command, error) {
	if len(b) > MaxCommandBytes {
		return Command{}, errors.New("decode command: too long")
	}
	var e envelope
	if err := json.Unmarshal(b, &e); err != nil {
		return Command{}, fmt.Errorf("decode command: %w", err)
	}
	if e.Version != envelopeVersion {
		return Command{}, fmt.Errorf("decode command: version %d, this binary supports %d",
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
