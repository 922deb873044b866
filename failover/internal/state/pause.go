package state

import "time"

// Pause suspends a master's automatic failovers for the duration For, or until Resume if For is 0.
type Pause struct {
	Name string        `json:"name"`
	For  time.Duration `json:"for,omitempty"`
}

func (Pause) kind() string     { return "pause" }
func (b Pause) master() string { return b.Name }

func (b Pause) apply(a *Agreed, e Command) Result {
	m := a.Master(b.Name)
	if m == nil {
		return Result{Reason: NoSuchMaster}
	}
	m.Paused, m.Edited = &Paused{Since: e.At, By: e.From}, true
	if b.For > 0 {
		m.Paused.Until = e.At.Add(b.For)
	}
	return Result{}
}

// Resume ends a Pause.
type Resume struct {
	Name string `json:"name"`
}

func (Resume) kind() string     { return "resume" }
func (b Resume) master() string { return b.Name }

func (b Resume) apply(a *Agreed, _ Command) Result {
	m := a.Master(b.Name)
	if m == nil {
		return Result{Reason: NoSuchMaster}
	}
	m.Paused, m.Edited = nil, true
	return Result{}
}
