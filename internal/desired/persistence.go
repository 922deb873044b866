package desired

import (
	"fmt"
	"maps"
	"strings"
)

// Persists reports whether a server with these settings keeps its data across a restart. A missing setting has
// its default: no AOF, but save points.
func Persists(settings map[string]string) bool {
	save, given := settings["save"]
	return strings.EqualFold(settings["appendonly"], "yes") || !given || strings.TrimSpace(save) != ""
}

// EndsPersistence reports whether a server with the settings current has the AOF or save points, and would have
// neither after changes.
func EndsPersistence(current, changes map[string]string) bool {
	next := map[string]string{}
	maps.Copy(next, current)
	for name, value := range changes {
		next[CanonicalName(name)] = value
	}
	return Persists(current) && !Persists(next)
}

// NoPersistence is the consequence of a change for which [EndsPersistence] holds.
const NoPersistence = "with neither the AOF nor save points, even a graceful restart of all servers loses all data"

// KeepPersistence is the advice for such a change.
const KeepPersistence = "keep one of them, for example with save '3600 1 300 100 60 10000'"

// PersistenceError is the refusal of such a change to the named server or set.
func PersistenceError(name string) error {
	return fmt.Errorf("this would end all persistence on %s: %s; %s, or add --force if that is intended", name, NoPersistence, KeepPersistence)
}

// checkPersistence returns an error if c ends the persistence of any server without consent.
func (s *State) checkPersistence(c Change, d Deployment) error {
	for _, server := range d.Servers {
		if !c.Force && EndsPersistence(s.appliedTo(server).Settings, c.Settings) {
			return PersistenceError(server.Addr)
		}
	}
	return nil
}
