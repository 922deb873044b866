package passwords

import (
	"maps"
	"sync"

	"github.com/rs/zerolog"
)

// Watcher detects changes to password files. It is safe for concurrent use.
type Watcher struct {
	mu    sync.Mutex // guards what follows, never held while a file is read
	files map[string]*watchedFile
}

type watchedFile struct {
	source    Source
	pass      string
	lastError string // last read error logged
}

// Add watches p under name, typically a directive; pass is its current password. If p is not a file,
// Add only removes the previous watch.
func (w *Watcher) Add(name string, p Source, pass string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.files == nil {
		w.files = map[string]*watchedFile{}
	}
	delete(w.files, name)
	if p.File != "" {
		w.files[name] = &watchedFile{source: p, pass: pass}
	}
}

// Any reports whether any file is being watched.
func (w *Watcher) Any() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.files) > 0
}

// Look rereads all files and returns the changed passwords by name. If a file is unreadable, the old
// password is kept and the error is logged once. Calls must not overlap.
func (w *Watcher) Look(log *zerolog.Logger) (changed map[string]string) {
	w.mu.Lock()
	files := maps.Clone(w.files)
	w.mu.Unlock()
	for name, at := range files {
		pass, err := at.source.Read()
		if err != nil {
			if at.lastError != err.Error() {
				at.lastError = err.Error()
				log.Warn().Err(err).Str("directive", name).Msg("password file cannot be used; keeping the old password")
			}
			continue
		}
		at.lastError = ""
		if pass != at.pass {
			at.pass = pass
			if changed == nil {
				changed = map[string]string{}
			}
			changed[name] = pass
			log.Info().Str("directive", name).Str("path", at.source.File).Msg("password file changed")
		}
	}
	return changed
}
