// Package cutover defines the record of a migration in the sentinels' Raft log. `vedette migrate` writes it.
// The sentinels store it, show its phase in SENTINEL MASTER, and diagnose its [Status]. table.go has the transitions.
package cutover

import (
	"encoding/json"
	"errors"
	"time"
)

// Phase is the committed step of a migration.
type Phase string

// The phases, in order.
const (
	Starting  Phase = "starting"  // the target is being closed to writes
	Copying   Phase = "copying"   // the target is receiving a snapshot
	Following Phase = "following" // the target applies the source's stream
	Fencing   Phase = "fencing"   // the source is being fenced and drained
	Opening   Phase = "opening"   // the target has everything; abort is no longer possible
	Open      Phase = "open"      // the target takes writes, and the source follows it
	Closing   Phase = "closing"   // rollback: the target is being closed and drained
	Reopening Phase = "reopening" // rollback: the source has everything, and its fence is being lifted
	// RolledBack means that the source takes writes again. The target stays closed.
	RolledBack Phase = "rolled-back"
)

// Known reports whether this version defines p.
func (p Phase) Known() bool { return p.Rank() >= 0 }

// OnTarget reports whether a proxy's clients belong on the target.
func (p Phase) OnTarget() bool { return p == Open || p == Closing }

// Switching reports whether proxies should hold requests, because a side is being closed.
func (p Phase) Switching() bool { return p == Fencing || p == Opening || p == Closing }

// ProxyNotice is how long proxies get to see a switching phase and finish their requests, before a side is closed.
const ProxyNotice = 250 * time.Millisecond

// Field is the field of SENTINEL MASTER that has the phase, and SourceField has [Record.Source]. They are
// absent without a migration.
const Field, SourceField = "migration-phase", "migration-source"

// MaxRecordBytes limits the JSON encoding of a [Record].
const MaxRecordBytes = 256 << 10

// Record is the state of one migration. It is immutable once committed, and contains no secret.
type Record struct {
	// Version is random, and differs for each change. A change names the version that it replaces.
	Version string `json:"version"`
	Phase   Phase  `json:"phase"`
	Source  string `json:"source"` // host:port, as the operator gave it
	// The sentinels store Detail verbatim, so that the tool can add fields without a new feature level.
	Detail json.RawMessage `json:"detail,omitempty"`
}

// CurrentVersion returns r.Version, or "" if r is nil.
func (r *Record) CurrentVersion() string {
	if r == nil {
		return ""
	}
	return r.Version
}

// Parse decodes and validates a record.
func Parse(text []byte) (*Record, error) {
	r := new(Record)
	switch {
	case len(text) > MaxRecordBytes:
		return nil, errors.New("the record is too long")
	case json.Unmarshal(text, r) != nil:
		return nil, errors.New("the record is not valid JSON")
	case r.Version == "" || r.Phase == "":
		return nil, errors.New("the record lacks a version or a phase")
	}
	return r, nil
}
