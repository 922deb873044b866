package desired

import (
	"maps"
	"slices"
)

// Export is the reply to SENTINEL BACKUP-CONFIG, which backups store: the users and settings that a new
// deployment needs to replace this one. Its field names must not change.
//
// It never has the passwords with which replicas and sentinels log in, because those would give its
// reader their permissions.
type Export struct {
	Name string `json:"name"` // of the master or Redis Cluster
	// Secrets is set if the users have their password hashes, and Settings the values that are secret.
	Secrets bool `json:"secrets"`
	// Users holds the managed users and, with AllUsers, the master's others. A nil user must not exist.
	Users    map[string]*User `json:"users,omitempty"`
	AllUsers bool             `json:"all_users"`
	// Settings holds the managed settings, except those in Withheld.
	Settings map[string]string `json:"settings,omitempty"`
	Withheld []string          `json:"withheld,omitempty"`
	Managed  []Item            `json:"managed,omitempty"`
	Ignored  []Item            `json:"ignored,omitempty"`
	Rotating string            `json:"rotating,omitempty"` // the user whose password is being rotated

	// SentinelUsers holds the users of the sentinel that replied.
	SentinelUsers map[string]*User `json:"sentinel_users,omitempty"`
	// The remaining fields are unset for a Redis Cluster, whose shards may differ.
	MasterOptions map[string]Option `json:"master_options,omitempty"`
	Quorum        int               `json:"quorum,omitempty"`
	AuthUser      string            `json:"auth_user,omitempty"` // as which the sentinels log in to the servers
}

// Export describes s, which may be nil. masterUsers is nil if it is unknown. The caller adds the fields
// that concern one master.
func (s *State) Export(name string, masterUsers, sentinelUsers map[string]User, secrets bool) Export {
	e := Export{Name: name, Secrets: secrets, Users: map[string]*User{}, AllUsers: masterUsers != nil, Settings: map[string]string{},
		SentinelUsers: map[string]*User{}}
	exported := func(u User) *User {
		if !secrets {
			u.Hashes = nil
		}
		return &u
	}
	for name, u := range masterUsers {
		e.Users[name] = exported(u)
	}
	for name, u := range sentinelUsers {
		e.SentinelUsers[name] = exported(u)
	}
	if s == nil {
		return e
	}
	e.Managed, e.Ignored, e.Rotating = s.Items(), s.Ignored, Report{}.WithState(s).Rotating
	for name, u := range s.Users {
		if e.Users[name] = nil; u != nil {
			e.Users[name] = exported(*u)
		}
	}
	for _, name := range s.SettingNames() {
		if value := s.Settings[name]; name == "masterauth" || !secrets && Shown(name, value) != value {
			e.Withheld = append(e.Withheld, name)
		} else {
			e.Settings[name] = value
		}
	}
	return e
}

// Lacks returns the users of other that e does not have, and the managed settings of other that e does
// not manage with the same value. It omits users of which e cannot tell.
func (e *Export) Lacks(other *Export) (items []Item) {
	for _, name := range slices.Sorted(maps.Keys(other.Users)) {
		if other.Users[name] != nil && e.Users[name] == nil && (e.AllUsers || slices.Contains(other.Managed, Item{KindUser, name})) {
			items = append(items, Item{KindUser, name})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(other.Settings)) {
		if value, managed := e.Settings[name]; (!managed || value != other.Settings[name]) && !slices.Contains(e.Withheld, name) {
			items = append(items, Item{KindSetting, name})
		}
	}
	return items
}

// adopt implements [Adopt].
func (s *State) adopt(c Change, d Deployment) error {
	decided := slices.Concat(s.Items(), s.Ignored)
	undecided := func(items []Item) []Item {
		return slices.DeleteFunc(slices.Clone(items), func(item Item) bool { return slices.Contains(decided, item) })
	}
	for _, item := range undecided(c.Items) {
		var err error
		switch _, exists := d.Servers[0].Users[item.Name]; {
		case item.Kind == KindSetting:
			if value, listed := d.Servers[0].Settings[item.Name]; listed {
				err = s.applySettings(Change{Settings: map[string]string{item.Name: value}, Force: true}, d)
			}
		case exists:
			err = s.apply(Change{Op: SetUser, User: item.Name}, d)
		default:
			err = checkUserName(item.Name)
			s.setUser(item.Name, nil)
		}
		if err != nil {
			return err
		}
	}
	return s.applyRelease(Change{Op: Ignore, Items: undecided(c.Ignored)})
}
