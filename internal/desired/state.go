package desired

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
)

// Limits of a [State], far above normal use. Each change copies the whole state to the Raft log.
const (
	maxStateBytes = 1 << 20
	maxNameBytes  = 256
	// maxFormerLogins is how many password rotations a server can miss and still be updated.
	maxFormerLogins = 4
)

// State holds the settings and users that the sentinels keep on every server of a replica set or Redis
// Cluster. Whatever it does not name is left alone. It is stored in the Raft log, contains secrets, and
// is immutable.
type State struct {
	Revision uint64            `json:"revision"`
	Settings map[string]string `json:"settings,omitempty"`
	// Users maps a name to the user, or to nil if that user must not exist.
	Users map[string]*User `json:"users,omitempty"`
	// Ignored lists the items that are allowed to differ between servers.
	Ignored  []Item    `json:"ignored,omitempty"`
	Rotation *Rotation `json:"rotation,omitempty"`
	// FormerLogins are the sentinels' earlier credentials, newest first. They reach a server that was
	// down during a rotation, or that restarts with an old configuration.
	FormerLogins []Login `json:"former_logins,omitempty"`
	// RequirePass is a password of the default user, for servers that have a revoked one in requirepass.
	RequirePass []byte `json:"requirepass,omitempty"`
	Roster      Roster `json:"roster,omitzero"`
}

// Manages reports whether s, which may be nil, has anything to apply.
func (s *State) Manages() bool { return s != nil && len(s.Settings)+len(s.Users) > 0 }

// Items lists the managed users and then the managed settings, each sorted by name.
func (s *State) Items() (items []Item) {
	if s == nil {
		return nil
	}
	for _, name := range slices.Sorted(maps.Keys(s.Users)) {
		items = append(items, Item{KindUser, name})
	}
	for _, name := range s.SettingNames() {
		items = append(items, Item{KindSetting, name})
	}
	return items
}

// SettingNames returns the sorted names of the managed settings. s may be nil.
func (s *State) SettingNames() []string {
	if s == nil {
		return nil
	}
	return slices.Sorted(maps.Keys(s.Settings))
}

// successor returns a modifiable copy of s, which may be nil, with the next revision.
func (s *State) successor() *State {
	next := &State{Settings: map[string]string{}, Users: map[string]*User{}}
	if s != nil {
		maps.Copy(next.Settings, s.Settings)
		maps.Copy(next.Users, s.Users)
		next.Revision, next.Ignored, next.Rotation, next.FormerLogins = s.Revision, slices.Clone(s.Ignored), s.Rotation, s.FormerLogins
		next.RequirePass, next.Roster = s.RequirePass, s.Roster
	}
	next.Revision++
	return next
}

// release stops managing or ignoring an item.
func (s *State) release(item Item) {
	s.Ignored = slices.DeleteFunc(s.Ignored, func(i Item) bool { return i == item })
	if item.Kind == KindUser {
		delete(s.Users, item.Name)
	} else {
		delete(s.Settings, item.Name)
	}
}

func (s *State) setUser(name string, u *User) {
	s.release(Item{KindUser, name})
	s.Users[name] = u
}

func (s *State) setSetting(name, value string) {
	s.release(Item{KindSetting, name})
	s.Settings[name] = value
}

func (s *State) checkSize() error {
	if encoded, _ := json.Marshal(s); len(encoded) > maxStateBytes { // a State always encodes
		return fmt.Errorf("the managed settings and users would exceed %d bytes", maxStateBytes)
	}
	return nil
}

// appliedTo returns what server will have once s is applied.
func (s *State) appliedTo(server Server) *Server {
	server.Settings, server.Users = maps.Clone(server.Settings), maps.Clone(server.Users)
	if s == nil {
		return &server
	}
	maps.Copy(server.Settings, s.Settings)
	for name, u := range s.Users {
		if delete(server.Users, name); u != nil {
			server.Users[name] = *u
		}
	}
	return &server
}
