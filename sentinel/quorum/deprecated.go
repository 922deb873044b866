package quorum

import "github.com/vedette-ha/vedette/failover"

// DefaultEdits returns the single-valued per-master directives with their default values.
//
// Deprecated: Use [failover.Defaults].
func DefaultEdits() []failover.Edit { return failover.Defaults() }
