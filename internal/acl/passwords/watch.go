package passwords

import (
	"maps"
	"sync"

	"github.com/rs/zerolog"
)

// Watch notices that passwords in files have changed. Safe for concurrent use.
type Watch struct {
	mu     sync.Mutex // guards what follows, never held while a file is read
	places map[string]*watched
}

type watched struct {
	place  Place
	pass   string
	failed string // why it could not be read, as it was said last
}

// Add has a file watched under a name, such as that of a directive; pass is what was read of
// it. The environment of a process does not change, and a zero Place is not watched.
func (w *Watch) Add(name string, p Place, pass string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.places == nil {
		w.places = map[string]*watched{}
	}
	delete(w.places, name)
	if p.File != "" {
		w.places[name] = &watched{place: p, pass: pass}
	}
}

// Any reports whether there is a file to look at.
func (w *Watch) Any() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.places) > 0
}

// Look reads all files, and returns by name the passwords that are new. One that cannot be
// read stays what it was, and log is told once. To be called by one goroutine at a time.
func (w *Watch) Look(log *zerolog.Logger) (changed map[string]string) {
	w.mu.Lock()
	places := maps.Clone(w.places)
	w.mu.Unlock()
	for name, at := range places {
		pass, err := at.place.Read()
		if err != nil {
			if at.failed != err.Error() {
				at.failed = err.Error()
				log.Warn().Err(err).Str("directive", name).Msg("the file of a password cannot be used: the old password stays")
			}
			continue
		}
		at.failed = ""
		if pass != at.pass {
			at.pass = pass
			if changed == nil {
				changed = map[string]string{}
			}
			changed[name] = pass
			log.Info().Str("directive", name).Str("path", at.place.File).Msg("a password changed in its file")
		}
	}
	return changed
}
