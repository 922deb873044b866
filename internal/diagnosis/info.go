package diagnosis

import (
	"time"

	"github.com/vedette-ha/vedette/internal/info"
)

// Info is a parsed INFO reply.
type Info = info.Server

// ReadInfo builds an Info from the fields of an INFO reply received at the given time.
func ReadInfo(fields []info.Field, at time.Time) Info { return info.Describe(fields, at) }
