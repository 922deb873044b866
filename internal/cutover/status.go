package cutover

import (
	"encoding/json"
	"strings"
	"time"
)

// DriverTimeout is how long a driver may be silent before another process takes over.
const DriverTimeout = 6 * time.Second

// Status is the part of [Record.Detail] that tells a healthy migration from an outage.
type Status struct {
	Phase         Phase     `json:"phase"`
	Source        string    `json:"source"`
	SourceOptions string    `json:"source_options,omitempty"`
	Driver        string    `json:"driver,omitempty"`
	Beat          time.Time `json:"driver_seen,omitzero"`
	Due           time.Time `json:"due,omitzero"` // when the current pause must end
	// SourceClosed is set if the source should take writes, but a master's fence could not be lifted.
	SourceClosed bool `json:"source_closed,omitempty"`
}

// Status returns the status of r, or nil if r is nil.
func (r *Record) Status() *Status {
	if r == nil {
		return nil
	}
	s := new(Status)
	_ = json.Unmarshal(r.Detail, s) // without it, no driver is known
	s.Phase, s.Source = r.Phase, r.Source
	return s
}

// HasDriver reports whether a process is driving the migration.
func (s *Status) HasDriver(now time.Time) bool {
	return s.Driver != "" && now.Sub(s.Beat) <= DriverTimeout
}

// Outage returns why neither side takes writes, or "" if one does or is about to.
func (s *Status) Outage(now time.Time) string {
	switch {
	case s.SourceClosed:
		return "the fence of the source's master could not be lifted"
	case !s.Phase.Pauses():
	case !s.HasDriver(now):
		return "no vedette migrate process is completing the phase " + string(s.Phase)
	case !s.Due.IsZero() && now.After(s.Due):
		return "the phase " + string(s.Phase) + " has exceeded its deadline"
	}
	return ""
}

// WayOut returns the arguments of vedette that end an outage.
func (s *Status) WayOut() string {
	goal := s.Phase.Rule().WayOut
	if s.Phase == RolledBack { // it is not complete
		goal = Rollback
	}
	return strings.TrimSpace("migrate " + string(goal) + " " + s.SourceOptions)
}
