package diagnosis

import "github.com/vedette-ha/vedette/internal/info"

// Info is a parsed INFO reply.
type Info = info.Server

// Delays summarizes recent slow operations.
type Delays = info.Delays
