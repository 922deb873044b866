package tlsconfig

import (
	"slices"
	"time"

	"github.com/rs/zerolog"
)

// Tell logs the remarks of an identity that takes the place of another one, nil if there was
// none. What that has logged is not said again.
func (id *Identity) Tell(log *zerolog.Logger, before *Identity) {
	var told []string
	if before != nil {
		told = before.Remarks()
		before.mu.Lock()
		urgent := before.urgent
		before.mu.Unlock()
		id.mu.Lock()
		id.urgent = urgent
		id.mu.Unlock()
	}
	tell(log, id.Remarks(), told)
}

func tell(log *zerolog.Logger, remarks, told []string) {
	for _, text := range remarks {
		if !slices.Contains(told, text) {
			log.Warn().Msg(text)
		}
	}
}

// Renew reads changed files, and logs what came of it. To be called now and then.
func (id *Identity) Renew(log *zerolog.Logger) {
	told := id.Remarks()
	changed, err := id.Refresh()
	id.mu.Lock()
	defer id.mu.Unlock()
	switch {
	case err != nil && err.Error() != id.failed:
		id.failed = err.Error()
		log.Warn().Err(err).Msg("the new TLS certificates cannot be used: the old ones stay in use")
	case changed:
		id.failed = ""
		log.Info().Time("expires", id.Expires()).Msg("TLS certificates changed")
		tell(log, id.Remarks(), told)
	}
}

// Warn logs 30, 7 and 1 days before a certificate expires, and then every day, that it does. To
// be called now and then.
func (id *Identity) Warn(log *zerolog.Logger, now time.Time) {
	id.mu.Lock()
	defer id.mu.Unlock()
	was := id.urgent
	if id.urgent = Urgency(id.Expires().Sub(now)); id.urgent > was {
		log.Warn().Time("expires", id.Expires()).Str("certificate", id.files.Cert).
			Msg("a TLS certificate expires: replace its file. No restart is needed")
	}
}

// Urgency grows when a certificate has less than 30, 7 and 1 days left, and with each day
// after its end.
func Urgency(left time.Duration) int {
	const day = 24 * time.Hour
	switch {
	case left < 0:
		return 4 + int(-left/day)
	case left < day:
		return 3
	case left < 7*day:
		return 2
	case left < 30*day:
		return 1
	}
	return 0
}
