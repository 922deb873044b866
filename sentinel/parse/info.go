package parse

import (
	"time"

	"github.com/vedette-ha/vedette/failover"
	"github.com/vedette-ha/vedette/internal/info"
)

// Info describes a server from the fields of its INFO reply. It ignores unknown fields and invalid
// values.
func Info(fields []info.Field) failover.Info { return info.Describe(fields, time.Time{}) }
