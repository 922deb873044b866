package topology

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Stuck describes a client's request that is blocking a server.
type Stuck struct {
	Request   info.RunningRequest
	Allowance time.Duration // how long it may run
	Exempt    bool          `json:",omitzero"` // an operator has raised the allowance
	Plan      StuckPlan
}

// StuckPlan says what becomes of a server if its request neither ends within the allowance nor can be killed.
type StuckPlan string

// Plans. The last three need an operator.
const (
	StuckFailsOver       StuckPlan = "fails-over" // it is the master, and a replica replaces it
	StuckRestarts        StuckPlan = "restarts"
	StuckPaused          StuckPlan = "paused"         // it is the master, and failovers are paused
	StuckCannotRestart   StuckPlan = "cannot-restart" // it is embedded in a program, or could not read its files again
	StuckHasUniqueWrites StuckPlan = "unique-writes"  // a restart may lose acknowledged writes
)
