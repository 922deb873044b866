package sentinel

import (
	"time"

	"github.com/rs/zerolog"

	"github.com/vedette-ha/vedette/failover"
)

// publish logs an event and, unless it is at debug level, adds it to the journal and sends it to
// subscribers.
func (s *Sentinel) publish(a failover.Publish) {
	s.log.WithLevel(logLevel(a.Level)).Str("payload", a.Payload).Msg(a.Event)
	if a.Level != failover.Debug {
		s.journal.Add(time.Now(), a)
		s.subscribers.publish(a.Event, a.Payload)
	}
}

// logLevel returns the level at which an event is logged.
func logLevel(l failover.Level) zerolog.Level {
	switch l {
	case failover.Warning:
		return zerolog.WarnLevel
	case failover.Notice:
		return zerolog.InfoLevel
	}
	return zerolog.DebugLevel
}
